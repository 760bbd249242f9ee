//! What does not keep the cluster from working, and what could not be checked.

use super::evidence::Evidence;
use super::{NodeRow, findings};
use crate::cluster::NodeLabels;
use crate::inspect::etcdctl::check_peer_urls;
use crate::inspect::{LocalVolume, Stuck, quota_of};
use crate::observed::Installed;
use crate::suggestion::Suggest;

const NO_WORKLOADS: &str = "your pods cannot be scheduled, since every node has the control-plane taint; add workers, or write run_workloads = \
    true in the control-plane group";

impl Evidence<'_> {
    pub(super) fn list_warnings(&self) -> Vec<String> {
        let Self { state, cluster, rows, installed, .. } = self;
        let mut warnings = vec![];
        if state.applied_revision().is_some_and(|applied| applied != state.revision) {
            let (revision, status) = (state.revision, Suggest::Status.of(&state.cluster));
            warnings.push(format!("revision {revision} of the spec is not fully applied; `{status}` shows what is left"));
        }
        warnings.extend(self.warn_of_cas());
        if let Some(nodes) = &cluster.nodes {
            let are_reserved = nodes.len() >= rows.len().max(1) && nodes.iter().all(|node| node.is_reserved);
            warnings.extend((are_reserved && !state.model.scales()).then(|| NO_WORKLOADS.to_owned()));
            warnings.extend(findings::warn_of_nodes(nodes, rows));
        }
        warnings.extend(Installed::describe_left_alone(installed.alterations.iter().filter(|one| !one.breaks()), &state.cluster));
        warnings.extend(installed.describe_unchecked());
        warnings.extend(self.warn_of_sandboxes());
        warnings.extend(cluster.unchecked.clone());
        warnings.extend(self.warn_of_stuck());
        let quota = quota_of(state.applied_model.as_ref().unwrap_or(&state.model));
        warnings.extend(cluster.vitals.etcd_space.and_then(|space| space.warn(&state.cluster, quota)));
        let peer = cluster.vitals.etcd.as_deref().and_then(check_peer_urls);
        warnings.extend(peer.map(|problem| format!("{}; run `{}`", problem.what, problem.advice())));
        warnings.extend(cluster.labels.iter().flat_map(|labels| warn_of_volumes(&cluster.volumes, rows, labels)));
        for (slot, manifests) in &cluster.manifests {
            warnings.extend(manifests.copies.iter().map(|(component, path)| {
                format!("the kubelet of {slot} may run {path} instead of {component}.yaml; move it out of that directory")
            }));
        }
        warnings
    }

    fn warn_of_stuck(&self) -> Vec<String> {
        /// A dead Node leaves all of its pods.
        const NAMED: usize = 5;
        let Stuck { api_services, nodes, others } = &self.cluster.stuck;
        let nodes = if self.has_failing_pods() { &[][..] } else { nodes };
        let named = api_services.iter().chain(nodes).chain(others.iter().take(NAMED));
        let named = named.map(|problem| format!("{}; see `{}`", problem.what, problem.advice()));
        let unnamed = others.len().saturating_sub(NAMED);
        named.chain((unnamed > 0).then(|| format!("more objects are stuck in Terminating: {unnamed}"))).collect()
    }
}

fn warn_of_volumes(volumes: &[LocalVolume], rows: &[NodeRow], seen: &NodeLabels) -> Vec<String> {
    let warnings = volumes.iter().filter_map(|volume| {
        let which = format!("the local PV {} (PVC {})", volume.name, volume.claim);
        match rows.iter().find(|row| volume.nodes.contains(row.node())) {
            None if !volume.nodes.iter().any(|node| seen.has(node)) => {
                Some(format!("{which} is on a Node that is gone, so no pod can use it"))
            }
            Some(row) if row.slot == row.instance && !volume.is_disposable => {
                Some(format!("{which} is on {}, which its Auto Scaling group or `stop` may terminate", row.instance))
            }
            _ => None,
        }
    });
    warnings.collect()
}
