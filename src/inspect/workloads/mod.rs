//! The objects of the Kubernetes API as the values of [`crate::rolling::workloads`].

mod leases;
mod pods;
mod quantity;

use std::collections::BTreeMap;

use serde_json::Value;

use super::json::{annotation, condition, list, map, name, number, requirements, text, time};
use crate::clean::line as clean;
use crate::rolling::workloads::{Mark, Node, Owner, Pod, Receipt, Taint, WAIT, Workload};
pub use leases::Heartbeats;
pub use pods::{add_volume, expect_daemon, read_pods};

/// The ConfigMap in `kube-system` that has a receipt for each Node.
pub const RECEIPTS: &str = "kubewright-drains";

/// Reads the answer to [`super::Query::Objects`]: the time, and one object for each path. `Null` does not exist.
pub fn read_objects(answer: &str) -> Result<(u64, Vec<Value>), String> {
    let mut values = serde_json::Deserializer::from_str(answer).into_iter::<Value>();
    let now = values.next().and_then(|now| now.ok()?.as_u64()).ok_or("the control-plane node has not told its time")?;
    Ok((now, values.collect::<Result<_, _>>().map_err(|error| format!("kubectl get --raw: {error}"))?))
}

/// One that cannot be read is left out, because nothing is known that it could protect.
pub fn read_receipts(config_map: &Value) -> BTreeMap<String, Receipt> {
    let read = |(node, text): (String, String)| Some((node, serde_json::from_str(&text).ok()?));
    map(config_map, "/data").into_iter().filter_map(read).collect()
}

/// The Nodes of a list, which may have objects of other kinds.
pub fn read_nodes(nodes: &Value) -> Vec<Node> {
    list(nodes, "/items").iter().filter(|item| matches!(text(item, "/kind"), "" | "Node")).filter_map(read_node).collect()
}

pub fn read_node(node: &Value) -> Option<Node> {
    let (labels, taints) = (map(node, "/metadata/labels"), list(node, "/spec/taints"));
    let has =
        |mark: &Mark| taints.iter().any(|taint| text(taint, "/key") == mark.key()) || annotation(node, mark.key()).is_some();
    let marks = std::collections::BTreeSet::from_iter(Mark::ALL.into_iter().filter(has));
    let is_lasting = |taint: &&Value| {
        let key = text(taint, "/key");
        text(taint, "/effect") != "PreferNoSchedule" && key != Mark::Failed.key() && !key.starts_with("node.kubernetes.io/")
    };
    let read_taint = |one: &Value| Taint {
        key: clean(text(one, "/key")),
        value: clean(text(one, "/value")),
        effect: clean(text(one, "/effect")),
    };
    (!name(node).is_empty()).then(|| Node {
        name: clean(name(node)),
        group: labels.get("kubewright.io/instance-group").map(|group| clean(group)),
        is_worker: !labels.contains_key("node-role.kubernetes.io/control-plane"),
        created: time(node, "/metadata/creationTimestamp").unwrap_or_default(),
        is_ready: condition(node, "Ready").is_some_and(|ready| text(ready, "/status") == "True"),
        is_cordoned: node.pointer("/spec/unschedulable") == Some(&Value::Bool(true)),
        taints: taints.iter().filter(is_lasting).map(read_taint).collect(),
        is_kept_by_hand: annotation(node, Mark::SCALE_DOWN_DISABLED).is_some() && !marks.contains(&Mark::Kept),
        allocatable: quantity::read_resources(node, "/status/allocatable"),
        marks,
        labels,
    })
}

pub fn read_controller(object: &Value) -> Option<Owner> {
    let owner = list(object, "/metadata/ownerReferences").iter().find(|one| one.get("controller") == Some(&Value::Bool(true)))?;
    Some(Owner {
        namespace: clean(text(object, "/metadata/namespace")),
        name: clean(text(owner, "/name")),
        kind: clean(text(owner, "/kind")),
        api_version: clean(text(owner, "/apiVersion")),
    })
}

