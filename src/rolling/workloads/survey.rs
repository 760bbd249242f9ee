//! What a drain reads from the cluster, as plain values. All times are those of the control plane's clock.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Edit, Mark, Placement, Resources, Successors, Taint};
use crate::rolling::Time;

#[derive(Clone, Debug, Default)]
pub struct Survey {
    pub now: Time,
    /// The Node that is drained; `None`: it is gone.
    pub node: Option<Node>,
    /// All Nodes. Between the first wave and the last, they are listed only while a workload is down.
    pub nodes: Vec<Node>,
    /// The pods of the Node that is drained.
    pub pods: Vec<Pod>,
    /// The pods that its DaemonSets should have on its heirs, and that are not Ready.
    pub daemons: Vec<Pod>,
    /// The owners of its pods, and those that its receipt names. A deleted one is missing.
    pub workloads: BTreeMap<Owner, Workload>,
    /// By Node.
    pub receipts: BTreeMap<String, Receipt>,
}

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub name: String,
    /// Its instance group, if kubewright has launched it.
    pub group: Option<String>,
    pub is_worker: bool,
    pub created: Time,
    pub is_ready: bool,
    pub is_cordoned: bool,
    pub labels: BTreeMap<String, String>,
    /// Those that keep pods away, without the marks and those of Kubernetes' own controllers.
    pub taints: Vec<Taint>,
    pub marks: BTreeSet<Mark>,
    /// Somebody else has told cluster-autoscaler to keep it.
    pub is_kept_by_hand: bool,
    pub allocatable: Resources,
}

/// A pod's controller. A ReplicaSet counts as its Deployment.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Owner {
    pub namespace: String,
    pub name: String,
    pub kind: String,
    pub api_version: String,
}

#[derive(Clone, Debug, Default)]
pub struct Workload {
    /// `None`: an operator's object without the subresource `scale`.
    pub desired: Option<u32>,
    /// Its pods are interchangeable, as those of a Deployment.
    pub is_stateless: bool,
    /// Its strategy allows one more pod than it has replicas.
    pub may_surge: bool,
    /// A StatefulSet that creates a pod only while all lower ones are Ready.
    pub is_ordered: bool,
    pub is_exempt: bool,
    pub has_budget: bool,
    /// Finds its pods, and perhaps others.
    pub selector: String,
    /// Why its controller creates no pod, if it says so.
    pub complaint: Option<String>,
    /// On all Nodes, without those that have finished and are in nobody's way.
    pub pods: Vec<Pod>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PodKind {
    /// Its controller replaces it, and it is meant to keep running.
    #[default]
    Replica,
    /// It runs to its end, as that of a Job.
    Batch,
    Daemon,
    Static,
    /// Nothing replaces it.
    Bare,
}

#[derive(Clone, Debug, Default)]
pub struct Pod {
    pub namespace: String,
    /// Empty for the pod that a DaemonSet is expected to create.
    pub name: String,
    pub uid: String,
    /// Empty until it is scheduled.
    pub node: String,
    /// The Node that it is scheduled on, or the one that a DaemonSet has created it for.
    pub target: String,
    pub kind: PodKind,
    pub controller: Option<Owner>,
    pub labels: BTreeMap<String, String>,
    /// It has the annotation, or a negative priority, as an autoscaler's placeholder has.
    pub is_exempt: bool,
    pub created: Time,
    /// `None`: it is not Ready.
    pub ready_since: Option<Time>,
    pub is_terminating: bool,
    pub finalizers: Vec<String>,
    /// How often its containers have crashed, and when for the last time.
    pub crashes: Option<(u32, Time)>,
    pub obstacle: Obstacle,
    /// Why it is not Ready.
    pub why: String,
    /// Seconds that its probes allow for its start.
    pub start: Time,
    /// Seconds that it may take to terminate.
    pub stop: Time,
    /// The names of its PVCs.
    pub claims: Vec<String>,
    /// Those of them that only one Node can mount.
    pub exclusive_claims: Vec<String>,
    pub placement: Placement,
    pub requests: Resources,
}

/// What keeps a pod from being Ready.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Obstacle {
    /// It waits for the scheduler, its sandbox, its volumes or its images.
    #[default]
    NotStarted,
    /// The scheduler has found no Node since this time.
    Unschedulable(Time),
    /// A container crashes, or cannot be pulled or created.
    Failing,
    /// An init container runs, or a startup probe has not passed yet.
    Starting,
    /// It has started, and its readiness probe fails.
    Unready,
    /// Its Node has no current Lease, so its status may be out of date. Kubernetes takes a minute to notice a dead machine.
    SilentNode,
}

