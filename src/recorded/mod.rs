//! What the state store remembers: ids, intents, node progress. The envelope around it (format, checksum, write id) is the store's.

mod adoption;
mod continuation;
mod etcd_recovery;
mod format;
mod history;
mod hosts;
mod logins;
mod repairs;
mod requests;
mod runner;
mod tasks;

pub use crate::task::NodePhase;
pub use adoption::{Handover, Migration};
pub use continuation::read_verb;
pub use etcd_recovery::{EtcdRecovery, EtcdSource, Restored, SurvivingVolume};
pub use format::{BASE_FORMAT, NEWEST_FORMAT};
pub use history::{Origin, mark_as_creation};
pub use hosts::KnownHost;
pub use logins::RecordedLogin;
pub use repairs::{Repairs, Replacement};
pub use requests::{Deleting, Replacing};
pub use runner::{RunnerProgram, RunnerReport};
pub use tasks::{BeforeTask, OnFailure, TaskTarget, judge_failure};

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::change::{Change, Changed};
use crate::cluster::{Cluster, InstanceGroup, Marks, Peers, VirtualIp, is_default};
use crate::desired::AppliedDigest;
use crate::desired::ResourceId;
use crate::desired::settings::Told;

/// The whole record of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub cluster: String,
    /// Identity of the cluster: 32 hexadecimal characters, made when it was registered.
    pub uid: String,
    pub account: String,
    pub partition: String,
    pub region: String,
    /// Number of the spec revision that was last registered, from 1.
    pub revision: u32,
    /// The registered revision, resolved: paths absolute, keys read, defaults filled in, so that a run from another machine
    /// means the same cluster.
    pub model: Cluster,
    /// Number of the spec revision that was last applied to its end; 0: none.
    pub applied: u32,
    /// Model of that revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_model: Option<Cluster>,
    /// Aliases resolved to AMIs, by `<alias>/<architecture>`; not looked up again by themselves.
    pub images: BTreeMap<String, PinnedImage>,
    pub resources: BTreeMap<ResourceId, Recorded>,
    /// Calls that were decided and have no answer yet, by attempt id.
    pub intents: BTreeMap<String, Intent>,
    /// By slot.
    pub nodes: BTreeMap<String, Node>,
    /// The last run that wrote here.
    pub last_run: Option<Run>,
    /// Digests of the add-ons that were applied, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub addons: BTreeMap<String, AppliedDigest>,
    /// The digest of the spec's values that Cilium has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cilium_values: Option<AppliedDigest>,
    /// The checksum of the pod network's release, if the spec named it and it was installed completely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_release: Option<String>,
    /// Whose tokens the API servers take from the machines of Auto Scaling groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub federation: Option<crate::cluster::Federation>,
    /// The digest of the bootstrap data that the cluster holds for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bootstrap_data: Option<AppliedDigest>,
    /// Names the CAs that those machines are launched with; `None`: the cluster's first one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trust: Option<String>,
    /// Issuers whose documents may be published without an OIDC provider, by which they are found otherwise.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub issuers: BTreeSet<String>,
    /// Every domain that external-dns has had. Its records stay when a domain leaves the spec.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub domains: BTreeSet<String>,
    /// What a delete has found to be made by the cluster. It is written before the machines end: as targets they are the proof.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub leftovers: BTreeSet<String>,
    /// By slot. Each is among `resources` and `nodes` as well.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<String, KnownHost>,
    /// Groups that have left the spec and still have machines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_groups: Vec<InstanceGroup>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub replacing: Replacing,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleting: Option<Deleting>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<Origin>,
    /// Since when `stop` has parked the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handover: Option<Handover>,
    /// It ran before kubewright knew it, with a pod network of its own.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_adopted: bool,
    /// `delete cluster` has begun, and no update has followed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub delete_begun: bool,
    /// The newest version that a machine may have, while an upgrade to an older patch is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub downgrading_from: Option<crate::cluster::KubernetesVersion>,
    /// Groups that the upgrade under way replaces, although the spec has them upgraded in place.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub replaced_by_upgrade: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<crate::cluster::trial::Trial>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub repairs: Repairs,
    /// The last rolling update had `--patch`, and did not finish.
    #[serde(default, skip_serializing_if = "is_default")]
    pub patch_begun: bool,
    /// A revision had `etcd.volume`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub had_etcd_volumes: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_recovery: Option<EtcdRecovery>,
    /// The public half of the runner's SSH key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runner_key: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PinnedImage {
    pub id: String,
    pub name: String,
    pub architecture: String,
    pub root_device: String,
    /// The NVIDIA GPUs of the machine type that it is pinned for. Only groups with `gpu` ask for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpus: Option<u32>,
}

