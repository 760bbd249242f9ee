//! Labels and taints.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::InstanceGroup;

/// What a group puts on the Node objects of its machines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
    /// Of a control-plane node: it lacks the taint and the label by which kubeadm keeps workloads and their traffic away.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub runs_workloads: bool,
}

impl InstanceGroup {
    pub fn marks(&self) -> Marks {
        Marks { labels: self.labels.clone(), taints: self.taints.clone(), runs_workloads: self.run_workloads }
    }

    /// Whether its Nodes have kubeadm's taint of the control plane.
    pub fn is_reserved(&self) -> bool {
        self.role.serves_api() && !self.run_workloads
    }

    /// Whether its Nodes are meant for the user's pods. Taints of its own may still keep most away.
    pub fn takes_workloads(&self) -> bool {
        self.role.joins() && !self.is_reserved()
    }
}

impl Taint {
    pub fn control_plane() -> Self {
        Self { key: "node-role.kubernetes.io/control-plane".into(), value: String::new(), effect: TaintEffect::NoSchedule }
    }
}

impl Marks {
    /// Load balancers leave out a Node with this label.
    pub const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
    /// Labels and taints, as `(key, effect)`, that these marks have and others lack.
    pub fn lost(&self, others: &Self) -> (Vec<&str>, Vec<(&str, TaintEffect)>) {
        let labels = self.labels.keys().filter(|key| !others.labels.contains_key(*key)).map(String::as_str).collect();
        let kept = |taint: &&Taint| others.taints.iter().any(|other| (&other.key, other.effect) == (&taint.key, taint.effect));
        let taints = self.taints.iter().filter(|taint| !kept(taint)).map(|taint| (taint.key.as_str(), taint.effect)).collect();
        (labels, taints)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Taint {
    pub key: String,
    pub value: String,
    pub effect: TaintEffect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TaintEffect {
    NoSchedule,
    PreferNoSchedule,
    NoExecute,
}

impl TaintEffect {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NoSchedule => "NoSchedule",
            Self::PreferNoSchedule => "PreferNoSchedule",
            Self::NoExecute => "NoExecute",
        }
    }
}

impl InstanceGroup {
    /// The labels and taints of one Node of this group. A host may have labels of its own.
    pub fn marks_of(&self, node: &str) -> Marks {
        let mut marks = self.marks();
        marks.labels.extend(self.hosts().iter().filter(|host| host.name == node).flat_map(|host| host.labels.clone()));
        marks
    }
}

const GROUP: &str = "kubewright.io/instance-group";
const SLOT: &str = "kubewright.io/slot";
const ZONE: &str = "topology.kubernetes.io/zone";

/// The labels of each Node, by its name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLabels(pub BTreeMap<String, BTreeMap<String, String>>);

impl NodeLabels {
    pub fn has(&self, node: &str) -> bool {
        self.0.contains_key(node)
    }

    /// Whether this is not the Node that kubewright once labelled.
    pub fn was_deleted(&self, node: &str) -> bool {
        self.0.get(node).is_none_or(|labels| !labels.contains_key(GROUP) && !labels.contains_key(SLOT))
    }

    /// The keys that a Node has lost: of kubewright's own labels, and of those that it was `given` and its group still has.
    pub fn lost_labels(&self, node: &str, group: &InstanceGroup, given: &BTreeMap<String, String>) -> Vec<String> {
        let Some(labels) = self.0.get(node) else { return vec![] };
        let role = format!("node-role.kubernetes.io/{}", group.role.as_str());
        let own = [GROUP, SLOT, role.as_str()].into_iter().chain(group.launch().map(|_| ZONE));
        let own = own.filter(|key| !labels.contains_key(*key)).map(str::to_owned);
        let wanted = group.marks_of(node).labels.into_iter();
        let lost = wanted.filter(|(key, value)| given.get(key) == Some(value) && labels.get(key) != Some(value));
        own.chain(lost.map(|(key, _)| key)).collect()
    }
}
