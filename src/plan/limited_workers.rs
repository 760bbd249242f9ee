//! Workers that a limited update adds or replaces, once the control plane has the version of an unfinished upgrade.
//!
//! They are planned as in any update, and join with that version. No working machine is drained for them.

use std::collections::BTreeSet;

use crate::cluster::{Cluster, Machines, Role};
use crate::desired::{ResourceId, Slot};
use crate::plan::action::{Action, Plan, Work};
use crate::plan::builder::{Builder, Input};
use crate::plan::{Options, planner};
use crate::task::NodeTask;

/// `base` with the numbers of workers that `edited` has.
pub fn with_worker_counts(base: &Cluster, edited: &Cluster) -> Cluster {
    let mut cluster = base.clone();
    for group in cluster.groups.iter_mut().filter(|group| group.role == Role::Node) {
        match (&mut group.machines, edited.group(&group.name).map(|group| &group.machines)) {
            (Machines::Instances { count, .. }, Some(Machines::Instances { count: new, .. })) => *count = *new,
            (Machines::AutoScaling { scaling, .. }, Some(Machines::AutoScaling { scaling: new, .. })) => {
                (scaling.min, scaling.max) = (new.min, new.max);
            }
            (Machines::Hosts(hosts), Some(Machines::Hosts(new))) => hosts.clone_from(new),
            _ => {}
        }
    }
    cluster
}

/// The part of a whole update that brings workers in. `None`: that part cannot stand alone, or a group is to lose machines.
pub(super) fn plan(builder: &Builder<'_>) -> Option<Plan> {
    let Input { cluster, recorded, options, .. } = builder.input;
    let whole = planner::plan(Input { options: Options { limit: None, ..options }, ..builder.input });
    let size = |group: &str| whole.groups.iter().find(|size| size.name == group);
    let shrinks = cluster.groups_of(Role::Node).any(|group| {
        let have = size(&group.name).map_or(0, |size| size.have);
        match (recorded.model.group(&group.name).map(|was| &was.machines), &group.machines) {
            (Some(Machines::Instances { count: was, .. }), Machines::Instances { count, .. }) => count < was && *count < have,
            (Some(Machines::AutoScaling { scaling: was, .. }), Machines::AutoScaling { scaling, .. }) => {
                let asked = options.capacity.filter(|(name, _)| *name == group.name).map(|(_, count)| count);
                (scaling.max < was.max && scaling.max < have) || asked.is_some_and(|count| count < have)
            }
            (Some(Machines::Hosts(was)), Machines::Hosts(hosts)) => was.iter().any(|host| !hosts.contains(host)),
            _ => false,
        }
    });
    // The upgrade itself removes the machines that it has surged beyond a group's count.
    let drained = BTreeSet::from_iter(whole.list_drains().map(|(slot, _)| slot));
    let is_of_worker = |slot: &str| {
        let role = recorded.hosts.get(slot).map(|known| known.role).or_else(|| Slot::role(slot, cluster));
        role == Some(Role::Node) && !drained.contains(slot)
    };
    let actions = whole.select_actions(|action| match (&action.resource, &action.work) {
        (ResourceId::ScalingGroup(_) | ResourceId::LaunchTemplate(_), _) => !is_waiting_for_drain(action, &drained),
        (_, Work::Node { task: NodeTask::BootstrapData, .. }) => true,
        (_, Work::Node { task: NodeTask::Prepare | NodeTask::JoinWorker | NodeTask::Forget, slot, .. }) => is_of_worker(slot),
        (ResourceId::Instance(slot), Work::Calls(_)) => is_of_worker(slot),
        _ => false,
    });
    let part = Plan { actions, ..whole };
    (!shrinks && part.check().is_empty()).then_some(part)
}

fn is_waiting_for_drain(action: &Action, drained: &BTreeSet<&str>) -> bool {
    !drained.is_empty() && action.changes().next().is_none()
}
