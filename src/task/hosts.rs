//! Tasks that only hosts have.

use super::description::{Description, Effect, Journal, Needs, Runs, Tense, TimelinePhase};

pub(super) const CHANGE_RUNTIME: Description = Description {
    name: "change-runtime",
    words: Tense { now: "changing the runtime of", done: "changed the runtime of", passive: "moved to another runtime" },
    left: "the host stays out of service; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Registries],
    effects: &[Effect::Installs, Effect::ReturnsToService],
    phase_after: None,
};

pub(super) const REFRESH: Description = Description {
    name: "refresh",
    words: Tense { now: "refreshing", done: "refreshed", passive: "refreshed" },
    left: "the host stays out of service; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::WithControlPlane,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::SetsUpForRuntime, Effect::ReturnsToService],
    phase_after: None,
};

pub(super) const RESET: Description = Description {
    name: "reset",
    words: Tense { now: "resetting", done: "reset", passive: "reset" },
    left: "the host is out of the cluster and partly reset; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::TakesOut],
    phase_after: None,
};

pub(super) const ADOPT: Description = Description {
    name: "adopt",
    words: Tense { now: "adopting", done: "adopted", passive: "adopted" },
    left: "the host keeps running; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const MIGRATE: Description = Description {
    name: "migrate",
    words: Tense { now: "migrating", done: "migrated", passive: "migrated" },
    left: "the host keeps running; the same command continues with it",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Registries],
    effects: &[],
    phase_after: None,
};

pub(super) const UNMANAGE: Description = Description {
    name: "unmanage",
    words: Tense { now: "leaving", done: "left", passive: "left to kubeadm" },
    left: "the host keeps running; the same command continues with it",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};
