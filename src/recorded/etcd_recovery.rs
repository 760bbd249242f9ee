//! A control plane that was lost, from the plan that notices it until all new machines have joined.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Node, NodePhase, State};
use crate::desired::{ResourceId, Slot};

/// Where the first new member of etcd gets its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EtcdSource {
    /// From the most recent of these.
    Volumes(Vec<SurvivingVolume>),
    Snapshot(String),
    Empty,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SurvivingVolume {
    pub id: String,
    /// The slot and the device at which it is read. `None`: no new machine is in its zone.
    pub reader: Option<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdRecovery {
    pub source: EtcdSource,
    /// How many members the lost etcd had.
    pub members: usize,
    pub restored: Option<Restored>,
    /// The first member has started, so the source is out of date.
    pub has_started: bool,
}

/// The data that is on the disk of the first member. A volume is stored as a snapshot first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    pub instance: String,
    pub snapshot: String,
}

impl State {
    /// The key may have left the spec while they exist.
    pub fn may_have_etcd_volumes(&self) -> bool {
        self.had_etcd_volumes || self.model.etcd_volume.is_some()
    }

    /// By slot, the machines that have joined etcd, also those that are gone.
    pub fn list_members(&self) -> Vec<(&String, &Node)> {
        let whole = self.with_leaving(&self.model);
        let joined = self.nodes.iter().filter(|(_, node)| node.phase >= NodePhase::Serving);
        joined.filter(|(slot, _)| Slot::role(slot, &whole) == Some(whole.etcd_role())).collect()
    }

    /// Whether there has been an etcd, also in a creation that never finished.
    pub fn has_served(&self) -> bool {
        self.has_run() || self.etcd_recovery.is_some() || self.nodes.values().any(|node| node.phase >= NodePhase::Serving)
    }

    pub fn unstarted_recovery(&self) -> Option<&EtcdRecovery> {
        self.etcd_recovery.as_ref().filter(|recovery| !recovery.has_started)
    }

    /// Whether the next first member has to start from restored data.
    pub fn restores_etcd(&self) -> bool {
        self.unstarted_recovery().is_some_and(|recovery| recovery.source != EtcdSource::Empty)
    }

    /// Takes back a recovery that has launched no successor while a member survives. That member may still return, or be restored.
    pub fn drop_idle_recovery(&mut self) {
        let is_member = |slot: &str| Slot::role(slot, &self.model) == Some(self.model.etcd_role());
        let exists = |slot: &str| self.resources.contains_key(&ResourceId::Instance(slot.to_owned()));
        let phases =
            Vec::from_iter(self.nodes.iter().filter(|(slot, _)| is_member(slot) && exists(slot)).map(|(_, node)| node.phase));
        let is_idle = !phases.is_empty() && phases.iter().all(|phase| *phase >= NodePhase::Serving) && self.intents.is_empty();
        self.etcd_recovery.take_if(|recovery| is_idle && !recovery.has_started);
    }

    /// The new etcd has none of the lost members, so their slots count as empty from now on.
    pub(super) fn start_recovered_etcd(&mut self) {
        let Some(recovery) = &mut self.etcd_recovery else { return };
        recovery.has_started = true;
        let is_gone = |slot: &String| !self.resources.contains_key(&ResourceId::Instance(slot.clone()));
        let lost = Vec::from_iter(self.list_members().into_iter().map(|(slot, _)| slot.clone()).filter(is_gone));
        self.nodes.retain(|slot, _| !lost.contains(slot));
    }

    /// Before any launch, because a new machine takes the record of its slot.
    pub fn begin_recovery(&mut self, source: EtcdSource) {
        let earlier = self.unstarted_recovery();
        let members = earlier.map_or_else(|| self.list_members().len(), |earlier| earlier.members);
        let restored = earlier.and_then(|earlier| earlier.restored.clone());
        self.etcd_recovery = Some(EtcdRecovery { source, members, restored, has_started: false });
    }
}

impl super::State {
    /// Makes the next plan give this machine its settings again.
    pub fn repeat_settings(&mut self, slot: &str) {
        if let Some(told) = self.nodes.get_mut(slot).and_then(|node| node.settings.as_mut()) {
            told.live = crate::desired::AppliedDigest::Begun;
        }
    }
}
