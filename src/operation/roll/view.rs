//! What was seen, recorded and done, put together as the view that decisions are made from.

use std::collections::BTreeSet;

use jiff::Timestamp;

use crate::cluster::rolling::resolve;
use crate::cluster::{DrainEnd, InstanceGroup, Role, SingleReplicas, UpgradeBy};
use crate::desired::machines::node_name;
use crate::desired::{ResourceId, Slot};
use crate::inspect;
use crate::observed::InstanceState;
use crate::recorded::{Node, NodePhase, State};
use crate::rolling::{Address, Blocker, Cordon, Group, Health, Machine, Member, Stage, Time, View, Work};

use super::observer::{Memory, Seen, is_selected, seconds};
use super::{Rollout, has_joined, slots};

/// Seconds for which an instance must be missing from listings before it counts as gone (EC2 developer guide, "Eventual consistency").
const ABSENT: Time = 60;

pub(crate) fn view(rollout: &Rollout, state: &State, seen: &Seen, memory: &mut Memory, now: Time) -> View {
    let of_spec: Vec<&InstanceGroup> = rollout.cluster.groups.iter().filter(|group| group.role.has_kubelet()).collect();
    let groups = of_spec.iter().map(|group| {
        let (max_surge, max_unavailable) =
            resolve(group.slot_count(), group.rolling_update.max_surge, group.rolling_update.max_unavailable);
        Group {
            name: group.name.clone(),
            control_plane: group.role.serves_api(),
            etcd: group.role == Role::Etcd,
            count: group.slot_count(),
            max_surge,
            max_unavailable,
            drain_timeout: Time::from(group.rolling_update.drain_timeout),
            force_drain: group.rolling_update.on_drain_timeout == DrainEnd::Force,
            has_checks: !rollout.request.force
                && !rollout.request.is_repair
                && rollout.cluster.list_drain_checks(&group.name).next().is_some(),
            goes_alone: group.rolling_update.wait_for_pods.is_some() && !rollout.request.force,
            launches_all_first: crate::plan::shrinks_to_other_type(group, &seen.instances),
            replace: group.rolling_update.upgrade == UpgradeBy::Replace,
            zones: group.zones().to_vec(),
            selected: is_selected(rollout, group),
            refused: memory.refused.get(&group.name).cloned(),
        }
    });
    let mut view = View {
        now,
        groups: groups.collect(),
        unlisted: seen.unlisted.clone(),
        abort: rollout.request.abort,
        is_paused: false,
        force: rollout.request.force,
        launches_first: rollout.request.is_repair,
        to: rollout.to,
        is_registered: state.is_upgrading(),
        downgrading_from: state.downgrading_from,
        then: rollout.then,
        etcd: rollout.etcd,
        restarts_once: rollout.restarts_once,
        refreshes: rollout.refreshes(),
        balanced: rollout.observed.behind_balancer().is_some(),
        deletes_one: rollout.request.instance.is_some(),
        in_update: (rollout.request.dead || rollout.request.staging.is_some()).then(|| rollout.cluster.name.clone()),
        ..View::default()
    };
    for (slot, instance, node) in machines(rollout, state) {
        let Some(place) = view.groups.iter().position(|group| group.name == slot.group) else { continue };
        if let Some(machine) = machine(rollout, seen, memory, &view, (slot, place), &instance, node) {
            view.machines.push(machine);
        }
    }
    if state.trial.is_some() {
        // The new API server of a trial does not mean that kubeadm has begun on its node, or that its etcd needs no patch.
        view.machines.iter_mut().for_each(|machine| machine.api = machine.api.min(machine.kubelet));
    }
    for (slot, work, since) in memory.works.values() {
        let known = view.machines.iter().any(|machine| machine.slot == *slot);
        let place = view.groups.iter().position(|group| group.name == slot.group);
        if let (false, Some(place)) = (known, place) {
            let work = Some(work.clone());
            view.machines.push(Machine { stage: Stage::Requested, work, since: *since, ..Machine::new(slot.clone(), "", place) });
        }
    }
    if memory.unhealthy.is_none() && seen.nodes.is_some() {
        let unhealthy = view.machines.iter().filter(|machine| machine.stage == Stage::Joined && machine.health != Health::Ready);
        let unhealthy: BTreeSet<String> = unhealthy.map(|machine| machine.instance.clone()).collect();
        for machine in &mut view.machines {
            machine.unhealthy_before = unhealthy.contains(&machine.instance);
        }
        memory.unhealthy = Some(unhealthy);
    }
    // Kubernetes may notice only after EC2 that the machine to delete is dead. Nobody waits for it to come back.
    if let Some(deleting) = rollout.deleting.as_ref().filter(|_| rollout.request.force) {
        let named = view.machines.iter_mut().filter(|machine| machine.instance == deleting.instance);
        named.for_each(|machine| machine.unhealthy_before |= matches!(machine.health, Health::NotReady(_)));
    }
    view.members = members(seen, memory, &view, now);
    if rollout.request.dead {
        come_back(rollout, seen, &mut view);
    }
    view.members_listed = *memory.members_listed.get_or_insert(now);
    let saved = state.nodes.values().filter_map(|node| Some((node.snapshot.as_ref()?, &node.instance)));
    view.snapshot = saved.max().map(|(_, instance)| instance.clone());
    view
}

