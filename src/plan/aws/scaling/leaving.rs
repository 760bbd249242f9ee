//! How a machine leaves its Auto Scaling group. It gets a slot in the state and is detached. From then on it is an ordinary instance
//! beyond the count, which every command can drain and terminate.

use std::collections::BTreeSet;

use super::call;
use crate::change::{Asg, Change, Ref};
use crate::cluster::rolling::resolve;
use crate::cluster::{Cluster, InstanceGroup, Role};
use crate::desired::scaling::FIRST_SLOT;
use crate::desired::{ResourceId, Slot, tags};
use crate::observed::{Member, ScalingGroup};
use crate::plan::action::{Action, Call, Capacity, Until, Verb, Work};
use crate::plan::builder::{Builder, update};
use crate::plan::nodes::{describe_drain, task};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::State;
use crate::task::NodeTask;

/// Each of these machines with a slot that is free.
pub fn with_slots<'m>(state: &State, group: &str, members: impl Iterator<Item = &'m Member>) -> Vec<(String, &'m Member)> {
    let slots = state.nodes.keys().filter_map(|text| Slot::read(text, &state.region));
    let first = slots.map(|slot| slot.n.saturating_add(1)).fold(FIRST_SLOT, u32::max);
    let slot = |n, member: &Member| Slot { group: group.to_owned(), zone: member.zone.clone(), n }.to_string();
    (first..).zip(members).map(|(n, member)| (slot(n, member), member)).collect()
}

/// Takes a machine out of its group. Its tags make it the cluster's for whoever has no state.
pub fn detach(state: &State, group: &ScalingGroup, slot: &str, instance: &str, shrinks: bool) -> Action {
    let resource = ResourceId::Instance(slot.to_owned());
    let own = [(tags::CLUSTER_UID, state.uid.clone()), (tags::RESOURCE, resource.to_string()), (tags::ATTEMPT, instance.into())];
    let tags = own.map(|(key, value)| (key.to_owned(), value)).into();
    let is_recorded = state.resources.get(&resource).is_some_and(|record| record.id == instance);
    let mut calls = Vec::from_iter((!is_recorded).then(|| Call::Adopt(instance.into())));
    calls.push(Call::Change(Change::CreateTags { resource: Ref::Known(instance.into()), tags }));
    // This records its addresses, which its `before-leave` scripts need.
    calls.push(Call::Wait(Until::InstanceRunning, Ref::Known(instance.into())));
    calls.push(call(&group.name, Asg::Detach { instance: instance.into(), shrinks }));
    update(ActionKind::Detach, resource, calls, format!("{instance} leaves its Auto Scaling group"))
}

/// The slots of machines that an interrupted run has recorded and not detached, with their ids.
pub fn undetached<'s>(state: &'s State, group: &ScalingGroup) -> Vec<(&'s String, &'s String)> {
    let members: BTreeSet<&String> = group.members.iter().filter(|member| member.serves()).map(|member| &member.id).collect();
    state.nodes.iter().map(|(slot, node)| (slot, &node.instance)).filter(|(_, id)| members.contains(id)).collect()
}

pub(super) fn finish_detaching(builder: &mut Builder<'_>, group: &ScalingGroup) -> Vec<ActionId> {
    let state = builder.input.recorded;
    let actions: Vec<Action> =
        undetached(state, group).into_iter().map(|(slot, id)| detach(state, group, slot, id, false)).collect();
    let ids = actions.iter().map(|action| action.id.clone()).collect();
    actions.into_iter().for_each(|action| builder.add(action));
    ids
}

pub(super) fn any_worker_leaves(builder: &Builder<'_>) -> bool {
    let is_surplus = |(slot, _): (&String, _)| {
        !builder.is_wanted(slot) && Slot::role(slot, builder.input.cluster).is_none_or(|role| role == Role::Node)
    };
    let has_left = |twins: &Vec<&ScalingGroup>| twins.iter().any(|have| kept(builder.input.cluster, have).is_none());
    builder.input.recorded.nodes.iter().any(is_surplus) || builder.found.scaling_groups.values().any(has_left)
}

/// The group of the spec, if that still is an Auto Scaling group.
fn kept<'c>(cluster: &'c Cluster, have: &ScalingGroup) -> Option<&'c InstanceGroup> {
    cluster.group(have.instance_group()).filter(|group| group.scaling().is_some())
}

