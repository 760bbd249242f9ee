//! The parts of an update that bring a lost etcd back. `plan/nodes/etcd_recovery.rs` decides on its source.

use std::sync::Arc;

use super::restore::{LATEST, Restoring, find_snapshot, revision, stage};
use super::save::{Order, work};
use super::{LiveCluster, salvage, verify};
use crate::apply::{self, Outcome, World};
use crate::bootstrap::EtcdWork;
use crate::observe::account;
use crate::observed::Observed;
use crate::operation::UpdateRequest;
use crate::pki::Pki;
use crate::plan::aws::etcd_volumes;
use crate::plan::nodes::etcd_recovery::list_stranded;
use crate::plan::{Findings, Plan};
use crate::recorded::{EtcdSource, Restored, State};
use crate::remedy::Fact;
use crate::run::keys::{replace_pki, require_pki};
use crate::run::locked::LockedRun;
use crate::run::{CommandKind, Env, OperationError};
use crate::store::{ClusterStore, Recorder};
use crate::task::NodeTask;

/// The update that `etcd restore` stands for if no member is left. A surviving volume is later than the latest snapshot.
pub async fn request_recovery(env: &Env, name: &str, id: &str) -> Result<Option<UpdateRequest>, OperationError> {
    let site = LiveCluster::open(env, name).await?;
    let is_asked = |source: &EtcdSource| match source {
        EtcdSource::Snapshot(begun) => id == LATEST || id == begun,
        EtcdSource::Volumes(_) => id == LATEST,
        EtcdSource::Empty => false,
    };
    let request = UpdateRequest { name: Some(name.to_owned()), ..UpdateRequest::default() };
    if !site.fleet.members().is_empty() {
        return Ok(site.state.etcd_recovery.as_ref().filter(|recovery| is_asked(&recovery.source)).map(|_| request));
    }
    let observed = observe_volumes(env.cloud_of(&site.state).await?.as_ref(), &site.state).await?;
    let etcd_source = match id == LATEST && !etcd_volumes::list_surviving(&observed, |one| one.is_live()).is_empty() {
        true => EtcdSource::Volumes(vec![]),
        false => EtcdSource::Snapshot(find_snapshot(&site.store, &site.state, id).await?.id),
    };
    Ok(Some(UpdateRequest { etcd_source: Some(etcd_source), ..request }))
}

/// The update has decided already whether an unfinished operation limits it.
async fn open_within_update(env: &Env, name: &str) -> Result<LiveCluster, OperationError> {
    LiveCluster::open(&Env { kind: CommandKind::Read, ..env.clone() }, name).await
}

/// The instances are listed last, so that each new volume finds its own.
async fn observe_volumes(cloud: &dyn crate::cloud::Cloud, state: &State) -> Result<Observed, OperationError> {
    let etcd_volumes = account::etcd_volumes(cloud, Some(state)).await?;
    let instances = if etcd_volumes.is_empty() { vec![] } else { account::machines(cloud, state).await? };
    Ok(Observed { etcd_volumes, instances, ..Observed::default() })
}

/// Reads nothing while etcd has its members.
pub(in crate::operation) async fn add_findings(
    env: &Env,
    request: &UpdateRequest,
    state: &State,
    observed: &Observed,
    findings: &mut Findings,
) -> Result<(), OperationError> {
    // After a restore, the terminated instances are no members any more.
    if !list_stranded(state, observed).is_empty() {
        let status = open_within_update(env, &state.cluster).await?.status().await;
        findings.has_lost_quorum = match status {
            Ok((.., Fact::Known(has_quorum))) => !has_quorum,
            Ok((.., Fact::Unknown(_))) | Err(_) => state.unstarted_recovery().is_some(),
        };
    }
    let has_member = state.list_members().into_iter().any(|(slot, node)| {
        let is_live = observed.instances.iter().any(|one| one.id == node.instance && one.is_live());
        is_live && node.phase.serves() && observed.hosts.get(slot).is_none_or(|host| host.dead.is_none())
    });
    if state.has_served() && !has_member {
        let store = env.store(&state.cluster)?;
        findings.newest_snapshot = store.newest_snapshot(&state.uid).await?.map(|snapshot| snapshot.id);
        let id = match request.etcd_source.as_ref().or(state.unstarted_recovery().map(|begun| &begun.source)) {
            Some(EtcdSource::Snapshot(id)) => id,
            Some(EtcdSource::Empty) => return Ok(()),
            _ if !etcd_volumes::list_surviving(observed, |one| one.is_live()).is_empty() => return Ok(()),
            Some(EtcdSource::Volumes(_)) | None => LATEST,
        };
        findings.snapshot_verdict = Some(verify::judge_source(&store, state, id, env.clock.now()).await?);
    }
    Ok(())
}

/// Before a machine is prepared: any key that the cluster has had may have encrypted the Secrets of a snapshot.
pub(in crate::operation) async fn add_older_keys(
    run: &LockedRun<'_>,
    store: &ClusterStore,
    state: &State,
    plan: &Plan,
) -> Result<(), OperationError> {
    if let Some(EtcdSource::Snapshot(_)) = plan.etcd_source {
        let pki = require_pki(store, state).await?;
        if pki.encryption.for_restore() != pki.encryption {
            replace_pki(store, run.lock, &pki, &Pki { encryption: pki.encryption.for_restore(), ..pki.clone() }).await?;
        }
    }
    Ok(())
}

