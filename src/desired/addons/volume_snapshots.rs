//! The snapshot controller and its CRDs.

use serde_json::json;

use super::built_in::{BuiltIn, Image};
use crate::cluster::{Cluster, Manifest, pins};

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.volume_snapshots",
    is_wanted: |cluster| cluster.features.volume_snapshots,
    template: "volume-snapshots",
    values: |_, _| json!({}),
    images: &[Image::always("controller", &pins::SNAPSHOT_CONTROLLER).reserving("leader-election")],
    downloads: Some(list_crds),
    policy: None,
    controller: None,
    precondition: None,
    users: None,
};

const SNAPSHOT_CLIENT: &str = "https://raw.githubusercontent.com/kubernetes-csi/external-snapshotter/refs/tags/client";

fn list_crds(cluster: &Cluster) -> Vec<Manifest> {
    let version = pins::SNAPSHOT_CONTROLLER.for_minor(cluster.kubernetes.minor).version;
    let definition = |(kind, sum): (&str, &str)| Manifest::Url {
        url: format!("{SNAPSHOT_CLIENT}/{version}/client/config/crd/snapshot.storage.k8s.io_{kind}.yaml"),
        sha256: sum.into(),
    };
    pins::SNAPSHOT_CRDS.map(definition).into()
}
