//! The [`Situation`] of a cluster, as the plan of its update shows it.

use std::collections::{BTreeMap, BTreeSet};

use super::{ReconcileRequest, Remainder};
use crate::cluster::{Role, UpgradeBy};
use crate::desired::scaling::Template;
use crate::desired::{ResourceId, Slot, roles};
use crate::diagnostic::Diagnostic;
use crate::operation::Prepared;
use crate::operation::roll::REQUESTED_WITH_ALL;
use crate::operation::upgrade::fetch::list_bundles;
use crate::plan::Verb;
use crate::rolling::stages::{Group, Hop, Machine, Situation, UnfinishedRoll};
use crate::rolling::upgrade::{blocks, course};
use crate::run::unfinished::find;
use crate::run::{Env, Operation, OperationError};

pub(super) async fn read(env: &Env, request: &ReconcileRequest, update: &Prepared) -> Result<Situation, OperationError> {
    let Prepared { plan, state, cluster, .. } = update;
    let is_applied = !update.new_revision && update.new_images.is_empty() && state.applied == state.revision;
    let groups = cluster.groups.iter().filter(|group| group.role.has_kubelet()).map(|group| Group {
        name: group.name.clone(),
        role: group.role,
        is_upgraded_by_replacement: group.role == Role::Node && group.rolling_update.upgrade == UpgradeBy::Replace,
        // A blocked update has counted nothing.
        size: plan.groups.iter().find(|size| size.name == group.name).map_or(group.slot_count(), |size| size.want),
    });
    let mut situation = Situation {
        is_on_hosts: plan.on_hosts,
        has_new_spec: update.new_revision,
        is_applied,
        has_actions: !plan.is_empty() || plan.unanswered > 0,
        is_blocked: plan.blocked_by.is_some(),
        has_unwanted_role: list_unwanted_roles(update).next().is_some(),
        is_upgrading: state.is_upgrading(),
        replaced_by_upgrade: state.replaced_by_upgrade.clone(),
        hops: if plan.errors.is_empty() { list_hops(request, update)? } else { vec![] },
        unfinished_roll: find_roll(env, update, is_applied).await?,
        groups: groups.collect(),
        machines: list_machines(update),
    };
    let is_api = |machine: &&mut Machine| cluster.group(&machine.group).is_some_and(|group| group.role.serves_api());
    if situation.has_extra_control_plane() {
        // The update has compared only one of the two nodes with the file, and the other one may stay.
        let mut planes = Vec::from_iter(situation.machines.iter_mut().filter(is_api));
        let reasons = planes.iter().map(|machine| machine.outdated.clone()).find(|reasons| !reasons.is_empty());
        let unknown = update.new_revision.then(|| vec!["the node that stays, if it differs from the file".into()]);
        if let (None, Some(unknown), Some(last)) = (reasons, unknown, planes.last_mut()) {
            last.outdated = unknown;
        }
    }
    Ok(situation)
}

fn list_hops(request: &ReconcileRequest, update: &Prepared) -> Result<Vec<Hop>, OperationError> {
    let (cluster, state, to) = (&update.cluster, &update.state, request.spec.cluster.kubernetes);
    if !state.is_upgrading() && cluster.kubernetes == to {
        return Ok(vec![]);
    }
    let applied = state.upgrading_from().unwrap_or(cluster.kubernetes);
    let bundled = Vec::from_iter(list_bundles(state, &request.list_bundles()).map_err(OperationError::Failed)?.into_keys());
    let no_way = |why| OperationError::NoWay { cluster: cluster.name.clone(), to, why };
    let mut versions = course(cluster, applied, None, to, &[], &bundled).map_err(no_way)?;
    // A way back that was itself turned round has to end too, although its versions are equal.
    if versions.is_empty() {
        versions.push(to);
    }
    if let Some(what) = versions.iter().flat_map(|to| blocks(cluster, *to)).next() {
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next("remove it from the file")]));
    }
    let mut hops: Vec<Hop> = vec![];
    for to in versions {
        let is_begun = hops.is_empty() && to == cluster.kubernetes;
        let from = if is_begun { applied } else { hops.last().map_or(cluster.kubernetes, |last| last.to) };
        hops.push(Hop { from, to, is_begun });
    }
    Ok(hops)
}

