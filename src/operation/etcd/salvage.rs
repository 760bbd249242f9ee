//! Makes a snapshot of the most recent volume that lost members have left.

use serde::Deserialize;

use super::LiveCluster;
use super::save::{Order, publish, transfer, work};
use crate::bootstrap::EtcdWork;
use crate::cluster::Quorum;
use crate::recorded::SurvivingVolume;
use crate::run::OperationError;
use crate::store::Snapshot;
use crate::suggestion::Suggest;

/// The end of a member's write-ahead log.
#[derive(Clone, Copy, Debug, Deserialize)]
struct LogEnd {
    cluster: u64,
    /// The term and the index of its last entry.
    last: (u64, u64),
    /// Seconds since 1970.
    written: i64,
}

/// A live member writes every few seconds, and clocks differ by less than this.
const CLOCK_MARGIN: i64 = 300;

/// Keeps the logs of the last etcd, the most recent first. Each restore begins another etcd, whose terms and indexes start over.
/// By Raft's rule, the first one has every acknowledged write if they are a majority.
fn rank<T>(mut logs: Vec<(T, LogEnd)>) -> Vec<(T, LogEnd)> {
    let cluster = logs.iter().map(|(_, log)| log).max_by_key(|log| log.written).map(|log| log.cluster);
    logs.retain(|(_, log)| Some(log.cluster) == cluster);
    logs.sort_by_key(|(_, log)| std::cmp::Reverse(log.last));
    logs
}

fn salvage(volume: &SurvivingVolume, name: Option<String>) -> Result<(EtcdWork, &str), String> {
    let (slot, device) = volume.reader.as_ref().ok_or("no new machine is in its zone")?;
    Ok((EtcdWork::Salvage { volume: volume.id.clone(), device: device.clone(), name }, slot))
}

fn describe_cause(error: OperationError) -> String {
    match error {
        OperationError::Node(error) => error.cause,
        other => other.to_string(),
    }
}

/// `None`: the volume has no data of etcd.
async fn read_log(site: &LiveCluster, volume: &SurvivingVolume) -> Result<Option<LogEnd>, String> {
    let (reading, slot) = salvage(volume, None)?;
    let answer = work(site, reading, slot).await.map_err(describe_cause)?;
    serde_json::from_slice(&answer).map_err(|error| format!("{slot} did not describe its log: {error}"))
}

/// Also returns warnings. `members` is the size of the lost etcd.
pub(super) async fn save_most_recent(
    site: &LiveCluster,
    volumes: &[SurvivingVolume],
    members: usize,
    order: &Order<'_>,
) -> Result<(Snapshot, Vec<String>), OperationError> {
    let (mut logs, mut warnings) = (vec![], vec![]);
    for volume in volumes {
        match read_log(site, volume).await {
            Ok(log) => logs.extend(log.map(|log| (volume, log))),
            Err(why) => warnings.push(format!("{} cannot be read: {why}", volume.id)),
        }
    }
    let (mut logs, stored) = (rank(logs), site.store.newest_snapshot(&site.state.uid).await?);
    // A volume from before a roll may be all that is left. An earlier attempt has stored a snapshot of the same data.
    let taken = stored.as_ref().filter(|snapshot| snapshot.why != order.why).map_or(0, |snapshot| snapshot.taken.as_second());
    let is_recent = |log: &LogEnd| log.written.saturating_add(CLOCK_MARGIN) >= taken;
    let mut least_revision = 0;
    if logs.iter().any(|(_, log)| is_recent(log)) {
        logs.retain(|(_, log)| is_recent(log));
    } else {
        // A member without a quorum writes nothing, and still serves snapshots. So only the replayed revision can tell.
        least_revision = stored.as_ref().map_or(0, |snapshot| snapshot.revision);
    }
    for (place, (volume, _)) in logs.iter().enumerate() {
        if !(Quorum { voters: members, healthy: logs.len() - place }).is_kept() {
            if !warnings.is_empty() {
                break;
            }
            warnings.push(format!("only {} of {members} volumes are left, so the last writes may be lost", logs.len()));
        }
        (order.tell)(format!("etcd to replay the log of {}", volume.id));
        let id = Snapshot::name(order.clock.now(), &order.fresh);
        let (saving, slot) = salvage(volume, Some(id.clone())).map_err(OperationError::Failed)?;
        site.store.sweep_parts().await?;
        match transfer(site, saving, (slot, &id), order, &mut warnings).await {
            Ok(snapshot) if snapshot.revision < least_revision => {
                warnings.push(format!(
                    "{} ends at revision {}, and the newest snapshot has {least_revision}",
                    volume.id, snapshot.revision
                ));
                break;
            }
            Ok(snapshot) => return publish(site, &snapshot, order).await.map(|()| (snapshot, warnings)),
            Err(OperationError::Node(error)) => warnings.push(format!("{} cannot be read: {}", volume.id, error.cause)),
            Err(error) => return Err(error),
        }
    }
    let why = if warnings.is_empty() { "no volume has recent data of etcd".into() } else { warnings.join("; ") };
    let name = &site.state.cluster;
    let lossy = stored.map_or_else(|| Suggest::Update.of(name).flag("--empty-etcd"), |_| Suggest::EtcdList.of(name));
    Err(OperationError::Failed(format!("{why}. To do without the volumes, and lose writes:  {lossy}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_term_beats_a_longer_log_and_an_earlier_etcd_does_not_count() {
        let log = |cluster, last, written| LogEnd { cluster, last, written };
        let mut logs = vec![
            ("before a restore", log(1, (9, 9000), 100)),
            ("a deposed leader", log(2, (2, 80), 203)),
            ("behind", log(2, (3, 70), 201)),
            ("ahead", log(2, (3, 71), 200)),
        ];
        for _ in 0..logs.len() {
            logs.rotate_left(1);
            assert_eq!(
                Vec::from_iter(rank(logs.clone()).into_iter().map(|(name, _)| name)),
                ["ahead", "behind", "a deposed leader"]
            );
        }
    }
}
