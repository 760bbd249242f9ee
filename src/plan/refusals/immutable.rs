//! Changes of a spec that a live cluster cannot follow.

use crate::cluster::serving::{ASKS, CA_FILE, VERIFIES};
use crate::cluster::{Cluster, Components};
use crate::desired::ResourceId;
use crate::desired::settings::LASTING;
use crate::plan::aws::zone;
use crate::plan::builder::Builder;
use crate::recorded::NodePhase;
use crate::suggestion::Suggest;

/// Refuses them one by one, with the old and the new value. Every field of the model is named here, so that a new one is decided on.
#[allow(clippy::too_many_lines, reason = "it names every field of the model")]
pub fn refuse_changes(builder: &mut Builder<'_>) {
    // What an unfinished creation has made cannot be changed either.
    let recorded = builder.input.recorded;
    let begun = (!recorded.resources.is_empty()).then_some(&recorded.model);
    let Some(previous) = builder.input.previous.or(begun) else { return };
    let has_nodes = builder.input.previous.is_some() || recorded.nodes.values().any(|node| node.phase >= NodePhase::Serving);
    let cluster = builder.input.cluster;
    let Cluster {
        name,
        kubernetes,
        platform: _,
        network,
        api,
        ssh: _,
        node_ports: _,
        groups,
        tags: _,
        packages: _,
        components,
        prevent_destroy,
        snapshots_kept: _,
        snapshots_kept_for: _,
        etcd_volume: _,
        schedule: _,
        features: _,
        addons: _,
        iam: _,
        registries: _,
        login: _,
        timeout_factor: _,
        runtime_sources: _,
        releases: _,
        hooks: _,
        extras: _,
        proxy: _,
        cilium: _,
        runner: _,
    } = previous;
    // It needs no action, so nothing else in the plan would show it.
    if *prevent_destroy && !cluster.prevent_destroy {
        builder.plan.warnings.push("prevent_destroy is turned off, so the cluster can then be deleted".into());
    }
    let crate::cluster::Network { cidr, pods, services, ipv6, cni, kube_proxy, ports: _, topology, existing, underlay } = network;
    let kind = |topology: &crate::cluster::Topology| match topology {
        crate::cluster::Topology::Public => "public",
        crate::cluster::Topology::Private { .. } => "private",
    };
    let text = ToString::to_string;
    // Which VPC a name stands for is compared where it is looked up.
    let whose = |existing: &Option<Box<crate::cluster::Existing>>| match existing {
        Some(theirs) if theirs.subnets.is_empty() => "its own subnets in one that exists".to_owned(),
        Some(_) => "one that exists".to_owned(),
        None => "its own".to_owned(),
    };
    // A zone can be added. Until that is applied it can be removed again, unless it is associated with the VPC.
    let is_bound =
        recorded.resources.contains_key(if cluster.has_zone() { &ResourceId::Records } else { &ResourceId::ZoneAssociation });
    let zone_before = if !previous.has_zone() && is_bound { &recorded.model.api.dns_zone } else { &api.dns_zone };
    // The same zone has a name and an id.
    let is_same = zone_before.is_empty() || zone::recorded(builder).is_some();
    let dns_zone = match &cluster.api.dns_zone {
        _ if is_same => zone_before.clone(),
        _ if !cluster.has_zone() => "nothing".into(),
        other => other.clone(),
    };
    let mtu = |mtu: Option<u32>| mtu.map_or_else(|| "nothing".to_owned(), |mtu| mtu.to_string());
    let ranges = |ipv6: Option<&crate::cluster::Ipv6Ranges>| match ipv6 {
        Some(ranges) => format!("{} and {}", ranges.pods, ranges.services),
        None => "nothing".to_owned(),
    };
    let fixed: [(&str, String, String); 13] = [
        ("the role that runs etcd", previous.etcd_role().as_str().into(), cluster.etcd_role().as_str().into()),
        ("network.mtu", mtu(underlay.mtu), mtu(cluster.network.underlay.mtu)),
        ("network.vpc", whose(existing), whose(&cluster.network.existing)),
        ("name", name.clone(), cluster.name.clone()),
        ("aws.region", previous.region().into(), cluster.region().into()),
        ("network.cidr", text(cidr), text(&cluster.network.cidr)),
        ("network.pods", text(pods), text(&cluster.network.pods)),
        ("network.services", text(services), text(&cluster.network.services)),
        ("network.ipv6", ranges(ipv6.as_deref()), ranges(cluster.network.ipv6.as_deref())),
        ("network.cni", cni.as_str().into(), cluster.network.cni.as_str().into()),
        ("network.kube_proxy", kube_proxy.to_string(), cluster.network.kube_proxy.to_string()),
        ("network.topology", kind(topology).into(), kind(&cluster.network.topology).into()),
        ("api.dns_zone", zone_before.clone(), dns_zone),
    ];
    for (field, was, is) in fixed {
        let in_nodes = ["network.pods", "network.services", "network.cni", "network.kube_proxy", "network.mtu"].contains(&field);
        if was != is && (has_nodes || !in_nodes) {
            builder.error_at(
                field,
                format!("{field} cannot be changed in a live cluster: {was} -> {is}"),
                "revert it, or create another cluster",
            );
        }
    }
    if has_nodes {
        refuse_settings(builder, components);
    }
    // The registered version is ahead of the applied one while an upgrade is under way.
    let under_way = builder
        .input
        .previous
        .map(|_| recorded.model.kubernetes)
        .filter(|registered| registered != kubernetes || recorded.is_upgrading());
    match under_way {
        // The new control plane gets the new version.
        Some(to)
            if to == cluster.kubernetes && crate::plan::limited::has_lost_control_plane(recorded, builder.input.observed) => {}
        Some(to) if to == cluster.kubernetes && builder.input.options.admits_workers => {}
        Some(to) if has_nodes => builder.error(
            format!("an upgrade of Kubernetes {kubernetes} -> {to} is in progress and must be finished first"),
            recorded.suggest_finishing_upgrade(),
        ),
        _ if has_nodes && *kubernetes > cluster.kubernetes => builder.error_at(
            "kubernetes",
            format!(
                "the spec has kubernetes {}, which is older than the cluster's {kubernetes}; `update` does no downgrade",
                cluster.kubernetes
            ),
            format!("write {kubernetes} there; this prints the current spec:  {}", Suggest::GetSpec.of(&cluster.name)),
        ),
        _ if has_nodes && *kubernetes != cluster.kubernetes => builder.error(
            format!("kubernetes {kubernetes} -> {} is an upgrade, which `update` does not do", cluster.kubernetes),
            format!(
                "`reconcile` applies such a file; or revert it to {kubernetes}; afterwards:  {}",
                Suggest::Upgrade.of(&cluster.name).option("--to", cluster.kubernetes)
            ),
        ),
        _ => {}
    }
    if kind(topology) == kind(&cluster.network.topology) {
        refuse_other_addresses(builder, previous);
    }
    for group in groups {
        if let Some(now) = cluster.group(&group.name)
            && now.role != group.role
        {
            builder.error(
                format!(
                    "instance group {}: the role cannot be changed: {} -> {}",
                    group.name,
                    group.role.as_str(),
                    now.role.as_str()
                ),
                "give the new group another name",
            );
        }
    }
}

