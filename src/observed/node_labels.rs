//! The Nodes that the API server has, as far as a plan compares them.

use std::collections::BTreeMap;

use crate::cluster::InstanceGroup;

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
