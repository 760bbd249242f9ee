//! Machines that are as good as gone: somebody ended or stopped them, or they run and answer nothing.
//!
//! A dead worker is ended first, then its Node is deleted, and then its slot gets another machine. Until it has ended its pods may run, also where
//! nobody can reach it, and the Node's end lets others take their places: a pod of a StatefulSet must never run twice (Kubernetes, "Force
//! Delete StatefulSet Pods"). What becomes of a control plane only etcd can say: the plan names it in [`Plan::dead`](crate::plan::Plan), and
//! [`crate::rolling`] replaces it afterwards.

use std::collections::BTreeSet;

use crate::change::{Change, Ref};
use crate::cluster::{Cluster, Platform, Role};
use crate::desired::{ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::health::is_mass_failure;
use crate::observed::Instance;
use crate::observed::InstanceState;
use crate::plan::ActionId;
use crate::plan::action::{Action, Call, Dead, Until, Verb, Work, delete_id};
use crate::plan::builder::{Builder, Input};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::found::Found;
use crate::plan::nodes;
use crate::recorded::NodePhase;
use crate::task::NodeTask;

/// What is dead in a cluster, and what a person has to know of it.
#[derive(Default)]
pub struct Lost<'a> {
    /// With the reason. The plan ends them.
    pub workers: Vec<(ResourceId, &'a Instance, String)>,
    /// Replaced after the plan.
    pub planes: Vec<Dead>,
    /// Control planes had joined, and none of them is left: there is no etcd whose members would have to be asked.
    pub all_planes: bool,
    /// Members without a quorum, by slot. The plan terminates them.
    pub stranded: Vec<(&'a String, &'a Instance)>,
    /// Instances that may hold a member of etcd.
    of_etcd: BTreeSet<&'a str>,
    /// Zones whose network is suspected.
    cut_off: BTreeSet<&'a str>,
    pub warnings: Vec<String>,
    pub errors: Vec<Diagnostic>,
}

impl<'a> Lost<'a> {
    /// Takes dead workers out of what was found: for everybody else they are gone.
    pub fn new(input: &Input<'a>, found: &mut Found<'a>) -> Self {
        match input.cluster.platform {
            Platform::Ec2(_) => Self::instances(input, found),
            // A host is never replaced.
            Platform::Hosts => Self::default(),
        }
    }

    fn instances(input: &Input<'a>, found: &mut Found<'a>) -> Self {
        let mut lost = Self::default();
        if input.findings.has_lost_quorum {
            lost.stranded = super::etcd_recovery::list_stranded(input.recorded, input.observed);
            found
                .instances
                .retain(|resource, _| lost.stranded.iter().all(|(slot, _)| *resource != ResourceId::Instance((*slot).clone())));
        }
        // Without an API server no Node can be deleted; and whoever stopped the whole cluster wants to start it again.
        let asleep = lost.control_planes(input, found);
        if asleep {
            lost.asleep(found);
        } else {
            lost.workers(found);
        }
        lost.warn(input, found, asleep);
        lost
    }

    /// Finds those that are dead; gives whether there are some, and none of them serves: also one that is silent for a moment does not.
    fn control_planes(&mut self, input: &Input<'a>, found: &Found<'a>) -> bool {
        let (mut serves, mut there) = (false, false);
        let of_etcd = input.recorded.nodes.iter().filter(|(_, node)| node.phase >= NodePhase::Serving);
        let whole = input.recorded.with_leaving(input.cluster);
        for (slot, node) in of_etcd {
            let Some((group, Role::ControlPlane)) = group_of(&whole, slot) else { continue };
            self.of_etcd.insert(&node.instance);
            let instance = first(found, &ResourceId::Instance(slot.clone())).filter(|instance| instance.id == node.instance);
            there |= instance.is_some();
            match instance.map_or_else(|| Some("is gone".to_owned()), why) {
                Some(why) => {
                    self.planes.push(Dead { group, slot: slot.clone(), instance: node.instance.clone(), why });
                }
                None => serves |= instance.is_some_and(|one| one.unreachable.is_none() && !one.is_stopped()),
            }
        }
        self.all_planes = !self.planes.is_empty() && !there;
        if self.all_planes {
            self.planes.clear();
        }
        there && !serves
    }

    /// No control plane runs: etcd lets no member go, and none can be made.
    fn asleep(&mut self, found: &Found<'a>) {
        let there = found.instances.values().filter_map(|twins| twins.first()).filter(|one| has_role(one, Role::ControlPlane));
        let ids: Vec<&str> = there.map(|one| one.id.as_str()).collect();
        for dead in std::mem::take(&mut self.planes).iter().filter(|dead| !ids.contains(&dead.instance.as_str())) {
            self.errors.push(
                Diagnostic::new(format!(
                    "control-plane node {} ({}) is gone, and none of the others runs",
                    dead.slot, dead.instance
                ))
                .next(format!("start or reboot {}, then run the same command again", ids.join(", "))),
            );
        }
    }

    fn workers(&mut self, found: &mut Found<'a>) {
        self.suspect(found);
        for (resource, twins) in &mut found.instances {
            let Some(instance) = twins.first().copied().filter(|one| has_role(one, Role::Node)) else { continue };
            if let Some(why) = why(instance).filter(|_| !self.cut_off.contains(instance.zone.as_str())) {
                twins.remove(0);
                self.workers.push((resource.clone(), instance, why));
            }
        }
        found.instances.retain(|_, twins| !twins.is_empty());
    }

    /// Many that are away together have one cause, and it is not in them: in a zone, then in all others, where each may have few machines.
    fn suspect(&mut self, found: &Found<'a>) {
        let workers: Vec<&Instance> =
            found.instances.values().filter_map(|twins| twins.first().copied()).filter(|one| has_role(one, Role::Node)).collect();
        let zones: Vec<&str> = workers.iter().map(|one| one.zone.as_str()).collect::<BTreeSet<_>>().into_iter().collect();
        for place in zones.chunks(1).chain([zones.as_slice()]) {
            let place: Vec<&str> = place.iter().copied().filter(|zone| !self.cut_off.contains(zone)).collect();
            let here = || workers.iter().filter(|one| place.contains(&one.zone.as_str()));
            let stopped = here().filter(|one| one.is_stopped()).count();
            let (away, all) =
                (stopped + here().filter(|one| !one.is_stopped() && one.unreachable.is_some()).count(), here().count());
            if !is_mass_failure(away, all) {
                continue;
            }
            let (is, rather, look) = match stopped * 2 > away {
                true => ("are stopped", "a deliberate stop than a failure", "start them"),
                false => (
                    "answer nothing",
                    "a network fault than a fault of the machines",
                    "check the network ACLs, the routes and the AWS Health Dashboard",
                ),
            };
            self.warnings.push(format!(
                "{away} of {all} workers in {} {is}: that is more likely {rather}, so none of them is replaced; {look}, \
                    or terminate a machine to have it replaced anyway",
                place.join(", ")
            ));
            self.cut_off.extend(place);
        }
    }

    /// Warns of machines that nobody replaces, or not yet. `asleep`: the disks of control planes hold all that there is of etcd.
    fn warn(&mut self, input: &Input<'a>, found: &Found<'a>, asleep: bool) {
        for (resource, instance) in found.instances.iter().filter_map(|(resource, twins)| Some((resource, *twins.first()?))) {
            let is_replaced = self.planes.iter().any(|dead| dead.instance == instance.id);
            // One sentence is enough for many workers that are away together.
            let is_worker = has_role(instance, Role::Node);
            if is_replaced
                || has_role(instance, Role::Etcd)
                || (is_worker && (asleep || self.cut_off.contains(instance.zone.as_str())))
            {
                continue;
            }
            let (why, is_dead) = match (why(instance), &instance.unreachable) {
                (Some(why), _) => (why, true),
                (None, Some(away)) if instance.is_stopped() => (format!("is {} since {}", instance.state, away.since), false),
                (None, Some(away)) => (format!("has been unreachable since {}", away.since), false),
                (None, None) if instance.is_stopped() => {
                    (format!("is {}, and EC2 does not say since when", instance.state), false)
                }
                (None, None) => continue,
            };
            let mend = if instance.is_stopped() { "start it" } else { "reboot it" };
            let otherwise = match is_dead {
                _ if asleep => "; no control-plane node runs, so that no machine is replaced",
                false if is_worker || self.of_etcd.contains(instance.id.as_str()) => match instance.unreachable {
                    Some(_) => "; it is replaced if that lasts for five minutes",
                    None => "; it is replaced if that lasts for five minutes after `update --yes` has seen it",
                },
                // Never of one that holds a part of etcd: it may be the last one, or that of the quorum.
                _ => ", or terminate it to have it replaced",
            };
            let mark = input.observed.marks.get(&instance.id);
            let otherwise = mark.map_or(otherwise.into(), |mark| format!("; it is not replaced while {}", mark.describe()));
            let name = resource.to_string().replace('/', " ");
            self.warnings.push(format!("{name} ({}) {why}; {mend}{otherwise}", instance.id));
        }
    }
}

/// Why a machine that is there is as good as gone. Not one that was stopped just now: whoever changes its type, or AWS where it moves
/// it, starts it again in a minute.
pub(super) fn why(instance: &Instance) -> Option<String> {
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

pub(super) fn first<'a>(found: &Found<'a>, resource: &ResourceId) -> Option<&'a Instance> {
    found.instances.get(resource).and_then(|twins| twins.first()).copied()
}

