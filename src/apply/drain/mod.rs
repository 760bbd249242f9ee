//! Carries out the rule of [`crate::rolling::workloads`]. Every task that evicts pods comes through here, whichever command has planned it.

mod answers;
mod api;
pub mod checks;
mod driver;
mod edit_log;
mod ledger;
mod listings;
mod survey;

use std::sync::Arc;

pub use ledger::{Drains, Terms};

use super::task::{TaskEnd, record, run_watched};
use super::work::Shared;
use super::{Failure, World};
use crate::bootstrap::NodeError;
use crate::cluster::DrainEnd;
use crate::diagnostic::Diagnostic;
use crate::inspect::workloads as parse;
use crate::recipe::Fleet;
use crate::recorded::NodePhase;
use crate::rolling::workloads::{Goal, Mark, Request, Room, Then, WAIT, lift_marks};
use crate::task::NodeTask;
use answers::Tick;
use api::{Age, Api, Unanswered, want};
use driver::Driver;

/// Runs `Evict`, `DeletePods` or `Drain`.
pub(super) async fn drain(shared: &Shared, task: NodeTask, slot: &str, fleet: &Arc<Fleet>) -> Result<TaskEnd, Failure> {
    let world = &*shared.world;
    let Some(request) = world.drains.build_request(world, fleet, slot) else {
        return run_watched(shared, task, slot, Arc::clone(fleet)).await;
    };
    if !request.is_abort && world.drains.settles_others() {
        let settled = settle_receipts(world, fleet, |node| node != request.node).await;
        if let Err(Failure::Workload(_)) = settled {
            uncordon(shared, slot, fleet).await?;
        }
        settled?;
    }
    // An earlier receipt may have proven the group.
    let request = world.drains.build_request(world, fleet, slot).unwrap_or(request);
    let forces =
        fleet.cluster.group(&request.group).is_some_and(|group| group.rolling_update.on_drain_timeout == DrainEnd::Force);
    let mut evicting = if task == NodeTask::Drain { NodeTask::Evict } else { task };
    loop {
        let goal = if evicting == NodeTask::DeletePods { Goal::Delete } else { Goal::Evict };
        match empty(shared, evicting, slot, fleet, Request { goal, ..request.clone() }).await? {
            Some(TaskEnd::Failed(error)) if task == NodeTask::Drain && goal == Goal::Evict && forces && error.is_overdue() => {
                evicting = NodeTask::DeletePods;
            }
            // `Drain` deletes the Node, so it comes after the last moment at which the machine can return.
            Some(TaskEnd::Done) if task == NodeTask::Drain => break,
            Some(end) => return Ok(end),
            None => break,
        }
    }
    run_watched(shared, task, slot, Arc::clone(fleet)).await
}

/// `None`: nothing on the Node needs the rule, and nothing was evicted.
async fn empty(
    shared: &Shared,
    task: NodeTask,
    slot: &str,
    fleet: &Arc<Fleet>,
    request: Request,
) -> Result<Option<TaskEnd>, Failure> {
    let world = &*shared.world;
    let mut driver = Driver::new(world, Arc::clone(fleet), slot, request);
    loop {
        match driver.advance().await? {
            Then::Unguarded => {
                world.drains.note_empty(&driver.request.node);
                return Ok(None);
            }
            Then::Empty => {
                let begun = world.clock.now();
                match run_watched(shared, task, slot, Arc::clone(fleet)).await? {
                    TaskEnd::Done => driver.note_emptied(begun),
                    end => return Ok(Some(end)),
                }
            }
            Then::Uncordon => {
                world.drains.halt();
                uncordon(shared, slot, fleet).await?;
            }
            Then::Done { has_proven } => {
                if has_proven {
                    world.drains.note_proven(&driver.request);
                }
                return Ok(Some(TaskEnd::Done));
            }
            Then::Overdue(why) => {
                return Ok(Some(TaskEnd::Failed(Box::new(NodeError::overdue(slot, why, driver.request.drain_timeout)))));
            }
            Then::Stop { why, has_recovered, blamed } => {
                world.drains.note_blamed(blamed);
                return Err(explain_stop(&format!("{slot} is back in service, because {why}"), has_recovered));
            }
            Then::Look | Then::Wait { .. } => {}
        }
    }
}

/// The Node still exists, so the machine is no longer leaving, whatever an update has recorded.
async fn uncordon(shared: &Shared, slot: &str, fleet: &Arc<Fleet>) -> Result<(), Failure> {
    match run_watched(shared, NodeTask::Uncordon, slot, Arc::clone(fleet)).await? {
        TaskEnd::Done => {}
        TaskEnd::Failed(error) | TaskEnd::Lost(error) => return Err(Failure::Node(error)),
        TaskEnd::Untouched => return Err(Failure::Stopped),
    }
    let slot = slot.to_owned();
    record(&shared.world, move |state| {
        if let Some(node) = state.nodes.get_mut(&slot) {
            (node.phase, node.cordoned) = (NodePhase::Joined, false);
        }
    })
    .await
}