/// A machine that lives is not replaced by an update, also where it was dead when that began; without its member it must go all the same.
fn come_back(rollout: &Rollout, seen: &Seen, view: &mut View) {
    let runs = |id: &String| {
        seen.instances.iter().any(|one| one.id == *id && matches!(one.state, InstanceState::Pending | InstanceState::Running))
    };
    let members: BTreeSet<&String> = view.members.iter().flatten().map(|member| &member.instance).collect();
    for machine in view.machines.iter_mut().filter(|machine| members.contains(&machine.instance)) {
        let boots = rollout.stopped.contains(&machine.instance) && runs(&machine.instance) && !machine.is_leaving();
        if machine.is_ready() || boots {
            machine.behind.clear();
        }
    }
}

/// Machines that are recorded, with the instance of each: those that are there, then those that are gone.
fn machines<'a>(rollout: &Rollout, state: &'a State) -> Vec<(Slot, String, Option<&'a Node>)> {
    let known = slots(&rollout.cluster, &rollout.observed, state);
    let slot_of = |text: &str| known.get(text).cloned().or_else(|| Slot::read(text, rollout.cluster.region()));
    let mut all = vec![];
    for (resource, record) in &state.resources {
        let ResourceId::Instance(text) = resource else { continue };
        let node = state.nodes.get(text).filter(|node| node.instance == record.id);
        all.extend(slot_of(text).map(|slot| (slot, record.id.clone(), node)));
    }
    for (text, node) in &state.nodes {
        let recorded = state.resources.get(&ResourceId::Instance(text.clone()));
        if recorded.is_none() && left_something(node.phase) {
            all.extend(slot_of(text).map(|slot| (slot, node.instance.clone(), Some(node))));
        }
    }
    all
}

/// A machine of this phase that is gone has left a Node, or at least a member of etcd.
fn left_something(phase: NodePhase) -> bool {
    phase >= NodePhase::Serving
}