impl State {
    /// The state of a cluster that was just registered.
    pub fn new(model: Cluster, uid: &str, account: &str, partition: &str) -> Self {
        Self {
            cluster: model.name.clone(),
            uid: uid.to_owned(),
            account: account.to_owned(),
            partition: partition.to_owned(),
            region: model.region().to_owned(),
            revision: 0,
            had_etcd_volumes: model.etcd_volume.is_some(),
            model,
            applied: 0,
            applied_model: None,
            images: BTreeMap::new(),
            resources: BTreeMap::new(),
            intents: BTreeMap::new(),
            nodes: BTreeMap::new(),
            last_run: None,
            addons: BTreeMap::new(),
            cilium_values: None,
            network_release: None,
            federation: None,
            bootstrap_data: None,
            trust: None,
            issuers: BTreeSet::new(),
            domains: BTreeSet::new(),
            leftovers: BTreeSet::new(),
            hosts: BTreeMap::new(),
            former_groups: vec![],
            replacing: Replacing::new(),
            deleting: None,
            history: vec![],
            handover: None,
            was_adopted: false,
            stopped: None,
            delete_begun: false,
            downgrading_from: None,
            replaced_by_upgrade: BTreeSet::new(),
            trial: None,
            repairs: Repairs::default(),
            etcd_recovery: None,
            patch_begun: false,
            runner_key: None,
        }
    }
}

/// A resource that exists as far as we know.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorded {
    pub id: String,
    pub attempt: String,
    /// RFC 3339.
    pub created: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_address: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_address: Option<String>,
    /// All calls that belong to its creation are done. Asked only of what no listing shows: the VPC's DNS attributes.
    #[serde(default)]
    pub complete: bool,
}

/// Written before the call; removed with the record of its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    pub resource: ResourceId,
    /// The full request, resolved, with its client token and tags.
    pub change: Change,
    /// RFC 3339.
    pub written: String,
    /// Set when the answer is known but the resource's other calls are not done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Changed>,
}

/// Progress of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub instance: String,
    /// Public host keys in OpenSSH format, pinned to `instance`.
    #[serde(default)]
    pub host_keys: Vec<String>,
    pub phase: NodePhase,
    /// What was last put on its Node object; `None` until it has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub marks: Option<Marks>,
    /// A roll has cordoned it, or was about to; the next one takes that back or finishes it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cordoned: bool,
    /// When a roll took its address out of the records of the API, RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withdrawn: Option<String>,
    /// A roll has launched it, and workers and the load balancer may not know it yet. With a hosted zone, the records tell that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unpublished: bool,
    /// When etcd was last saved before this machine is to be replaced, RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// What it had been given before, the oldest first, each with the time until when: a restore of etcd brings it back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_marks: Vec<(Timestamp, Marks)>,
    /// How far its machine was maintained: the number of those of [`crate::task::UPKEEP`] that it got.
    #[serde(default, skip_serializing_if = "is_none")]
    pub upkeep: u32,
    /// What its components were last told; `None`: nothing but what the applied spec said when it joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Told>,
    /// When that was, for a control plane: an earlier snapshot of etcd may hold other settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub told_at: Option<Timestamp>,
    /// Whom it was last pointed at.
    #[serde(default, skip_serializing_if = "is_default")]
    pub peers: Peers,
    /// It was to be pointed at others, and nobody knows how far that came.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unpointed: bool,
    /// The digest of the registries that it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registries: Option<AppliedDigest>,
    /// The digest of the proxy, files, scripts, packages and sysctls that it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub customized: Option<AppliedDigest>,
    /// The digest of the logins that its API server has loaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authentication: Option<AppliedDigest>,
    /// What its keepalived was last told. An empty one: nobody knows how far that came.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_ip: Option<VirtualIp>,
    /// `None`: it has the user and the keys of the registered spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<RecordedLogin>,
    /// The group that its Node's labels still name, after a host has moved to another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_from: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_stopped: Option<SeenStopped>,
    /// It was found by its tags, so it may have come further than `phase` says.
    #[serde(default, skip_serializing_if = "is_default")]
    pub adopted: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<Migration>,
    /// A control-plane node reports its new version before `kubeadm upgrade` has run, so only this says that more is left to do.
    /// It is also set during etcd's patch, which leaves no other mark on the node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub upgrade_begun: bool,
}

