//! `etcd restore`: every control plane gets new data from one snapshot, with all of them as members, and all are started together.
//!
//! New data is made beside that of the running etcd before anything is stopped or recorded. What is recorded then is one object: which snapshot,
//! which members, and what is being done; from the first swap on there is no way back but another restore; none is started before all are swapped, so
//! that old and new data never serve beside each other.

mod nodes;
pub(super) mod revision;
mod scaled;
mod since;

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::apply::{Event, Sink};
use crate::bootstrap::{EtcdWork, Events, NodeEvent, Stage};
use crate::cluster::policy;
use crate::recorded::State;
use crate::run::keys::{outdate_copies, set_keyring};
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::store::{ClusterStore, Restore, RestorePhase, Snapshot};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

use super::{LiveCluster, Reader, verify};

/// The snapshot that is meant where no name is.
pub const LATEST: &str = "latest";

/// What a restore would do.
#[derive(Debug)]
pub struct RestorePlan {
    pub cluster: String,
    pub snapshot: Snapshot,
    /// Seconds since it was taken.
    pub age: u64,
    /// Revision of the etcd that runs; `None`: none answers.
    pub revision: Option<u64>,
    /// Slots of the control planes that get its data.
    pub planes: Vec<String>,
    /// These are machines of etcd.
    pub has_etcd_apart: bool,
    /// The snapshot leaves etcd no room, so the members get a higher quota.
    pub raises_quota: bool,
    /// It was begun by an earlier run: when, and by whom.
    pub resumes: Option<Restore>,
}

/// What a restore did.
#[derive(Debug)]
pub struct RestoreReport {
    pub cluster: String,
    pub snapshot: Snapshot,
    pub planes: Vec<String>,
    /// These are machines of etcd.
    pub has_etcd_apart: bool,
    /// Nodes of machines that are gone.
    pub removed: Vec<String>,
    /// Slots whose Nodes were not in the snapshot.
    pub registered: Vec<String>,
    /// Slots that are not Ready yet.
    pub unready: Vec<String>,
    /// API servers hold earlier encryption keys again, until a rotation has written the Secrets anew.
    pub has_older_keys: bool,
    pub seconds: f64,
}

/// The dry run: reads the whole snapshot, and writes nothing.
pub async fn prepare_restore(env: &Env, name: Option<&str>, id: &str) -> Result<RestorePlan, OperationError> {
    let site = LiveCluster::open(env, &env.name(name).await?).await?;
    let (snapshot, revision) = chosen(&site, id).await?;
    verify_snapshot(env, &site, &snapshot).await?;
    Ok(RestorePlan {
        raises_quota: crate::inspect::quota_of(site.applied())
            .is_some_and(|quota| snapshot.size.saturating_mul(11) / 10 >= quota),
        cluster: site.state.cluster.clone(),
        age: u64::try_from(env.clock.now().duration_since(snapshot.taken).as_secs()).unwrap_or_default(),
        revision,
        planes: site.fleet.members().to_vec(),
        has_etcd_apart: site.fleet.cluster.has_etcd_apart(),
        resumes: site.store.restore().await?.filter(|begun| goes_on(begun, &site, &snapshot)),
        snapshot,
    })
}

/// Locks, checks again, and restores; the same command continues after an interruption.
pub async fn apply_restore(
    env: &Env,
    name: Option<&str>,
    id: &str,
    events: Sink,
    stop: CancellationToken,
) -> Result<RestoreReport, OperationError> {
    let name = env.name(name).await?;
    let open = async |env: &Env| LiveCluster::open(env, &name).await;
    env.locked(&events, &stop, open, async |run, site| locked(run, &site, id).await).await
}

/// A restore of the same snapshot onto the same machines.
fn goes_on(begun: &Restore, site: &LiveCluster, snapshot: &Snapshot) -> bool {
    begun.snapshot == snapshot.id && begun.members == members(site)
}

