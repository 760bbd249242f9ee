//! Tasks that renew certificates and rotate keys.

use super::description::{Description, Journal, Runs, Tense, TimelinePhase};

pub(super) const RENEW: Description = Description {
    name: "renew",
    words: Tense { now: "renewing", done: "renewed", passive: "given new certificates" },
    left: "what was renewed works, and the old certificates are in /var/lib/kubewright/certificates",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const IDENTIFY: Description = Description {
    name: "identify",
    words: Tense { now: "renewing", done: "renewed", passive: "given new certificates" },
    left: "its kubelet may still have the expired certificate",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const REKEY: Description = Description {
    name: "rekey",
    words: Tense { now: "rekeying", done: "rekeyed", passive: "given its encryption keys" },
    left: "every Secret can be read; the same command continues with the rotation",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const ENCRYPT: Description = Description {
    name: "encrypt",
    words: Tense { now: "encrypting Secrets on", done: "encrypted Secrets on", passive: "used to encrypt Secrets" },
    left: "every Secret can be read; the same command continues with the rotation",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const ROTATE_CA: Description = Description {
    name: "rotate-ca",
    words: Tense { now: "rotating", done: "rotated", passive: "given its CAs" },
    left: "all machines trust each other; the same command continues with the rotation",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const PUBLISH_CA: Description = Description {
    name: "publish-ca",
    words: Tense { now: "publishing", done: "published", passive: "asked to publish the CAs" },
    left: "all machines trust each other; the same command continues with the rotation",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};
