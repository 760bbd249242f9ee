//! The objects that kubewright has installed, from the answer to [`crate::inspect::Query::OwnedObjects`].
//!
//! An edit is known by `metadata.managedFields`, in which the API server notes who has set each field. So it needs no copy of a
//! release's manifest, and it misses an edit that only removes a field.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::select_lines;
use crate::clean;
use crate::cluster::{Cluster, Cni};
use crate::inspect::objects::Node;
use crate::observed::{OwnedObject, Owner};

/// Field managers of kubewright's own steps, and of Kubernetes.
const OWN_MANAGERS: [&str; 7] =
    ["kubeadm", "kubewright", "helm", "kubectl-rollout", "kube-controller-manager", "kube-apiserver", "before-first-apply"];

/// The objects of kube-proxy, the pod network and CoreDNS. The first of each is the one whose pods do the work.
pub fn list_system_objects(cluster: &Cluster) -> Vec<OwnedObject> {
    let proxy = "DaemonSet/kube-proxy ConfigMap/kube-proxy ServiceAccount/kube-proxy ClusterRoleBinding/kubeadm:node-proxier";
    let dns = "Deployment/coredns ConfigMap/coredns Service/kube-dns ServiceAccount/coredns ClusterRole/system:coredns \
               ClusterRoleBinding/system:coredns";
    let (namespace, network) = match cluster.network.cni {
        Cni::Flannel => (
            "kube-flannel",
            "DaemonSet/kube-flannel-ds ConfigMap/kube-flannel-cfg ServiceAccount/flannel ClusterRole/flannel ClusterRoleBinding/flannel",
        ),
        Cni::Calico => (
            "kube-system",
            "DaemonSet/calico-node ConfigMap/calico-config Deployment/calico-kube-controllers ServiceAccount/calico-node \
             ClusterRole/calico-node ClusterRoleBinding/calico-node",
        ),
        // Its values can rename or leave out the others.
        Cni::Cilium => ("kube-system", "DaemonSet/cilium ConfigMap/cilium-config"),
        Cni::None => ("", ""),
    };
    let proxy = if cluster.network.kube_proxy { proxy } else { "" };
    let all =
        [(Owner::KubeProxy, "kube-system", proxy), (Owner::PodNetwork, namespace, network), (Owner::CoreDns, "kube-system", dns)];
    let each = all.into_iter().flat_map(|(owner, namespace, objects)| {
        let named = objects.split_whitespace().filter_map(|object| object.split_once('/'));
        named.map(move |(kind, name)| OwnedObject {
            owner: owner.clone(),
            kind: kind.into(),
            namespace: namespace.into(),
            name: name.into(),
        })
    });
    each.collect()
}

pub struct Objects {
    /// Each with what is there of it.
    pub(super) owned: Vec<(OwnedObject, Option<Live>)>,
    /// Add-ons that have objects in the ledger, and are not noted as applied.
    pub(super) unfinished: BTreeSet<String>,
    /// The names of the Nodes whose kubelets are silent.
    pub(super) silent_nodes: BTreeSet<String>,
    /// The names of the Nodes that kubewright has given a slot.
    pub nodes_with_slots: BTreeSet<String>,
}

pub(super) struct Live {
    /// Pods, if it is a workload.
    pub wanted: u64,
    pub ready: u64,
    pub edits: Vec<Edit>,
}

/// A field that somebody else has set.
pub(super) struct Edit {
    /// As in `spec.template.spec.containers.coredns.image`.
    pub field: String,
    pub manager: String,
    /// `kubectl scale` notes none.
    pub time: Option<Timestamp>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Entry {
    manager: String,
    operation: String,
    time: Option<Timestamp>,
    fields_v1: Value,
}

impl Objects {
    /// `None` unless the answer is whole, because an object that is not in it counts as deleted. Of add-ons only these are read.
    pub fn parse(text: &str, nodes: &[Node], cluster: &Cluster, addons: &BTreeSet<String>) -> Option<Self> {
        text.strip_suffix("listed\n")?;
        let mut live = BTreeMap::new();
        for line in select_lines(text, "live") {
            let [kind, namespace, name, wanted, ready, managed] = Vec::from_iter(line.splitn(6, '|'))[..] else { return None };
            live.insert((kind, namespace, name), (wanted, ready, managed));
        }
        let applied = BTreeSet::from_iter(select_lines(text, "applied"));
        let (mut owned, mut unfinished) = (vec![], BTreeSet::new());
        for line in select_lines(text, "owned") {
            let [owner, kind, namespace, name] = Vec::from_iter(line.split(' '))[..] else { return None };
            let kind = kind.split('.').next()?;
            let object = OwnedObject {
                owner: Owner::read(owner),
                kind: clean::line(kind),
                namespace: clean::line(namespace),
                name: clean::line(name),
            };
            match &object.owner {
                Owner::Addon(addon) if !addons.contains(addon) => {}
                Owner::Addon(addon) if !applied.contains(owner) => drop(unfinished.insert(addon.clone())),
                _ => {
                    let found = live.get(&(kind, namespace, name)).or_else(|| live.get(&(kind, "", name)));
                    let found = found.map(|(wanted, ready, managed)| {
                        let (wanted, ready) = (wanted.parse().unwrap_or_default(), ready.parse().unwrap_or_default());
                        let mut edits = list_edits(&object.owner, managed);
                        // Kubernetes records no manager for a scale to zero, and no spec asks for it.
                        if object.owner == Owner::CoreDns && object.is_workload() && wanted == 0 {
                            edits.retain(|edit| edit.field != "spec.replicas");
                            edits.push(Edit { field: "spec.replicas".into(), manager: String::new(), time: None });
                        }
                        edits.retain(|edit| !is_of_spec(&object, edit, wanted, cluster));
                        Live { wanted, ready, edits }
                    });
                    owned.push((object, found));
                }
            }
        }
        let (mut silent_nodes, mut nodes_with_slots) = (BTreeSet::new(), BTreeSet::new());
        for node in nodes {
            let name = || clean::line(&node.metadata.name);
            silent_nodes.extend(node.readiness().is_some_and(|ready| ready.status == "Unknown").then(name));
            nodes_with_slots.extend(node.metadata.labels.contains_key("kubewright.io/slot").then(name));
        }
        Some(Self { owned, unfinished, silent_nodes, nodes_with_slots })
    }

