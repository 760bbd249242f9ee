//! What `reconcile` will do if all goes well: its stages, and the machines that each of them drains.

use super::{Machine, Situation, Stage, Task, UnfinishedRoll, next_stage};
use crate::cluster::Role;
use crate::rolling::scaled::is_replaced_at_hop;

/// What becomes of a drained machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It leaves without a successor.
    Removed,
    /// A roll replaces it.
    Replaced,
    /// A roll changes the host in place.
    Refreshed,
    ReplacedByUpgrade,
    UpgradedInPlace,
}

impl Fate {
    pub fn terminates(self) -> bool {
        !matches!(self, Self::Refreshed | Self::UpgradedInPlace)
    }
}

/// One drain of one machine.
#[derive(Clone, Debug)]
pub struct Eviction {
    /// A successor has the number of the machine that it replaces.
    pub number: usize,
    /// As it is before the drain.
    pub machine: Machine,
    pub fate: Fate,
    pub reasons: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Outline {
    pub tasks: Vec<Task>,
    pub evictions: Vec<Eviction>,
}

/// The rest of a run that has passed these stages.
pub fn outline(now: &Situation, passed: &[Stage]) -> Outline {
    let (mut run, mut passed) = (Simulation { now: now.clone(), outline: Outline::default() }, passed.to_vec());
    while let Some((stage, task)) = next_stage(&run.now, &passed) {
        run.carry_out(&task);
        passed.push(stage);
        run.outline.tasks.push(task);
    }
    run.outline
}

struct Simulation {
    now: Situation,
    outline: Outline,
}

impl Simulation {
    fn carry_out(&mut self, task: &Task) {
        match task {
            Task::Update => self.update(),
            Task::Upgrade(replaced) => self.upgrade(|group| replaced.contains(group)),
            Task::Roll(groups) => self.roll(|machine| groups.is_empty() || groups.contains(&machine.group)),
            Task::DeleteInstance(instance) => self.roll(|machine| machine.instance == *instance),
            Task::AbortRoll => self.abort_roll(),
        }
        let is_current = self.now.machines.iter().all(|machine| machine.outdated.is_empty());
        if is_current && self.now.has_unwanted_role && self.outline.evictions.iter().any(|eviction| eviction.fate.terminates()) {
            self.now.has_actions = true;
        }
    }

    fn update(&mut self) {
        self.remove_surplus();
        for group in &self.now.groups {
            let present = self.now.machines.iter().filter(|machine| machine.group == group.name).count();
            // During an upgrade, new workers join with its version.
            let kubernetes = self.now.hops.first().filter(|hop| hop.is_begun).map(|hop| hop.to);
            let new = Machine { group: group.name.clone(), kubernetes, ..Machine::default() };
            self.now.machines.extend(std::iter::repeat_n(new, (group.size as usize).saturating_sub(present)));
        }
        (self.now.has_new_spec, self.now.is_applied, self.now.has_actions) = (false, !self.now.is_upgrading, false);
    }

    fn upgrade(&mut self, is_replaced_now: impl Fn(&String) -> bool) {
        let hops = std::mem::take(&mut self.now.hops);
        let replaced = self.now.groups.iter().filter(|group| group.is_upgraded_by_replacement || is_replaced_now(&group.name));
        let replaced = Vec::from_iter(replaced.map(|group| group.name.clone()));
        for (place, hop) in hops.iter().enumerate() {
            let next = hops.get(place + 1).map(|next| next.to);
            for (number, machine) in self.now.machines.iter_mut().enumerate().filter(|(_, machine)| !machine.group.is_empty()) {
                let (fate, is_due) = if replaced.contains(&machine.group) {
                    (Fate::ReplacedByUpgrade, is_replaced_at_hop(machine.kubernetes.or(Some(hop.from)), hop.to, next))
                } else {
                    (Fate::UpgradedInPlace, machine.kubernetes != Some(hop.to))
                };
                if !is_due {
                    continue;
                }
                let mut eviction = Eviction { number, machine: machine.clone(), fate, reasons: vec![] };
                eviction.reasons.extend(hops.last().map(|last| format!("Kubernetes {}", last.to)));
                if fate == Fate::ReplacedByUpgrade {
                    eviction.reasons.append(&mut machine.outdated);
                    machine.instance.clear();
                }
                machine.kubernetes = Some(hop.to);
                self.outline.evictions.push(eviction);
            }
        }
        (self.now.is_upgrading, self.now.is_blocked, self.now.is_applied) = (false, false, !self.now.has_new_spec);
        self.now.replaced_by_upgrade.clear();
    }

    fn roll(&mut self, is_selected: impl Fn(&Machine) -> bool) {
        if self.now.unfinished_roll.take().is_some_and(|roll| !matches!(roll, UnfinishedRoll::Instance(_))) {
            self.remove_surplus();
        }
        let fate = if self.now.is_on_hosts { Fate::Refreshed } else { Fate::Replaced };
        for (number, machine) in self.now.machines.iter_mut().enumerate() {
            if is_selected(machine) && !machine.outdated.is_empty() {
                let before = machine.clone();
                self.outline.evictions.push(Eviction {
                    number,
                    machine: before,
                    fate,
                    reasons: std::mem::take(&mut machine.outdated),
                });
                if fate == Fate::Replaced {
                    machine.instance.clear();
                }
            }
        }
    }

    fn abort_roll(&mut self) {
        if !self.now.has_extra_control_plane() {
            self.now.unfinished_roll = None;
            return self.remove_surplus();
        }
        self.now.is_blocked = false;
        // Only etcd can tell whether the old node or the new one leaves.
        let Some(group) = self.now.groups.iter().find(|group| group.role == Role::ControlPlane) else { return };
        self.outline.evictions.push(Eviction {
            number: usize::MAX,
            machine: Machine { group: group.name.clone(), ..Machine::default() },
            fate: Fate::Removed,
            reasons: vec!["the old or the new node of the interrupted roll".into()],
        });
    }

    fn remove_surplus(&mut self) {
        for (number, machine) in self.now.machines.iter_mut().enumerate() {
            if let Some(reason) = machine.surplus.clone() {
                // It keeps its place without a group, so that the others keep their numbers.
                let machine = std::mem::take(machine);
                self.outline.evictions.push(Eviction { number, machine, fate: Fate::Removed, reasons: vec![reason] });
            }
        }
    }
}
