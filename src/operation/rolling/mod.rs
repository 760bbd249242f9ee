//! Rolling update: machines that are behind are replaced, one decision of [`crate::rolling::next_step`] after the other.
//!
//! Nothing but what the cluster needs to be found again is recorded: cordons, withdrawn addresses, snapshots, phases of nodes. Each
//! decision is made from a fresh look, so the next run continues one that was killed.

mod apis;
mod etcd;
mod fetch;
mod hops;
mod observer;
mod publication;
mod refusals;
mod run;
mod steps;
mod upgrade;
mod view;

pub use apis::{ApiUse, ApiUses};
pub use upgrade::{Hop, UpgradePrepared, UpgradeReport, UpgradeRequest, apply_upgrade, prepare_upgrade};

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::apply::resume::{Settled, adopt};
use crate::apply::{Event, NodeInputs, Outcome, Sink};
use crate::cloud::Calls;
use crate::cluster::policy::EtcdVersion;
use crate::cluster::{Cluster, KubernetesVersion, Platform, Role};
use crate::desired::{ResourceId, Slot, desired};
use crate::diagnostic::Diagnostic;
use crate::observe::updates::outdated;
use crate::observed::Observed;
use crate::operation::etcd::{Next, saving_nodes};
use crate::operation::planning::{Purpose, make_plan, user_data_of};
use crate::operation::request::UpdateRequest;
use crate::plan::{Action, Input, Plan, Work as Does, found::Found, plan_with, slot_of};
use crate::recorded::{NodePhase, State};
use crate::rolling::{Decision, Line, Time, View, outline};
use crate::run::keys::{pki_of, stored_pki};
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;
use crate::task::NodeTask;
use observer::{Memory, Observer};
use refusals::{check, refuse_hosts, refuse_unborn};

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
}

/// What a roll would do.
pub struct RollPrepared {
    pub cluster: String,
    pub view: View,
    pub lines: Vec<Line>,
    /// How long it takes if all goes well.
    pub seconds: Time,
    pub end: Decision,
    /// What was not well before, and is left as it is.
    pub unhealthy: Vec<String>,
    /// Bastions that are behind: nothing of a roll is for them.
    pub bastions: Vec<String>,
    pub calls: Calls,
    pub location: String,
}

/// How a roll ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    Done,
    Blocked(Diagnostic),
    /// By an interrupt.
    Stopped,
}

/// What a roll did.
pub struct RollReport {
    pub cluster: String,
    pub end: End,
    /// Kubeconfigs name a control-plane node, and one of those was replaced.
    pub moved_api: bool,
    pub outcome: Outcome,
    pub settled: Vec<Settled>,
    pub calls: Calls,
    pub seconds: f64,
}

/// A cluster on which a roll works: what does not change while it runs.
struct Rollout {
    cluster: Cluster,
    request: RollRequest,
    /// An upgrade: the version that machines are brought to.
    to: Option<KubernetesVersion>,
    /// And the one after that.
    then: Option<KubernetesVersion>,
    /// What etcd's members need before it.
    etcd: Option<EtcdVersion>,
    /// By instance, why a machine is behind: a new one may live in the same slot.
    behind: BTreeMap<String, Vec<String>>,
    /// Instances that were stopped when this began: somebody may start them meanwhile.
    stopped: BTreeSet<String>,
    /// Bastions that are behind: nothing of a roll is for them.
    bastions: Vec<String>,
    /// As it was seen last.
    observed: Observed,
    user_data: BTreeMap<String, String>,
}

