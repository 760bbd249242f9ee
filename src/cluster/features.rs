//! What runs in a cluster beside Kubernetes, and what its machines may ask of AWS for that.

use std::collections::BTreeMap;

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
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub cluster_autoscaler: bool,
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub load_balancer_controller: bool,
    /// The domains in which external-dns writes records. Without one it does not run.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub external_dns: Vec<String>,
    /// Every controller has a pod role. Only with an issuer.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub pod_roles: bool,
    /// Flags with their values, keyed like `images`.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub args: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    /// Keyed like `images`.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub resources: BTreeMap<String, super::Resources>,
    /// The directory of each host below which the default StorageClass creates volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local_volumes: Option<String>,
    /// Images that take the place of pinned ones, by the last part of the pinned name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<String, String>,
    /// They may overwrite objects that somebody else has created.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub take_over: bool,
}

impl Features {
    /// Whether a controller creates load balancers whose targets are the nodes.
    pub fn create_balancers(&self) -> bool {
        self.cloud_controller || self.load_balancer_controller
    }
}

/// Where a machine has the kubelet's credential providers, and their configuration.
pub const ECR_DIRECTORY: &str = "/opt/kubewright/credential-providers";
pub const ECR_CONFIG: &str = "/opt/kubewright/credential-providers.json";
/// The kubelet's flags that name them.
pub const ECR_FLAGS: [(&str, &str); 2] =
    [("image-credential-provider-bin-dir", ECR_DIRECTORY), ("image-credential-provider-config", ECR_CONFIG)];

/// A manifest or a chart of the user's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addon {
    pub name: String,
    pub manifest: Manifest,
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub take_over: TakeOver,
}

/// What an add-on may overwrite although somebody else has created it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeOver {
    /// The objects of a manifest, or the release of a chart.
    pub objects: bool,
    pub crds: bool,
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
    Chart(Box<super::Chart>),
}

/// The IAM roles of machines and pods, beyond what features need. Policies are ARNs of managed ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Iam {
    pub permissions_boundary: Option<String>,
    pub control_plane_policies: Vec<String>,
    pub node_policies: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub control_plane_statements: Vec<serde_json::Value>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_statements: Vec<serde_json::Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<super::pod_roles::Issuer>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pod_roles: Vec<super::pod_roles::PodRole>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub role_annotations: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role_path: Option<String>,
}

/// Snapshots of etcd that control planes take by themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Seconds.
    pub every: u32,
    /// The state store, which no spec names: a command fills it in. `None`: it is no bucket.
    pub bucket: Option<Bucket>,
    /// Where hosts put them. Instances use the state's bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Destination>,
}

/// A place with the layout of a state store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Destination {
    /// On each control-plane node.
    Directory(String),
    S3 {
        bucket: Bucket,
        /// `None`: Amazon S3.
        endpoint: Option<String>,
        region: String,
        /// The environment variable that holds `ACCESS_KEY_ID:SECRET_ACCESS_KEY`.
        credentials_env: String,
    },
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

    /// Whether its snapshots arrive in the state store.
    pub fn fills_store(&self) -> bool {
        match (&self.to, &self.bucket) {
            (None, _) => true,
            (Some(Destination::S3 { bucket: to, .. }), Some(store)) => (&to.name, &to.prefix) == (&store.name, &store.prefix),
            (Some(_), _) => false,
        }
    }

    pub fn took(snapshot: &str) -> bool {
        snapshot.contains("Z-t")
    }
}
