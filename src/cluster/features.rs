//! What runs in a cluster beside Kubernetes, and what its machines may ask of AWS for that.

use serde::{Deserialize, Serialize};

/// The add-ons that kubewright brings along.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Features {
    pub cloud_controller: bool,
    pub volumes: bool,
    /// Only with `volumes`.
    pub volume_snapshots: bool,
    pub metrics_server: bool,
    /// The kubelet gets a credential provider for ECR.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub ecr: bool,
    /// Images that take the place of pinned ones, by the last part of the pinned name.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub images: std::collections::BTreeMap<String, String>,
}

/// Where a machine has the kubelet's credential providers, and their configuration.
pub const ECR_DIRECTORY: &str = "/opt/kubewright/credential-providers";
pub const ECR_CONFIG: &str = "/opt/kubewright/credential-providers.json";
/// The kubelet's flags that name them.
pub const ECR_FLAGS: [(&str, &str); 2] =
    [("image-credential-provider-bin-dir", ECR_DIRECTORY), ("image-credential-provider-config", ECR_CONFIG)];

/// A manifest of the user's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addon {
    pub name: String,
    pub manifest: Manifest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Manifest {
    Text(String),
    /// A bundle's file with that checksum takes the place of the download.
    Url {
        url: String,
        sha256: String,
    },
}

/// The IAM roles of machines, beyond what features need. Policies are ARNs of managed ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Iam {
    pub permissions_boundary: Option<String>,
    pub control_plane_policies: Vec<String>,
    pub node_policies: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub control_plane_statements: Vec<serde_json::Value>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_statements: Vec<serde_json::Value>,
}

/// Snapshots of etcd that control planes take by themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Seconds.
    pub every: u32,
    /// The state store, which no spec names: a command fills it in. `None`: it is no bucket.
    pub bucket: Option<Bucket>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    pub name: String,
    /// Empty, or ends with a slash.
    pub prefix: String,
    pub kms_key: Option<String>,
}

impl Bucket {
    /// Where the snapshots of a cluster are.
    pub fn snapshots(&self, cluster: &str) -> String {
        format!("{}{cluster}/etcd", self.prefix)
    }
}

impl Schedule {
    /// How the ids of a cluster's scheduled snapshots end. Other ids end in hexadecimal digits alone, so a policy can tell them apart.
    pub fn mark(uid: &str) -> String {
        format!("-t{}", uid.get(uid.len().saturating_sub(7)..).unwrap_or(uid))
    }

    pub fn took(snapshot: &str) -> bool {
        snapshot.contains("Z-t")
    }
}
