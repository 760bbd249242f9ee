//! Reserved tags: how a resource says whose it is. A spec that sets one of them is refused.

use std::collections::BTreeMap;

/// Keys that begin with this are kubewright's own.
pub const RESERVED_PREFIX: &str = "kubewright.io/";
/// The cluster's name.
pub const CLUSTER: &str = "kubewright.io/cluster";
/// The cluster's uid: identity, where the name is only a label.
pub const CLUSTER_UID: &str = "kubewright.io/cluster-uid";
/// A [`super::ResourceId`] in text form.
pub const RESOURCE: &str = "kubewright.io/resource";
/// Id of the create attempt that made the object.
pub const ATTEMPT: &str = "kubewright.io/attempt";
/// Digest of what an instance was made from (image, type, user-data, volume): differs from the desired one when it is behind.
pub const MADE_FROM: &str = "kubewright.io/made-from";
/// Digest of what a launch template holds: differs from the desired one when another version of kubewright wrote it.
pub const CONTENT: &str = "kubewright.io/content";

/// On the control plane's security group: which state changed the cluster last.
pub const STATE: &str = "kubewright.io/state";
/// Beside it: the spec's `prevent_destroy`, for a delete that has no state.
pub const PREVENT_DESTROY: &str = "kubewright.io/prevent-destroy";
/// Name of an instance's group.
pub const GROUP: &str = "kubewright.io/instance-group";

/// The cluster's uid on the machines of Auto Scaling groups. They lack [`CLUSTER_UID`], so that no listing of a plan grows with them.
pub const SCALED_IN: &str = "kubewright.io/scaled-in";

/// The cluster's uid on what the EBS driver and the load balancer controller make. It is a tag of its own, since volumes outlive the cluster.
pub const CLAIMED_IN: &str = "kubewright.io/claimed-in";

/// The key by which Kubernetes' controllers know what is a cluster's.
pub fn of_kubernetes(cluster: &str) -> String {
    format!("kubernetes.io/cluster/{cluster}")
}

/// Prefixes and keys that a spec's `tags` may not use: ours, AWS's, and those that Kubernetes reads.
pub fn is_reserved(key: &str) -> bool {
    key.starts_with(RESERVED_PREFIX)
        || key.to_ascii_lowercase().starts_with("aws:")
        || key == "Name"
        || key.starts_with("kubernetes.io/cluster/")
        || key.starts_with("kubernetes.io/role/")
}

/// Those tags that every service takes. EC2 takes any character; IAM does not.
pub fn plain(tags: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let fits = |text: &str| text.chars().all(|c| super::letters::is_letter_or_number(c) || " \u{a0}\u{3000}_.:/=+-@".contains(c));
    tags.clone().into_iter().filter(|(key, value)| fits(key) && fits(value)).collect()
}

/// Those that IAM takes. It ignores case, so of keys that differ only in case one is kept: kubewright's own, or the first.
pub fn for_iam(tags: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut taken = std::collections::BTreeSet::from(["name".to_owned()]);
    let is_own_twin = |key: &str| is_reserved(&key.to_ascii_lowercase());
    plain(tags)
        .into_iter()
        .filter(|(key, _)| is_reserved(key) || (!is_own_twin(key) && taken.insert(key.to_lowercase())))
        .collect()
}
