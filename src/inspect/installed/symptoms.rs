//! Whether the cluster works with what differs, from the answer to [`crate::inspect::Query::Symptoms`].

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::{decode, select_lines};
use crate::clean;
use crate::desired::settings::Difference;
use crate::inspect::differences::compare_settings;
use crate::inspect::objects::{self, Listing, Reading, Workload};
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

/// The part of [`Symptoms`] that the API has.
pub struct SymptomLists {
    pods: Vec<Listing<Pod>>,
    networks: Listing<String>,
}

impl SymptomLists {
    /// With the pods of these namespaces.
    pub fn of(namespaces: &[String]) -> Self {
        Self {
            pods: namespaces.iter().map(|namespace| Listing::all(objects::Pod::path_in(namespace), Pod::read)).collect(),
            networks: Listing::all(Workload::PATH_OF_DAEMON_SETS, |set: Workload| {
                (NETWORKS.contains(&set.metadata.name.as_str()) && set.status.number_ready > 0).then_some(set.metadata.name)
            }),
        }
    }

    pub fn readings(&mut self) -> Vec<&mut dyn Reading> {
        self.pods.iter_mut().map(|pods| pods as &mut dyn Reading).chain([&mut self.networks as _]).collect()
    }
}

impl Symptoms {
    pub fn parse(text: &str, lists: SymptomLists) -> Self {
        let read_settings = |line: &str| {
            let [name, has, wanted] = Vec::from_iter(line.split(' '))[..] else { return None };
            let mut changes = compare_settings("object", &decode(wanted)?, &decode(has)?)?;
            changes.retain(|change| ![".labels.", ".annotations."].iter().any(|part| change.key.contains(part)));
            Some((name.to_owned(), changes))
        };
        Self {
            now: lists.networks.time,
            pods: lists.pods.into_iter().flat_map(|pods| pods.items).collect(),
            dns: Vitals::parse(text).dns,
            networks: lists.networks.items.into_iter().collect(),
            has_other_proxy: text.lines().any(|line| line == "other proxy"),
            denied: select_lines(text, "denied").map(Owner::read).collect(),
            settings: select_lines(text, "configmap").filter_map(read_settings).collect(),
        }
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
    /// `None`: it has no owner.
    fn read(pod: objects::Pod) -> Option<Self> {
        let unready = pod.list_statuses().filter(|status| !status.ready);
        let states = unready.flat_map(|status| [&status.state.waiting, &status.state.terminated, &status.last_state.terminated]);
        let reasons = states.flatten().map(|state| state.reason.as_str());
        let states =
            pod.metadata.is_terminating().then_some("Terminating").into_iter().chain([pod.status.phase.as_str()]).chain(reasons);
        Some(Self {
            namespace: clean::line(&pod.metadata.namespace),
            controller: clean::line(&pod.metadata.owner_references.first()?.name),
            node: clean::line(&pod.spec.node_name),
            ready_since: pod.readiness().and_then(|ready| ready.last_transition_time),
            states: states.filter(|state| !state.is_empty()).map(clean::line).collect(),
        })
    }

    pub fn has(&self, state: &str) -> bool {
        self.states.iter().any(|own| own == state)
    }
}