/// What the drain of one Node owes to the workloads. Later releases read it, so fields are only added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Receipt {
    pub group: String,
    pub begun: Time,
    pub last_wave: Time,
    pub debts: Vec<Debt>,
    /// Those that were Ready on the Node, if they could not be checked on a successor beforehand.
    pub daemon_sets: Vec<Owner>,
    pub released: Vec<Released>,
    /// Why the machine returns to service.
    pub failure: Option<String>,
    /// The drain is over, but some pods have only just become Ready. If one of them fails, the next drain waits for it.
    pub is_paid: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Debt {
    pub owner: Owner,
    /// As [`Workload::selector`].
    pub selector: String,
    /// Its Ready pods in the whole cluster before the drain.
    pub ready: u32,
    /// Those of them that ran on the Node.
    pub here: u32,
    /// One of them has a PVC.
    pub has_data: bool,
    /// As [`Pod::start`] and [`Pod::stop`].
    pub start: Time,
    pub stop: Time,
}

/// A single replica that serves on outside of its ReplicaSet, which has started another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Released {
    pub owner: Owner,
    pub pod: String,
    /// Its label `pod-template-hash`.
    pub hash: String,
}

impl Receipt {
    /// A released pod that still exists gets its owner back first, because only the receipt knows of it.
    pub fn close(&self, node: &str) -> Vec<Edit> {
        self.restore_released().chain([Edit::Close { node: node.to_owned() }]).collect()
    }

    pub fn restore_released(&self) -> impl Iterator<Item = Edit> {
        self.released.iter().cloned().map(Edit::Restore)
    }
}

impl Pod {
    pub const TEMPLATE_HASH: &str = "pod-template-hash";

    /// What Kubernetes says. It decides what a drain owes, so that a late Lease lowers no debt.
    pub fn looks_ready(&self) -> bool {
        self.ready_since.is_some() && !self.is_terminating
    }

    /// What a drain may rely on.
    pub fn serves(&self) -> bool {
        self.looks_ready() && self.obstacle != Obstacle::SilentNode
    }

    pub fn has_served(&self, seconds: Time, now: Time) -> bool {
        self.serves() && (seconds == 0 || self.ready_since.is_some_and(|since| now >= since.saturating_add(seconds)))
    }

    /// Whether it looks Ready, and its replacement can be expected to. One crash is forgiven after a minute, and more after ten.
    pub fn works(&self, now: Time) -> bool {
        self.looks_ready()
            && self.crashes.is_none_or(|(count, last)| now >= last.saturating_add(if count > 1 { 600 } else { 60 }))
    }

    /// Its owner, as far as the pod itself tells it.
    pub fn guess_workload(&self) -> Option<Owner> {
        let owner = self.controller.clone()?;
        let suffix = self.labels.get(Self::TEMPLATE_HASH).map(|hash| format!("-{hash}"));
        match suffix.and_then(|suffix| owner.name.strip_suffix(&suffix)) {
            Some(name) if owner.kind == "ReplicaSet" => Some(Owner { name: name.into(), kind: "Deployment".into(), ..owner }),
            _ => Some(owner),
        }
    }

    pub(super) fn describe_obstacle(&self) -> String {
        let place = if self.node.is_empty() { String::new() } else { format!(" on {}", self.node) };
        if self.name.is_empty() {
            return format!("its controller has created no pod on {}", self.target);
        }
        let state = match self.finalizers.join(", ") {
            _ if !self.is_terminating => format!("is not ready: {}", self.why),
            finalizers if finalizers.is_empty() => "is still terminating".into(),
            finalizers => format!("is still terminating, and has the finalizer {finalizers}"),
        };
        format!("pod {}{place} {state}", self.name)
    }
}

impl Survey {
    /// A cordoned Node does not count, because it may be down for a planned reboot.
    pub(super) fn is_on_lost_node(&self, pod: &Pod) -> bool {
        self.nodes.iter().any(|node| node.name == pod.node && !node.is_ready && !node.is_cordoned)
    }
}

impl Successors {
    /// The youngest Nodes that stay, and that were created after this time.
    pub fn select<'n>(&self, nodes: &'n [Node], after: Time, outdated: &BTreeSet<String>) -> Vec<&'n Node> {
        let is_of_group = |node: &Node| if self.group.is_some() { node.group == self.group } else { node.is_worker };
        let is_candidate = |node: &&Node| {
            is_of_group(node) && node.created > after && node.is_ready && !node.is_cordoned && !outdated.contains(&node.name)
        };
        let mut candidates = Vec::from_iter(nodes.iter().filter(is_candidate));
        candidates.sort_by_key(|node| std::cmp::Reverse(node.created));
        candidates.truncate(self.most);
        candidates
    }
}

impl super::Request {
    /// The Nodes that have to run the DaemonSets of the drained one: itself once it is back, or else its successors.
    pub fn list_heirs<'s>(&self, survey: &'s Survey) -> Vec<&'s Node> {
        let begun = survey.receipts.get(&self.node).map(|receipt| receipt.begun);
        match (&survey.node, self.goal) {
            (Some(node), super::Goal::Settle) => vec![node],
            (Some(node), _) => self.successors.select(&survey.nodes, node.created, &self.outdated),
            (None, _) => self.successors.select(&survey.nodes, begun.unwrap_or(Time::MAX), &self.outdated),
        }
    }
}

impl std::fmt::Display for Owner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}/{}", self.kind, self.namespace, self.name)
    }
}
