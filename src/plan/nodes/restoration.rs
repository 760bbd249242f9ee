//! Restores the files and objects whose deletion or edit keeps the cluster from working, and reports the edits that work.

use std::collections::BTreeMap;

use super::{addons, task, task_id};
use crate::desired::{ResourceId, Slot};
use crate::observed::{Alteration, Damage, Effect, Installed, OwnedObject, Owner, Subject};
use crate::plan::action::{Action, Work};
use crate::plan::builder::Builder;
use crate::plan::drift::{BY_HAND, Drift};
use crate::task::{NodeTask, OwnedPart};

/// This comes before all other work, which may need the API. It waits for nothing, because its machines have just answered.
pub(crate) fn restore(builder: &mut Builder<'_>) {
    let all = &builder.input.findings.installed.alterations;
    let has_static_pods = |slot: &str| Slot::role(slot, &builder.input.recorded.model).is_some_and(|role| role.has_static_pods());
    let broken = Vec::from_iter(all.iter().filter(|one| one.breaks()).filter_map(Alteration::find_slot));
    // What a failing component needs may be restored on its own machine, or on another member of etcd.
    let may_be_unblocked =
        |slot: &String| broken.iter().any(|other| *other == slot || (has_static_pods(other) && has_static_pods(slot)));
    let mut by_slot = BTreeMap::<&String, Vec<&Alteration>>::new();
    for (slot, one) in all.iter().filter_map(|one| Some((one.find_slot()?, one))) {
        if (one.breaks() || (one.effect == Effect::Unknown && may_be_unblocked(slot))) && !builder.is_dead(slot) {
            by_slot.entry(slot).or_default().push(one);
        }
    }
    let mut first =
        Vec::from_iter(by_slot.keys().filter(|slot| has_static_pods(slot)).map(|slot| task_id(NodeTask::RestoreFiles, slot)));
    for (slot, alterations) in by_slot {
        let action = with_parts(builder, task(NodeTask::RestoreFiles, slot, vec![]), &alterations);
        builder.push(action);
    }
    let objects = Vec::from_iter(all.iter().filter(|one| one.breaks() && one.find_slot().is_none() && !is_of_addon(one)));
    if !objects.is_empty()
        && let Some(plane) = find_plane(builder)
    {
        let action = with_parts(builder, task(NodeTask::RestoreObjects, plane, first.clone()), &objects);
        first.push(action.id.clone());
        builder.push(action);
    }
    builder.restores = first;
}

fn find_plane<'a>(builder: &Builder<'a>) -> Option<&'a String> {
    let planes = builder.control_planes().into_iter().filter(|machine| builder.phase(machine).serves());
    let planes = Vec::from_iter(planes.map(|machine| &machine.name));
    let unchecked = &builder.input.findings.installed.unchecked_machines;
    planes.iter().find(|slot| !unchecked.contains_key(**slot)).or(planes.first()).copied()
}

fn is_of_addon(one: &Alteration) -> bool {
    matches!(one.subject, Subject::Addon(_) | Subject::Object(OwnedObject { owner: Owner::Addon(_), .. }))
}

/// What [`addons::follow`] applies again.
pub(super) fn list_broken_addons<'a>(builder: &Builder<'a>) -> Vec<&'a Alteration> {
    builder.input.findings.installed.alterations.iter().filter(|one| one.breaks() && is_of_addon(one)).collect()
}

/// Tells a task what to restore.
pub(super) fn with_parts(builder: &mut Builder<'_>, mut action: Action, alterations: &[&Alteration]) -> Action {
    for one in alterations {
        let part = name_part(one);
        let condition = if one.effect == Effect::Unknown { ", and is reverted only if its component still fails" } else { "" };
        let copy = if matches!(one.damage, Damage::Deleted) { "" } else { "; a copy is kept in /var/lib/kubewright/overwritten" };
        action.details.push(format!("{}{condition}{copy}", one.describe()));
        builder.plan.drift.push(Drift { action: Some(action.id.to_string()), ..describe_drift(one, &action.resource) });
        if let Work::Node { parts, .. } = &mut action.work {
            parts.push(part);
        }
    }
    action.reasons.extend((!alterations.is_empty()).then(|| BY_HAND.to_owned()));
    action
}

fn name_part(one: &Alteration) -> OwnedPart {
    let (owner, name) = match &one.subject {
        Subject::File { component, path, .. } => (component.as_str(), path.clone()),
        Subject::Object(OwnedObject { owner, kind, namespace, name }) => (owner.as_str(), format!("{namespace}/{kind}/{name}")),
        Subject::Addon(name) => (name.as_str(), String::new()),
        Subject::Node(name) => (OwnedPart::NODES, name.clone()),
    };
    OwnedPart { owner: owner.into(), name, is_edited: matches!(one.damage, Damage::Edited(_)) }
}

fn describe_drift(one: &Alteration, resource: &ResourceId) -> Drift {
    let is = match one.damage {
        Damage::Deleted => "gone",
        Damage::Unreadable => "damaged",
        Damage::Edited(_) => "edited",
    };
    let OwnedPart { owner, name, .. } = name_part(one);
    Drift::new(resource, &owner, name, is, "as the spec says")
}

/// This comes last, because new settings overwrite the edits of their machines.
pub(crate) fn report_edits(builder: &mut Builder<'_>) {
    let (installed, cluster) = (&builder.input.findings.installed, builder.input.cluster);
    let plane = addons::serving(cluster, builder.input.recorded).cloned().unwrap_or_default();
    let is_restored = |one: &&Alteration| {
        one.breaks()
            || (one.effect == Effect::Unknown
                && one.find_slot().is_some_and(|slot| builder.has(&task_id(NodeTask::RestoreFiles, slot))))
    };
    let (overwritten, kept): (Vec<_>, Vec<_>) =
        installed.alterations.iter().filter(|one| !is_restored(one)).partition(|one| is_overwritten(builder, one));
    builder.plan.warnings.extend(overwritten.iter().map(|one| format!("{}; this plan overwrites it", one.describe())));
    builder.plan.warnings.extend(Installed::describe_left_alone(kept.iter().copied(), &cluster.name));
    for one in kept {
        builder.plan.drift.push(describe_drift(one, &ResourceId::Instance(one.find_slot().unwrap_or(&plane).clone())));
    }
    builder.plan.warnings.extend(installed.describe_unchecked());
}

fn is_overwritten(builder: &Builder<'_>, one: &Alteration) -> bool {
    let is_configured = |slot: &str| builder.has(&task_id(NodeTask::Configure, slot));
    match &one.subject {
        Subject::File { slot, component, path } => {
            is_configured(slot) && component != "runtime" && !path.ends_with("/kubelet.conf")
        }
        Subject::Object(OwnedObject { owner: Owner::KubeProxy, kind, .. }) => {
            kind == "ConfigMap" && builder.control_planes().iter().any(|plane| is_configured(&plane.name))
        }
        Subject::Object(_) | Subject::Addon(_) | Subject::Node(_) => false,
    }
}
