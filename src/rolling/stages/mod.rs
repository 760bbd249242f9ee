//! The order of `reconcile`, as one pure function: [`next_stage`] decides from a [`Situation`] and the stages that this run has passed.
//!
//! The run reads the situation again after each stage. The dry run is the [`outline()`]: the same function, asked against a cluster in
//! which everything goes well.

mod outline;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::cluster::{KubernetesVersion, Role};
pub use outline::{Eviction, Fate, Outline, outline};

/// One minor or one patch of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    pub from: KubernetesVersion,
    pub to: KubernetesVersion,
    /// An earlier run has registered its version.
    pub is_begun: bool,
}

impl Hop {
    pub fn is_downgrade(&self) -> bool {
        self.to < self.from
    }
}

/// What stands between a cluster and its file.
#[derive(Clone, Debug, Default)]
pub struct Situation {
    pub is_on_hosts: bool,
    /// Apart from its version, the file differs from the stored spec.
    pub has_new_spec: bool,
    /// The last update has finished, and the file asks for no other.
    pub is_applied: bool,
    /// An update would change resources or machines.
    pub has_actions: bool,
    /// No update is possible until the unfinished upgrade or roll has ended.
    pub is_blocked: bool,
    /// The cluster has an IAM role that the file does not call for. An update can delete it only once no machine has it.
    pub has_unwanted_role: bool,
    pub is_upgrading: bool,
    /// The groups that the unfinished upgrade replaces, although the spec upgrades them in place.
    pub replaced_by_upgrade: BTreeSet<String>,
    pub hops: Vec<Hop>,
    pub unfinished_roll: Option<UnfinishedRoll>,
    /// Those with a kubelet.
    pub groups: Vec<Group>,
    pub machines: Vec<Machine>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnfinishedRoll {
    /// Of the machines that need an update.
    Outdated,
    /// `rolling-update --all`
    All,
    /// `rolling-update --patch`
    Patch,
    /// `delete instance`, or a repair.
    Instance(String),
}

#[derive(Clone, Debug)]
pub struct Group {
    pub name: String,
    pub role: Role,
    /// The spec has upgrades replace its machines.
    pub is_upgraded_by_replacement: bool,
    /// How many machines it has after the update.
    pub size: u32,
}

#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub group: String,
    /// Empty for one that does not exist yet.
    pub instance: String,
    /// `None`: it is not known, so every hop counts it.
    pub kubernetes: Option<KubernetesVersion>,
    /// Why it needs a rolling update.
    pub outdated: Vec<String>,
    /// Why it leaves without a successor.
    pub surplus: Option<String>,
}

/// A run passes each at most once, and in this order. So it ends, whatever the cluster does meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::EnumIter)]
pub enum Stage {
    /// An interrupted roll has left an extra control-plane node, and no update is possible beside it.
    SettleControlPlane,
    Update,
    FinishUpgrade,
    /// The update that the unfinished upgrade has blocked.
    UpdateAfterUpgrade,
    FinishRoll,
    /// A machine that is upgraded in place must have the runtime of its group by then.
    RollBeforeUpgrade,
    Upgrade,
    Roll,
    /// It deletes what only the old machines have used.
    CleanUp,
}

/// The command that a stage runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    Update,
    /// With the groups that it replaces whatever the spec says.
    Upgrade(BTreeSet<String>),
    /// Of these groups; of all if there are none.
    Roll(Vec<String>),
    AbortRoll,
    DeleteInstance(String),
}

impl Task {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Update => "update",
            Self::Upgrade(_) => "upgrade",
            Self::Roll(_) | Self::AbortRoll | Self::DeleteInstance(_) => "rolling-update",
        }
    }
}

/// `None`: this run has nothing more to do.
pub fn next_stage(now: &Situation, passed: &[Stage]) -> Option<(Stage, Task)> {
    let mut later = <Stage as strum::IntoEnumIterator>::iter().filter(|stage| passed.last() < Some(stage));
    later.find_map(|stage| Some((stage, now.choose_task(stage, passed)?)))
}

impl Situation {
    fn choose_task(&self, stage: Stage, passed: &[Stage]) -> Option<Task> {
        let can_update = (self.has_actions || !self.is_applied) && !(self.is_blocked && self.is_upgrading);
        match stage {
            Stage::SettleControlPlane if self.has_extra_control_plane() => Some(Task::AbortRoll),
            Stage::Update if can_update && self.updates_first() => Some(Task::Update),
            Stage::FinishUpgrade if self.is_upgrading => Some(Task::Upgrade(self.replaced_by_upgrade.clone())),
            Stage::UpdateAfterUpgrade if can_update && self.has_new_spec && passed.contains(&Stage::FinishUpgrade) => {
                Some(Task::Update)
            }
            Stage::FinishRoll => Some(match self.unfinished_roll.as_ref()? {
                UnfinishedRoll::Instance(instance) => Task::DeleteInstance(instance.clone()),
                // The rest of a patch waits for its own schedule, and that of a roll for the new version.
                UnfinishedRoll::Patch => Task::AbortRoll,
                UnfinishedRoll::Outdated if !self.hops.is_empty() => Task::AbortRoll,
                UnfinishedRoll::Outdated | UnfinishedRoll::All => Task::Roll(vec![]),
            }),
            Stage::RollBeforeUpgrade if !self.hops.is_empty() => {
                let in_place = self.list_outdated_groups().filter(|group| self.is_on_hosts || group.role != Role::Node);
                let groups = Vec::from_iter(in_place.map(|group| group.name.clone()));
                (!groups.is_empty()).then_some(Task::Roll(groups))
            }
            Stage::Upgrade if !self.hops.is_empty() => Some(Task::Upgrade(self.list_replaced_by_upgrade())),
            Stage::Roll if self.list_outdated_groups().next().is_some() => Some(Task::Roll(vec![])),
            Stage::CleanUp if can_update && passed.iter().any(|stage| *stage != Stage::Update || self.has_unwanted_role) => {
                Some(Task::Update)
            }
            _ => None,
        }
    }

    pub fn has_extra_control_plane(&self) -> bool {
        self.is_blocked && !self.is_upgrading
    }

    /// A changed file comes first, since it may fix what stopped the last run. Otherwise the unfinished operation does, because an
    /// update would take its new machines for surplus. But an upgrade in place cannot continue while a worker is missing.
    fn updates_first(&self) -> bool {
        if self.is_upgrading {
            self.has_new_spec || (self.has_actions && self.replaced_by_upgrade.is_empty())
        } else {
            !self.is_applied || self.unfinished_roll.is_none()
        }
    }

    fn list_outdated_groups(&self) -> impl Iterator<Item = &Group> {
        let outdated = self.machines.iter().filter(|machine| !machine.outdated.is_empty());
        let names = BTreeSet::from_iter(outdated.map(|machine| &machine.group));
        self.groups.iter().filter(move |group| names.contains(&group.name))
    }

    /// Workers that need new instances anyway get the new version with them, so they are drained once.
    pub fn list_replaced_by_upgrade(&self) -> BTreeSet<String> {
        if self.is_upgrading {
            return self.replaced_by_upgrade.clone();
        }
        let is_in_place = |group: &&Group| !self.is_on_hosts && group.role == Role::Node && !group.is_upgraded_by_replacement;
        self.list_outdated_groups().filter(is_in_place).map(|group| group.name.clone()).collect()
    }
}
