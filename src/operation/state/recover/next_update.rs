//! What an update of a recovered state would remove or refuse. The planner is asked, so every kind of resource counts.

use std::sync::Arc;

use super::running::Running;
use super::{Opened, Recovery};
use crate::cluster::Platform;
use crate::desired::machines::node_name;
use crate::operation::update::planning::{Purpose, make_plan};
use crate::operation::update::request::UpdateRequest;
use crate::plan::{Action, Plan, Verb, Work};
use crate::recorded::State;
use crate::run::{Env, OperationError, opened};
use crate::store::Held;
use crate::task::NodeTask;

/// Each line continues "the next update".
pub(super) async fn describe(env: &Env, opened: &Opened, recovery: &mut Recovery) {
    if opened.intact.is_some() {
        return;
    }
    let state = &recovery.state;
    let recovered = opened::Opened {
        has_predecessor: false,
        store: opened.store.clone(),
        held: Some(Held::unsaved(state.clone())),
        cluster: state.model.clone(),
        state: state.clone(),
        cloud: Arc::clone(&opened.cloud),
        account: opened.account.clone(),
        new_revision: false,
        revision: state.revision,
        given: Default::default(),
        limit: None,
    };
    let lines = match make_plan(env, &recovered, &UpdateRequest::default(), state.clone(), Purpose::Recovery).await {
        Ok(prepared) => list_losses(&prepared.plan),
        Err(OperationError::LostKeys { .. }) => vec!["can be planned only once --yes has stored the keys".into()],
        Err(error) => vec![format!("cannot be planned yet: {error}")],
    };
    recovery.next_update.extend(lines);
}

pub(super) fn list_unmanaged_nodes(state: &State, running: &Running) -> Vec<String> {
    match state.model.platform {
        // Their instances have tags, or belong to an Auto Scaling group.
        Platform::Ec2(_) => vec![],
        Platform::Hosts => {
            let is_recorded = |name: &str| state.nodes.values().any(|node| node_name(&node.instance) == name);
            let others = running.nodes.iter().flatten().filter(|node| !is_recorded(&node.name));
            others.map(|node| format!("does not manage the Node {}, because the spec has no such host", node.name)).collect()
        }
    }
}

fn list_losses(plan: &Plan) -> Vec<String> {
    let refusals = plan.errors.iter().map(|error| format!("is refused: {}", error.what));
    let behind = plan.behind.iter().map(|one| format!("marks {} for replacement: {}", one.slot, one.reasons.join(", ")));
    refusals.chain(plan.actions.iter().flat_map(list_removals)).chain(behind).collect()
}

fn list_removals(action: &Action) -> Vec<String> {
    let removed = action.details.iter().filter_map(|line| line.strip_prefix("- "));
    match action.work {
        _ if action.verb == Verb::Delete => vec![format!("deletes {}", action.resource)],
        Work::Node { task: NodeTask::Addons, .. } => removed.map(|addon| format!("removes the add-on {addon}")).collect(),
        _ => removed.map(|part| format!("removes from {}: {part}", action.resource)).collect(),
    }
}
