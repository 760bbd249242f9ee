//! Keeps the ports of `features.component_metrics` within a cluster of hosts. Those of etcd and kube-proxy have no authentication.

use std::fmt::Write as _;
use std::net::Ipv4Addr;

use ipnet::IpNet;
use serde_json::json;

use super::Fleet;
use super::steps::{List, MINUTE, Work, body};
use crate::desired::customization::digest_scrapers;

/// It comes before the settings that open the ports. The rules stay without the key, because the ports close after this step's turn.
pub(super) fn add_step(list: &mut List, fleet: &Fleet) -> Result<(), String> {
    if digest_scrapers(&fleet.cluster).is_none() {
        return Ok(());
    }
    // A pod's request to another host may be masqueraded.
    let staying =
        fleet.cluster.hosts().filter_map(|(_, host)| fleet.machines.values().find(|machine| machine.instance == host.name));
    let hosts =
        staying.filter_map(|machine| machine.private_address.parse::<Ipv4Addr>().ok()).map(|address| IpNet::V4(address.into()));
    let network = &fleet.cluster.network;
    let ipv6 = network.ipv6.iter().map(|ranges| IpNet::V6(ranges.pods));
    let values = json!({"ipv4": write_rules(hosts.chain([IpNet::V4(network.pods)])), "ipv6": write_rules(ipv6)});
    list.add("metrics-firewall", 2 * MINUTE, Work::Now(body("metrics-firewall", values)?));
    Ok(())
}

/// For `iptables-restore`, which replaces the chain at once. Pod networks and ufw accept packets early in `filter`, so it is in `mangle`.
fn write_rules(sources: impl Iterator<Item = IpNet>) -> String {
    let mut rules = String::from("*mangle\n:KUBE-METRICS-ACCESS - [0:0]\n-A KUBE-METRICS-ACCESS -i lo -j RETURN\n");
    for source in sources {
        let _ = writeln!(rules, "-A KUBE-METRICS-ACCESS -s {source} -j RETURN");
    }
    rules + "-A KUBE-METRICS-ACCESS -j DROP\nCOMMIT\n"
}
