//! local-path-provisioner, which keeps volumes in a directory of each host.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Image, Users};
use crate::cluster::{Cluster, Role, pins};

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.local_volumes",
    is_wanted: |cluster| cluster.features.local_volumes.is_some(),
    template: "local-volumes",
    values: build_values,
    images: &[
        Image::always("provisioner", &pins::LOCAL_PATH).reserving("config namespace service-account-name"),
        Image { reserved_flags: None, ..Image::always("helper", &pins::BUSYBOX) },
    ],
    downloads: None,
    policy: None,
    controller: None,
    precondition: None,
    users: Some(Users { kind: "pv", field: ".spec.storageClassName", value: "local-path" }),
};

fn build_values(cluster: &Cluster, _uid: &str) -> Value {
    let path = &cluster.features.local_volumes;
    let config = json!({"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [path]}]});
    let taints = cluster.groups_of(Role::ControlPlane).flat_map(|group| &group.taints).map(|taint| &taint.key);
    json!({"config": config.to_string(), "taints": Vec::from_iter(taints)})
}
