//! Tasks that make a machine a part of the cluster.

use super::description::{Description, Effect, Journal, Needs, NodePhase, Runs, Tense, TimelinePhase};

pub(super) const PREPARE: Description = Description {
    name: "prepare",
    words: Tense { now: "preparing", done: "prepared", passive: "prepared" },
    left: "the machine is up, not joined",
    timeline: TimelinePhase::PrepareMachines,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[Needs::Registries, Needs::Customization],
    effects: &[Effect::Installs],
    phase_after: Some(NodePhase::Prepared),
};

pub(super) const RESTORE_ETCD: Description = Description {
    name: "restore-etcd",
    words: Tense { now: "restoring", done: "restored", passive: "restored" },
    left: "the API is still down; pods keep running, and etcd's volumes and snapshots are unchanged",
    timeline: TimelinePhase::ControlPlane,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const INIT_ETCD: Description = Description {
    name: "init-etcd",
    words: Tense { now: "starting", done: "started", passive: "started" },
    left: "the machine is up; its etcd member may still be a learner",
    timeline: TimelinePhase::ControlPlane,
    runs: Runs::WithControlPlane,
    journal: Journal::Trusted,
    secrets: &[Needs::Customization],
    effects: &[Effect::Joins, Effect::EndsJoin],
    phase_after: Some(NodePhase::Joined),
};

pub(super) const JOIN_ETCD: Description = Description {
    name: "join-etcd",
    words: Tense { now: "starting", done: "started", passive: "started" },
    left: "the machine is up; its etcd member may still be a learner",
    timeline: TimelinePhase::ControlPlane,
    runs: Runs::WithControlPlane,
    journal: Journal::Trusted,
    secrets: &[Needs::Customization],
    effects: &[Effect::Joins, Effect::EndsJoin],
    phase_after: Some(NodePhase::Joined),
};

pub(super) const INIT: Description = Description {
    name: "init",
    words: Tense { now: "starting", done: "started", passive: "started" },
    left: "the machine is up; the cluster has no API server yet",
    timeline: TimelinePhase::ControlPlane,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[Needs::Cilium],
    effects: &[Effect::Installs, Effect::Joins],
    phase_after: Some(NodePhase::Serving),
};

pub(super) const JOIN_CONTROL_PLANE: Description = Description {
    name: "join-control-plane",
    words: Tense { now: "joining", done: "joined", passive: "joined" },
    left: "the machine is up, not fully joined",
    timeline: TimelinePhase::ControlPlane,
    runs: Runs::WithControlPlane,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Joins],
    phase_after: Some(NodePhase::Serving),
};

pub(super) const JOIN_WORKER: Description = Description {
    name: "join",
    words: Tense { now: "joining", done: "joined", passive: "joined" },
    left: "the machine is up, not fully joined",
    timeline: TimelinePhase::JoinNodes,
    runs: Runs::WithControlPlane,
    journal: Journal::Trusted,
    secrets: &[Needs::Customization],
    effects: &[Effect::Joins, Effect::EndsJoin],
    phase_after: Some(NodePhase::Joined),
};

pub(super) const READY: Description = Description {
    name: "ready",
    words: Tense { now: "waiting for", done: "Ready", passive: "seen Ready" },
    left: "it serves the API and is an etcd member; its Node is not Ready",
    timeline: TimelinePhase::ControlPlane,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Trusted,
    secrets: &[Needs::Customization],
    effects: &[Effect::EndsJoin],
    phase_after: Some(NodePhase::Joined),
};

pub(super) const REGISTER: Description = Description {
    name: "register",
    words: Tense { now: "registering", done: "registered", passive: "registered" },
    left: "the machine runs; its Node may still be missing or lack labels",
    timeline: TimelinePhase::Labels,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const BOOTSTRAP_DATA: Description = Description {
    name: "bootstrap-data",
    words: Tense { now: "storing", done: "stored", passive: "stored" },
    left: "the cluster runs; new machines of Auto Scaling groups may still get the old settings",
    timeline: TimelinePhase::JoinNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Registries, Needs::Customization, Needs::Leaving],
    effects: &[],
    phase_after: None,
};
