//! Tasks that upgrade a machine in place.

use super::description::{Description, Effect, Journal, Runs, Tense, TimelinePhase};

pub(super) const FETCH: Description = Description {
    name: "fetch",
    words: Tense { now: "fetching packages for", done: "fetched packages for", passive: "given its packages" },
    left: "the node keeps running with its old kubelet",
    timeline: TimelinePhase::PrepareMachines,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Installs],
    phase_after: None,
};

pub(super) const PREINSTALL: Description = Description {
    name: "preinstall",
    words: Tense { now: "installing kubeadm on", done: "installed kubeadm on", passive: "given the new kubeadm" },
    left: "the node keeps running with its old kubelet",
    timeline: TimelinePhase::PrepareMachines,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Installs],
    phase_after: None,
};

pub(super) const PATCH_ETCD: Description = Description {
    name: "patch-etcd",
    words: Tense { now: "patching etcd of", done: "patched etcd of", passive: "given a newer etcd" },
    left: "its etcd has the old image or the new one; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::WithControlPlane,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::Installs, Effect::ReturnsToService],
    phase_after: None,
};

pub(super) const UPGRADE: Description = Description {
    name: "upgrade",
    words: Tense { now: "upgrading", done: "upgraded", passive: "upgraded" },
    left: "the node is cordoned; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::WithControlPlane,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Installs, Effect::SetsUpForRuntime, Effect::ReturnsToService],
    phase_after: None,
};

pub(super) const UPGRADE_FIRST: Description = Description {
    name: "upgrade-first",
    words: Tense { now: "upgrading", done: "upgraded", passive: "upgraded" },
    left: "the node is cordoned; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::WithControlPlane,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[Effect::Installs, Effect::SetsUpForRuntime, Effect::ReturnsToService],
    phase_after: None,
};

pub(super) const FETCH_TRIAL: Description = Description {
    name: "fetch-trial",
    words: Tense { now: "preparing the trial on", done: "prepared the trial on", passive: "prepared for the trial" },
    left: "nothing was restarted",
    timeline: TimelinePhase::PrepareMachines,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::Installs],
    phase_after: None,
};

pub(super) const START_TRIAL: Description = Description {
    name: "start-trial",
    words: Tense { now: "starting the trial on", done: "started the trial on", passive: "put on trial" },
    left: "its control plane has one of the two versions; the same command continues with it",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const END_TRIAL: Description = Description {
    name: "end-trial",
    words: Tense { now: "stopping the emulation on", done: "stopped the emulation on", passive: "taken out of the trial" },
    left: "its control plane has one of the two versions; the same command continues with it",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const PATCH: Description = Description {
    name: "patch",
    words: Tense { now: "patching", done: "patched", passive: "patched" },
    left: "the machine stays out of service, and no further one is begun; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::ReturnsToService],
    phase_after: None,
};
