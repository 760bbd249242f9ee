//! Which labels and taints of Nodes enter the spec.

use std::collections::BTreeSet;

use serde_json::Value;

use super::groups::Member;
use super::notes::Notes;
use super::settings::{Settings, is_listed};
use super::{KubeadmCluster, KubeadmMachine, defaults, join_names};
use crate::cluster::{Host, Marks};
use crate::import::Kind;
use crate::inspect::kubeadm::{items, text};
use crate::spec::is_reserved_label;

/// Parts of the keys of labels and taints that controllers set and remove.
const OF_CONTROLLERS: [&str; 9] = [
    "feature.node.kubernetes.io/",
    "nvidia.com/gpu.",
    "nvidia.com/cuda",
    "nvidia.com/gfd.",
    ".kubevirt.io/",
    "kubevirt.io/schedulable",
    "node.cilium.io/",
    "ClusterAutoscaler",
    "node.cloudprovider.kubernetes.io/",
];

/// The labels that CSI drivers set. A driver does not register on a Node that has one of them with another value.
pub(super) fn list_topology_keys(cluster: &KubeadmCluster) -> BTreeSet<String> {
    let nodes = cluster.object("csi-nodes");
    let drivers = items(&nodes["items"]).iter().flat_map(|node| items(&node["spec"]["drivers"]));
    drivers.flat_map(|driver| items(&driver["topologyKeys"])).map(|key| text(key).to_owned()).collect()
}

/// For a group of one host, where no comparison tells what is common. Labels that identify the Node stay in `labels`.
pub(super) fn take_group_labels(
    cluster: &KubeadmCluster,
    member: &Member<'_>,
    labels: &mut Settings,
    notes: &mut Notes,
) -> Settings {
    let mut common = labels.clone();
    common.retain(|key, value| !identifies_node(cluster, member, key, text(value)));
    labels.0.retain(|path, _| !common.0.contains_key(path));
    if !common.0.is_empty() {
        let names = join_names(&Vec::from_iter(common.names()));
        let text = format!("new hosts of its group get {names}; move a label that is only for this Node to its host");
        notes.add(Kind::Differs, &member.machine.name, "labels", &text);
    }
    common
}

fn identifies_node(cluster: &KubeadmCluster, member: &Member<'_>, key: &str, value: &str) -> bool {
    /// Hexadecimal digits in a MAC address, the shortest of the usual ids.
    const ID_LENGTH: usize = 12;
    let name = member.machine.name.split('.').next().unwrap_or_default();
    let as_words = |text: &str| format!("-{}-", text.to_ascii_lowercase().replace(['.', '_', '/'], "-"));
    let label = as_words(&format!("{key}/{value}"));
    let is_role = key.starts_with("node-role.kubernetes.io/");
    let names_it = !is_role && [name, &member.address].iter().any(|own| label.contains(&as_words(own)));
    let is_id = value.split(|c: char| !c.is_ascii_hexdigit() && c != '-').any(|part| part.replace('-', "").len() >= ID_LENGTH);
    let values = Vec::from_iter(cluster.nodes.iter().flatten().filter_map(|(_, node)| node["metadata"]["labels"][key].as_str()));
    let differs_everywhere = values.len() > 1 && BTreeSet::from_iter(&values).len() == values.len();
    names_it || is_id || differs_everywhere
}

/// Whether a controller owns this label or taint. Then it gets a note.
fn is_left_to_controller(host: &str, key: &str, notes: &mut Notes) -> bool {
    let Some(part) = OF_CONTROLLERS.iter().find(|part| key.contains(**part)) else { return false };
    notes.add(
        Kind::Differs,
        host,
        &format!("labels and taints with {part}"),
        "they stay on the Node, and are left to their controller",
    );
    true
}

pub(super) fn read_labels(
    cluster: &KubeadmCluster,
    machine: &KubeadmMachine,
    group: &Value,
    of_drivers: &BTreeSet<String>,
    notes: &mut Notes,
) -> Settings {
    let host = &machine.name;
    let mut labels = Settings::of(&cluster.node(host)["metadata"]["labels"]);
    if cluster.nodes.is_none() {
        let flag = machine.read.kubelet_flags().remove("node-labels").unwrap_or_default();
        flag.split(',').filter_map(|label| label.split_once('=')).for_each(|(key, value)| labels.set(&[key], value));
    }
    labels.retain(|key, value| {
        if key == Marks::EXCLUDED && machine.read.is_control_plane() {
            if group["run_workloads"] == true {
                notes.add(
                    Kind::Differs,
                    host,
                    key,
                    "this label stays on the Node; new hosts of a group with run_workloads do not get it",
                );
            }
            return false;
        }
        if is_listed(defaults::LABELS, key, value) || key == Host::ZONE || is_left_to_controller(host, key, notes) {
            return false;
        }
        if of_drivers.contains(key) {
            notes.add(Kind::Differs, host, key, "this label stays on the Node, and is left to its CSI driver");
            return false;
        }
        if is_reserved_label(key) {
            notes.add(Kind::Differs, host, key, "a spec cannot set this label; it stays on the Node");
        }
        !is_reserved_label(key)
    });
    labels
}

pub(super) fn read_taints(cluster: &KubeadmCluster, machine: &KubeadmMachine, notes: &mut Notes) -> Vec<String> {
    let spec = &cluster.node(&machine.name)["spec"];
    if spec["unschedulable"] == true {
        notes.add(Kind::Differs, &machine.name, "cordon", "the Node is cordoned, which a spec does not record");
    }
    let mut taints = vec![];
    for taint in items(&spec["taints"]) {
        let [key, value, effect] = ["key", "value", "effect"].map(|field| text(&taint[field]));
        if !key.starts_with("node.kubernetes.io/") && !is_left_to_controller(&machine.name, key, notes) {
            taints.push(if value.is_empty() { format!("{key}:{effect}") } else { format!("{key}={value}:{effect}") });
        }
    }
    taints.sort();
    taints
}