/// Drains the machines of groups and of zones that have left the spec, once all new workers have joined, and deletes those groups.
pub(in crate::plan) fn remove(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let joins = builder.plan.actions.iter().filter(|action| matches!(action.work, Work::Node { task: NodeTask::JoinWorker, .. }));
    let arrived: Vec<ActionId> = joins.map(|action| action.id.clone()).chain(builder.capacity.clone()).collect();
    for (resource, have) in builder.found.scaling_groups.iter().filter_map(|(resource, twins)| Some((resource, *twins.first()?)))
    {
        let (kept, undetached) = (kept(cluster, have), undetached(state, have));
        let mut after = [arrived.as_slice(), &[ActionKind::Update.of(resource)]].concat();
        if kept.is_none() {
            let mut calls = vec![call(&have.name, Asg::Limit { min: 0, max: have.scaling.max })];
            calls.extend(
                undetached.iter().map(|(_, id)| call(&have.name, Asg::Detach { instance: (*id).clone(), shrinks: true })),
            );
            let shrink =
                Action { after, ..update(ActionKind::Shrink, resource.clone(), calls, "it is no longer in the spec".into()) };
            after = vec![shrink.id.clone()];
            builder.capacity.push(shrink.id.clone());
            builder.add(shrink);
        }
        let goes = |member: &&Member| {
            let is_new = undetached.iter().all(|(_, id)| **id != member.id);
            member.serves() && kept.is_none_or(|group| !group.zones().contains(&member.zone)) && is_new
        };
        let terminated = drain(builder, have, have.members.iter().filter(goes), kept.is_none(), &after);
        if kept.is_none() {
            // Machines that the group has launched meanwhile drain themselves.
            let mut calls = vec![call(&have.name, Asg::Limit { min: 0, max: 0 }), wait(have, Capacity::Empty)];
            calls.extend(deletion(&have.name));
            let deleted = Action {
                verb: Verb::Delete,
                reasons: vec![],
                ..update(ActionKind::Delete, resource.clone(), calls, String::new())
            };
            builder.add(Action { after: [after, terminated].concat(), ..deleted });
        }
    }
}

fn wait(group: &ScalingGroup, until: Capacity) -> Call {
    Call::AwaitGroup { name: group.name.clone(), until }
}

/// AWS terminates the machines that the group still has.
pub(in crate::plan) fn deletion(name: &str) -> [Call; 2] {
    [call(name, Asg::Delete), Call::AwaitGroup { name: name.to_owned(), until: Capacity::Gone }]
}

/// As many at once as a rolling update of the group would drain. Returns the terminations.
fn drain<'m>(
    builder: &mut Builder<'_>,
    have: &ScalingGroup,
    members: impl Iterator<Item = &'m Member>,
    shrinks: bool,
    after: &[ActionId],
) -> Vec<ActionId> {
    let (state, name) = (builder.input.recorded, have.instance_group());
    let group = [builder.input.cluster, builder.applied_or_begun()].into_iter().find_map(|spec| spec.group(name));
    let rolling = group.map(|group| group.rolling_update).unwrap_or_default();
    let (surge, unavailable) = resolve(have.desired, rolling.max_surge, rolling.max_unavailable);
    let mut terminated: Vec<ActionId> = vec![];
    for (slot, member) in with_slots(state, name, members) {
        let earlier =
            terminated.len().checked_sub(surge.saturating_add(unavailable) as usize).and_then(|place| terminated.get(place));
        let mut detach =
            Action { after: after.iter().chain(earlier).cloned().collect(), ..detach(state, have, &slot, &member.id, shrinks) };
        if let (false, Work::Calls(calls)) = (shrinks, &mut detach.work) {
            calls.push(wait(have, Capacity::Serving { missing: unavailable }));
        }
        let drain = Action {
            details: describe_drain(builder, &slot),
            disruptive: Some("its pods move to other nodes".into()),
            ..task(NodeTask::Drain, &slot, vec![detach.id.clone()])
        };
        let this = || Ref::Known(member.id.clone());
        let calls =
            vec![Call::Change(Change::TerminateInstance { instance: this() }), Call::Wait(Until::InstanceTerminated, this())];
        let why = if shrinks { "its Auto Scaling group is deleted".into() } else { format!("zone {} was removed", member.zone) };
        let end = update(ActionKind::Delete, detach.resource.clone(), calls, why);
        let end = Action { verb: Verb::Delete, after: vec![drain.id.clone()], ..end };
        terminated.push(end.id.clone());
        [detach, drain, end].into_iter().for_each(|action| builder.add(action));
    }
    terminated
}
