//! `stop` and `start`. The state says that a cluster is stopped from before its first instance stops until its last one runs.

use std::sync::Arc;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::{self, Event, Outcome, Sink};
use crate::cloud::Scope;
use crate::cluster::Platform;
use crate::desired::ResourceId;
use crate::diagnostic::Diagnostic;
use crate::observe::{images, scaling};
use crate::observed::Observed;
use crate::plan::{Plan, power};
use crate::recorded::State;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, Target, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;

/// The machines that are stopped or started.
#[derive(Debug, Serialize)]
pub struct Switched {
    pub cluster: String,
    pub running: bool,
    pub machines: Vec<String>,
    /// Auto Scaling groups, whose machines are terminated and launched again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// About groups that could not launch them again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The dry run.
pub async fn prepare_power(env: &Env, name: &str, running: bool) -> Result<Switched, OperationError> {
    let opened = look(env, name, running).await?;
    let plan = power::plan(&opened.state, &observe(&opened).await?, running);
    Ok(switched(&plan, running, missing_images(&opened).await))
}

async fn missing_images(Opened { cloud, state, .. }: &Opened) -> Vec<String> {
    images::missing(cloud.as_ref(), &state.model, state, |group, _| group.scaling().is_some()).await.into_values().collect()
}

async fn observe(Opened { cloud, state, .. }: &Opened) -> Result<Observed, OperationError> {
    let scope = Scope::Uid(state.uid.clone());
    let (instances, scaling_groups) = futures::try_join!(cloud.instances(&scope), scaling::groups(cloud.as_ref(), state))?;
    Ok(Observed { instances, scaling_groups, ..Observed::default() })
}

pub async fn apply_power(
    env: &Env,
    name: &str,
    running: bool,
    events: Sink,
    stop: CancellationToken,
) -> Result<(Switched, Outcome), OperationError> {
    let look = async |env: &Env| look(env, name, running).await;
    env.locked(&events, &stop, look, async |run, opened| locked(run, opened, running).await).await
}

async fn look(env: &Env, name: &str, running: bool) -> Result<Opened, OperationError> {
    let opened = open(env, Target { name: Some(name), spec: None, create: false }).await?;
    let state = &opened.state;
    let refuse = |what: String, next: String| Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
    match state.model.platform {
        Platform::Ec2(_) => {}
        Platform::Hosts => return refuse(format!("{name} runs on hosts"), "power them off and on yourself".into()),
    }
    let begins = !running && state.stopped.is_none();
    if begins && state.applied != state.revision {
        return Err(OperationError::NotApplied { cluster: name.to_owned(), revision: state.revision });
    }
    if begins && state.nodes.values().any(|node| node.cordoned || node.withdrawn.is_some()) {
        return refuse("a rolling update is not finished".into(), format!("kubewright rolling-update {name} --yes"));
    }
    Ok(opened)
}

async fn locked(run: LockedRun<'_>, mut opened: Opened, running: bool) -> Result<(Switched, Outcome), OperationError> {
    let Some(held) = opened.held.take() else { return Err(run.env.unknown(&opened.cluster.name).await?) };
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let (world, _) = run.settled(&mut opened, &recorder).await?;
    let observed = observe(&opened).await?;
    let plan = power::plan(&recorder.state(), &observed, running);
    let warnings = missing_images(&opened).await;
    warnings.iter().for_each(|warning| (run.events)(Event::Note(warning.clone())));
    if !running {
        let now = run.env.clock.now();
        recorder.update(move |state: &mut State| state.stopped = state.stopped.or(Some(now))).await?;
    }
    (run.events)(Event::Phase("apply"));
    let outcome = run.watched(apply::run(&plan, world, None, &observed)).await;
    if running && outcome.is_complete() && !outcome.stopped {
        recorder.update(|state: &mut State| state.stopped = None).await?;
    }
    Ok((switched(&plan, running, warnings), outcome))
}

fn switched(plan: &Plan, running: bool, warnings: Vec<String>) -> Switched {
    let machines = plan.actions.iter().filter_map(|action| match &action.resource {
        ResourceId::Instance(slot) => Some(slot.clone()),
        _ => None,
    });
    let groups = plan.actions.iter().filter_map(|action| match &action.resource {
        ResourceId::ScalingGroup(name) => Some(name.clone()),
        _ => None,
    });
    Switched { cluster: plan.cluster.clone(), running, machines: machines.collect(), groups: groups.collect(), warnings }
}
