//! NVIDIA's device plugin and the RuntimeClass, for all groups with `gpu`.

use serde_json::json;

use super::built_in::{BuiltIn, Image};
use crate::cluster::{Gpu, gpu, pins};

pub const ADDON: BuiltIn = BuiltIn {
    name: "instance_group.gpu",
    is_wanted: |cluster| cluster.groups.iter().any(|group| group.settings.gpu == Some(Gpu::Nvidia)),
    template: "gpu",
    values: |_, _| json!({"nodes": {gpu::LABEL: Gpu::Nvidia}, "taint": Gpu::Nvidia.resource()}),
    images: &[Image::always("plugin", &pins::NVIDIA_DEVICE_PLUGIN).reserving("kubelet-socket")],
    downloads: None,
    policy: None,
    controller: None,
    precondition: None,
    users: None,
};
