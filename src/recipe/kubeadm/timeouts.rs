//! kubeadm's own time limits, multiplied by `timeout_factor`. With a factor of 1 kubeadm is told none.

use std::collections::BTreeMap;

use serde_json::json;

use super::document;
use crate::cluster::{Cluster, KubeadmApi, policy};

/// The defaults in minutes (`Timeouts` in `cmd/kubeadm/app/apis/kubeadm/v1beta4`).
const DEFAULTS: [(&str, u32); 7] = [
    ("controlPlaneComponentHealthCheck", 4),
    ("discovery", 5),
    ("etcdAPICall", 2),
    ("kubeletHealthCheck", 4),
    ("kubernetesAPICall", 1),
    ("tlsBootstrap", 5),
    ("upgradeManifests", 5),
];

fn scaled(cluster: &Cluster, api: KubeadmApi, minutes: u32) -> Option<String> {
    let applies = cluster.timeout_factor > 1 && policy(cluster.kubernetes).kubeadm_api == api;
    applies.then(|| format!("{}m0s", minutes * cluster.timeout_factor))
}

/// `timeouts` of v1beta4.
pub(super) fn all(cluster: &Cluster) -> Option<BTreeMap<&'static str, String>> {
    DEFAULTS.into_iter().map(|(name, minutes)| Some((name, scaled(cluster, KubeadmApi::V1Beta4, minutes)?))).collect()
}

/// `apiServer.timeoutForControlPlane` of v1beta3.
pub(super) fn control_plane(cluster: &Cluster) -> Option<String> {
    scaled(cluster, KubeadmApi::V1Beta3, 4)
}

/// `discovery.timeout` of v1beta3.
pub(super) fn discovery(cluster: &Cluster) -> Option<String> {
    scaled(cluster, KubeadmApi::V1Beta3, 5)
}

/// The file of `kubeadm upgrade`, which only v1beta4 has; empty where flags say everything. `patches` is a directory, or empty.
pub fn upgrade_file(cluster: &Cluster, patches: &str) -> Result<String, String> {
    let Some(timeouts) = all(cluster) else { return Ok(String::new()) };
    let mut each = json!({"etcdUpgrade": true, "certificateRenewal": true});
    if let Some(each) = each.as_object_mut().filter(|_| !patches.is_empty()) {
        each.insert("patches".into(), json!({"directory": patches}));
    }
    let api = KubeadmApi::V1Beta4.as_str();
    let file = json!({"apiVersion": api, "kind": "UpgradeConfiguration", "apply": each, "node": each, "timeouts": timeouts});
    document("kubeadm/fields.yaml.j2", &file)
}
