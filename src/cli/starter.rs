//! A first spec, from the flags of `create cluster` and from what was found in the account and on this machine.

use ipnet::Ipv4Net;
use serde_json::{Map, Value, json};

use crate::cli::args::{SpecFlags, Visibility};
use crate::cli::ssh_key::Key;
use crate::cluster::Runtime;
use crate::kops;
use crate::observed::AccountPlan;
use crate::spec::Draft;

/// What the flags leave open.
#[derive(Clone)]
pub struct Found {
    pub zones: Vec<String>,
    pub dns_zone: Option<String>,
    pub access: Vec<String>,
    /// The range of an existing VPC, and a free part of it for new subnets.
    pub vpc: Option<(Ipv4Net, Option<Ipv4Net>)>,
    pub key: Key,
    pub state_is_bucket: bool,
    pub account_plan: AccountPlan,
    /// `None`: the default of a spec.
    pub runtime: Option<Runtime>,
}

/// Refuses flags that have no meaning here, before anything is looked up.
pub fn check(flags: &SpecFlags) -> Result<(), String> {
    super::production::check(flags)?;
    let is_private = flags.topology == Some(Visibility::Private);
    if flags.associate_public_ip == Some(is_private) {
        return Err(
            "--associate-public-ip follows from --topology: only a public cluster's machines have public addresses".into()
        );
    }
    if flags.bastion == Some(true) && !is_private {
        return Err("--bastion needs --topology private".into());
    }
    if flags.bastion == Some(true) && flags.tunnel {
        return Err("--bastion and --tunnel exclude each other".into());
    }
    let is_region = |zone: &&String| zone.ends_with(|c: char| c.is_ascii_digit());
    if let Some(region) = flags.zones.iter().chain(&flags.control_plane_zones).find(is_region) {
        return Err(format!("{region} is a region; name a zone of it, such as {region}a"));
    }
    let key = Key::of("");
    let nothing = Found {
        zones: vec![],
        dns_zone: None,
        access: vec![],
        vpc: None,
        key,
        state_is_bucket: false,
        account_plan: AccountPlan::Unknown,
        runtime: None,
    };
    draft("", flags, nothing).map(drop)
}

pub fn draft(name: &str, flags: &SpecFlags, found: Found) -> Result<Draft, String> {
    let is_private = flags.topology == Some(Visibility::Private);
    let mut draft = Draft::default();
    draft.header = vec![
        "Written by `kubewright create cluster`. From now on, this file describes the cluster.".into(),
        format!("After an edit:  kubewright update -f {name}.toml"),
    ];
    draft.set("schema", 1);
    draft.set("name", name);
    let version = kops::version(flags.kubernetes_version.as_deref()).ok_or_else(|| {
        let minors = crate::cluster::KubernetesVersion::SUPPORTED_MINORS;
        format!("--kubernetes-version takes a release of 1.{} to 1.{}", minors.start(), minors.end())
    })?;
    draft.set("kubernetes", version.to_string());
    draft.set("tags", tags(&flags.cloud_labels)?);
    let mut zones = found.zones.clone();
    zones.extend(flags.control_plane_zones.iter().filter(|zone| !found.zones.contains(zone)).cloned());
    draft.set("aws.region", zones.first().map(|zone| region(zone)));
    draft.set("aws.zones", zones.clone());
    network(&mut draft, flags, &found)?;
    draft.set("api.dns_zone", found.dns_zone);
    let load_balancer = flags.api_loadbalancer_type.as_deref().map(str::to_lowercase);
    draft.set("api.load_balancer", load_balancer.or(is_private.then(|| "public".into())));
    draft.set("api.access", found.access.clone());
    draft.comment("api.access", "who may reach the API");
    draft.set("ssh.public_key", found.key.public);
    draft.set("ssh.private_key", found.key.private);
    draft.set("ssh.access", if flags.ssh_access.is_empty() { found.access } else { flags.ssh_access.clone() });
    draft.comment("ssh.access", "who may reach SSH; kubewright needs it");
    kops::always_on(&mut draft, found.state_is_bucket);
    if let Some(store) = &flags.discovery_store {
        // A kops cluster of this name has its documents at STORE/NAME.
        draft.set("iam.issuer", format!("{}/kubewright/{name}", store.trim_end_matches('/')));
        draft.set("features.pod_roles", true);
    }

    let own = |of_group: &[String]| if of_group.len() == zones.len() { vec![] } else { of_group.to_vec() };
    let mut groups = vec![];
    let planes = flags.control_plane_count.map_or(flags.control_plane_zones.len().max(1), |count| count as usize);
    let nodes = flags.node_count.map_or(found.zones.len(), |count| count as usize);
    let SpecFlags { control_plane_size, control_plane_image, control_plane_volume_size, control_plane_security_groups, .. } =
        flags;
    let of_planes = (control_plane_size, control_plane_image, control_plane_volume_size, control_plane_security_groups);
    let of_nodes = (&flags.node_size, &flags.node_image, &flags.node_volume_size, &flags.node_security_groups);
    for (name, role, count, zones, (size, image, gib, security_groups)) in [
        ("control-plane", "control-plane", planes, own(&flags.control_plane_zones), of_planes),
        ("nodes", "node", nodes, own(&found.zones), of_nodes),
    ] {
        let unknown = |name| format!("there is no alias for the image {name}; name an AMI id of Debian or Ubuntu, or debian-13");
        let image = image.as_deref().or(flags.image.as_deref()).or(flags.tunnel.then_some("ubuntu-24.04"));
        let image = image.map(|name| kops::image(name).ok_or_else(|| unknown(name)));
        let (image, user) = image.transpose()?.unzip();
        let size = size.as_deref().unwrap_or(found.account_plan.machine_type());
        let scales = role == "node" && size.contains(',');
        groups.push(json!({
            "name": name, "role": role, "zones": zones,
            "count": (!scales).then_some(count), "machine_type": (!scales).then_some(size),
            "scale": scales.then(|| json!({"min": count, "max": count})),
            "machine_types": scales.then(|| Vec::from_iter(size.split(','))),
            "image": image, "ssh_user": user.flatten(), "volume": {"size_gib": gib}, "security_groups": security_groups,
            "runtime": found.runtime,
        }));
    }
    if flags.tunnel {
        kops::add_tunnel(&mut draft);
        draft.set("ssh.access", flags.ssh_access.clone());
    } else if is_private && flags.bastion != Some(false) {
        groups.push(kops::build_bastion(zones.first().map(String::as_str)));
    }
    draft.set("instance_group", groups);
    Ok(draft)
}

