//! The kinds of which kubewright reads only a few fields.

use jiff::Timestamp;

use super::{Condition, Labels, Metadata};

objects! {
    Event {
        metadata: Metadata,
        reason: String,
        message: String,
        count: u64,
        involved_object: EventSubject,
        source: EventSource,
        first_timestamp: Option<Timestamp>,
        last_timestamp: Option<Timestamp>,
    }

    EventSubject { namespace: String, name: String }

    EventSource { host: String }

    Namespace { metadata: Metadata, status: Conditions }

    ApiService { metadata: Metadata, status: Conditions }

    Conditions { conditions: Vec<Condition> }

    /// A CertificateSigningRequest. It has a condition once somebody has decided on it.
    SigningRequest { metadata: Metadata, spec: SigningRequestSpec, status: Conditions }

    SigningRequestSpec { username: String }

    Service { metadata: Metadata, spec: ServiceSpec }

    ServiceSpec {
        #[serde(rename = "externalIPs")]
        external_ips: Vec<String>,
    }

    ConfigMap { metadata: Metadata, data: Labels }

    /// The kinds that one version of an API serves.
    Discovery { resources: Vec<Resource> }

    Resource { name: String, kind: String, namespaced: bool }
}
