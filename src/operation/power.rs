//! `stop` and `start`. The state says that a cluster is stopped from before its first instance stops until its last one runs.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::{self, Event, Outcome, Sink};
use crate::cloud::Scope;
use crate::cluster::{Platform, Role};
use crate::desired::{ResourceId, tags};
use crate::diagnostic::Diagnostic;
use crate::observe::{images, scaling};
use crate::observed::Observed;
use crate::operation::update::planning::{Prepared, Purpose, make_plan};
use crate::operation::update::request::UpdateRequest;
use crate::operation::update::volumes::{find_losses, leaving_by};
use crate::plan::aws::scaling::strays::is_of_karpenter;
use crate::plan::{Plan, power};
use crate::recorded::State;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, Target, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;
use crate::suggestion::Suggest;

/// The machines that are stopped or started.
#[derive(Debug, Serialize)]
pub struct Switched {
    pub cluster: String,
    pub running: bool,
    pub machines: Vec<String>,
    /// Auto Scaling groups, whose machines are terminated and launched again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// About groups that could not launch them again, Karpenter's machines and local PVs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The dry run. A start is followed by an update, whose plan is returned too.
pub async fn prepare_power(env: &Env, name: &str, running: bool) -> Result<(Switched, Option<Prepared>), OperationError> {
    let opened = look(env, name).await?;
    let observed = observe(&opened).await?;
    let plan = power::plan(&opened.state, &observed, running);
    let mut warnings = gather_warnings(&opened, &observed, running).await;
    warnings.extend(check_spot_instances(&opened.state, &observed, running)?);
    warnings.extend(check_local_volumes(env, &opened.state, &observed, &plan).await?);
    let switched = switched(&plan, running, warnings);
    if !running {
        return Ok((switched, None));
    }
    let request = UpdateRequest { name: Some(name.to_owned()), ..UpdateRequest::default() };
    let started = State { stopped: None, ..opened.state.clone() };
    Ok((switched, Some(Box::pin(make_plan(env, &opened, &request, started, Purpose::Start)).await?)))
}

async fn gather_warnings(Opened { cloud, state, .. }: &Opened, observed: &Observed, running: bool) -> Vec<String> {
    let missing = images::missing(cloud.as_ref(), &state.model, state, |group, _| group.scaling().is_some()).await;
    let mut warnings: Vec<String> = missing.into_values().collect();
    let launched = observed.instances.iter().filter(|one| is_of_karpenter(one)).count();
    if launched > 0 && !running {
        warnings.push(format!("Karpenter's machines ({launched}) are terminated too, with their disks"));
    }
    warnings
}

/// A stop terminates Spot Instances. That is refused for the control plane and etcd, and a warning for other machines.
fn check_spot_instances(state: &State, observed: &Observed, running: bool) -> Result<Vec<String>, OperationError> {
    let terminated = observed.instances.iter().filter(|one| !running && one.spot && one.is_live() && !is_of_karpenter(one));
    let groups: BTreeSet<&String> = terminated.filter_map(|one| one.tags.get(tags::GROUP)).collect();
    let mut known = groups.iter().filter_map(|name| state.model.group(name));
    if let Some(group) = known.find(|group| matches!(group.role, Role::ControlPlane | Role::Etcd)) {
        let (name, cluster) = (&group.name, &state.cluster);
        let what = format!("the Spot Instances of {name} cannot be stopped, and the cluster needs their disks");
        let next = match group.uses_spot() {
            true => Suggest::Update.of(cluster).option("--set", format!("instance_group.{name}.spot=false")).yes().to_string(),
            false => Suggest::RollingUpdate.of(cluster).yes().to_string(),
        };
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
    }
    let warn = |name| format!("the Spot Instances of {name} are terminated, with their disks; `start` launches new ones");
    Ok(groups.into_iter().map(warn).collect())
}

/// Refuses to terminate the only copy of a local PV, and returns the warnings about other local PVs.
async fn check_local_volumes(env: &Env, state: &State, observed: &Observed, plan: &Plan) -> Result<Vec<String>, OperationError> {
    let losses = find_losses(env, state, observed, &leaving_by(plan, state, observed)).await;
    match losses.refusal {
        Some(refusal) => Err(OperationError::Refused(vec![refusal])),
        None => Ok(losses.warnings),
    }
}

async fn observe(Opened { cloud, state, .. }: &Opened) -> Result<Observed, OperationError> {
    let (scope, cloud) = (Scope::Uid(state.uid.clone()), cloud.as_ref());
    let (mut instances, scaled, (runners, scaling_groups)) = futures::try_join!(
        cloud.instances(&scope),
        scaling::instances(cloud, state),
        scaling::list_runners_and_groups(cloud, state)
    )?;
    instances.extend(scaled.into_iter().filter(is_of_karpenter));
    Ok(Observed { instances, scaling_groups, runners, ..Observed::default() })
}

pub async fn apply_power(
    env: &Env,
    name: &str,
    running: bool,
    events: Sink,
    stop: CancellationToken,
) -> Result<(Switched, Outcome), OperationError> {
    let look = async |env: &Env| look(env, name).await;
    env.locked(&events, &stop, look, async |run, opened| locked(run, opened, running).await).await
}

async fn look(env: &Env, name: &str) -> Result<Opened, OperationError> {
    let opened = open(env, Target { name: Some(name), spec: None, create: false }).await?;
    let state = &opened.state;
    let refuse = |what: String, next: String| Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
    match state.model.platform {
        Platform::Ec2(_) => {}
        Platform::Hosts => return refuse(format!("{name} runs on hosts"), "power them off and on yourself".into()),
    }
    Ok(opened)
}

async fn locked(run: LockedRun<'_>, mut opened: Opened, running: bool) -> Result<(Switched, Outcome), OperationError> {
    let Some(held) = opened.held.take() else { return Err(run.env.unknown(&opened.cluster.name).await?) };
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let (world, _) = run.settled(&mut opened, &recorder).await?;
    let observed = observe(&opened).await?;
    let plan = power::plan(&recorder.state(), &observed, running);
    let mut warnings = gather_warnings(&opened, &observed, running).await;
    warnings.extend(check_spot_instances(&opened.state, &observed, running)?);
    warnings.extend(check_local_volumes(&run.env, &recorder.state(), &observed, &plan).await?);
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
        ResourceId::Runner => Some(crate::cluster::runner::GROUP.into()),
        _ => None,
    });
    Switched { cluster: plan.cluster.clone(), running, machines: machines.collect(), groups: groups.collect(), warnings }
}
