//! Security groups as nftables chains of one IP family.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::IpAddr;

use super::name;
use crate::world::{Instance, Rule, World};

#[derive(Clone, Copy, PartialEq)]
pub enum Family {
    Ipv4,
    Ipv6,
}

type Members<'a> = BTreeMap<&'a str, Vec<IpAddr>>;

impl Family {
    fn keyword(self) -> &'static str {
        match self {
            Self::Ipv4 => "ip",
            Self::Ipv6 => "ip6",
        }
    }

    /// The prefix length, if the text is a CIDR of this family.
    fn read_prefix(self, cidr: &str) -> Option<u8> {
        let (address, length) = cidr.split_once('/')?;
        let longest = match (self, address.parse().ok()?) {
            (Self::Ipv4, IpAddr::V4(_)) => 32,
            (Self::Ipv6, IpAddr::V6(_)) => 128,
            _ => return None,
        };
        length.parse().ok().filter(|length| *length <= longest)
    }
}

/// Two chains for each group. What none of a chain's rules accepts goes back to the caller.
pub fn write_chains(out: &mut String, world: &World, family: Family) {
    let members = list_members(world, family);
    for group in &world.groups {
        for (way, rules, side) in [("in", &group.ingress, "saddr"), ("out", &group.egress, "daddr")] {
            let _ = writeln!(out, "  chain {way}_{} {{", name(&group.id));
            let mut lines: Vec<String> = rules.iter().filter_map(|rule| render_rule(rule, family, side, &members)).collect();
            lines.sort_unstable();
            for line in lines {
                let _ = writeln!(out, "    {line}");
            }
            out.push_str("  }\n");
        }
    }
}

/// Ends an instance's chain: each of its groups may accept a packet, and the rest is dropped.
pub fn finish_chain(out: &mut String, world: &World, instance: &Instance, way: &str) {
    for group in instance.groups.iter().filter(|id| world.groups.iter().any(|group| group.id == **id)) {
        let _ = writeln!(out, "    jump {way}_{}", name(group));
    }
    out.push_str("    drop\n  }\n");
}

/// The addresses of each group's members. Load balancers have only IPv4.
fn list_members(world: &World, family: Family) -> Members<'_> {
    let mut members = Members::new();
    for instance in world.instances.iter().filter(|instance| instance.placeable()) {
        let address = match family {
            Family::Ipv4 => instance.private_ip.map(IpAddr::from),
            Family::Ipv6 => instance.ipv6.map(IpAddr::from),
        };
        for (group, address) in instance.groups.iter().filter_map(|group| Some((group, address?))) {
            members.entry(group).or_default().push(address);
        }
    }
    for balancer in world.balancers.iter().filter(|_| family == Family::Ipv4) {
        balancer.groups.iter().for_each(|group| members.entry(group).or_default().push(balancer.address.into()));
    }
    for addresses in members.values_mut() {
        addresses.sort_unstable();
    }
    members
}

/// `None` for a rule of the other family, and for one that nft would refuse: that would keep all others out of force.
fn render_rule(rule: &Rule, family: Family, side: &str, members: &Members<'_>) -> Option<String> {
    let keyword = family.keyword();
    let peer = match (&rule.cidr, &rule.group) {
        (Some(cidr), _) => match family.read_prefix(cidr)? {
            0 => String::new(),
            _ => format!("{keyword} {side} {cidr} "),
        },
        (None, Some(group)) => {
            let addresses = members.get(group.as_str())?;
            let list: Vec<String> = addresses.iter().map(ToString::to_string).collect();
            format!("{keyword} {side} {{ {} }} ", list.join(", "))
        }
        (None, None) => return None, // the lab has no prefix lists
    };
    Some(format!("{peer}{}accept", render_protocol(rule, family)?))
}

fn render_protocol(rule: &Rule, family: Family) -> Option<String> {
    let render_icmp = |keyword: &str, number: u8| match (rule.from, rule.to) {
        (Some(kind), Some(code)) if kind >= 0 && code >= 0 => format!("{keyword} type {kind} {keyword} code {code} "),
        (Some(kind), _) if kind >= 0 => format!("{keyword} type {kind} "),
        _ => format!("meta l4proto {number} "),
    };
    match (rule.protocol.as_str(), family) {
        ("-1", _) => Some(String::new()),
        ("icmp", Family::Ipv4) => Some(render_icmp("icmp", 1)),
        ("icmpv6", Family::Ipv6) => Some(render_icmp("icmpv6", 58)),
        (protocol @ ("tcp" | "udp"), _) => match (rule.from, rule.to) {
            (Some(from), Some(to)) if from > to => None,
            (Some(from), Some(to)) if from >= 0 && from == to => Some(format!("{protocol} dport {from} ")),
            (Some(from), Some(to)) if from >= 0 => Some(format!("{protocol} dport {from}-{to} ")),
            _ => Some(format!("meta l4proto {protocol} ")),
        },
        (protocol, _) => protocol.parse::<u8>().ok().map(|number| format!("meta l4proto {number} ")),
    }
}