    /// The namespaces whose pods tell whether a difference breaks anything. `None`: no object differs.
    pub fn list_suspect_namespaces(&self) -> Option<Vec<String>> {
        let differing = self.owned.iter().filter(|(_, live)| live.as_ref().is_none_or(|live| !live.edits.is_empty()));
        let owners = BTreeSet::from_iter(differing.map(|(object, _)| &object.owner));
        let unready = self.owned.iter().filter(|(_, live)| live.as_ref().is_some_and(|live| live.ready < live.wanted));
        // The new pod of a Deployment fails beside the old ones, which make up the number.
        let edited = self
            .owned
            .iter()
            .filter(|(object, live)| object.kind == "Deployment" && live.as_ref().is_some_and(|live| !live.edits.is_empty()));
        let suspects = unready.chain(edited).filter(|(object, _)| owners.contains(&object.owner));
        let namespaces = BTreeSet::from_iter(suspects.map(|(object, _)| object.namespace.clone()));
        (!owners.is_empty()).then(|| Vec::from_iter(namespaces))
    }
}

fn list_edits(owner: &Owner, managed: &str) -> Vec<Edit> {
    let entries: Vec<Entry> = serde_json::from_str(managed).unwrap_or_default();
    let is_own = |entry: &&Entry| {
        let is_network_step =
            *owner == Owner::PodNetwork && (entry.manager.as_str(), entry.operation.as_str()) == ("kubectl", "Apply");
        OWN_MANAGERS.contains(&entry.manager.as_str()) || is_network_step
    };
    // The controllers of an add-on may write its objects.
    let is_by_hand = |entry: &&Entry| {
        !matches!(owner, Owner::Addon(_)) || ["kubectl", "k9s"].iter().any(|tool| entry.manager.starts_with(tool))
    };
    // Two managers share a field only while they agree on its value.
    let own = BTreeSet::from_iter(entries.iter().filter(is_own).flat_map(|entry| list_fields("", &entry.fields_v1)));
    let mut edits = vec![];
    for entry in entries.iter().filter(|entry| !is_own(entry)).filter(is_by_hand) {
        let fields = list_fields("", &entry.fields_v1).into_iter().filter(|field| is_setting(field) && !own.contains(field));
        edits.extend(fields.map(|field| Edit { field, manager: entry.manager.clone(), time: entry.time }));
    }
    edits
}

fn is_setting(field: &str) -> bool {
    ["spec", "data", "rules", "subjects"].contains(&field.split('.').next().unwrap_or_default())
        && !field.starts_with("spec.template.metadata.annotations")
}

/// The leaves of a set of fields. An item of a list is named by the values of its keys.
fn list_fields(path: &str, fields: &Value) -> Vec<String> {
    let children = fields.as_object().into_iter().flatten().filter_map(|(key, inner)| {
        let name = match key.split_once(':')? {
            ("f", name) => name.to_owned(),
            (_, item) => match serde_json::from_str(item).ok()? {
                Value::Object(keys) => {
                    Vec::from_iter(keys.values().map(|key| key.as_str().map_or_else(|| key.to_string(), str::to_owned))).join("-")
                }
                other => other.to_string(),
            },
        };
        Some(list_fields(format!("{path}.{}", clean::line(&name)).trim_start_matches('.'), inner))
    });
    let leaves = Vec::from_iter(children.flatten());
    if leaves.is_empty() && !path.is_empty() { vec![path.to_owned()] } else { leaves }
}

/// The steps for `[kube_proxy]` and `[dns]` patch kubeadm's objects under the names that kubectl gives to anybody.
fn is_of_spec(object: &OwnedObject, edit: &Edit, replicas: u64, cluster: &Cluster) -> bool {
    let (dns, is_patch) = (&cluster.components.dns, edit.manager == "kubectl-patch");
    match (&object.owner, edit.field.as_str()) {
        (Owner::KubeProxy, "spec.minReadySeconds") => true,
        (Owner::CoreDns, "spec.replicas") => replicas > 0 && (replicas == 2 || dns.replicas.or(dns.nodes_per_replica).is_some()),
        (Owner::CoreDns, "data.Corefile") => is_patch && !dns.forward.is_empty(),
        (Owner::CoreDns, field) => field.contains(".resources") && (is_patch || !crate::cluster::is_default(&dns.resources)),
        _ => false,
    }
}
