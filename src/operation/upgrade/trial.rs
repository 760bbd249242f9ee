//! `upgrade --trial` and `upgrade --abort`. The phase is recorded before the first node changes, and every run visits all nodes.
//!
//! `upgrade --finish` is an upgrade to the trial's version: see `rolling/hops.rs`.

use std::path::PathBuf;
use std::sync::Arc;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::Sink;
use crate::cluster::trial::{FROM_MINOR, Trial, TrialPhase, list_conflicts};
use crate::cluster::{Cluster, KubernetesVersion, Role};
use crate::diagnostic::Diagnostic;
use crate::inspect::Query;
use crate::observe::unreachable::refuse_blind;
use crate::operation::etcd::take_snapshot;
use crate::operation::live::LiveCluster;
use crate::recorded::NodePhase;
use crate::rolling::upgrade::course;
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::unfinished::refuse_during;
use crate::run::{Env, Operation, OperationError};
use crate::store::{ClusterStore, Recorder};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

pub enum TrialRequest {
    Start { to: KubernetesVersion, bundles: Vec<PathBuf> },
    Abort,
}

/// What a run does, or did.
#[derive(Clone, Debug, Serialize)]
pub struct TrialPlan {
    pub cluster: String,
    /// The spec's version.
    pub emulated: KubernetesVersion,
    /// `None`: there is no trial to abort.
    pub trial: Option<Trial>,
    /// The nodes whose components restart, in this order.
    pub control_planes: Vec<String>,
}

struct Planned {
    live: LiveCluster,
    plan: TrialPlan,
}

impl Lockable for Planned {
    fn store(&self) -> &ClusterStore {
        &self.live.store
    }
}

/// The dry run.
pub async fn prepare_trial(env: &Env, name: &str, request: &TrialRequest) -> Result<TrialPlan, OperationError> {
    Ok(plan(env, name, request).await?.plan)
}

pub async fn apply_trial(
    env: &Env,
    name: &str,
    request: &TrialRequest,
    events: Sink,
    stop: CancellationToken,
) -> Result<TrialPlan, OperationError> {
    env.locked(&events, &stop, async |env: &Env| plan(env, name, request).await, async |run, planned| apply(run, planned).await)
        .await
}

async fn plan(env: &Env, name: &str, request: &TrialRequest) -> Result<Planned, OperationError> {
    let live = LiveCluster::open(env, name).await?;
    let trial = match request {
        TrialRequest::Start { to, bundles } => Some(choose_trial(env, &live, *to, bundles).await?),
        TrialRequest::Abort => live.state.trial.clone().map(|trial| Trial { phase: TrialPhase::Aborting, ..trial }),
    };
    let control_planes = match trial.as_ref().map(|trial| trial.phase) {
        Some(TrialPhase::Starting | TrialPhase::Aborting) => order_nodes(&live).await?,
        Some(TrialPhase::Running | TrialPhase::Finishing) | None => vec![],
    };
    let plan = TrialPlan { cluster: name.to_owned(), emulated: live.state.model.kubernetes, trial, control_planes };
    Ok(Planned { live, plan })
}

async fn choose_trial(
    env: &Env,
    live: &LiveCluster,
    to: KubernetesVersion,
    bundles: &[PathBuf],
) -> Result<Trial, OperationError> {
    let (state, cluster) = (&live.state, &live.state.model);
    refuse_during(Operation::Upgrade, &live.store, state).await?;
    if state.trial.as_ref().is_some_and(|trial| trial.kubernetes != to) {
        refuse_during(Operation::Trial, &live.store, state).await?;
    }
    let bundles = super::fetch::list_bundles(state, bundles).map_err(OperationError::Failed)?;
    let no_way = |why| OperationError::NoWay { cluster: cluster.name.clone(), to, why };
    course(cluster, cluster.kubernetes, None, to, &[], &Vec::from_iter(bundles.keys().copied())).map_err(no_way)?;
    refuse_unfit(cluster, to)?;
    let (since, phase) = state.wanted_trial().map_or((env.clock.now(), TrialPhase::Starting), |trial| (trial.since, trial.phase));
    if phase == TrialPhase::Starting {
        refuse_during(Operation::Update, &live.store, state).await?;
        crate::operation::certs::rotate_key::refuse_incomplete(live)?;
    }
    Ok(Trial { kubernetes: to, bundle: bundles.get(&to).cloned(), since, phase })
}

