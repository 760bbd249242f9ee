//! What a step is made of: a small plan, carried out like any other, with intents before calls and records after them.

use std::collections::BTreeSet;

use crate::change::{Change, Ref};
use crate::cluster::Role;
use crate::desired::{ResourceId, Slot};
use crate::observed::Observed;
use crate::plan::{Action, ActionId, ActionKind, Call, Plan, Until, Verb, Work as Does, retire};
use crate::recorded::{Node, NodePhase, State};
use crate::rolling::{Step, Work};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

use super::{Rollout, has_joined, publication};

/// The actions of a step, or why there are none.
pub(crate) fn plan_of(rollout: &Rollout, state: &State, observed: &Observed, step: &Step) -> Result<Plan, String> {
    let slot = step.slot.to_string();
    let of = |actions| Plan {
        cluster: state.cluster.clone(),
        uid: state.uid.clone(),
        region: state.region.clone(),
        actions,
        ..Plan::default()
    };
    let recorded = state.nodes.get(&slot);
    let live = state.resources.contains_key(&ResourceId::Instance(slot.clone()));
    let gone = recorded.map(|node| node.instance.clone()).filter(|_| !live);
    let one = |task| Ok(of(vec![task_on(task, &slot, gone.clone(), vec![])]));
    match &step.work {
        Work::Create => made(rollout, state, step, |action| action.verb == Verb::Create).map(of),
        Work::Join => made(rollout, state, step, |action| matches!(action.work, Does::Node { .. })).map(of),
        Work::Clear | Work::Terminate => {
            let mut actions =
                if step.work == Work::Clear && !live { one(NodeTask::Forget)?.actions } else { ended(state, &slot)? };
            actions.extend(publication::without(rollout, state, &slot, actions.last()));
            let is_drained = recorded.is_some_and(|node| node.phase >= NodePhase::Drained);
            crate::plan::nodes::customization::insert_before_leave(&mut actions, &rollout.cluster, state, |_| is_drained);
            Ok(of(actions))
        }
        Work::Refresh if rollout.request.patch => one(NodeTask::Patch),
        Work::Refresh if rollout.changes_runtime(state, &slot) => {
            let change = task_on(NodeTask::ChangeRuntime, &slot, None, vec![]);
            let refresh = task_on(NodeTask::Refresh, &slot, None, vec![change.id.clone()]);
            Ok(of(vec![change, refresh]))
        }
        Work::Refresh => one(NodeTask::Refresh),
        Work::Replace => replaced(rollout, state, &slot).map(of),
        Work::Publish => publication::change(rollout, state, observed, &slot, true).map(of),
        Work::Withdraw => publication::change(rollout, state, observed, &slot, false).map(of),
        Work::Snapshot => one(NodeTask::Snapshot),
        Work::MoveLeader { .. } => one(NodeTask::MoveLeader),
        Work::Cordon => {
            let mut actions = publication::unfinished(rollout, state, observed, &slot);
            let after = actions.iter().map(|action| action.id.clone()).collect();
            actions.push(task_on(NodeTask::Cordon, &slot, gone.clone(), after));
            Ok(of(actions))
        }
        Work::Uncordon => one(NodeTask::Uncordon),
        Work::Drain { force: false, .. } => one(NodeTask::Evict),
        Work::Drain { force: true, .. } => one(NodeTask::DeletePods),
        Work::RemoveMember(_) => one(NodeTask::RemoveMember),
        Work::PatchEtcd => one(NodeTask::PatchEtcd),
        Work::Upgrade { first: true, .. } => one(NodeTask::UpgradeFirst),
        Work::Upgrade { first: false, .. } | Work::UpgradeEtcd { .. } => one(NodeTask::Upgrade),
    }
}

pub(crate) fn task_on(task: NodeTask, slot: &str, instance: Option<String>, after: Vec<ActionId>) -> Action {
    Action {
        work: Does::Node { task, slot: slot.to_owned(), instance, parts: vec![] },
        ..crate::plan::node_action(task, slot, after)
    }
}