fn members(site: &LiveCluster) -> Vec<String> {
    site.fleet.members().iter().map(|slot| site.instance(slot)).collect()
}

/// The snapshot of that name, if it is one of this cluster.
pub(super) async fn find_snapshot(store: &ClusterStore, state: &State, id: &str) -> Result<Snapshot, OperationError> {
    let found = match id {
        LATEST => store.newest_snapshot(&state.uid).await?.map(Ok),
        id => store.snapshots_where(|other| other == id).await?.pop().map(|listed| listed.snapshot),
    };
    let cluster = &state.cluster;
    let snapshot = match found {
        Some(Ok(snapshot)) => snapshot,
        Some(Err(why)) => return Err(refused(id, why, Suggest::EtcdList.of(cluster).to_string())),
        None => {
            let known = store.snapshot_ids().await?.into_iter().collect();
            return Err(OperationError::UnknownSnapshot { cluster: cluster.clone(), id: id.to_owned(), known });
        }
    };
    let list = Suggest::EtcdList.of(cluster).to_string();
    if snapshot.uid != state.uid {
        let why = format!("it belongs to another cluster of that name (uid {}, this one is {})", snapshot.uid, state.uid);
        return Err(refused(&snapshot.id, why, list));
    }
    Ok(snapshot)
}

/// The snapshot of that name, if it may be put into this cluster; and the revision that runs.
async fn chosen(site: &LiveCluster, id: &str) -> Result<(Snapshot, Option<u64>), OperationError> {
    let (snapshot, cluster) = (find_snapshot(&site.store, &site.state, id).await?, &site.state.cluster);
    let list = Suggest::EtcdList.of(cluster).to_string();
    if let Some(slot) = site.unready.first() {
        let why = format!("control-plane node {slot} has not joined, or is about to leave: it would keep its old data");
        let next =
            format!("{}, or {}", Suggest::Update.of(cluster).yes(), Suggest::RollingUpdate.of(cluster).flag("--abort").yes());
        return Err(refused(&snapshot.id, why, next));
    }
    if site.planes().is_empty() || site.fleet.members().is_empty() {
        let why = "no control-plane node is left to restore it on".to_owned();
        return Err(refused(&snapshot.id, why, format!("{}      (launches new ones)", Suggest::Update.of(cluster).yes())));
    }
    let (status, ..) = site.status().await?;
    let installed = policy(site.state.model.kubernetes).etcd.to_owned();
    let running = status.members.iter().filter_map(|member| member.version.clone()).min_by_key(|version| minor(version));
    let have = running.unwrap_or(installed);
    if minor(&snapshot.etcd) > minor(&have) {
        let why = format!("etcd {} wrote it, and this cluster has {have}, which may not read it", snapshot.etcd);
        return Err(refused(&snapshot.id, why, list));
    }
    let kubernetes = site.state.model.kubernetes.to_string();
    if minor(&snapshot.kubernetes) > minor(&kubernetes) {
        let why =
            format!("Kubernetes {} wrote it, and this cluster has {kubernetes}, which may not read it", snapshot.kubernetes);
        return Err(refused(&snapshot.id, why, list));
    }
    crate::operation::etcd::events_etcd::refuse_dead(site).await?;
    Ok((snapshot, status.revision))
}

/// Major and minor of `3.6.5-0`; what is no version is newer than all.
pub(super) fn minor(version: &str) -> (u32, u32) {
    let mut numbers = version.trim_start_matches('v').split('.').map(|part| part.parse().unwrap_or(u32::MAX));
    (numbers.next().unwrap_or(u32::MAX), numbers.next().unwrap_or(u32::MAX))
}

/// Reads the whole snapshot, and refuses a damaged one.
async fn verify_snapshot(env: &Env, site: &LiveCluster, snapshot: &Snapshot) -> Result<(), OperationError> {
    let keys = verify::require_whole(&site.store, snapshot, &site.fleet.pki.encryption).await?;
    verify::describe_missing_keys(snapshot, &keys).inspect(|warning| (env.lock.report)(&format!("warning: {warning}")));
    Ok(())
}

