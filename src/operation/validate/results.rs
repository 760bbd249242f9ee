//! What Ready Nodes and pods do not prove: that etcd takes writes, pods can be created, and components and Nodes have what they were given.

use futures::future::join_all;

use super::{Examination, NodeRow, Validation, findings};
use crate::cluster::NodeLabels;
use crate::diagnostic::Diagnostic;
use crate::inspect::{self, LocalVolume, Manifests, Query, SeenPod, Stuck, full_etcd, quota_of};
use crate::recorded::NodePhase;
use crate::shell::word;
use crate::suggestion::Suggest;

impl Validation {
    /// A query that failed proves no fault, so it is a warning.
    pub(super) fn read_answer<T: Default>(&mut self, answer: Result<T, String>, subject: &str) -> T {
        answer.inspect_err(|cause| self.warn_unchecked(subject, cause)).unwrap_or_default()
    }

    fn warn_unchecked(&mut self, subject: &str, cause: &str) {
        self.warnings.push(format!("{subject} could not be checked: {}", crate::clean::line(cause)));
    }
}

impl Examination<'_> {
    /// `answering` are the control-plane nodes whose API servers are ready. `first_node` is the index of the first problem of Nodes and pods.
    pub(super) async fn check_results(
        &self,
        validation: &mut Validation,
        answering: &[String],
        pods: &[SeenPod],
        first_node: usize,
    ) {
        let Some(slot) = answering.first() else { return };
        self.check_sandboxes(validation, slot, pods, first_node).await;
        let with_pods: Vec<&String> = answering.iter().chain(&self.live.fleet.etcd_machines).collect();
        let (stuck, refusals, labels, volumes, manifests) = futures::join!(
            self.live.query(Query::Stuck, slot),
            self.live.query(Query::Refusals, slot),
            self.live.query(Query::NodeLabels, slot),
            self.live.query(Query::Volumes, slot),
            join_all(with_pods.iter().map(|slot| self.live.query(Query::Manifests, slot))),
        );
        let stuck = validation.read_answer(stuck, "APIServices and Terminating objects");
        let refusals = validation.read_answer(refusals, "the admission of pods");
        if let Some(cause) = inspect::find_undecided_dry_run(&refusals) {
            validation.warn_unchecked("the admission of pods", cause);
        }
        let labels = validation.read_answer(labels, "the labels of Nodes");
        let volumes = validation.read_answer(volumes.and_then(|json| inspect::local_volumes(&json)), "local PVs");
        report_stuck(validation, Stuck::parse(&stuck), first_node);
        if let Some(refusal) = inspect::pod_refusals(&refusals).first() {
            // A node that is down may be why a webhook does not answer. One without a pod network is the consequence.
            let is_down = |row: &NodeRow| row.cause.is_some() && row.look.as_ref().is_none_or(|look| look.cni != Some(0));
            // If no kubelet can renew its Lease, the webhook refuses those too, and no single Node is the cause.
            let is_shared = validation.nodes.iter().all(|row| findings::late_lease(&validation.vitals, row.node()).is_some());
            let down = validation.nodes.iter().filter(|row| !is_shared && is_down(row)).count();
            validation.problems.insert(validation.problems.len().min(first_node + down), refusal.diagnose());
        }
        self.check_space(validation);
        let peer = validation.vitals.etcd.as_deref().and_then(inspect::etcdctl::check_peer_urls);
        validation.warnings.extend(peer.map(|problem| format!("{}; run `{}`", problem.what, problem.advice())));
        if let Some(labels) = inspect::node_labels(&labels) {
            validation.problems.extend(self.find_lost_labels(&labels));
            validation.warnings.extend(warn_of_volumes(&volumes, &validation.nodes, &labels));
        } else if !labels.is_empty() {
            validation.warn_unchecked("the labels of Nodes", "their list is incomplete");
        }
        for (slot, answer) in with_pods.into_iter().zip(manifests) {
            let answer = validation.read_answer(answer, &format!("the static pods of {slot}"));
            self.check_manifests(validation, slot, &Manifests::parse(&answer));
        }
    }

    /// A mirror pod turns Ready up to a minute after its process serves. So one that names no fault is asked itself.
    pub(super) async fn correct_mirror_pods(&self, pods: &mut [SeenPod], answering: &[String]) {
        for slot in answering {
            let Some(node) = self.live.fleet.machines.get(slot).map(|machine| &machine.node) else { continue };
            let is_late = |pod: &&mut SeenPod| {
                let is_mirror = pod.namespace == "kube-system" && pod.name.ends_with(node.as_str());
                is_mirror && ["Pending", "Running"].contains(&pod.reason.as_str())
            };
            let late = Vec::from_iter(pods.iter_mut().filter(is_late));
            if late.is_empty() {
                continue;
            }
            let healthy = Manifests::parse(&self.live.query(Query::Manifests, slot).await.unwrap_or_default()).healthy;
            for pod in late {
                pod.ready = healthy.iter().any(|component| pod.name == format!("{component}-{node}"));
            }
        }
    }

    /// A full etcd comes first: no other fix works without writes.
    fn check_space(&self, validation: &mut Validation) {
        let Some(space) = validation.vitals.etcd_space else { return };
        if space.is_full {
            validation.problems.insert(0, full_etcd(&self.state.cluster));
        }
        let applied = self.state.applied_model.as_ref().unwrap_or(&self.state.model);
        validation.warnings.extend(space.warn(&self.state.cluster, quota_of(applied)));
    }

    fn has_joined(&self, slot: &str) -> bool {
        self.state.nodes.get(slot).is_some_and(|node| node.phase == NodePhase::Joined)
    }

    fn find_lost_labels(&self, seen: &NodeLabels) -> Vec<Diagnostic> {
        let joined = self.live.fleet.machines.values().filter(|machine| self.has_joined(&machine.slot));
        let problems = joined.filter_map(|machine| {
            let group = self.live.fleet.group_of(machine).filter(|group| group.scaling().is_none())?;
            let lost = seen.lost_labels(&machine.node, group, &machine.marks.labels);
            let what = format!("the Node of {} has lost labels: {}", machine.slot, lost.join(", "));
            (!lost.is_empty()).then(|| Diagnostic::new(what).next(Suggest::Update.of(&self.state.cluster).yes()))
        });
        problems.collect()
    }

    /// A kubelet that has joined and runs does not register again by itself, however long one waits.
    pub(super) fn diagnose_deleted_node(&self, row: &NodeRow) -> Option<Diagnostic> {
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

    fn check_manifests(&self, validation: &mut Validation, slot: &str, manifests: &Manifests) {
        let Some(machine) = self.live.fleet.machines.get(slot) else { return };
        let ssh = self.live.nodes.way_to(&self.live.fleet, machine);
        for (component, flag) in &manifests.missing_flags {
            let what = format!("{component} of {slot} does not run with the {flag} of its manifest");
            validation.problems.push(match manifests.copies.iter().find(|(of, _)| of == component) {
                Some((_, path)) => Diagnostic::new(format!("{what}: {path} defines the same pod"))
                    .next(format!("{ssh} sudo mv {} /etc/kubernetes/ && {ssh} sudo systemctl restart kubelet", word(word(path)))),
                None => Diagnostic::new(what).next(format!("{ssh} sudo systemctl restart kubelet")),
            });
        }
        validation.warnings.extend(manifests.copies.iter().map(|(component, path)| {
            format!("the kubelet of {slot} may run {path} instead of {component}.yaml; move it out of that directory")
        }));
    }
}

/// None of it keeps workloads from running. A stuck Node is a problem only as the likely cause of others.
fn report_stuck(validation: &mut Validation, stuck: Stuck, first_node: usize) {
    /// A dead Node leaves all of its pods.
    const NAMED: usize = 5;
    let Stuck { api_services, mut nodes, others, unlisted } = stuck;
    validation
        .warnings
        .extend(unlisted.iter().map(|what| format!("{what} could not be checked: the API server did not list them")));
    if validation.problems.len() > first_node {
        validation.problems.splice(first_node..first_node, nodes.drain(..));
    }
    let unnamed = others.len().saturating_sub(NAMED);
    let named = api_services.into_iter().chain(nodes).chain(others.into_iter().take(NAMED));
    validation.warnings.extend(named.map(|problem| format!("{}; see `{}`", problem.what, problem.advice())));
    validation.warnings.extend((unnamed > 0).then(|| format!("more objects are stuck in Terminating: {unnamed}")));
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