async fn find_roll(env: &Env, update: &Prepared, is_applied: bool) -> Result<Option<UnfinishedRoll>, OperationError> {
    let Prepared { plan, state, .. } = update;
    // A roll that has only launched a machine, or only lacks its last launch, has left no mark but its unfinished run.
    let was_interrupted = update.interrupted.is_some() && is_applied && plan.etcd_source.is_none();
    let has_machines_open =
        plan.needs_roll() || plan.actions.iter().any(|action| matches!(action.resource, ResourceId::Instance(_)));
    let is_marked = find(Operation::RollingUpdate, &env.store(&state.cluster)?, state).await?.is_some();
    if !(is_marked || (was_interrupted && has_machines_open)) {
        return Ok(None);
    }
    let exists = |instance: &String| state.nodes.values().any(|node| node.instance == *instance);
    Ok(Some(match &state.deleting {
        Some(deleting) if exists(&deleting.instance) => UnfinishedRoll::Instance(deleting.instance.clone()),
        _ if state.is_patching() => UnfinishedRoll::Patch,
        _ if !state.replacing.is_empty() => UnfinishedRoll::All,
        _ => UnfinishedRoll::Outdated,
    }))
}

/// The machines that have joined and still run, including those that the update removes.
fn list_machines(update: &Prepared) -> Vec<Machine> {
    let Prepared { plan, state, observed, .. } = update;
    let whole = update.with_leaving();
    let behind = BTreeMap::from_iter(plan.behind.iter().map(|behind| (behind.slot.as_str(), &behind.reasons)));
    let removed = BTreeMap::from_iter(plan.list_drains());
    let live = BTreeSet::from_iter(observed.instances.iter().filter(|one| one.is_live()).map(|one| &one.id));
    let describe = |group: &str, slot: &str, instance: &String, kubernetes| {
        let mut outdated = behind.get(slot).map(|reasons| (*reasons).clone()).unwrap_or_default();
        if state.replacing.get(group).is_some_and(|instances| instances.contains(instance)) {
            outdated.push(REQUESTED_WITH_ALL.into());
        }
        if state.deleting.as_ref().is_some_and(|deleting| deleting.instance == *instance) {
            outdated.push("its replacement has begun".into());
        }
        let surplus = removed.get(slot).map(|drain| drain.reasons.first().map_or("the spec does not call for them", |why| why));
        Machine { group: group.into(), instance: instance.clone(), kubernetes, outdated, surplus: surplus.map(String::from) }
    };
    let mut machines = vec![];
    // In the middle of an upgrade only the cluster can tell a machine's version.
    let registered = if state.is_upgrading() { None } else { Some(state.model.kubernetes) };
    for (slot, node) in &state.nodes {
        let Some(group) = Slot::read(slot, &state.region).and_then(|slot| whole.group(&slot.group)) else { continue };
        let is_there = removed.contains_key(slot.as_str()) || plan.on_hosts || live.contains(&node.instance);
        if group.role.has_kubelet() && is_there {
            machines.push(describe(&group.name, slot, &node.instance, registered));
        }
    }
    // A member of an Auto Scaling group goes by its id, and has a slot only once a plan detaches it.
    let leaving = crate::operation::update::list_removed(update);
    for seen in &observed.scaling_groups {
        for member in seen.members.iter().filter(|member| member.serves() || member.is_pending()) {
            let kubernetes = member.template.as_deref().and_then(Template::read).map(|template| template.kubernetes);
            let mut machine = describe(seen.instance_group(), &member.id, &member.id, kubernetes);
            if leaving.contains(&member.id) {
                machine.surplus = Some("the spec does not call for them".into());
            }
            if state.nodes.values().all(|node| node.instance != member.id) {
                machines.push(machine);
            }
        }
    }
    machines
}

fn list_unwanted_roles(update: &Prepared) -> impl Iterator<Item = &ResourceId> {
    update.state.resources.keys().filter(|resource| match resource {
        ResourceId::IamRole(role) | ResourceId::InstanceProfile(role) => !roles::is_wanted(&update.cluster, *role),
        _ => false,
    })
}

/// The IAM roles and instance profiles that the update keeps for machines, if the run terminates some.
pub(super) fn list_later_deletions(Remainder { update, outline, .. }: &Remainder) -> BTreeSet<String> {
    if !outline.evictions.iter().any(|eviction| eviction.fate.terminates()) {
        return BTreeSet::new();
    }
    let deleted = update.plan.actions.iter().filter(|action| action.verb == Verb::Delete).map(|action| &action.resource);
    let deleted = BTreeSet::from_iter(deleted);
    list_unwanted_roles(update).filter(|resource| !deleted.contains(resource)).map(ToString::to_string).collect()
}