#[allow(clippy::too_many_lines, reason = "it fills every field of one machine")]
fn machine(
    rollout: &Rollout,
    seen: &Seen,
    memory: &mut Memory,
    view: &View,
    (slot, place): (Slot, usize),
    instance: &str,
    node: Option<&Node>,
) -> Option<Machine> {
    let text = slot.to_string();
    let there = seen.instances.iter().find(|other| other.id == instance);
    let live = there.filter(|other| other.is_live());
    let joined = node.is_some_and(|node| has_joined(node.phase));
    let mut work = memory.works.get(&text).cloned();
    let now = view.now;
    let absent = there.is_none() && work.is_none() && now < since(memory, &format!("absence of {instance}"), "", now) + ABSENT;
    if absent && !joined {
        work = Some((slot.clone(), Work::Create, now));
    }
    let stage = match (live, joined, &work) {
        (_, _, Some((_, Work::Create, _))) => Stage::Requested,
        (None, true, None) if absent => Stage::Joined,
        (Some(_), true, _) => Stage::Joined,
        (Some(_), false, _) => Stage::Created,
        // Its end is ours, or it is not listed yet.
        (None, true, Some(_)) => Stage::Joined,
        (None, false, Some(_)) => Stage::Created,
        (None, _, None) if node.is_some_and(|node| left_something(node.phase)) => Stage::Lost,
        (None, _, None) => return None,
    };
    let control_plane = view.groups.get(place).is_some_and(|group| group.control_plane);
    let of_etcd = view.groups.get(place).is_some_and(|group| group.etcd);
    let its_node =
        seen.nodes.as_ref().map(|nodes| nodes.iter().find(|node| node.name == node_name(instance))).or(of_etcd.then_some(None));
    let health = match (live, its_node) {
        _ if stage != Stage::Joined => Health::Ready,
        (None, _) if absent => Health::Unknown,
        (Some(live), _) if live.is_stopped() => Health::NotReady(format!("its instance is {}", live.state)),
        // Its member tells the rest.
        _ if of_etcd => Health::Ready,
        (_, None) => Health::Unknown,
        (_, Some(None)) => Health::NotReady("it has no Node".into()),
        (_, Some(Some(node))) if !node.ready => Health::NotReady(node.message.clone()),
        _ => seen.silent.get(&text).filter(|_| control_plane).map_or(Health::Ready, |why| Health::NotReady(why.clone())),
    };
    let ours = node.is_some_and(|node| node.cordoned) && !rollout.held.contains(instance);
    let marked = its_node.map(|node| node.is_some_and(|node| node.unschedulable));
    let deleted = matches!(its_node, Some(None));
    let cordon = match (marked, ours) {
        // Without a Node only the record shows a cordon.
        (_, true) if deleted => Cordon::Ours,
        (Some(true), true) | (None, true) => Cordon::Ours,
        // An upgrade that died around the mark: it is set, or taken back, again, and the record with it.
        (Some(false), true) if rollout.is_in_place() => Cordon::Ours,
        (Some(true), false) => Cordon::Foreign,
        (Some(false) | None, _) => Cordon::No,
    };
    // A Node that is deleted already has nobody to evict.
    let drained = node.is_some_and(|node| node.phase >= NodePhase::Drained) && (cordon != Cordon::No || deleted);
    // Pods may have come back to one that is open.
    let drained = drained && !(rollout.is_in_place() && marked == Some(false) && !deleted);
    let withdrawn = node.and_then(|node| node.withdrawn.as_ref()).and_then(|at| at.parse::<Timestamp>().ok()).map(seconds);
    let private = live.and_then(|live| live.private_address.as_ref());
    // Both names: a new machine may have the private address of one that is gone.
    let names = crate::desired::dns::names(&rollout.cluster);
    let public = if names.api_public { live.and_then(|live| live.public_address.as_ref()) } else { private };
    let has = |name: &String, address: Option<&String>| {
        let mut records = seen.records.iter().filter(|record| record.name == *name && record.kind == "A");
        address.is_some_and(|address| records.any(|record| record.values.contains(address)))
    };
    let published = if view.refreshes && !rollout.cluster.has_zone() {
        withdrawn.is_none()
    } else if !rollout.cluster.has_zone() {
        live.is_some() && withdrawn.is_none() && node.is_some_and(|node| left_something(node.phase) && !node.unpublished)
    } else if seen.records.iter().any(|record| record.name == names.api && record.alias_zone.is_some()) {
        has(&names.api_internal, private)
    } else if withdrawn.is_some() {
        has(&names.api_internal, private) || has(&names.api, public)
    } else {
        has(&names.api_internal, private) && has(&names.api, public)
    };
    let address = match withdrawn {
        _ if !control_plane => Address::None,
        _ if published => Address::Published,
        Some(at) => Address::Withdrawn(at),
        None => Address::None,
    };
    let kubelet = its_node.flatten().and_then(|node| inspect::release(&node.version)).or(seen
        .versions
        .get(&text)
        .copied()
        .filter(|_| of_etcd));
    let since = match &work {
        Some((_, _, since)) => *since,
        None => since(memory, instance, &format!("{stage:?} {} {kubelet:?}", matches!(health, Health::Ready)), view.now),
    };
    Some(Machine {
        kubelet,
        upgrade_begun: node.is_some_and(|node| node.upgrade_begun),
        cannot_forward: seen.cannot_forward.contains(&text),
        is_taken_back: its_node.flatten().is_some_and(|node| node.is_taken_back),
        is_blamed: its_node.flatten().is_some_and(|node| node.is_blamed),
        api: seen.versions.get(&text).copied().filter(|_| control_plane),
        behind: rollout
            .behind
            .get(instance)
            .filter(|_| !memory.refreshed.contains(&text) && rollout.may_work_on(node, now))
            .cloned()
            .unwrap_or_default(),
        stage,
        health,
        cordon,
        drained,
        address,
        unhealthy_before: memory.unhealthy.as_ref().is_some_and(|unhealthy| unhealthy.contains(instance)),
        since,
        work: work.map(|(_, work, _)| work),
        failed: memory.failed.get(&text).cloned(),
        overdue: memory.overdue.get(&text).cloned(),
        blockers: list_blockers(rollout, seen, &slot.group, instance, now),
        ..Machine::new(slot, instance, place)
    })
}

