//! Create and update: one operation, the first revision or a later one.

pub(crate) mod changed;
pub(crate) mod planning;
pub(crate) mod request;
pub(crate) mod saved;
pub(crate) mod ssh_access;
pub(crate) mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::apply::drain::{self, Ending, Terms};
use crate::apply::resume::{Settled, adopt};
use crate::apply::{self, Event, NodeInputs, Outcome, Record, Sink};
use crate::cloud::Calls;
use crate::cluster::{Cni, Platform, Role};
use crate::desired::ResourceId;
use crate::desired::machines::node_name;
use crate::observe::updates;
use crate::operation::etcd::{Next, majority, recovery, saving_nodes};
use crate::operation::roll::forecast::{Drained, warn_of_drains};
use crate::operation::roll::{End, Rolled, replace_dead};
use crate::operation::runner;
use crate::operation::update::planning::{NO_UID, Prepared, Purpose, make_plan, refuse_early};
use crate::operation::update::request::UpdateRequest;
use crate::plan::runner::stores_program;
use crate::plan::{ActionKind, Blocker, PHASES};
use crate::recorded::{EtcdSource, NodePhase, State};
use crate::run::keys::{NewCluster, create_pki, refuse_other_cas, require_pki};
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;

/// What a run did.
pub struct Report {
    pub cluster: String,
    pub outcome: Outcome,
    /// How the replacement of dead control planes where there were some.
    pub rolled: Option<End>,
    pub settled: Vec<Settled>,
    pub calls: Calls,
    pub seconds: f64,
    /// Machines that joined, and machines that should.
    pub joined: (usize, usize),
    /// The user installs the pod network, so it is unknown whether they are Ready.
    pub waits_for_network: bool,
    /// `(phase, seconds)`
    pub phases: Vec<(String, f64)>,
    pub on_hosts: bool,
    /// Dead hosts that left without a reset.
    pub unreset: Vec<Blocker>,
    /// The recorded resources that AWS bills by the hour, by kind.
    pub billed: BTreeMap<&'static str, usize>,
    /// As [`Prepared::continuation`].
    pub continuation: Option<String>,
}

/// The dry run: reads, and writes nothing, not even to the store.
pub async fn prepare_update(env: &Env, request: &UpdateRequest) -> Result<Prepared, OperationError> {
    plan_dry_run(env, request, &open(env, request.target()).await?).await
}

/// The dry run of an update, with notes on certificates and newer releases. The machines are asked while the account is read.
pub async fn prepare_update_with_news(env: &Env, request: &UpdateRequest) -> Result<(Prepared, Vec<String>), OperationError> {
    let opened = open(env, request.target()).await?;
    let asking = async { Ok(updates::ask_early(env, &opened.state).await) };
    let (prepared, early) = futures::try_join!(Box::pin(plan_dry_run(env, request, &opened)), asking)?;
    let mut news = updates::describe(env, &prepared.cluster, &prepared.state, &prepared.observed, early).await;
    if !prepared.is_without_keys {
        let drained = Drained { leaving: list_removed(&prepared), ..Drained::default() };
        let warnings = warn_of_drains(env, &prepared.state, &prepared.observed, &prepared.cluster, drained).await;
        news.splice(0..0, warnings.into_iter().map(|warning| format!("warning: {warning}")));
    }
    Ok((prepared, news))
}

/// The instances that the plan drains, including the members of Auto Scaling groups that it detaches first.
pub(super) fn list_removed(prepared: &Prepared) -> BTreeSet<String> {
    let is_drained = prepared.plan.list_drains().next().is_some();
    if is_drained {
        super::update::volumes::leaving_by(&prepared.plan, &prepared.state, &prepared.observed)
    } else {
        BTreeSet::new()
    }
}

async fn plan_dry_run(env: &Env, request: &UpdateRequest, opened: &Opened) -> Result<Prepared, OperationError> {
    let mut state = opened.state.clone();
    if opened.held.is_none() {
        // The uid is made when the cluster is registered; until then every look at the plan is the same.
        state.uid = NO_UID.to_owned();
    }
    refuse_early(opened, request)?;
    if let Some(own) = &request.own_cas {
        refuse_other_cas(&opened.store, &opened.cluster.name, own).await?;
    }
    make_plan(env, opened, request, state, Purpose::DryRun).await
}

