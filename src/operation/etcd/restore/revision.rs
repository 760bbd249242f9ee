//! The revision at which a restored etcd begins.

use jiff::Timestamp;

/// By how much the snapshot's revision is raised. A watcher that has seen a higher one, as after an earlier restore, would wait for
/// ever. etcd may not answer, so the clock gives a revision too, which grows faster than a cluster writes.
pub fn raise(snapshot: u64, running: Option<u64>, now: Timestamp) -> u64 {
    /// More than is written until etcd is stopped.
    const MARGIN: u64 = 10_000_000;
    const PER_SECOND: u64 = 1_000_000;
    let by_clock = u64::try_from(now.as_second()).unwrap_or_default().saturating_mul(PER_SECOND);
    let known = running.unwrap_or_default().max(snapshot).saturating_add(MARGIN);
    by_clock.max(known).saturating_sub(snapshot)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_restore_begins_above_every_revision_before_it() {
        for is_known in [true, false] {
            let (mut snapshots, mut now) = (vec![700], Timestamp::from_second(1_800_000_000).unwrap());
            for place in [0, 0, 2, 0, 1, 5] {
                let (running, snapshot) = (*snapshots.last().unwrap(), snapshots[place]);
                now += Duration::from_secs(60);
                let begins = snapshot + raise(snapshot, is_known.then_some(running), now);
                assert!(begins > running, "{snapshots:?}");
                snapshots.push(begins + 90_000);
            }
        }
    }
}
