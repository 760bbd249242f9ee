//! The spec of a kubeadm cluster. Each source is taken whole, and kubeadm's defaults are subtracted. The rest enters the spec or
//! gets a note, so a setting that nobody has thought of is not lost.

use std::collections::BTreeSet;

use super::groups::Member;
use super::notes::Notes;
use super::{KubeadmCluster, containerd, groups, hardening, hosts, objects, static_pods};
use crate::import::{Imported, Kind};
use crate::inspect::kubeadm::{CONTROLLER_MANAGER, items, text};
use crate::spec::Draft;

/// The field of the note that says that the API does not answer.
pub const SILENT_API: &str = "the API";

/// What the spec takes from whoever imports.
#[derive(Default)]
pub struct Options {
    /// Default: the name that kubeadm has.
    pub name: Option<String>,
    pub public_key: String,
    pub private_key: Option<String>,
    pub bundle: Option<String>,
}

/// For a cluster without refusals.
pub fn describe(cluster: &KubeadmCluster, options: &Options) -> Imported {
    let (mut draft, mut notes) = (Draft::default(), Notes::default());
    let own_name = || cluster.flag(CONTROLLER_MANAGER, "cluster-name").map(|name| name.to_ascii_lowercase().replace('_', "-"));
    let name = options.name.clone().or_else(own_name).unwrap_or_else(|| "kubernetes".into());
    draft.header = vec!["Imported from a running kubeadm cluster, for `kubewright adopt -f FILE`.".into()];
    draft.wraps = true;
    draft.set("schema", 1);
    draft.set("name", name.as_str());
    draft.set("kubernetes", cluster.version().map(|version| version.to_string()));
    draft.set("prevent_destroy", true);
    draft.set("ssh.public_key", options.public_key.as_str());
    draft.set("ssh.private_key", options.private_key.clone());
    note_silent_api(cluster, &mut notes);
    carry_network(cluster, &mut draft, &mut notes);

    let mut machines = Vec::from_iter(&cluster.machines);
    machines.sort_by_key(|machine| (!machine.read.is_control_plane(), &machine.name));
    let mut members = Vec::from_iter(machines.into_iter().map(|machine| Member::read(cluster, machine, &mut notes)));
    carry_api(cluster, &members, &mut draft, &mut notes);
    static_pods::carry_over(cluster, &mut members, &mut draft, &mut notes);
    groups::carry_over(cluster, members, &mut draft, &mut notes);
    objects::carry_over(cluster, &mut draft, &mut notes);
    draft.set("registries", containerd::list_registries(cluster, &mut notes));
    hosts::carry_over(cluster, options.bundle.as_deref(), &mut draft, &mut notes);
    hardening::turn_off(cluster, &name, &mut draft, &mut notes);
    Imported::check(&draft, notes.into_list())
}

fn note_silent_api(cluster: &KubeadmCluster, notes: &mut Notes) {
    if cluster.nodes.is_some() {
        return;
    }
    let text = "it does not answer, so the spec comes from the disks, without labels, taints and kubeadm's ConfigMaps; check \
        run_workloads, and that no host is missing; if certificates have expired, run `certs renew` after adopt";
    notes.add(Kind::Missing, "", SILENT_API, text);
    for (name, addresses) in cluster.list_unread() {
        let text = format!(
            "etcd's file has it at {}, where it cannot be read; unless it was deleted, import again and name it too",
            addresses.join(", ")
        );
        notes.add(Kind::Missing, "", &format!("Node {name}"), &text);
    }
}

fn carry_network(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    draft.set("network.cni", "none");
    draft.comment("network.cni", "the pod network stays yours");
    draft.set("network.services", cluster.service_range().map(|range| range.to_string()));
    draft.set("network.pods", cluster.pod_range().map_or_else(|| "10.244.0.0/16".into(), |range| range.to_string()));
    if cluster.pod_range().is_none() {
        draft.set("network.node_cidrs", false);
        let text = "kubeadm does not know the pods' range, so this is a placeholder; set it to your pod network's range before you adopt";
        notes.add(Kind::Differs, "", "network.pods", text);
    }
}

fn carry_api(cluster: &KubeadmCluster, members: &[Member<'_>], draft: &mut Draft, notes: &mut Notes) {
    let config = cluster.config_map("kubeadm-config");
    let planes = Vec::from_iter(members.iter().filter(|member| member.machine.read.is_control_plane()));
    let is_shared = |endpoint: &&str| {
        let (address, port) = endpoint.split_once(':').unwrap_or((endpoint, "6443"));
        let is_node = port == "6443" && planes.iter().any(|member| member.address == address);
        !is_node && !["", "localhost", "127.0.0.1"].contains(&address)
    };
    let servers = members.iter().flat_map(|member| [member.machine.read.fact("admin_server"), member.machine.read.server()]);
    let servers = servers.map(|url| url.trim_start_matches("https://").trim_end_matches('/'));
    let endpoint = [text(&config["controlPlaneEndpoint"])].into_iter().chain(servers).find(is_shared);
    draft.set("api.endpoint", endpoint);
    if endpoint.is_some() {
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
