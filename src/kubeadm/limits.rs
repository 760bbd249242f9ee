//! What a cluster cannot do after its adoption.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;

use super::KubeadmCluster;
use crate::cluster::ranges::overlap;
use crate::inspect::kubeadm::{CONTROLLER_MANAGER, items, text};

/// Each with its subject. `pods` is the spec's range, which kubeadm may not know.
pub fn list_limits(cluster: &KubeadmCluster, pods: Option<Ipv4Net>) -> Vec<(&'static str, String)> {
    let mut limits = vec![];
    let networks = cluster.list_host_networks();
    for (key, range) in [("network.pods", pods), ("network.services", cluster.service_range())] {
        let overlapping = range.and_then(|range| Some((range, networks.iter().find(|network| overlap(**network, range))?)));
        limits.extend(overlapping.map(|(range, network)| {
            (key, format!("{range} overlaps the hosts' network {network}, so kubewright cannot add a host of that network"))
        }));
    }
    if count_pod_cidrs(cluster).is_some_and(|room| room <= cluster.machines.len()) {
        limits.push(("network.pods", "it has no pod CIDR left for another Node, so the cluster cannot grow".into()));
    }
    let mut variables = cluster.control_planes().flat_map(|machine| items(&machine.read.container(CONTROLLER_MANAGER)["env"]));
    if variables.any(|variable| text(&variable["name"]).eq_ignore_ascii_case("https_proxy")) {
        let text = "the control plane has one; add a new host's address to each NO_PROXY of the spec first, and give it [proxy]";
        limits.push(("proxy", text.into()));
    }
    if cluster.control_planes().any(|machine| machine.read.fact("etcd_v2_keys") == "yes") {
        limits
            .push(("etcd", "its v2 store has keys, which stop the upgrade to 1.34; docs/adopt.md says how to drop them".into()));
    }
    limits
}

fn count_pod_cidrs(cluster: &KubeadmCluster) -> Option<usize> {
    let mask = ["node-cidr-mask-size", "node-cidr-mask-size-ipv4"].iter().find_map(|flag| cluster.flag(CONTROLLER_MANAGER, flag));
    let mask: u8 = mask.map_or(Ok(24), |mask| mask.parse()).ok()?;
    cluster.flag(CONTROLLER_MANAGER, "allocate-node-cidrs").filter(|allocates| allocates == "true")?;
    1_usize.checked_shl(mask.saturating_sub(cluster.pod_range()?.prefix_len()).into())
}

impl KubeadmCluster {
    /// Those of the private addresses and of the default routes.
    pub(super) fn list_host_networks(&self) -> BTreeSet<Ipv4Net> {
        let mut networks = BTreeSet::new();
        for machine in &self.machines {
            let private = self.private_address(machine);
            let addresses = [private.as_deref(), machine.read.default_route("src")];
            networks.extend(addresses.into_iter().filter_map(|address| Some(machine.read.find_link(address?)?.1)));
        }
        networks
    }
}
