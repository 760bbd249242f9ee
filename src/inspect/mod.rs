//! What a cluster says of itself: `kubectl`'s JSON, read leniently, because it comes from outside.

use serde::Deserialize;

use crate::clean::line as clean;
use crate::cluster::KubernetesVersion;
use crate::rolling::workloads::Mark;

mod applied;
mod budgets;
pub mod cause;
mod certificates;
pub mod charts;
mod deprecated;
mod differences;
mod etcd;
mod etcd_space;
mod etcd_status;
pub mod etcdctl;
mod events_etcd;
mod flapping;
pub mod installed;
mod json;
pub mod kubeadm;
mod look;
mod manifests;
mod news;
mod node_labels;
mod old_ca;
mod patches;
mod query;
mod refusals;
pub mod releases;
mod sandboxes;
pub mod secrets;
mod stuck;
mod vitals;
mod volumes;
pub mod workloads;

pub use applied::Applied;
pub use budgets::{Kept, kept};
pub use certificates::certificates;
pub use deprecated::{Api, Deprecated};
pub use differences::Differences;
pub use etcd::Etcd;
pub use etcd_space::{Space, full_etcd, quota_of};
pub use etcd_status::{Alarm, EtcdStatus, MemberStatus};
pub use etcdctl::Member;
pub use events_etcd::EventsHealth;
pub use flapping::{Flapping, find_flapping};
pub use look::{CLOCK_LIMIT, CRASHES, Look};
pub use manifests::Manifests;
pub use news::News;
pub use node_labels::node_labels;
pub use old_ca::OldCa;
pub use patches::Patches;
pub use query::Query;
pub use refusals::{PodRefusal, find_undecided_dry_run, pod_refusals};
pub use sandboxes::{Culprit, SandboxFailure, find_sandbox_failures};
pub use stuck::Stuck;
pub use vitals::{AddOn, Dns, Leader, Lease, Request, Vitals};
pub use volumes::{DISPOSABLE, LocalVolume, local_volumes};

