//! The loop: look, decide, begin; look again when something has ended.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;

use crate::apply::drain::checks::{self, Passed};
use crate::apply::{self, Event, Failure, NodeInputs, Outcome, World};
use crate::cloud::{CloudError, ErrorClass};
use crate::cluster::DrainEnd;
use crate::diagnostic::Diagnostic;
use crate::recorded::{Node, State};
use crate::rolling::{Decision, LOOK, Machine, Stage, Step, Time, View, Work, next_step};
use crate::run::OperationError;
use crate::suggestion::Suggest;

use super::observer::{Memory, Observer, now};
use super::progress::Watchdog;
use super::{End, Rollout, drains, steps, view};

/// How often a step is tried whose connection was lost.
const ATTEMPTS: u32 = 3;
/// Looks in a row that AWS may refuse for the moment.
const PATIENCE: u32 = 20;
/// Seconds for which a look is recent enough to decide on.
const RECENT: Time = 2;

type Ended = (Step, Result<Outcome, String>);

/// Rolls until there is nothing left to do, something blocks, or the run is stopped.
pub(crate) async fn roll(
    rollout: &mut Rollout,
    observer: &Observer<'_>,
    world: Arc<World>,
    inputs: Arc<NodeInputs>,
) -> Result<(Outcome, End), OperationError> {
    let mut memory = Memory::default();
    let mut all = Outcome::default();
    let mut works: FuturesUnordered<BoxFuture<'static, Ended>> = FuturesUnordered::new();
    let mut refused = 0;
    let mut watchdog = Watchdog::default();
    let mut told = String::new();
    let (mut reused, mut looked_at, mut stepped_at) = (None, 0, 0);
    loop {
        if world.stop.is_cancelled() && works.is_empty() {
            all.stopped = true;
            return Ok((all, End::Stopped));
        }
        let state = world.record.state();
        let looked = match reused.take() {
            Some(seen) => Ok(seen),
            None => observer.look(rollout, &state, &mut memory).await.inspect(|_| looked_at = now(observer.env)),
        };
        let seen = match looked {
            Ok(seen) => seen,
            Err(OperationError::Cloud(error)) if error.class.is_transient() && refused < PATIENCE => {
                refused += 1;
                world.clock.wait(Duration::from_secs(LOOK)).await;
                continue;
            }
            // What is in work is recorded as it ends; the next run looks again.
            Err(error) => {
                while let Some((step, ended)) = works.next().await {
                    keep(rollout, &mut memory, &mut all, &step, ended);
                }
                return Err(error);
            }
        };
        refused = 0;
        rollout.observed.records.clone_from(&seen.records);
        rollout.observed.instances.clone_from(&seen.instances);
        let mut view = view::view(rollout, &state, &seen, &mut memory, now(observer.env));
        let is_late = rollout.request.until.is_some_and(|until| world.clock.now() >= until);
        view.is_paused = is_late && !view.abort;
        view.abort |= is_late;
        drains::exchange(rollout, &world, &mut view);
        let (begun, decision) = begin(rollout, &world, &inputs, &mut view, &mut memory, &mut watchdog);
        works.extend(begun);
        let until = match decision {
            Decision::Done if works.is_empty() => return Ok((all, if is_late { End::Stopped } else { End::Done })),
            Decision::Blocked(stop) if works.is_empty() => return Ok((all, End::Blocked(stop))),
            Decision::Wait { what, until } => {
                if what != told {
                    (world.events)(Event::Note(format!("waiting for {what}")));
                    told = what;
                }
                until
            }
            _ => view.now + LOOK,
        };
        if let Err(stop) = watchdog.check_idle(view.now, !works.is_empty(), &told) {
            return Ok((all, End::Blocked(stop)));
        }
        // While nothing of ours is in work only looking again can tell what has changed.
        let drains = memory.works.values().any(|(_, work, _)| matches!(work, Work::Drain { .. }));
        let pause = match (works.is_empty(), drains) {
            // A step's effect mostly shows at once, so the pause grows with the time since the step.
            (true, _) => until.saturating_sub(view.now).min(view.now.saturating_sub(stepped_at)).clamp(1, LOOK),
            (false, true) => 3 * LOOK,
            (false, false) => until.saturating_sub(view.now).max(1),
        };
        tokio::select! {
            Some((step, ended)) = works.next(), if !works.is_empty() => {
                stepped_at = now(observer.env);
                // A step that runs beside this one may have changed anything.
                if works.is_empty() && stepped_at <= looked_at + RECENT && ended.as_ref().is_ok_and(Outcome::is_complete) {
                    reused = seen.with_effect(&step, &state);
                }
                let is_out_of_time = ended.as_ref().is_ok_and(|outcome| outcome.stopped) && !world.stop.is_cancelled();
                let stop = keep(rollout, &mut memory, &mut all, &step, ended).map(End::Blocked);
                if let Some(end) = stop.or(is_out_of_time.then_some(End::Stopped)) {
                    while let Some((step, ended)) = works.next().await {
                        keep(rollout, &mut memory, &mut all, &step, ended);
                    }
                    drains::cordon_blamed(rollout, &world, &inputs, &view).await;
                    return Ok((all, end));
                }
            }
            () = world.clock.wait(Duration::from_secs(pause)) => {}
            () = world.stop.cancelled(), if works.is_empty() => {}
        }
    }
}

