//! A recovery of etcd needs a majority of its volumes, not every zone. So it is planned again without what has just failed.

use crate::apply::{Failed, Outcome};
use crate::cluster::{Cluster, Platform, Quorum, Role};
use crate::desired::{ResourceId, Slot};
use crate::operation::UpdateRequest;
use crate::operation::update::planning::{Prepared, Purpose, make_plan};
use crate::plan::{Action, ActionKind, Verb, Work};
use crate::recorded::{EtcdSource, State};
use crate::run::OperationError;
use crate::run::locked::LockedRun;
use crate::run::opened::Opened;
use crate::task::NodeTask;

/// The new machines, etcd's volumes, and whatever leads clients to the API.
pub(in crate::operation) fn is_needed(action: &Action, cluster: &Cluster, is_etcd_lost: bool) -> bool {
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

/// The launch or preparation of a member, or the attachment of a volume.
fn can_be_left_out(Failed { action, .. }: &Failed, cluster: &Cluster) -> bool {
    match (&action.resource, &action.work) {
        (ResourceId::Instance(slot), _) if Slot::role(slot, cluster) != Some(cluster.etcd_role()) => false,
        (ResourceId::Instance(_), Work::Node { task, .. }) => *task == NodeTask::Prepare,
        (ResourceId::Instance(_), Work::Calls(_)) => action.verb != Verb::Delete,
        (resource, _) => action.id == ActionKind::Attach.of(resource),
    }
}

/// Adds the new failures to `left_out`. `None`: there are none, or the rest cannot restore every acknowledged write.
pub(in crate::operation) async fn plan_without_failures(
    run: &LockedRun<'_>,
    opened: &Opened,
    state: &State,
    outcome: &Outcome,
    left_out: &mut Vec<ResourceId>,
) -> Result<Option<Prepared>, OperationError> {
    let (Some(recovery), Platform::Ec2(_)) = (&state.etcd_recovery, &state.model.platform) else { return Ok(None) };
    let failed = outcome.failed.iter().filter(|failed| can_be_left_out(failed, &state.model));
    let new = Vec::from_iter(failed.map(|failed| failed.action.resource.clone()).filter(|resource| !left_out.contains(resource)));
    if new.is_empty() || run.stop.is_cancelled() {
        return Ok(None);
    }
    left_out.extend(new);
    let request = UpdateRequest { left_out: left_out.clone(), retry: true, ..UpdateRequest::default() };
    let mut prepared = Box::pin(make_plan(&run.env, opened, &request, state.clone(), Purpose::Apply)).await?;
    let is_enough = match &prepared.plan.etcd_source {
        Some(EtcdSource::Volumes(volumes)) => {
            Quorum { voters: recovery.members, healthy: volumes.iter().filter(|volume| volume.reader.is_some()).count() }
                .is_kept()
        }
        Some(other) => *other == recovery.source,
        None => recovery.has_started && !crate::plan::power::begins_empty_etcd(&prepared.plan, &prepared.cluster),
    };
    prepared.plan.actions = prepared.plan.select_actions(|action| is_needed(action, &state.model, true));
    Ok((is_enough && prepared.plan.errors.is_empty()).then_some(prepared))
}
