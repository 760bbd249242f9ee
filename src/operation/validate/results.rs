//! The rules about Nodes, and about what Ready Nodes and pods do not prove: that etcd takes writes, pods can be created, and
//! components and Nodes have what they were given.

use super::evidence::Evidence;
use super::{NodeRow, findings};
use crate::diagnostic::Diagnostic;
use crate::inspect::{self, Flapping, full_etcd};
use crate::recorded::NodePhase;
use crate::shell::word;
use crate::suggestion::Suggest;

impl Evidence<'_> {
    pub(super) fn find_full_etcd(&self) -> Vec<Diagnostic> {
        Vec::from_iter(self.cluster.vitals.etcd_space.is_some_and(|space| space.is_full).then(|| full_etcd(&self.state.cluster)))
    }

    pub(super) fn find_refusal(&self) -> Vec<Diagnostic> {
        Vec::from_iter(inspect::pod_refusals(&self.cluster.refusals).first().map(inspect::PodRefusal::diagnose))
    }

    /// Whether the cause of a Node is in its own machine. One without a pod network suffers from a refusal of pods. If no kubelet
    /// can renew its Lease, the fault is shared.
    pub(super) fn is_own_fault(&self, row: &NodeRow) -> bool {
        let is_shared = || self.rows.iter().all(|row| findings::late_lease(&self.cluster.vitals, row.node()).is_some());
        row.cause.is_some() && row.look.as_ref().is_none_or(|look| look.cni != Some(0)) && !is_shared()
    }

    pub(super) fn find_failing_nodes(&self, is_wanted: impl Fn(&NodeRow) -> bool) -> Vec<Diagnostic> {
        // A silent API server is reported with the cause of its Node.
        let rows = self.rows.iter().filter(|row| self.has_api() && !self.waits_for_network(row) && !self.is_silent(&row.slot));
        rows.filter(|row| is_wanted(row)).filter_map(|row| self.diagnose_node(row)).collect()
    }

    fn diagnose_node(&self, row: &NodeRow) -> Option<Diagnostic> {
        if let Some(deleted) = self.diagnose_deleted_node(row) {
            return Some(deleted);
        }
        let why = row.cause.as_ref().unwrap_or(&row.message);
        let what = match (row.ready, &row.cause) {
            (true, None) => return findings::diagnose_pressure(row),
            (true, Some(_)) => format!("node {} ({}) is about to be NotReady: {why}", row.slot, row.instance),
            (false, _) => format!("node {} ({}) is not Ready: {why}", row.slot, row.instance),
        };
        Some(Diagnostic::new(what).maybe_next(row.cure.clone()))
    }

    pub(super) fn find_flapping(&self) -> Vec<Diagnostic> {
        let diagnose = |row: &NodeRow| {
            let Flapping { outages, .. } = self.cluster.flapping.get(row.node())?;
            let what = format!(
                "node {} ({}) flaps: it has been NotReady {outages} times since its kubelet started",
                row.slot, row.instance
            );
            Some(Diagnostic::new(what).next(format!("kubectl describe node {}", row.node())))
        };
        self.rows.iter().filter_map(diagnose).collect()
    }

    fn has_joined(&self, slot: &str) -> bool {
        self.state.nodes.get(slot).is_some_and(|node| node.phase == NodePhase::Joined)
    }

    pub(super) fn find_lost_labels(&self) -> Vec<Diagnostic> {
        let Some(seen) = &self.cluster.labels else { return vec![] };
        let joined = self.fleet.machines.values().filter(|machine| self.has_joined(&machine.slot));
        let problems = joined.filter_map(|machine| {
            let group = self.fleet.group_of(machine).filter(|group| group.scaling().is_none())?;
            let lost = seen.lost_labels(&machine.node, group, &machine.marks.labels);
            let what = format!("the Node of {} has lost labels: {}", machine.slot, lost.join(", "));
            (!lost.is_empty()).then(|| Diagnostic::new(what).next(Suggest::Update.of(&self.state.cluster).yes()))
        });
        problems.collect()
    }

    /// A kubelet that has joined and runs does not register again by itself, however long one waits.
    fn diagnose_deleted_node(&self, row: &NodeRow) -> Option<Diagnostic> {
        let has_kubelet = row.look.as_ref().is_some_and(|look| look.joined && look.kubelet == "active");
        if row.message != NodeRow::UNREGISTERED || !(has_kubelet || row.cause.is_none()) {
            return None;
        }
        let cluster = &self.state.cluster;
        let next = match row.slot == row.instance {
            true => Suggest::DeleteInstance.of(cluster).operand(&row.instance).to_string(),
            false if self.has_joined(&row.slot) => Suggest::Update.of(cluster).yes().to_string(),
            false => return None,
        };
        Some(Diagnostic::new(format!("{} runs, but the cluster no longer has its Node {}", row.slot, row.node())).next(next))
    }

    pub(super) fn find_stale_components(&self) -> Vec<Diagnostic> {
        let mut problems = vec![];
        for (slot, manifests) in &self.cluster.manifests {
            let ssh = self.ssh.get(slot).map_or("", String::as_str);
            for (component, flag) in &manifests.missing_flags {
                let what = format!("{component} of {slot} does not run with the {flag} of its manifest");
                problems.push(match manifests.copies.iter().find(|(of, _)| of == component) {
                    Some((_, path)) => Diagnostic::new(format!("{what}: {path} defines the same pod")).next(format!(
                        "{ssh} sudo mv {} /etc/kubernetes/ && {ssh} sudo systemctl restart kubelet",
                        word(word(path))
                    )),
                    None => Diagnostic::new(what).next(format!("{ssh} sudo systemctl restart kubelet")),
                });
            }
        }
        problems
    }
}
