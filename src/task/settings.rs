//! Tasks that bring a change of the spec to a live cluster.

use super::description::{Description, Effect, Journal, Needs, NodePhase, Runs, Tense, TimelinePhase};

pub(super) const REGISTRIES: Description = Description {
    name: "registries",
    words: Tense { now: "configuring registries on", done: "configured registries on", passive: "given its registries" },
    left: "the node keeps running; it may still use the old registry settings",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Registries],
    effects: &[],
    phase_after: None,
};

pub(super) const CUSTOMIZE: Description = Description {
    name: "customize",
    words: Tense { now: "customizing", done: "customized", passive: "customized" },
    left: "the node keeps running with the steps before this one; machines that wait for it are unchanged",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[Needs::Customization],
    effects: &[],
    phase_after: None,
};

pub(super) const LOGIN: Description = Description {
    name: "login",
    words: Tense { now: "loading logins on", done: "loaded logins on", passive: "given its logins" },
    left: "the API server keeps running; whoever you removed may still log in",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const VIRTUAL_IP: Description = Description {
    name: "virtual-ip",
    words: Tense { now: "configuring keepalived on", done: "configured keepalived on", passive: "given its virtual IP settings" },
    left: "the cluster runs, since its nodes do not use the virtual IP",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const LABEL: Description = Description {
    name: "label",
    words: Tense { now: "labelling", done: "labelled", passive: "labelled" },
    left: "the node keeps running with its old labels and taints",
    timeline: TimelinePhase::Labels,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[],
    phase_after: Some(NodePhase::Joined),
};

pub(super) const RESTORE_FILES: Description = Description {
    name: "restore-files",
    words: Tense { now: "restoring files of", done: "restored files of", passive: "given its files back" },
    left: "what it has overwritten is in /var/lib/kubewright/overwritten on the machine",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const RESTORE_OBJECTS: Description = Description {
    name: "restore-objects",
    words: Tense { now: "restoring objects from", done: "restored objects from", passive: "used to restore objects" },
    left: "what it has overwritten is in /var/lib/kubewright/overwritten on the machine",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const MAINTAIN: Description = Description {
    name: "maintain",
    words: Tense { now: "maintaining", done: "maintained", passive: "maintained" },
    left: "the machine keeps running unchanged",
    timeline: TimelinePhase::PrepareMachines,
    runs: Runs::Alone,
    journal: Journal::Trusted,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const AUTHORIZE: Description = Description {
    name: "authorize",
    words: Tense { now: "updating SSH keys of", done: "updated SSH keys of", passive: "given its SSH keys" },
    left: "the machine still accepts the old key, unless a login with the new one has succeeded",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[],
    phase_after: None,
};

pub(super) const CONFIGURE: Description = Description {
    name: "configure",
    words: Tense { now: "configuring", done: "configured", passive: "given its settings" },
    left: "it has the last settings that worked; later machines were not touched",
    timeline: TimelinePhase::Settings,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::Configures, Effect::SetsUpForRuntime],
    phase_after: None,
};

pub(super) const ACCEPT_ISSUER: Description = Description {
    name: "accept-issuer",
    words: Tense { now: "adding the issuer to", done: "added the issuer to", passive: "given the issuer" },
    left: "it has the last settings that worked; later machines were not touched",
    timeline: TimelinePhase::Settings,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::Configures, Effect::SetsUpForRuntime],
    phase_after: None,
};

pub(super) const SIGN_KUBELET: Description = Description {
    name: "sign-kubelet",
    words: Tense { now: "signing the kubelet of", done: "signed the kubelet of", passive: "given a signed kubelet" },
    left: "it has the last settings that worked; later machines were not touched",
    timeline: TimelinePhase::Settings,
    runs: Runs::WithOwnApiServer,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::Configures, Effect::SetsUpForRuntime],
    phase_after: None,
};

pub(super) const NETWORK: Description = Description {
    name: "network",
    words: Tense {
        now: "updating the pod network from",
        done: "updated the pod network from",
        passive: "used to update the pod network",
    },
    left: "pods keep their addresses and routes",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Cilium],
    effects: &[Effect::Installs],
    phase_after: None,
};

pub(super) const POINT: Description = Description {
    name: "point",
    words: Tense { now: "pointing", done: "pointed", passive: "given its peers' addresses" },
    left: "it has the old addresses or the new ones; no member has been removed yet",
    timeline: TimelinePhase::Settings,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::SetsPeers],
    phase_after: None,
};

pub(super) const DIVERT: Description = Description {
    name: "divert",
    words: Tense { now: "pointing", done: "pointed", passive: "given its peers' addresses" },
    left: "it has the old addresses or the new ones; no member has been removed yet",
    timeline: TimelinePhase::DrainNodes,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[],
    effects: &[Effect::SetsPeers],
    phase_after: None,
};

pub(super) const ADDONS: Description = Description {
    name: "add-ons",
    words: Tense { now: "applying", done: "applied", passive: "applied" },
    left: "the cluster runs; add-ons before this one are applied, later ones are unchanged",
    timeline: TimelinePhase::Addons,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Addons],
    effects: &[Effect::AppliesAddons],
    phase_after: None,
};

pub(super) const ALL_ADDONS: Description = Description {
    name: "all-add-ons",
    words: Tense { now: "applying", done: "applied", passive: "applied" },
    left: "the cluster runs; add-ons before this one are applied, later ones are unchanged",
    timeline: TimelinePhase::Addons,
    runs: Runs::Alone,
    journal: Journal::Ignored,
    secrets: &[Needs::Addons],
    effects: &[Effect::AppliesAddons],
    phase_after: None,
};
