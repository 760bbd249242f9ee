//! The runner's report: each of its runs writes it, and `status` and `validate` judge it.

use jiff::{SignedDuration, Timestamp};
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::Sink;
use crate::clean;
use crate::cluster::runner::{GROUP, USER};
use crate::desired::ResourceId;
use crate::diagnostic::Diagnostic;
use crate::observe::scaling::failed_launches;
use crate::observed::ScalingGroup;
use crate::operation::repair::{RepairReport, apply_repair};
use crate::recorded::{RunnerReport, State, read_verb};
use crate::run::{Env, OperationError};
use crate::suggestion::Suggest;

/// An unchanged report is written only this often, because a versioned bucket keeps every write.
const HEARTBEAT: SignedDuration = SignedDuration::from_mins(5);
const SILENCE: SignedDuration = SignedDuration::from_mins(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunnerCondition {
    Starting,
    Working,
    Stopped,
    Failing,
    Silent,
    Unknown,
}

#[derive(Clone, Debug, Serialize)]
pub struct RunnerStatus {
    pub condition: RunnerCondition,
    /// The condition as a predicate of "the runner", with what to type if something is wrong.
    pub detail: String,
    pub report: Option<RunnerReport>,
}

impl RunnerStatus {
    /// `None`: it is not known, or the runner is not meant to work now.
    pub fn is_up(&self) -> Option<bool> {
        match self.condition {
            RunnerCondition::Working => Some(true),
            RunnerCondition::Failing | RunnerCondition::Silent => Some(false),
            RunnerCondition::Starting | RunnerCondition::Stopped | RunnerCondition::Unknown => None,
        }
    }

    pub fn needs_attention(&self) -> bool {
        self.is_up() == Some(false) || self.condition == RunnerCondition::Unknown
    }
}

/// `repair --yes`, and its report. If the state has moved, is gone or has no runner, nothing is repaired and nothing is written.
pub async fn repair_as_runner(
    env: &Env,
    name: &str,
    after: SignedDuration,
    events: Sink,
    stop: CancellationToken,
) -> Result<RepairReport, OperationError> {
    let (store, held) = env.held(name).await?;
    if held.state.model.runner.is_none() {
        let refusal = Diagnostic::new(format!("the spec of {name} has no repair.runner, so this runner repairs nothing"));
        return Err(OperationError::Refused(vec![refusal.next(Suggest::Update.of(name))]));
    }
    let result = Box::pin(apply_repair(env, name, after, events, stop)).await;
    let written = async {
        // The state may have moved during the run.
        env.held(name).await?;
        let before = store.read_runner_report().await?.unwrap_or_default();
        let report = RunnerReport { store: store.location(), ..build_report(&before, &result, env.clock.now()) };
        let is_news = RunnerReport { ended: before.ended, ..report.clone() } != before;
        if is_news || report.ended.duration_since(before.ended).abs() >= HEARTBEAT {
            store.write_runner_report(&report).await?;
        }
        Ok(())
    };
    let written: Result<(), OperationError> = written.await;
    result.and_then(|report| written.map(|()| report))
}

fn build_report(before: &RunnerReport, result: &Result<RepairReport, OperationError>, now: Timestamp) -> RunnerReport {
    let problem = match result {
        Ok(report) => report.find_problem(),
        Err(error) => Some(Diagnostic::from(error).what),
    };
    let done = result.iter().flat_map(|report| &report.done);
    let done =
        Vec::from_iter(done.map(|one| format!("{}: {} ({}) {}", one.verdict.name_done(), one.slot, one.instance, one.why)));
    let last_repair = (!done.is_empty()).then(|| (now, done.join("; "))).or_else(|| before.last_repair.clone());
    RunnerReport { ended: now, release: env!("CARGO_PKG_VERSION").into(), problem, last_repair, store: String::new() }
}

/// `None`: the cluster has no runner. `groups` is the runner's Auto Scaling group, if the account was read.
pub async fn check_runner(env: &Env, state: &State, groups: Option<&[ScalingGroup]>) -> Option<RunnerStatus> {
    state.model.runner.as_ref()?;
    let unknown = |error: OperationError| RunnerStatus {
        condition: RunnerCondition::Unknown,
        detail: format!("could not be checked: {}", Diagnostic::from(&error).what),
        report: None,
    };
    Some(Box::pin(read_status(env, state, groups)).await.unwrap_or_else(unknown))
}

async fn read_status(env: &Env, state: &State, groups: Option<&[ScalingGroup]>) -> Result<RunnerStatus, OperationError> {
    let (store, now, name) = (env.store(&state.cluster)?, env.clock.now(), &state.cluster);
    let (report, lock, objects) =
        futures::try_join!(store.read_runner_report(), store.lock_status(), store.find_runner_objects())?;
    let report = report.map(neutralise);
    let is_repairing = lock.is_some_and(|lock| !lock.stale && lock.by.starts_with(&format!("{USER}@")));
    let launched = find_launch(state);
    let current = report.as_ref().filter(|report| Some(report.ended) >= launched && now.duration_since(report.ended) < SILENCE);
    let has_moved = report.as_ref().is_some_and(|report| Some(report.ended) >= launched && report.store != store.location());
    let update = format!("`{}` restores it", Suggest::Update.of(name).yes());
    let logs = format!("`{}` says why", Suggest::Logs.of(name).operand(GROUP));
    let (condition, detail) = match current {
        _ if state.stopped.is_some() => (RunnerCondition::Stopped, "is stopped with the cluster".into()),
        _ if is_repairing => (RunnerCondition::Working, "is repairing the cluster".into()),
        _ if groups.is_some_and(|groups| groups.iter().all(|group| group.is_deleting || group.desired == 0)) => {
            (RunnerCondition::Silent, format!("has no Auto Scaling group that launches it; {update}"))
        }
        _ if objects.program.is_none() || !objects.has_key => {
            (RunnerCondition::Failing, format!("lacks its program or key in the store; {update}"))
        }
        _ if has_moved => (RunnerCondition::Silent, format!("follows the state's former place; {update}")),
        Some(RunnerReport { problem: Some(problem), .. }) => (RunnerCondition::Failing, format!("is failing: {problem}")),
        Some(report) => (RunnerCondition::Working, format!("works, with kubewright {}", report.release)),
        None if launched.is_some_and(|launched| now.duration_since(launched) < SILENCE) => {
            (RunnerCondition::Starting, "is starting, and has not reported yet".into())
        }
        None => {
            let since = report.as_ref().map(|report| report.ended).max(launched).map(|time| time.strftime(" since %F %H:%M UTC"));
            let failed = failed_launches(env.cloud_of(state).await?.as_ref(), groups.unwrap_or_default()).await?.pop();
            let has_machine = groups.is_none_or(|groups| groups.iter().any(|group| group.serving() > 0));
            let why = match failed {
                Some((_, why)) => format!("its last launch failed: {why}"),
                None if !has_machine => format!("it has no machine, and {update}"),
                None => logs,
            };
            let since = since.map(|since| since.to_string()).unwrap_or_default();
            (RunnerCondition::Silent, format!("has been silent{since}, so nothing is repaired; {why}"))
        }
    };
    Ok(RunnerStatus { condition, detail, report })
}

/// When its group was created, or the cluster was started. An earlier report is of another machine.
fn find_launch(state: &State) -> Option<Timestamp> {
    let created = state.resources.get(&ResourceId::Runner).map(|record| &record.created);
    let started = state.last_run.as_ref().filter(|run| read_verb(&run.command) == Some(Suggest::Start)).map(|run| &run.started);
    created.into_iter().chain(started).filter_map(|time| time.parse().ok()).max()
}

fn neutralise(RunnerReport { ended, release, problem, last_repair, store }: RunnerReport) -> RunnerReport {
    let last_repair = last_repair.map(|(time, what)| (time, clean::line(&what)));
    let (release, store) = (clean::line(&release), clean::line(&store));
    RunnerReport { ended, release, problem: problem.as_deref().map(clean::line), last_repair, store }
}
