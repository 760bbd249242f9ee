//! The part of an update's plan that brings a lost control plane back: from etcd's volumes, or beside an etcd on its own machines.

use std::sync::Arc;

use crate::apply::Outcome;
use crate::cluster::{Cluster, Role};
use crate::desired::{ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::operation::planning::{Purpose, make_plan};
use crate::operation::rolling::fetch::end_of;
use crate::operation::update::carry_out;
use crate::operation::{End, UpdateRequest};
use crate::plan::{Action, ActionKind, Work};
use crate::recorded::EtcdSource;
use crate::run::OperationError;
use crate::run::locked::LockedRun;
use crate::run::opened::Opened;
use crate::store::Recorder;
use crate::suggestion::Suggest;

/// The new machines, etcd's volumes, and whatever leads clients to the API.
fn is_needed(action: &Action, cluster: &Cluster, is_etcd_lost: bool) -> bool {
    match (&action.work, &action.resource) {
        (Work::Node { task, .. }, _) if task.points() => true,
        // The end of the recovery applies them, and only warns if a dead worker keeps them from starting.
        (Work::Node { task, .. }, _) if task.applies_addons() => false,
        (_, resource) if action.id == ActionKind::Tag.of(resource) => false,
        (_, ResourceId::Instance(slot)) => {
            Slot::role(slot, cluster).is_some_and(|role| role.serves_api() || (is_etcd_lost && role == Role::Etcd))
        }
        (_, ResourceId::Records | ResourceId::TargetGroup | ResourceId::Leftover(..)) => true,
        _ => false,
    }
}

pub(super) async fn restore_etcd(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
) -> Result<(End, Outcome), OperationError> {
    run.settled(opened, recorder).await?;
    let state = Arc::unwrap_or_clone(recorder.state());
    let has_started = state.etcd_recovery.as_ref().is_some_and(|recovery| recovery.has_started);
    let mut prepared = make_plan(&run.env, opened, &UpdateRequest::default(), state, Purpose::Apply).await?;
    let is_lossless = match prepared.plan.etcd_source {
        Some(EtcdSource::Volumes(_)) => true,
        Some(EtcdSource::Snapshot(_) | EtcdSource::Empty) => false,
        None => {
            (has_started || prepared.cluster.has_etcd_apart())
                && !crate::plan::power::begins_empty_etcd(&prepared.plan, &prepared.cluster)
        }
    };
    let lossy = || Diagnostic::new("etcd cannot be restored from its volumes").next(Suggest::Update.of(&opened.cluster.name));
    if let Some(refusal) = prepared.plan.errors.first().cloned().or_else(|| (!is_lossless).then(lossy)) {
        return Ok((End::Blocked(refusal), Outcome::default()));
    }
    let is_etcd_lost = has_started || prepared.plan.etcd_source.is_some();
    prepared.plan.actions = prepared.plan.select_actions(|action| is_needed(action, &opened.cluster, is_etcd_lost));
    let begun = run.env.begin(0);
    recorder.update(move |state| state.last_run = Some(begun)).await?;
    let outcome = Box::pin(carry_out(run, opened, recorder, &prepared)).await?;
    Ok((end_of(&outcome, |_| "the control plane cannot be restored".into()), outcome))
}
