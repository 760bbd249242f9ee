//! PVs whose data is on the disk of a Node.

use std::collections::{BTreeMap, BTreeSet};

use super::list_node_labels;
use super::objects::{Claim, Labels, Listing, Metadata, Named, Reading, Volume};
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

/// All that tells which PVs are local.
pub struct VolumeLists {
    nodes: Listing<(String, Labels)>,
    /// Those that have data, and an affinity.
    volumes: Listing<Volume>,
    /// The names of the PVs that end with their pods.
    ephemeral: Listing<String>,
    /// The StorageClasses that have the annotation, with its value.
    classes: Listing<(String, bool)>,
}

impl Default for VolumeLists {
    fn default() -> Self {
        let may_be_local =
            |volume: &Volume| has_data(volume) && !volume.spec.node_affinity.required.node_selector_terms.is_empty();
        Self {
            nodes: list_node_labels(),
            volumes: Listing::all(Volume::PATH, move |volume| may_be_local(&volume).then_some(volume)),
            ephemeral: Listing::all(Claim::PATH, |claim: Claim| {
                (claim.metadata.owner_kind() == "Pod").then_some(claim.spec.volume_name)
            }),
            classes: Listing::all("/apis/storage.k8s.io/v1/storageclasses", |class: Named| {
                Some((class.metadata.name.clone(), read_consent(&class.metadata)?))
            }),
        }
    }
}

impl VolumeLists {
    pub fn readings(&mut self) -> Vec<&mut dyn Reading> {
        vec![&mut self.nodes, &mut self.volumes, &mut self.ephemeral, &mut self.classes]
    }

    /// Volumes without data, and those that end with their pod, are left out.
    pub fn find_local(self) -> Vec<LocalVolume> {
        let (nodes, classes) = (BTreeMap::from_iter(self.nodes.items), BTreeMap::from_iter(self.classes.items));
        let ephemeral = BTreeSet::from_iter(self.ephemeral.items);
        let lasting = self.volumes.items.iter().filter(|volume| !ephemeral.contains(&volume.metadata.name));
        let volumes = lasting.map(|volume @ Volume { metadata, spec, .. }| LocalVolume {
            name: clean(&metadata.name),
            claim: clean(&format!("{}/{}", spec.claim_ref.namespace, spec.claim_ref.name)),
            nodes: find_nodes(volume, &nodes),
            is_disposable: read_consent(metadata).or(classes.get(&spec.storage_class_name).copied()).unwrap_or(false),
        });
        volumes.filter(|volume| !volume.nodes.is_empty()).collect()
    }
}

fn read_consent(metadata: &Metadata) -> Option<bool> {
    Some(metadata.annotations.get(DISPOSABLE)? == "true")
}

fn has_data(volume: &Volume) -> bool {
    match volume.status.phase.as_str() {
        "Bound" => true,
        "Released" => volume.spec.persistent_volume_reclaim_policy == "Retain",
        _ => false,
    }
}

/// A CSI volume is local if its affinity names a Node, as those of TopoLVM and OpenEBS do. An EBS volume names a zone.
fn find_nodes(volume: &Volume, nodes: &BTreeMap<String, Labels>) -> BTreeSet<String> {
    let is_path = volume.spec.local.is_some() || volume.spec.host_path.is_some();
    let mut found = BTreeSet::new();
    for term in &volume.spec.node_affinity.required.node_selector_terms {
        let mut named = vec![];
        for rule in term.match_expressions.iter().chain(&term.match_fields).filter(|rule| rule.operator == "In") {
            let names_nodes = ["hostname", "metadata.name", "/node", "/nodename"].iter().any(|end| rule.key.ends_with(end));
            named.extend(rule.values.iter().filter(|value| names_nodes || nodes.contains_key(*value)));
        }
        if named.is_empty() && is_path {
            named.extend(nodes.iter().filter(|(_, labels)| term.selects(labels)).map(|(name, _)| name));
        }
        found.extend(named.into_iter().map(|name| clean(name)));
    }
    found
}
