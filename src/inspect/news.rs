//! The releases that run in a cluster, and the newer ones that its machines have noted on their Nodes.

use std::collections::{BTreeMap, BTreeSet};

use super::objects::{Listing, Node, Workload};
use crate::address::UrlParts;
use crate::clean::line as clean;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct News {
    /// Nodes whose machines want a reboot.
    pub reboot: BTreeSet<String>,
    /// By Node, the newer containerd that its package repository has.
    pub containerd: BTreeMap<String, String>,
    /// By Node, the runtime that it reports, such as `containerd://2.3.4`.
    pub runtimes: BTreeMap<String, String>,
    /// By DaemonSet, the tag of its image.
    pub agents: BTreeMap<String, String>,
}

impl News {
    /// Reads an answer to [`super::Query::News`]: whether that API server does not check the certificates of kubelets.
    pub fn is_self_signed(text: &str) -> bool {
        text.lines().any(|line| line == "self-signed")
    }

    pub fn list_nodes() -> Listing<Node> {
        Listing::all(Node::PATH, Some)
    }

    /// The name of each DaemonSet, with the tag of its image.
    pub fn list_agents() -> Listing<(String, String)> {
        Listing::all(Workload::PATH_OF_DAEMON_SETS, |set: Workload| {
            let image = &set.spec.template.spec.containers.first()?.image;
            Some((set.metadata.name, clean(image.split('@').next()?.rsplit_once(':')?.1)))
        })
    }

    pub fn new(nodes: Vec<Node>, agents: Vec<(String, String)>) -> Self {
        let mut news = Self { agents: agents.into_iter().collect(), ..Self::default() };
        for node in nodes {
            let name = &node.metadata.name;
            if node.metadata.annotations.get("kubewright.io/reboot-wanted").is_some_and(|one| !one.is_empty()) {
                news.reboot.insert(name.clone());
            }
            // A kubelet writes this annotation, so it may be any text.
            if let Some(version) = node.metadata.annotations.get("kubewright.io/newer-containerd").filter(|one| !one.is_empty()) {
                news.containerd.insert(name.clone(), clean(&version.chars().take(60).collect::<String>()));
            }
            news.runtimes.insert(name.clone(), node.status.node_info.container_runtime_version);
        }
        news
    }

    /// Whether a Node runs a containerd before this version.
    pub fn has_older_containerd(&self, node: &str, version: &str) -> bool {
        let runs = self.runtimes.get(node).and_then(|runtime| super::release(UrlParts::split_as("containerd", runtime)?.rest));
        runs.zip(super::release(version)).is_some_and(|(runs, other)| runs < other)
    }

    /// Why a new machine would be better than that of a Node.
    pub fn outdated(&self, node: &str) -> Vec<String> {
        let reboot = self.reboot.contains(node).then(|| "a reboot is required".to_owned());
        reboot.into_iter().chain(self.containerd.get(node).map(|version| format!("containerd {version} is available"))).collect()
    }
}