pub const DUMP_MARK: &str = "== kubewright dump: ";

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct SeenNode {
    pub name: String,
    pub ready: bool,
    /// `kubelet is not posting` and the like; empty when ready.
    pub message: String,
    pub version: String,
    /// Cordoned.
    pub unschedulable: bool,
    /// `DiskPressure` and the like, as the kubelet last told them.
    pub pressure: Vec<String>,
    /// It has kubeadm's taint of the control plane.
    #[serde(skip)]
    pub is_reserved: bool,
    /// When its condition Ready last changed.
    #[serde(skip)]
    pub since: Option<jiff::Timestamp>,
    #[serde(skip)]
    pub skips_repair: bool,
    /// A drain has returned it to service.
    #[serde(skip)]
    pub is_taken_back: bool,
    /// Evicted pods have failed on it.
    #[serde(skip)]
    pub is_blamed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct SeenPod {
    pub namespace: String,
    pub name: String,
    pub node: String,
    pub ready: bool,
    /// Why not, as the container or the phase says it.
    pub reason: String,
}

#[derive(Deserialize)]
#[serde(bound(deserialize = "T: Deserialize<'de>"))]
struct List<T> {
    #[serde(default = "Vec::new")]
    items: Vec<T>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Item {
    metadata: Metadata,
    spec: Spec,
    status: Status,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    name: String,
    namespace: String,
    owner_references: Vec<Owner>,
    annotations: Option<std::collections::BTreeMap<String, serde::de::IgnoredAny>>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Owner {
    kind: String,
}

impl Item {
    /// Whether a pod is expected to be ready. A Job's pods come and go, and a pod that has failed stays beside its replacement.
    fn is_meant_to_run(&self) -> bool {
        let owner = self.metadata.owner_references.first().map(|owner| owner.kind.as_str());
        match (owner, self.status.phase.as_str()) {
            (Some("Job"), _) | (_, "Succeeded") => false,
            (Some("Node" | "DaemonSet"), _) => true,
            (_, phase) => phase != "Failed",
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    unschedulable: bool,
    node_name: String,
    taints: Option<Vec<NodeTaint>>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct NodeTaint {
    key: String,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: String,
    reason: String,
    conditions: Vec<Condition>,
    node_info: NodeSystem,
    container_statuses: Vec<ContainerStatus>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: String,
    message: String,
    last_transition_time: Option<String>,
    /// Set where the container has ended.
    exit_code: i64,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct NodeSystem {
    kubelet_version: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct ContainerStatus {
    ready: bool,
    state: std::collections::BTreeMap<String, Condition>,
    #[serde(rename = "lastState")]
    last_state: std::collections::BTreeMap<String, Condition>,
    #[serde(rename = "restartCount")]
    restarts: u64,
}

impl ContainerStatus {
    /// `CrashLoopBackOff (7 restarts; Error, exit code 1)`
    fn reason(&self) -> Option<String> {
        let (_, state) = self.state.iter().find(|(kind, _)| *kind != "running")?;
        let before = self.last_state.get("terminated").or(self.state.get("terminated"));
        let ended = before.map(|state| format!("; {}, exit code {}", state.reason, state.exit_code)).unwrap_or_default();
        let again = if self.restarts > 0 { format!(" ({} restarts{ended})", self.restarts) } else { String::new() };
        (!state.reason.is_empty()).then(|| format!("{}{again}", state.reason))
    }
}

/// `kubectl get nodes -o json`
pub fn nodes(json: &str) -> Result<Vec<SeenNode>, String> {
    let list: List<Item> = serde_json::from_str(json).map_err(|error| format!("kubectl get nodes: {error}"))?;
    Ok(list
        .items
        .into_iter()
        .map(|item| {
            let ready = item.status.conditions.iter().find(|condition| condition.kind == "Ready");
            let pressed = |condition: &&Condition| condition.kind.ends_with("Pressure") && condition.status == "True";
            let pressure = item.status.conditions.iter().filter(pressed).map(|condition| clean(&condition.kind)).collect();
            let is_ready = ready.is_some_and(|condition| condition.status == "True");
            let has_taint = |key: &str| item.spec.taints.iter().flatten().any(|taint| taint.key == key);
            let has_annotation = |key: &str| item.metadata.annotations.as_ref().is_some_and(|all| all.contains_key(key));
            SeenNode {
                name: clean(&item.metadata.name),
                ready: is_ready,
                message: match ready {
                    _ if is_ready => String::new(),
                    Some(condition) => clean(&format!("{}: {}", condition.reason, condition.message)),
                    None => "has never reported".into(),
                },
                version: clean(&item.status.node_info.kubelet_version),
                unschedulable: item.spec.unschedulable,
                is_reserved: has_taint(&crate::cluster::Taint::control_plane().key),
                pressure,
                since: ready.and_then(|condition| condition.last_transition_time.as_ref()?.parse().ok()),
                skips_repair: has_annotation("kubewright.io/skip-repair"),
                is_taken_back: has_annotation(Mark::TakenBack.key()),
                is_blamed: has_taint(Mark::Failed.key()),
            }
        })
        .collect())
}

/// `kubectl get pods -A -o json`; finished pods and those of Jobs are left out.
pub fn pods(json: &str) -> Result<Vec<SeenPod>, String> {
    let list: List<Item> = serde_json::from_str(json).map_err(|error| format!("kubectl get pods: {error}"))?;
    Ok(list
        .items
        .into_iter()
        .filter(Item::is_meant_to_run)
        .map(|item| {
            let ready = item.status.conditions.iter().any(|condition| condition.kind == "Ready" && condition.status == "True");
            let waiting = item.status.container_statuses.iter().filter(|status| !status.ready).find_map(ContainerStatus::reason);
            let reason = if ready {
                String::new()
            } else {
                waiting.unwrap_or_else(|| {
                    if item.status.reason.is_empty() { item.status.phase.clone() } else { item.status.reason.clone() }
                })
            };
            SeenPod {
                namespace: clean(&item.metadata.namespace),
                name: clean(&item.metadata.name),
                node: clean(&item.spec.node_name),
                ready,
                reason: clean(&reason),
            }
        })
        .collect())
}

/// What [`Query::Version`] was answered with.
pub fn version(json: &str) -> Option<KubernetesVersion> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Answer {
        git_version: String,
    }
    release(&serde_json::from_str::<Answer>(json).ok()?.git_version)
}

/// The version as which an API server behaves and stores objects. One in a trial counts as `emulated`.
pub fn served_version(json: &str, emulated: KubernetesVersion) -> Option<KubernetesVersion> {
    let (binary, answer) = (version(json)?, serde_json::from_str::<serde_json::Value>(json).ok()?);
    let minor = answer.get("emulationMinor").and_then(|minor| minor.as_str()?.parse::<u32>().ok());
    Some(if binary.minor > emulated.minor && minor == Some(emulated.minor) { emulated } else { binary })
}

/// `v1.34.2`, also with what a builder appended: `v1.34.2+k3s1`.
pub fn release(text: &str) -> Option<KubernetesVersion> {
    text.trim().trim_start_matches('v').split(['-', '+']).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_say_why_they_are_not_ready() {
        let json = r#"{"items":[
          {"metadata":{"name":"i-1"},"status":{"conditions":[{"type":"Ready","status":"True"}],"nodeInfo":{"kubeletVersion":"v1.34.2"}}},
          {"metadata":{"name":"i-2"},"spec":{"unschedulable":true},"status":{"conditions":[{"type":"Ready","status":"False","reason":"KubeletNotReady","message":"cni \u001b[31mplugin not initialized"}]}},
          {"metadata":{"name":"i-3"}}]}"#;
        let nodes = nodes(json).unwrap();
        assert!(nodes[0].ready && nodes[0].version == "v1.34.2");
        assert_eq!(nodes[1].message, "KubeletNotReady: cni plugin not initialized");
        assert!(nodes[1].unschedulable);
        assert_eq!(nodes[2].message, "has never reported");
        assert!(super::nodes("not json").is_err());
    }

    #[test]
    fn pods_say_what_they_wait_for() {
        let json = r#"{"items":[
          {"metadata":{"name":"a","namespace":"kube-system"},"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}},
          {"metadata":{"name":"b","namespace":"kube-system"},"status":{"phase":"Pending","containerStatuses":[{"ready":false,"state":{"waiting":{"reason":"ImagePullBackOff"}}}]}},
          {"metadata":{"name":"c","namespace":"x"},"status":{"phase":"Succeeded"}}]}"#;
        let pods = pods(json).unwrap();
        assert_eq!(pods.len(), 2);
        assert_eq!(pods[1].reason, "ImagePullBackOff");
    }
}
