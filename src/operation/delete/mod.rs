//! Delete: from the recorded state, or from tags alone, with a proof at the end.

mod besides;
mod hosts;
mod scripts;
mod stateless;

pub use stateless::OpenStore;
pub(super) use stateless::by_tags;

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::apply::resume::{adopt, look_up};
use crate::apply::{self, Event, Failure, MemoryRecord, Outcome, Record, Sink};
use crate::cloud::optional::or_poorer;
use crate::cloud::{Calls, Cloud, Scope};
use crate::cluster::Platform;
use crate::desired::ResourceId;
use crate::diagnostic::Diagnostic;
use crate::observe::account::{observe, observe_settled};
use crate::observed::{Account, Observed};
use crate::plan::deletion::external_records::list_domains;
use crate::plan::{Blocker, Plan, Verb, delete};
use crate::recorded::State;
use crate::run::lock::unless_stopped;
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::{Env, OperationError, same_account};
use crate::store::{ClusterStore, Held, Recorder};
use crate::suggestion::Suggest;

/// What goes only where somebody asks for it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Also {
    /// Revisions of the spec, and snapshots of etcd.
    pub history: bool,
    /// Volumes of claims, and their snapshots.
    pub volumes: bool,
    /// The record of dead hosts, which are not reset.
    pub dead_hosts: bool,
    /// A cluster whose state cannot be checked from here.
    pub with_lost_state: bool,
}

/// A plan that takes a cluster away.
pub struct DeletePrepared {
    pub plan: Plan,
    pub account: Account,
    /// The state store knows nothing of the cluster: what is shown was found by tags.
    pub from_tags: bool,
    pub calls: Calls,
    pub seconds: f64,
    pub location: String,
    /// What Kubernetes made and goes along.
    leftovers: BTreeSet<String>,
}

/// What a delete did, and what it saw when it looked again.
pub struct DeleteReport {
    pub cluster: String,
    pub outcome: Outcome,
    /// Objects that still carry the cluster's uid, as `kind id`; empty is the proof.
    pub remaining: Vec<String>,
    /// Where the history of the spec is kept; `None` after a purge, or where there was none.
    pub kept: Option<String>,
    /// How many snapshots of etcd are kept, and where.
    pub kept_snapshots: Option<(usize, String)>,
    /// What Kubernetes made and is still in the account, or hosts that were not reset.
    pub kept_objects: Vec<Blocker>,
    /// What others have in the cluster's network.
    pub blockers: Vec<Blocker>,
    pub on_hosts: bool,
    pub calls: Calls,
    pub seconds: f64,
}

struct Opened {
    store: ClusterStore,
    held: Option<Held>,
    state: State,
    cloud: Arc<dyn Cloud>,
    account: Account,
    zone: String,
    /// Why only entries of the store are deleted: the history of a spec, or what an interrupted delete left.
    only_history: Option<&'static str>,
}

impl Lockable for Opened {
    fn store(&self) -> &ClusterStore {
        &self.store
    }

    fn cloud(&mut self) -> Option<&mut Arc<dyn Cloud>> {
        Some(&mut self.cloud)
    }
}

