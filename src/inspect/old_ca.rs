//! What in a cluster may know only the CA that a rotation retires.

use jiff::Timestamp;
use serde::Serialize;

use super::objects::{Listing, Metadata, Named, Node, Pod};
use crate::rolling::workloads::Pod as DrainedPod;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct OldCa {
    /// Namespace and `kind/name` of what owns pods that mount the CA.
    pub workloads: Vec<(String, String)>,
    /// Namespace and name of Secrets with a service-account token, which is never signed again.
    pub secrets: Vec<(String, String)>,
    /// Nodes that joined by themselves.
    pub nodes: Vec<String>,
}

impl OldCa {
    /// Reads an answer to [`super::Query::OldCa`]. It also returns the time before which an object may know only the old CA.
    pub fn parse(said: &str) -> (Self, Timestamp) {
        let (mut old, mut since) = (Self::default(), Timestamp::MAX);
        for line in said.lines() {
            match line.split(' ').collect::<Vec<_>>().as_slice() {
                ["since", time] => since = time.parse().unwrap_or(since),
                ["secret", namespace, name] => old.secrets.push((make_plain(namespace), make_plain(name))),
                _ => {}
            }
        }
        (old, since)
    }

    /// One item for each pod, so a workload may stand there many times. A pod without a Node has not read any CA yet.
    pub fn list_workloads(since: Timestamp) -> Listing<(String, String)> {
        let read = move |pod: Pod| {
            let is_old =
                is_older(&pod.metadata, since) && !pod.metadata.is_terminating() && pod.mounts_config_map("kube-root-ca.crt");
            is_old.then(|| (make_plain(&pod.metadata.namespace), make_plain(&name_workload(&pod.metadata))))
        };
        Listing::all(Pod::PATH, read).with_fields("spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed")
    }

    pub fn list_nodes(since: Timestamp) -> Listing<String> {
        let read = move |node: Named| is_older(&node.metadata, since).then(|| make_plain(&node.metadata.name));
        Listing::all(Node::PATH, read).with_labels("!kubewright.io/slot").only_metadata()
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

fn is_older(metadata: &Metadata, time: Timestamp) -> bool {
    metadata.creation_timestamp.is_none_or(|created| created < time)
}

fn name_workload(pod: &Metadata) -> String {
    let Some(owner) = pod.owner_references.first() else { return format!("pod/{}", pod.name) };
    let hash = pod.labels.get(DrainedPod::TEMPLATE_HASH).filter(|_| owner.kind == "ReplicaSet");
    match hash.and_then(|hash| owner.name.strip_suffix(&format!("-{hash}"))) {
        Some(name) => format!("deployment/{name}"),
        None => format!("{}/{}", owner.kind.to_lowercase(), owner.name),
    }
}

/// Names get into commands to paste, so other characters than those of names are replaced.
fn make_plain(word: &str) -> String {
    word.replace(|c: char| !c.is_ascii_alphanumeric() && !"-./".contains(c), "_")
}
