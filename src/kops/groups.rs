//! Converts kops's InstanceGroup objects. A function named `take_*` marks the fields that it reads as carried over.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::images::{DEFAULT_IMAGE, take_image};
use super::kubelet::take_kubelet;
use super::machines::{self, Named};
use super::network::{Layout, refuses_public_address};
use super::yaml::Node;
use super::{Import, Kind, Object, cluster, merge_tables};
use crate::cluster::{ImageAlias, Runtime};
use crate::suggestion::Suggest;

const LONGEST_NAME: usize = 40;
const LABEL_TAG: &str = "k8s.io/cluster-autoscaler/node-template/label/";
pub(super) const HOP_LIMIT: &str = "instanceMetadata.httpPutResponseHopLimit";

pub(super) fn carry_over<'a>(
    import: &mut Import,
    cluster: Object<'_>,
    objects: &[Object<'a>],
    layout: &Layout,
) -> Vec<Named<'a>> {
    let (mut groups, named): (Vec<Value>, Vec<Named<'a>>) =
        objects.iter().filter_map(|object| take_group(import, cluster, *object, layout)).unzip();
    if !named.iter().any(|group| group.role == "control-plane") {
        let stores = cluster.spec.get("etcdClusters").into_iter().flat_map(Node::items);
        let count = stores.filter_map(|store| Some(store.get("etcdMembers")?.items().len())).fold(1, usize::max);
        let text =
            "the files hold no such group, so one was added with a node for each etcd member; `kops get ig -o yaml` prints yours";
        import.differs("control-plane", text);
        groups.push(json!({
            "name": "control-plane", "role": "control-plane", "count": count, "zones": Vec::from_iter(layout.zones.iter().take(count)),
            "machine_type": "t3.medium", "image": DEFAULT_IMAGE.as_str(),
        }));
    }
    if !named.iter().any(|group| group.role == "node") {
        import.differs("workers", "the files hold no such group, so the spec has none; `kops get ig -o yaml` prints yours");
    }
    if !named.iter().any(|group| group.role == "bastion") {
        cluster.spec.mark_fields("externalPolicies.bastion additionalPolicies.bastion");
    }
    assign_runtime(import, cluster, &mut groups);
    for (keys, group) in groups.iter_mut().zip(&named) {
        super::gpu::carry_over(import, cluster, group, keys);
    }
    // kops installs containerd from its release too, unless it is told that the image has it.
    let is_in_image = cluster.spec.take("containerd.skipInstall", Node::flag) == Some(true);
    let containerd = if is_in_image { Runtime::Containerd } else { Runtime::UpstreamContainerd };
    for keys in groups.iter_mut().filter_map(Value::as_object_mut).filter(|keys| keys.get("role") != Some(&json!("bastion"))) {
        keys.entry("runtime").or_insert(containerd.as_str().into());
    }
    import.draft.set("instance_group", groups);
    named
}

/// Gives each group the one runtime of the kops cluster. A group whose image does not support it keeps containerd.
fn assign_runtime(import: &mut Import, cluster: Object<'_>, groups: &mut [Value]) {
    let read = |node: &Node| match node.text()?.as_str() {
        "docker" => Some(Runtime::Docker),
        "crio" | "cri-o" => Some(Runtime::CriO),
        _ => None,
    };
    let Some(runtime) = cluster.spec.take("containerRuntime", read) else { return };
    let refuses = |registry: &Value| {
        let mut urls = registry["mirrors"].as_array().into_iter().flatten().filter_map(Value::as_str);
        urls.any(|url| runtime.refuses_mirror(registry["name"].as_str().unwrap_or_default(), url, false).is_some())
    };
    if cluster::registries(cluster.spec).iter().any(refuses) {
        let text = format!("the runtime is containerd, because {} cannot use these mirrors", runtime.title());
        return import.note(Kind::Differs, cluster, "containerRuntime", &text);
    }
    let mut kept = vec![];
    for group in groups.iter_mut().filter_map(Value::as_object_mut).filter(|group| group.get("role") != Some(&json!("bastion"))) {
        let image = group.get("image").and_then(Value::as_str).unwrap_or(ImageAlias::Debian13.as_str());
        // An AMI has no alias, so it is not known which runtimes it supports.
        let alias = ImageAlias::ALL.into_iter().find(|alias| alias.as_str() == image);
        match alias.filter(|alias| runtime.needs((*alias).into()).is_none()) {
            Some(_) => drop(group.insert("runtime".into(), runtime.as_str().into())),
            None => kept.extend(group.get("name").and_then(Value::as_str).map(str::to_owned)),
        }
    }
    if !kept.is_empty() {
        let (groups, name) = (kept.join(", "), runtime.as_str());
        let text =
            format!("the runtime of {groups} is containerd; or write image = \"debian-13\" and runtime = \"{name}\" there");
        import.note(Kind::Differs, cluster, "containerRuntime", &text);
    }
}

