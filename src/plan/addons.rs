//! Add-ons: whether those that were applied are those of the spec, and which control plane applies them.

use std::collections::BTreeMap;

use crate::change::Change;
use crate::cluster::serving::ASKS;
use crate::cluster::{Cluster, Packages};
use crate::desired::addons::{AUTOSCALER, CLOUD_CONTROLLER, VOLUMES, digests, wanted};
use crate::desired::{ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::plan::ActionId;
use crate::plan::action::{Action, Plan, Work};
use crate::plan::builder::Builder;
use crate::plan::nodes::{task, task_id};
use crate::recorded::State;
use crate::task::NodeTask;

/// After all other work on machines: add-ons need nodes to run on.
pub fn follow(builder: &mut Builder<'_>) {
    refuse(builder);
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let planes = builder.control_planes();
    let Some(plane) = planes.iter().find(|plane| builder.phase(plane).serves()).or(planes.first()) else { return };
    let is_new = builder.has(&task_id(NodeTask::Init, &plane.name));
    let have = if is_new { BTreeMap::new() } else { state.addons.clone() };
    let details = differences(cluster, builder.input.uid, &have);
    if details.is_empty() {
        return;
    }
    let is_applied = || wanted(cluster, builder.input.uid).iter().any(|addon| have.get(&addon.name) != Some(&addon.digest));
    if is_applied() {
        fetch_all(builder, "images of add-ons are in the bundle");
    }
    let is_before = |action: &&Action| {
        matches!(action.work, Work::Node { .. })
            || matches!(action.resource, ResourceId::ScalingGroup(_))
            || action.changes().any(|change| matches!(change, Change::Iam { .. } | Change::AssociateProfile { .. }))
    };
    let after = builder.plan.actions.iter().filter(is_before).map(|action| action.id.clone()).collect();
    let reasons = Vec::from_iter((!is_new).then(|| "the add-ons of the spec differ from those of the cluster".to_owned()));
    builder.add(Action { details, reasons, ..task(NodeTask::Addons, &plane.name, after) });
}

/// Machines that have joined get what the bundle has gained since.
pub(super) fn fetch_all(builder: &mut Builder<'_>, why: &str) {
    if builder.input.cluster.has_apt() {
        return;
    }
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        if builder.phase(machine).serves() && !builder.is_dead(slot) && !builder.has(&task_id(NodeTask::Fetch, slot)) {
            let before = [NodeTask::Configure, NodeTask::Ready, NodeTask::Label, NodeTask::Maintain];
            let fetch = task(NodeTask::Fetch, slot, before.map(|before| task_id(before, slot)).into());
            builder.add(Action { reasons: vec![why.into()], ..fetch });
        }
    }
}

fn differences(cluster: &Cluster, uid: &str, have: &BTreeMap<String, String>) -> Vec<String> {
    let wanted = wanted(cluster, uid);
    let changed = wanted.iter().filter(|addon| have.get(&addon.name) != Some(&addon.digest));
    let changed = changed.map(|addon| format!("{} {}", if have.contains_key(&addon.name) { '~' } else { '+' }, addon.name));
    let gone = have.keys().filter(|name| wanted.iter().all(|addon| addon.name != **name));
    changed.chain(gone.map(|name| format!("- {name} (Namespaces, CRDs, PVCs stay)"))).collect()
}

fn refuse(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    if cluster.schedule.as_ref().is_some_and(|schedule| schedule.bucket.is_none() && schedule.to.is_none()) {
        let what = "etcd.snapshot_every needs the state in a bucket: control-plane nodes do not reach this directory";
        builder.error_at("etcd.snapshot_every", what, "remove it, or keep the state in S3: --state s3://BUCKET");
    }
    if cluster.features.metrics_server && !cluster.components.asks_for_serving_certificates() {
        let what = "metrics-server would refuse the kubelets, whose serving certificates are self-signed";
        builder.error_at("features.metrics_server", what, format!("add {ASKS} = true to [kubelet]"));
    }
}

/// Whether a controller that calls AWS leaves, and none comes.
pub(super) fn only_leave(builder: &Builder<'_>) -> bool {
    let (features, have) = (&builder.input.cluster.features, &builder.input.recorded.addons);
    let moves =
        [(CLOUD_CONTROLLER, features.cloud_controller), (VOLUMES, features.volumes), (AUTOSCALER, features.cluster_autoscaler)]
            .map(|(name, is)| (have.contains_key(name), is));
    let scaling_comes = builder.input.cluster.scales() && builder.input.recorded.bootstrap_data.is_none();
    moves.contains(&(true, false)) && !moves.contains(&(false, true)) && !scaling_comes
}

/// The action that applies add-ons, if there is one.
pub fn ids(plan: &Plan) -> Vec<ActionId> {
    let applies = |action: &&Action| matches!(action.work, Work::Node { task, .. } if task.applies_addons());
    plan.actions.iter().filter(applies).map(|action| action.id.clone()).collect()
}

/// The first control plane that serves.
pub(super) fn serving<'a>(cluster: &Cluster, state: &'a State) -> Option<&'a String> {
    let lives = |slot: &&String| state.resources.contains_key(&ResourceId::Instance((*slot).clone()));
    let joined = state.nodes.iter().filter(|(_, node)| node.phase.serves()).map(|(slot, _)| slot);
    joined.filter(lives).find(|slot| Slot::role(slot, cluster).is_some_and(|role| role.serves_api()))
}

/// Machines without a registry have images from nowhere but the bundle.
pub(super) fn fetches(cluster: &Cluster, state: &State) -> Vec<Action> {
    let joined = state.nodes.iter().filter(|(_, node)| node.phase.serves() && matches!(cluster.packages, Packages::Bundle(_)));
    joined.map(|(slot, _)| task(NodeTask::Fetch, slot, vec![])).collect()
}

/// What brings add-ons to the version of Kubernetes that an upgrade has reached.
pub fn after_upgrade(state: &State) -> Option<Action> {
    let plane = serving(&state.model, state).filter(|_| digests(&state.model, &state.uid) != state.addons)?;
    Some(task(NodeTask::Addons, plane, vec![]))
}

/// `--all-addons`: if the plan has no other work, every add-on is applied in the release that a new cluster gets.
pub(super) fn apply_all(builder: &mut Builder<'_>) {
    if !builder.input.options.all_addons {
        return;
    }
    let (cluster, state, plan) = (builder.input.cluster, builder.input.recorded, &mut builder.plan);
    let Some(plane) = serving(cluster, state).filter(|_| plan.is_empty()) else {
        let what = "all add-ons are applied again only when there are no other changes";
        return plan.errors.push(Diagnostic::new(what).next("run the same command without --all-addons first"));
    };
    let details: Vec<String> = wanted(cluster, &state.uid).into_iter().map(|addon| format!("~ {}", addon.name)).collect();
    if !details.is_empty() {
        plan.actions = fetches(cluster, state);
        let after = plan.actions.iter().map(|action| action.id.clone()).collect();
        plan.actions.push(Action { details, ..task(NodeTask::AllAddons, plane, after) });
    }
    plan.actions.extend(cluster.scales().then(|| task(NodeTask::BootstrapData, plane, vec![])));
}
