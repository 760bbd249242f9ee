//! The user's scripts of `before-drain`. Each is repeated until it passes, before a healthy machine is taken out of service.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::MutexGuard;

use crate::apply::{Event, Failure, World};
use crate::clean;
use crate::inspect::{self, Query};
use crate::recipe::Fleet;
use crate::recipe::secrets::list_for_redaction;

const PAUSE: Duration = Duration::from_secs(10);

pub enum Passed {
    AtOnce,
    /// Another machine may have failed meanwhile, so the step has to be decided again.
    AfterWaiting,
    /// The maintenance window has ended first.
    NotInTime,
}

/// After an interrupt, or at `until`, it waits no longer.
pub async fn wait_for_all(world: &World, fleet: &Arc<Fleet>, slot: &str, until: Option<Timestamp>) -> Result<Passed, String> {
    let (mut passed, cluster) = (Passed::AtOnce, &fleet.cluster);
    let Some(machine) = fleet.machines.get(slot) else { return Ok(passed) };
    for (_, script) in cluster.list_drain_checks(&machine.group) {
        let (name, begun) = (&script.name, world.clock.now());
        let limit = i64::from(script.timeout) * i64::from(cluster.timeout_factor);
        let mut told = None;
        while let Err(why) = ask_first(world, fleet, Query::DrainCheck { script: name.clone(), slot: slot.to_owned() }).await {
            let why = clean::redacted(&why, &list_for_redaction(cluster));
            if world.clock.now().duration_since(begun).as_secs() >= limit {
                return Err(format!("script {name} (before-drain) has not passed within its timeout of {limit} s: {why}"));
            }
            if told.replace(why.clone()).as_ref() != Some(&why) {
                (world.events)(Event::Note(format!("{slot} waits for script {name}: {why}")));
            }
            if until.is_some_and(|until| world.clock.now() >= until) {
                return Ok(Passed::NotInTime);
            }
            passed = Passed::AfterWaiting;
            if world.pause(PAUSE).await.is_err() {
                return Ok(passed);
            }
        }
    }
    Ok(passed)
}

/// On the first control-plane node that can be reached.
async fn ask_first(world: &World, fleet: &Arc<Fleet>, query: Query) -> Result<String, String> {
    match world.reach(fleet).ask_first(query, |error| error.exit.is_some()).await {
        Ok((_, answer)) => Ok(answer),
        Err(mut errors) => Err(errors.pop().map_or_else(|| "no control-plane node runs".into(), |error| error.cause)),
    }
}

/// What a roll decides by [`crate::rolling::next_step`], for a machine that an update removes: it goes alone if it is the first of its
/// group or has scripts of `before-drain`, and only after those have passed. The drain holds the result until it ends.
pub(in crate::apply) async fn await_turn<'w>(
    world: &'w World,
    fleet: &Arc<Fleet>,
    slot: &str,
) -> Result<Option<MutexGuard<'w, ()>>, Failure> {
    let Some(machine) = fleet.machines.get(slot) else { return Ok(None) };
    let has_checks = !world.drains.is_forced() && fleet.cluster.list_drain_checks(&machine.group).next().is_some();
    let goes_alone = || has_checks || world.drains.build_request(world, fleet, slot).is_some_and(|request| request.soak > 0);
    let turn = if goes_alone() { Some(world.drains.turn.lock().await) } else { None };
    if has_checks && !world.drains.is_halted() && serves(world, fleet, &machine.node).await {
        let passed = wait_for_all(world, fleet, slot, None).await;
        passed.inspect_err(|_| world.drains.halt()).map_err(Failure::Timeout)?;
    }
    if world.stop.is_cancelled() || world.drains.is_halted() {
        return Err(Failure::Stopped);
    }
    Ok(turn.filter(|_| goes_alone()))
}

/// A dead machine, or one whose drain has begun, may be what keeps the scripts from passing.
async fn serves(world: &World, fleet: &Arc<Fleet>, name: &str) -> bool {
    let has_begun = world
        .record
        .state()
        .nodes
        .values()
        .any(|node| crate::desired::machines::node_name(&node.instance) == name && node.is_taken_out());
    match world.reach(fleet).api().list(inspect::list_nodes()).await {
        Ok(nodes) => nodes.iter().any(|node| node.name == name && node.ready && !(has_begun && node.unschedulable)),
        Err(_) => true,
    }
}
