//! InstanceGroup objects.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::machines::{self, Named};
use super::network::Layout;
use super::yaml::Node;
use super::{Import, Kind, Object, cluster, components};
use crate::cluster::{ImageAlias, Runtime};

const LONGEST_NAME: usize = 40;

/// The values of `image` and `ssh_user` for an image as kops names it. `None`: there is no alias for it.
pub fn image(name: &str) -> Option<(String, Option<&'static str>)> {
    if name.starts_with("ami-") {
        return Some((name.to_owned(), Some("ubuntu")));
    }
    let is_meant = |alias: &ImageAlias| {
        let (family, release) = alias.as_str().split_once('-').unwrap_or_default();
        let published = alias.name_pattern("amd64");
        let is_published = alias.is_rpm() && published.split('*').next().is_some_and(|start| name.contains(start));
        is_published || name.contains(alias.as_str()) || family == "ubuntu" && name.contains(family) && name.contains(release)
    };
    ImageAlias::ALL.into_iter().find(is_meant).map(|alias| (alias.as_str().to_owned(), None))
}

pub(super) fn carry_over<'a>(
    import: &mut Import,
    cluster: Object<'_>,
    objects: &[Object<'a>],
    layout: &Layout,
) -> Vec<Named<'a>> {
    let (mut groups, named): (Vec<Value>, Vec<Named<'a>>) =
        objects.iter().filter_map(|object| group(import, *object, layout)).unzip();
    let zone = layout.zones.first();
    let mut add_unless_there = |role: &str, machine_type: &str, why: &str| {
        if !groups.iter().any(|group| group.get("role").is_some_and(|has| has == role)) {
            import.differs(role, why);
            groups.push(json!({"name": role, "role": role, "count": 1, "zones": [zone], "machine_type": machine_type}));
        }
    };
    add_unless_there(
        "control-plane",
        "t3.medium",
        "the files hold no such group, so one was added; `kops get ig -o yaml` prints yours",
    );
    if layout.is_private {
        add_unless_there(
            "bastion",
            "t3.micro",
            "kubewright needs SSH to the machines, so a bastion was added; remove it if you have a VPN",
        );
    }
    runtime(import, cluster, &mut groups);
    import.draft.set("instance_group", groups);
    named
}

/// kops has one runtime for the cluster. A group whose image does not go with it keeps containerd.
fn runtime(import: &mut Import, cluster: Object<'_>, groups: &mut [Value]) {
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
        // Nothing is known of an AMI.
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

fn group<'a>(import: &mut Import, object: Object<'a>, layout: &Layout) -> Option<(Value, Named<'a>)> {
    let spec = object.spec;
    let (role, default_count, default_gib) = match spec.take("role", Node::text).unwrap_or_default().to_lowercase().as_str() {
        "master" | "controlplane" | "control-plane" => ("control-plane", 1, 64),
        "node" | "" => ("node", 2, 128),
        "bastion" if layout.is_private => ("bastion", 1, 32),
        _ => {
            import.note(Kind::Missing, object, "role", "this cluster can have no group of this role, so the group is left out");
            spec.mark();
            return None;
        }
    };
    let (image, ssh_user) =
        spec.take("image", Node::text).map_or(Some(("ubuntu-24.04".into(), None)), |name| image(&name)).unwrap_or_else(|| {
            import.note(
                Kind::Differs,
                object,
                "image",
                "there is no alias for it, so the group has Debian 13; an AMI id works too",
            );
            (ImageAlias::Debian13.as_str().into(), None)
        });
    if ssh_user.is_some() {
        import.note(Kind::Differs, object, "image", "the login user is taken to be ubuntu; correct ssh_user if it is not");
    }
    let (zones, subnets) = place(import, object, layout, role);
    let is_node = role != "bastion";
    let amount = |field| spec.take(field, |node| Some(node.json()).filter(|value| value.is_u64() || value.is_string()));
    let name = name(import, object);
    let keys = json!({
        "name": name,
        "role": role,
        "count": count(import, object, default_count, role),
        "zones": zones,
        "subnets": subnets,
        "machine_type": machine_type(object),
        "image": image,
        "ssh_user": ssh_user,
        "volume": {
            "size_gib": spec.take("rootVolumeSize", Node::number).unwrap_or(default_gib),
            "kind": spec.take("rootVolumeType", Node::text),
            "iops": spec.take("rootVolumeIops", Node::number),
            "throughput": spec.take("rootVolumeThroughput", Node::number),
            "kms_key": spec.take("rootVolumeEncryptionKey", Node::text),
        },
        "labels": spec.take("nodeLabels", Node::pairs).filter(|_| is_node),
        "taints": spec.take("taints", Node::texts).filter(|_| is_node),
        "tags": cluster::tags(spec),
        "security_groups": spec.take("additionalSecurityGroups", Node::texts),
        "instance_profile": spec.take("iam.profile", |arn| arn.text()?.rsplit('/').next().map(str::to_owned)),
        "metadata_hop_limit": spec.take("instanceMetadata.httpPutResponseHopLimit", Node::number).filter(|limit| *limit > 1),
        "rolling_update": (role == "node").then(|| json!({
            "max_surge": amount("rollingUpdate.maxSurge"),
            "max_unavailable": amount("rollingUpdate.maxUnavailable"),
        })),
        "kubelet": is_node.then(|| components::kubelet(spec)),
        "extra_packages": is_node.then(|| spec.take("packages", Node::texts)),
        "sysctls": is_node.then(|| machines::sysctls(spec)),
    });
    Some((keys, Named { object, name, role }))
}