/// With `--purge`, a cluster of which only the history of its spec is left is as good as an empty one.
async fn open(env: &Env, name: &str, also: Also, open_store: &impl OpenStore) -> Result<Opened, OperationError> {
    let store = env.store(name)?;
    if let Some(mut held) = store.load().await? {
        match held.state.model.platform {
            Platform::Ec2(_) => {}
            Platform::Hosts => drop(env.locate(&store, Some(&mut held.state), None).await?),
        }
        // A first create that has failed before any API server ran has nothing to protect.
        if held.state.model.prevent_destroy && (held.state.has_served() || held.state.was_adopted) {
            return Err(OperationError::Protected(name.to_owned()));
        }
        let (cloud, account) = env.account_of(&held.state.model.platform, &held.state.region).await?;
        same_account(&held.state, &account)?;
        let zone = held.state.model.api.dns_zone.clone();
        return Ok(Opened { store, state: held.state.clone(), held: Some(held), cloud, account, zone, only_history: None });
    }
    let on_hosts = hosts::was_on_hosts(&store).await?;
    if on_hosts && store.has_lost_state().await? {
        let what = format!("the state of {name} is lost, and no account lists its hosts");
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next(Suggest::Recover.of(name).yes())]));
    }
    let (cloud, account) = if on_hosts { env.account_of(&Platform::Hosts, "").await? } else { env.account_in(None).await? };
    let (uid, zone, only_history) = match by_tags(env, cloud.as_ref(), name).await {
        // A fresh uid is on nothing: there is only the history to delete.
        Ok(found) if also.history && !also.with_lost_state && found.is_successor(env, &store).await? => {
            (env.ids.fresh(), String::new(), Some("the account has another cluster of this name, which is left alone"))
        }
        Ok(found) => {
            Box::pin(found.refuse_guarded(env, &store, also.with_lost_state, open_store)).await?;
            (found.uid, found.zone, None)
        }
        Err(OperationError::UnknownCluster { .. })
            if store.has_remains().await? || also.history && !store.revisions().await?.is_empty() =>
        {
            (env.ids.fresh(), String::new(), Some("nothing of it is left in the account"))
        }
        Err(error) => return Err(error),
    };
    let state = stand_in(name, &uid, &account);
    Ok(Opened { store, held: None, state, cloud, account, zone, only_history })
}

/// A state for a cluster that the store does not know; its model is never read.
fn stand_in(name: &str, uid: &str, account: &Account) -> State {
    let mut state = State::new(crate::cluster::Cluster::unknown(name), uid, &account.id, &account.partition);
    state.cluster = name.to_owned();
    state
}

/// The dry run.
pub async fn prepare_delete(
    env: &Env,
    name: &str,
    also: Also,
    open_store: &impl OpenStore,
) -> Result<DeletePrepared, OperationError> {
    let opened = open(env, name, also, open_store).await?;
    env.refuse_outdated(name).await?;
    let (mut prepared, _) = make_plan(env, &opened, &opened.state, also).await?;
    // A policy may deny the snapshots.
    if opened.held.is_some() && !opened.store.snapshot_ids().await.is_ok_and(|snapshots| snapshots.is_empty()) {
        let fate = if also.history { "are deleted" } else { "become unusable, because the state and the keys are deleted" };
        let copy = Suggest::StateCopy.of(name).option("--to", "file://DIR").yes();
        prepared.plan.warnings.push(format!("the snapshots of etcd {fate}; to keep a way back, first:  {copy}"));
    }
    Ok(prepared)
}

async fn make_plan(env: &Env, opened: &Opened, state: &State, also: Also) -> Result<(DeletePrepared, Observed), OperationError> {
    let (mut prepared, observed) = match state.model.platform {
        Platform::Ec2(_) => plan_on_ec2(env, opened, state, also).await?,
        Platform::Hosts => Box::pin(hosts::plan(env, opened, state, also)).await?,
    };
    scripts::add(&mut prepared.plan, state, &observed);
    Ok((prepared, observed))
}