/// [`NodeTask::RestoreEtcd`]. Returns warnings.
pub(super) async fn restore_first(
    site: &LiveCluster,
    slot: &str,
    order: &Order<'_>,
    recorder: &Recorder,
) -> Result<Vec<String>, OperationError> {
    let unplanned = || OperationError::Failed("the state records no data to restore".into());
    let recovery = site.state.unstarted_recovery().ok_or_else(unplanned)?;
    let (snapshot, warnings) = match &recovery.source {
        EtcdSource::Volumes(volumes) => salvage::save_most_recent(site, volumes, recovery.members, order).await?,
        EtcdSource::Snapshot(id) => (find_snapshot(&site.store, &site.state, id).await?, vec![]),
        EtcdSource::Empty => return Err(unplanned()),
    };
    let raise = revision::raise(snapshot.revision, None, order.clock.now());
    stage(site, &[slot.to_owned()], &snapshot, (&order.fresh, raise), &|_| Ok(())).await?;
    let instance = site.instance(slot);
    // The swap refuses a member that runs. Only one that was started from other data of this recovery is stopped for it.
    if recovery.restored.as_ref().is_some_and(|earlier| earlier.instance == instance) {
        work(site, EtcdWork::Stop, slot).await?;
    }
    work(site, EtcdWork::Swap { restore: order.fresh.clone() }, slot).await?;
    let restored = Some(Restored { instance, snapshot: snapshot.id });
    recorder
        .update(move |state| state.etcd_recovery.iter_mut().for_each(|recovery| recovery.restored.clone_from(&restored)))
        .await?;
    Ok(warnings)
}

/// Ends a recovery as a restore ends. Its record stays until `is_complete` says that all new machines have joined.
pub(in crate::operation) async fn finish(
    run: &LockedRun<'_>,
    recorder: &Recorder,
    is_complete: bool,
) -> Result<(), OperationError> {
    let state = recorder.state();
    let Some(recovery) = state.etcd_recovery.as_ref().filter(|_| !run.stop.is_cancelled()) else { return Ok(()) };
    let caught_up = match recovery.restored.as_ref().filter(|_| recovery.has_started) {
        Some(restored) => Box::pin(catch_up(run, recorder, &state.cluster, &restored.snapshot)).await,
        None => Ok(()),
    };
    // Otherwise the report has a failure of the plan, which says more.
    if is_complete {
        caught_up?;
        recorder.update(|state| state.etcd_recovery = None).await?;
    } else if !recovery.has_started && recorder.fence().is_none() {
        recorder.update(State::drop_idle_recovery).await?;
    }
    Ok(())
}

async fn catch_up(run: &LockedRun<'_>, recorder: &Recorder, name: &str, id: &str) -> Result<(), OperationError> {
    let site = open_within_update(&run.env, name).await?;
    let snapshot = match find_snapshot(&site.store, &site.state, id).await {
        // The schedule may have deleted it since.
        Err(OperationError::UnknownSnapshot { .. }) => find_snapshot(&site.store, &site.state, LATEST).await?,
        found => found?,
    };
    // API servers that have outlived an external etcd lack the older keys.
    if site.fleet.cluster.has_etcd_apart() && site.fleet.pki.encryption.phase().is_some() {
        for slot in site.planes() {
            site.run(run, NodeTask::Rekey, slot).await?;
        }
    }
    let caught_up = Restoring { locked: run, site: &site, snapshot: &snapshot }.catch_up().await?;
    if let Some(slot) = caught_up.unconfigured {
        recorder.update(|state| state.repeat_settings(&slot)).await?;
    }
    // The API servers of an external etcd may still be stopped by that restore.
    if !site.fleet.cluster.has_etcd_apart() && site.store.restore().await?.is_some_and(|begun| begun.snapshot == id) {
        run.lock.check().await?;
        site.store.set_restore(None).await?;
    }
    Ok(())
}

/// The last part of a run that may have replaced members. What a killed run leaves is in the next plan.
pub(in crate::operation) async fn delete_unused_volumes(world: &Arc<World>) -> Result<Outcome, OperationError> {
    let state = world.record.state();
    let mut observed = observe_volumes(world.cloud.as_ref(), &state).await?;
    // A member that EC2 does not list yet would count as lost, and keep the old volumes.
    if !etcd_volumes::list_surviving(&observed, |one| one.is_live()).is_empty() {
        let (scope, zone) = (crate::cloud::Scope::Uid(state.uid.clone()), &state.model.api.dns_zone);
        observed = Box::pin(account::observe_settled(world.cloud.as_ref(), world.clock.as_ref(), &scope, zone, &state)).await?;
    }
    let plan = Plan { actions: etcd_volumes::delete_unused(&state, &observed), ..Plan::default() };
    Ok(if plan.is_empty() { Outcome::default() } else { apply::run(&plan, Arc::clone(world), None, &observed).await })
}