/// `api.<name>` holds the public or the private addresses of all control-plane nodes.
fn refuse_other_addresses(builder: &mut Builder<'_>, previous: &Cluster) {
    let cluster = builder.input.cluster;
    if previous.has_public_control_plane() != cluster.has_public_control_plane() {
        return builder
            .error("`public` of the control plane cannot be changed", "revert it; api.load_balancer can make the API public");
    }
    for was in &previous.groups {
        if cluster.group(&was.name).is_some_and(|now| now.role == was.role && cluster.is_public(now) != previous.is_public(was)) {
            builder.error(format!("instance group {}: `public` cannot be changed", was.name), "give the new group another name");
        }
    }
}

/// Flags that no component of a live cluster may get otherwise, and why.
const FIXED: [(&str, &str, &str); 6] = [
    ("api_server", "encryption-provider-config", "API servers could not read the Secrets that are stored"),
    ("api_server", "etcd-prefix", "API servers would not find the stored objects"),
    ("api_server", "service-account-issuer", "all existing service-account tokens would be rejected"),
    ("controller_manager", "node-cidr-mask-size", "the pod CIDRs of old and new nodes would overlap"),
    ("controller_manager", "node-cidr-mask-size-ipv4", "the pod CIDRs of old and new nodes would overlap"),
    ("controller_manager", "node-cidr-mask-size-ipv6", "the pod CIDRs of old and new nodes would overlap"),
];

/// Settings of components that differ and cannot be told to machines that live, with what to do instead.
fn refuse_settings(builder: &mut Builder<'_>, was: &Components) {
    let is = &*builder.input.cluster.components;
    if is.without_node_cidrs != was.without_node_cidrs {
        builder.error("network.node_cidrs cannot be changed", "revert it");
    }
    if is.image_repository != was.image_repository {
        builder
            .error("packages.image_repository cannot be changed", "revert it, and give that registry a mirror in [[registries]]");
    }
    for (table, flag, why) in FIXED {
        let value = |of: &Components| {
            let component = if table == "api_server" { &of.api_server } else { &of.controller_manager };
            component.extra_args.get(flag).cloned().unwrap_or_else(|| "nothing".into())
        };
        let (was, is) = (value(was), value(is));
        if was != is {
            let what = format!("{table}.extra_args.{flag} cannot be changed in a live cluster: {was} -> {is}: {why}");
            builder.error_at(&format!("{table}.extra_args.{flag}"), what, "revert it, or create another cluster");
        }
    }
    for field in LASTING {
        let value = |of: &Components| of.kubelet.get(field).map_or_else(|| "nothing".into(), ToString::to_string);
        let (was, is) = (value(was), value(is));
        if was != is {
            let what = format!("kubelet.{field} cannot be changed on running machines: {was} -> {is}");
            let next = "revert it here, and set it in `kubelet` of instance groups: rolling-update then replaces their machines";
            builder.error_at(&format!("kubelet.{field}"), what, next);
        }
    }
    let verifies = |of: &Components| of.api_server.extra_args.get(VERIFIES).is_some_and(|file| file == CA_FILE);
    if verifies(is) && !verifies(was) && !was.asks_for_serving_certificates() {
        builder.error_at(
            &format!("api_server.extra_args.{VERIFIES}"),
            format!("with {VERIFIES} API servers would refuse the kubelets, which sign their own certificates"),
            format!("first apply {ASKS} = true in [kubelet] without it"),
        );
    }
}
