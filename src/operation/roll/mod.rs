//! Rolling update: machines that are behind are replaced, one decision of [`crate::rolling::next_step`] after the other.
//!
//! Nothing but what the cluster needs to be found again is recorded: cordons, withdrawn addresses, snapshots, phases of nodes. Each
//! decision is made from a fresh look, so the next run continues one that was killed.

mod asked;
pub(super) mod drains;
pub(crate) mod forecast;
pub(super) mod losses;
pub(super) mod observer;
mod patch;
mod progress;
mod publication;
pub(super) mod refusals;
mod rollout;
pub(super) mod run;
pub(super) mod scaled;
pub(super) mod steps;
pub(super) mod view;

pub(super) use asked::REQUESTED_WITH_ALL;
pub(super) use refusals::{refuse_missing_logins, refuse_new_instances};
pub use scaled::ScaledRoll;
pub(super) use scaled::is_about_templates;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::apply::resume::{Settled, adopt};
use crate::apply::{Event, NodeInputs, Outcome, Sink};
use crate::cloud::Calls;
use crate::cluster::{Cluster, Role};
use crate::desired::{ResourceId, Slot, desired, roles};
use crate::diagnostic::Diagnostic;
use crate::observed::Observed;
use crate::operation::etcd::{Next, saving_nodes};
use crate::operation::update::planning::{Purpose, make_plan};
use crate::operation::update::request::{Staging, UpdateRequest, refuse_overtaken};
use crate::plan::{Plan, Work as Does, found::Found, slot_of};
use crate::recorded::{NodePhase, State};
use crate::rolling::{Decision, Line, Time, View, outline};
use crate::run::keys::require_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;
use crate::task::NodeTask;
use observer::{Memory, Observer};
use refusals::{check, refuse_during_upgrade, refuse_hosts, refuse_other_kind, refuse_unborn};
pub(super) use rollout::Rollout;

/// What is asked for.
#[derive(Clone, Debug, Default)]
pub struct RollRequest {
    pub name: Option<String>,
    /// Instance groups by name; empty: all.
    pub groups: Vec<String>,
    /// Roles of instance groups; empty: all.
    pub roles: Vec<String>,
    /// Begin although the cluster is not well.
    pub force: bool,
    /// Bring a roll that was interrupted to rest.
    pub abort: bool,
    /// Only control planes that are as good as gone, not those that are merely behind.
    pub dead: bool,
    /// Also machines that want a reboot, or for which there is a newer containerd.
    pub outdated: bool,
    /// Also machines that need no update.
    pub all: bool,
    /// Install the updates of packages in place, and replace nothing.
    pub patch: bool,
    /// No machine is begun after this time.
    pub window: Option<std::time::Duration>,
    /// From this time on the roll only finishes what it has begun, and then ends as [`End::Stopped`].
    pub until: Option<jiff::Timestamp>,
    pub staging: Option<Staging>,
    /// This machine alone, as it was typed.
    pub instance: Option<String>,
    /// Nobody watches the roll, and it leaves the cordons of an unfinished patch as they are.
    pub is_repair: bool,
}

/// What a roll would do.
pub struct RollPrepared {
    pub cluster: String,
    pub view: View,
    pub lines: Vec<Line>,
    /// Auto Scaling groups follow after the lines.
    pub scaled: Vec<ScaledRoll>,
    /// How many machines all Auto Scaling groups have.
    pub scaled_machines: usize,
    /// How long it takes if all goes well.
    pub seconds: Time,
    pub end: Decision,
    /// What was not well before, and is left as it is.
    pub unhealthy: Vec<String>,
    /// Warnings about local PVs.
    pub volumes: Vec<String>,
    /// Warnings about the pods that it would evict.
    pub workloads: Vec<String>,
    /// Bastions that are behind: nothing of a roll is for them.
    pub bastions: Vec<String>,
    pub patches: Option<patch::PatchSurvey>,
    pub calls: Calls,
    pub location: String,
}

impl RollPrepared {
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.scaled.is_empty() && self.patches.iter().all(|patches| patches.bastions.is_empty())
    }
}

/// How a roll ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    Done,
    Blocked(Diagnostic),
    /// By an interrupt, or by [`RollRequest::until`].
    Stopped,
}

/// What a roll did.
pub struct RollReport {
    pub cluster: String,
    pub end: End,
    /// Kubeconfigs name a control-plane node, and one of those was replaced.
    pub moved_api: bool,
    /// An IAM role that the spec no longer needs has stayed for its machines, and an update may now delete it.
    pub has_surplus_role: bool,
    /// With `--patch`, how many machines had something to install.
    pub to_patch: Option<usize>,
    pub outcome: Outcome,
    pub settled: Vec<Settled>,
    pub calls: Calls,
    pub seconds: f64,
}

pub(super) fn of(request: &RollRequest) -> UpdateRequest {
    UpdateRequest { name: request.name.clone(), ..UpdateRequest::default() }
}

