//! The delete of a cluster on hosts: nothing but the state and SSH tells what there is.

use super::*;
use crate::apply::NodeInputs;
use crate::cluster::Platform;
use crate::observe::hosts::{gather_facts, keys};
use crate::spec::SpecPaths;

/// No account is asked about a cluster without a state whose last spec had none.
pub(super) async fn was_on_hosts(store: &ClusterStore) -> Result<bool, OperationError> {
    let Some(last) = store.revisions().await?.pop() else { return Ok(false) };
    Ok(store.revision(last).await.is_ok_and(|bytes| SpecPaths::of(&bytes).is_some_and(|paths| paths.is_on_hosts)))
}

pub(super) async fn plan(
    env: &Env,
    opened: &Opened,
    state: &State,
    also: Also,
) -> Result<(DeletePrepared, Observed), OperationError> {
    let begun = env.clock.now();
    let mut survey = gather_facts(env, None, false, &mut state.clone()).await?;
    let mut plan = crate::plan::nodes::hosts::delete(state, &survey.observed, also.dead_hosts);
    // Who does not get in is told that, not to abandon the host.
    if !also.dead_hosts && !survey.errors.is_empty() {
        plan.errors = std::mem::take(&mut survey.errors);
    }
    let prepared = DeletePrepared {
        plan,
        account: opened.account.clone(),
        from_tags: false,
        calls: Calls::default(),
        seconds: env.clock.now().duration_since(begun).as_secs_f64(),
        location: opened.store.location(),
        leftovers: BTreeSet::new(),
    };
    Ok((prepared, survey.observed))
}

pub(super) async fn inputs(env: &Env, state: &State) -> Result<Option<Arc<NodeInputs>>, OperationError> {
    Ok(match state.model.platform {
        Platform::Ec2(_) => None,
        Platform::Hosts => {
            Some(Arc::new(NodeInputs { cluster: state.with_leaving(&state.model), pki: keys(env, state).await?, in_place: true }))
        }
    })
}
