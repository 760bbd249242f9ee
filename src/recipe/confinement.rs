//! What keeps root on a worker from the rest of the cluster.

use serde_json::{Value, json};

use super::steps::{List, MINUTE, Work, body};
use super::template::render;
use crate::cluster::{Cluster, Cni, Hardening, Role, Taint};

/// For a control-plane node.
pub(super) fn add_step(list: &mut List, cluster: &Cluster) -> Result<(), String> {
    list.add("confine-workers", 2 * MINUTE, Work::Now(body("confine-workers", build_values(cluster)?)?));
    Ok(())
}

/// The values of `lib/confine`.
pub(crate) fn build_values(cluster: &Cluster) -> Result<Value, String> {
    let policy =
        (cluster.kubernetes.minor >= Hardening::POLICIES_SINCE).then(|| render("node-labels.yaml.j2", json!({}))).transpose()?;
    let values = &cluster.cilium;
    let is_placed_by_spec =
        values.inline.contains_key("operator") || values.file.as_ref().is_some_and(|text| text.contains("operator"));
    let pod = json!({"nodeSelector": select_control_plane(), "tolerations": list_operator_tolerations(cluster)});
    let patch =
        json!({"spec": {"replicas": 1, "strategy": {"rollingUpdate": {"maxUnavailable": "100%"}}, "template": {"spec": pod}}});
    let operator_patch = (cluster.network.cni == Cni::Cilium && !is_placed_by_spec).then(|| patch.to_string());
    Ok(json!({"policy": policy, "operator_patch": operator_patch}))
}

pub(super) fn select_control_plane() -> Value {
    json!({Taint::control_plane().key: ""})
}

/// The chart's, and those of the spec's control-plane nodes. With all taints tolerated, its pod would return to a node that is drained.
pub(super) fn list_operator_tolerations(cluster: &Cluster) -> Value {
    let of_chart =
        ["node.kubernetes.io/not-ready", "node.cloudprovider.kubernetes.io/uninitialized", "node.cilium.io/agent-not-ready"];
    let of_spec = cluster.groups_of(Role::ControlPlane).flat_map(|group| &group.taints).map(|taint| taint.key.clone());
    let keys = [Taint::control_plane().key].into_iter().chain(of_chart.map(String::from)).chain(of_spec);
    keys.map(|key| json!({"key": key, "operator": "Exists"})).collect()
}
