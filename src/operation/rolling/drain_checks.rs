//! The user's scripts of `before-drain`. Each is repeated until it passes, before a healthy machine is taken out of service.

use std::sync::Arc;
use std::time::Duration;

use crate::apply::{Event, NodeInputs, World, addresses, fleet_of};
use crate::clean;
use crate::desired::Slot;
use crate::inspect::Query;
use crate::observed::Observed;
use crate::recipe::Fleet;
use crate::recipe::secrets::hidden;
use crate::rolling::{Cordon, Step, View, Work};

const PAUSE: Duration = Duration::from_secs(10);

/// Whether the checks come before this step. A dead machine may be what keeps them from passing.
pub(super) fn precede(view: &View, step: &Step) -> bool {
    let Some(machine) = view.machines.iter().find(|machine| machine.slot == step.slot) else { return false };
    let takes_out = match step.work {
        Work::Withdraw | Work::Cordon => true,
        Work::Drain { force, .. } => !force && machine.cordon != Cordon::Ours,
        _ => false,
    };
    takes_out && machine.is_ready() && view.groups.get(step.group).is_some_and(|group| group.has_checks)
}

pub(super) enum Passed {
    AtOnce,
    /// Another machine may have failed meanwhile, so the step has to be decided again.
    AfterWaiting,
}

/// After an interrupt it returns at once.
pub(super) async fn wait_for_all(world: &World, inputs: &NodeInputs, observed: &Observed, slot: &Slot) -> Result<Passed, String> {
    let mut passed = Passed::AtOnce;
    let state = world.record.state();
    let fleet = Arc::new(fleet_of(&state, inputs, &addresses(&state, &observed.instances)));
    for (_, script) in inputs.cluster.list_drain_checks(&slot.group) {
        let (name, begun) = (&script.name, world.clock.now());
        let limit = i64::from(script.timeout) * i64::from(inputs.cluster.timeout_factor);
        let mut told = None;
        while let Err(why) = run_once(world, &fleet, Query::DrainCheck { script: name.clone(), slot: slot.to_string() }).await {
            let why = clean::redacted(&why, &hidden(&inputs.cluster));
            if world.clock.now().duration_since(begun).as_secs() >= limit {
                return Err(format!("script {name} (before-drain) has not passed within its timeout of {limit} s: {why}"));
            }
            if told.replace(why.clone()).as_ref() != Some(&why) {
                (world.events)(Event::Note(format!("{slot} waits for script {name}: {why}")));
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
async fn run_once(world: &World, fleet: &Arc<Fleet>, query: Query) -> Result<(), String> {
    let mut why = "no control-plane node runs".to_owned();
    for slot in &fleet.ready_control_planes {
        match world.nodes.ask(query.clone(), slot, Arc::clone(fleet)).await {
            Ok(_) => return Ok(()),
            Err(error) if error.exit.is_some() => return Err(error.cause),
            Err(error) => why = error.cause,
        }
    }
    Err(why)
}
