//! Dead machines: those that were terminated or stopped, and those that run but are unreachable.
//!
//! A dead worker is terminated, then its Node is deleted, and then its slot gets a new machine. The order matters: its pods may run
//! until it is terminated, and deleting the Node lets replacements start, but a pod of a StatefulSet must never run twice (Kubernetes,
//! "Force Delete StatefulSet Pods"). A dead control-plane node is only listed in [`Plan::dead`](crate::plan::Plan), because its
//! replacement depends on etcd. [`crate::rolling`] replaces it afterwards.

use std::collections::BTreeSet;

use crate::change::{Change, Ref};
use crate::cluster::{Cluster, Platform, Role};
use crate::desired::{ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::health::is_mass_failure;
use crate::observed::{Instance, InstanceState};
use crate::plan::ActionId;
use crate::plan::action::{Action, Call, Dead, Until, Verb, Work, delete_id};
use crate::plan::builder::{Builder, Input};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::found::Found;
use crate::plan::nodes;
use crate::recorded::NodePhase;
use crate::task::NodeTask;

/// The condition of the control-plane nodes that have joined.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ControlPlane {
    Serving,
    /// Machines exist, but each is stopped or unreachable, if only for a moment.
    AllDown,
    Absent,
}

/// The dead machines of a cluster, and the warnings and errors about them.
#[derive(Default)]
pub struct Lost<'a> {
    /// Dead workers, each with the reason. The plan terminates them.
    pub workers: Vec<(ResourceId, &'a Instance, String)>,
    /// Dead control-plane nodes, which are replaced after the plan.
    pub planes: Vec<Dead>,
    /// Whether control-plane nodes had joined and all are gone, so that no etcd is left to ask.
    pub has_lost_all_planes: bool,
    /// Members without a quorum, by slot. The plan terminates them.
    pub stranded: Vec<(&'a String, &'a Instance)>,
    /// Instances that may hold a member of etcd.
    etcd_members: BTreeSet<&'a str>,
    /// Zones with a mass failure, whose workers are not replaced.
    failed_zones: BTreeSet<&'a str>,
    pub warnings: Vec<String>,
    pub errors: Vec<Diagnostic>,
}

impl<'a> Lost<'a> {
    /// Finds the dead machines. Removes dead workers from `found`, so that the rest of the planner treats them as gone.
    pub fn new(input: &Input<'a>, found: &mut Found<'a>) -> Self {
        match input.cluster.platform {
            Platform::Ec2(_) => Self::find_on_ec2(input, found),
            // A host is never replaced.
            Platform::Hosts => Self::default(),
        }
    }

    fn find_on_ec2(input: &Input<'a>, found: &mut Found<'a>) -> Self {
        let mut lost = Self::default();
        if input.findings.has_lost_quorum {
            lost.stranded = super::etcd_recovery::list_stranded(input.recorded, input.observed);
            for (slot, _) in &lost.stranded {
                found.instances.remove(&ResourceId::Instance((*slot).clone()));
            }
        }
        let control_plane = lost.find_dead_control_planes(input, found);
        match control_plane {
            // Without an API server no Node can be deleted, and whoever stopped the whole cluster wants to start it again.
            ControlPlane::AllDown => lost.refuse_missing_members(found),
            ControlPlane::Serving | ControlPlane::Absent => lost.find_dead_workers(found),
        }
        lost.warn_of_unreplaced(input, found, control_plane);
        lost
    }

    fn find_dead_control_planes(&mut self, input: &Input<'a>, found: &Found<'a>) -> ControlPlane {
        let (mut serves, mut exists) = (false, false);
        let joined = input.recorded.nodes.iter().filter(|(_, node)| node.phase >= NodePhase::Serving);
        let cluster = input.recorded.with_leaving(input.cluster);
        for (slot, node) in joined {
            let Some((group, Role::ControlPlane)) = group_of(&cluster, slot) else { continue };
            self.etcd_members.insert(&node.instance);
            let instance = first(found, &ResourceId::Instance(slot.clone())).filter(|instance| instance.id == node.instance);
            exists |= instance.is_some();
            match instance.map_or_else(|| Some("is gone".to_owned()), why) {
                Some(why) => self.planes.push(Dead { group, slot: slot.clone(), instance: node.instance.clone(), why }),
                None => serves |= instance.is_some_and(|one| one.unreachable.is_none() && !one.is_stopped()),
            }
        }
        if !exists {
            self.has_lost_all_planes = !self.planes.is_empty();
            self.planes.clear();
            return ControlPlane::Absent;
        }
        if serves { ControlPlane::Serving } else { ControlPlane::AllDown }
    }