fn refuse_unfit(cluster: &Cluster, to: KubernetesVersion) -> Result<(), OperationError> {
    let from = cluster.kubernetes;
    let refusals = if from.minor < FROM_MINOR {
        vec![
            Diagnostic::new(format!("a trial needs a cluster of Kubernetes 1.{FROM_MINOR} or newer, and this one has {from}"))
                .next("upgrade without --trial"),
        ]
    } else if to.minor == from.minor {
        vec![
            Diagnostic::new("a trial is for the next minor")
                .next("upgrade without --trial: a patch can be rolled back at any time"),
        ]
    } else if to.minor != from.minor + 1 {
        vec![
            Diagnostic::new(format!("a trial is for the next minor, and this cluster has {from}"))
                .next(format!("give --to a version of 1.{}", from.minor + 1)),
        ]
    } else {
        let next = format!("remove it from the spec, then {}", Suggest::Update.of(&cluster.name).option("-f", "FILE").yes());
        Vec::from_iter(list_conflicts(cluster, to).into_iter().map(|what| Diagnostic::new(what).next(next.clone())))
    };
    if refusals.is_empty() { Ok(()) } else { Err(OperationError::Refused(refusals)) }
}

/// A broken API server comes first, so that the last one that works is not restarted. An unreachable node comes last, and holds up none.
async fn order_nodes(live: &LiveCluster) -> Result<Vec<String>, OperationError> {
    // One that is about to join has the trial's patches already.
    let is_prepared = |slot: &&String| live.state.nodes.get(*slot).is_some_and(|node| node.phase >= NodePhase::Prepared);
    let slots = Vec::from_iter(
        live.fleet.machines.keys().filter(|slot| live.role(slot).is_some_and(Role::serves_api)).filter(is_prepared),
    );
    let answers = live.ask_all(Query::Readyz, &slots).await;
    refuse_blind(&live.state.cluster, &answers)?;
    let mut nodes = Vec::from_iter(slots.into_iter().zip(answers).map(|(slot, answer)| {
        let is_unreachable = answer.as_ref().is_err_and(|error| error.retryable);
        (is_unreachable, answer.is_ok_and(|text| text.trim() == "ok"), slot.clone())
    }));
    nodes.sort();
    if let (None, Some((.., slot))) = (&live.state.trial, nodes.iter().find(|(_, is_ready, _)| !is_ready)) {
        let what = format!(
            "a trial starts only on a healthy control plane, and the API server of {slot} does not report that it is ready"
        );
        let next = format!("{} says what to do", Suggest::Validate.of(&live.state.cluster));
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
    }
    Ok(nodes.into_iter().map(|(.., slot)| slot).collect())
}

async fn apply(run: LockedRun<'_>, Planned { mut live, mut plan }: Planned) -> Result<TrialPlan, OperationError> {
    let Some(trial) = plan.trial.clone() else { return Ok(plan) };
    let (store, held) = run.env.held(&plan.cluster).await?;
    // A run that took the lock over has written the state before, so a state that passes this is the one that was planned with.
    run.lock.check().await?;
    let recorder = Recorder::new(store, held);
    let record = async |trial: Option<Trial>| recorder.update(move |state| state.trial = trial).await;
    if trial.phase == TrialPhase::Aborting {
        record(Some(trial)).await?;
        run_in_turn(&run, &live, NodeTask::EndTrial, &plan.control_planes).await?;
        record(None).await?;
        return Ok(plan);
    }
    let machines = Arc::make_mut(&mut live.connection.fleet).machines.values_mut();
    machines
        .filter(|machine| plan.control_planes.contains(&machine.slot))
        .for_each(|machine| machine.trial = Some(trial.clone()));
    run_in_turn(&run, &live, NodeTask::FetchTrial, &plan.control_planes).await?;
    if live.state.trial.is_none() {
        take_snapshot(&run, &live, None, Some(format!("before the trial of Kubernetes {}", trial.kubernetes))).await?;
    }
    record(Some(trial.clone())).await?;
    run_in_turn(&run, &live, NodeTask::StartTrial, &plan.control_planes).await?;
    plan.trial = Some(Trial { phase: TrialPhase::Running, ..trial });
    record(plan.trial.clone()).await?;
    Ok(plan)
}

async fn run_in_turn(run: &LockedRun<'_>, live: &LiveCluster, task: NodeTask, slots: &[String]) -> Result<(), OperationError> {
    for slot in slots {
        if run.stop.is_cancelled() {
            return Err(OperationError::Interrupted("the run was stopped; the same command continues it".into()));
        }
        live.run(run, task, slot).await?;
    }
    Ok(())
}
