//! Another release of the pod network, where somebody asks for it.

use crate::cluster::{Cluster, Cni};
use crate::desired::customization::cilium_values;
use crate::diagnostic::Diagnostic;
use crate::plan::action::Work;
use crate::plan::addons::{fetch_all, fetches, serving};
use crate::plan::builder::Builder;
use crate::plan::nodes::{task, task_id};
use crate::task::NodeTask;

/// How a cluster's pod network gets to a newer release: only what has run in tests is done by kubewright.
pub fn way(cluster: &Cluster) -> String {
    match cluster.network.cni {
        Cni::Flannel => format!("`kubewright update {} --new-network` installs it", cluster.name),
        Cni::Calico => {
            "on a control-plane node, put its manifest into /etc/kubernetes/kubewright/cni/release.yaml and apply that \
            directory with kubectl apply --server-side --force-conflicts -k; skip at most one minor"
                .into()
        }
        Cni::Cilium => format!(
            "`kubewright update {} --new-network` installs a newer patch; for another minor, follow Cilium's upgrade guide first",
            cluster.name
        ),
        Cni::None => "follow the steps of the pod network that you installed".into(),
    }
}

/// Other values for Cilium's chart, after all other work on machines. A new cluster gets them with the chart.
pub(super) fn follow_values(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    if cluster.network.cni != Cni::Cilium || cilium_values(cluster) == state.cilium_values {
        return;
    }
    let planes = builder.control_planes();
    let Some(plane) = planes.iter().find(|plane| builder.phase(plane).serves()).or(planes.first()) else { return };
    if builder.has(&task_id(NodeTask::Init, &plane.name)) {
        return;
    }
    fetch_all(builder, "Cilium's chart is in the bundle");
    let of_machines = builder.plan.actions.iter().filter(|action| matches!(action.work, Work::Node { .. }));
    let mut action = task(NodeTask::Network, &plane.name, of_machines.map(|action| action.id.clone()).collect());
    action.reasons = vec!["the spec changed".into()];
    action.details = vec!["~ values of Cilium, in the release that a new cluster gets".into()];
    action.disruptive = Some("its agents restart one at a time; pods keep running".into());
    builder.add(action);
}

/// `--new-network`: if the plan has no other work, the pod network moves to the release that a new cluster gets.
pub(super) fn move_to_new_release(builder: &mut Builder<'_>) {
    let Some(version) = builder.input.options.new_network else { return };
    let (cluster, state, plan) = (builder.input.cluster, builder.input.recorded, &mut builder.plan);
    let (what, next) = match serving(cluster, state) {
        _ if !matches!(cluster.network.cni, Cni::Flannel | Cni::Cilium) => {
            ("kubewright upgrades only Flannel and Cilium", way(cluster))
        }
        Some(plane) if plan.is_empty() => {
            plan.actions = fetches(cluster, state);
            let mut action = task(NodeTask::Network, plane, plan.actions.iter().map(|action| action.id.clone()).collect());
            let name = if cluster.network.cni == Cni::Cilium { "Cilium" } else { "Flannel" };
            action.details = vec![format!("{name} {version}")];
            action.disruptive = Some("its agents restart one at a time, if they differ; pods keep running".into());
            return plan.actions.push(action);
        }
        _ => (
            "the pod network is changed only when there are no other changes",
            "run the same command without --new-network first".into(),
        ),
    };
    plan.errors.push(Diagnostic::new(what).next(next));
}
