//! The objects that a drain reads, each with what it keeps of them.

use crate::inspect::objects::{self, Budget, Claim, CustomWorkload, Discovery, Listing, Named, Scale, Selector, Volume, encode};
use crate::inspect::workloads::{self as parse, Resource, VolumeRules};
use crate::rolling::workloads::{Node, Owner, Pod};

pub(super) fn get_node(name: &str) -> Listing<Node> {
    Listing::one(format!("{}/{}", objects::Node::PATH, encode(name)), parse::read_node)
}

pub(super) fn list_pods_on(node: &str) -> Listing<Pod> {
    Listing::all(objects::Pod::PATH, parse::read_pod).with_fields(format!("spec.nodeName={node}"))
}

/// The pods of DaemonSets that have no Node yet.
pub(super) fn list_pending_daemons() -> Listing<Pod> {
    list_pods_on("").with_labels("pod-template-generation")
}

pub(super) fn list_selected_pods(namespace: &str, selector: &str) -> Listing<Pod> {
    Listing::all(objects::Pod::path_in(namespace), parse::read_pod).with_labels(selector)
}

/// The name of its PV, if it is bound.
pub(super) fn get_claim(namespace: &str, name: &str) -> Listing<String> {
    let path = format!("{}/{}", path_in(namespace, "v1", "persistentvolumeclaims"), encode(name));
    Listing::one(path, |claim: Claim| Some(claim.spec.volume_name).filter(|name| !name.is_empty()))
}

pub(super) fn get_volume(name: &str) -> Listing<VolumeRules> {
    Listing::one(format!("{}/{}", Volume::PATH, encode(name)), |volume| Some(VolumeRules::read(&volume)))
}

/// The controller of a ReplicaSet.
pub(super) fn get_set_owner(set: &Owner) -> Listing<Option<Owner>> {
    let path = format!("{}/{}", path_in(&set.namespace, &set.api_version, "replicasets"), encode(&set.name));
    Listing::one(path, |set: Named| Some(parse::read_controller(&set.metadata))).only_metadata()
}

pub(super) fn get_daemon_set(owner: &Owner) -> Listing<objects::Workload> {
    Listing::one(format!("{}/{}", path_in(&owner.namespace, &owner.api_version, "daemonsets"), encode(&owner.name)), Some)
}

pub(super) fn get_discovery(owner: &Owner) -> Listing<Discovery> {
    Listing::one(path_of_api(&owner.api_version), Some)
}

pub(super) fn is_built_in(owner: &Owner) -> bool {
    owner.api_version == "apps/v1"
}

pub(super) fn get_workload(owner: &Owner, resource: &Resource) -> Listing<objects::Workload> {
    let path = path_of_workload(owner, resource);
    if is_built_in(owner) { Listing::one(path, Some) } else { Listing::one(path, |custom: CustomWorkload| Some(custom.into())) }
}

pub(super) fn get_scale(owner: &Owner, resource: &Resource) -> Listing<Scale> {
    Listing::one(path_of_workload(owner, resource) + "/scale", Some)
}

/// The selectors of a namespace's PodDisruptionBudgets.
pub(super) fn list_budgets(namespace: &str) -> Listing<Selector> {
    Listing::all(path_in(namespace, "policy/v1", "poddisruptionbudgets"), |budget: Budget| budget.spec.selector)
}

fn path_of_workload(owner: &Owner, resource: &Resource) -> String {
    let kinds = match resource.is_namespaced {
        true => path_in(&owner.namespace, &owner.api_version, &resource.plural),
        false => format!("{}/{}", path_of_api(&owner.api_version), encode(&resource.plural)),
    };
    format!("{kinds}/{}", encode(&owner.name))
}

fn path_of_api(version: &str) -> String {
    match version.split_once('/') {
        Some((group, version)) => format!("/apis/{}/{}", encode(group), encode(version)),
        None => format!("/api/{}", encode(version)),
    }
}

fn path_in(namespace: &str, version: &str, plural: &str) -> String {
    format!("{}/namespaces/{}/{}", path_of_api(version), encode(namespace), encode(plural))
}