pub(super) fn refused(id: &str, why: String, next: String) -> OperationError {
    OperationError::SnapshotRefused { id: id.to_owned(), why, next }
}

fn damaged(snapshot: &Snapshot, trouble: Result<String, OperationError>) -> OperationError {
    match trouble {
        Ok(why) => refused(&snapshot.id, why, format!("{}      (choose another)", Suggest::EtcdList.of(&snapshot.cluster))),
        Err(error) => error,
    }
}

async fn locked(locked: LockedRun<'_>, site: &LiveCluster, id: &str) -> Result<RestoreReport, OperationError> {
    let (snapshot, running) = chosen(site, id).await?;
    // Read whole before anything is recorded or sent.
    verify_snapshot(&locked.env, site, &snapshot).await?;
    let earlier = site.store.restore().await?.filter(|begun| goes_on(begun, site, &snapshot));
    let is_new = earlier.is_none();
    let mut record = earlier.unwrap_or_else(|| Restore {
        id: locked.env.ids.fresh(),
        snapshot: snapshot.id.clone(),
        begun: locked.begun,
        by: locked.env.by.clone(),
        members: members(site),
        phase: RestorePhase::Swapping,
    });
    let run = Restoring { locked: &locked, site, snapshot: &snapshot };
    // API servers without a member stop before the members, and start after them.
    let servers = if site.fleet.cluster.has_etcd_apart() { site.planes() } else { &[] };
    if is_new {
        let raise = revision::raise(snapshot.revision, running, locked.begun);
        stage(site, site.fleet.members(), &snapshot, (&record.id, raise), &|text| run.go_on().map(|()| run.note(&text))).await?;
    }
    if record.phase == RestorePhase::Swapping {
        run.reach(&record).await?;
        run.note("stopping the control-plane nodes");
        work_on_each(site, servers, EtcdWork::Stop).await?;
        work_on_each(site, site.fleet.members(), EtcdWork::Stop).await?;
        run.note("swapping in the restored data");
        work_on_each(site, site.fleet.members(), EtcdWork::Swap { restore: record.id.clone() }).await?;
        record.phase = RestorePhase::Starting;
    }
    run.reach(&record).await?;
    let keys = site.fleet.pki.encryption.for_restore();
    let has_older_keys = keys.phase().is_some();
    if keys != site.fleet.pki.encryption {
        set_keyring(&site.store, locked.lock, &site.fleet.pki, keys).await?;
    }
    run.note("starting etcd and the API servers");
    work_on_each(site, site.fleet.members(), EtcdWork::Start).await?;
    work_on_each(site, servers, EtcdWork::Start).await?;
    // The snapshot names the members of its time to control planes that join.
    if let Some(slot) = servers.first() {
        site.run(&locked, NodeTask::Point, slot).await?;
    }
    let CaughtUp { removed, registered, unready, unconfigured } = run.catch_up().await?;
    locked.lock.check().await?;
    if let Some(slot) = unconfigured
        && let Some(mut held) = site.store.load().await?
    {
        held.state.repeat_settings(&slot);
        site.store.save(&mut held).await?;
    }
    site.store.set_restore(None).await?;
    outdate_copies(&site.store, locked.lock).await?;
    Ok(RestoreReport {
        cluster: site.state.cluster.clone(),
        planes: site.fleet.members().to_vec(),
        has_etcd_apart: site.fleet.cluster.has_etcd_apart(),
        removed,
        registered,
        unready,
        has_older_keys,
        seconds: locked.seconds(),
        snapshot,
    })
}

pub(super) struct CaughtUp {
    removed: Vec<String>,
    registered: Vec<String>,
    unready: Vec<String>,
    /// The slot that could not give the cluster today's settings.
    pub unconfigured: Option<String>,
}

