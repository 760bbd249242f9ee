//! IAM roles for service accounts (IRSA), and the issuer whose tokens STS takes for them.

use serde::{Deserialize, Serialize};

use super::Cluster;

/// kubeadm's issuer. API servers keep accepting it, since tokens that name it may never expire.
const OWN_ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

/// The role of the pods of one service account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodRole {
    /// `NAMESPACE/NAME`
    pub account: String,
    /// A role of the user's own. Then the cluster creates none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role_arn: Option<String>,
    pub policies: Vec<String>,
    pub statements: Vec<serde_json::Value>,
}

/// A place in a bucket, by its URL without the scheme. If another URL serves the place, that follows after a `@`.
///
/// It is one text because the OIDC provider carries it as a tag, from which a delete without a state finds the documents.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer(pub String);

impl Issuer {
    pub const DISCOVERY: &str = ".well-known/openid-configuration";
    pub const KEYS: &str = "openid/v1/jwks";
    /// The audience of the tokens that pods give to STS.
    pub const AUDIENCE: &str = "sts.amazonaws.com";

    /// `prefix` is empty or ends with a slash. The bucket's name has no dot.
    pub fn new(bucket: &str, prefix: &str, region: &str) -> Self {
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        Self(format!("{bucket}.s3.{region}.{domain}/{prefix}").trim_end_matches('/').to_owned())
    }

    /// `front` is a URL without its scheme.
    pub fn served_at(self, front: Option<String>) -> Self {
        front.into_iter().fold(self, |place, front| Self(format!("{}@{front}", place.0)))
    }

    /// Whether another URL serves the bucket.
    pub fn is_private(&self) -> bool {
        self.0.contains('@')
    }

    /// IAM's name for the OIDC provider.
    pub fn provider(&self) -> &str {
        self.0.rsplit('@').next().unwrap_or_default()
    }

    pub fn url(&self) -> String {
        format!("https://{}", self.provider())
    }

    pub fn bucket(&self) -> &str {
        self.0.split('.').next().unwrap_or_default()
    }

    /// The key of a document in the bucket.
    pub fn key(&self, document: &str) -> String {
        let place = self.0.split('@').next().unwrap_or_default();
        place.split_once('/').map_or_else(|| document.to_owned(), |(_, prefix)| format!("{prefix}/{document}"))
    }
}

impl Cluster {
    /// The issuer of tokens where `iam.issuer` is not set.
    pub fn first_issuer(&self) -> &str {
        self.components.api_server.extra_args.get("service-account-issuer").map_or(OWN_ISSUER, String::as_str)
    }

    /// The API version of MutatingAdmissionPolicy, which puts roles into pods; `None`: Kubernetes is too old for it.
    pub fn mutation_version(&self) -> Option<&'static str> {
        match self.kubernetes.minor {
            36.. => Some("v1"),
            34.. => Some("v1beta1"),
            _ => None,
        }
    }
}