/// The PodDisruptionBudgets that keep pods on an instance of this group.
pub(super) fn list_blockers(rollout: &Rollout, seen: &Seen, group: &str, instance: &str, now: Time) -> Vec<Blocker> {
    let settings = rollout.cluster.group(group).map(|group| group.rolling_update).unwrap_or_default();
    let surges = settings.single_replicas == SingleReplicas::Surge && settings.wait_for_pods.is_some() && !rollout.request.force;
    let kept = seen.kept.iter().filter(|kept| kept.node == node_name(instance)).map(|kept| {
        let since = kept.since.as_ref().and_then(|since| since.parse::<Timestamp>().ok()).map(seconds);
        Blocker {
            budget: kept.budget.clone(),
            pods: kept.pods.clone(),
            owner: kept.owner.clone(),
            since: since.map(|since| now.saturating_sub(since)),
            never: kept.never && !(surges && kept.is_single_replica),
        }
    });
    kept.collect()
}

/// Since when something is as it is now.
fn since(memory: &mut Memory, what: &str, is: &str, now: Time) -> Time {
    match memory.since.get(what) {
        Some((was, since)) if was == is => *since,
        _ => {
            memory.since.insert(what.to_owned(), (is.to_owned(), now));
            now
        }
    }
}

fn members(seen: &Seen, memory: &mut Memory, view: &View, now: Time) -> Option<Vec<Member>> {
    let etcd = seen.etcd.as_ref()?;
    let instance_at = |address: &str| {
        let at = |one: &&crate::observed::Instance| one.is_live() && one.private_address.as_deref() == Some(address);
        seen.instances.iter().find(at).map(|instance| instance.id.clone())
    };
    let members = etcd.members.iter().flatten().map(|member| {
        let known = view.machines.iter().find(|machine| node_name(&machine.instance) == member.name);
        let instance = known.map(|machine| machine.instance.clone()).or_else(|| instance_at(&member.address));
        let healthy = etcd.health.then_some(member.healthy);
        Member {
            id: member.id.clone(),
            instance: instance.unwrap_or_default(),
            learner: member.learner,
            healthy,
            since: since(memory, &format!("member {}", member.id), &format!("{healthy:?} {}", member.learner), now),
            leader: etcd.leader.as_ref() == Some(&member.id),
            version: etcd.versions.get(&member.id).copied(),
        }
    });
    Some(members.collect())
}