fn take_group<'a>(import: &mut Import, cluster: Object<'_>, object: Object<'a>, layout: &Layout) -> Option<(Value, Named<'a>)> {
    let spec = object.spec;
    let (role, default_count, default_gib) = match spec.take("role", Node::text).unwrap_or_default().to_lowercase().as_str() {
        "master" | "controlplane" | "control-plane" => ("control-plane", 1, 64),
        "node" | "" => ("node", 2, 128),
        "bastion" if is_internal_bastion(cluster, object) => {
            import.note(Kind::Missing, object, "role", "the group is left out, because a bastion would get a public address");
            spec.mark();
            return None;
        }
        "bastion" if layout.is_private => ("bastion", 1, 32),
        _ => {
            import.note(Kind::Missing, object, "role", "this cluster can have no group of this role, so the group is left out");
            spec.mark();
            return None;
        }
    };
    if role == "bastion" {
        import.note(Kind::Differs, object, "role", super::ssh::PUBLIC_BASTION);
    }
    note_lost_permissions(import, cluster, object, role);
    let (image, ssh_user) = take_image(import, object);
    let is_public = layout.is_private && role != "bastion" && layout.keeps_public_address(spec, role);
    let (zones, subnets) = take_placement(import, object, layout, role, is_public);
    let is_node = role != "bastion";
    let read_amount = |node: &Node| Some(node.json()).filter(|value| value.is_u64() || value.is_string());
    let amount = |field| spec.take(field, read_amount).or(cluster.spec.take(field, read_amount));
    let name = convert_name(import, object);
    let keys = json!({
        "name": name,
        "role": role,
        "count": take_count(import, object, default_count, role),
        "zones": zones,
        "subnets": subnets,
        "public": is_public.then_some(true),
        "machine_type": take_machine_type(object),
        "image": image,
        "ssh_user": ssh_user,
        "volume": take_root_volume(spec, default_gib),
        // These two are taken for a bastion too, so that they are not reported as missing.
        "labels": is_node.then_some(take_labels(spec)),
        "taints": is_node.then_some(spec.take("taints", Node::texts)),
        "tags": cluster::tags(spec),
        "security_groups": spec.take("additionalSecurityGroups", Node::texts),
        "instance_profile": spec.take("iam.profile", |arn| arn.text()?.rsplit('/').next().map(str::to_owned)),
        "metadata_hop_limit": take_hop_limit(import, object, role),
        "rolling_update": (role == "node").then(|| json!({
            "max_surge": amount("rollingUpdate.maxSurge"),
            "max_unavailable": amount("rollingUpdate.maxUnavailable"),
        })),
        "kubelet": is_node.then(|| merge_kubelet(import, cluster, object, role)),
        "extra_packages": is_node.then(|| spec.take("packages", Node::texts)),
        "sysctls": is_node.then(|| machines::sysctls(spec)),
    });
    Some((keys, Named { object, name, role }))
}

/// kops also gives Nodes the labels that their tags promise to cluster-autoscaler.
fn take_labels(spec: &Node) -> Map<String, Value> {
    let read_label = |(key, value): (String, Value)| Some((key.strip_prefix(LABEL_TAG)?.to_owned(), value));
    let from_tags = cluster::tags(spec).into_iter().filter_map(read_label);
    from_tags.chain(spec.take("nodeLabels", Node::pairs).unwrap_or_default()).collect()
}

fn is_internal_bastion(cluster: Object<'_>, group: Object<'_>) -> bool {
    let balancer = cluster.spec.get("topology.bastion.loadBalancer.type").and_then(Node::text);
    balancer.is_some_and(|kind| !kind.eq_ignore_ascii_case("public")) || refuses_public_address(group.spec)
}

fn note_lost_permissions(import: &mut Import, cluster: Object<'_>, object: Object<'_>, role: &str) {
    let has_profile = object.spec.get("iam.profile").is_some();
    if role == "control-plane" && has_profile {
        let text = "its role was made for kops, and may not write etcd's backups; add what `export iam-policy --machines` prints, or remove instance_profile";
        import.note(Kind::Missing, object, "iam.profile", text);
    }
    let has_policies = has_profile || ["iam.node_policies", "iam.node_statements"].iter().any(|key| !import.list(key).is_empty());
    let has_hops = object.spec.get(HOP_LIMIT).and_then(Node::number) > Some(1);
    if role == "node" && has_policies && !has_hops && allows_imdsv1(cluster.spec, object.spec) {
        super::pod_roles::note_lost_role(import, object, "instanceMetadata", "IMDSv1 is off");
    }
}

/// kops allows IMDSv1 by default before Kubernetes 1.27.
fn allows_imdsv1(cluster: &Node, group: &Node) -> bool {
    let read_minor = || cluster.get("kubernetesVersion")?.text()?.rsplit('/').next()?.split('.').nth(1)?.parse::<u32>().ok();
    let tokens = group.get("instanceMetadata.httpTokens").and_then(Node::text);
    tokens.map_or_else(|| read_minor().is_some_and(|minor| minor < 27), |tokens| tokens == "optional")
}

