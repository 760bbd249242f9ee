//! What a roll decides about its drains: which machine goes alone, which is checked first, and when its pods have room.

use crate::rolling::workloads::Room;
use crate::rolling::{Cordon, Machine, Stage, Step, View, Work};

impl View {
    /// The machine that has to finish before this step may take another one out of service.
    pub(super) fn find_first_in_progress(&self, step: &Step) -> Option<&Machine> {
        let goes_alone = |group: usize| self.groups.get(group).is_some_and(|group| group.goes_alone);
        let is_alive = self.find_machine(step).is_some_and(|machine| machine.is_ready() && !machine.was_empty);
        if !(matches!(step.work, Work::Cordon | Work::Drain { .. }) && is_alive && goes_alone(step.group)) {
            return None;
        }
        let moves_pods = |machine: &&Machine| {
            let is_out = machine.cordon == Cordon::Ours && machine.stage == Stage::Joined;
            (is_out && !machine.is_dead(self.now)) || matches!(machine.work, Some(Work::Cordon | Work::Drain { .. }))
        };
        // A machine without workloads proves nothing, and can harm none.
        let others =
            self.machines.iter().filter(|machine| machine.slot != step.slot && goes_alone(machine.group) && !machine.was_empty);
        others.filter(moves_pods).max_by_key(|machine| machine.work.is_some())
    }

    pub fn find_machine(&self, step: &Step) -> Option<&Machine> {
        self.machines.iter().find(|machine| machine.slot == step.slot)
    }

    /// Whether the machines of a group are changed in place.
    pub fn comes_back(&self, group: usize) -> bool {
        self.refreshes || (self.to.is_some() && self.groups.get(group).is_some_and(|group| !group.replace))
    }

    /// When the pods of the machine of this step are sure to have room.
    pub fn find_room(&self, step: &Step) -> Room {
        let Some(group) = self.groups.get(step.group) else { return Room::Now };
        if self.comes_back(step.group) {
            return Room::AfterUncordon;
        }
        let stays = |machine: &&Machine| {
            let is_going =
                machine.is_leaving() || matches!(machine.work, Some(Work::Cordon | Work::Drain { .. } | Work::Terminate));
            machine.group == step.group && machine.slot != step.slot && machine.is_live() && !is_going
        };
        if self.machines.iter().filter(stays).count() >= group.count as usize { Room::Now } else { Room::AfterTermination }
    }

    /// Whether the scripts of `before-drain` come before this step. A dead machine may be what keeps them from passing.
    pub fn is_checked(&self, step: &Step) -> bool {
        let Some(machine) = self.find_machine(step) else { return false };
        let takes_out = match step.work {
            Work::Withdraw | Work::Cordon => true,
            Work::Drain { force, .. } => !force && machine.cordon != Cordon::Ours,
            _ => false,
        };
        takes_out && machine.is_ready() && self.groups.get(step.group).is_some_and(|group| group.has_checks)
    }
}
