//! What a step is made of: a small plan, carried out like any other, with intents before calls and records after them.

use std::collections::{BTreeMap, BTreeSet};

use crate::change::{Change, Elb, RecordChange, Ref};
use crate::cluster::{Platform, Role};
use crate::desired::dns::names;
use crate::desired::{ResourceId, Slot};
use crate::observed::Observed;
use crate::plan::{Action, Call, Plan, Until, Verb, Work as Does, balancer, retire};
use crate::recorded::{Node, NodePhase, State};
use crate::rolling::{Step, Work};
use crate::task::NodeTask;

use super::{Rollout, has_joined};

/// The actions of a step, or why there are none.
pub(super) fn plan_of(rollout: &Rollout, state: &State, observed: &Observed, step: &Step) -> Result<Plan, String> {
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
        Work::Clear if !live => one(NodeTask::Forget),
        Work::Clear | Work::Terminate => ended(state, &slot).map(of),
        Work::Refresh => one(NodeTask::Refresh),
        Work::Replace => replaced(rollout, state, &slot).map(of),
        Work::Publish | Work::Withdraw => {
            let publish = step.work == Work::Publish;
            match rollout.cluster.platform {
                Platform::Ec2(_) => records(rollout, state, observed, &step.slot, publish).map(|action| of(vec![action])),
                Platform::Hosts => Ok(of(workers(rollout, state, if publish { NodeTask::Point } else { NodeTask::Divert }))),
            }
        }
        Work::Snapshot => one(NodeTask::Snapshot),
        Work::MoveLeader { .. } => one(NodeTask::MoveLeader),
        Work::Cordon => {
            let mut actions = not_diverted(rollout, state, &slot);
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

fn task_on(task: NodeTask, slot: &str, instance: Option<String>, after: Vec<String>) -> Action {
    Action {
        id: format!("{} {slot}", task.as_str()),
        verb: Verb::Node,
        resource: ResourceId::Instance(slot.to_owned()),
        reasons: vec![],
        details: vec![],
        after,
        disruptive: None,
        work: Does::Node { task, slot: slot.to_owned(), instance },
    }
}

/// On hosts each worker has the addresses of the API.
fn workers(rollout: &Rollout, state: &State, task: NodeTask) -> Vec<Action> {
    state.served(&rollout.cluster, Role::Node).map(|(slot, ..)| task_on(task, slot, None, vec![])).collect()
}

/// An address is recorded as withdrawn before the workers are told, so a killed run may have left some out.
fn not_diverted(rollout: &Rollout, state: &State, plane: &str) -> Vec<Action> {
    let is_withdrawn = match rollout.cluster.platform {
        Platform::Ec2(_) => false,
        Platform::Hosts => state.nodes.get(plane).is_some_and(|node| node.withdrawn.is_some()),
    };
    let record = state.resources.get(&ResourceId::Instance(plane.into())).filter(|_| is_withdrawn);
    let Some(address) = record.and_then(|record| record.private_address.as_ref()) else { return vec![] };
    state
        .served(&rollout.cluster, Role::Node)
        .filter(|(_, node, _)| node.unpointed || node.peers.planes.contains(address))
        .map(|(slot, ..)| task_on(NodeTask::Divert, slot, None, vec![]))
        .collect()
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

/// Every machine that has joined gets what its next version is made of; beside each other, since nothing that runs is touched.
pub(super) fn fetched(state: &State) -> Plan {
    let live = |slot: &String, node: &Node| {
        let record = state.resources.get(&ResourceId::Instance(slot.clone()));
        has_joined(node.phase) && record.is_some_and(|record| record.id == node.instance)
    };
    let slots = state.nodes.iter().filter(|(slot, node)| live(slot, node)).map(|(slot, _)| slot);
    Plan {
        cluster: state.cluster.clone(),
        uid: state.uid.clone(),
        region: state.region.clone(),
        actions: slots.map(|slot| task_on(NodeTask::Fetch, slot, None, vec![])).collect(),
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
    let mut actions: Vec<Action> =
        plan.actions.into_iter().filter(|action| action.resource == resource && tasks(action) && wanted(action)).collect();
    let ids: BTreeSet<String> = actions.iter().map(|action| action.id.clone()).collect();
    for action in &mut actions {
        action.after.retain(|before| ids.contains(before));
    }
    match (actions.is_empty(), plan.errors.first()) {
        (false, _) => Ok(actions),
        (true, Some(error)) => Err(error.what.clone()),
        (true, None) => Err(format!("the plan has no machine {}; kubewright update says what is missing", step.slot)),
    }
}

/// The instance first: until it has ended its pods may run, also where nobody can reach it, and with the Node's end others take their places.
fn ended(state: &State, slot: &str) -> Result<Vec<Action>, String> {
    let resource = ResourceId::Instance(slot.to_owned());
    let Some(record) = state.resources.get(&resource) else { return Err(format!("no instance of {slot} is recorded")) };
    let this = || Ref::Known(record.id.clone());
    let calls =
        vec![Call::Change(Change::TerminateInstance { instance: this() }), Call::Wait(Until::InstanceTerminatedFirst, this())];
    let delete = Action {
        id: format!("delete {resource}"),
        verb: Verb::Delete,
        work: Does::Calls(calls),
        ..task_on(NodeTask::Forget, slot, None, vec![])
    };
    let forget = task_on(NodeTask::Forget, slot, Some(record.id.clone()), vec![delete.id.clone()]);
    Ok(vec![delete, forget])
}

/// The records of the API with a control plane more or less; what is not a live control plane's goes with it.
fn records(rollout: &Rollout, state: &State, observed: &Observed, slot: &Slot, publish: bool) -> Result<Action, String> {
    let names = names(&rollout.cluster);
    let zone = state.resources.get(&ResourceId::Records).map(|record| record.id.clone()).ok_or("no hosted zone is recorded")?;
    let by_id: BTreeMap<&str, _> =
        observed.instances.iter().filter(|one| one.is_live()).map(|one| (one.id.as_str(), one)).collect();
    let known = observed.records.iter().find(|record| record.name == names.api_internal && record.kind == "A");
    let before = known.map(|record| record.values.clone()).unwrap_or_default();
    let (mut private, mut public) = (vec![], vec![]);
    let (mut running, mut this) = (vec![], None);
    for (resource, record) in &state.resources {
        let ResourceId::Instance(name) = resource else { continue };
        let Some(instance) = by_id.get(record.id.as_str()) else { continue };
        let Some(address) = instance.private_address.clone() else { continue };
        let is_this = *name == slot.to_string();
        this = this.or(is_this.then_some(&instance.id));
        if if is_this { publish } else { before.contains(&address) } {
            let shown = if names.api_public { instance.public_address.clone() } else { Some(address.clone()) };
            public.extend(shown.map(Ref::Known));
            private.push(Ref::Known(address));
            running.extend((instance.runs()).then(|| Ref::Known(instance.id.clone())));
        }
    }
    if private.is_empty() || public.is_empty() {
        return Err("the API would have no address left".into());
    }
    let mut changes = vec![RecordChange::addresses(&names.api_internal, private)];
    let is_alias = observed.records.iter().any(|record| record.name == names.api && record.alias_zone.is_some());
    changes.extend((!is_alias).then(|| RecordChange::addresses(&names.api, public)));
    // The records come last: they alone tell the next look that the step is done.
    let mut calls = observed.behind_balancer().map_or_else(Vec::new, |group| targets(&group.id, running, this, publish));
    calls.push(Call::Change(Change::ChangeRecords { zone, changes }));
    let verb = if publish { "publish" } else { "withdraw" };
    Ok(Action {
        id: format!("{verb} {slot}"),
        verb: Verb::Update,
        resource: ResourceId::Records,
        reasons: vec![format!("{slot} {}", if publish { "serves the API" } else { "goes" })],
        work: Does::Calls(calls),
        ..task_on(NodeTask::Forget, "", None, vec![])
    })
}

/// The same at the load balancer. All that stay are registered, since a killed run may have left one out. A control plane leaves only
/// while another one is healthy there.
fn targets(group: &str, staying: Vec<Ref>, this: Option<&String>, publish: bool) -> Vec<Call> {
    let (Some(this), false) = (this, staying.is_empty()) else { return vec![] };
    let group = || Ref::Known(group.to_owned());
    let awaited = if publish { vec![Ref::Known(this.clone())] } else { staying.clone() };
    let mut calls = vec![
        balancer::call(Elb::Register { group: group(), instances: staying }),
        Call::AwaitTarget { group: group(), instances: awaited },
    ];
    calls.extend((!publish).then(|| balancer::call(Elb::Deregister { group: group(), instance: this.clone() })));
    calls
}
