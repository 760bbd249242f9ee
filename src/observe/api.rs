//! Questions to the Kubernetes API before a plan. A plan does not need the answers: it may be what lets the operator in again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::select_ok;

use crate::apply::{NodeInputs, addresses, fleet_of};
use crate::cluster::NodeLabels;
use crate::desired::ResourceId;
use crate::health::Mark;
use crate::inspect::{self, LocalVolume, Query};
use crate::observed::{Instance, Observed};
use crate::recorded::State;
use crate::run::Env;
use crate::run::keys::stored_pki;

/// Every plan asks this, so it does not wait long. Without `observed` it asks at the recorded addresses.
pub(crate) async fn list_node_labels(env: &Env, state: &State, observed: Option<&Observed>) -> Option<NodeLabels> {
    if !state.has_run() || state.stopped.is_some() {
        return None;
    }
    inspect::node_labels(&ask(env, state, observed, Query::NodeLabels, 5).await.ok()?)
}

/// Whether every recorded machine runs at its recorded addresses. Then answers from before the account was read still hold.
pub(crate) fn runs_as_recorded(state: &State, observed: &Observed) -> bool {
    let running = observed.instances.iter().filter(|one| one.runs());
    let running: BTreeSet<_> = running.map(|one| (&one.id, &one.private_address, &one.public_address)).collect();
    let mut recorded = state.resources.iter().filter(|(resource, _)| matches!(resource, ResourceId::Instance(_)));
    recorded.all(|(_, record)| running.contains(&(&record.id, &record.private_address, &record.public_address)))
}

/// A machine whose Node a person has marked does not count as lost. Returns a warning if the marks are not known.
pub(crate) async fn spare_marked(env: &Env, state: &State, observed: &mut Observed) -> Option<String> {
    let is_lost = |one: &Instance| one.is_live() && one.unreachable.as_ref().is_some_and(|away| away.lost);
    if state.stopped.is_some() || !state.has_run() || !observed.instances.iter().any(is_lost) {
        return None;
    }
    let nodes = match ask(env, state, Some(observed), Query::Nodes, 30).await.and_then(|json| inspect::nodes(&json)) {
        Ok(nodes) => nodes,
        Err(why) => return Some(format!("the Nodes of dead machines could not be checked for a cordon or skip-repair: {why}")),
    };
    let own_cordons = BTreeSet::from_iter(state.nodes.values().filter(|node| node.is_taken_out()).map(|node| &node.instance));
    for instance in observed.instances.iter_mut().filter(|one| is_lost(one)) {
        let node = nodes.iter().find(|node| node.name == instance.id);
        let mark = node.and_then(|node| Mark::find(node.skips_repair, node.unschedulable && !own_cordons.contains(&node.name)));
        if let (Some(mark), Some(away)) = (mark, &mut instance.unreachable) {
            away.lost = false;
            observed.marks.insert(instance.id.clone(), mark);
        }
    }
    None
}

/// The error says why they are not known.
pub(crate) async fn list_local_volumes(env: &Env, state: &State, observed: &Observed) -> Result<Vec<LocalVolume>, String> {
    inspect::local_volumes(&ask(env, state, Some(observed), Query::Volumes, 60).await?)
}

/// The first answer of a control-plane node that runs.
async fn ask(env: &Env, state: &State, observed: Option<&Observed>, query: Query, seconds: u64) -> Result<String, String> {
    let store = env.store(&state.cluster).map_err(|error| error.to_string())?;
    let pki = stored_pki(&store).await.map_err(|error| error.to_string())?.ok_or("the state has no keys")?;
    let inputs = NodeInputs { cluster: state.with_leaving(&state.model), pki, in_place: true };
    let fleet =
        Arc::new(fleet_of(state, &inputs, &observed.map(|observed| addresses(state, &observed.instances)).unwrap_or_default()));
    let nodes = env.nodes(env.cloud_of(state).await.map_err(|error| error.to_string())?);
    let planes = fleet.ready_control_planes.iter().filter_map(|slot| fleet.machines.get(slot));
    let running = planes.filter(|machine| {
        observed.is_none_or(|observed| observed.instances.iter().any(|one| one.id == machine.instance && one.runs()))
    });
    let questions: Vec<_> = running.map(|machine| nodes.ask(query.clone(), &machine.slot, Arc::clone(&fleet))).collect();
    if questions.is_empty() {
        return Err("no control-plane node runs".into());
    }
    let patience = Duration::from_secs(seconds * u64::from(state.model.timeout_factor));
    tokio::select! {
        biased;
        answer = select_ok(questions) => answer.map(|(text, _)| text).map_err(|error| error.cause),
        () = env.clock.wait(patience) => Err("no control-plane node answered in time".into()),
    }
}
