//! What is asked of an update, and the spec that it may bring.

use std::sync::Arc;

use crate::cluster::Cluster;
use crate::operation::saved::SavedPlan;
use crate::plan::images::newer::Images;

/// What is asked for.
#[derive(Clone, Debug, Default)]
pub struct UpdateRequest {
    /// `None`: the cluster of the file, or the only one of the store.
    pub name: Option<String>,
    /// A spec to register as the next revision; `None`: the registered one.
    pub spec: Option<SpecFile>,
    /// The cluster must be new, or its creation unfinished.
    pub create: bool,
    /// The plan must come out as this one.
    pub saved: Option<Arc<SavedPlan>>,
    /// What aliases such as `debian-12` stand for.
    pub images: Images,
    /// Launch instances again that AWS terminated before they ran: the cause is fixed.
    pub retry: bool,
    /// Bring the pod network to the release that a new cluster gets.
    pub new_network: bool,
    /// Apply every add-on, changed or not.
    pub all_addons: bool,
    /// The hosts that have etcd's data are gone for good.
    pub abandon: bool,
}

/// A spec that was read and checked.
#[derive(Clone, Debug)]
pub struct SpecFile {
    /// As it was typed.
    pub file: String,
    pub bytes: Vec<u8>,
    pub cluster: Cluster,
}