/// When a run first saw an instance stopped. EC2 tells no time for one that has shut itself down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenStopped {
    /// RFC 3339.
    pub since: String,
    /// Its launch time then. Each start changes that, so a later stop is not taken for this one.
    pub launched: Option<String>,
}

fn is_none(number: &u32) -> bool {
    *number == 0
}

impl Node {
    /// The record of a machine that was just made, or about which nothing is known.
    pub fn new(instance: &str) -> Self {
        Self {
            instance: instance.to_owned(),
            host_keys: vec![],
            phase: NodePhase::Created,
            marks: None,
            cordoned: false,
            withdrawn: None,
            unpublished: false,
            snapshot: None,
            earlier_marks: vec![],
            upkeep: 0,
            settings: None,
            told_at: None,
            peers: Peers::default(),
            unpointed: false,
            registries: None,
            customized: None,
            authentication: None,
            virtual_ip: None,
            login: None,
            moved_from: None,
            seen_stopped: None,
            adopted: false,
            migration: None,
            upgrade_begun: false,
        }
    }

    /// No run has joined it, and the cluster has not vouched for it. Scripts may hold secrets, so it gets none when it leaves.
    pub fn is_known_only_by_tags(&self) -> bool {
        self.adopted && self.marks.is_none()
    }

    /// Whether it may have a Node or a member of etcd: a run can be killed in the middle of a join.
    pub fn may_have_joined(&self) -> bool {
        self.adopted || self.phase >= NodePhase::Prepared
    }

    /// What its Node was last given from its group. A recovered state may lack it; then that is what the last revision says that was applied.
    pub fn given(&self, applied: Option<&Cluster>, group: &str) -> Option<Marks> {
        let by_revision = || Some(applied?.group(group)?.marks_of(&self.instance));
        self.marks.clone().or_else(|| by_revision().filter(|_| self.phase == NodePhase::Joined))
    }

    /// The labels and taints that its Node had from its group at an earlier time; `None` if they have not changed since.
    pub fn given_at(&self, time: Timestamp) -> Option<&Marks> {
        self.earlier_marks.iter().find(|(until, _)| *until > time).map(|(_, marks)| marks)
    }

    /// Its Node was given other marks.
    pub fn give(&mut self, marks: Option<Marks>, now: Timestamp) {
        self.moved_from = None;
        let before = std::mem::replace(&mut self.marks, marks);
        if let Some(before) = before.filter(|before| Some(before) != self.marks.as_ref()) {
            self.earlier_marks.push((now, before));
            let surplus = self.earlier_marks.len().saturating_sub(EARLIER);
            self.earlier_marks.drain(..surplus);
        }
    }
}

/// Changes of its marks that are remembered of a Node: as many snapshots are kept of each kind where a spec does not say otherwise.
const EARLIER: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// `user@host`.
    pub by: String,
    /// `create cluster`, `update`, `delete cluster`.
    pub command: String,
    /// RFC 3339.
    pub started: String,
    pub finished: bool,
    /// `None`: the run did not come to its end.
    #[serde(default)]
    pub actions_done: Option<u32>,
    pub actions_total: u32,
}
