//! What a user has asked for beside the spec. It is kept until it is done, so that an interrupted command is continued and not repeated.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Node, State};
use crate::cluster::KubernetesVersion;
use crate::cluster::trial::{Trial, TrialPhase};

/// By instance group, the instances that `rolling-update --all` replaces.
pub type Replacing = BTreeMap<String, BTreeSet<String>>;

/// The machine that `delete instance` replaces. Its successor may get the same slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deleting {
    pub slot: String,
    pub instance: String,
}

impl Deleting {
    pub fn names(&self, typed: &str) -> bool {
        self.slot == typed || self.instance == typed
    }
}

impl Node {
    /// An update, a roll or an upgrade has begun to work on it.
    pub fn is_taken_out(&self) -> bool {
        self.is_out_of_service() || self.upgrade_begun || self.phase >= super::NodePhase::Drained
    }

    /// A roll has begun with it. An update finishes those that are leaving.
    pub fn is_out_of_service(&self) -> bool {
        self.phase != super::NodePhase::Leaving && (self.cordoned || self.withdrawn.is_some())
    }
}

impl State {
    /// An upgrade registers its version before the first machine gets it.
    pub fn is_upgrading(&self) -> bool {
        self.upgrading_from().is_some_and(|from| from != self.model.kubernetes) || self.downgrading_from.is_some()
    }

    /// The trial, as long as it can be aborted.
    pub fn open_trial(&self) -> Option<&Trial> {
        self.trial.as_ref().filter(|_| !self.is_upgrading())
    }

    /// The trial that a control-plane node gets when it joins or takes new settings.
    pub fn wanted_trial(&self) -> Option<&Trial> {
        self.open_trial().filter(|trial| trial.phase != TrialPhase::Aborting)
    }

    /// The version that machines had before the registered one. That of an upgrade which is rolled back was never applied.
    pub fn upgrading_from(&self) -> Option<KubernetesVersion> {
        self.downgrading_from.or(self.applied_model.as_ref().map(|applied| applied.kubernetes))
    }

    /// What `downgrading_from` is once this version is registered.
    pub fn downgrading_from_with(&self, to: KubernetesVersion) -> Option<KubernetesVersion> {
        self.downgrading_from.max((to < self.model.kubernetes).then_some(self.model.kubernetes))
    }

    /// Whether a machine is out of service for its patches.
    pub fn is_patching(&self) -> bool {
        self.patch_begun && self.nodes.values().any(Node::is_out_of_service)
    }

    /// Whether a roll has begun to replace this machine, or was asked to.
    pub fn is_being_replaced(&self, node: &Node) -> bool {
        let is_deleted = self.deleting.as_ref().is_some_and(|deleting| deleting.instance == node.instance);
        node.cordoned || is_deleted || self.replacing.values().any(|instances| instances.contains(&node.instance))
    }
}
