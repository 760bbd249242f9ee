//! The add-ons that a cluster calls for, in their order, with the pinned releases of those that kubewright brings along.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::cluster::{Bucket, Cluster, Destination, Manifest, Schedule};
use crate::desired::customization::proxy_digest;
use crate::desired::machines::digest;
use crate::desired::tags;

/// Built-in add-ons are called like their keys in the spec. No name of a user's has a dot.
pub const CLOUD_CONTROLLER: &str = "features.cloud_controller";
pub const VOLUMES: &str = "features.volumes";
pub const LOCAL_VOLUMES: &str = "features.local_volumes";
pub const AUTOSCALER: &str = "features.cluster_autoscaler";

const NEWEST_AUTOSCALER: u32 = 35;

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
}

/// Patches of the cloud controller, from Kubernetes 1.29 on. Its images are published by hand, some of them never: pin only what
/// somebody has pulled (kubernetes/k8s.io, `registry.k8s.io/images/k8s-staging-provider-aws`).
const CONTROLLERS: [u32; 9] = [10, 10, 9, 8, 4, 3, 2, 1, 0];

/// The keys of `features.images`.
pub const IMAGES: [&str; 12] = [
    "aws-ebs-csi-driver",
    "busybox",
    "cloud-controller-manager",
    "cluster-autoscaler",
    "csi-attacher",
    "csi-node-driver-registrar",
    "csi-provisioner",
    "csi-resizer",
    "csi-snapshotter",
    "local-path-provisioner",
    "metrics-server",
    "snapshot-controller",
];

const DEFINITIONS: &str =
    "https://raw.githubusercontent.com/kubernetes-csi/external-snapshotter/refs/tags/client/v8.6.0/client/config/crd";
const SNAPSHOT_KINDS: [(&str, &str); 3] = [
    ("volumesnapshotclasses", "75e6565aac2c0f2949ed13ea884bbaa388cb7be576b558b709cf1168e011828d"),
    ("volumesnapshotcontents", "895a3c1e73b60f06a0deb566dd123d01bdf1b2efc5d5ff5231ff8bbcf42dafc7"),
    ("volumesnapshots", "b032116e987fb1d7d93cec7d942833adeb9d95c9bdc7e00c10b280c2fe4a6c33"),
];