fn explain_stop(what: &str, has_recovered: bool) -> Failure {
    let now = if has_recovered { "All workloads have their pods again" } else { "That has not recovered yet" };
    let next = format!("fix that, then run the same command again; the annotation {WAIT}=false exempts a workload");
    Failure::Workload(Diagnostic::new(format!("{}. {now}", what.trim_end_matches('.'))).next(next))
}

/// After the uncordon of a machine that was changed in place. Until this returns, the machine counts as out of service.
pub(super) async fn settle_machine(world: &World, slot: &str, fleet: &Arc<Fleet>) -> Result<(), Failure> {
    match world.drains.build_request(world, fleet, slot) {
        Some(request) if request.room == Room::AfterUncordon && !request.is_abort => {
            settle(world, fleet, slot, request, None).await
        }
        _ => Ok(()),
    }
}

/// With `wanted_since`, it is enough that another drain has settled the receipt after that.
async fn settle(
    world: &World,
    fleet: &Arc<Fleet>,
    name: &str,
    request: Request,
    wanted_since: Option<Tick>,
) -> Result<(), Failure> {
    let mut settled = world.drains.settling(&request.node).lock_owned().await;
    if wanted_since.is_some_and(|since| *settled > since) {
        return Ok(());
    }
    let mut driver = Driver::new(world, Arc::clone(fleet), name, Request { goal: Goal::Settle, ..request });
    match driver.advance().await? {
        Then::Stop { why, has_recovered, .. } => {
            world.drains.halt();
            return Err(explain_stop(&format!("after the drain of {name}, {why}"), has_recovered));
        }
        Then::Done { has_proven: true } => world.drains.note_proven(&driver.request),
        _ => {}
    }
    *settled = world.drains.answers.take_tick();
    Ok(())
}

/// Waits for the workloads of machines that are terminated or back in service. If the receipts cannot be read, no drain can begin either.
async fn settle_receipts(world: &World, fleet: &Arc<Fleet>, is_meant: impl Fn(&str) -> bool) -> Result<(), Failure> {
    let (mut api, begun) = (Api::new(world, Arc::clone(fleet)), world.drains.answers.take_tick());
    if let Err(Unanswered { why, .. }) = api.load(vec![want(parse::get_receipts(), Age::Fresh)]).await {
        tracing::debug!("the receipts of drains cannot be read: {why}");
    }
    for (node, receipt) in api.copy(&parse::get_receipts()) {
        if let Some(request) = world.drains.build_settlement(fleet, &node, &receipt.group).filter(|_| is_meant(&node)) {
            settle(world, fleet, &node, request, Some(begun)).await?;
        }
    }
    Ok(())
}

/// How a command that drains has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Complete,
    Unfinished,
}

/// The end of a roll. A complete one waits for the last receipts.
pub async fn finish(world: &World, fleet: Fleet, ending: Ending) -> Result<(), Failure> {
    let (fleet, waits) = (Arc::new(fleet), ending == Ending::Complete && world.drains.settles_at_end());
    let settled = if waits { settle_receipts(world, &fleet, |_| true).await } else { Ok(()) };
    tidy_up(world, &fleet, ending).await;
    settled
}

/// Removes the marks from the Nodes. After a failure, the successor keeps its taint and the old machine its annotation, for `--abort`.
/// cluster-autoscaler has to keep both: it would lower the group's capacity, and the next run would drain the old machine without a successor.
pub async fn tidy_up(world: &World, fleet: &Arc<Fleet>, ending: Ending) {
    let is_complete = ending == Ending::Complete;
    let marks: &[Mark] = if is_complete { &Mark::ALL } else { &[Mark::Outdated] };
    if (is_complete || world.drains.has_edited())
        && let Err(Unanswered { why, .. }) = remove_traces(world, fleet, marks, is_complete).await
        && world.drains.has_edited()
    {
        let note = format!("warning: the cluster could not be checked after the last drain, and Nodes may keep a taint: {why}");
        (world.events)(super::Event::Note(note));
    }
}

async fn remove_traces(world: &World, fleet: &Arc<Fleet>, marks: &[Mark], is_complete: bool) -> Result<(), Unanswered> {
    let mut api = Api::new(world, Arc::clone(fleet));
    api.load(vec![want(parse::list_nodes(), Age::Fresh), want(parse::get_receipts(), Age::Fresh)]).await?;
    let mut edits = lift_marks(marks, api.get_all(&parse::list_nodes()));
    if is_complete {
        for (node, receipt) in api.copy(&parse::get_receipts()) {
            // What a drain without the rule has passed over is no longer owed.
            if receipt.is_paid || world.drains.forgives(fleet, &receipt.group) {
                edits.extend(receipt.close(&node));
            } else {
                edits.extend(receipt.restore_released());
            }
        }
    }
    for edit in edits {
        api.edit("", &[edit]).await?;
    }
    Ok(())
}