impl Rollout {
    fn new(cluster: &Cluster, request: &RollRequest, state: &State, observed: Observed) -> Result<Self, OperationError> {
        check(cluster, request)?;
        let user_data = user_data_of(cluster)?;
        let mut rollout = Self {
            cluster: cluster.clone(),
            request: request.clone(),
            to: None,
            then: None,
            etcd: None,
            behind: BTreeMap::new(),
            stopped: BTreeSet::new(),
            bastions: vec![],
            observed,
            user_data,
        };
        let plan = rollout.plan(state, &BTreeSet::new());
        if !plan.errors.is_empty() {
            return Err(OperationError::Refused(plan.errors));
        }
        // New machines would get what the cluster keeps, which is the old until a control plane has proven the new.
        // They would also get the old key pair, and machines that leave the spec are an update's to remove.
        let is_untold = |action: &Action| match action.work {
            Does::Node { task, .. } => {
                matches!(task, NodeTask::Configure | NodeTask::Reset | NodeTask::Authorize)
                    || (task == NodeTask::Drain && state.applied != state.revision)
            }
            Does::Calls(_) => action.id == "replace key-pair" && state.applied != state.revision,
        };
        let gains_zone = state.applied_model.as_ref().is_some_and(|applied| applied.has_zone() != cluster.has_zone());
        if (gains_zone || plan.actions.iter().any(is_untold)) && !request.dead && !request.abort {
            return Err(OperationError::NotApplied { cluster: cluster.name.clone(), revision: state.revision });
        }
        let found = Found::new(&rollout.observed, &state.uid, state);
        let id = |slot: &String| found.id(&ResourceId::Instance(slot.clone())).map(str::to_owned);
        let behind = plan.behind.iter().filter(|_| !request.dead);
        let behind = behind.filter_map(|behind| Some((id(&behind.slot)?, behind.reasons.clone())));
        let dead = plan.dead.iter().map(|dead| (dead.instance.clone(), vec![dead.why.clone()]));
        let behind = behind.chain(dead).collect();
        let of_bastions = |group: &String| cluster.groups_of(Role::Bastion).any(|bastion| bastion.name == *group);
        let bastions = plan.behind.iter().filter(|behind| of_bastions(&behind.group)).map(|behind| behind.slot.clone()).collect();
        let stopped = rollout.observed.instances.iter().filter(|one| one.is_stopped()).map(|one| one.id.clone()).collect();
        (rollout.behind, rollout.stopped, rollout.bastions) = (behind, stopped, bastions);
        Ok(rollout)
    }

    /// Machines stay where they are, and come back.
    fn is_in_place(&self) -> bool {
        self.to.is_some() || self.refreshes()
    }

    /// Whether machines that need an update are refreshed in place instead of being replaced.
    fn refreshes(&self) -> bool {
        match self.cluster.platform {
            Platform::Ec2(_) => false,
            Platform::Hosts => true,
        }
    }

    async fn add_outdated(&mut self, env: &Env, state: &State) -> Result<(), OperationError> {
        // A host that wants a reboot is behind anyway, and its containerd is its owner's.
        if self.request.outdated && !self.refreshes() {
            for (instance, reasons) in outdated(env, state, &self.observed).await? {
                self.behind.entry(instance).or_default().extend(reasons);
            }
        }
        Ok(())
    }

    /// The plan of a cluster that calls for every machine that there is, and for these as well.
    fn plan(&self, state: &State, slots: &BTreeSet<Slot>) -> Plan {
        let found = Found::new(&self.observed, &state.uid, state);
        let there = found.instances.iter().filter_map(|(resource, twins)| slot_of(resource, twins.first()?));
        let mut counts = BTreeMap::<String, u32>::new();
        for slot in there.chain(slots.iter().cloned()).collect::<BTreeSet<_>>() {
            *counts.entry(slot.group).or_default() += 1;
        }
        let mut cluster = self.cluster.clone();
        for group in cluster.groups.iter_mut().filter(|group| group.role != Role::Etcd) {
            group.count = group.count.max(counts.get(&group.name).copied().unwrap_or(0));
        }
        // Machines that are gone are the roll's own business, but for those of etcd.
        let mut recorded = state.clone();
        let live: BTreeSet<&str> =
            self.observed.instances.iter().filter(|one| one.is_live()).map(|one| one.id.as_str()).collect();
        recorded
            .nodes
            .retain(|slot, node| live.contains(node.instance.as_str()) || Slot::role(slot, &cluster) == Some(Role::Etcd));
        let input = Input {
            cluster: &cluster,
            previous: state.applied_model.as_ref(),
            uid: &state.uid,
            revision: state.revision,
            recorded: &recorded,
            observed: &self.observed,
            catalogue: None,
            user_data: &self.user_data,
            options: Default::default(),
            findings: &Default::default(),
        };
        plan_with(input, slots)
    }
}

fn of(request: &RollRequest) -> UpdateRequest {
    UpdateRequest { name: request.name.clone(), ..UpdateRequest::default() }
}