fn take_hop_limit(import: &mut Import, object: Object<'_>, role: &str) -> Option<u64> {
    let limit = object.spec.take(HOP_LIMIT, Node::number).filter(|limit| *limit > 1)?;
    if role == "control-plane" {
        let text = "it stays 1: the built-in controllers use the host's network, and other pods must not get their role";
        import.note(Kind::Differs, object, HOP_LIMIT, text);
        return None;
    }
    Some(limit)
}

fn merge_kubelet(import: &mut Import, cluster: Object<'_>, group: Object<'_>, role: &str) -> Map<String, Value> {
    let mut fields = Map::new();
    if role == "control-plane" {
        for section in ["masterKubelet", "controlPlaneKubelet"] {
            merge_tables(&mut fields, take_kubelet(import, cluster, section));
        }
    }
    merge_tables(&mut fields, take_kubelet(import, group, "kubelet"));
    fields
}

fn convert_name(import: &mut Import, object: Object<'_>) -> String {
    let node = object.root.get("metadata.name");
    let given = node.and_then(Node::text).unwrap_or_default();
    let lower = given.to_lowercase();
    let plain: String = lower.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(LONGEST_NAME).collect();
    let name = plain.trim_matches('-').to_owned();
    if let Some(node) = node
        && name != given
    {
        import.note_at(Kind::Differs, object.file, node.line, "metadata.name", &format!("the group is named {name}"));
    }
    name
}

fn take_count(import: &mut Import, object: Object<'_>, default: u64, role: &str) -> u64 {
    let (min, max) = (object.spec.take("minSize", Node::number), object.spec.take("maxSize", Node::number));
    let default = if object.spec.get("manager").and_then(Node::text).as_deref() == Some("Karpenter") { 0 } else { default };
    let count = min.unwrap_or(default.min(max.unwrap_or(default)));
    if count == 0 && role == "control-plane" {
        let text = format!("the group has 1 machine; `{}` parks a cluster", Suggest::Stop.of_this_cluster());
        import.note(Kind::Differs, object, "minSize", text);
        return 1;
    }
    count
}

/// Takes the first machine type if the group has several.
fn take_machine_type(object: Object<'_>) -> String {
    let mixed = || object.spec.get("mixedInstancesPolicy.instances")?.texts()?.into_iter().next();
    let given = object.spec.take("machineType", Node::text).or_else(mixed).unwrap_or_else(|| "t3.medium".into());
    given.split(',').next().unwrap_or_default().to_owned()
}

/// Takes a group's zones and subnet ids. Each list is empty if the group uses those of the cluster.
fn take_placement(
    import: &mut Import,
    object: Object<'_>,
    layout: &Layout,
    role: &str,
    is_public: bool,
) -> (Vec<String>, Vec<String>) {
    let known = |names: Vec<String>| names.iter().map(|name| layout.subnets.get(name)).collect::<Option<Vec<_>>>();
    let subnets = object.spec.take("subnets", |node| known(node.texts()?)).unwrap_or_default();
    let mut zones: BTreeSet<String> = subnets.iter().map(|subnet| subnet.zone.clone()).collect();
    zones.extend(object.spec.take("zones", Node::texts).unwrap_or_default());
    let changes_topology = !is_public && subnets.iter().any(|subnet| subnet.is_private != layout.has_private_subnets);
    let loses_public_subnet =
        role != "bastion" && !is_public && layout.is_private && subnets.iter().any(|subnet| !subnet.is_private);
    object.spec.take("associatePublicIp", Node::flag);
    if loses_public_subnet && refuses_public_address(object.spec) {
        let text = "the topology is private, so that the group gets no public address; new subnets get NAT gateways";
        import.note(Kind::Differs, object, "associatePublicIp", text);
    } else if loses_public_subnet {
        let text = "it becomes private: a group, and the whole control plane, is either public or private";
        import.note(Kind::Missing, object, "subnets", text);
    }
    let ids: Vec<String> = subnets.iter().filter_map(|subnet| subnet.id.clone()).collect();
    let has_own_subnets =
        role != "bastion" && !changes_topology && !layout.shared.is_empty() && ids.iter().any(|id| !layout.shared.contains(id));
    (
        if zones.len() == layout.zones.len() { vec![] } else { zones.into_iter().collect() },
        if has_own_subnets { ids } else { vec![] },
    )
}

/// v1alpha2 has flat fields for the root volume, and v1alpha3 has them in the table `rootVolume`.
fn take_root_volume(spec: &Node, default_gib: u64) -> Value {
    let number = |flat, nested| spec.take(flat, Node::number).or_else(|| spec.take(nested, Node::number));
    let text = |flat, nested| spec.take(flat, Node::text).or_else(|| spec.take(nested, Node::text));
    spec.take("rootVolume.encryption", |node| node.flag().filter(|is_on| *is_on));
    json!({
        "size_gib": number("rootVolumeSize", "rootVolume.size").unwrap_or(default_gib),
        "kind": text("rootVolumeType", "rootVolume.type"),
        "iops": number("rootVolumeIops", "rootVolume.iops"),
        "throughput": number("rootVolumeThroughput", "rootVolume.throughput"),
        "kms_key": text("rootVolumeEncryptionKey", "rootVolume.encryptionKey"),
    })
}
