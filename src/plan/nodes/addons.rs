//! Add-ons: whether those that were applied are those of the spec, and which control plane applies them.

use std::collections::BTreeMap;

use crate::change::Change;
use crate::cluster::{Cluster, Manifest, Packages};
use crate::desired::AppliedDigest;
use crate::desired::addons::{BUILT_IN, BuiltIn, Wanted, digests, list_enabled, wanted};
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
    crate::plan::refusals::controllers::check(builder);
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let planes = builder.control_planes();
    let Some(plane) = planes.iter().find(|plane| builder.phase(plane).serves()).or(planes.first()) else { return };
    let is_new = builder.has(&task_id(NodeTask::Init, &plane.name));
    let have = if is_new { BTreeMap::new() } else { state.addons.clone() };
    let details = describe_changes(builder, &have);
    let broken = if is_new { vec![] } else { super::restoration::list_broken_addons(builder) };
    if details.is_empty() && broken.is_empty() {
        return;
    }
    let is_applied = || wanted(cluster, builder.input.uid).iter().any(|addon| !is_current(&have, addon));
    if is_applied() {
        fetch_all(builder, "images of add-ons are in the bundle");
    }
    let is_before = |action: &&Action| {
        matches!(action.work, Work::Node { .. })
            || matches!(action.resource, ResourceId::ScalingGroup(_))
            || action.changes().any(|change| matches!(change, Change::Iam { .. } | Change::AssociateProfile { .. }))
    };
    let after = builder.plan.actions.iter().filter(is_before).map(|action| action.id.clone()).collect();
    let differ = !is_new && !details.is_empty();
    let reasons = Vec::from_iter(differ.then(|| "the add-ons of the spec differ from those of the cluster".to_owned()));
    let action = Action { details, reasons, ..task(NodeTask::Addons, &plane.name, after) };
    let action = super::restoration::with_parts(builder, action, &broken);
    builder.add(action);
}