/// Begins all that may be begun at this moment; gives the works, and the decision that ended it.
fn begin(
    rollout: &Rollout,
    world: &Arc<World>,
    inputs: &Arc<NodeInputs>,
    view: &mut View,
    memory: &mut Memory,
    watchdog: &mut Watchdog,
) -> (Vec<BoxFuture<'static, Ended>>, Decision) {
    let mut begun: Vec<BoxFuture<'static, Ended>> = vec![];
    loop {
        let decision = next_step(view);
        let Decision::Do(step) = decision else { return (begun, decision) };
        // Waiting for AWS takes nobody's turn.
        let busy = memory.works.values().filter(|(_, work, _)| work.is_over_ssh()).count();
        if world.stop.is_cancelled() || (step.work.is_over_ssh() && busy >= world.node_limit.max(1)) {
            let what = "a free slot: the limit of concurrent machines is reached".to_owned();
            return (begun, Decision::Wait { what, until: view.now + LOOK });
        }
        if let Err(stop) = watchdog.count(format!("{} {}", step.work.as_str(), step.slot), view.now) {
            return (begun, Decision::Blocked(stop));
        }
        let checked_fleet = view.is_checked(&step).then(|| Arc::new(drains::read_fleet(rollout, world, inputs)));
        let until = rollout.request.until;
        drains::announce(rollout, world, view, &step);
        if step.work == Work::Create {
            view.machines.push(Machine { stage: Stage::Requested, ..Machine::new(step.slot.clone(), "", step.group) });
        }
        if let Some(machine) = view.machines.iter_mut().find(|machine| machine.slot == step.slot) {
            (machine.work, machine.since) = (Some(step.work.clone()), view.now);
        }
        memory.works.insert(step.slot.to_string(), (step.slot.clone(), step.work.clone(), view.now));
        let observed = rollout.observed.clone();
        let plan = steps::plan_of(rollout, &world.record.state(), &observed, &step);
        let (world, inputs) = (Arc::clone(world), Arc::clone(inputs));
        begun.push(Box::pin(async move {
            let checked = match checked_fleet {
                Some(fleet) => checks::wait_for_all(&world, &fleet, &step.slot.to_string(), until).await,
                None => Ok(Passed::AtOnce),
            };
            let ended = match (checked, plan) {
                (Ok(Passed::AtOnce), Ok(plan)) => Ok(carry_out(&world, inputs, &observed, &step, plan).await),
                (Ok(Passed::AfterWaiting), _) => Ok(Outcome::default()),
                (Ok(Passed::NotInTime), _) => Ok(Outcome { stopped: true, ..Outcome::default() }),
                (Err(why), _) | (_, Err(why)) => Err(why),
            };
            (step, ended)
        }));
    }
}

async fn carry_out(
    world: &Arc<World>,
    inputs: Arc<NodeInputs>,
    observed: &crate::observed::Observed,
    step: &Step,
    plan: crate::plan::Plan,
) -> Outcome {
    let slot = step.slot.to_string();
    let now = world.clock.now().to_string();
    if step.work == Work::Withdraw {
        // Before it: an address that is out, and nobody knows since when, would be taken for one that never was in.
        if let Err(why) = note(world, &slot, |node| node.withdrawn = Some(now)).await {
            return failed(&plan, why);
        }
    }
    let joins_plane =
        step.work == Work::Join && inputs.cluster.group(&step.slot.group).is_some_and(|group| group.role.serves_api());
    if joins_plane
        && !inputs.cluster.has_zone()
        && let Err(why) = note(world, &slot, |node| node.unpublished = true).await
    {
        return failed(&plan, why);
    }
    let outcome = tried(world, inputs, observed, &plan).await;
    let since = match step.work {
        _ if !outcome.is_complete() => return outcome,
        Work::Publish => None,
        // It has left the balancer only now, perhaps after a wait for another target.
        Work::Withdraw if observed.behind_balancer().is_some() => Some(world.clock.now().to_string()),
        _ => return outcome,
    };
    note(world, &slot, |node| (node.withdrawn, node.unpublished) = (since, false))
        .await
        .map_or_else(|why| failed(&plan, why), |()| outcome)
}

/// Carries a plan out, again while nothing but connections fails.
pub(crate) async fn tried(
    world: &Arc<World>,
    inputs: Arc<NodeInputs>,
    observed: &crate::observed::Observed,
    plan: &crate::plan::Plan,
) -> Outcome {
    let mut attempt = 1;
    loop {
        let outcome = apply::run(plan, Arc::clone(world), Some(Arc::clone(&inputs)), observed).await;
        let is_done = outcome.failed.is_empty() && outcome.put_off.is_empty();
        let again = !is_done && outcome.failed.iter().all(|failed| is_lost(&failed.failure));
        if !again || attempt >= ATTEMPTS || world.stop.is_cancelled() {
            return outcome;
        }
        attempt += 1;
        world.clock.wait(Duration::from_secs(LOOK)).await;
    }
}