/// Locks, settles what an earlier run left, plans, shows the plan through `on_plan`, and applies it.
pub async fn apply_update(
    env: &Env,
    request: &UpdateRequest,
    events: Sink,
    stop: CancellationToken,
    on_plan: &(dyn Fn(&Prepared) + Sync),
) -> Result<Report, OperationError> {
    let look = async |env: &Env| {
        let mut opened = open(env, request.target()).await?;
        refuse_early(&opened, request)?;
        // Only the lock's write shows the bucket's default key, so a saved plan does not have it.
        if opened.held.is_none()
            && request.saved.is_none()
            && let Some(bucket) = opened.cluster.schedule.as_mut().and_then(|schedule| schedule.bucket.as_mut())
        {
            bucket.kms_key = env.objects.describe(&opened.state.cluster).kms_key;
        }
        ssh_access::before_settling(env, &opened).await?;
        Ok(opened)
    };
    env.locked(&events, &stop, look, async |run, opened| locked(run, opened, request, on_plan).await).await
}

async fn locked(
    run: LockedRun<'_>,
    mut opened: Opened,
    request: &UpdateRequest,
    on_plan: &(dyn Fn(&Prepared) + Sync),
) -> Result<Report, OperationError> {
    let env = &run.env;
    let (mut recorder, mut settled) = (None, vec![]);
    if let Some(held) = opened.held.take() {
        let held = Arc::new(Recorder::new(opened.store.clone(), held));
        (_, settled) = run.settled(&mut opened, &held).await?;
        recorder = Some(held);
    }
    let state = recorder.as_ref().map_or_else(|| opened.state.clone(), |recorder| Arc::unwrap_or_clone(recorder.state()));
    let prepared = make_plan(env, &opened, request, state, Purpose::Apply).await?;
    if let Some(review) = &request.reviewed {
        review.admit_update(&prepared)?;
    }
    on_plan(&prepared);
    if !prepared.plan.errors.is_empty() {
        return Err(OperationError::Refused(prepared.plan.errors));
    }
    if let Some(refusal) = prepared.plan.blocked_by {
        return Err(OperationError::Refused(vec![refusal]));
    }

    if prepared.is_new {
        opened.store.refuse_public().await?;
    }
    // Before the state: a run without the flag may continue from there, and would generate CAs.
    if let Some(own) = &request.own_cas {
        refuse_other_cas(&opened.store, &opened.cluster.name, own).await?;
        if let Some(new) = NewCluster::of(&prepared.state) {
            create_pki(env, &opened.store, run.lock, own, new).await?;
        }
    }
    // A runner that exists has to read the state that is written next. A first program follows the state, which accounts for it.
    let (stores_program, has_runner) = (stores_program(&prepared.plan), prepared.state.runner_key.is_some());
    if stores_program && has_runner {
        Box::pin(runner::store_program(&run, &opened.store)).await?;
    }
    let recorder = register(&run, &opened, &prepared, request, recorder).await?;
    Box::pin(runner::provide(&run, &opened.store, &recorder)).await?;
    if stores_program && !has_runner {
        Box::pin(runner::store_program(&run, &opened.store)).await?;
    }
    let mut outcome = Box::pin(carry_out(&run, &opened, &recorder, &prepared)).await?;
    let mut rolled = None;
    if outcome.is_complete() && !outcome.stopped && !prepared.plan.dead.is_empty() {
        let Rolled { outcome: then, end, .. } = replace_dead(&run, &mut opened, &recorder).await?;
        outcome.done.extend(then.done);
        // What a roll has got over is no failure.
        outcome.failed.extend(then.failed.into_iter().filter(|_| end != End::Done));
        outcome.stopped = then.stopped;
        rolled = Some(end);
    }
    finish(&recorder, &prepared, &outcome, rolled.as_ref()).await?;
    let state = recorder.state();
    let (joined, wanted) = count_nodes(&prepared, &state, &outcome);
    let is_node = |slot: &String| state.hosts.get(slot).is_some_and(|known| known.role.joins());
    let dead = prepared.observed.hosts.iter().filter(|(slot, seen)| seen.dead.is_some() && is_node(slot)).count();
    Ok(Report {
        cluster: prepared.cluster.name.clone(),
        joined: (joined.saturating_sub(dead), wanted),
        billed: if prepared.plan.on_hosts { BTreeMap::new() } else { count_billed(&state) },
        on_hosts: prepared.plan.on_hosts,
        continuation: prepared.continuation.clone(),
        unreset: prepared.plan.kept.clone(),
        waits_for_network: prepared.cluster.network.cni == Cni::None && !state.was_adopted,
        phases: phases(&outcome),
        outcome,
        rolled,
        settled,
        calls: opened.cloud.calls(),
        seconds: run.seconds(),
    })
}