/// Machines that have joined get what the bundle has gained since.
pub(crate) fn fetch_all(builder: &mut Builder<'_>, why: &str) {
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

/// A line for each add-on that changes, and below it what is taken over or uninstalled.
fn describe_changes(builder: &Builder<'_>, have: &BTreeMap<String, AppliedDigest>) -> Vec<String> {
    let now = wanted(builder.input.cluster, builder.input.uid);
    let before = builder.input.previous.map(|previous| wanted(previous, builder.input.uid)).unwrap_or_default();
    // After a run that failed, only the cluster's ledger knows what is installed.
    let find_installed = |name: &str| before.iter().find(|addon| addon.name == name && is_current(have, addon));
    let mut lines = vec![];
    for addon in now.iter().filter(|addon| !is_current(have, addon)) {
        if have.contains_key(&addon.name) {
            lines.push(format!("~ {}", addon.name));
            lines.extend(describe_uninstall(&addon.name, find_installed(&addon.name), release_namespace(addon)));
        } else {
            lines.push(format!("+ {}", addon.name));
        }
        lines.extend(describe_take_over(addon));
    }
    for name in have.keys().filter(|name| now.iter().all(|addon| addon.name != **name)) {
        lines.push(format!("- {name} (Namespaces, CRDs, PVCs stay)"));
        lines.extend(describe_uninstall(name, find_installed(name), None));
    }
    lines
}

fn is_current(have: &BTreeMap<String, AppliedDigest>, addon: &Wanted) -> bool {
    AppliedDigest::is_current(have.get(&addon.name), Some(&addon.digest))
}

fn release_namespace(addon: &Wanted) -> Option<&str> {
    match addon.manifests.as_slice() {
        [Manifest::Chart(chart)] => Some(&chart.namespace),
        _ => None,
    }
}

/// `kept` is the namespace in which the add-on has a release from now on.
fn describe_uninstall(name: &str, installed: Option<&Wanted>, kept: Option<&str>) -> Option<String> {
    if BUILT_IN.iter().any(|addon| addon.name == name) {
        return None;
    }
    let Some(installed) = installed else {
        return Some(match kept {
            Some(namespace) => {
                format!("  uninstalls only an interrupted first install, or a release outside of {namespace}")
            }
            None => "  uninstalls its Helm release, if kubewright has installed one".into(),
        });
    };
    let namespace = release_namespace(installed).filter(|namespace| Some(*namespace) != kept)?;
    Some(format!("  uninstalls the Helm release {name} in the namespace {namespace}"))
}

fn describe_take_over(addon: &Wanted) -> Vec<String> {
    let objects = match release_namespace(addon) {
        Some(_) => "  takes over an existing release, and replaces its values by the spec's",
        None => "  takes over those of its objects that exist",
    };
    let lines =
        [(addon.take_over.objects, objects), (addon.take_over.crds, "  overwrites CRDs of other owners, also newer ones")];
    lines.into_iter().filter(|(applies, _)| *applies).map(|(_, line)| line.to_owned()).collect()
}

fn refuse(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    for addon in list_enabled(cluster) {
        if let Some(unmet) = addon.precondition.as_ref().filter(|condition| !(condition.holds)(cluster)) {
            builder.error_at(addon.name, unmet.refusal, unmet.advice);
        }
    }
}

/// Whether a controller stops using the role of the control-plane nodes, and none begins to.
pub(crate) fn only_leave(builder: &Builder<'_>) -> bool {
    let (cluster, have) = (builder.input.cluster, &builder.input.recorded.addons);
    let controllers = BUILT_IN.iter().filter(|addon| addon.controller.is_some());
    let used = |addon: &BuiltIn| have.contains_key(addon.name) && addon.find_pod_role(builder.applied_or_begun()).is_none();
    let uses = |addon: &BuiltIn| (addon.is_wanted)(cluster) && addon.find_pod_role(cluster).is_none();
    let moves: Vec<_> = controllers.map(|addon| (used(addon), uses(addon))).collect();
    let scaling_comes = builder.input.cluster.scales() && builder.input.recorded.bootstrap_data.is_none();
    moves.contains(&(true, false)) && !moves.contains(&(false, true)) && !scaling_comes
}

/// The action that applies add-ons, if there is one.
pub fn ids(plan: &Plan) -> Vec<ActionId> {
    let applies = |action: &&Action| matches!(action.work, Work::Node { task, .. } if task.applies_addons());
    plan.actions.iter().filter(applies).map(|action| action.id.clone()).collect()
}

/// The first control plane that serves.
pub(crate) fn serving<'a>(cluster: &Cluster, state: &'a State) -> Option<&'a String> {
    let lives = |slot: &&String| state.resources.contains_key(&ResourceId::Instance((*slot).clone()));
    let joined = state.nodes.iter().filter(|(_, node)| node.phase.serves()).map(|(slot, _)| slot);
    joined.filter(lives).find(|slot| Slot::role(slot, cluster).is_some_and(|role| role.serves_api()))
}

/// Machines without a registry have images from nowhere but the bundle.
pub(crate) fn fetches(cluster: &Cluster, state: &State) -> Vec<Action> {
    let joined = state.nodes.iter().filter(|(_, node)| node.phase.serves() && matches!(cluster.packages, Packages::Bundle(_)));
    joined.map(|(slot, _)| task(NodeTask::Fetch, slot, vec![])).collect()
}

/// What brings add-ons to the version of Kubernetes that an upgrade has reached.
pub fn after_upgrade(state: &State) -> Option<Action> {
    let plane = serving(&state.model, state).filter(|_| digests(&state.model, &state.uid) != state.addons)?;
    Some(task(NodeTask::Addons, plane, vec![]))
}

/// `--all-addons`: if the plan has no other work, every add-on is applied in the release that a new cluster gets.
pub(crate) fn apply_all(builder: &mut Builder<'_>) {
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
