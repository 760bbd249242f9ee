//! Control planes: one change at a time, and etcd never below its quorum by our hand.
//!
//! A change is: an etcd snapshot, a new machine where one may be made, then of the old one: leadership, address, pods, member,
//! instance, in this order. Without room for a new machine the old one goes first, if the others keep the quorum. The old machine's
//! member is removed before its instance ends: a member that is gone without having been removed still counts (kubeone#3577).

use crate::cluster::Quorum;
use crate::rolling::gate::{self, machine_of, member_of, no_quorum};
use crate::rolling::{Address, Cordon, Decision, Group, Machine, Member, PATIENCE, Stage, Step, View, Work, in_work, nodes};

/// What control planes ask for next; done where they are at rest.
pub(super) fn next(view: &View) -> Decision {
    let control = ControlPlane::new(view);
    for machine in &control.planes {
        if let Some(work) = &machine.work {
            return in_work(view, machine, work);
        }
    }
    if !control.selected().any(|group| control.needs_work(group)) {
        return Decision::Done;
    }
    if let Some(machine) = control.planes.iter().find(|machine| view.is_stuck(machine)) {
        return super::failed(view, machine);
    }
    let Some(members) = &view.members else { return gate::wait_for_member_list(view) };
    control
        .tidy(members)
        .or_else(|| control.join(members))
        .or_else(|| control.restore(members))
        .unwrap_or_else(|| control.replace(members))
}

struct ControlPlane<'a> {
    view: &'a View,
    planes: Vec<&'a Machine>,
}

impl<'a> ControlPlane<'a> {
    fn new(view: &'a View) -> Self {
        let of_control = |machine: &&Machine| view.groups.get(machine.group).is_some_and(|group| group.control_plane);
        Self { view, planes: view.machines.iter().filter(of_control).collect() }
    }

