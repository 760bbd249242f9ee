//! The EBS CSI driver and the default StorageClass.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Controller, Image, Policy, Users};
use crate::cluster::{Cluster, pins};
use crate::desired::roles::{DENIES_OTHER_VOLUMES, actions};
use crate::desired::tags;

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.volumes",
    is_wanted: |cluster| cluster.features.volumes,
    template: "volumes",
    values: build_values,
    images: &[
        Image::always("driver", &pins::EBS_DRIVER).reserving("endpoint extra-tags k8s-tag-cluster-id"),
        Image::always("provisioner", &pins::CSI_PROVISIONER).reserving(SIDECAR_FLAGS),
        Image::always("attacher", &pins::CSI_ATTACHER).reserving(SIDECAR_FLAGS),
        Image::always("resizer", &pins::CSI_RESIZER).reserving(SIDECAR_FLAGS),
        Image::always("registrar", &pins::CSI_REGISTRAR).reserving("csi-address kubelet-registration-path"),
        Image {
            name: "snapshotter",
            pin: &pins::CSI_SNAPSHOTTER,
            is_wanted: |cluster| cluster.features.volume_snapshots,
            reserved_flags: Some(SIDECAR_FLAGS),
        },
    ],
    downloads: None,
    policy: Some(Policy { managed: Some(POLICY), position: 9, statements: deny_other_clusters }),
    controller: Some(Controller { account: "ebs-csi-controller", wants_pod_role: |cluster| cluster.features.pod_roles }),
    precondition: None,
    users: Some(Users { kind: "pv", field: ".spec.csi.driver", value: "ebs.csi.aws.com" }),
};

const SIDECAR_FLAGS: &str = "csi-address leader-election";

/// AWS's own, since copies of it go stale (eksctl-io/eksctl#8422). Unlike its first version, it is not under the path `service-role`.
const POLICY: &str = "AmazonEBSCSIDriverPolicyV2";

/// AWS's policy accepts the volumes of every cluster's driver, and any instance. What a call creates has no tags yet, so it is left out.
fn deny_other_clusters(cluster: &Cluster, _uid: &str, partition: &str) -> Vec<Value> {
    let changes = "AttachVolume CreateTags DeleteSnapshot DeleteTags DeleteVolume DetachVolume EnableFastSnapshotRestores LockSnapshot ModifyVolume";
    let rows = [
        ("Changes", changes, &["instance/*", "snapshot/*", "volume/*"][..]),
        ("Copies", "CopyVolumes CreateSnapshot", &["volume/vol-*"]),
        ("Restores", "CreateVolume", &["snapshot/*"]),
    ];
    let condition = json!({
        "StringNotEquals": {format!("aws:ResourceTag/{}", tags::of_kubernetes(&cluster.name)): "owned"},
        "Null": {"ec2:CreateAction": "true"},
    });
    let deny = |(name, names, kinds): (&str, &str, &[&str])| {
        let arns = Vec::from_iter(kinds.iter().map(|kind| format!("arn:{partition}:ec2:*:*:{kind}")));
        let sid = format!("{DENIES_OTHER_VOLUMES}{name}");
        json!({"Sid": sid, "Effect": "Deny", "Action": actions("ec2", names), "Resource": arns, "Condition": condition})
    };
    rows.map(deny).into()
}

fn build_values(cluster: &Cluster, uid: &str) -> Value {
    json!({
        "cluster": cluster.name, "region": cluster.region(), "tags": volume_tags(cluster, uid),
        "snapshots": cluster.features.volume_snapshots,
    })
}

/// The driver's flag cannot hold every tag, and the driver does not start with one of its own.
fn volume_tags(cluster: &Cluster, uid: &str) -> String {
    let is_its_own = |key: &str| ["kubernetes.io", "ebs.csi.aws.com", "CSIVolume"].iter().any(|own| key.starts_with(own));
    let fitting = tags::plain(&cluster.tags).into_iter().filter(|(key, _)| !key.contains('=') && !is_its_own(key));
    // Other tags would change the digest of existing clusters.
    let fitting = fitting.filter(|(key, value)| key.is_ascii() && value.is_ascii());
    fitting.fold(format!("{}={uid}", tags::CLAIMED_IN), |all, (key, value)| format!("{all},{key}={value}"))
}