/// The dry run: looks, and asks [`crate::rolling::next_step`] what it would do if all went well.
pub async fn prepare_roll(env: &Env, request: &RollRequest) -> Result<RollPrepared, OperationError> {
    let opened = open(env, of(request).target()).await?;
    check(&opened.cluster, request)?;
    let prepared = make_plan(env, &opened, &of(request), opened.state.clone(), Purpose::Roll).await?;
    let state = with_images(prepared.state, &prepared.plan);
    refuse_unborn(&state)?;
    refuse_hosts(&prepared.plan)?;
    let mut rollout = Rollout::new(&opened.cluster, request, &state, prepared.observed)?;
    rollout.add_outdated(env, &state).await?;
    let keys = stored_pki(&opened.store).await?.ok_or(OperationError::NoKeys { cluster: opened.cluster.name.clone() })?;
    let inputs = Arc::new(NodeInputs { cluster: opened.cluster.clone(), pki: keys, in_place: rollout.is_in_place() });
    let observer = Observer { env, cloud: Arc::clone(&opened.cloud), nodes: env.nodes(Arc::clone(&opened.cloud)), inputs };
    let mut memory = Memory::default();
    let seen = observer.look(&rollout, &state, &mut memory).await?;
    let view = view::view(&rollout, &state, &seen, &mut memory, observer::now(env));
    let (lines, seconds, end) = outline(&view, env.node_limit);
    let unhealthy = view.machines.iter().filter(|machine| machine.unhealthy_before && !machine.is_behind());
    Ok(RollPrepared {
        cluster: opened.cluster.name.clone(),
        unhealthy: unhealthy.map(|machine| format!("{} is not Ready", machine.slot)).collect(),
        bastions: rollout.bastions,
        view,
        lines,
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
    let open = async |env: &Env| {
        let opened = open(env, of(request).target()).await?;
        check(&opened.cluster, request)?;
        Ok(opened)
    };
    env.locked(&events, &stop, open, async |run, opened| locked(run, opened, request).await).await
}

async fn locked(run: LockedRun<'_>, mut opened: Opened, request: &RollRequest) -> Result<RollReport, OperationError> {
    let Some(held) = opened.held.take() else {
        return Err(run.env.unknown(&opened.cluster.name).await?);
    };
    refuse_unborn(&opened.state)?;
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let Rolled { settled, outcome, end } = rolled(&run, request, &mut opened, &recorder).await?;
    record_end(&recorder, &outcome, &end).await?;
    let joined_plane =
        outcome.done.iter().any(|done| matches!(done.action.work, Does::Node { task: NodeTask::JoinControlPlane, .. }));
    Ok(RollReport {
        moved_api: joined_plane && !opened.cluster.has_zone() && opened.cluster.api.load_balancer.is_none(),
        cluster: opened.cluster.name.clone(),
        end,
        outcome,
        settled,
        calls: opened.cloud.calls(),
        seconds: run.seconds(),
    })
}

pub(super) struct Rolled {
    settled: Vec<Settled>,
    pub outcome: Outcome,
    pub end: End,
}

/// The end of an update: dead control planes are replaced as a roll replaces them, under the update's lock, and nothing else is.
pub(super) async fn replace_dead(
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

async fn rolled(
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
    adopt(&world, &rollout.observed).await.map_err(OperationError::Unsettled)?;
    let pki = pki_of(env, &opened.store, run.lock).await?;
    let inputs = Arc::new(NodeInputs { cluster: opened.cluster.clone(), pki, in_place: rollout.is_in_place() });
    let (begun, images) = (env.begin(0), state.images);
    recorder.update(move |state| (state.last_run, state.images) = (Some(begun), images)).await?;

    (run.events)(Event::Phase("apply"));
    let observer =
        Observer { env, cloud: Arc::clone(&opened.cloud), nodes: Arc::clone(&world.nodes), inputs: Arc::clone(&inputs) };
    let (outcome, end) = run.watched(async { run::roll(&mut rollout, &observer, Arc::clone(&world), inputs).await }).await?;
    Ok(Rolled { settled, outcome, end })
}

/// How many steps there are is known only at the end.
async fn record_end(recorder: &Recorder, outcome: &Outcome, end: &End) -> Result<(), OperationError> {
    if recorder.fence().is_some() {
        return Ok(());
    }
    let (done, finished) = (u32::try_from(outcome.done.len()).unwrap_or(u32::MAX), *end == End::Done);
    let edit = move |state: &mut State| {
        if let Some(run) = &mut state.last_run {
            (run.finished, run.actions_done, run.actions_total) = (finished, Some(done), done);
        }
    };
    Ok(recorder.update(edit).await?)
}

/// With the images of all groups: a state that was recovered in the middle of a roll knows only those that machines of it run on.
fn with_images(mut state: State, plan: &Plan) -> State {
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
