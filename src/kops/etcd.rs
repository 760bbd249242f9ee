//! Backups and settings of etcd. Only kops's cluster `main` has a counterpart.

use jiff::SignedDuration;

use super::yaml::Node;
use super::{Import, Kind, Object, is_among};

/// Flags that do not depend on kops's paths and ports.
const FLAGS: &str = "auto-compaction-mode auto-compaction-retention election-timeout heartbeat-interval log-level \
    max-request-bytes metrics quota-backend-bytes snapshot-count";

/// The size of a member's volume in kops.
const DEFAULT_GIB: u64 = 20;

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, state_is_bucket: bool) {
    import.set_below("etcd.volume", "size_gib", DEFAULT_GIB);
    for store in cluster.spec.get("etcdClusters").into_iter().flat_map(Node::items) {
        match store.take("name", Node::text).filter(|name| name != "main") {
            Some(name) => {
                store.mark();
                let other = if name == "events" { ", unless [etcd.events] names one that you run" } else { "" };
                let text = format!("`{name}` and its settings are left out: one etcd holds all data{other}");
                import.note_at(Kind::Differs, cluster.file, store.line, "etcdClusters", &text);
            }
            None => take_main(import, store, state_is_bucket),
        }
    }
    if state_is_bucket {
        import.draft.set("repair.runner", true);
        import.differs("etcd backups", "the last ten are kept, and one of each day; kops also keeps one of each hour for a week");
    } else {
        let text = "none are scheduled, because the state is in a directory; import again with --state s3://BUCKET/PREFIX";
        import.note_general(Kind::Missing, "etcd backups", text);
    }
}

/// All members get the same volume: the highest number and the first name of each field. Values that differ stay unread.
fn take_volume(import: &mut Import, store: &Node) {
    let members = || store.get("etcdMembers").into_iter().flat_map(Node::items);
    for (field, key, least) in [("volumeSize", "size_gib", 8), ("volumeIops", "iops", 0), ("volumeThroughput", "throughput", 0)] {
        let values = || members().filter_map(|member| member.get(field));
        let highest = values().filter_map(Node::number).max().map(|highest| highest.max(least));
        values().filter(|value| highest.is_some() && value.number() == highest).for_each(Node::mark);
        import.set_below("etcd.volume", key, highest);
    }
    for (field, key) in [("volumeType", "kind"), ("kmsKeyId", "kms_key")] {
        let values = || members().filter_map(|member| member.get(field));
        let first = values().find_map(Node::text);
        values().filter(|value| first.is_some() && value.text() == first).for_each(Node::mark);
        import.set_below("etcd.volume", key, first);
    }
}

fn take_main(import: &mut Import, store: &Node, state_is_bucket: bool) {
    take_volume(import, store);
    let days = store.take("manager.backupRetentionDays", |node| format_days(node.number()?));
    import.draft.set("etcd.snapshots_kept_for", days);
    let read_minutes = |node: &Node| Some(read_duration(node)?.as_mins()).filter(|minutes| (5..=24 * 60).contains(minutes));
    let minutes = store.take("manager.backupInterval", read_minutes).filter(|_| state_is_bucket);
    import.draft.set("etcd.snapshot_every", minutes.map(|minutes| format!("{minutes}m")));
    for variable in store.get("manager.env").into_iter().flat_map(Node::items) {
        take_variable(import, variable);
    }
}

fn take_variable(import: &mut Import, variable: &Node) -> Option<()> {
    let (name, value) = (variable.get("name")?, variable.get("value")?);
    let flag = name.text()?.strip_prefix("ETCD_")?.to_lowercase().replace('_', "-");
    if flag == "manager-daily-backups-retention" {
        let text = value.text()?;
        let read = |(unit, days): (char, u64)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(days);
        let days = [('d', 1), ('y', 365)].into_iter().find_map(read)?;
        import.draft.set("etcd.snapshots_kept_for", format_days(days)?);
    } else if is_among(FLAGS, &flag) {
        import.set_below("etcd.extra_args", &flag, value.text()?);
    } else {
        return None;
    }
    name.mark();
    value.mark();
    Some(())
}

fn format_days(days: u64) -> Option<String> {
    (1..=3650).contains(&days).then(|| format!("{days}d"))
}

fn read_duration(node: &Node) -> Option<SignedDuration> {
    node.text()?.parse().ok()
}
