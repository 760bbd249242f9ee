//! The stages of `reconcile`, in their order.

use tokio_util::sync::CancellationToken;

use super::{ReconcilePlan, ReconcileRequest, has_surplus, has_work, is_applied};
use crate::apply::{Event, Outcome, Sink};
use crate::diagnostic::Diagnostic;
use crate::operation::{End, Prepared, RollRequest, UpgradeRequest, apply_roll, apply_update, apply_upgrade};
use crate::run::here::anywhere;
use crate::run::unfinished::find;
use crate::run::{CommandKind, Env, Operation, OperationError};

pub struct Reconciled {
    /// The stages that had something to do.
    pub stages: Vec<&'static str>,
    /// Of the last one.
    pub outcome: Outcome,
    pub end: End,
    /// As [`crate::operation::RollReport::moved_api`].
    pub moved_api: bool,
}

/// Why no further stage runs.
enum Halt {
    Ended(End),
    Failed(OperationError),
}

impl From<OperationError> for Halt {
    fn from(error: OperationError) -> Self {
        Self::Failed(error)
    }
}

struct Stages<'a> {
    env: &'a Env,
    request: &'a ReconcileRequest,
    events: Sink,
    stop: CancellationToken,
    /// What an update would do, as of the end of the last stage.
    now: Prepared,
    result: Reconciled,
    /// The stages that have finished.
    done: Vec<&'static str>,
}

pub async fn apply_reconcile(
    env: &Env,
    request: &ReconcileRequest,
    plan: ReconcilePlan,
    events: Sink,
    stop: CancellationToken,
) -> Result<Reconciled, OperationError> {
    let result = Reconciled { stages: vec![], outcome: Outcome::default(), end: End::Done, moved_api: false };
    let mut stages = Stages { env, request, events, stop, now: plan.update, result, done: vec![] };
    match stages.run().await {
        Ok(()) => Ok(stages.result),
        Err(Halt::Ended(end)) => Ok(Reconciled { end, ..stages.result }),
        Err(Halt::Failed(OperationError::Refused(problems))) if !stages.done.is_empty() => {
            Err(OperationError::StageRefused { done: stages.done, problems })
        }
        Err(Halt::Failed(error)) => Err(error),
    }
}