async fn open_for_roll(env: &Env, request: &RollRequest) -> Result<Opened, OperationError> {
    let opened = open(env, of(request).target()).await?;
    refuse_overtaken(request.staging.as_ref(), &opened.state)?;
    refuse_during_upgrade(env, &opened, request.instance.as_deref()).await?;
    check(&opened.cluster, request)?;
    refuse_other_kind(&opened, request).await?;
    Ok(opened)
}

/// The dry run: looks, and asks [`crate::rolling::next_step`] what it would do if all went well.
pub async fn prepare_roll(env: &Env, request: &RollRequest) -> Result<RollPrepared, OperationError> {
    let opened = open_for_roll(env, request).await?;
    let prepared = make_plan(env, &opened, &of(request), opened.state.clone(), Purpose::Roll).await?;
    let state = with_images(prepared.state, &prepared.plan);
    refuse_unborn(&state)?;
    refuse_hosts(&prepared.plan)?;
    let mut rollout = Rollout::new(&opened.cluster, request, &state, prepared.observed)?;
    rollout.add_outdated(env, &state).await?;
    rollout.add_asked(&state)?;
    let keys = require_pki(&opened.store, &opened.state).await?;
    let inputs = Arc::new(NodeInputs {
        cluster: opened.cluster.clone(),
        pki: keys,
        in_place: rollout.is_in_place() || rollout.holds_cordons(&state),
    });
    let observer = Observer { env, cloud: Arc::clone(&opened.cloud), nodes: env.nodes(Arc::clone(&opened.cloud)), inputs };
    let patches = Box::pin(rollout.survey_patches(&observer, &state)).await?;
    let mut memory = Memory::default();
    let seen = observer.look(&rollout, &state, &mut memory).await?;
    let view = view::view(&rollout, &state, &seen, &mut memory, observer::now(env));
    let (lines, seconds, end) = outline(&view, env.node_limit);
    let scaled = if patches.is_some() { vec![] } else { rollout.outline_scaled() };
    let seconds = seconds + scaled.iter().map(|roll| roll.seconds).max().unwrap_or_default();
    let unhealthy = view.machines.iter().filter(|machine| machine.unhealthy_before && !machine.is_behind());
    let losses = losses::find_for_roll(env, &state, &rollout).await;
    let end = if end.stop().is_some() { end } else { rollout.find_kept_member(&scaled, &seen, view.now).unwrap_or(end) };
    let end = losses.refusal.map_or(end, Decision::Blocked);
    let drained = drains::list_drained(&rollout, &view, &lines);
    Ok(RollPrepared {
        workloads: super::roll::forecast::warn_of_drains(env, &state, &rollout.observed, &rollout.cluster, drained).await,
        volumes: losses.warnings,
        cluster: opened.cluster.name.clone(),
        unhealthy: unhealthy.map(|machine| format!("{} is not Ready", machine.slot)).collect(),
        bastions: rollout.bastions,
        patches,
        view,
        lines,
        scaled,
        scaled_machines: rollout.observed.scaling_groups.iter().map(|group| group.members.len()).sum(),
        seconds,
        end,
        calls: opened.cloud.calls(),
        location: opened.store.location(),
    })
}

/// Locks, settles what an earlier run left, and rolls until all is done, something blocks, or `stop` is cancelled.
pub async fn apply_roll(
    env: &Env,
    request: &RollRequest,
    events: Sink,
    stop: CancellationToken,
) -> Result<RollReport, OperationError> {
    let open = async |env: &Env| open_for_roll(env, request).await;
    env.locked(&events, &stop, open, async |run, opened| locked(run, opened, request).await).await
}

async fn locked(run: LockedRun<'_>, mut opened: Opened, request: &RollRequest) -> Result<RollReport, OperationError> {
    let Some(held) = opened.held.take() else {
        return Err(run.env.unknown(&opened.cluster.name).await?);
    };
    refuse_unborn(&opened.state)?;
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let Rolled { settled, outcome, end, finished_groups, to_patch } = rolled(&run, request, &mut opened, &recorder).await?;
    record_end(&recorder, &outcome, &end, finished_groups).await?;
    let joined_plane =
        outcome.done.iter().any(|done| matches!(done.action.work, Does::Node { task: NodeTask::JoinControlPlane, .. }));
    let has_surplus_role = recorder.state().resources.keys().any(|resource| match resource {
        ResourceId::IamRole(role) => !roles::is_wanted(&opened.cluster, *role),
        _ => false,
    });
    Ok(RollReport {
        has_surplus_role,
        to_patch,
        moved_api: joined_plane && !opened.cluster.has_zone() && opened.cluster.api.load_balancer.is_none(),
        cluster: opened.cluster.name.clone(),
        end,
        outcome,
        settled,
        calls: opened.cloud.calls(),
        seconds: run.seconds(),
    })
}

pub(crate) struct Rolled {
    settled: Vec<Settled>,
    pub outcome: Outcome,
    pub end: End,
    finished_groups: BTreeSet<String>,
    to_patch: Option<usize>,
}

/// The end of an update: dead control planes are replaced as a roll replaces them, under the update's lock, and nothing else is.
pub(crate) async fn replace_dead(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
) -> Result<Rolled, OperationError> {
    let request = RollRequest {
        name: Some(opened.cluster.name.clone()),
        roles: vec![Role::ControlPlane.as_str().to_owned()],
        // Another one may be unhealthy as well: the quorum decides, whoever it is.
        force: true,
        dead: true,
        ..RollRequest::default()
    };
    rolled(run, &request, opened, recorder).await
}

