//! Reads the account for a plan, and refuses one that contradicts the state.

use std::collections::BTreeMap;

use super::{Purpose, images};
use crate::cloud::Scope;
use crate::cloud::optional::or_poorer;
use crate::cluster::Cluster;
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::observe::account::{catalogue, mark_unreachable, observe, observe_settled};
use crate::observe::api;
use crate::observed::{Account, Catalogue, Observed};
use crate::operation::update::request::UpdateRequest;
use crate::plan::aws::images::needs_catalogue;
use crate::plan::found::objects;
use crate::recorded::State;
use crate::run::opened::Opened;
use crate::run::outdated::{Evidence, read_tag};
use crate::run::{Env, OperationError};

/// What the account, or the hosts, have told.
pub(super) struct Read {
    pub observed: Observed,
    pub catalogue: Option<Catalogue>,
    pub errors: Vec<Diagnostic>,
    pub warnings: Vec<String>,
    /// Sentences about images that are gone, and newer ones.
    pub newer: Vec<String>,
}

pub(super) async fn read(
    env: &Env,
    opened: &Opened,
    request: &UpdateRequest,
    state: &State,
    purpose: Purpose,
) -> Result<Read, OperationError> {
    let Opened { cloud, cluster, .. } = opened;
    let is_new = opened.held.is_none();
    let scope = if is_new { Scope::Name(cluster.name.clone()) } else { Scope::Uid(state.uid.clone()) };
    let zone = &cluster.api.dns_zone;
    let query = needs_catalogue(cluster, state);
    // What is read beside the cluster's own objects follows from the spec that is planned.
    let asked = (state.model != *cluster).then(|| State { model: cluster.clone(), ..state.clone() });
    let reading = async {
        let state = asked.as_ref().unwrap_or(state);
        if is_new {
            observe(cloud.as_ref(), &scope, zone, &cluster.name, Some(state)).await
        } else {
            observe_settled(cloud.as_ref(), env.clock.as_ref(), &scope, zone, state).await
        }
    };
    let selling = async {
        match &query {
            Some(query) => catalogue(cloud.as_ref(), query).await.map(Some),
            None => Ok(None),
        }
    };
    let silent = async { if is_new { Ok((BTreeMap::new(), None)) } else { or_poorer(cloud.unreachable().await) } };
    let newer = async { Ok(images::warnings(request.images, cloud.as_ref(), cluster, state).await) };
    let (mut observed, catalogue, (silent, unasked), newer) = futures::try_join!(reading, selling, silent, newer)?;
    mark_unreachable(&mut observed.instances, &silent, state, env.clock.now());
    if let Some(vpc) = observed.borrowed.vpc()
        && !state.has_run()
    {
        observed.borrowed.dns = Some(cloud.vpc_dns(&vpc.id).await?);
    }
    if is_new {
        refuse_other_cluster(env, &observed, cluster, &opened.account)?;
    }
    if let Some(held) = opened.held.as_ref()
        && env.hold.is_none()
        && purpose != Purpose::Recovery
    {
        // A listing by uid does not show a later cluster of the same name.
        let evidence = if observed.security_groups.is_empty() {
            env.read_evidence(state).await?
        } else {
            Evidence::of_account(&observed, state)
        };
        env.refuse_contradicted(held, &evidence).await?;
    }
    let unchecked = Box::pin(api::spare_marked(env, state, &mut observed)).await;
    Ok(Read { observed, catalogue, errors: vec![], warnings: unasked.into_iter().chain(unchecked).collect(), newer })
}

/// The name alone is no identity: whatever carries it with another uid belongs to somebody.
/// Roles, balancers and OIDC providers are read by their own names. The plan refuses those that have another owner.
fn refuse_other_cluster(env: &Env, observed: &Observed, cluster: &Cluster, account: &Account) -> Result<(), OperationError> {
    let found =
        objects(observed).into_iter().find(|object| object.live() && object.tags().get(tags::CLUSTER) == Some(&cluster.name));
    let Some(object) = found else { return Ok(()) };
    let state = observed.security_groups.iter().find_map(read_tag).map(|stamp| stamp.location);
    Err(OperationError::OtherCluster {
        state: state.filter(|location| !location.is_empty() && *location != env.objects.location()).map(Into::into),
        has_machines: observed.instances.iter().any(|instance| instance.is_live()),
        name: cluster.name.clone(),
        account: account.id.clone(),
        uid: object.tags().get(tags::CLUSTER_UID).cloned().unwrap_or_else(|| "unknown".into()),
        example: object.id().to_owned(),
    })
}
