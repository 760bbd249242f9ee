//! The description of an add-on that kubewright brings along.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::Wanted;
use crate::cluster::pins::Project;
use crate::cluster::{Cluster, Manifest, TakeOver};
use crate::desired::customization::proxy_digest;
use crate::desired::machines::digest;
use crate::desired::pod_roles;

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
    pub controller: Option<Controller>,
    pub precondition: Option<Precondition>,
    pub users: Option<Users>,
}

pub struct Image {
    /// Its name in the template.
    pub name: &'static str,
    pub pin: &'static Project,
    pub is_wanted: fn(&Cluster) -> bool,
    /// The flags that `features.args` may not set, between spaces. `None`: it takes neither flags nor resources.
    pub reserved_flags: Option<&'static str>,
}

/// Pods that call AWS.
pub struct Controller {
    /// Their service account in `kube-system`.
    pub account: &'static str,
    /// Whether they get a pod role where the cluster has an issuer. Otherwise they use the role of the control-plane nodes.
    pub wants_pod_role: fn(&Cluster) -> bool,
}

/// What an add-on may ask of AWS.
#[derive(Clone, Copy)]
pub struct Policy {
    /// The name of a policy of AWS's.
    pub managed: Option<&'static str>,
    /// The place of its statements among those of other add-ons. Policies are compared in order, so it never changes.
    pub position: u8,
    /// From the cluster, its uid and the partition.
    pub statements: fn(&Cluster, &str, &str) -> Vec<Value>,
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
    /// Kinds as kubectl takes them, between spaces.
    pub kind: &'static str,
    /// A JSONPath. An object counts if one of the results is one of `value`.
    pub field: &'static str,
    /// Words between spaces. One that ends with a slash is a prefix.
    pub value: &'static str,
}

impl Image {
    pub(super) const fn always(name: &'static str, pin: &'static Project) -> Self {
        Self { name, pin, is_wanted: |_| true, reserved_flags: Some("") }
    }

    pub(super) const fn reserving(self, flags: &'static str) -> Self {
        Self { reserved_flags: Some(flags), ..self }
    }

    pub fn reserves_flag(&self, flag: &str) -> bool {
        self.reserved_flags.unwrap_or_default().split_whitespace().any(|reserved| reserved == flag)
    }

    /// Its key in `features.images`.
    pub fn key(&self) -> &'static str {
        self.pin.name.rsplit('/').next().unwrap_or_default()
    }
}

impl BuiltIn {
    /// Its service account as `NAMESPACE/NAME`, if that has an IAM role.
    pub fn find_pod_role(&self, cluster: &Cluster) -> Option<String> {
        let controller = self.controller.as_ref()?;
        (cluster.iam.issuer.is_some() && (controller.wants_pod_role)(cluster))
            .then(|| format!("kube-system/{}", controller.account))
    }

    /// The values that all templates take. One that the spec does not use is left out, and so changes no digest.
    fn build_shared_values(&self, cluster: &Cluster) -> Map<String, Value> {
        let mut values = Map::new();
        if let Some(proxy) = cluster.proxy.as_ref().filter(|_| self.controller.is_some()) {
            let digest = digest(&format!("{} {:?}", proxy_digest(cluster), proxy.ca));
            values.insert("proxy".into(), json!({"no_proxy": cluster.no_proxy().join(","), "digest": digest}));
        }
        if let Some(account) = self.find_pod_role(cluster) {
            values.insert("role".into(), pod_roles::path(cluster, &account).into());
        }
        values.extend(self.key_by_container(&cluster.features.args).map(|args| ("args".into(), args)));
        values.extend(self.key_by_container(&cluster.features.resources).map(|resources| ("resources".into(), resources)));
        values
    }

    fn key_by_container(&self, settings: &BTreeMap<String, impl Serialize>) -> Option<Value> {
        let own: BTreeMap<_, _> = self.images.iter().filter_map(|image| Some((image.name, settings.get(image.key())?))).collect();
        (!own.is_empty()).then(|| json!(own))
    }

    pub(super) fn resolve(&self, cluster: &Cluster, uid: &str) -> Wanted {
        let minor = cluster.kubernetes.minor;
        let mut values = (self.values)(cluster, uid);
        if let Some(values) = values.as_object_mut() {
            values.extend(self.build_shared_values(cluster));
        }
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
