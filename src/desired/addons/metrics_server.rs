//! metrics-server, for `kubectl top` and autoscalers.

use serde_json::json;

use super::built_in::{BuiltIn, Image, Precondition};
use crate::cluster::pins;

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.metrics_server",
    is_wanted: |cluster| cluster.features.metrics_server,
    template: "metrics-server",
    values: |_, _| json!({}),
    images: &[Image::always("server", &pins::METRICS_SERVER).reserving("cert-dir secure-port")],
    downloads: None,
    policy: None,
    controller: None,
    precondition: Some(Precondition {
        holds: |cluster| cluster.components.asks_for_serving_certificates(),
        refusal: "metrics-server would refuse the kubelets, whose serving certificates are self-signed",
        advice: "add serverTLSBootstrap = true to [kubelet]",
    }),
    users: None,
};