/// The connection, not what was asked of the machine.
pub(crate) fn is_lost(failure: &Failure) -> bool {
    matches!(failure, Failure::Node(error) if error.retryable)
}

/// Records whether clients have the address of a control-plane node.
async fn note(world: &World, slot: &str, edit: impl FnOnce(&mut Node) + Send + 'static) -> Result<(), Diagnostic> {
    let slot = slot.to_owned();
    let edit = move |state: &mut State| {
        if let Some(node) = state.nodes.get_mut(&slot) {
            edit(node);
        }
    };
    world.record.update(Box::new(edit)).await
}

fn failed(plan: &crate::plan::Plan, why: Diagnostic) -> Outcome {
    let action = plan.actions.first().cloned();
    let failed = action.map(|action| apply::Failed { action, failure: Failure::Record(why) });
    Outcome { failed: failed.into_iter().collect(), ..Outcome::default() }
}

/// Remembers how a step ended; gives what ends the roll, if it does.
fn keep(
    rollout: &Rollout,
    memory: &mut Memory,
    all: &mut Outcome,
    step: &Step,
    ended: Result<Outcome, String>,
) -> Option<Diagnostic> {
    let slot = step.slot.to_string();
    memory.works.remove(&slot);
    // Whatever comes next with this slot begins anew.
    memory.overdue.remove(&slot);
    let group = rollout.cluster.group(&step.slot.group);
    let forces = group.is_some_and(|group| group.rolling_update.on_drain_timeout == DrainEnd::Force);
    match ended.as_ref().ok().and_then(|outcome| outcome.failed.first()).map(|failed| &failed.failure) {
        // `--abort` keeps that machine, and removes its successor instead.
        Some(Failure::Workload(_)) if rollout.request.abort && !std::mem::replace(&mut memory.has_taken_back, true) => {
            return None;
        }
        Some(Failure::Workload(stop) | Failure::Unchecked(stop)) => return Some(stop.clone()),
        _ => {}
    }
    let ended = match (&step.work, ended) {
        (Work::Drain { force: false, .. }, Ok(outcome)) => match overdue(&outcome) {
            Some(why) => {
                memory.overdue.insert(slot, why);
                memory.asked = None;
                // What is gone on from is no failure of the run.
                if !forces {
                    all.failed.extend(outcome.failed);
                }
                return None;
            }
            None => Ok(outcome),
        },
        // The node has recorded its verdict. So the next look finds it, and the node is withdrawn before the step is repeated.
        (Work::PatchEtcd | Work::Upgrade { .. }, Ok(outcome)) if cannot_forward(&outcome) => {
            memory.can_forward.remove(&slot);
            return None;
        }
        (_, ended) => ended,
    };
    let failure = match ended {
        Ok(outcome) => {
            let first = outcome.failed.first().map(|failed| failed.failure.clone());
            memory.refreshed.extend((step.work == Work::Refresh && outcome.is_complete()).then(|| slot.clone()));
            all.done.extend(outcome.done);
            all.put_off.extend(outcome.put_off);
            all.failed.extend(outcome.failed);
            first
        }
        Err(why) => Some(Failure::Timeout(why)),
    };
    let failure = failure?;
    let why = match &failure {
        Failure::Node(error) => error.cause.clone(),
        other => other.to_string(),
    };
    match (&step.work, &failure) {
        (_, Failure::Record(why)) => {
            let next = format!("{} says which run holds the lock", Suggest::LockStatus.of_this_cluster());
            return Some(Diagnostic::new(why.to_string()).next(next));
        }
        // Only where there is no room does the old machine go first: after any other refusal nothing may be taken away.
        (Work::Create, failure) if !is_want_of_room(failure) => {
            let what = format!("no machine can be launched in {}: {why}", step.slot.group);
            return Some(Diagnostic::new(what).next("fix that, then run the same command again"));
        }
        (Work::Create, _) => drop(memory.refused.insert(step.slot.group.clone(), why)),
        (work, _) => drop(memory.failed.insert(slot, (work.clone(), why))),
    }
    // The budgets of this very moment explain a drain that did not end.
    memory.asked = None;
    None
}

/// Why pods are left, where a drain had all of its time.
fn overdue(outcome: &Outcome) -> Option<String> {
    outcome.failed.iter().find_map(|failed| match &failed.failure {
        Failure::Node(error) if error.is_overdue() => Some(error.cause.clone()),
        _ => None,
    })
}

fn cannot_forward(outcome: &Outcome) -> bool {
    outcome.failed.iter().any(|failed| matches!(&failed.failure, Failure::Node(error) if error.cannot_forward()))
}

fn is_want_of_room(failure: &Failure) -> bool {
    // A zone without capacity would not have it for the next machine either.
    let full = |error: &CloudError| error.class == ErrorClass::Quota || error.code == "InsufficientFreeAddressesInSubnet";
    matches!(failure, Failure::Cloud(error) if full(error))
}
