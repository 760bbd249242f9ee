//! Tasks that take a machine out of service, for a while or for good.

use super::description::{Description, Effect, Journal, Needs, NodePhase, Runs, Tense, TimelinePhase};

pub(super) const BEFORE_LEAVE: Description = Description {
    name: "before-leave",
    words: Tense { now: "running scripts on", done: "ran scripts on", passive: "given its last scripts" },
    left: "the machine is drained and still runs; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[Needs::Leaving],
    effects: &[],
    phase_after: None,
};

pub(super) const DRAIN: Description = Description {
    name: "drain",
    words: Tense { now: "draining", done: "drained", passive: "drained" },
    left: "the node is still in the cluster, cordoned if the drain had begun",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::TakesOut],
    phase_after: Some(NodePhase::Leaving),
};

pub(super) const FORGET: Description = Description {
    name: "forget",
    words: Tense { now: "forgetting", done: "forgot", passive: "forgotten" },
    left: "the Node object of a machine that is gone is still there",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const CORDON: Description = Description {
    name: "cordon",
    words: Tense { now: "cordoning", done: "cordoned", passive: "cordoned" },
    left: "the Node is unchanged",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Cordons, Effect::ReturnsToService],
    phase_after: None,
};

pub(super) const UNCORDON: Description = Description {
    name: "uncordon",
    words: Tense { now: "uncordoning", done: "uncordoned", passive: "uncordoned" },
    left: "the Node is unchanged",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::ReturnsToService],
    phase_after: Some(NodePhase::Joined),
};

pub(super) const EVICT: Description = Description {
    name: "evict",
    words: Tense { now: "draining", done: "drained", passive: "drained" },
    left: "the node is cordoned, and some of its pods are still there",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Cordons, Effect::ReturnsToService],
    phase_after: Some(NodePhase::Drained),
};

pub(super) const DELETE_PODS: Description = Description {
    name: "delete-pods",
    words: Tense { now: "deleting pods of", done: "deleted pods of", passive: "cleared of its pods" },
    left: "the node is cordoned, and some of its pods are still there",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Cordons, Effect::ReturnsToService],
    phase_after: Some(NodePhase::Drained),
};

pub(super) const SNAPSHOT: Description = Description {
    name: "snapshot",
    words: Tense { now: "saving etcd before", done: "saved etcd before", passive: "preceded by a snapshot" },
    left: "etcd and its members are unchanged",
    timeline: TimelinePhase::Settings,
    runs: Runs::OnEtcdMember,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const MOVE_LEADER: Description = Description {
    name: "move-leader",
    words: Tense { now: "moving etcd leader from", done: "moved etcd leader from", passive: "relieved of the leadership" },
    left: "etcd and its members are unchanged",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const REMOVE_MEMBER: Description = Description {
    name: "remove-member",
    words: Tense { now: "removing member of", done: "removed member of", passive: "removed from etcd" },
    left: "etcd and its members are unchanged",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::OnAnotherMachine,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[],
    phase_after: None,
};
