//! The add-ons that a cluster calls for, in their order, with the pinned releases of those that kubewright brings along.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::cluster::pins::{self, Project};
use crate::cluster::{Bucket, Cluster, Destination, Manifest, Schedule};
use crate::desired::customization::proxy_digest;
use crate::desired::machines::digest;
use crate::desired::tags;

/// Built-in add-ons are called like their keys in the spec. No name of a user's has a dot.
pub const CLOUD_CONTROLLER: &str = "features.cloud_controller";
pub const VOLUMES: &str = "features.volumes";
pub const LOCAL_VOLUMES: &str = "features.local_volumes";
pub const AUTOSCALER: &str = "features.cluster_autoscaler";

/// cluster-autoscaler balances only groups whose Nodes have the same labels, apart from these and a list of its own.
const LABELS_THAT_DIFFER: [&str; 4] = [
    "kubewright.io/instance-group",
    "node-restriction.kubernetes.io/kubewright-address",
    "node-restriction.kubernetes.io/kubewright-scaled",
    "topology.k8s.aws/zone-id",
];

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

const SNAPSHOT_CLIENT: &str = "https://raw.githubusercontent.com/kubernetes-csi/external-snapshotter/refs/tags/client";

pub fn wanted(cluster: &Cluster, uid: &str) -> Vec<Wanted> {
    let (features, minor) = (&cluster.features, cluster.kubernetes.minor);
    let instead = |pinned: &Project| features.images.get(pinned.name.rsplit('/').next()?);
    let own = |name: &str, template, values: Value, images: &[(&'static str, Project)]| {
        let chosen: String = images.iter().filter_map(|(_, image)| instead(image)).map(|image| format!(" {image}")).collect();
        let image = |pinned: &Project| instead(pinned).cloned().unwrap_or_else(|| pinned.image(minor));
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
        let roles = super::pod_roles::paths(cluster);
        // The revision brings a changed policy to existing clusters.
        let values = json!({"version": version, "region": cluster.region(), "roles": roles, "revision": 2});
        all.push(own("iam.pod_roles", "pod-roles", values, &[]));
    }
    if features.cloud_controller {
        let values = json!({"cluster": cluster.name, "region": cluster.region(), "balancers_have_groups": minor >= 35});
        all.push(own(
            CLOUD_CONTROLLER,
            "cloud-controller",
            with_proxy(cluster, values),
            &[("controller", pins::CLOUD_CONTROLLER)],
        ));
    }
    if features.volume_snapshots {
        let version = pins::SNAPSHOT_CONTROLLER.for_minor(minor).version;
        let definition = |(kind, sum): (&str, &str)| Manifest::Url {
            url: format!("{SNAPSHOT_CLIENT}/{version}/client/config/crd/snapshot.storage.k8s.io_{kind}.yaml"),
            sha256: sum.into(),
        };
        let images = [("controller", pins::SNAPSHOT_CONTROLLER)];
        let controller = own("features.volume_snapshots", "volume-snapshots", json!({}), &images);
        all.push(Wanted { manifests: pins::SNAPSHOT_CRDS.map(definition).into(), ..controller });
    }
    if features.volumes {
        let mut images = vec![
            ("driver", pins::EBS_DRIVER),
            ("provisioner", pins::CSI_PROVISIONER),
            ("attacher", pins::CSI_ATTACHER),
            ("resizer", pins::CSI_RESIZER),
            ("registrar", pins::CSI_REGISTRAR),
        ];
        images.extend(features.volume_snapshots.then_some(("snapshotter", pins::CSI_SNAPSHOTTER)));
        let values = json!({
            "cluster": cluster.name, "region": cluster.region(), "tags": volume_tags(cluster, uid), "snapshots": features.volume_snapshots,
        });
        all.push(own(VOLUMES, "volumes", with_proxy(cluster, values), &images));
    }
    if let Some(path) = &features.local_volumes {
        let config = json!({"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [path]}]});
        let images = [("provisioner", pins::LOCAL_PATH), ("helper", pins::BUSYBOX)];
        all.push(own(LOCAL_VOLUMES, "local-volumes", json!({"config": config.to_string()}), &images));
    }
    if features.metrics_server {
        all.push(own("features.metrics_server", "metrics-server", json!({}), &[("server", pins::METRICS_SERVER)]));
    }
    if features.cluster_autoscaler {
        let values = json!({"cluster": cluster.name, "region": cluster.region(), "ignored_labels": LABELS_THAT_DIFFER});
        all.push(own(AUTOSCALER, "cluster-autoscaler", values, &[("autoscaler", pins::AUTOSCALER)]));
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