/// A machine of etcd is retired, and then an update's plan for etcd follows: either command finishes it.
fn replaced(rollout: &Rollout, state: &State, slot: &str) -> Result<Vec<Action>, String> {
    let mut state = state.clone();
    state.nodes.get_mut(slot).into_iter().for_each(|node| node.phase = NodePhase::Leaving);
    let plan = rollout.plan(&state, &BTreeSet::new());
    if let Some(error) = plan.errors.first() {
        return Err(error.what.clone());
    }
    let of_etcd = |slot: &str| Slot::role(slot, &rollout.cluster) == Some(Role::Etcd);
    let is_part = |action: &Action| {
        matches!(action.work, Does::Node { task: NodeTask::Point, .. })
            || matches!(&action.resource, ResourceId::Instance(slot) if of_etcd(slot))
    };
    let mut actions = vec![retire(slot, "needs an update")];
    for action in plan.actions.into_iter().filter(is_part) {
        actions.push(Action { after: Vec::from_iter(actions.last().map(|last| last.id.clone())), ..action });
    }
    Ok(actions)
}

/// One task on each chosen machine that has joined, all at once.
pub(crate) fn on_joined(state: &State, task: NodeTask, is_chosen: impl Fn(&str) -> bool) -> Plan {
    let live = |slot: &String, node: &Node| {
        let record = state.resources.get(&ResourceId::Instance(slot.clone()));
        has_joined(node.phase) && record.is_some_and(|record| record.id == node.instance)
    };
    let slots = state.nodes.iter().filter(|(slot, node)| live(slot, node) && is_chosen(slot)).map(|(slot, _)| slot);
    Plan {
        cluster: state.cluster.clone(),
        uid: state.uid.clone(),
        region: state.region.clone(),
        actions: slots.map(|slot| task_on(task, slot, None, vec![])).collect(),
        ..Plan::default()
    }
}

/// Actions of the machine of one slot, out of the plan of a cluster that calls for it.
fn made(rollout: &Rollout, state: &State, step: &Step, wanted: impl Fn(&Action) -> bool) -> Result<Vec<Action>, String> {
    let plan = rollout.plan(state, &BTreeSet::from([step.slot.clone()]));
    let resource = ResourceId::Instance(step.slot.to_string());
    let tasks = |action: &Action| match &action.work {
        Does::Node { task, .. } => {
            matches!(task, NodeTask::Prepare | NodeTask::JoinControlPlane | NodeTask::JoinWorker | NodeTask::Ready)
        }
        Does::Calls(_) => true,
    };
    let actions = plan.select_actions(|action| action.resource == resource && tasks(action) && wanted(action));
    match (actions.is_empty(), plan.errors.first()) {
        (false, _) => Ok(actions),
        (true, Some(error)) => Err(error.what.clone()),
        (true, None) => {
            Err(format!("the plan has no machine {}; {} says what is missing", step.slot, Suggest::Update.of_this_cluster()))
        }
    }
}

/// The instance first: until it has ended its pods may run, also where nobody can reach it, and with the Node's end others take their places.
fn ended(state: &State, slot: &str) -> Result<Vec<Action>, String> {
    let resource = ResourceId::Instance(slot.to_owned());
    let Some(record) = state.resources.get(&resource) else { return Err(format!("no instance of {slot} is recorded")) };
    let delete = terminate(slot, &record.id);
    let forget = task_on(NodeTask::Forget, slot, Some(record.id.clone()), vec![delete.id.clone()]);
    Ok(vec![delete, forget])
}

pub(crate) fn terminate(slot: &str, instance: &str) -> Action {
    let this = || Ref::Known(instance.to_owned());
    let calls =
        vec![Call::Change(Change::TerminateInstance { instance: this() }), Call::Wait(Until::InstanceTerminatedFirst, this())];
    Action {
        id: ActionKind::Delete.of(&ResourceId::Instance(slot.to_owned())),
        verb: Verb::Delete,
        work: Does::Calls(calls),
        ..task_on(NodeTask::Forget, slot, None, vec![])
    }
}
