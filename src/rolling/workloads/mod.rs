//! The rule of every planned drain: no working workload is taken down. [`next_move`] decides from a [`Survey`] of the cluster.
//!
//! 1. The DaemonSets that are Ready on the machine are Ready on its successors, and its pods have a Node to go to.
//! 2. A [`Receipt`] in the cluster notes how many Ready pods each of its workloads has. So a killed run forgets nothing.
//! 3. Pods leave in waves. `kubectl drain` takes the rest: single replicas, Jobs, and pods that were broken before.
//! 4. The machine stays until each workload has its Ready pods again. Otherwise it returns to service.
//! 5. The receipt stays until those pods have lasted.

mod edit;
pub mod forecast;
mod placement;
mod prepare;
mod survey;
mod take_back;
mod tally;
mod waves;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use edit::{Edit, Mark, lift_marks};
pub use placement::{Affinity, Placement, Requirement, Resources, Taint, Toleration};
pub use survey::{Debt, Node, Obstacle, Owner, Pod, PodKind, Receipt, Released, Survey, Workload};

use super::Time;

/// With the value `false` on a workload or its pods, this annotation exempts the workload from the rule.
pub const WAIT: &str = "kubewright.io/wait";
/// Seconds for which a pod must stay Ready to count as having lasted.
pub const SOAK: Time = 30;

/// What is asked about one Node.
#[derive(Clone, Debug)]
pub struct Request {
    pub node: String,
    pub group: String,
    pub goal: Goal,
    pub room: Room,
    /// Seconds in which evicted pods must be Ready again.
    pub limit: Time,
    /// Seconds for which an eviction may be refused.
    pub drain_timeout: Time,
    /// Seconds for which new pods must stay Ready.
    pub soak: Time,
    /// A Deployment with one replica gets its new pod before the old one is evicted.
    pub surges_singles: bool,
    pub successors: Successors,
    /// The Nodes that leave in this run, so pods should avoid them.
    pub outdated: Arc<BTreeSet<String>>,
    /// An autoscaler may add a Node for a Pending pod, and remove one that is empty.
    pub has_autoscaler: bool,
    /// `--abort`: a pod that fails is not waited for.
    pub is_abort: bool,
    /// Another drain of this run has failed.
    pub is_halted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    Evict,
    /// Evictions were refused for too long, and the spec allows deleting the pods.
    Delete,
    /// The drain is over, and its receipt is still open.
    Settle,
}

/// When the evicted pods are sure to have room.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Room {
    /// A successor has joined, or none will.
    #[default]
    Now,
    /// The successor is launched after this machine is terminated.
    AfterTermination,
    /// This machine comes back.
    AfterUncordon,
}

/// Which Nodes take this one's place: the youngest ones that stay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Successors {
    /// `None`: workers of any group.
    pub group: Option<String>,
    pub most: usize,
}

/// What this run has done for the request. All that must outlast a kill is in the receipt instead.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The time of its first survey.
    pub since: Time,
    /// It has written the receipt.
    pub has_begun: bool,
    /// When a pod last left.
    pub last_wave: Time,
    /// `kubectl drain` has finished.
    pub is_emptied: bool,
    /// What the last cordon has said of clients that would not learn of a new pod yet.
    pub awaited_clients: Option<String>,
    /// By the pod's UID. A pod that has left is never looked up here.
    pub refusals: BTreeMap<String, Refusal>,
    /// The UIDs of the replacements that were scheduled on the cordoned Node, because they tolerate the cordon.
    pub returned: BTreeMap<Owner, BTreeSet<String>>,
}

impl Progress {
    pub fn note_returned(&mut self, node: &str, survey: &Survey) {
        for (owner, workload) in &survey.workloads {
            for pod in workload.pods.iter().filter(|pod| self.has_begun && pod.node == node && pod.created > self.since) {
                self.returned.entry(owner.clone()).or_default().insert(pod.uid.clone());
            }
        }
    }
}

/// The attempts to remove a pod that is still there.
#[derive(Clone, Debug)]
pub struct Refusal {
    pub first: Time,
    pub last: Time,
    pub why: String,
}

/// The answer of [`next_move`]. Its edits are made first, in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    pub edits: Vec<Edit>,
    pub then: Then,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Then {
    /// Survey the cluster again at once.
    Look,
    /// Survey it again after a pause. `is_failing`: a pod does not merely take its time.
    Wait { what: String, is_failing: bool },
    /// Run `kubectl drain`, and ask again.
    Empty,
    /// Nothing on the Node needs the rule.
    Unguarded,
    /// Uncordon the Node, and ask again.
    Uncordon,
    /// `has_proven`: pods have moved, and work where they are now.
    Done { has_proven: bool },
    /// Evictions were refused for `drain_timeout`, although every workload is whole.
    Overdue(String),
    /// The machine is back in service. `blamed`: its successors on which pods have failed.
    Stop { why: String, has_recovered: bool, blamed: BTreeSet<String> },
}

impl From<Then> for Move {
    fn from(then: Then) -> Self {
        Self { edits: vec![], then }
    }
}

pub fn next_move(request: &Request, progress: &Progress, survey: &Survey) -> Move {
    let drain = Drain { request, progress, survey };
    match survey.receipts.get(&request.node).filter(|receipt| !receipt.is_paid || request.goal == Goal::Settle) {
        Some(receipt) if receipt.failure.is_some() => drain.take_back(receipt),
        Some(receipt) if request.goal == Goal::Settle => drain.settle(receipt),
        Some(receipt) if progress.is_emptied => drain.confirm(receipt),
        Some(receipt) if progress.has_begun => drain.send_wave(receipt),
        None if request.goal == Goal::Settle || progress.is_emptied => Then::Done { has_proven: false }.into(),
        earlier => drain.prepare(earlier),
    }
}

/// The inputs of one decision.
#[derive(Clone, Copy)]
struct Drain<'a> {
    request: &'a Request,
    progress: &'a Progress,
    survey: &'a Survey,
}

impl Drain<'_> {
    fn may_try_removal(self, pod: &Pod) -> bool {
        self.progress.refusals.get(&pod.uid).is_none_or(|refusal| self.survey.now >= refusal.last.saturating_add(super::LOOK))
    }

    fn save(self, receipt: Receipt) -> Edit {
        Edit::Save { node: self.request.node.clone(), receipt }
    }
}
