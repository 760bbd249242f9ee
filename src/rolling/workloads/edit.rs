//! Every change that the rule makes in a cluster, as a value.

use super::{Node, Pod, Receipt, Released, Survey};

/// Nodes that one move marks at most, so that it stays within the time of one call.
const MOST_NODES: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    Save {
        node: String,
        receipt: Receipt,
    },
    Close {
        node: String,
    },
    /// It is refused for as long as the clients of a restarted API server would learn of no new pod.
    Cordon,
    Evict {
        namespace: String,
        pod: String,
        uid: String,
    },
    Delete {
        namespace: String,
        pod: String,
        uid: String,
    },
    /// Takes a pod out of its ReplicaSet. Services still select it.
    Release(Released),
    Restore(Released),
    Mark(Mark, Vec<String>),
    Unmark(Mark, Vec<String>),
}

/// What the rule puts on Nodes. Each says by its name who has set it, so any later run can remove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// A `PreferNoSchedule` taint: evicted pods try the successors, and move only once.
    Outdated,
    /// A `NoSchedule` taint: evicted pods have failed here.
    Failed,
    /// An annotation: this machine has returned to service, so `--abort` keeps it.
    TakenBack,
    /// An annotation, beside the one that keeps cluster-autoscaler from removing a drained machine or its successor.
    Kept,
}

impl Mark {
    pub const ALL: [Self; 4] = [Self::Outdated, Self::Failed, Self::TakenBack, Self::Kept];
    pub const SCALE_DOWN_DISABLED: &str = "cluster-autoscaler.kubernetes.io/scale-down-disabled";

    pub fn key(self) -> &'static str {
        match self {
            Self::Outdated => "kubewright.io/outdated",
            Self::Failed => "kubewright.io/failed-pods",
            Self::TakenBack => "kubewright.io/taken-back",
            Self::Kept => "kubewright.io/kept",
        }
    }

    /// `None`: it is an annotation.
    pub fn taint_effect(self) -> Option<&'static str> {
        match self {
            Self::Outdated => Some("PreferNoSchedule"),
            Self::Failed => Some("NoSchedule"),
            Self::TakenBack | Self::Kept => None,
        }
    }

    pub(super) fn put_on<'n>(self, nodes: impl IntoIterator<Item = &'n Node>) -> Option<Edit> {
        let names = list_names(nodes.into_iter().filter(|node| !node.marks.contains(&self)));
        (!names.is_empty()).then_some(Edit::Mark(self, names))
    }

    pub(super) fn lift_from<'n>(self, nodes: impl IntoIterator<Item = &'n Node>) -> Option<Edit> {
        let names = list_names(nodes.into_iter().filter(|node| node.marks.contains(&self)));
        (!names.is_empty()).then_some(Edit::Unmark(self, names))
    }
}

fn list_names<'n>(nodes: impl Iterator<Item = &'n Node>) -> Vec<String> {
    nodes.take(MOST_NODES).map(|node| node.name.clone()).collect()
}

/// The edits that remove these marks from all Nodes. Each is a call of its own.
pub fn lift_marks(marks: &[Mark], nodes: &[Node]) -> Vec<Edit> {
    marks.iter().flat_map(|mark| nodes.chunks(MOST_NODES).filter_map(|some| mark.lift_from(some))).collect()
}

impl Edit {
    pub(super) fn evict(pod: &Pod) -> Self {
        Self::Evict { namespace: pod.namespace.clone(), pod: pod.name.clone(), uid: pod.uid.clone() }
    }

    pub(super) fn delete(pod: &Pod) -> Self {
        Self::Delete { namespace: pod.namespace.clone(), pod: pod.name.clone(), uid: pod.uid.clone() }
    }
}

impl Survey {
    /// Shows an edit of the drain of the Node `drained`, whether or not it has seen it already. Returns false if only a new survey can.
    pub fn apply_edit(&mut self, drained: &str, edit: &Edit) -> bool {
        let nodes = self.nodes.iter_mut().chain(&mut self.node);
        match edit {
            Edit::Save { node, receipt } => drop(self.receipts.insert(node.clone(), receipt.clone())),
            Edit::Close { node } => drop(self.receipts.remove(node)),
            Edit::Cordon => nodes.filter(|node| node.name == drained).for_each(|node| node.is_cordoned = true),
            Edit::Evict { uid, .. } | Edit::Delete { uid, .. } => {
                let pods = self.workloads.values_mut().flat_map(|workload| &mut workload.pods).chain(&mut self.pods);
                pods.filter(|pod| pod.uid == *uid).for_each(|pod| pod.is_terminating = true);
            }
            // Its ReplicaSet answers with a new pod, or with the deletion of any one.
            Edit::Release(pod) | Edit::Restore(pod) => return !self.workloads.contains_key(&pod.owner),
            Edit::Mark(mark, names) => nodes.filter(|node| names.contains(&node.name)).for_each(|node| node.marks.extend([mark])),
            Edit::Unmark(mark, names) => {
                nodes.filter(|node| names.contains(&node.name)).for_each(|node| node.marks.retain(|other| other != mark));
            }
        }
        true
    }
}
