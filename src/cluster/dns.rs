//! What the spec changes in kubeadm's CoreDNS.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::Resources;

/// Stands for all names that no other zone has.
pub const ROOT_ZONE: &str = ".";
pub const MOST_REPLICAS: u32 = 1000;
pub const KUBEADM_REPLICAS: u32 = 2;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Dns {
    /// With `nodes_per_replica`, the minimum.
    pub replicas: Option<u32>,
    pub nodes_per_replica: Option<u32>,
    pub max_replicas: Option<u32>,
    pub resources: Resources,
    /// Name servers by zone.
    pub forward: BTreeMap<String, Vec<String>>,
}

impl Dns {
    pub fn replica_range(&self) -> RangeInclusive<u32> {
        let min = self.replicas.unwrap_or(KUBEADM_REPLICAS);
        match self.nodes_per_replica {
            Some(_) => min..=self.max_replicas.unwrap_or(MOST_REPLICAS),
            None => min..=min,
        }
    }

    /// The spec's resources, over those of kubeadm's manifest.
    pub fn merge_resources(&self) -> Resources {
        let mut merged = self.resources.clone();
        merged.requests.entry("cpu".into()).or_insert_with(|| "100m".into());
        merged.requests.entry("memory".into()).or_insert_with(|| "70Mi".into());
        merged.limits.entry("memory".into()).or_insert_with(|| "170Mi".into());
        merged.without_none()
    }
}
