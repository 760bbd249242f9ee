//! The admission policy that gives pods the tokens of their IAM roles.

use serde_json::{Value, json};

use super::built_in::BuiltIn;
use crate::cluster::Cluster;
use crate::desired::pod_roles;

pub const ADDON: BuiltIn = BuiltIn {
    name: "iam.pod_roles",
    is_wanted: |cluster| {
        cluster.mutation_version().is_some() && (cluster.iam.role_annotations || !cluster.iam.pod_roles.is_empty())
    },
    template: "pod-roles",
    values: build_values,
    images: &[],
    downloads: None,
    policy: None,
    controller: None,
    precondition: None,
    users: None,
};

fn build_values(cluster: &Cluster, _uid: &str) -> Value {
    // The revision brings a changed policy to existing clusters.
    let mut values = json!({"version": cluster.mutation_version(), "region": cluster.region(), "roles": pod_roles::paths(cluster), "revision": 2});
    // Only where it is on, so that other clusters keep their digest.
    if let Some(values) = values.as_object_mut().filter(|_| cluster.iam.role_annotations) {
        values.insert("annotations".into(), true.into());
    }
    values
}