    /// Reports each control-plane node that is gone. While all others are down, etcd can neither remove nor add a member.
    fn refuse_missing_members(&mut self, found: &Found<'a>) {
        let existing = found.instances.values().filter_map(|twins| twins.first()).filter(|one| has_role(one, Role::ControlPlane));
        let ids: Vec<&str> = existing.map(|one| one.id.as_str()).collect();
        for dead in std::mem::take(&mut self.planes).iter().filter(|dead| !ids.contains(&dead.instance.as_str())) {
            let what = format!("control-plane node {} ({}) is gone, and none of the others runs", dead.slot, dead.instance);
            let next = format!("start or reboot {}, then run the same command again", ids.join(", "));
            self.errors.push(Diagnostic::new(what).next(next));
        }
    }

    fn find_dead_workers(&mut self, found: &mut Found<'a>) {
        self.find_mass_failures(found);
        for (resource, twins) in &mut found.instances {
            let Some(instance) = twins.first().copied().filter(|one| has_role(one, Role::Node)) else { continue };
            if let Some(why) = why(instance)
                && !self.failed_zones.contains(instance.zone.as_str())
            {
                twins.remove(0);
                self.workers.push((resource.clone(), instance, why));
            }
        }
        found.instances.retain(|_, twins| !twins.is_empty());
    }

    /// Many workers that fail together have a common cause. Checks each zone, then the remaining zones together, as each may be small.
    fn find_mass_failures(&mut self, found: &Found<'a>) {
        let instances = found.instances.values().filter_map(|twins| twins.first().copied());
        let workers: Vec<&Instance> = instances.filter(|one| has_role(one, Role::Node)).collect();
        let zones = Vec::from_iter(BTreeSet::from_iter(workers.iter().map(|one| one.zone.as_str())));
        for place in zones.chunks(1).chain([zones.as_slice()]) {
            let place: Vec<&str> = place.iter().copied().filter(|zone| !self.failed_zones.contains(zone)).collect();
            let here = || workers.iter().filter(|one| place.contains(&one.zone.as_str()));
            let stopped = here().filter(|one| one.is_stopped()).count();
            let down = here().filter(|one| one.is_stopped() || one.unreachable.is_some()).count();
            let all = here().count();
            if !is_mass_failure(down, all) {
                continue;
            }
            let check_network = "check the network ACLs, the routes and the AWS Health Dashboard";
            let (symptom, cause, advice) = match stopped * 2 > down {
                true => ("are stopped", "a deliberate stop than a failure", "start them"),
                false => ("answer nothing", "a network fault than a fault of the machines", check_network),
            };
            self.warnings.push(format!(
                "{down} of {all} workers in {} {symptom}: that is more likely {cause}, so none of them is replaced; {advice}, \
                    or terminate a machine to have it replaced anyway",
                place.join(", ")
            ));
            self.failed_zones.extend(place);
        }
    }

    /// Warns of stopped and unreachable machines that are not replaced, or not yet.
    fn warn_of_unreplaced(&mut self, input: &Input<'a>, found: &Found<'a>, control_plane: ControlPlane) {
        let is_all_down = control_plane == ControlPlane::AllDown;
        for (resource, instance) in found.instances.iter().filter_map(|(resource, twins)| Some((resource, *twins.first()?))) {
            let is_replaced = self.planes.iter().any(|dead| dead.instance == instance.id);
            let is_worker = has_role(instance, Role::Node);
            // One message is enough for all workers that are down together.
            let is_part_of_outage = is_worker && (is_all_down || self.failed_zones.contains(instance.zone.as_str()));
            if is_replaced || has_role(instance, Role::Etcd) || is_part_of_outage {
                continue;
            }
            let state = &instance.state;
            let (why, is_dead) = match (why(instance), &instance.unreachable) {
                (Some(why), _) => (why, true),
                (None, Some(away)) if instance.is_stopped() => (format!("is {state} since {}", away.since), false),
                (None, Some(away)) => (format!("has been unreachable since {}", away.since), false),
                (None, None) if instance.is_stopped() => (format!("is {state}, and EC2 does not say since when"), false),
                (None, None) => continue,
            };
            let fix = if instance.is_stopped() { "start it" } else { "reboot it" };
            let otherwise = match is_dead {
                _ if is_all_down => "; no control-plane node runs, so that no machine is replaced",
                false if is_worker || self.etcd_members.contains(instance.id.as_str()) => match instance.unreachable {
                    Some(_) => "; it is replaced if that lasts for five minutes",
                    None => "; it is replaced if that lasts for five minutes after `update --yes` has seen it",
                },
                // No promise for a machine that holds a member of etcd: it may be the last one, or needed for the quorum.
                _ => ", or terminate it to have it replaced",
            };
            let mark = input.observed.marks.get(&instance.id);
            let otherwise = mark.map_or(otherwise.into(), |mark| format!("; it is not replaced while {}", mark.describe()));
            let name = resource.to_string().replace('/', " ");
            self.warnings.push(format!("{name} ({}) {why}; {fix}{otherwise}", instance.id));
        }
    }
}

