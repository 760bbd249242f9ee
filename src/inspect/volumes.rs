//! PVs whose data is on the disk of a Node.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::json::{list, name, requirements, text};
use crate::clean::line as clean;

/// With the value `true` on a PV or its StorageClass, this annotation lets kubewright terminate the machine that has the data.
pub const DISPOSABLE: &str = "kubewright.io/disposable";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalVolume {
    pub name: String,
    /// `NAMESPACE/NAME` of its PVC.
    pub claim: String,
    /// The Nodes that its affinity selects or names. A named one may be gone.
    pub nodes: BTreeSet<String>,
    pub is_disposable: bool,
}

fn read_consent(object: &Value) -> Option<bool> {
    Some(object.pointer("/metadata/annotations")?.get(DISPOSABLE)? == "true")
}

/// Reads one list of Nodes, PVs, PVCs and StorageClasses. Volumes without data, and those that end with their pod, are left out.
pub fn local_volumes(json: &str) -> Result<Vec<LocalVolume>, String> {
    let all: Value = serde_json::from_str(json).map_err(|error| format!("kubectl get persistentvolumes: {error}"))?;
    let items = list(&all, "/items");
    let of_kind = |kind: &'static str| items.iter().filter(move |item| text(item, "/kind") == kind);
    let nodes: BTreeMap<&str, &Value> = of_kind("Node").map(|node| (name(node), node)).collect();
    let of_pods = of_kind("PersistentVolumeClaim").filter(|claim| text(claim, "/metadata/ownerReferences/0/kind") == "Pod");
    let ephemeral: BTreeSet<&str> = of_pods.map(|claim| text(claim, "/spec/volumeName")).collect();
    let with_data = of_kind("PersistentVolume").filter(|volume| has_data(volume) && !ephemeral.contains(name(volume)));
    let volumes = with_data.map(|volume| {
        let class = of_kind("StorageClass").find(|class| name(class) == text(volume, "/spec/storageClassName"));
        LocalVolume {
            name: clean(name(volume)),
            claim: clean(&format!("{}/{}", text(volume, "/spec/claimRef/namespace"), text(volume, "/spec/claimRef/name"))),
            nodes: find_nodes(volume, &nodes),
            is_disposable: read_consent(volume).or_else(|| read_consent(class?)).unwrap_or(false),
        }
    });
    Ok(volumes.filter(|volume| !volume.nodes.is_empty()).collect())
}

fn has_data(volume: &Value) -> bool {
    match text(volume, "/status/phase") {
        "Bound" => true,
        "Released" => text(volume, "/spec/persistentVolumeReclaimPolicy") == "Retain",
        _ => false,
    }
}

/// A CSI volume is local if its affinity names a Node, as those of TopoLVM and OpenEBS do. An EBS volume names a zone.
fn find_nodes(volume: &Value, nodes: &BTreeMap<&str, &Value>) -> BTreeSet<String> {
    let is_path = volume.pointer("/spec/local").or(volume.pointer("/spec/hostPath")).is_some();
    let mut found = BTreeSet::new();
    for term in list(volume, "/spec/nodeAffinity/required/nodeSelectorTerms") {
        let expressions = list(term, "/matchExpressions");
        let mut named = vec![];
        for rule in expressions.iter().chain(list(term, "/matchFields")).filter(|rule| text(rule, "/operator") == "In") {
            let key = text(rule, "/key");
            let names_nodes = ["hostname", "metadata.name", "/node", "/nodename"].iter().any(|end| key.ends_with(end));
            let values = list(rule, "/values").iter().filter_map(Value::as_str);
            named.extend(values.filter(|value| names_nodes || nodes.contains_key(value)));
        }
        if named.is_empty() && is_path {
            let selects = |node: &Value| {
                let labels = super::json::map(node, "/metadata/labels");
                requirements(term).iter().all(|rule| rule.holds(labels.get(&rule.key)))
            };
            let selected = nodes.iter().filter(|(_, node)| selects(node));
            named.extend(selected.map(|(name, _)| *name));
        }
        found.extend(named.into_iter().map(clean));
    }
    found
}
