//! The hooks of `before-leave` in a delete. They run before anything goes, and none that fails keeps a machine.

use super::*;
use crate::apply::{Done, NodeInputs, World};
use crate::plan::nodes::customization::{leaving, removed};
use crate::plan::{Action, Work};
use crate::run::keys::require_pki;
use crate::task::NodeTask;

pub(super) fn add(plan: &mut Plan, state: &State, observed: &Observed) {
    let runs = |slot: &&str| {
        let id = state.nodes.get(*slot).map(|node| &node.instance);
        plan.on_hosts || observed.instances.iter().any(|one| Some(&one.id) == id && one.runs())
    };
    let hooks = plan.actions.iter().filter_map(removed).filter_map(|slot| Some((slot, leaving(&state.model, state, slot)?)));
    let hooks: Vec<Action> = hooks.filter(|(slot, _)| runs(slot)).map(|(_, action)| action).collect();
    plan.actions.splice(0..0, hooks);
}

/// Moves them into a plan of their own.
pub(super) fn take(plan: &mut Plan) -> Plan {
    let is_hook = |action: &Action| matches!(action.work, Work::Node { task: NodeTask::BeforeLeave, .. });
    let (actions, rest) = std::mem::take(&mut plan.actions).into_iter().partition(is_hook);
    plan.actions = rest;
    Plan { cluster: plan.cluster.clone(), uid: plan.uid.clone(), region: plan.region.clone(), actions, ..Plan::default() }
}

pub(super) async fn run(
    run: &LockedRun<'_>,
    store: &ClusterStore,
    world: &Arc<World>,
    plan: Plan,
    observed: &Observed,
) -> Vec<Done> {
    if plan.actions.is_empty() {
        return vec![];
    }
    let note = |text: String| (run.events)(Event::Note(text));
    let inputs = match inputs(&run.env, store, &world.record.state()).await {
        Ok(inputs) => inputs,
        Err(error) => {
            note(format!("the scripts of before-leave are skipped: {error}"));
            return vec![];
        }
    };
    let outcome = run.watched(apply::run(&plan, Arc::clone(world), Some(Arc::new(inputs)), observed)).await;
    for failed in &outcome.failed {
        if let Failure::Node(error) = &failed.failure {
            error.stderr.iter().for_each(|line| note(format!("{}: {line}", error.slot)));
        }
        note(format!("{} failed, and the delete continues", failed.action.id));
    }
    outcome.done
}

async fn inputs(env: &Env, store: &ClusterStore, state: &State) -> Result<NodeInputs, OperationError> {
    let mut state = state.clone();
    env.locate(store, Some(&mut state), None).await?;
    let pki = require_pki(store, &state).await?;
    Ok(NodeInputs { cluster: state.with_leaving(&state.model), pki, in_place: true })
}
