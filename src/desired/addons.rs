//! The add-ons that a cluster calls for, in their order. Each built-in one has a file in `addons/`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::cluster::{Addon, Cluster, Manifest, TakeOver};
use crate::desired::AppliedDigest;
use crate::desired::machines::digest;

mod bindings;
mod built_in;
mod cloud_controller;
mod cluster_autoscaler;
pub mod external_dns;
mod gpu;
pub mod load_balancer_controller;
mod local_volumes;
mod metrics_server;
mod pod_roles;
mod reserved_nodes;
mod schedule;
mod volume_snapshots;
mod volumes;

pub use built_in::{BuiltIn, Controller, Image, Policy, Precondition, Users};

/// In the order in which they are applied. Pod roles come before all that has pods.
pub const BUILT_IN: &[BuiltIn] = &[
    bindings::ADDON,
    reserved_nodes::ADDON,
    schedule::ADDON,
    pod_roles::ADDON,
    cloud_controller::ADDON,
    volume_snapshots::ADDON,
    volumes::ADDON,
    local_volumes::ADDON,
    metrics_server::ADDON,
    cluster_autoscaler::ADDON,
    external_dns::ADDON,
    load_balancer_controller::ADDON,
    gpu::ADDON,
];

/// The add-ons that create AWS resources, which `delete cluster` looks for.
pub const CLOUD_CONTROLLER: &str = cloud_controller::ADDON.name;
pub const VOLUMES: &str = volumes::ADDON.name;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    pub name: String,
    /// It is applied again when this changes. Releases are no part of it: a newer kubewright alone changes none.
    pub digest: String,
    /// Applied first.
    pub manifests: Vec<Manifest>,
    /// A template of `templates/addons` with its values.
    pub template: Option<(&'static str, Value)>,
    /// By their names in the template.
    pub images: BTreeMap<&'static str, String>,
    pub take_over: TakeOver,
}

/// The keys of `features.images`.
pub fn list_image_keys() -> BTreeSet<&'static str> {
    BUILT_IN.iter().flat_map(|addon| addon.images).map(Image::key).collect()
}

/// The images that `features.args` and `features.resources` apply to.
pub fn list_containers() -> impl Iterator<Item = &'static Image> {
    BUILT_IN.iter().flat_map(|addon| addon.images).filter(|image| image.reserved_flags.is_some())
}

/// The built-in add-ons that the spec turns on.
pub fn list_enabled(cluster: &Cluster) -> impl Iterator<Item = &'static BuiltIn> {
    BUILT_IN.iter().filter(move |addon| (addon.is_wanted)(cluster))
}

pub fn wanted(cluster: &Cluster, uid: &str) -> Vec<Wanted> {
    let built_in = list_enabled(cluster).map(|addon| addon.resolve(cluster, uid));
    built_in.chain(cluster.addons.iter().map(resolve_own)).collect()
}

fn resolve_own(addon: &Addon) -> Wanted {
    let mut content = match &addon.manifest {
        Manifest::Text(content) | Manifest::Url { sha256: content, .. } => content.clone(),
        Manifest::Chart(chart) => json!([chart.sha256, chart.namespace, chart.values]).to_string(),
    };
    // An add-on counts as applied although it has left CRDs alone, so this key has to apply it again.
    if addon.take_over.crds {
        content.push_str(" take_over_crds");
    }
    Wanted {
        name: addon.name.clone(),
        digest: digest(&content),
        manifests: vec![addon.manifest.clone()],
        template: None,
        images: BTreeMap::new(),
        take_over: addon.take_over,
    }
}

/// What the state records once they are applied.
pub fn digests(cluster: &Cluster, uid: &str) -> BTreeMap<String, AppliedDigest> {
    wanted(cluster, uid).into_iter().map(|addon| (addon.name, addon.digest.into())).collect()
}