fn is_exempt(object: &Value) -> bool {
    annotation(object, WAIT).is_some_and(|value| value.eq_ignore_ascii_case("false"))
}

/// How the API serves one kind.
pub struct Resource {
    pub plural: String,
    pub is_namespaced: bool,
    pub has_scale: bool,
}

/// Looks a kind up in the discovery document of its API.
pub fn find_resource(discovery: &Value, kind: &str) -> Option<Resource> {
    let resources = list(discovery, "/resources");
    let resource = resources.iter().find(|one| text(one, "/kind") == kind && !text(one, "/name").contains('/'))?;
    let plural = text(resource, "/name");
    Some(Resource {
        plural: plural.to_owned(),
        is_namespaced: resource.get("namespaced") == Some(&Value::Bool(true)),
        has_scale: resources.iter().any(|one| text(one, "/name").strip_suffix("/scale") == Some(plural)),
    })
}

/// Without its pods. `scale` is `Null` for the kinds of `apps/v1`, and for those that have none. `None`: it is deleted.
pub fn read_workload(owner: &Owner, object: &Value, scale: &Value) -> Option<Workload> {
    if object.is_null() || object.pointer("/metadata/deletionTimestamp").is_some() {
        return None;
    }
    let is_built_in = owner.api_version == "apps/v1";
    let desired = match scale {
        _ if is_built_in => number(object, "/spec/replicas"),
        Value::Null => None,
        scale => Some(number(scale, "/spec/replicas").unwrap_or_default()),
    };
    let selector = match object.pointer("/spec/selector") {
        Some(selector) if is_built_in => Vec::from_iter(requirements(selector).iter().map(ToString::to_string)).join(","),
        _ => text(scale, "/status/selector").to_owned(),
    };
    let surge = object.pointer("/spec/strategy/rollingUpdate/maxSurge");
    let failure = condition(object, "ReplicaFailure").filter(|one| text(one, "/status") == "True");
    Some(Workload {
        desired: desired.and_then(|desired| u32::try_from(desired).ok()),
        is_stateless: ["Deployment", "ReplicaSet", "ReplicationController", "Rollout"].contains(&owner.kind.as_str()),
        may_surge: is_built_in && owner.kind == "Deployment" && surge.is_some_and(|surge| surge != 0 && surge != "0%"),
        is_ordered: text(object, "/spec/podManagementPolicy") == "OrderedReady",
        is_exempt: is_exempt(object),
        selector,
        complaint: failure.map(|failure| clean(text(failure, "/message"))),
        ..Workload::default()
    })
}

/// Whether one of the listed PodDisruptionBudgets selects a pod.
pub fn has_budget(budgets: &Value, pod: &Pod) -> bool {
    let mut selectors = list(budgets, "/items").iter().filter_map(|budget| budget.pointer("/spec/selector"));
    selectors.any(|selector| requirements(selector).iter().all(|one| one.holds(pod.labels.get(&one.key))))
}

/// The name of the PV of a PVC; it is empty if the PVC is not bound.
pub fn read_volume_name(claim: &Value) -> &str {
    text(claim, "/spec/volumeName")
}

/// Gives pods the rules of their volumes, out of one list with all PVs.
pub fn add_volumes(pods: &mut [Pod], objects: &Value) {
    let volumes = list(objects, "/items").iter().filter(|item| text(item, "/kind") == "PersistentVolume");
    let by_claim =
        BTreeMap::from_iter(volumes.map(|one| ((text(one, "/spec/claimRef/namespace"), text(one, "/spec/claimRef/name")), one)));
    for pod in pods {
        for claim in pod.claims.clone() {
            if let Some(volume) = by_claim.get(&(pod.namespace.as_str(), claim.as_str())).copied() {
                add_volume(pod, &claim, volume);
            }
        }
    }
}