/// Says why an existing machine counts as dead. One that has only just stopped does not: whoever changes its type, or AWS when it
/// moves the instance, starts it again within a minute.
pub(crate) fn why(instance: &Instance) -> Option<String> {
    match &instance.unreachable {
        Some(away) if !away.lost => None,
        Some(_) if instance.is_stopped() => Some(format!("is {}", instance.state)),
        Some(away) => Some(format!("has been unreachable since {}", away.since)),
        None => None,
    }
}

fn has_role(instance: &Instance, role: Role) -> bool {
    instance.tags.get("kubewright.io/role").is_some_and(|has| has == role.as_str())
}

pub(crate) fn first<'a>(found: &Found<'a>, resource: &ResourceId) -> Option<&'a Instance> {
    found.instances.get(resource).and_then(|twins| twins.first()).copied()
}

/// The name and the role of a slot's group. They are read from the slot's name, because its machine may be gone.
fn group_of(cluster: &Cluster, slot: &str) -> Option<(String, Role)> {
    let group = cluster.group(&Slot::read(slot, cluster.region())?.group)?;
    Some((group.name.clone(), group.role))
}

/// The id of the action that terminates a slot's previous machine.
pub(crate) fn end_id(resource: &ResourceId, instance: &str) -> ActionId {
    delete_id(resource, Some(instance))
}

impl Builder<'_> {
    pub fn is_dead(&self, slot: &str) -> bool {
        self.plan.dead.iter().any(|dead| dead.slot == slot)
            || self.input.observed.hosts.get(slot).is_some_and(|host| host.dead.is_some())
    }

    /// Whether a new control-plane node must wait for the roll that replaces the dead ones, which changes one etcd member at a time.
    pub fn waits_for_roll(&self, slot: &Slot) -> bool {
        !self.plan.dead.is_empty() && !self.slots.asked.contains(slot)
    }

    /// Whether this plan terminates a slot's previous machine.
    pub fn ends(&self, resource: &ResourceId, instance: &str) -> bool {
        self.has(&end_id(resource, instance))
    }
}

/// Terminates dead workers, and deletes the Nodes of all workers that are gone. This comes before their slots get new machines,
/// because the state then no longer knows the old Nodes.
pub fn remove_workers(builder: &mut Builder<'_>, lost: &Lost<'_>) {
    for (resource, instance, why) in &lost.workers {
        let terminate = Call::Change(Change::TerminateInstance { instance: Ref::Known(instance.id.clone()) });
        let mut end = Action { reasons: vec![why.clone()], ..end(resource, &instance.id, vec![terminate]) };
        end.disruptive = Some("what is on its disk is lost".into());
        if instance.is_stopped() && builder.was_finished(resource) {
            end.reasons.push(BY_HAND.into());
            builder.drifted(&mut end, vec![Drift::new(resource, &instance.id, "state", instance.state.to_string(), "running")]);
        }
        builder.add(end);
    }
    // A new etcd knows no Nodes, and a restore deletes those that have no machine.
    if lost.has_lost_all_planes || !lost.stranded.is_empty() || builder.input.recorded.unstarted_recovery().is_some() {
        return;
    }
    let cluster = builder.input.recorded.with_leaving(builder.input.cluster);
    for (slot, node) in builder.input.recorded.nodes.iter().filter(|(_, node)| node.phase >= NodePhase::Joined) {
        let resource = ResourceId::Instance(slot.clone());
        let has_static_pods = group_of(&cluster, slot).is_some_and(|(_, role)| role.has_static_pods());
        if has_static_pods || builder.found.id(&resource) == Some(&node.instance) {
            continue;
        }
        let ending = |instance: &Instance| instance.id == node.instance && instance.state == InstanceState::ShuttingDown;
        if builder.input.observed.instances.iter().any(ending) {
            builder.add(Action { reasons: vec!["is already terminating".into()], ..end(&resource, &node.instance, vec![]) });
        }
        let mut forget = nodes::task(NodeTask::Forget, slot, vec![end_id(&resource, &node.instance)]);
        forget.reasons = vec![format!("Node {} has no machine any more", node.instance)];
        forget.work =
            Work::Node { task: NodeTask::Forget, slot: slot.clone(), instance: Some(node.instance.clone()), parts: vec![] };
        builder.add(forget);
    }
}

/// The action that makes `calls`, and then waits until a slot's previous machine is terminated.
pub(crate) fn end(resource: &ResourceId, instance: &str, mut calls: Vec<Call>) -> Action {
    calls.push(Call::Wait(Until::InstanceTerminatedFirst, Ref::Known(instance.to_owned())));
    Action {
        id: end_id(resource, instance),
        verb: Verb::Delete,
        resource: resource.clone(),
        reasons: vec![],
        details: vec![],
        after: vec![],
        disruptive: None,
        work: Work::Calls(calls),
    }
}