/// Whether a hosted zone is looked for.
pub fn may_have_zone(name: &str) -> bool {
    name.contains('.') && !name.ends_with(".k8s.local")
}

/// The zone without its letter.
pub fn region(zone: &str) -> &str {
    zone.trim_end_matches(|c: char| c.is_ascii_lowercase())
}

fn network(draft: &mut Draft, flags: &SpecFlags, found: &Found) -> Result<(), String> {
    let cni = match flags.networking.as_deref().unwrap_or("cilium") {
        "cni" => "none",
        "flannel-vxlan" => "flannel",
        known @ ("cilium" | "calico" | "flannel") => known,
        other => {
            return Err(format!(
                "--networking {other} is not supported; use cilium, calico or flannel, or cni to install your own"
            ));
        }
    };
    draft.set("network.cni", cni);
    draft.set("network.topology", (flags.topology == Some(Visibility::Private)).then_some("private"));
    draft.set("network.vpc", flags.network_id.as_deref());
    draft.set("network.subnets", flags.subnets.clone());
    draft.set("network.utility_subnets", flags.utility_subnets.clone());
    match flags.network_id {
        None => draft.set("network.cidr", flags.network_cidr.as_deref()),
        Some(_) if flags.subnets.is_empty() => draft.set("network.cidr", found.vpc.and_then(|(_, free)| Some(free?.to_string()))),
        Some(_) => {}
    }
    let vpc = found.vpc.map(|(range, _)| range).or_else(|| flags.network_cidr.as_ref()?.parse().ok());
    for (key, default, of_kops) in
        [("network.pods", "192.168.0.0/16", "100.96.0.0/11"), ("network.services", "10.96.0.0/12", "100.64.0.0/13")]
    {
        let overlaps =
            vpc.zip(default.parse::<Ipv4Net>().ok()).is_some_and(|(vpc, own)| vpc.contains(&own) || own.contains(&vpc));
        draft.set(key, overlaps.then_some(of_kops));
    }
    Ok(())
}

fn tags(labels: &[String]) -> Result<Map<String, Value>, String> {
    let tag = |label: &String| {
        let (key, value) = label.split_once('=').ok_or("--cloud-labels takes KEY=VALUE, separated by commas")?;
        Ok((key.trim().to_owned(), value.trim_matches('"').into()))
    };
    labels.iter().map(tag).collect()
}
