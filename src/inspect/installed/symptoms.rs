//! Whether the cluster works with what differs, from the answer to [`crate::inspect::Query::Symptoms`].

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::{decode, select_lines};
use crate::clean;
use crate::desired::settings::Difference;
use crate::inspect::differences::compare_settings;
use crate::inspect::{Dns, Vitals};
use crate::observed::{OwnedObject, Owner};

/// The DaemonSets of pod networks.
const NETWORKS: [&str; 11] = [
    "antrea-agent",
    "aws-node",
    "calico-node",
    "canal",
    "cilium",
    "kindnet",
    "kube-flannel-ds",
    "kube-ovn-cni",
    "kube-router",
    "ovnkube-node",
    "weave-net",
];

#[derive(Default)]
pub struct Symptoms {
    /// By the cluster's own clock.
    pub(super) now: Timestamp,
    pods: Vec<Pod>,
    /// `None`: there is no Service to ask.
    pub(super) dns: Option<Dns>,
    /// The DaemonSets of pod networks that have a Ready pod.
    pub(super) networks: BTreeSet<String>,
    /// Something else than kube-proxy implements Services.
    pub(super) has_other_proxy: bool,
    /// Those whose ServiceAccounts may not list what they watch.
    pub(super) denied: BTreeSet<Owner>,
    /// How the ConfigMaps of kubeadm's add-ons differ from those that it renders, by name.
    pub(super) settings: BTreeMap<String, Vec<Difference>>,
}

pub(super) struct Pod {
    namespace: String,
    controller: String,
    pub node: String,
    pub ready_since: Option<Timestamp>,
    /// Its phase, and the reasons of its containers.
    pub states: Vec<String>,
}

impl Symptoms {
    pub fn parse(text: &str) -> Option<Self> {
        let read_pod = |line: &str| {
            let line = clean::line(line);
            let [namespace, controller, node, since, states] = Vec::from_iter(line.split('|'))[..] else { return None };
            let states = states.split_whitespace().map(str::to_owned).collect();
            Some(Pod {
                namespace: namespace.into(),
                controller: controller.into(),
                node: node.into(),
                ready_since: since.parse().ok(),
                states,
            })
        };
        let read_network = |line: &str| {
            let (name, ready) = line.split_once(' ')?;
            (NETWORKS.contains(&name) && !["", "0"].contains(&ready)).then(|| name.to_owned())
        };
        let read_settings = |line: &str| {
            let [name, has, wanted] = Vec::from_iter(line.split(' '))[..] else { return None };
            let mut changes = compare_settings("object", &decode(wanted)?, &decode(has)?)?;
            changes.retain(|change| ![".labels.", ".annotations."].iter().any(|part| change.key.contains(part)));
            Some((name.to_owned(), changes))
        };
        Some(Self {
            now: select_lines(text, "now").next()?.parse().ok()?,
            pods: select_lines(text, "pod").filter_map(read_pod).collect(),
            dns: Vitals::parse(text).dns,
            networks: select_lines(text, "daemonset").filter_map(read_network).collect(),
            has_other_proxy: text.lines().any(|line| line == "other proxy"),
            denied: select_lines(text, "denied").map(Owner::read).collect(),
            settings: select_lines(text, "configmap").filter_map(read_settings).collect(),
        })
    }

    /// Those that are not being deleted.
    pub(super) fn list_pods<'a>(&'a self, workload: &'a OwnedObject) -> impl Iterator<Item = &'a Pod> {
        self.pods.iter().filter(move |pod| {
            // The pods of a Deployment belong to a ReplicaSet, whose name ends with a hash.
            let name = if workload.kind == "Deployment" {
                pod.controller.rsplit_once('-').unzip().0
            } else {
                Some(pod.controller.as_str())
            };
            pod.namespace == workload.namespace && name == Some(&workload.name) && !pod.has("Terminating")
        })
    }
}

impl Pod {
    pub fn has(&self, state: &str) -> bool {
        self.states.iter().any(|own| own == state)
    }
}
