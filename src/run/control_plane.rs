//! Questions to whichever control-plane node answers first, such as whether it works with the stored keys.

use std::time::Duration;

use crate::apply::NodeInputs;
use crate::bootstrap::{Api, Connection};
use crate::cluster::Role;
use crate::desired::Slot;
use crate::desired::machines::node_name;
use crate::diagnostic::Diagnostic;
use crate::inspect::objects::Listing;
use crate::inspect::{self, Query};
use crate::observed::Observed;
use crate::pki::NodeKeys;
use crate::recorded::State;
use crate::run::keys::stored_pki;
use crate::run::{Env, OperationError};
use crate::secret::Secret;
use crate::suggestion::Suggest;

/// Without `observed`, it reaches the machines at their recorded addresses.
pub(crate) async fn connect(env: &Env, state: &State, observed: Option<&Observed>) -> Result<Connection, String> {
    let store = env.store(&state.cluster).map_err(|error| error.to_string())?;
    let pki = stored_pki(&store).await.map_err(|error| error.to_string())?.ok_or("the state has no keys")?;
    let inputs = NodeInputs { cluster: state.with_leaving(&state.model), pki, in_place: true };
    let cloud = env.cloud_of(state).await.map_err(|error| error.to_string())?;
    Ok(env.reach(cloud, state, &inputs, observed.map_or(&[], |seen| &seen.instances)))
}

/// The first answer of a control-plane node that runs.
pub(crate) async fn ask(
    env: &Env,
    state: &State,
    observed: Option<&Observed>,
    query: Query,
    seconds: u64,
) -> Result<String, String> {
    let live = connect(env, state, observed).await?;
    let slots = list_running(&live, observed);
    tokio::select! {
        biased;
        answer = live.ask_fastest(query, &slots) => answer.ok_or("no control-plane node runs")?.map_err(|error| error.cause),
        () = env.clock.wait(stretch(&live, seconds)) => Err("no control-plane node answered in time".into()),
    }
}

/// The API, through the running control-plane node that answers first. Each call may take so many seconds.
pub(crate) async fn open_api(live: &Connection, observed: Option<&Observed>, seconds: u64) -> Result<Api, String> {
    let api = live.api_through(list_running(live, observed)).with_patience(stretch(live, seconds));
    api.prefer_fastest().await.map_err(|error| error.cause)
}

/// One list of that API.
pub(crate) async fn list<T: Send + Sync + 'static>(
    env: &Env,
    state: &State,
    observed: Option<&Observed>,
    listing: Listing<T>,
    seconds: u64,
) -> Result<Vec<T>, String> {
    let api = open_api(&connect(env, state, observed).await?, observed, seconds).await?;
    api.list(listing).await.map_err(|error| error.cause)
}

fn list_running<'a>(live: &'a Connection, observed: Option<&Observed>) -> Vec<&'a String> {
    let instances = observed.map(|seen| &seen.instances);
    let planes = live.fleet.ready_control_planes.iter().filter_map(|slot| live.fleet.machines.get(slot));
    let running =
        planes.filter(|machine| instances.is_none_or(|all| all.iter().any(|one| one.id == machine.instance && one.runs())));
    running.map(|machine| &machine.slot).collect()
}

fn stretch(live: &Connection, seconds: u64) -> Duration {
    Duration::from_secs(seconds * u64::from(live.fleet.cluster.timeout_factor))
}

/// Whether every control-plane node is known to have the registered version, so that a new worker is not newer than an API server.
pub(crate) async fn has_registered_version(env: &Env, state: &State, observed: Option<&Observed>) -> bool {
    let Ok(seen) = list(env, state, observed, inspect::list_nodes(), 20).await else { return false };
    let mut planes = state.nodes.iter().filter(|(slot, _)| Slot::role(slot, &state.model) == Some(Role::ControlPlane));
    planes.all(|(_, node)| {
        let kubelet =
            seen.iter().find(|one| one.name == node_name(&node.instance)).and_then(|one| inspect::release(&one.version));
        kubelet == Some(state.model.kubernetes) && !node.upgrade_begun
    })
}

pub(crate) fn describe_unknown_keys(node: &str, cluster: &str) -> Diagnostic {
    Diagnostic::new(format!("{node} works with keys that the state store does not have"))
        .next(format!("read them back:  {}", Suggest::Recover.of(cluster)))
}

/// The refusal for a run that would give the stored keys to machines. If no node answers, the run may be the one that cures that.
pub(crate) async fn compare_keys(env: &Env, state: &State) -> Option<Diagnostic> {
    // The components of a host that was just adopted do not read kubewright's files yet.
    if !state.has_run() || state.stopped.is_some() || state.nodes.values().any(|node| node.migration.is_some()) {
        return None;
    }
    let answer = Secret::new(ask(env, state, None, Query::Keys, 10).await.ok()?);
    let stored = stored_pki(&env.store(&state.cluster).ok()?).await.ok()??;
    let are_known = NodeKeys::parse(&answer, &state.cluster)?.are_known_to(&stored);
    (!are_known).then(|| describe_unknown_keys("the control plane", &state.cluster))
}

pub(crate) async fn refuse_unknown_keys(env: &Env, state: &State) -> Result<(), OperationError> {
    Box::pin(compare_keys(env, state)).await.map_or(Ok(()), |refusal| Err(OperationError::Refused(vec![refusal])))
}