pub fn wanted(cluster: &Cluster, uid: &str) -> Vec<Wanted> {
    let (features, minor) = (&cluster.features, cluster.kubernetes.minor);
    let instead = |pinned: &str| features.images.get(pinned.rsplit('/').next()?.split(':').next()?);
    let own = |name: &str, template, values: Value, images: &[(&'static str, &str)]| {
        let chosen: String = images.iter().filter_map(|(_, image)| instead(image)).map(|image| format!(" {image}")).collect();
        let registry = |pinned: &str| if pinned.starts_with("docker.io/") { "" } else { "registry.k8s.io/" };
        let image = |pinned: &str| instead(pinned).cloned().unwrap_or_else(|| format!("{}{pinned}", registry(pinned)));
        Wanted {
            name: name.to_owned(),
            digest: digest(&format!("{minor} {values}{chosen}")),
            manifests: vec![],
            template: Some((template, values)),
            images: images.iter().map(|(name, pinned)| (*name, image(pinned))).collect(),
        }
    };
    let mut all = vec![];
    if let Some(settings) = schedule(cluster, uid) {
        all.push(own("etcd.snapshot_every", "schedule", json!({"settings": settings}), &[]));
    }
    // Before the others, whose pods may have roles.
    if let Some(version) = cluster.mutation_version().filter(|_| !cluster.iam.pod_roles.is_empty()) {
        let values = json!({"version": version, "region": cluster.region(), "roles": super::pod_roles::paths(cluster)});
        all.push(own("iam.pod_roles", "pod-roles", values, &[]));
    }
    if features.cloud_controller {
        let patch = (29..).zip(CONTROLLERS).find(|(of, _)| *of == minor).map_or(0, |(_, patch)| patch);
        let image = format!("provider-aws/cloud-controller-manager:v1.{minor}.{patch}");
        let values = json!({"cluster": cluster.name, "region": cluster.region(), "balancers_have_groups": minor >= 35});
        all.push(own(CLOUD_CONTROLLER, "cloud-controller", with_proxy(cluster, values), &[("controller", &image)]));
    }
    if features.volume_snapshots {
        let definition = |(kind, sum): (&str, &str)| Manifest::Url {
            url: format!("{DEFINITIONS}/snapshot.storage.k8s.io_{kind}.yaml"),
            sha256: sum.into(),
        };
        let images = [("controller", "sig-storage/snapshot-controller:v8.6.0")];
        let controller = own("features.volume_snapshots", "volume-snapshots", json!({}), &images);
        all.push(Wanted { manifests: SNAPSHOT_KINDS.map(definition).into(), ..controller });
    }
    if features.volumes {
        let mut images = vec![
            ("driver", "provider-aws/aws-ebs-csi-driver:v1.63.0"),
            ("provisioner", "sig-storage/csi-provisioner:v6.3.0"),
            ("attacher", "sig-storage/csi-attacher:v4.12.0"),
            ("resizer", "sig-storage/csi-resizer:v2.2.0"),
            ("registrar", "sig-storage/csi-node-driver-registrar:v2.17.0"),
        ];
        images.extend(features.volume_snapshots.then_some(("snapshotter", "sig-storage/csi-snapshotter:v8.6.0")));
        let values = json!({
            "cluster": cluster.name, "region": cluster.region(), "tags": volume_tags(cluster, uid), "snapshots": features.volume_snapshots,
        });
        all.push(own(VOLUMES, "volumes", with_proxy(cluster, values), &images));
    }
    if let Some(path) = &features.local_volumes {
        let config = json!({"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [path]}]});
        let images =
            [("provisioner", "docker.io/rancher/local-path-provisioner:v0.0.37"), ("helper", "docker.io/library/busybox:1.37.0")];
        all.push(own(LOCAL_VOLUMES, "local-volumes", json!({"config": config.to_string()}), &images));
    }
    if features.metrics_server {
        let version = match minor {
            34.. => "0.9.0",
            31.. => "0.8.1",
            _ => "0.7.2",
        };
        let image = format!("metrics-server/metrics-server:v{version}");
        all.push(own("features.metrics_server", "metrics-server", json!({}), &[("server", &image)]));
    }
    if features.cluster_autoscaler {
        // Each minor of Kubernetes has its own.
        let image = format!("autoscaling/cluster-autoscaler:v1.{}.0", minor.min(NEWEST_AUTOSCALER));
        let values = json!({"cluster": cluster.name, "region": cluster.region()});
        all.push(own(AUTOSCALER, "cluster-autoscaler", values, &[("autoscaler", &image)]));
    }
    all.extend(cluster.addons.iter().map(|addon| {
        let digest = match &addon.manifest {
            Manifest::Text(content) | Manifest::Url { sha256: content, .. } => digest(content),
            Manifest::Chart(chart) => digest(&json!([chart.sha256, chart.namespace, chart.values]).to_string()),
        };
        let manifests = vec![addon.manifest.clone()];
        Wanted { name: addon.name.clone(), digest, manifests, template: None, images: BTreeMap::new() }
    }));
    all
}

/// What the timer of scheduled snapshots reads.
fn schedule(cluster: &Cluster, uid: &str) -> Option<Value> {
    let Schedule { every, bucket, to } = cluster.schedule.as_ref()?;
    let in_bucket = |bucket: &Bucket, region: &str| {
        let key = bucket.kms_key.clone().unwrap_or_default();
        vec![
            ("region", region.to_owned()),
            ("bucket", bucket.name.clone()),
            ("folder", bucket.snapshots(&cluster.name)),
            ("key", key),
        ]
    };
    let place = match to {
        None => in_bucket(bucket.as_ref()?, cluster.region()),
        Some(Destination::Directory(path)) => vec![("directory", format!("{path}/{}/etcd", cluster.name))],
        Some(Destination::S3 { bucket, endpoint, region, .. }) => {
            in_bucket(bucket, region).into_iter().chain(endpoint.clone().map(|url| ("endpoint", url))).collect()
        }
    };
    let general = [
        ("every", every.to_string()),
        ("kept", cluster.snapshots_kept.to_string()),
        ("cluster", cluster.name.clone()),
        ("uid", uid.to_owned()),
        ("mark", Schedule::mark(uid)),
    ];
    Some(general.into_iter().chain(place).collect())
}

/// For a controller that calls AWS.
fn with_proxy(cluster: &Cluster, mut values: Value) -> Value {
    if let (Some(proxy), Some(values)) = (&cluster.proxy, values.as_object_mut()) {
        let digest = digest(&format!("{} {:?}", proxy_digest(cluster), proxy.ca));
        values.insert("proxy".into(), json!({"no_proxy": cluster.no_proxy().join(","), "digest": digest}));
    }
    values
}

/// What the state records once they are applied.
pub fn digests(cluster: &Cluster, uid: &str) -> BTreeMap<String, String> {
    wanted(cluster, uid).into_iter().map(|addon| (addon.name, addon.digest)).collect()
}

/// The driver's flag cannot hold every tag, and the driver does not start with one of its own.
fn volume_tags(cluster: &Cluster, uid: &str) -> String {
    let is_its_own = |key: &str| ["kubernetes.io", "ebs.csi.aws.com", "CSIVolume"].iter().any(|own| key.starts_with(own));
    let fitting = tags::plain(&cluster.tags).into_iter().filter(|(key, _)| !key.contains('=') && !is_its_own(key));
    fitting.fold(format!("{}={uid}", tags::CLAIMED_IN), |all, (key, value)| format!("{all},{key}={value}"))
}