    fn group(&self, machine: &Machine) -> Option<&'a Group> {
        self.view.groups.get(machine.group)
    }

    /// Places in [`View::groups`].
    fn selected(&self) -> impl Iterator<Item = usize> + '_ {
        let groups = self.view.groups.iter().enumerate();
        groups.filter(|(_, group)| group.control_plane && group.selected).map(|(number, _)| number)
    }

    fn of(&self, group: usize) -> impl Iterator<Item = &'a Machine> + '_ {
        self.planes.iter().copied().filter(move |machine| machine.group == group)
    }

    /// How many machines a group has beyond its count; negative: too few.
    fn surplus(&self, group: usize) -> i64 {
        let live = self.of(group).filter(|machine| machine.is_live()).count();
        let count = self.view.groups.get(group).map_or(0, |group| group.count);
        i64::try_from(live).unwrap_or(i64::MAX) - i64::from(count)
    }

    fn needs_work(&self, group: usize) -> bool {
        let orphan = self.view.members.iter().flatten().any(|member| machine_of(self.view, member).is_none());
        let machine = |machine: &Machine| {
            machine.stage != Stage::Joined
                || machine.is_leaving()
                || machine.address != Address::Published
                || (machine.is_behind() && !self.view.abort)
        };
        orphan || self.surplus(group) != 0 || self.of(group).any(machine)
    }

    fn step(&self, machine: &Machine, work: Work) -> Decision {
        Decision::Do(Step { slot: machine.slot.clone(), group: machine.group, work })
    }

    /// What is left of machines that are gone, and of members whose machine is.
    fn tidy(&self, members: &[Member]) -> Option<Decision> {
        if let Some(member) = members.iter().find(|member| machine_of(self.view, member).is_none()) {
            let what = format!("etcd has a member {} that belongs to no machine of this cluster", member.id);
            return Some(Decision::blocked(what, format!("on a control-plane node:  etcdctl member remove {}", member.id)));
        }
        for machine in self.selected().flat_map(|group| self.of(group)) {
            let member = member_of(members, machine);
            match (machine.stage, member) {
                (Stage::Lost, Some(member)) => return Some(self.remove(members, machine, member)),
                (Stage::Lost, None) => return Some(self.step(machine, Work::Clear)),
                _ if self.view.has_etcd_apart() => {}
                // Its member was removed: its API server stores nothing any more.
                (Stage::Joined, None) if machine.is_leaving() || machine.is_dead(self.view.now) || was_leaving(machine) => {
                    return Some(self.headless(machine));
                }
                (Stage::Joined, None) => {
                    return Some(Decision::blocked(
                        format!("control-plane node {} has no member in etcd", machine.slot),
                        format!("terminate {}, then run the same command again", machine.instance),
                    ));
                }
                _ => {}
            }
        }
        None
    }

    /// A control plane without a member, which may have been dead while that was removed, and have come back since.
    fn headless(&self, machine: &Machine) -> Decision {
        let until = machine.since + PATIENCE;
        match machine {
            Machine { address: Address::Published, .. } => self.step(machine, Work::Withdraw),
            _ if machine.drained || machine.is_dead(self.view.now) => self.step(machine, Work::Terminate),
            _ if !machine.is_ready() && self.view.now < until => {
                Decision::Wait { what: format!("{} to be Ready, or dead", machine.slot), until }
            }
            Machine { cordon: Cordon::No, .. } if machine.is_ready() => self.step(machine, Work::Cordon),
            _ if machine.is_ready() => nodes::drain(self.view, machine),
            _ => Decision::blocked(
                format!("control-plane node {} has no member in etcd, and is unreachable", machine.slot),
                format!("terminate {}, then run the same command again", machine.instance),
            ),
        }
    }

    /// A machine that an earlier run, or an earlier step, has made.
    fn join(&self, members: &[Member]) -> Option<Decision> {
        let mut made = self.selected().flat_map(|group| self.of(group)).filter(|machine| machine.stage == Stage::Created);
        let machine = made.next()?;
        let member = member_of(members, machine);
        if machine.is_behind() || (self.view.abort && self.surplus(machine.group) > 0) {
            return Some(match member {
                Some(member) => self.remove(members, machine, member),
                None => self.step(machine, Work::Clear),
            });
        }
        // etcd takes no new member while another one is unhealthy, so the dead one leaves first.
        let is_replaced = |other: &Machine| other.is_behind() && other.is_dead(self.view.now);
        if self.view.launches_first
            && member.is_none()
            && self.surplus(machine.group) > 0
            && self.of(machine.group).any(is_replaced)
        {
            return None;
        }
        if let Some(learner) = members.iter().find(|other| other.learner && Some(*other) != member) {
            return Some(gate::wait_for_learner(self.view, learner));
        }
        let quorum = Quorum::of(members);
        let added = usize::from(member.is_none_or(|member| member.learner));
        let after = Quorum { voters: quorum.voters + added, healthy: quorum.healthy + added };
        if !(self.view.has_etcd_apart() || quorum.is_kept() && after.is_kept()) {
            return Some(
                gate::others_are_healthy(self.view, members, None).unwrap_or_else(|| no_quorum(machine, quorum, "joins")),
            );
        }
        Some(self.step(machine, Work::Join))
    }

    /// Machines that stay get back what a roll took from them.
    fn restore(&self, members: &[Member]) -> Option<Decision> {
        for group in self.selected() {
            let surplus = self.surplus(group);
            let target = self.target(members, group).filter(|machine| surplus > 0 || (machine.is_behind() && !self.view.abort));
            for machine in self.of(group).filter(|machine| machine.stage == Stage::Joined) {
                if target.is_some_and(|target| target.slot == machine.slot) {
                    continue;
                }
                if machine.cordon == Cordon::Ours {
                    return Some(self.step(machine, Work::Uncordon));
                }
                if machine.address != Address::Published && machine.is_ready() {
                    return Some(self.step(machine, Work::Publish));
                }
            }
        }
        None
    }

    fn replace(&self, members: &[Member]) -> Decision {
        for number in self.selected() {
            let Some(group) = self.view.groups.get(number) else { continue };
            let surplus = self.surplus(number);
            let target = self.target(members, number);
            if surplus > 0
                && let Some(target) = target
            {
                return gate::others_are_healthy(self.view, members, Some(target)).unwrap_or_else(|| self.leave(members, target));
            }
            if surplus < 0 {
                return gate::others_are_healthy(self.view, members, None).unwrap_or_else(|| self.create(number, group, None));
            }
            let Some(target) = target.filter(|machine| machine.is_behind() && !self.view.abort) else { continue };
            if let Some(wait) = gate::others_are_healthy(self.view, members, Some(target)) {
                return wait;
            }
            let first =
                group.max_surge > 0 && group.refused.is_none() && (self.view.launches_first || !target.is_dead(self.view.now));
            if !first {
                return self.leave(members, target);
            }
            if self.view.snapshot.as_deref() != Some(&target.instance) {
                return self.step(target, Work::Snapshot);
            }
            return self.create(number, group, Some(target));
        }
        // Nothing can be done now, but a node may still have to be published.
        let late = self.planes.iter().find(|machine| machine.address != Address::Published);
        match late {
            Some(machine) => gate::node_is_ready(self.view, machine, PATIENCE).unwrap_or(Decision::Done),
            None => Decision::Done,
        }
    }

    /// Which machine of a group goes next: one that has begun to go, then one that is dead, out of the fullest zone, the leader last.
    fn target(&self, members: &[Member], group: usize) -> Option<&'a Machine> {
        let surplus = self.surplus(group) > 0;
        let leads = |machine: &Machine| member_of(members, machine).is_some_and(|member| member.leader);
        let in_zone =
            |machine: &Machine| self.of(group).filter(|other| other.is_live() && other.slot.zone == machine.slot.zone).count();
        let of_group = self.of(group).filter(|machine| machine.stage == Stage::Joined);
        of_group.filter(|machine| surplus || machine.is_behind()).min_by_key(|machine| {
            let begun = machine.is_leaving() || (machine.is_behind() && self.view.snapshot.as_deref() == Some(&machine.instance));
            // The one that got furthest comes first among those that have begun.
            (
                !machine.drained,
                self.view.abort && (self.view.is_kept(machine) || machine.is_taken_back),
                !(self.view.abort && machine.is_blamed),
                !begun,
                !machine.is_behind(),
                !machine.is_dead(self.view.now),
                // Zones stay even, also where it is a machine too many that goes.
                std::cmp::Reverse(in_zone(machine)),
                leads(machine),
                &machine.slot,
            )
        })
    }

    fn create(&self, number: usize, group: &Group, instead_of: Option<&Machine>) -> Decision {
        if let Some(why) = &group.refused {
            return Decision::blocked(
                format!("no control-plane node can be launched in {}: {why}", group.name),
                "free capacity for one machine, then run the same command again",
            );
        }
        let zone = instead_of.map(|machine| machine.slot.zone.clone());
        let slot = nodes::free_slot(self.view, number, group, zone);
        Decision::Do(Step { slot, group: number, work: Work::Create })
    }

    /// The next step on the way out of a control plane that works, or that is dead.
    fn leave(&self, members: &[Member], target: &Machine) -> Decision {
        let Some(member) = member_of(members, target) else {
            return match self.planes.iter().any(|other| other.slot != target.slot && other.is_ready()) {
                _ if !self.view.has_etcd_apart() => self.step(target, Work::Terminate),
                true => self.empty(target).unwrap_or_else(|| self.step(target, Work::Terminate)),
                false => Decision::blocked(format!("no API server would be left without {}", target.slot), "set max_surge = 1"),
            };
        };
        let quorum = Quorum::without(members, &member.id);
        if !quorum.is_kept() {
            let why = self.group(target).and_then(|group| group.refused.clone());
            return match why {
                Some(why) => Decision::blocked(
                    format!(
                        "{} cannot be replaced: no new machine can be launched ({why}), and without it etcd has {quorum}",
                        target.slot
                    ),
                    "free capacity for one more machine, then run the same command again",
                ),
                None => no_quorum(target, quorum, "goes"),
            };
        }
        if self.view.snapshot.as_deref() != Some(&target.instance) {
            return self.step(target, Work::Snapshot);
        }
        if member.leader
            && let Some(to) = self.successor(members, target)
        {
            return self.step(target, Work::MoveLeader { to });
        }
        self.empty(target).unwrap_or_else(|| self.remove(members, target, member))
    }

    /// Clients and pods leave a control plane.
    fn empty(&self, target: &Machine) -> Option<Decision> {
        Some(match target.address {
            Address::Published => self.step(target, Work::Withdraw),
            _ if target.is_dead(self.view.now) => return None,
            _ if target.cordon == Cordon::No => self.step(target, Work::Cordon),
            _ if !target.drained => nodes::drain(self.view, target),
            Address::Withdrawn(at) if self.view.now < self.view.forgotten(at) => Decision::Wait {
                what: format!("clients to stop using the address of {}", target.slot),
                until: self.view.forgotten(at),
            },
            _ => return None,
        })
    }

    /// The last look before a member goes.
    fn remove(&self, members: &[Member], machine: &Machine, member: &Member) -> Decision {
        // The others must keep the quorum, and those that there are must have one: they are asked.
        let (before, after) = (Quorum::of(members), Quorum::without(members, &member.id));
        match before.is_kept() && after.is_kept() {
            true => self.step(machine, Work::RemoveMember(member.id.clone())),
            false => gate::others_are_healthy(self.view, members, Some(machine))
                .unwrap_or_else(|| no_quorum(machine, if before.is_kept() { after } else { before }, "goes")),
        }
    }

    /// A healthy voter that takes over; one that stays rather than one that goes next.
    fn successor(&self, members: &[Member], target: &Machine) -> Option<crate::desired::Slot> {
        let able = members.iter().filter(|member| !member.learner && member.healthy == Some(true));
        let machines = able.filter_map(|member| machine_of(self.view, member));
        let others = machines.filter(|machine| machine.slot != target.slot && machine.is_ready());
        others.min_by_key(|machine| (machine.is_behind(), &machine.slot)).map(|machine| machine.slot.clone())
    }
}

/// A record that was lost said so: what a roll had done to it by then is still to be seen.
fn was_leaving(machine: &Machine) -> bool {
    machine.is_behind() && machine.address == Address::None && machine.cordon != Cordon::No
}
