//! A cluster that plain kubeadm has made, as its hosts report it: whether it can be adopted, and its spec.

#![allow(clippy::indexing_slicing, reason = "a JSON value that lacks a key or an index reads as null")]

mod comparison;
mod containerd;
mod defaults;
mod description;
mod groups;
mod hardening;
mod hosts;
mod kubelet;
mod labels;
mod limits;
mod network;
mod notes;
mod objects;
mod pod_patch;
mod refusals;
mod settings;
mod static_pods;

use std::collections::BTreeMap;

use serde_json::Value;

use crate::cluster::{Host, KubernetesVersion};
use crate::inspect::kubeadm::{API_SERVER, KubeadmHost, items, text};

pub use comparison::compare_with_spec;
pub use description::{Options, SILENT_API, describe};
pub use limits::list_limits;
pub use refusals::{list_refusals, list_unloadable};

#[derive(Clone)]
pub struct KubeadmMachine {
    /// How it was reached.
    pub host: Host,
    /// The name of its Node.
    pub name: String,
    pub read: KubeadmHost,
}

#[derive(Clone, Default)]
pub struct KubeadmCluster {
    pub machines: Vec<KubeadmMachine>,
    /// The Node objects by name. `None`: the API answered on no host.
    pub nodes: Option<BTreeMap<String, Value>>,
}

impl KubeadmCluster {
    pub fn add(&mut self, host: Host, read: KubeadmHost) {
        if self.nodes.is_none() {
            let with_name = |node: Value| (text(&node["metadata"]["name"]).to_owned(), node);
            self.nodes = read.nodes().map(|nodes| nodes.into_iter().map(with_name).collect());
        }
        self.machines.push(KubeadmMachine { host, name: read.node_name(), read });
    }

    pub fn control_planes(&self) -> impl Iterator<Item = &KubeadmMachine> {
        self.machines.iter().filter(|machine| machine.read.is_control_plane())
    }

    pub fn machine(&self, name: &str) -> Option<&KubeadmMachine> {
        self.machines.iter().find(|machine| machine.name == name)
    }

    /// Null if it is not known.
    fn node(&self, name: &str) -> &Value {
        self.nodes.as_ref().and_then(|nodes| nodes.get(name)).unwrap_or(&Value::Null)
    }

    /// Whether the kubelet of this Node has stopped reporting.
    pub fn is_dead(&self, name: &str) -> bool {
        items(&self.node(name)["status"]["conditions"]).iter().any(|one| one["type"] == "Ready" && one["status"] == "Unknown")
    }

    /// That of the newest API server.
    pub fn version(&self) -> Option<KubernetesVersion> {
        self.control_planes().filter_map(|machine| machine.read.version(API_SERVER)).max()
    }

    fn flag(&self, component: &str, name: &str) -> Option<String> {
        self.control_planes().find_map(|machine| machine.read.flag(component, name))
    }

    /// The Nodes whose hosts were not read, with their addresses. Without the API they come from etcd's file, and may be gone.
    pub fn list_unread(&self) -> BTreeMap<String, Vec<String>> {
        let mut unread = BTreeMap::<String, Vec<String>>::new();
        match &self.nodes {
            Some(nodes) => {
                for name in nodes.keys() {
                    let addresses = ["InternalIP", "ExternalIP"].map(|kind| self.find_node_address(name, kind));
                    unread.insert(name.clone(), addresses.into_iter().flatten().collect());
                }
            }
            None => {
                for (name, address) in self.list_stored_nodes() {
                    let addresses = unread.entry(name.into()).or_default();
                    if !addresses.iter().any(|known| known == address) {
                        addresses.push(address.into());
                    }
                }
            }
        }
        unread.retain(|name, _| self.machine(name).is_none());
        unread
    }

    fn list_stored_nodes(&self) -> impl Iterator<Item = (&str, &str)> {
        self.control_planes()
            .flat_map(|machine| machine.read.fact("stored_nodes").lines())
            .filter_map(|line| line.split_once(' '))
    }

    fn find_node_address(&self, name: &str, kind: &str) -> Option<String> {
        let address = items(&self.node(name)["status"]["addresses"]).iter().find(|address| address["type"] == kind)?;
        Some(text(&address["address"]).into())
    }

    /// The address at which the other hosts reach it.
    pub fn private_address(&self, machine: &KubeadmMachine) -> Option<String> {
        let KubeadmMachine { name, read, .. } = machine;
        let is_own = |(node, address): &(&str, &str)| node == name && read.find_link(address).is_some();
        read.flag(API_SERVER, "advertise-address")
            .or_else(|| self.find_node_address(name, "InternalIP"))
            .or_else(|| read.kubelet_flags().remove("node-ip"))
            .or_else(|| self.list_stored_nodes().find(is_own).map(|(_, address)| address.into()))
            .or_else(|| read.default_route("src").map(str::to_owned))
    }
}

/// As [`crate::diagnostic::join_names`], for names that machines have told.
pub fn join_names<T: AsRef<str>>(names: &[T]) -> String {
    crate::diagnostic::join_names(&Vec::from_iter(names.iter().map(|name| crate::clean::line(name.as_ref()))))
}