impl Stages<'_> {
    async fn run(&mut self) -> Result<(), Halt> {
        if has_surplus(&self.now) {
            self.roll(RollRequest { abort: true, ..RollRequest::default() }).await?;
        }
        // A changed file comes first, since it may fix what stopped the last run. Otherwise the unfinished operation does,
        // because an update would take its new machines for surplus.
        let is_unfinished = self.now.state.is_upgrading() || (is_applied(&self.now) && self.is_rolling().await?);
        let needs_join =
            self.now.state.is_upgrading() && self.now.state.replaced_by_upgrade.is_empty() && !self.now.plan.is_empty();
        if self.now.new_revision || needs_join || !is_unfinished {
            self.update().await?;
        }
        if self.now.state.is_upgrading() {
            self.upgrade(self.request.build_upgrade(&self.now)).await?;
            if self.now.new_revision {
                self.update().await?;
            }
        }
        let is_upgrade = self.now.cluster.kubernetes != self.request.spec.cluster.kubernetes;
        if self.is_rolling().await? {
            let state = &self.now.state;
            let instance = state.deleting.as_ref().map(|deleting| deleting.instance.clone());
            let instance = instance.filter(|id| state.nodes.values().any(|node| node.instance == *id));
            // The rest of a patch waits for its own schedule, and that of a roll for the new version.
            let abort = instance.is_none() && (state.is_patching() || (is_upgrade && state.replacing.is_empty()));
            self.roll(RollRequest { instance, abort, ..RollRequest::default() }).await?;
        }
        if is_upgrade {
            // A machine that is upgraded in place must have the runtime of its group by then.
            let plan = &self.now.plan;
            let in_place = plan
                .groups
                .iter()
                .filter(|group| group.behind > 0 && group.role != "bastion" && (plan.on_hosts || group.role != "node"));
            let groups = Vec::from_iter(in_place.map(|group| group.name.clone()));
            if !groups.is_empty() {
                self.roll(RollRequest { groups, ..RollRequest::default() }).await?;
            }
            self.upgrade(self.request.build_upgrade(&self.now)).await?;
        }
        if self.now.plan.needs_roll() {
            self.roll(RollRequest::default()).await?;
        }
        // It deletes what only the old machines have used.
        if self.result.stages.iter().any(|stage| *stage != "update") {
            self.update().await?;
        }
        Ok(())
    }

    /// A roll that has only launched a machine, or only lacks its last launch, has left no mark but its unfinished run.
    async fn is_rolling(&self) -> Result<bool, OperationError> {
        let state = &self.now.state;
        let was_interrupted = self.now.interrupted.is_some() && is_applied(&self.now) && self.now.plan.etcd_source.is_none();
        let has_machines_open = self.now.plan.needs_roll()
            || self.now.plan.actions.iter().any(|action| matches!(action.resource, crate::desired::ResourceId::Instance(_)));
        Ok((was_interrupted && has_machines_open)
            || find(Operation::RollingUpdate, &self.env.store(&state.cluster)?, state).await?.is_some())
    }

    fn begin(&mut self, stage: &'static str, kind: CommandKind) -> Result<Env, Halt> {
        if self.stop.is_cancelled() || self.request.until.is_some_and(|until| self.env.clock.now() >= until) {
            return Err(Halt::Ended(End::Stopped));
        }
        (self.events)(Event::Note(format!("stage: {stage}")));
        self.result.stages.push(stage);
        Ok(Env { kind, ..self.env.clone() })
    }

    async fn finish(&mut self, outcome: Outcome, end: End) -> Result<(), Halt> {
        self.result.outcome = outcome;
        if end != End::Done {
            return Err(Halt::Ended(end));
        }
        self.done.clone_from(&self.result.stages);
        // The lock is free between two stages, and the next one works by the stored spec.
        let before = std::mem::replace(&mut self.now, self.request.plan_update(self.env).await?);
        let is_update_due = before.plan.blocked_by.is_some() && before.new_revision;
        if !is_update_due && anywhere(&self.now.state.model) != anywhere(&self.now.cluster) {
            let refusal =
                Diagnostic::new("another spec was stored while this command ran").next("check that your file is the newest");
            return Err(Halt::Ended(End::Blocked(refusal)));
        }
        Ok(())
    }

    async fn update(&mut self) -> Result<(), Halt> {
        if !has_work(&self.now) || (self.now.plan.blocked_by.is_some() && self.now.state.is_upgrading()) {
            return Ok(());
        }
        let unreviewed = self.request.reviewed.as_ref().map(|review| review.list_unreviewed(&self.now)).unwrap_or_default();
        if !unreviewed.is_empty() && (is_applied(&self.now) || self.now.state.is_upgrading()) {
            (self.events)(Event::Note(format!("warning: the update is left for a new plan, because {}", unreviewed.join("; "))));
            return Ok(());
        }
        let (mut env, request) = (self.begin("update", CommandKind::Update)?, self.request.build_update(self.env).await?);
        if request.create {
            // The history tells a cluster's first revision by this word.
            env.command = format!("create by {}", env.command);
        }
        let report = Box::pin(apply_update(&env, &request, self.events.clone(), self.stop.clone(), &|_| {})).await?;
        let end = match report.rolled {
            Some(end) => end,
            None if report.outcome.is_complete() => End::Done,
            None if report.outcome.failed.is_empty() => End::Stopped,
            None => End::Blocked(Diagnostic::new("the update is not complete").next("fix the first error above")),
        };
        self.finish(report.outcome, end).await
    }

    async fn upgrade(&mut self, request: UpgradeRequest) -> Result<(), Halt> {
        let env = self.begin("upgrade", CommandKind::Upgrade)?;
        let report = Box::pin(apply_upgrade(&env, &request, self.events.clone(), self.stop.clone())).await?;
        self.finish(report.outcome, report.end).await
    }

    async fn roll(&mut self, request: RollRequest) -> Result<(), Halt> {
        if !request.abort
            && let Some(review) = &self.request.reviewed
        {
            review.admit_roll(&self.now.plan)?;
        }
        let env = self.begin("rolling-update", CommandKind::Roll)?;
        let request =
            RollRequest { name: Some(self.request.name().into()), until: self.request.until, is_stage: true, ..request };
        let report = Box::pin(apply_roll(&env, &request, self.events.clone(), self.stop.clone())).await?;
        self.result.moved_api |= report.moved_api;
        self.finish(report.outcome, report.end).await
    }
}
