//! Nodes, and the Leases by which kubelets and leaders show that they live.

use jiff::Timestamp;

use super::{Condition, Labels, Metadata, Selector, find_condition};

objects! {
    Node { metadata: Metadata, spec: NodeSpec, status: NodeStatus }

    NodeSpec { unschedulable: bool, taints: Vec<Taint> }

    Taint { key: String, value: String, effect: String }

    NodeStatus { conditions: Vec<Condition>, allocatable: Labels, node_info: NodeSystem }

    NodeSystem { kubelet_version: String, container_runtime_version: String }

    /// One of its terms must select a Node.
    NodeSelector { node_selector_terms: Vec<Selector> }

    Lease { metadata: Metadata, spec: LeaseSpec }

    LeaseSpec {
        /// By the clock of its holder.
        renew_time: Option<Timestamp>,
        lease_duration_seconds: Option<u64>,
    }
}

impl Node {
    pub const PATH: &str = "/api/v1/nodes";

    /// `None`: its kubelet has never reported.
    pub fn readiness(&self) -> Option<&Condition> {
        find_condition(&self.status.conditions, "Ready")
    }

    pub fn is_ready(&self) -> bool {
        self.readiness().is_some_and(Condition::is_true)
    }

    pub fn has_taint(&self, key: &str) -> bool {
        self.spec.taints.iter().any(|taint| taint.key == key)
    }

    pub fn has_annotation(&self, key: &str) -> bool {
        self.metadata.annotations.contains_key(key)
    }
}

impl Lease {
    pub const PATH_OF_NODES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
}