async fn plan_on_ec2(
    env: &Env,
    opened: &Opened,
    state: &State,
    also: Also,
) -> Result<(DeletePrepared, Observed), OperationError> {
    let begun = env.clock.now();
    let scope = Scope::Uid(state.uid.clone());
    let cloud = opened.cloud.as_ref();
    let observed = if opened.held.is_some() {
        observe_settled(cloud, env.clock.as_ref(), &scope, &opened.zone, state).await?
    } else {
        observe(cloud, &scope, &opened.zone, &state.cluster, Some(state)).await?
    };
    let mut plan = delete(&state.cluster, &state.uid, &state.region, state, &observed);
    let (leftovers, in_use) = Box::pin(besides::besides(cloud, &mut plan, state, &observed, also)).await?;
    in_use.spare(&mut plan);
    besides::add_records(cloud, &mut plan, &list_domains(state, &observed)).await?;
    if opened.held.is_none() {
        let (_, unlisted) = or_poorer(futures::try_join!(cloud.role_names(), cloud.provider_arns()))?;
        let recover = Suggest::Recover.of(&state.cluster).option("-f", "FILE").to_string();
        plan.warnings.extend(unlisted.map(|why| format!("{why}; if the spec has iam.issuer, first run `{recover}`")));
    }
    plan.warnings.extend(opened.only_history.map(|why| format!("{why}; only its entries in the state store are deleted")));
    if let Some(defect) = plan.check().first() {
        return Err(OperationError::Failed(format!("the planner produced an invalid plan, nothing was changed: {defect}")));
    }
    let prepared = DeletePrepared {
        plan,
        account: opened.account.clone(),
        from_tags: opened.held.is_none() && opened.only_history.is_none(),
        calls: cloud.calls(),
        seconds: env.clock.now().duration_since(begun).as_secs_f64(),
        location: opened.store.location(),
        leftovers,
    };
    Ok((prepared, observed))
}

/// Deletes everything that carries the cluster's uid, looks again, and only when nothing is left forgets the cluster.
pub async fn apply_delete(
    env: &Env,
    name: &str,
    also: Also,
    open_store: &impl OpenStore,
    events: Sink,
    stop: CancellationToken,
    on_plan: &(dyn Fn(&DeletePrepared) + Sync),
) -> Result<DeleteReport, OperationError> {
    let open = async |env: &Env| open(env, name, also, open_store).await;
    env.locked(&events, &stop, open, async |run, opened| locked(run, opened, name, also, on_plan).await).await
}

