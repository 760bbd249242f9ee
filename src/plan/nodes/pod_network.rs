//! Another release of the pod network, where somebody asks for it.

use crate::cluster::releases::NetworkRelease;
use crate::cluster::{Cluster, Cni, KubernetesVersion};
use crate::desired::customization::cilium_values;
use crate::diagnostic::Diagnostic;
use crate::plan::action::Work;
use crate::plan::builder::Builder;
use crate::plan::nodes::addons::{fetch_all, fetches, serving};
use crate::plan::nodes::{task, task_id};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// How a cluster's pod network gets to a newer release: only what has run in tests is done by kubewright.
pub fn way(cluster: &Cluster) -> String {
    match cluster.network.cni {
        Cni::Flannel => format!("`{}` installs it", Suggest::Update.of(&cluster.name).flag("--new-network")),
        Cni::Calico => "name it in [releases] of the spec; skip at most one minor".into(),
        Cni::Cilium => format!(
            "`{}` installs a newer patch; for another minor, read Cilium's upgrade guide and name it in [releases]",
            Suggest::Update.of(&cluster.name).flag("--new-network")
        ),
        Cni::None => "follow the steps of the pod network that you installed".into(),
    }
}

/// For an upgrade to a minor of Kubernetes above those with which the running release was tested.
pub fn warn_of_untested_hop(cluster: &Cluster, runs: &str, to: KubernetesVersion) -> Option<String> {
    let project = cluster.network.cni.project()?;
    let minor_of = |version: &str| Vec::from_iter(version.trim_start_matches('v').split('.').take(2)).join(".");
    let (_, newest) = project.pins.iter().find(|pin| minor_of(pin.version) == minor_of(runs))?.tested?;
    (to.minor > newest).then(|| {
        format!("{} {runs} was tested only up to Kubernetes 1.{newest}; for a newer one, {}", project.name, way(cluster))
    })
}

/// The spec's release and Cilium's values, after all other work on machines. A new cluster gets them when it is initialised.
/// A release that is no longer named stays.
pub(crate) fn follow_spec(builder: &mut Builder<'_>) {
    refuse_stale_checksum(builder);
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let has_other_values = cluster.network.cni == Cni::Cilium && cilium_values(cluster).map(Into::into) != state.cilium_values;
    let has_other_release =
        cluster.releases.pod_network.as_ref().is_some_and(|named| state.network_release.as_ref() != Some(&named.sha256));
    if !has_other_values && !has_other_release {
        return;
    }
    let planes = builder.control_planes();
    let Some(plane) = planes.iter().find(|plane| builder.phase(plane).serves()).or(planes.first()) else { return };
    if builder.has(&task_id(NodeTask::Init, &plane.name)) {
        return;
    }
    fetch_all(builder, "the pod network's release is in the bundle");
    let of_machines = builder.plan.actions.iter().filter(|action| matches!(action.work, Work::Node { .. }));
    let mut action = task(NodeTask::Network, &plane.name, of_machines.map(|action| action.id.clone()).collect());
    action.reasons = vec!["the spec changed".into()];
    action.details = Vec::from_iter(has_other_values.then(|| "~ values of Cilium".into()));
    action.details.push(describe_release(cluster));
    action.disruptive = Some("its agents restart one at a time; pods keep running".into());
    builder.add(action);
}

/// A release is known by its checksum, so a new version with the checksum of another would install nothing, or that other one.
fn refuse_stale_checksum(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let applied = builder.input.previous.and_then(|previous| previous.releases.pod_network.as_ref());
    let Some(named) = cluster.releases.pod_network.as_ref().filter(|named| applied != Some(*named)) else { return };
    let pins = cluster.network.cni.project().into_iter().flat_map(|project| project.pins);
    let mut known = pins.filter_map(|pin| NetworkRelease::pinned(cluster.network.cni, pin)).chain(applied.cloned());
    if let Some(other) = known.find(|known| known.sha256 == named.sha256).filter(|known| known.version != named.version) {
        let what = format!("releases.pod_network names version {}, but has the checksum of {}", named.version, other.version);
        let advice = format!("set sha256 to what this prints: `curl -fsSL {} | sha256sum`", named.url);
        builder.error_at("releases.pod_network.sha256", what, advice);
    }
}

/// `--new-network`: if the plan has no other work, the pod network moves to its pinned release.
pub(crate) fn move_to_new_release(builder: &mut Builder<'_>) {
    if !builder.input.options.new_network {
        return;
    }
    let (cluster, state, plan) = (builder.input.cluster, builder.input.recorded, &mut builder.plan);
    let (what, next) = match serving(cluster, state) {
        _ if !matches!(cluster.network.cni, Cni::Flannel | Cni::Cilium) => {
            ("kubewright upgrades only Flannel and Cilium", way(cluster))
        }
        Some(plane) if plan.is_empty() => {
            plan.actions = fetches(cluster, state);
            let mut action = task(NodeTask::Network, plane, plan.actions.iter().map(|action| action.id.clone()).collect());
            action.details = vec![describe_release(cluster)];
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

fn describe_release(cluster: &Cluster) -> String {
    let name = cluster.network.cni.project().map_or("", |project| project.name);
    let versions: Vec<String> = cluster.network_updates().iter().map(|release| format!("v{}", release.version)).collect();
    match versions.as_slice() {
        [version] => format!("{name} {version}"),
        _ if !cluster.has_apt() => format!("{name} of the bundle, if it is of the minor that runs"),
        _ => format!("{name} {}, whichever is of the minor that runs", versions.join(" or ")),
    }
}
