//! The RoleBindings and ClusterRoleBindings of `[[login.bindings]]`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::built_in::BuiltIn;
use crate::cluster::Cluster;
use crate::cluster::authentication::Subject;

pub const ADDON: BuiltIn = BuiltIn {
    name: "login.bindings",
    is_wanted: |cluster| cluster.login.as_ref().is_some_and(|login| !login.bindings.is_empty()),
    template: "bindings",
    values: build_values,
    images: &[],
    downloads: None,
    policy: None,
    controller: None,
    precondition: None,
    users: None,
};

/// There is one object for each role and namespace, because the role of a binding cannot change.
fn build_values(cluster: &Cluster, _uid: &str) -> Value {
    let mut subjects: BTreeMap<(&String, Option<&String>), BTreeSet<&Subject>> = BTreeMap::new();
    for binding in cluster.login.iter().flat_map(|login| &login.bindings) {
        let whole_cluster = binding.namespaces.is_empty().then_some(None);
        for namespace in binding.namespaces.iter().map(Some).chain(whole_cluster) {
            subjects.entry((&binding.cluster_role, namespace)).or_default().insert(&binding.subject);
        }
    }
    let namespaces: BTreeSet<&String> = subjects.keys().filter_map(|(_, namespace)| *namespace).collect();
    let bindings = subjects.iter().map(|((role, namespace), all)| json!({"role": role, "namespace": namespace, "subjects": all}));
    json!({"bindings": Value::from_iter(bindings), "needed_namespaces": namespaces})
}
