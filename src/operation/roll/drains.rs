//! What a roll tells its drains, and what it does when one of them has returned its machine to service.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::observer::is_selected;
use super::{End, Rollout, run, steps};
use crate::apply::drain::{self, Ending, Terms};
use crate::apply::{Event, Failure, NodeInputs, World, addresses, fleet_of};
use crate::cluster::Amount;
use crate::desired::machines::node_name;
use crate::diagnostic::{Diagnostic, join_names};
use crate::operation::roll::forecast::Drained;
use crate::recipe::Fleet;
use crate::rolling::workloads::Room;
use crate::rolling::{Cordon, Line, Step, View, Work};

/// Gives the view what this run's drains have shown, and gives the drains the Nodes that leave.
pub(crate) fn exchange(rollout: &Rollout, world: &World, view: &mut View) {
    view.groups.iter_mut().for_each(|group| group.goes_alone &= !world.drains.is_proven(&group.name));
    view.machines.iter_mut().for_each(|machine| machine.was_empty = world.drains.was_empty(node_name(&machine.instance)));
    let request = &rollout.request;
    world.drains.set_terms(Terms {
        is_forced: request.force,
        is_abort: request.abort,
        is_repair: request.is_repair || request.dead,
        outdated: Arc::new(list_replaced(rollout, view)),
    });
}

/// The names of the Nodes whose machines this roll replaces.
fn list_replaced(rollout: &Rollout, view: &View) -> BTreeSet<String> {
    if view.refreshes {
        return BTreeSet::new();
    }
    let is_asked = |group: &str| rollout.cluster.group(group).is_some_and(|group| is_selected(rollout, group));
    let due = view.machines.iter().filter(|machine| view.is_due(machine) && is_asked(&machine.slot.group));
    let members = rollout.outline_scaled().into_iter().flat_map(|roll| roll.machines).map(|(instance, _)| instance);
    due.map(|machine| node_name(&machine.instance).to_owned()).chain(members).collect()
}

/// The machines that these steps of a dry run drain, and those of Auto Scaling groups.
pub(crate) fn list_drained(rollout: &Rollout, view: &View, lines: &[Line]) -> Drained {
    let mut drained = Drained::default();
    let instances = BTreeMap::from_iter(view.machines.iter().map(|machine| (&machine.slot, &machine.instance)));
    for step in lines.iter().map(|line| &line.step).filter(|step| matches!(step.work, Work::Drain { .. })) {
        let set = if view.comes_back(step.group) { &mut drained.returning } else { &mut drained.leaving };
        set.extend(instances.get(&step.slot).map(|instance| (*instance).clone()));
    }
    drained.leaving.extend(list_replaced(rollout, view));
    if rollout.request.is_repair || rollout.request.abort { Drained::default() } else { drained }
}

pub(crate) fn announce(rollout: &Rollout, world: &World, view: &View, step: &Step) {
    if matches!(step.work, Work::Drain { .. } | Work::Uncordon) {
        // An Auto Scaling group has no count in the view. Without a surge, the roll has not waited for its successors.
        let group = rollout.cluster.group(&step.slot.group).filter(|group| group.scaling().is_some());
        let lacks_surge =
            group.is_some_and(|group| matches!(group.rolling_update.max_surge, Amount::Count(0) | Amount::Percent(0)));
        world.drains.set_room(step.slot.to_string(), if lacks_surge { Room::AfterTermination } else { view.find_room(step) });
    }
    let dead = view.find_machine(step).filter(|machine| step.work == Work::Terminate && !machine.drained);
    for blocker in dead.iter().flat_map(|machine| &machine.blockers) {
        let (budget, pods) = (&blocker.budget, join_names(&blocker.pods));
        (world.events)(Event::Note(format!("{} is dead, so PodDisruptionBudget {budget} does not keep {pods} there", step.slot)));
    }
}

pub(crate) fn read_fleet(rollout: &Rollout, world: &World, inputs: &NodeInputs) -> Fleet {
    let state = world.record.state();
    fleet_of(&state, inputs, &addresses(&state, &rollout.observed.instances))
}

/// Cordons the surplus machines on which pods have failed. By that record, `--abort` and an update remove them and keep the old ones.
pub(crate) async fn cordon_blamed(rollout: &Rollout, world: &Arc<World>, inputs: &Arc<NodeInputs>, view: &View) {
    let blamed = world.drains.list_blamed();
    for (number, group) in view.groups.iter().enumerate() {
        let machines = || view.machines.iter().filter(|machine| machine.group == number && machine.is_live());
        let surplus = machines().count().saturating_sub(group.count as usize);
        let open = machines().filter(|machine| machine.cordon == Cordon::No && blamed.contains(node_name(&machine.instance)));
        for machine in open.take(surplus) {
            let step = Step { slot: machine.slot.clone(), group: number, work: Work::Cordon };
            // Its taint keeps pods away, also if this fails.
            if let Ok(plan) = steps::plan_of(rollout, &world.record.state(), &rollout.observed, &step) {
                run::tried(world, Arc::clone(inputs), &rollout.observed, &plan).await;
            }
        }
    }
}

/// A roll is done only when the pods of its last machines are Ready.
pub(crate) async fn finish(rollout: &Rollout, world: &World, inputs: &NodeInputs, end: End) -> End {
    if rollout.request.dead {
        return end;
    }
    let ending = if end == End::Done { Ending::Complete } else { Ending::Unfinished };
    match Box::pin(drain::finish(world, read_fleet(rollout, world, inputs), ending)).await {
        Ok(()) => end,
        Err(Failure::Stopped) => End::Stopped,
        Err(Failure::Workload(stop) | Failure::Unchecked(stop)) => End::Blocked(stop),
        Err(other) => End::Blocked(Diagnostic::new(other.to_string()).next("fix that, then run the same command again")),
    }
}
