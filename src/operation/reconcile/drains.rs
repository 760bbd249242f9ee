//! The machines that the stages of `reconcile` drain, as far as a dry run can know them.

use std::collections::BTreeSet;

use super::{Drain, ReconcilePlan, has_surplus};
use crate::cluster::policy::policy;
use crate::cluster::{Role, UpgradeBy};
use crate::desired::Slot;
use crate::operation::forecast::Drained;
use crate::operation::update::list_removed;
use crate::operation::{Prepared, UpgradeRequest};
use crate::rolling::scaled::Pace;
use crate::rolling::{Time, Work, estimate_upgrade};

/// The drains of the update, by group.
pub(super) fn add_removals(plan: &mut ReconcilePlan) {
    for (slot, action) in plan.update.plan.list_drains() {
        let group = Slot::read(slot, plan.update.cluster.region()).map(|slot| slot.group).unwrap_or_default();
        if plan.drains.iter().all(|drain| drain.group != group) {
            let reasons = BTreeSet::new();
            plan.drains.push(Drain {
                group: group.clone(),
                machines: 0,
                is_replaced: false,
                is_removed: true,
                times: 1,
                reasons,
            });
        }
        for drain in plan.drains.iter_mut().filter(|drain| drain.group == group) {
            drain.machines += 1;
            drain.reasons.insert(action.reasons.first().cloned().unwrap_or_else(|| "the spec does not call for them".into()));
        }
        plan.seconds += Work::Drain { within: Time::MAX, force: false }.usual();
    }
}

pub(super) fn list_drained(plan: &ReconcilePlan) -> Drained {
    let Prepared { state, observed, plan: update, .. } = &plan.update;
    let mut drained = Drained { leaving: list_removed(&plan.update), ..Drained::default() };
    let recorded =
        state.nodes.iter().filter_map(|(slot, node)| Some((Slot::read(slot, &state.region)?.group, slot, &node.instance)));
    // A member of an Auto Scaling group goes by its id.
    let members = observed
        .scaling_groups
        .iter()
        .flat_map(|seen| seen.members.iter().map(|one| (seen.instance_group().into(), &one.id, &one.id)));
    let behind = BTreeSet::from_iter(update.behind.iter().map(|behind| &behind.slot));
    for (group, slot, instance) in recorded.chain(members) {
        let Some(drain) = plan.drains.iter().find(|drain| drain.group == group && !drain.is_removed) else { continue };
        if behind.contains(slot) || !plan.hops.is_empty() {
            let set = if drain.is_replaced { &mut drained.leaving } else { &mut drained.returning };
            set.insert(instance.clone());
        }
    }
    drained
}

/// Groups of workers roll beside each other, after all others.
pub(super) fn add_drains(upgrade: &UpgradeRequest, plan: &mut ReconcilePlan) {
    let (update, mut of_workers) = (&plan.update.plan, 0);
    for group in plan.update.cluster.groups.iter().filter(|group| group.role.has_kubelet()) {
        // A blocked update has counted nothing.
        let size = update.groups.iter().find(|size| size.name == group.name);
        let (want, mut outdated) = size.map_or((group.slot_count(), 0), |size| (size.want, size.behind));
        let behind = update.behind.iter().filter(|behind| behind.group == group.name);
        let mut reasons = BTreeSet::from_iter(behind.flat_map(|behind| behind.reasons.clone()));
        reasons.extend(plan.hops.last().map(|to| format!("Kubernetes {to}")));
        // The update has compared the old node with the file, but only etcd can tell whether that node stays.
        if group.role.serves_api() && has_surplus(&plan.update) && plan.update.new_revision && outdated == 0 {
            outdated = 1;
            reasons.insert("the new node of the interrupted roll, if it stays and differs from the file".into());
        }
        let by_new_machines = upgrade.replaced.contains(&group.name) || group.rolling_update.upgrade == UpgradeBy::Replace;
        let (rolled, hops) = if by_new_machines && !plan.hops.is_empty() { (want, 0) } else { (outdated, plan.hops.len()) };
        let pace = Pace::new(want, &group.rolling_update);
        let hop = estimate_upgrade(group.role.serves_api(), policy(upgrade.to).restarts_once)
            + Work::Drain { within: Time::MAX, force: false }.usual();
        let seconds =
            pace.estimate_seconds(rolled as usize) + hop * hops as Time * Time::from(want.div_ceil(pace.max_unavailable.max(1)));
        if group.role == Role::Node {
            of_workers = seconds.max(of_workers)
        } else {
            plan.seconds += seconds
        }
        let (machines, times) = (if hops > 0 { want } else { rolled.max(outdated) }, hops + usize::from(rolled > 0));
        if machines > 0 {
            plan.drains.push(Drain {
                group: group.name.clone(),
                machines,
                is_replaced: rolled > 0 && !update.on_hosts,
                is_removed: false,
                times,
                reasons,
            });
        }
    }
    plan.seconds += of_workers;
}