pub(super) struct Restoring<'a> {
    pub locked: &'a LockedRun<'a>,
    pub site: &'a LiveCluster,
    pub snapshot: &'a Snapshot,
}

impl Restoring<'_> {
    /// Brings the restored objects in line with today's machines and spec.
    pub async fn catch_up(&self) -> Result<CaughtUp, OperationError> {
        let (removed, mut registered) = self.nodes().await?;
        self.cas().await?;
        let scaled = self.register_scaled().await?;
        let unready = self.settled(&scaled).await;
        registered.extend(scaled);
        let unconfigured = self.settings().await;
        self.addons().await;
        Ok(CaughtUp { removed, registered, unready, unconfigured })
    }

    /// Records what is done next, unless the run is to stop.
    async fn reach(&self, record: &Restore) -> Result<(), OperationError> {
        self.go_on()?;
        self.locked.lock.check().await?;
        self.site.store.set_restore(Some(record)).await?;
        outdate_copies(&self.site.store, self.locked.lock).await
    }

    fn go_on(&self) -> Result<(), OperationError> {
        match self.locked.stop.is_cancelled() {
            true => {
                Err(OperationError::Interrupted("the restore was stopped between two steps; the same command continues".into()))
            }
            false => Ok(()),
        }
    }

    fn note(&self, text: &str) {
        (self.locked.events)(Event::Note(text.to_owned()));
    }

    fn listener(&self, slot: &str) -> Events {
        let (events, slot) = (Arc::clone(self.locked.events), slot.to_owned());
        Arc::new(move |event: NodeEvent| (events)(Event::Node { slot: slot.clone(), event }))
    }

    async fn on(&self, work: EtcdWork, slot: &str) -> Result<Vec<u8>, OperationError> {
        let done = self.site.nodes.etcd(&work, slot, Arc::clone(&self.site.fleet), self.listener(slot)).await;
        done.map_err(|error| OperationError::Node(Box::new(error)))
    }
}

/// Makes the data of an etcd with these members, beside what they have. One reading of the store feeds all of them.
pub(super) async fn stage(
    site: &LiveCluster,
    slots: &[String],
    snapshot: &Snapshot,
    (restore, raise): (&str, u64),
    announce: &(dyn Fn(String) -> Result<(), OperationError> + Sync),
) -> Result<(), OperationError> {
    let name = snapshot.id.clone();
    let mut reader = Reader::new(&site.store, snapshot);
    while let Some((part, bytes)) = reader.next().await.map_err(|trouble| damaged(snapshot, trouble))? {
        announce(format!("sending part {part} of {} to the control-plane nodes", snapshot.parts))?;
        work_on_each(site, slots, EtcdWork::Write { name: name.clone(), part, bytes: Arc::new(bytes) }).await?;
    }
    let machines = slots.iter().filter_map(|slot| site.fleet.machines.get(slot));
    let members = machines.map(|machine| (machine.node.clone(), machine.private_address.clone())).collect();
    let stage = Stage { restore: restore.to_owned(), name, sha256: snapshot.sha256.clone(), size: snapshot.size, raise, members };
    announce("restoring the data next to the old".into())?;
    work_on_each(site, slots, EtcdWork::Stage(Box::new(stage))).await
}

/// At once; each is waited for, also when another one fails.
async fn work_on_each(site: &LiveCluster, slots: &[String], work: EtcdWork) -> Result<(), OperationError> {
    let all = Vec::from_iter(slots.iter().map(|slot| super::save::work(site, work.clone(), slot)));
    futures::future::join_all(all).await.into_iter().try_for_each(|done| done.map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_their_minors() {
        assert_eq!(minor("3.6.5-0"), minor("v3.6.1"));
        assert!(minor("3.10.0") > minor("3.6.9") && minor("4.0.0") > minor("3.99.0"));
        assert!(minor("nonsense") > minor("3.6.5") && minor("") > minor("3.6.5"));
    }
}
