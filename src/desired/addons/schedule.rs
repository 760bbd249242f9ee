//! The settings of scheduled etcd snapshots, which a timer on each control-plane node reads.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Policy, Precondition};
use crate::cluster::{Cluster, Schedule};
use crate::desired::customization::locate_snapshots;
use crate::desired::roles::{actions, allow};

pub const ADDON: BuiltIn = BuiltIn {
    name: "etcd.snapshot_every",
    is_wanted: |cluster| cluster.schedule.is_some(),
    template: "schedule",
    values: |cluster, uid| json!({"settings": build_settings(cluster, uid).unwrap_or_else(|| json!({}))}),
    images: &[],
    downloads: None,
    policy: Some(Policy { managed: None, position: 2, statements: build_statements }),
    controller: None,
    precondition: Some(Precondition {
        holds: |cluster| build_settings(cluster, "").is_some(),
        refusal: "etcd.snapshot_every needs the state in a bucket: control-plane nodes do not reach this directory",
        advice: "remove it, or keep the state in S3: --state s3://BUCKET",
    }),
    users: None,
};

/// `None`: snapshots have no place to go. Only the timers of earlier versions read that place from here.
fn build_settings(cluster: &Cluster, uid: &str) -> Option<Value> {
    let (every, place) = (cluster.schedule.as_ref()?.every, locate_snapshots(cluster)?);
    let general = [
        ("every", every.to_string()),
        ("kept", cluster.snapshots_kept.to_string()),
        ("cluster", cluster.name.clone()),
        ("uid", uid.to_owned()),
        ("mark", Schedule::mark(uid)),
    ];
    let days = cluster.snapshots_kept_for.map(|days| ("days", days.to_string()));
    Some(general.into_iter().chain(days).chain(place).collect())
}

/// Control planes write and drop their own snapshots. They read no object, and touch neither other snapshots nor the state.
fn build_statements(cluster: &Cluster, uid: &str, partition: &str) -> Vec<Value> {
    let Some(Schedule { bucket: Some(bucket), .. }) = &cluster.schedule else { return vec![] };
    let (arn, folder) = (format!("arn:{partition}:s3:::{}", bucket.name), bucket.snapshots(&cluster.name));
    let own = format!("{arn}/{folder}/*{}.*", Schedule::mark(uid));
    let inside = json!({"StringEquals": {"s3:prefix": format!("{folder}/")}});
    let mut all = vec![
        allow("SnapshotsWrite", actions("s3", "DeleteObject PutObject"), json!(own), None),
        allow("SnapshotsList", actions("s3", "ListBucket"), json!(arn), Some(inside)),
    ];
    if bucket.kms_key.is_some() {
        // The key may be named by an alias, which is no resource of a policy. S3 checks a Bucket Key by decrypting it.
        let of_bucket = json!({"StringLike": {"kms:EncryptionContext:aws:s3:arn": [arn, own]}});
        all.push(allow("SnapshotsEncrypt", actions("kms", "Decrypt GenerateDataKey"), json!("*"), Some(of_bucket)));
    }
    all
}