#[allow(clippy::too_many_lines, reason = "the order of a delete, from its plan to its proof")]
async fn locked(
    run: LockedRun<'_>,
    mut opened: Opened,
    name: &str,
    also: Also,
    on_plan: &(dyn Fn(&DeletePrepared) + Sync),
) -> Result<DeleteReport, OperationError> {
    let (env, purge) = (&run.env, also.history);
    let recorder = opened.held.take().map(|held| Arc::new(Recorder::new(opened.store.clone(), held)));
    let record: Arc<dyn Record> = match &recorder {
        Some(recorder) => Arc::clone(recorder) as Arc<dyn Record>,
        None => Arc::new(MemoryRecord::new(opened.state.clone())),
    };
    let world = run.world(&opened.cloud, &opened.state.uid, record);
    // Only looked up: to send a create again would make what is about to be deleted.
    look_up(&world).await.map_err(OperationError::Unsettled)?;
    if let Some(recorder) = &recorder {
        opened.held = Some(recorder.held().await);
    }
    let recorded = world.record.state();
    let (mut prepared, mut observed) = unless_stopped(run.stop, make_plan(env, &opened, &recorded, also)).await?;
    on_plan(&prepared);
    if !prepared.plan.errors.is_empty() {
        return Err(OperationError::Refused(prepared.plan.errors));
    }
    adopt(&world, &observed).await.map_err(OperationError::Unsettled)?;
    if let Some(recorder) = &recorder {
        recorder.update(|state| state.delete_begun = true).await?;
    }
    (run.events)(Event::Phase("delete"));
    let before = world.record.state();
    let ran = Box::pin(scripts::run(&run, &opened.store, &world, scripts::take(&mut prepared.plan), &observed)).await;
    let mut outcome = Outcome::default();
    let features = &before.model.features;
    let domains = list_domains(&before, &observed);
    if features.create_balancers()
        || features.volumes
        || !domains.is_empty()
        || before.model.scales()
        || !observed.scaling_groups.is_empty()
        || !prepared.leftovers.is_empty()
    {
        // Controllers go on making things until the machines have ended; only then does a look show all.
        let proven = prepared.leftovers.clone();
        world
            .record
            .update(Box::new(move |state| state.leftovers = proven))
            .await
            .map_err(|error| OperationError::Unsettled(Failure::Record(error)))?;
        let is_first = |of: &ResourceId| {
            matches!(of, ResourceId::Records | ResourceId::Runner | ResourceId::Instance(_) | ResourceId::ScalingGroup(_))
        };
        prepared.plan.actions.retain(|action| is_first(&action.resource));
        outcome = run.watched(apply::run(&prepared.plan, Arc::clone(&world), None, &observed)).await;
        if outcome.is_complete() && !outcome.stopped {
            // With the record as it was, so that copies of the machines are still known not to be the cluster's.
            let known = State { leftovers: prepared.leftovers, ..State::clone(&before) };
            (prepared, observed) = unless_stopped(run.stop, make_plan(env, &opened, &known, also)).await?;
            scripts::take(&mut prepared.plan);
        }
    }
    if outcome.is_complete() && !outcome.stopped {
        let inputs = hosts::inputs(env, &before).await?;
        let rest = run.watched(apply::run(&prepared.plan, Arc::clone(&world), inputs, &observed)).await;
        outcome = Outcome { done: outcome.done.into_iter().chain(rest.done).collect(), ..rest };
    }

    outcome.done.splice(0..0, ran);

    (run.events)(Event::Phase("verify"));
    // Everything is listed by tag, but roles and the API's balancer, which are read by name.
    let mut named = State::clone(&before);
    named.resources.retain(|resource, _| {
        matches!(
            resource,
            ResourceId::IamRole(_) | ResourceId::InstanceProfile(_) | ResourceId::LoadBalancer | ResourceId::TargetGroup
        ) || matches!(resource, ResourceId::PodRole(_) | ResourceId::OidcProvider(_))
    });
    // Auto Scaling groups are listed only for a cluster that may have some.
    let groups = before.applied_model.iter().flat_map(|applied| &applied.groups).filter(|group| group.scaling().is_some());
    named.model.groups.extend(groups.cloned());
    named.model.runner = named.model.runner.or_else(|| before.applied_model.as_ref()?.runner.clone());
    named.hosts = world.record.state().hosts.clone();
    let again = observe(opened.cloud.as_ref(), &Scope::Uid(opened.state.uid.clone()), &opened.zone, name, Some(&named)).await?;
    // With the record as it was: by it, copies of what is gone now are known not to be the cluster's.
    let before = State { issuers: world.record.state().issuers.clone(), ..State::clone(&before) };
    let mut left = delete(name, &opened.state.uid, &opened.state.region, &before, &again);
    if outcome.done.iter().any(|done| matches!(done.action.resource, ResourceId::Leftover(..))) {
        named.leftovers = prepared.leftovers;
        Box::pin(besides::besides(opened.cloud.as_ref(), &mut left, &named, &again, also)).await?;
    }
    besides::add_records(opened.cloud.as_ref(), &mut left, &domains).await?;
    let remaining: Vec<String> = left
        .actions
        .iter()
        .filter(|action| action.verb == Verb::Delete && !action.empties_group())
        .map(|action| action.twin().map_or_else(|| action.resource.to_string(), |id| format!("{} twin {id}", action.resource)))
        .collect();
    let (mut kept, mut kept_snapshots) = (None, None);
    if remaining.is_empty() && outcome.is_complete() && !outcome.stopped {
        let held = match &recorder {
            Some(recorder) => Some(recorder.held().await),
            None => None,
        };
        opened.store.forget(held.as_ref(), !purge).await?;
        let snapshots = if purge { 0 } else { opened.store.snapshot_ids().await?.len() };
        kept_snapshots = (snapshots > 0).then(|| (snapshots, format!("{}/etcd", opened.store.location())));
        kept = (!purge && recorder.is_some()).then(|| format!("{}/revisions", opened.store.location()));
    }
    Ok(DeleteReport {
        cluster: name.to_owned(),
        outcome,
        remaining,
        kept,
        kept_snapshots,
        on_hosts: prepared.plan.on_hosts,
        kept_objects: prepared.plan.kept,
        blockers: prepared.plan.blockers,
        calls: opened.cloud.calls(),
        seconds: run.seconds(),
    })
}