fn name(import: &mut Import, object: Object<'_>) -> String {
    let node = object.root.get("metadata.name");
    let given = node.and_then(Node::text).unwrap_or_default();
    let plain = given
        .to_lowercase()
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() { c } else { '-' })
        .take(LONGEST_NAME)
        .collect::<String>();
    let name = plain.trim_matches('-').to_owned();
    if let Some(node) = node.filter(|_| name != given) {
        import.note_at(Kind::Differs, object.file, node.line, "metadata.name", &format!("the group is named {name}"));
    }
    name
}

fn count(import: &mut Import, object: Object<'_>, default: u64, role: &str) -> u64 {
    let (least, most) = (object.spec.take("minSize", Node::number), object.spec.take("maxSize", Node::number));
    let count = least.or(most).unwrap_or(default);
    if count == 0 && role == "control-plane" {
        import.note(Kind::Differs, object, "minSize", "the group has 1 machine; `kubewright stop` parks a cluster");
        return 1;
    }
    count
}

/// The first one.
fn machine_type(object: Object<'_>) -> String {
    let mixed = || object.spec.get("mixedInstancesPolicy.instances")?.texts()?.into_iter().next();
    let given = object.spec.take("machineType", Node::text).or_else(mixed).unwrap_or_else(|| "t3.medium".into());
    given.split(',').next().unwrap_or_default().to_owned()
}

/// Its zones and its subnets, where they are not the cluster's.
fn place(import: &mut Import, object: Object<'_>, layout: &Layout, role: &str) -> (Vec<String>, Vec<String>) {
    let known = |names: Vec<String>| names.iter().map(|name| layout.subnets.get(name)).collect::<Option<Vec<_>>>();
    let subnets = object.spec.take("subnets", |node| known(node.texts()?)).unwrap_or_default();
    let mut zones: BTreeSet<String> = subnets.iter().map(|subnet| subnet.zone.clone()).collect();
    zones.extend(object.spec.take("zones", Node::texts).unwrap_or_default());
    let is_elsewhere = role != "bastion" && subnets.iter().any(|subnet| subnet.is_private != layout.is_private);
    if is_elsewhere {
        import.note(Kind::Missing, object, "subnets", "groups are all public or all private; this one becomes private");
    }
    let ids: Vec<String> = subnets.iter().filter_map(|subnet| subnet.id.clone()).collect();
    let has_own =
        role != "bastion" && !is_elsewhere && !layout.shared.is_empty() && ids.iter().any(|id| !layout.shared.contains(id));
    (if zones.len() == layout.zones.len() { vec![] } else { zones.into_iter().collect() }, if has_own { ids } else { vec![] })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_published_name_of_every_alias_is_known() {
        for alias in ImageAlias::ALL {
            let name = format!("{}/{}", alias.owner(), alias.name_pattern("arm64").replace('*', "6.20261001"));
            assert_eq!(image(&name), Some((alias.as_str().into(), None)), "{name}");
        }
    }
}
