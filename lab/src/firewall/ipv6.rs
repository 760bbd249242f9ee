//! The hub's table for IPv6. Every address is public, so only security groups and a subnet's gateway keep the outside away.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::net::Ipv6Addr;

use super::groups::{self, Family};
use super::name;
use crate::node::network;
use crate::world::{Gateway, Instance, World};

/// Neighbor discovery is not routed, and security groups do not see it.
const EXEMPT: &str =
    "    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept\n    ct state established,related accept\n";

/// Empty while no instance has an IPv6 address. An earlier table then names only links and addresses that are gone.
pub fn render(world: &World, cut: &BTreeSet<String>) -> String {
    let placed = world.instances.iter().filter(|instance| instance.placeable());
    let mut instances: Vec<(Ipv6Addr, &Instance)> = placed.filter_map(|instance| Some((instance.ipv6?, instance))).collect();
    if instances.is_empty() {
        return String::new();
    }
    instances.sort_by_key(|(address, _)| *address);
    let mut out = String::from("table ip6 lab\ndelete table ip6 lab\ntable ip6 lab {\n");
    groups::write_chains(&mut out, world, Family::Ipv6);
    let (mut lost, mut outward, mut inward) = (String::new(), String::new(), String::new());
    for (address, instance) in &instances {
        let neighbors = instances.iter().filter(|(_, other)| other.vpc == instance.vpc);
        let vpc = Vec::from_iter(neighbors.map(|(address, _)| address.to_string())).join(", ");
        write_instance(&mut out, world, instance, &vpc);
        let (id, link) = (name(&instance.id), network::link(&instance.id));
        let _ = writeln!(outward, "    iifname \"{link}\" jump out_{id}");
        let _ = writeln!(inward, "    ip6 daddr {address} jump in_{id}");
        if cut.contains(&instance.id) {
            let _ = writeln!(lost, "    iifname \"{link}\" drop\n    ip6 daddr {address} drop");
        }
    }
    let _ = write!(
        out,
        "  chain egress {{ type filter hook prerouting priority mangle;\n{lost}{EXEMPT}{outward}  }}\n\
        \x20 chain ingress {{ type filter hook postrouting priority 110;\n{lost}{EXEMPT}{inward}  }}\n}}\n"
    );
    out
}

/// `vpc` lists the addresses that need no gateway.
fn write_instance(out: &mut String, world: &World, instance: &Instance, vpc: &str) {
    let gateway = instance.ipv6_gateway;
    for (way, side, is_routed) in [("in", "saddr", gateway == Some(Gateway::Internet)), ("out", "daddr", gateway.is_some())] {
        let _ = writeln!(out, "  chain {way}_{} {{", name(&instance.id));
        if !is_routed {
            let _ = writeln!(out, "    ip6 {side} != {{ {vpc} }} drop");
        }
        groups::finish_chain(out, world, instance, way);
    }
}
