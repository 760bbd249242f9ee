//! How far a cluster has come on its way from plain kubeadm to kubewright, or back.

use serde::{Deserialize, Serialize};

use super::{Node, NodePhase, State};
use crate::cluster::{Cluster, InstanceGroup, Marks};
use crate::desired::AppliedDigest;
use crate::desired::settings::{Told, told};

/// The command that has begun and not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Handover {
    Adopt,
    Unmanage,
}

/// What the first update still has to do on an adopted host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Migration {
    All,
    Settings,
}

impl State {
    /// Whether a host still runs with the settings that it was adopted with.
    pub fn is_migrating(&self) -> bool {
        self.nodes.values().any(|node| node.migration.is_some())
    }
}

impl Node {
    /// Records a host that has joined by plain kubeadm, and whose Node has these marks.
    pub fn adopt(&mut self, cluster: &Cluster, group: &InstanceGroup, marks: Marks) {
        self.phase = NodePhase::Joined;
        self.migration = Some(Migration::All);
        self.marks = Some(marks);
        self.settings = Some(Told { live: AppliedDigest::Begun, ..told(cluster, group) });
        self.upkeep = 0;
    }
}
