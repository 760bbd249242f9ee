//! The diagnosis: one pure function from [`Evidence`] to causes, each with its cure.

use super::evidence::Evidence;
use super::{Validation, findings};
use crate::diagnostic::Diagnostic;
use crate::inspect::{Culprit, quota_of};

/// The words by which docs/troubleshooting.md lists it, and what finds its problems.
pub(super) type Rule = (&'static str, fn(&Evidence<'_>) -> Vec<Diagnostic>);

/// A cause stands before all that it can explain, so the first problem is the one to cure first.
pub(super) const RULES: [Rule; 20] = [
    // No other cure works without writes.
    ("etcd is full", |seen| seen.find_full_etcd()),
    ("a zone is down", |seen| seen.find_lost_zones()),
    ("certificates or CAs expire", |seen| seen.find_expiring()),
    ("instances are missing or stopped", |seen| seen.find_missing_instances()),
    ("a file was deleted or edited", |seen| seen.find_altered_files()),
    ("etcd's own machines are not healthy members", |seen| seen.find_ill_members()),
    ("Nodes or pods cannot be listed", |seen| seen.cluster.errors.iter().map(Diagnostic::new).collect()),
    ("an API server does not answer", |seen| seen.find_silent_api_servers()),
    ("a name or the load balancer does not lead to the API", |seen| seen.find_lost_ways()),
    ("an object was deleted or edited, or a Node has no machine", |seen| seen.find_altered_objects()),
    ("a Node is stuck in Terminating", |seen| if seen.has_failing_pods() { seen.cluster.stuck.nodes.clone() } else { vec![] }),
    ("a Ready Node starts no pods", |seen| seen.find_sandbox_failures(Culprit::Node)),
    // It may be why a webhook does not answer.
    ("a machine keeps its Node from working", |seen| seen.find_failing_nodes(|row| seen.is_own_fault(row))),
    ("admission refuses pods", |seen| seen.find_refusal()),
    ("a Node is not Ready, or under pressure", |seen| seen.find_failing_nodes(|row| !seen.is_own_fault(row))),
    ("a Node flaps", |seen| seen.find_flapping()),
    ("etcd, a component, a system pod or DNS fails", |seen| seen.find_failing_components()),
    ("the pod network gives pods no sandbox", |seen| seen.find_sandbox_failures(Culprit::PodNetwork)),
    ("a Node has lost labels", |seen| seen.find_lost_labels()),
    ("a component does not run with its manifest", |seen| seen.find_stale_components()),
];

pub(super) fn diagnose(evidence: &Evidence<'_>) -> Validation {
    let (cluster, nodes) = (evidence.state.cluster.clone(), evidence.rows.clone());
    if let Some(problem) = evidence.diagnose_lock_out() {
        return Validation { cluster, problems: vec![problem], is_unknown: true, nodes, ..Validation::default() };
    }
    Validation {
        cluster,
        problems: RULES.iter().flat_map(|(_, find)| find(evidence)).collect(),
        is_unknown: false,
        is_api_up: if evidence.has_api() { Some(true) } else { evidence.is_api_down().then_some(false) },
        warnings: evidence.list_warnings(),
        waits_for_network: nodes.iter().any(|row| evidence.waits_for_network(row)),
        nodes,
        vitals: evidence.cluster.vitals.clone(),
        certificates: evidence.certificates.clone(),
        etcd_quota: quota_of(&evidence.state.model),
        ways: None,
    }
}

impl Evidence<'_> {
    fn find_failing_components(&self) -> Vec<Diagnostic> {
        let Some(asked) = self.apis.answering.first() else { return vec![] };
        // Without a network nothing but kubeadm's own pods runs.
        if self.rows.iter().any(|row| self.waits_for_network(row)) {
            return vec![];
        }
        let model = &self.state.model;
        let seen = findings::Seen {
            cluster: &self.state.cluster,
            rows: &self.rows,
            pods: &self.cluster.pods,
            vitals: &self.cluster.vitals,
            cni: model.network.cni,
            has_kube_proxy: model.network.kube_proxy,
            asked,
            has_etcd_apart: model.has_etcd_apart(),
            altered: &self.list_altered_workloads(),
        };
        seen.problems()
    }

    /// A stuck Node keeps no workload from running, so it is a problem only as the likely cause of these.
    pub(super) fn has_failing_pods(&self) -> bool {
        let sandboxes = [Culprit::Node, Culprit::PodNetwork].map(|culprit| self.find_sandbox_failures(culprit));
        !(self.find_failing_nodes(|_| true).is_empty()
            && self.find_failing_components().is_empty()
            && sandboxes.concat().is_empty())
    }
}