/// Name and role of a slot's group; of a slot whose machine is gone only the text is left.
fn group_of(cluster: &Cluster, slot: &str) -> Option<(String, Role)> {
    let group = cluster.group(&Slot::read(slot, cluster.region())?.group)?;
    Some((group.name.clone(), group.role))
}

/// The machine that had a slot before, as a resource of its own.
pub(super) fn end_id(resource: &ResourceId, instance: &str) -> ActionId {
    delete_id(resource, Some(instance))
}

impl Builder<'_> {
    pub fn is_dead(&self, slot: &str) -> bool {
        self.plan.dead.iter().any(|dead| dead.slot == slot)
            || self.input.observed.hosts.get(slot).is_some_and(|host| host.dead.is_some())
    }

    /// Control planes that are to join wait for the roll that replaces the dead ones: it changes one member of etcd at a time.
    pub fn waits_for_roll(&self, slot: &Slot) -> bool {
        !self.plan.dead.is_empty() && !self.slots.asked.contains(slot)
    }

    /// Whether this plan ends the machine that has been in a slot so far.
    pub fn ends(&self, resource: &ResourceId, instance: &str) -> bool {
        self.has(&end_id(resource, instance))
    }
}

/// Ends dead workers, and deletes the Nodes of all that are gone. Before their slots get other machines: then nobody would know any more
/// which Nodes these were.
pub fn workers(builder: &mut Builder<'_>, lost: &Lost<'_>) {
    for (resource, instance, why) in &lost.workers {
        let terminate = Call::Change(Change::TerminateInstance { instance: Ref::Known(instance.id.clone()) });
        let mut end = end(resource, &instance.id, vec![terminate]);
        end.reasons = vec![why.clone()];
        end.disruptive = Some("what is on its disk is lost".into());
        if instance.is_stopped() && builder.was_finished(resource) {
            end.reasons.push(BY_HAND.into());
            builder.drifted(&mut end, vec![Drift::new(resource, &instance.id, "state", instance.state.to_string(), "running")]);
        }
        builder.add(end);
    }
    // A new etcd knows no Nodes, and a restore deletes those that have no machine.
    if lost.all_planes || !lost.stranded.is_empty() || builder.input.recorded.unstarted_recovery().is_some() {
        return;
    }
    let cluster = builder.input.recorded.with_leaving(builder.input.cluster);
    for (slot, node) in builder.input.recorded.nodes.iter().filter(|(_, node)| node.phase >= NodePhase::Joined) {
        let resource = ResourceId::Instance(slot.clone());
        let of_plane = group_of(&cluster, slot).is_some_and(|(_, role)| role.has_static_pods());
        if of_plane || builder.found.id(&resource) == Some(&node.instance) {
            continue;
        }
        let ending = |instance: &Instance| instance.id == node.instance && instance.state == InstanceState::ShuttingDown;
        if builder.input.observed.instances.iter().any(ending) {
            let mut end = end(&resource, &node.instance, vec![]);
            end.reasons = vec!["is already terminating".into()];
            builder.add(end);
        }
        let mut forget = nodes::task(NodeTask::Forget, slot, vec![end_id(&resource, &node.instance)]);
        forget.reasons = vec![format!("Node {} has no machine any more", node.instance)];
        forget.work = Work::Node { task: NodeTask::Forget, slot: slot.clone(), instance: Some(node.instance.clone()) };
        builder.add(forget);
    }
}

/// The end of the machine that had a slot, waited for.
pub(super) fn end(resource: &ResourceId, instance: &str, mut calls: Vec<Call>) -> Action {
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
