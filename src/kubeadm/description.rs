//! The spec of a kubeadm cluster. Each source is taken whole, and kubeadm's defaults are subtracted. The rest enters the spec or
//! gets a note, so a setting that nobody has thought of is not lost.

use super::groups::Member;
use super::notes::Notes;
use super::{KubeadmCluster, containerd, groups, hardening, hosts, network, objects, static_pods};
use crate::import::{Imported, Kind};
use crate::inspect::kubeadm::CONTROLLER_MANAGER;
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
    network::carry_ranges(cluster, &mut draft, &mut notes);

    let mut machines = Vec::from_iter(&cluster.machines);
    machines.sort_by_key(|machine| (!machine.read.is_control_plane(), &machine.name));
    let mut members = Vec::from_iter(machines.into_iter().map(|machine| Member::read(cluster, machine, &mut notes)));
    network::carry_interface(&members, &mut draft, &mut notes);
    network::carry_api(cluster, &members, &mut draft, &mut notes);
    static_pods::carry_over(cluster, &mut members, &mut draft, &mut notes);
    groups::carry_over(cluster, members, &mut draft, &mut notes);
    objects::carry_over(cluster, &mut draft, &mut notes);
    draft.set("registries", containerd::list_registries(cluster, &mut notes));
    hosts::carry_over(cluster, options.bundle.as_deref(), &mut draft, &mut notes);
    for (subject, text) in super::list_limits(cluster, cluster.pod_range()) {
        notes.add(Kind::Differs, "", subject, &text);
    }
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
