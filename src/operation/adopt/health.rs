//! Faults of a cluster that it lives with today, and that would stop its first update.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::apply::NodeInputs;
use crate::diagnostic::Diagnostic;
use crate::inspect::etcdctl::{check_peer_urls, format_command};
use crate::inspect::objects::{Labels, Listing, Pod};
use crate::inspect::{self, Etcd, Member, Query, SeenPod};
use crate::kubeadm::{KubeadmCluster, join_names};
use crate::observe::hosts::HostReport;
use crate::recorded::State;
use crate::run::Env;
use crate::shell::word;

pub(super) async fn check_health(env: &Env, state: &State, inputs: &NodeInputs, found: &KubeadmCluster, report: &mut HostReport) {
    let live = env.reach_hosts(state, inputs);
    let fleet = &live.fleet;
    let Some((slot, machine)) = fleet.ready_control_planes.first().and_then(|slot| fleet.machines.get_key_value(slot)) else {
        return;
    };
    let ask = |query| live.ask(query, slot);
    let mut misplaced = list_misplaced_pods(found);
    let mut proxies = Listing::all(Pod::path_in("kube-system"), SeenPod::read);
    let api = live.api_through([slot]);
    let (etcd, refusals, pods) =
        futures::join!(ask(Query::Etcd), ask(Query::Refusals), api.read(vec![&mut misplaced, &mut proxies]));
    if !refusals.as_deref().is_ok_and(|text| inspect::find_undecided_dry_run(text).is_none()) {
        report.warnings.push("admission could not be tried, so it is unknown whether new pods of kube-proxy are accepted".into());
    }
    let [etcd, refusals] = [etcd, refusals].map(Result::unwrap_or_default);
    match Etcd::parse(&etcd).members {
        Some(members) => {
            report.errors.extend(members.iter().filter_map(|member| check_member(member, &machine.node, found)));
            report.errors.extend(check_peer_urls(&members));
        }
        None => report.warnings.push("etcd's members could not be listed, so their health is unknown".into()),
    }
    if let Err(error) = pods {
        let unknown = "pods could not be listed, so it is unknown whether they survive a restart of the kubelet";
        report.warnings.push(format!("{unknown}: {}", error.cause));
    }
    let misplaced = misplaced.items;
    report.errors.extend((!misplaced.is_empty()).then(|| {
        Diagnostic::new(format!(
            "a restarted kubelet would terminate pods whose Node lacks their labels: {}",
            join_names(&misplaced)
        ))
        .next("give those Nodes the labels of the pods' nodeSelector or affinity again, or move the pods")
    }));
    // The first update replaces the pods of kube-proxy.
    let refusal =
        inspect::pod_refusals(&refusals).into_iter().find(|refusal| refusal.daemon_set.as_deref() == Some("kube-proxy"));
    report.errors.extend(refusal.map(|refusal| refusal.diagnose()));
    let is_failing =
        |pod: &SeenPod| pod.name.starts_with("kube-proxy-") && pod.reason.contains("BackOff") && !found.is_dead(&pod.node);
    report.errors.extend(proxies.items.into_iter().find(is_failing).map(|pod| {
        Diagnostic::new(format!("kube-proxy does not run on {}, and its rollout would stop there: {}", pod.node, pod.reason))
            .next(format!("kubectl -n kube-system describe pod {}", word(&pod.name)))
    }));
}

/// `NAMESPACE/NAME` of the pods whose Node has lost a label that they require. A kubelet admits its pods again when it starts, and
/// terminates these.
fn list_misplaced_pods(found: &KubeadmCluster) -> Listing<String> {
    let mut nodes = BTreeMap::new();
    for (name, node) in found.nodes.iter().flatten() {
        let labels = node.pointer("/metadata/labels").and_then(|labels| Labels::deserialize(labels).ok());
        nodes.insert(name.clone(), labels.unwrap_or_default());
    }
    let read = move |pod: Pod| {
        let fits = pod.fits_labels(nodes.get(&pod.spec.node_name)?);
        (!fits).then(|| format!("{}/{}", pod.metadata.namespace, pod.metadata.name))
    };
    Listing::all(Pod::PATH, read).with_fields("status.phase=Running")
}

/// A member restarts only while all are healthy. `asked` is the Node that has listed them.
fn check_member(member: &Member, asked: &str, found: &KubeadmCluster) -> Option<Diagnostic> {
    let Member { id, name, address, error, .. } = member;
    let is_host = found.control_planes().any(|machine| machine.name == *name);
    let (what, next) = match (is_host, member.healthy) {
        (true, true) => return None,
        (true, false) if member.is_only_full() => ("is full".into(), "compact and defragment etcd, and disarm its alarm".into()),
        (true, false) => (format!("is not healthy: {error}"), format!("kubectl -n kube-system logs etcd-{}", word(name))),
        (false, _) => {
            let remove = format_command(asked, &format!("member remove {id}"));
            ("belongs to no control-plane node".into(), format!("if its machine is gone for good:  {remove}"))
        }
    };
    Some(Diagnostic::new(format!("the etcd member {id} at {address} {what}")).next(next))
}