/// Applies the plan of a registered cluster.
pub(super) async fn carry_out(
    run: &LockedRun<'_>,
    opened: &Opened,
    recorder: &Arc<Recorder>,
    prepared: &Prepared,
) -> Result<Outcome, OperationError> {
    let env = &run.env;
    // A source that was recorded may be gone, and then the plan has none.
    if prepared.plan.etcd_source.is_some() || (recorder.state().restores_etcd() && prepared.continuation.is_none()) {
        let source = prepared.plan.etcd_source.clone().unwrap_or(EtcdSource::Empty);
        recorder.update(move |state| state.begin_recovery(source)).await?;
    }
    recovery::add_older_keys(run, &opened.store, &prepared.state, &prepared.plan).await?;
    let saving = run.with_nodes(saving_nodes(env, &opened.store, recorder, run.lock, Next::Configured));
    let world = saving.world(&opened.cloud, &opened.state.uid, Arc::clone(recorder) as Arc<dyn Record>);
    adopt(&world, &prepared.observed).await.map_err(OperationError::Unsettled)?;
    let pki = match NewCluster::of(&prepared.state) {
        Some(new) => create_pki(env, &opened.store, run.lock, &Default::default(), new).await?,
        None => require_pki(&opened.store, &prepared.state).await?,
    };
    let inputs = Arc::new(NodeInputs { cluster: prepared.state.with_leaving(&prepared.cluster), pki, in_place: false });

    let outdated = BTreeSet::from_iter(list_removed(prepared).iter().map(|instance| node_name(instance).to_owned()));
    world.drains.set_terms(Terms { is_forced: prepared.force, outdated: Arc::new(outdated), ..Terms::default() });

    (run.events)(Event::Phase("apply"));
    let mut outcome =
        run.watched(apply::run(&prepared.plan, Arc::clone(&world), Some(Arc::clone(&inputs)), &prepared.observed)).await;
    let is_complete = outcome.is_complete() && !outcome.stopped;
    if prepared.plan.list_drains().next().is_some() {
        let state = recorder.state();
        let fleet = apply::fleet_of(&state, &inputs, &apply::addresses(&state, &prepared.observed.instances));
        let ending = if is_complete { Ending::Complete } else { Ending::Unfinished };
        run.watched(Box::pin(drain::tidy_up(&world, &Arc::new(fleet), ending))).await;
    }
    if prepared.continuation.is_none() {
        let mut left_out = vec![];
        while let Some(rest) = majority::plan_without_failures(run, opened, &recorder.state(), &outcome, &mut left_out).await? {
            if let Some(source) = rest.plan.etcd_source.clone() {
                recorder.update(move |state| state.begin_recovery(source)).await?;
            }
            let names = Vec::from_iter(left_out.iter().map(ToString::to_string)).join(", ");
            (run.events)(Event::Note(format!("the control plane is restored without {names} for now")));
            let later = run.watched(apply::run(&rest.plan, Arc::clone(&world), Some(Arc::clone(&inputs)), &rest.observed)).await;
            outcome.skipped.retain(|skipped| rest.plan.actions.iter().all(|action| action.id != skipped.action.id));
            outcome.append(later);
        }
        recovery::finish(run, recorder, is_complete).await?;
        if is_complete {
            outcome.append(run.watched(recovery::delete_unused_volumes(&world)).await?);
        }
    }
    Ok(outcome)
}

