//! The admission policy that keeps tenants' pods from the control-plane nodes.

use serde_json::json;

use super::built_in::{BuiltIn, Precondition};
use crate::cluster::Hardening;

pub const ADDON: BuiltIn = BuiltIn {
    name: "hardening.reserve_control_plane",
    is_wanted: |cluster| cluster.components.reserves_control_plane,
    template: "reserved-nodes",
    values: |_, _| json!({}),
    images: &[],
    downloads: None,
    policy: None,
    controller: None,
    precondition: Some(Precondition {
        holds: |cluster| cluster.kubernetes.minor >= Hardening::POLICIES_SINCE,
        refusal: "hardening.reserve_control_plane needs Kubernetes 1.30 or newer",
        advice: "remove it until the cluster is upgraded",
    }),
    users: None,
};
