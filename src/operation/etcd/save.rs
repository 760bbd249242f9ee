//! `etcd snapshot`: taken and checked on a control plane, brought here part by part, stored, read back, and only then described.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use sha2::{Digest, Sha256};
use tokio_util::sync::CancellationToken;

use crate::apply::{Event, Sink};
use crate::bootstrap::{EtcdWork, Events, Saved};
use crate::clock::Clock;
use crate::cluster::Schedule;
use crate::digest::hex;
use crate::inspect::EtcdStatus;
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::store::{Hold, PART, Snapshot};

use super::{LiveCluster, Reader};

/// A snapshot that was stored.
#[derive(Debug)]
pub struct SnapshotReport {
    pub snapshot: Snapshot,
    pub location: String,
    /// Older snapshots that were taken away.
    pub dropped: Vec<String>,
    pub warnings: Vec<String>,
    pub seconds: f64,
}

/// Takes a snapshot, and keeps the newest `keep` of this cluster; `None`: as many as its spec says.
pub async fn etcd_snapshot(
    env: &Env,
    name: Option<&str>,
    keep: Option<u32>,
    events: Sink,
    stop: CancellationToken,
) -> Result<SnapshotReport, OperationError> {
    let name = env.name(name).await?;
    let open = async |env: &Env| LiveCluster::open(env, &name).await;
    env.locked(&events, &stop, open, async |run, site| take_snapshot(&run, &site, keep, None).await).await
}

pub(in crate::operation) async fn take_snapshot(
    run: &LockedRun<'_>,
    site: &LiveCluster,
    keep: Option<u32>,
    why: Option<String>,
) -> Result<SnapshotReport, OperationError> {
    let env = &run.env;
    let tell = |text| (run.events)(Event::Note(text));
    let order = Order {
        clock: env.clock.as_ref(),
        fresh: env.ids.fresh(),
        by: &env.by,
        why,
        keep: keep.unwrap_or(site.state.model.snapshots_kept),
        hold: &run.lock.hold(),
        stop: run.stop,
        tell: &tell,
    };
    let Stored { snapshot, dropped, warnings } = store(site, &order).await?;
    Ok(SnapshotReport {
        location: format!("{}/etcd", site.store.location()),
        snapshot,
        dropped,
        warnings,
        seconds: run.seconds(),
    })
}

/// How a snapshot is taken, with the lock held.
pub(super) struct Order<'a> {
    pub clock: &'a dyn Clock,
    /// Random characters, for its name.
    pub fresh: String,
    pub by: &'a str,
    /// What it was taken before; `None`: somebody asked for it.
    pub why: Option<String>,
    /// How many of its kind stay.
    pub keep: u32,
    pub hold: &'a Hold,
    pub stop: &'a CancellationToken,
    pub tell: &'a (dyn Fn(String) + Send + Sync),
}

/// What became of it.
pub(super) struct Stored {
    pub snapshot: Snapshot,
    pub dropped: Vec<String>,
    pub warnings: Vec<String>,
}

/// Takes a snapshot on the best control plane, stores and proves it, and drops older ones of its kind.
pub(super) async fn store(site: &LiveCluster, order: &Order<'_>) -> Result<Stored, OperationError> {
    site.store.sweep_parts().await?;
    let (status, silent, _) = site.status().await?;
    let describe = |(slot, why): (&String, &String)| {
        let zone = site.fleet.machines.get(slot).filter(|machine| machine.host.is_none());
        let zone = zone.map(|machine| format!(" in the zone {}", machine.zone)).unwrap_or_default();
        format!("the etcd member of {slot}{zone} could not be asked: {why}")
    };
    let mut warnings = Vec::from_iter(silent.iter().map(describe));
    if !status.has_quorum() {
        warnings.push("etcd has no quorum: the snapshot lacks any writes that only other members have".to_owned());
    }
    let slot = source(&status).ok_or_else(|| OperationError::NoEtcd { cluster: site.state.cluster.clone() })?;
    let id = Snapshot::name(order.clock.now(), &order.fresh);
    (order.tell)(format!("taking a snapshot on {slot}"));
    let snapshot = transfer(site, EtcdWork::Save { name: id.clone() }, (&slot, &id), order, &mut warnings).await?;
    publish(site, &snapshot, order).await?;
    let dropped = retain(site, &snapshot, order).await?;
    Ok(Stored { snapshot, dropped, warnings })
}

