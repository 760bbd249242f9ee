//! How clients learn that a control-plane node comes or goes: by Route 53, or else by `/etc/hosts` of each worker, and by the load balancer.

use std::collections::BTreeMap;

use super::Rollout;
use super::steps::task_on;
use crate::change::{Change, Elb, RecordChange, Ref};
use crate::cluster::Role;
use crate::desired::dns::names;
use crate::desired::{ResourceId, Slot};
use crate::observed::Observed;
use crate::plan::aws::balancer;
use crate::plan::{Action, ActionKind, Call, Verb, Work as Does};
use crate::recorded::{NodePhase, State};
use crate::task::NodeTask;

/// Publishes the address of a control-plane node, or withdraws it.
pub(crate) fn change(
    rollout: &Rollout,
    state: &State,
    observed: &Observed,
    slot: &str,
    publish: bool,
) -> Result<Vec<Action>, String> {
    if rollout.cluster.has_zone() {
        return records(rollout, state, observed, slot, publish).map(|action| vec![action]);
    }
    let task = if publish { NodeTask::Point } else { NodeTask::Divert };
    let workers = state.served(&rollout.cluster, Role::Node).map(|(slot, ..)| task_on(task, slot, None, vec![]));
    Ok(workers.chain(at_balancer(rollout, state, observed, slot, publish)).collect())
}

/// Without a hosted zone an address is recorded as withdrawn before anybody is told, so a killed run may have left some out.
pub(crate) fn unfinished(rollout: &Rollout, state: &State, observed: &Observed, plane: &str) -> Vec<Action> {
    let is_withdrawn = !rollout.cluster.has_zone() && state.nodes.get(plane).is_some_and(|node| node.withdrawn.is_some());
    let record = state.resources.get(&ResourceId::Instance(plane.into())).filter(|_| is_withdrawn);
    let Some(address) = record.and_then(|record| record.private_address.as_ref()) else { return vec![] };
    state
        .served(&rollout.cluster, Role::Node)
        .filter(|(_, node, _)| node.unpointed || node.peers.planes.contains(address))
        .map(|(slot, ..)| task_on(NodeTask::Divert, slot, None, vec![]))
        .chain(at_balancer(rollout, state, observed, plane, false))
        .collect()
}

/// Points the workers that would be out of date once this control-plane node is gone. One that was dead has not been withdrawn.
pub(crate) fn without(rollout: &Rollout, state: &State, plane: &str, after: Option<&Action>) -> Vec<Action> {
    let cluster = &rollout.cluster;
    if cluster.has_zone() || Slot::role(plane, cluster) != Some(Role::ControlPlane) {
        return vec![];
    }
    let mut state = state.clone();
    state.release(plane);
    let (wanted, after) = (state.peers(cluster, Role::Node), Vec::from_iter(after.map(|action| action.id.clone())));
    let off = state.served(cluster, Role::Node).filter(|(_, node, _)| node.unpointed || node.peers != wanted);
    off.map(|(slot, ..)| task_on(NodeTask::Point, slot, None, after.clone())).collect()
}

fn at_balancer(rollout: &Rollout, state: &State, observed: &Observed, slot: &str, publish: bool) -> Option<Action> {
    let runs = |id: &String| observed.instances.iter().any(|one| one.id == *id && one.runs());
    let staying = state.served(&rollout.cluster, Role::ControlPlane).filter(|(other, node, _)| match *other == slot {
        true => publish,
        false => node.withdrawn.is_none() && node.phase != NodePhase::Leaving,
    });
    let staying = staying.filter(|(.., record)| runs(&record.id)).map(|(.., record)| Ref::Known(record.id.clone())).collect();
    let this = state.nodes.get(slot).map(|node| &node.instance);
    Some(action(ResourceId::TargetGroup, slot, publish, targets(&observed.behind_balancer()?.id, staying, this, publish)))
}

fn action(resource: ResourceId, slot: &str, publish: bool, calls: Vec<Call>) -> Action {
    Action {
        id: if publish { ActionKind::Publish.of_slot(slot) } else { ActionKind::Withdraw.of_slot(slot) },
        verb: Verb::Update,
        resource,
        reasons: vec![format!("{slot} {}", if publish { "serves the API" } else { "goes" })],
        work: Does::Calls(calls),
        ..task_on(NodeTask::Forget, "", None, vec![])
    }
}

/// The records of the API with a control plane more or less; what is not a live control plane's goes with it.
fn records(rollout: &Rollout, state: &State, observed: &Observed, slot: &str, publish: bool) -> Result<Action, String> {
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
        let is_this = name == slot;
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
    Ok(action(ResourceId::Records, slot, publish, calls))
}

/// Adds a control-plane node to the load balancer, or removes it. All that stay are registered, since a killed run
/// may have left one out. A node leaves only while another one is healthy there.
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
