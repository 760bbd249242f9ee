//! The objects of the Kubernetes API as the values of [`crate::rolling::workloads`].

mod leases;
mod pods;
mod quantity;

use std::collections::{BTreeMap, BTreeSet};

use super::objects::{self, ConfigMap, Discovery, Listing, Metadata, Scale, find_condition, seconds};
use crate::clean::line as clean;
use crate::rolling::workloads::{Mark, Node, Owner, Receipt, Taint, WAIT, Workload};
pub use leases::Heartbeats;
pub use pods::{VolumeRules, expect_daemon, read_pod};

/// The ConfigMap in `kube-system` that has a receipt for each Node.
pub const RECEIPTS: &str = "kubewright-drains";

/// The receipts by Node. One that cannot be read is left out, because nothing is known that it could protect.
pub fn get_receipts() -> Listing<BTreeMap<String, Receipt>> {
    Listing::one(format!("/api/v1/namespaces/kube-system/configmaps/{RECEIPTS}"), |map: ConfigMap| {
        Some(map.data.into_iter().filter_map(|(node, text)| Some((node, serde_json::from_str(&text).ok()?))).collect())
    })
}

pub fn list_nodes() -> Listing<Node> {
    Listing::all(objects::Node::PATH, read_node)
}

pub fn read_node(node: objects::Node) -> Option<Node> {
    let marks: BTreeSet<Mark> =
        Mark::ALL.into_iter().filter(|mark| node.has_taint(mark.key()) || node.has_annotation(mark.key())).collect();
    let lasting = node.spec.taints.iter().filter(|taint| {
        taint.effect != "PreferNoSchedule" && taint.key != Mark::Failed.key() && !taint.key.starts_with("node.kubernetes.io/")
    });
    let labels = &node.metadata.labels;
    Some(Node {
        name: clean(&node.metadata.name),
        group: labels.get("kubewright.io/instance-group").map(|group| clean(group)),
        is_worker: !labels.contains_key("node-role.kubernetes.io/control-plane"),
        created: seconds(node.metadata.creation_timestamp),
        is_ready: node.is_ready(),
        is_cordoned: node.spec.unschedulable,
        taints: lasting.map(|one| Taint { key: clean(&one.key), value: clean(&one.value), effect: clean(&one.effect) }).collect(),
        is_kept_by_hand: node.has_annotation(Mark::SCALE_DOWN_DISABLED) && !marks.contains(&Mark::Kept),
        allocatable: quantity::read_resources(&node.status.allocatable),
        marks,
        labels: node.metadata.labels,
    })
}

pub fn read_controller(metadata: &Metadata) -> Option<Owner> {
    let owner = metadata.controller()?;
    Some(Owner {
        namespace: clean(&metadata.namespace),
        name: clean(&owner.name),
        kind: clean(&owner.kind),
        api_version: clean(&owner.api_version),
    })
}

fn is_exempt(metadata: &Metadata) -> bool {
    metadata.annotations.get(WAIT).is_some_and(|value| value.eq_ignore_ascii_case("false"))
}

/// How the API serves one kind.
pub struct Resource {
    pub plural: String,
    pub is_namespaced: bool,
    pub has_scale: bool,
}

/// Looks a kind up in the discovery document of its API.
pub fn find_resource(Discovery { resources }: &Discovery, kind: &str) -> Option<Resource> {
    let resource = resources.iter().find(|one| one.kind == kind && !one.name.contains('/'))?;
    Some(Resource {
        plural: resource.name.clone(),
        is_namespaced: resource.namespaced,
        has_scale: resources.iter().any(|one| one.name.strip_suffix("/scale") == Some(&resource.name)),
    })
}

/// Without its pods. Only an operator's object has a `scale`. `None`: it is being deleted.
pub fn read_workload(owner: &Owner, object: &objects::Workload, scale: Option<&Scale>) -> Option<Workload> {
    let objects::Workload { metadata, spec, status } = object;
    let surge = &spec.strategy.rolling_update.max_surge;
    let failure = find_condition(&status.conditions, "ReplicaFailure").filter(|failure| failure.is_true());
    (!metadata.is_terminating()).then(|| Workload {
        desired: scale.map(|scale| scale.spec.replicas).or(spec.replicas),
        is_stateless: ["Deployment", "ReplicaSet", "ReplicationController", "Rollout"].contains(&owner.kind.as_str()),
        may_surge: owner.kind == "Deployment" && !surge.is_null() && surge != 0 && surge != "0%",
        is_ordered: spec.pod_management_policy == "OrderedReady",
        is_exempt: is_exempt(metadata),
        selector: scale.map_or_else(|| spec.selector.to_string(), |scale| scale.status.selector.clone()),
        complaint: failure.map(|failure| clean(&failure.message)),
        ..Workload::default()
    })
}
