//! Whether Nodes and pods are Ready, and why not.

use super::objects::{ContainerStatus, Labels, Listing, Named, Node, Pod};
use crate::clean::line as clean;
use crate::rolling::workloads::Mark;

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
    #[serde(skip)]
    pub labels: Labels,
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

pub fn list_nodes() -> Listing<SeenNode> {
    Listing::all(Node::PATH, |node| Some(SeenNode::read(node)))
}

/// The name of each Node, with its labels.
pub fn list_node_labels() -> Listing<(String, Labels)> {
    Listing::all(Node::PATH, |node: Named| Some((node.metadata.name, node.metadata.labels))).only_metadata()
}

impl SeenNode {
    fn read(node: Node) -> Self {
        let conditions = node.status.conditions.iter();
        let pressure = conditions.filter(|condition| condition.kind.ends_with("Pressure") && condition.is_true());
        Self {
            name: clean(&node.metadata.name),
            ready: node.is_ready(),
            message: match node.readiness() {
                Some(ready) if ready.is_true() => String::new(),
                Some(ready) => clean(&format!("{}: {}", ready.reason, ready.message)),
                None => "has never reported".into(),
            },
            version: clean(&node.status.node_info.kubelet_version),
            unschedulable: node.spec.unschedulable,
            is_reserved: node.has_taint(&crate::cluster::Taint::control_plane().key),
            pressure: pressure.map(|condition| clean(&condition.kind)).collect(),
            since: node.readiness().and_then(|ready| ready.last_transition_time),
            skips_repair: node.has_annotation("kubewright.io/skip-repair"),
            is_taken_back: node.has_annotation(Mark::TakenBack.key()),
            is_blamed: node.has_taint(Mark::Failed.key()),
            labels: node.metadata.labels,
        }
    }
}

impl SeenPod {
    /// `None`: it is not expected to be ready. A Job's pods come and go, and a pod that has failed stays beside its replacement.
    pub fn read(pod: Pod) -> Option<Self> {
        let is_meant_to_run = match (pod.metadata.owner_kind(), pod.status.phase.as_str()) {
            ("Job", _) | (_, "Succeeded") => false,
            ("Node" | "DaemonSet", _) => true,
            (_, phase) => phase != "Failed",
        };
        let ready = pod.readiness().is_some();
        let of_container = pod.status.container_statuses.iter().filter(|status| !status.ready).find_map(explain_container);
        let of_pod = if pod.status.reason.is_empty() { &pod.status.phase } else { &pod.status.reason };
        is_meant_to_run.then(|| Self {
            namespace: clean(&pod.metadata.namespace),
            name: clean(&pod.metadata.name),
            node: clean(&pod.spec.node_name),
            ready,
            reason: if ready { String::new() } else { clean(of_container.as_ref().unwrap_or(of_pod)) },
        })
    }
}

/// `CrashLoopBackOff (7 restarts; Error, exit code 1)`
fn explain_container(status: &ContainerStatus) -> Option<String> {
    let state = status.state.terminated.as_ref().or(status.state.waiting.as_ref())?;
    let before = status.last_state.terminated.as_ref().or(status.state.terminated.as_ref());
    let ended = before.map(|state| format!("; {}, exit code {}", state.reason, state.exit_code)).unwrap_or_default();
    let again = if status.restart_count > 0 { format!(" ({} restarts{ended})", status.restart_count) } else { String::new() };
    (!state.reason.is_empty()).then(|| format!("{}{again}", state.reason))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inspect::objects::Reading;

    #[test]
    fn nodes_say_why_they_are_not_ready() {
        let json = r#"{"metadata":{},"items":[
          {"metadata":{"name":"i-1"},"status":{"conditions":[{"type":"Ready","status":"True"}],"nodeInfo":{"kubeletVersion":"v1.34.2"}}},
          {"metadata":{"name":"i-2"},"spec":{"unschedulable":true},"status":{"conditions":[{"type":"Ready","status":"False","reason":"KubeletNotReady","message":"cni \u001b[31mplugin not initialized"}]}},
          {"metadata":{"name":"i-3","labels":null}}]}"#;
        let mut listing = list_nodes();
        listing.take_page(json).unwrap();
        let nodes = &listing.items;
        assert!(nodes[0].ready && nodes[0].version == "v1.34.2");
        assert_eq!(nodes[1].message, "KubeletNotReady: cni plugin not initialized");
        assert!(nodes[1].unschedulable);
        assert_eq!(nodes[2].message, "has never reported");
    }

    #[test]
    fn nothing_but_a_whole_list_is_a_list() {
        let whole = r#"{"metadata":{},"items":[{"metadata":{"name":"i-1"}}]}"#;
        let cut = (0..whole.len()).map(|length| &whole[..length]);
        for other in cut.chain(["null", "{}", r#"{"kind":"Status","metadata":{}}"#, r#"{"metadata":{},"items":[{"spec":7}]}"#]) {
            assert!(list_nodes().take_page(other).is_err(), "{other}");
        }
    }

    #[test]
    fn pods_say_what_they_wait_for() {
        let json = r#"{"metadata":{},"items":[
          {"metadata":{"name":"a","namespace":"kube-system"},"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}},
          {"metadata":{"name":"b","namespace":"kube-system"},"status":{"phase":"Pending","containerStatuses":[{"ready":false,"state":{"waiting":{"reason":"ImagePullBackOff"}}}]}},
          {"metadata":{"name":"c","namespace":"x"},"status":{"phase":"Succeeded"}}]}"#;
        let mut pods = Listing::all(Pod::PATH, SeenPod::read);
        pods.take_page(json).unwrap();
        assert_eq!(pods.items.len(), 2);
        assert_eq!(pods.items[1].reason, "ImagePullBackOff");
    }
}