pub(super) async fn rolled(
    run: &LockedRun<'_>,
    request: &RollRequest,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
) -> Result<Rolled, OperationError> {
    let run = &run.with_nodes(saving_nodes(&run.env, &opened.store, recorder, run.lock, Next::Replaced));
    let env = &run.env;
    let (world, settled) = run.settled(opened, recorder).await?;
    let prepared = make_plan(env, opened, &of(request), Arc::unwrap_or_clone(recorder.state()), Purpose::Roll).await?;
    let state = with_images(Arc::unwrap_or_clone(recorder.state()), &prepared.plan);
    refuse_hosts(&prepared.plan)?;
    let mut rollout = Rollout::new(&opened.cluster, request, &state, prepared.observed)?;
    rollout.add_outdated(env, &state).await?;
    let (replacing, deleting) = (rollout.add_asked(&state)?, rollout.deleting.clone());
    losses::find_for_roll(env, &state, &rollout).await.accept(run.events)?;
    adopt(&world, &rollout.observed).await.map_err(OperationError::Unsettled)?;
    let pki = require_pki(&opened.store, &opened.state).await?;
    let inputs = Arc::new(NodeInputs {
        cluster: opened.cluster.clone(),
        pki,
        in_place: rollout.is_in_place() || rollout.holds_cordons(&state),
    });
    let observer =
        Observer { env, cloud: Arc::clone(&opened.cloud), nodes: Arc::clone(&world.nodes), inputs: Arc::clone(&inputs) };
    let patches = Box::pin(rollout.survey_patches(&observer, &state)).await?;
    let (begun, images, is_patch) = (env.begin(0), state.images, patches.is_some());
    let (federation, is_repair) = (prepared.plan.federation, request.is_repair);
    let edit = move |state: &mut State| {
        state.record_federation(federation);
        state.patch_begun = is_patch || (is_repair && state.is_patching());
        (state.last_run, state.images, state.replacing, state.deleting) = (Some(begun), images, replacing, deleting);
    };
    recorder.update(edit).await?;

    (run.events)(Event::Phase("apply"));
    let (mut outcome, mut end) = match &patches {
        Some(patches) => run.watched(Box::pin(patch::roll(&rollout, patches, &observer, &world))).await?,
        None => run.watched(scaled::roll(&mut rollout, &observer, Arc::clone(&world), Arc::clone(&inputs))).await?,
    };
    end = run.watched(drains::finish(&rollout, &world, &inputs, end)).await;
    if end == End::Done {
        let deleted = run.watched(Box::pin(super::etcd::recovery::delete_unused_volumes(&world))).await?;
        end = crate::operation::upgrade::fetch::end_of(&deleted, |action| format!("{} cannot be deleted", action.resource));
        outcome.append(deleted);
    }
    let to_patch = patches.map(|patches| patches.bastions.len() + rollout.behind.len());
    Ok(Rolled { to_patch, settled, outcome, end, finished_groups: rollout.finishes(&recorder.state()) })
}

/// How many steps there are is known only at the end.
pub(super) async fn record_end(
    recorder: &Recorder,
    outcome: &Outcome,
    end: &End,
    groups: BTreeSet<String>,
) -> Result<(), OperationError> {
    if recorder.fence().is_some() {
        return Ok(());
    }
    let (done, finished) = (u32::try_from(outcome.done.len()).unwrap_or(u32::MAX), *end == End::Done);
    let edit = move |state: &mut State| {
        if finished {
            state.replacing.retain(|group, _| !groups.contains(group));
            (state.deleting, state.patch_begun) = (None, state.is_patching());
        }
        if let Some(run) = &mut state.last_run {
            (run.finished, run.actions_done, run.actions_total) = (finished, Some(done), done);
        }
    };
    Ok(recorder.update(edit).await?)
}

/// With the images of all groups: a state that was recovered in the middle of a roll knows only those that machines of it run on.
pub(super) fn with_images(mut state: State, plan: &Plan) -> State {
    let known = plan.images.iter().map(|(key, image)| (key.clone(), image.clone()));
    state.images.extend(known);
    state
}

/// Whether a machine of this phase was part of the cluster.
fn has_joined(phase: NodePhase) -> bool {
    phase >= NodePhase::Joined
}

/// Slots of the desired machines of a cluster, by their text: what a slot's text means.
fn slots(cluster: &Cluster, observed: &Observed, state: &State) -> BTreeMap<String, Slot> {
    let found = Found::new(observed, &state.uid, state);
    let there: BTreeSet<Slot> =
        found.instances.iter().filter_map(|(resource, twins)| slot_of(resource, twins.first()?)).collect();
    let wanted = desired(cluster, &there, &BTreeSet::new(), &BTreeMap::new()).machines.into_iter().map(|machine| machine.slot);
    there.iter().cloned().chain(wanted).map(|slot| (slot.to_string(), slot)).collect()
}