/// `saving` makes the snapshot of this id on this slot. Its parts are in the store afterwards, and no longer on the machine.
pub(super) async fn transfer(
    site: &LiveCluster,
    saving: EtcdWork,
    (slot, id): (&str, &str),
    order: &Order<'_>,
    warnings: &mut Vec<String>,
) -> Result<Snapshot, OperationError> {
    let result = take(site, saving, slot, id, order).await;
    if work(site, EtcdWork::Drop { name: id.to_owned() }, slot).await.is_err() {
        warnings.push(format!(
            "the snapshot's file is still on {slot} (/var/lib/kubewright/etcd); the next snapshot there removes it"
        ));
    }
    result
}

/// Makes stored parts a snapshot that is listed. Parts without this are swept later.
pub(super) async fn publish(site: &LiveCluster, snapshot: &Snapshot, order: &Order<'_>) -> Result<(), OperationError> {
    order.hold.confirm().await?;
    site.store.describe(snapshot).await?;
    Ok(())
}

/// The control plane whose member has come farthest, rather not the leader, who has more to do. Without a quorum, any that answers.
fn source(status: &EtcdStatus) -> Option<String> {
    let of_ours = status.members.iter().filter(|member| !member.slot.is_empty() && !member.learner && member.applied.is_some());
    let well = of_ours.filter(|member| member.healthy || !status.has_quorum());
    let is_sound = |name: &String| status.other_alarms().all(|alarm| alarm.member != *name);
    well.max_by_key(|member| (is_sound(&member.name), member.applied, !member.leader, std::cmp::Reverse(&member.slot)))
        .map(|member| member.slot.clone())
}

fn nobody() -> Events {
    Arc::new(|_| {})
}

pub(super) async fn work(site: &LiveCluster, work: EtcdWork, slot: &str) -> Result<Vec<u8>, OperationError> {
    let done = site.nodes.etcd(&work, slot, Arc::clone(&site.fleet), nobody()).await;
    done.map_err(|error| OperationError::Node(Box::new(error)))
}

/// Stores all parts and reads them back.
async fn take(site: &LiveCluster, saving: EtcdWork, slot: &str, id: &str, order: &Order<'_>) -> Result<Snapshot, OperationError> {
    let begun = order.clock.now();
    let name = id.to_owned();
    let text = work(site, saving, slot).await?;
    let saved = Saved::parse(&String::from_utf8_lossy(&text))
        .ok_or_else(|| OperationError::Failed(format!("{slot} took a snapshot and did not report its contents")))?;
    let parts = u32::try_from(saved.size.div_ceil(PART as u64))
        .map_err(|_| OperationError::Failed(format!("the snapshot is too large: {} bytes", saved.size)))?;
    let (mut size, mut digest) = (0_u64, Sha256::new());
    for part in 1..=parts {
        if order.stop.is_cancelled() {
            return Err(OperationError::Interrupted("the snapshot was cancelled; none was stored".into()));
        }
        let bytes = work(site, EtcdWork::Read { name: name.clone(), part, size: PART }, slot).await?;
        size += bytes.len() as u64;
        digest.update(&bytes);
        site.store.put_part(id, part, &bytes).await?;
        (order.tell)(format!("stored {size} of {} bytes", saved.size));
    }
    let sha256 = hex(digest.finalize());
    if size != saved.size || sha256 != saved.sha256 {
        let why = format!("{slot} took {} bytes with checksum {}, {size} with {sha256} arrived", saved.size, saved.sha256);
        return Err(OperationError::Failed(format!("the snapshot was corrupted in transfer; none was stored: {why}")));
    }
    let Saved { revision, keys, etcd, .. } = saved;
    let snapshot = Snapshot {
        format: Snapshot::format(order.why.is_some()),
        id: id.to_owned(),
        cluster: site.state.cluster.clone(),
        uid: site.state.uid.clone(),
        taken: begun,
        by: order.by.to_owned(),
        why: order.why.clone(),
        slot: slot.to_owned(),
        instance: site.instance(slot),
        kubernetes: site.version().await.to_string(),
        etcd,
        revision,
        keys,
        size,
        parts,
        sha256,
    };
    proven(site, &snapshot).await?;
    Ok(snapshot)
}

