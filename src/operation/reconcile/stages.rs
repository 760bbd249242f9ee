//! The run of `reconcile`: read the situation, hold it to the plan, run the next stage.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::{ReconcileRequest, Remainder, Review, review, situation};
use crate::apply::{Event, Outcome, Sink};
use crate::diagnostic::Diagnostic;
use crate::operation::{End, RollRequest, apply_roll, apply_update, apply_upgrade};
use crate::rolling::stages::{Stage, Task, next_stage};
use crate::run::{CommandKind, Env, OperationError};
use crate::suggestion::Suggest;

/// AWS lists a change late, and may then list the old value again. So a drain that was not planned is looked at this often.
const LOOKS: u32 = 6;
const BETWEEN_LOOKS: Duration = Duration::from_secs(10);
/// How often other runs may change the state between the reading of the situation and a stage's lock.
const RACES: u32 = 10;

pub struct Reconciled {
    /// The stages that had something to do.
    pub stages: Vec<&'static str>,
    /// Of the last one.
    pub outcome: Outcome,
    pub end: End,
    /// As [`crate::operation::RollReport::moved_api`].
    pub moved_api: bool,
    /// The plan was partial, and the rest of the file can be planned now.
    pub needs_new_plan: bool,
}

struct Stages<'a> {
    env: &'a Env,
    request: &'a ReconcileRequest,
    /// The saved plan, or the one that this command has shown.
    review: &'a Review,
    /// An earlier run has carried that plan out.
    was_finished: bool,
    events: Sink,
    stop: CancellationToken,
    now: Remainder,
    passed: Vec<Stage>,
    result: Reconciled,
}

pub async fn apply_reconcile(
    env: &Env,
    request: &ReconcileRequest,
    (now, shown): (Remainder, &Review),
    events: Sink,
    stop: CancellationToken,
) -> Result<Reconciled, OperationError> {
    let result =
        Reconciled { stages: vec![], outcome: Outcome::default(), end: End::Done, moved_api: false, needs_new_plan: false };
    let review = request.reviewed.as_deref().unwrap_or(shown);
    let was_finished = review.is_finished(&now);
    let mut stages = Stages { env, request, review, was_finished, events, stop, now, passed: vec![], result };
    match stages.run().await {
        Ok(end) => Ok(Reconciled { end, ..stages.result }),
        Err(OperationError::Refused(problems)) if !stages.result.stages.is_empty() => {
            Err(OperationError::StageRefused { done: stages.result.stages, problems })
        }
        Err(error) => Err(error),
    }
}

impl Stages<'_> {
    async fn run(&mut self) -> Result<End, OperationError> {
        let mut races = 0;
        while let Some((stage, task)) = next_stage(&self.now.situation, &self.passed) {
            if task == Task::Update && self.leaves_update() {
                self.passed.push(stage);
                continue;
            }
            if self.stop.is_cancelled() || self.request.until.is_some_and(|until| self.env.clock.now() >= until) {
                return Ok(End::Stopped);
            }
            (self.events)(Event::Note(format!("stage: {}", task.name())));
            match Box::pin(self.carry_out(&task)).await {
                Err(OperationError::Overtaken) if races < RACES => races += 1,
                ended => {
                    let end;
                    (self.result.outcome, end) = ended?;
                    self.result.stages.push(task.name());
                    self.passed.push(stage);
                    if end != End::Done {
                        return Ok(end);
                    }
                }
            }
            self.read_again().await?;
            if self.result.needs_new_plan {
                break;
            }
        }
        Ok(End::Done)
    }

    /// Drift does not keep a saved plan from finishing its upgrade and its roll, and is not reverted unreviewed either.
    fn leaves_update(&self) -> bool {
        let Some(review) = &self.request.reviewed else { return false };
        let unreviewed = review.list_unreviewed(&self.now.update, self.was_finished);
        let is_left = !unreviewed.is_empty() && (self.now.situation.is_applied || self.now.situation.is_upgrading);
        if is_left {
            (self.events)(Event::Note(format!("warning: the update is left for a new plan, because {}", unreviewed.join("; "))));
        }
        is_left
    }

    /// The lock is free between two stages, so anything may have happened.
    async fn read_again(&mut self) -> Result<(), OperationError> {
        let mut unplanned = vec![];
        for look in 0..LOOKS {
            if look > 0 {
                tokio::select! {
                    () = self.env.clock.wait(BETWEEN_LOOKS) => {}
                    () = self.stop.cancelled() => break,
                }
            }
            let update = self.request.plan_update(self.env).await?;
            if !update.plan.errors.is_empty() {
                return Err(OperationError::Refused(update.plan.errors));
            }
            let situation = situation::read(self.env, self.request, &update).await?;
            self.now = Remainder::new(update, situation, &self.passed);
            self.refuse(self.review.list_overtaking(&self.now))?;
            if self.review.is_partial && self.request.reviewed.is_none() && !self.now.is_partial() {
                self.result.needs_new_plan = true;
                return Ok(());
            }
            unplanned = self.review.list_unreviewed_drains(&self.now, self.was_finished);
            if unplanned.is_empty() {
                break;
            }
        }
        self.refuse(unplanned)
    }

    fn refuse(&self, differences: Vec<String>) -> Result<(), OperationError> {
        if differences.is_empty() || self.request.reviewed.is_some() {
            return review::refuse(differences);
        }
        let what = format!("the plan above does not cover what is needed now: {}", differences.join("; "));
        let next = format!("check that your file is the newest, and read its plan:  {}", Suggest::Reconcile.of_this_spec());
        Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]))
    }

    async fn carry_out(&mut self, task: &Task) -> Result<(Outcome, End), OperationError> {
        let (events, stop, basis) = (self.events.clone(), self.stop.clone(), Some(&self.now.update));
        let roll = match task {
            Task::Update => return self.update().await,
            Task::Upgrade(replaced) => {
                let env = Env { kind: CommandKind::Upgrade, ..self.env.clone() };
                let report =
                    Box::pin(apply_upgrade(&env, &self.request.build_upgrade(replaced.clone(), basis), events, stop)).await?;
                return Ok((report.outcome, report.end));
            }
            Task::Roll(groups) => RollRequest { groups: groups.clone(), ..RollRequest::default() },
            Task::AbortRoll => RollRequest { abort: true, ..RollRequest::default() },
            Task::DeleteInstance(instance) => RollRequest { instance: Some(instance.clone()), ..RollRequest::default() },
        };
        let (name, staging) = (Some(self.request.name().into()), Some(self.request.build_staging(basis)));
        let request = RollRequest { name, force: self.request.force, until: self.request.until, staging, ..roll };
        let env = Env { kind: CommandKind::Roll, ..self.env.clone() };
        let report = Box::pin(apply_roll(&env, &request, events, stop)).await?;
        self.result.moved_api |= report.moved_api;
        Ok((report.outcome, report.end))
    }

    async fn update(&self) -> Result<(Outcome, End), OperationError> {
        let request = self.request.build_update(self.env, Some(&self.now.update)).await?;
        let mut env = Env { kind: CommandKind::Update, ..self.env.clone() };
        if request.create {
            env.command = crate::recorded::mark_as_creation(&env.command);
        }
        let report = Box::pin(apply_update(&env, &request, self.events.clone(), self.stop.clone(), &|_| {})).await?;
        let end = match report.rolled {
            Some(end) => end,
            None if report.outcome.is_complete() => End::Done,
            None if report.outcome.failed.is_empty() => End::Stopped,
            None => End::Blocked(Diagnostic::new("the update is not complete").next("fix the first error above")),
        };
        Ok((report.outcome, end))
    }
}
