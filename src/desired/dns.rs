//! Names that the cluster answers to.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

/// Seconds. Short, because an address is withdrawn before its instance goes.
pub const TTL: u32 = 30;

/// The routing policy of a record. Route 53 deletes a record only if the request repeats it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Routing {
    pub evaluates_target_health: bool,
    pub set_identifier: Option<String>,
    pub weight: Option<i64>,
    pub region: Option<String>,
    pub failover: Option<String>,
    pub multi_value: Option<bool>,
    pub health_check: Option<String>,
    /// Continent, country and subdivision.
    pub location: Option<[Option<String>; 3]>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Names {
    /// `api.<name>`
    pub api: String,
    /// Whether `api.<name>` holds public addresses; else private ones.
    pub api_public: bool,
    /// `api.internal.<name>`, always private addresses.
    pub api_internal: String,
    /// `bastion.<name>`, where there is one.
    pub bastion: Option<String>,
    /// TXT record that says whose the others are.
    pub owner: String,
}

pub fn names(cluster: &Cluster) -> Names {
    Names {
        api: cluster.api_name(),
        api_public: cluster.has_public_control_plane(),
        api_internal: cluster.api_internal_name(),
        bastion: cluster.has_bastion().then(|| bastion_name(&cluster.name)),
        owner: owner_name(&cluster.name),
    }
}

pub fn bastion_name(cluster: &str) -> String {
    format!("bastion.{cluster}")
}

pub fn owner_name(cluster: &str) -> String {
    format!("kubewright-owner.{cluster}")
}

/// Whether a text that stands for a hosted zone is its id: names have no upper-case letters.
pub fn is_zone_id(text: &str) -> bool {
    text.len() <= 32 && text.starts_with('Z') && text.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit())
}

/// The uid in the content of an ownership record of this cluster.
pub fn owner_uid(cluster: &str, value: &str) -> Option<String> {
    value.strip_prefix(&format!("kubewright cluster={cluster} uid=")).map(str::to_owned)
}

/// Content of the ownership record.
pub fn owner_value(cluster: &str, uid: &str) -> String {
    format!("kubewright cluster={cluster} uid={uid}")
}

/// Seconds that a load balancer may send new connections to a target that was taken out: two minutes, and room
/// (kubernetes-sigs/aws-load-balancer-controller#2366).
pub const DEREGISTERING: u32 = 150;

/// Names that kubewright may have made, below the cluster's name.
pub fn owned_names(cluster: &str) -> [String; 4] {
    ["api", "api.internal", "bastion", "kubewright-owner"].map(|label| format!("{label}.{cluster}"))
}

/// Whether a name is this domain, or below it.
pub fn is_within(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|labels| labels.is_empty() || labels.ends_with('.'))
}