async fn proven(site: &LiveCluster, snapshot: &Snapshot) -> Result<(), OperationError> {
    Reader::new(&site.store, snapshot).check().await.map_err(|trouble| match trouble {
        Ok(why) => OperationError::Failed(format!("the snapshot was stored and cannot be read back; it is not valid: {why}")),
        Err(error) => error,
    })
}

/// Older ones go only when the new one is listed, which it is only because all of it could be read. Damaged ones, and those of an earlier
/// cluster of this name, are left to people.
async fn retain(site: &LiveCluster, new: &Snapshot, order: &Order<'_>) -> Result<Vec<String>, OperationError> {
    let keep = usize::try_from(order.keep.max(1)).unwrap_or(usize::MAX);
    let mut ids = site.store.snapshot_ids().await?;
    ids.retain(|id| !Schedule::took(id));
    let staying = list_staying(&ids, keep, site.state.model.snapshots_kept_for, order.clock.now());
    let listed = site.store.snapshots_where(|id| id == new.id || (ids.contains(id) && !staying.contains(id))).await?;
    let kind = |snapshot: &Snapshot| snapshot.uid == site.state.uid && snapshot.why.is_some() == new.why.is_some();
    let ours: Vec<Snapshot> = listed.into_iter().filter_map(|listed| listed.snapshot.ok()).filter(kind).collect();
    if !ours.contains(new) {
        return Err(OperationError::Failed(format!(
            "snapshot {} was stored and is not listed; no older one was deleted",
            new.id
        )));
    }
    let mut dropped = vec![];
    let daily = last_of_each_day(&ours, site.state.model.snapshots_kept_for, order.clock.now());
    for old in ours.iter().take(ours.len().saturating_sub(keep)).filter(|old| *old != new && !daily.contains(old)) {
        order.hold.confirm().await?;
        site.store.drop_snapshot(&old.id).await?;
        dropped.push(old.id.clone());
    }
    Ok(dropped)
}

/// The ids that are the only ones of their day, and young enough. They stay whatever their descriptions say, so these are not read.
/// The newest `keep` are read all the same, because they decide which older ones go.
fn list_staying(ids: &BTreeSet<String>, keep: usize, days: Option<u32>, now: Timestamp) -> BTreeSet<&str> {
    let Some(first) = days.and_then(|days| now.checked_sub(jiff::SignedDuration::from_hours(24 * i64::from(days))).ok()) else {
        return BTreeSet::new();
    };
    let (all, first) = (Vec::from_iter(ids.iter().map(String::as_str)), Snapshot::name(first, ""));
    let is_same_day = |one: &&str, other: &&str| one.split('T').next() == other.split('T').next();
    let alone = all.chunk_by(is_same_day).filter(|day| day.len() == 1).flatten().copied();
    let newest = all.iter().rev().take(keep).next_back().copied().unwrap_or_default();
    alone.filter(|id| *id > first.as_str() && *id < newest).collect()
}

/// Of snapshots in the order of their times, the last one of each UTC day that is at most `days` old.
fn last_of_each_day(snapshots: &[Snapshot], days: Option<u32>, now: Timestamp) -> Vec<&Snapshot> {
    const DAY: i64 = 86_400;
    let Some(days) = days else { return vec![] };
    let young = snapshots.iter().filter(|snapshot| now.duration_since(snapshot.taken).as_secs() <= i64::from(days) * DAY);
    let by_day: BTreeMap<i64, &Snapshot> = young.map(|snapshot| (snapshot.taken.as_second() / DAY, snapshot)).collect();
    by_day.into_values().collect()
}
