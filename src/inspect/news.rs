//! What a control plane tells of the releases in its cluster: one line of JSON for each thing.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::address::UrlParts;
use crate::clean::line as clean;

/// An answer to [`super::Query::News`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct News {
    /// Its API server did not answer, so nothing is known of Nodes and DaemonSets.
    pub no_api: bool,
    /// Its API server does not check the certificates of kubelets.
    pub self_signed: bool,
    /// Nodes whose machines want a reboot.
    pub reboot: BTreeSet<String>,
    /// By Node, the newer containerd that its package repository has.
    pub containerd: BTreeMap<String, String>,
    /// By Node, the runtime that it reports, such as `containerd://2.3.4`.
    pub runtimes: BTreeMap<String, String>,
    /// By DaemonSet, the tag of its image.
    pub agents: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Line {
    NoApi,
    SelfSigned,
    Reboot(String),
    Containerd(String, String),
    Runtime(String, String),
    Agent(String, String),
}

impl News {
    pub fn parse(text: &str) -> Self {
        let mut news = Self::default();
        for line in text.lines().filter_map(|line| serde_json::from_str(line).ok()) {
            match line {
                Line::NoApi => news.no_api = true,
                Line::SelfSigned => news.self_signed = true,
                Line::Reboot(node) => drop(news.reboot.insert(node)),
                Line::Containerd(node, version) => drop(news.containerd.insert(node, clean(&version))),
                Line::Runtime(node, runtime) => drop(news.runtimes.insert(node, runtime)),
                Line::Agent(name, image) => {
                    let tag = image.split('@').next().and_then(|image| image.rsplit_once(':'));
                    news.agents.extend(tag.map(|(_, tag)| (name, clean(tag))));
                }
            }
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
