//! The ranges, the interface and the API's endpoint.

use std::collections::BTreeSet;

use super::KubeadmCluster;
use super::groups::Member;
use super::notes::Notes;
use crate::address::UrlParts;
use crate::cluster::ranges::{free_range, overlap};
use crate::import::Kind;
use crate::inspect::kubeadm::{KubeadmHost, MANIFESTS, items, text};
use crate::spec::Draft;

pub(super) fn carry_ranges(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    draft.set("network.cni", "none");
    draft.comment("network.cni", "the pod network stays yours");
    draft.set("network.services", cluster.service_range().map(|range| range.to_string()));
    let taken = Vec::from_iter(cluster.list_host_networks().into_iter().chain(cluster.service_range()));
    let usual = "10.244.0.0/16".parse().ok().filter(|usual| !taken.iter().any(|range| overlap(*range, *usual)));
    draft.set("network.pods", cluster.pod_range().or(usual).or_else(|| free_range(&taken, 16)).map(|range| range.to_string()));
    if cluster.pod_range().is_none() {
        draft.set("network.node_cidrs", false);
        let text = "kubeadm does not know the pods' range, so this is a placeholder; set it to your pod network's range before you adopt";
        notes.add(Kind::Differs, "", "network.pods", text);
    }
}

pub(super) fn carry_api(cluster: &KubeadmCluster, members: &[Member<'_>], draft: &mut Draft, notes: &mut Notes) {
    let config = cluster.config_map("kubeadm-config");
    let planes = Vec::from_iter(members.iter().filter(|member| member.machine.read.is_control_plane()));
    let is_shared = |endpoint: &&str| {
        let (address, port) = endpoint.split_once(':').unwrap_or((endpoint, "6443"));
        let is_node = port == "6443" && planes.iter().any(|member| member.address == address);
        !is_node && !["", "localhost", "127.0.0.1"].contains(&address)
    };
    let servers = members.iter().flat_map(|member| [member.machine.read.fact("admin_server"), member.machine.read.server()]);
    let servers = servers.map(|url| UrlParts::strip_scheme("https", url).trim_end_matches('/'));
    let endpoint = [text(&config["controlPlaneEndpoint"])].into_iter().chain(servers).find(is_shared);
    draft.set("api.endpoint", endpoint);
    if endpoint.is_some_and(|endpoint| planes.iter().all(|member| is_on_loopback(&member.machine.read, endpoint))) {
        draft.set("api.loopback", true);
        let text = "each control-plane node has it on its loopback interface, and new ones get it; the routes to it stay yours";
        notes.add(Kind::Differs, "", "api.endpoint", text);
    } else if endpoint.is_some() {
        notes.add(
            Kind::Differs,
            "",
            "api.endpoint",
            "its load balancer or DNS name stays yours; add new control-plane nodes to it yourself",
        );
    }

    let mut sans =
        BTreeSet::from_iter(items(&config["apiServer"]["certSANs"]).iter().map(|name| text(name).to_ascii_lowercase()));
    for member in planes {
        sans.extend(
            member.machine.read.sans().into_iter().filter(|name| *name != member.machine.name && *name != member.address),
        );
    }
    let service = cluster.service_range().and_then(|range| range.hosts().next()).map(|address| address.to_string());
    let automatic = ["kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"];
    for name in automatic.into_iter().chain(service.as_deref()).chain(endpoint.and_then(|endpoint| endpoint.split(':').next())) {
        sans.remove(name);
    }
    draft.set("api.sans", Vec::from_iter(sans));
}

/// kube-vip in BGP mode keeps its address there too, and has to stay its only owner.
fn is_on_loopback(host: &KubeadmHost, endpoint: &str) -> bool {
    let has_kube_vip = host.files_below(MANIFESTS).any(|(_, manifest)| manifest.contains("kube-vip"));
    !has_kube_vip && host.find_link(endpoint.trim_end_matches(":6443")).is_some_and(|(interface, _)| interface == "lo")
}

/// New hosts need it if the Nodes use another interface than that of the default route, such as a VPN's.
pub(super) fn carry_interface(members: &[Member<'_>], draft: &mut Draft, notes: &mut Notes) {
    let hosts = || members.iter().map(|member| &member.machine.read);
    let interfaces = Vec::from_iter(members.iter().map(|member| Some(member.machine.read.find_link(&member.address)?.0)));
    if hosts().zip(&interfaces).all(|(host, interface)| interface.is_none() || *interface == host.default_route("dev")) {
        return;
    }
    let [Some(interface)] = Vec::from_iter(BTreeSet::from_iter(interfaces))[..] else {
        let text = "the Nodes do not use the default route, and their interfaces differ; give each new host its private_address";
        return notes.add(Kind::Differs, "", "network.interface", text);
    };
    draft.set("network.interface", interface);
    let unit = match interface {
        _ if interface.starts_with("tailscale") => "tailscaled.service".into(),
        _ if interface.starts_with("zt") => "zerotier-one.service".into(),
        _ => format!("wg-quick@{interface}.service"),
    };
    match hosts().all(|host| host.fact("vpn_units").split_whitespace().any(|word| word == unit)) {
        true => draft.set("network.after", vec![unit]),
        false => notes.add(
            Kind::Differs,
            "",
            "network.after",
            &format!("name the unit that creates {interface} here, if there is one"),
        ),
    }
}