/// Writes the revision and the state that names it, before anything is made.
async fn register(
    run: &LockedRun<'_>,
    opened: &Opened,
    prepared: &Prepared,
    request: &UpdateRequest,
    recorder: Option<Arc<Recorder>>,
) -> Result<Arc<Recorder>, OperationError> {
    let recorder = match recorder {
        Some(recorder) => recorder,
        None => {
            let held = opened.store.first(prepared.state.clone()).await?;
            Arc::new(Recorder::new(opened.store.clone(), held))
        }
    };
    let revision = match (&request.spec, prepared.new_revision) {
        (Some(spec), true) => Some(run.env.origin(opened.store.add_revision(&spec.bytes).await?)),
        _ => None,
    };
    if opened.held.is_none() {
        // A first state takes no other one's place, so that nothing but the lock keeps it from a store whose cluster was deleted meanwhile.
        run.lock.check().await?;
    }
    let total = u32::try_from(prepared.plan.actions.len()).unwrap_or(u32::MAX);
    let begun = run.env.begin(total);
    let (model, pinned) = (prepared.cluster.clone(), prepared.plan.images.clone());
    let federation = prepared.plan.federation.clone();
    let surveyed = match model.platform {
        Platform::Ec2(_) => None,
        Platform::Hosts => Some(prepared.state.clone()),
    };
    recorder
        .update(move |state| {
            if let Some(revision) = revision {
                state.revise(revision);
            }
            // The survey has enlisted hosts, and moved those that have another slot now.
            if let Some(surveyed) = surveyed {
                (state.hosts, state.nodes, state.resources) = (surveyed.hosts, surveyed.nodes, surveyed.resources);
            }
            state.register(model);
            state.images = pinned;
            state.record_federation(federation);

            state.last_run = Some(begun);
            state.delete_begun = false;
        })
        .await?;
    if request.spec.is_some() {
        // After the state: a run that has lost it stops there, and brings back no spec of a cluster that is deleted.
        opened.store.set_spec(Some(run.lock)).await?;
    }
    Ok(recorder)
}

async fn finish(recorder: &Recorder, prepared: &Prepared, outcome: &Outcome, rolled: Option<&End>) -> Result<(), OperationError> {
    if recorder.fence().is_some() {
        return Ok(());
    }
    let complete = rolled.map_or(outcome.is_complete() && !outcome.stopped, |end| *end == End::Done);
    let done = u32::try_from(outcome.done.len()).unwrap_or(u32::MAX);
    let model = prepared.cluster.clone();
    // A limited plan leaves the rest of its revision to the next whole one.
    let is_applied = complete && prepared.continuation.is_none();
    recorder
        .update(move |state| {
            if is_applied {
                state.applied = state.revision;
                state.applied_model = Some(model);
            }
            state.forget_empty_groups();
            if let Some(run) = &mut state.last_run {
                run.finished = complete;
                run.actions_done = Some(done);
                // How many steps a roll has is known only at its end.
                run.actions_total = run.actions_total.max(done);
            }
        })
        .await?;
    Ok(())
}

fn count_billed(state: &State) -> BTreeMap<&'static str, usize> {
    let mut counts = BTreeMap::new();
    for kind in state.resources.keys().filter_map(ResourceId::name_billed_kind) {
        *counts.entry(kind).or_default() += 1;
    }
    counts
}

/// The nodes that have joined, and those that should.
fn count_nodes(prepared: &Prepared, state: &State, outcome: &Outcome) -> (usize, usize) {
    let cluster = &prepared.cluster;
    let of_etcd = state.served(cluster, Role::Etcd).filter(|(_, node, _)| node.phase == NodePhase::Joined).count();
    let mut joined = state.nodes.values().filter(|node| node.phase == NodePhase::Joined).count() - of_etcd;
    let mut wanted: u32 = cluster.groups.iter().filter(|group| group.role.joins()).map(|group| group.slot_count()).sum();
    // The state records no members of Auto Scaling groups.
    for (group, ..) in cluster.scaled() {
        let desired = prepared.plan.groups.iter().find(|summary| summary.name == group.name).map_or(0, |summary| summary.want);
        let wait = ActionKind::Await.of(&ResourceId::ScalingGroup(group.name.clone()));
        let is_full = outcome.done.iter().any(|done| done.action.id == wait);
        let observed = prepared.observed.scaling_groups.iter().find(|seen| seen.instance_group() == group.name);
        let serving = if is_full { desired } else { observed.map_or(0, |seen| seen.serving()).min(desired) };
        joined += serving as usize;
        wanted += desired;
    }
    (joined, wanted as usize)
}

/// How long each part of the run took, from its first start to its last end.
fn phases(outcome: &Outcome) -> Vec<(String, f64)> {
    PHASES
        .into_iter()
        .filter_map(|name| {
            let of = outcome.done.iter().filter(|done| done.action.phase() == name);
            let begun = of.clone().map(|done| done.started).fold(f64::INFINITY, f64::min);
            let ended = of.map(|done| done.started + done.seconds).fold(0.0, f64::max);
            begun.is_finite().then(|| (name.to_owned(), ended - begun))
        })
        .collect()
}
