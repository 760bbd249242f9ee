//! The description of an add-on that kubewright brings along.

use serde::Serialize;
use serde_json::{Value, json};

use super::Wanted;
use crate::cluster::pins::Project;
use crate::cluster::{Cluster, Manifest, TakeOver};
use crate::desired::customization::proxy_digest;
use crate::desired::machines::digest;

pub struct BuiltIn {
    /// Its key in the spec. No add-on of a user's has a dot in its name.
    pub name: &'static str,
    pub is_wanted: fn(&Cluster) -> bool,
    /// A file of `templates/addons`.
    pub template: &'static str,
    /// The template's values, from the cluster and its uid. They are part of the digest.
    pub values: fn(&Cluster, &str) -> Value,
    /// Their order is part of the digest.
    pub images: &'static [Image],
    /// Manifests that are applied before the template.
    pub downloads: Option<fn(&Cluster) -> Vec<Manifest>>,
    pub policy: Option<Policy>,
    pub precondition: Option<Precondition>,
    pub users: Option<Users>,
}

pub struct Image {
    /// Its name in the template.
    pub name: &'static str,
    pub pin: &'static Project,
    pub is_wanted: fn(&Cluster) -> bool,
}

/// What the role of the control-plane nodes needs for an add-on.
#[derive(Clone, Copy)]
pub enum Policy {
    /// The name of a policy of AWS's.
    Managed(&'static str),
    /// Statements, from the cluster, its uid and the partition. Policies are compared in order, so a position never changes.
    Inline { position: u8, statements: fn(&Cluster, &str, &str) -> Vec<Value> },
}

/// A plan is refused unless this holds.
pub struct Precondition {
    pub holds: fn(&Cluster) -> bool,
    pub refusal: &'static str,
    pub advice: &'static str,
}

/// The objects that need an add-on. It is not removed while there is one.
#[derive(Serialize)]
pub struct Users {
    /// A kind, as kubectl takes it.
    pub kind: &'static str,
    /// A JSONPath. An object counts if one of the results is `value`.
    pub field: &'static str,
    pub value: &'static str,
}

impl Image {
    pub(super) const fn always(name: &'static str, pin: &'static Project) -> Self {
        Self { name, pin, is_wanted: |_| true }
    }

    /// Its key in `features.images`.
    pub fn key(&self) -> &'static str {
        self.pin.name.rsplit('/').next().unwrap_or_default()
    }
}

impl BuiltIn {
    /// Whether it has pods that call AWS.
    pub fn is_aws_controller(&self) -> bool {
        self.policy.is_some() && !self.images.is_empty()
    }

    pub(super) fn resolve(&self, cluster: &Cluster, uid: &str) -> Wanted {
        let minor = cluster.kubernetes.minor;
        let values = (self.values)(cluster, uid);
        let images = self.images.iter().filter(|image| (image.is_wanted)(cluster));
        let replacement = |image: &Image| cluster.features.images.get(image.key()).cloned();
        let replacements: String = images.clone().filter_map(replacement).map(|image| format!(" {image}")).collect();
        Wanted {
            name: self.name.to_owned(),
            digest: digest(&format!("{minor} {values}{replacements}")),
            manifests: self.downloads.map(|list| list(cluster)).unwrap_or_default(),
            template: Some((self.template, values)),
            images: images.map(|image| (image.name, replacement(image).unwrap_or_else(|| image.pin.image(minor)))).collect(),
            take_over: TakeOver { objects: cluster.features.take_over, crds: false },
        }
    }
}

/// For a controller that calls AWS.
pub(super) fn with_proxy(cluster: &Cluster, mut values: Value) -> Value {
    if let (Some(proxy), Some(values)) = (&cluster.proxy, values.as_object_mut()) {
        let digest = digest(&format!("{} {:?}", proxy_digest(cluster), proxy.ca));
        values.insert("proxy".into(), json!({"no_proxy": cluster.no_proxy().join(","), "digest": digest}));
    }
    values
}
