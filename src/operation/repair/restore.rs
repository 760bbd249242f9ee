//! The part of an update's plan that brings a lost control plane back: from etcd's volumes, or beside an etcd on its own machines.

use std::sync::Arc;

use crate::apply::Outcome;
use crate::diagnostic::Diagnostic;
use crate::operation::etcd::majority::is_needed;
use crate::operation::update::carry_out;
use crate::operation::update::planning::{Purpose, make_plan};
use crate::operation::upgrade::fetch::end_of;
use crate::operation::{End, UpdateRequest};
use crate::recorded::EtcdSource;
use crate::run::OperationError;
use crate::run::locked::LockedRun;
use crate::run::opened::Opened;
use crate::store::Recorder;
use crate::suggestion::Suggest;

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
    let end = if is_etcd_lost && recorder.state().unstarted_recovery().is_none() {
        end_of(&outcome, |action| format!("etcd runs again, but `{}` has failed", action.id))
    } else {
        end_of(&outcome, |_| "the control plane cannot be restored".into())
    };
    Ok((end, outcome))
}
