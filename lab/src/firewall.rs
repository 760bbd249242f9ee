//! Security groups and the bounds of VPCs as nftables rules of the hub, where every packet of every node passes.
//!
//! The rules stand outside of the machines, as at AWS: root on a node cannot undo them. What an instance sends
//! is judged before public addresses are translated, what it gets afterwards, so that a peer is seen with the
//! address that AWS would see.

mod groups;
mod ipv6;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::net::Ipv4Addr;
use std::sync::Mutex;

use anyhow::{Context, Result};

use crate::hub;
use crate::node::{lock, network};
use crate::run;
use crate::vpn;
use crate::world::World;
use groups::Family;

/// The ruleset that is in force.
#[derive(Default)]
pub struct Firewall {
    last: Mutex<String>,
    /// Instances whose cable is out.
    cut: Mutex<BTreeSet<String>>,
}

impl Firewall {
    /// Puts the world's rules in force, in one transaction, when they differ from the last ones.
    pub fn apply(&self, world: &World) -> Result<bool> {
        let ruleset = render(world, &lock(&self.cut));
        let mut last = lock(&self.last);
        if *last == ruleset {
            return Ok(false);
        }
        run::with_input("nft", &["-f", "-"], &ruleset).context("loading the security groups")?;
        *last = ruleset;
        Ok(true)
    }

    /// Pulls an instance's cable, or plugs it in again: its packets are lost without a word.
    pub fn set_cut(&self, instance: &str, cut: bool) {
        let mut all = lock(&self.cut);
        if cut {
            all.insert(instance.to_owned())
        } else {
            all.remove(instance)
        };
    }

    pub fn is_cut(&self, instance: &str) -> bool {
        lock(&self.cut).contains(instance)
    }

    pub fn reconnect_all(&self) {
        lock(&self.cut).clear();
    }
}

/// The whole ruleset; the same world always gives the same text.
pub fn render(world: &World, cut: &BTreeSet<String>) -> String {
    let mut out = String::from("table ip lab\ndelete table ip lab\ntable ip lab {\n");
    networks(&mut out, world);
    groups::write_chains(&mut out, world, Family::Ipv4);
    let mut instances: Vec<_> = world.instances.iter().filter(|instance| instance.placeable()).collect();
    instances.sort_by(|one, other| one.id.cmp(&other.id));
    let (mut inward, mut outward, mut public) = (Vec::new(), Vec::new(), Vec::new());
    for instance in instances {
        let (id, Some(address)) = (name(&instance.id), instance.private_ip) else { continue };
        for way in ["in", "out"] {
            let _ = writeln!(out, "  chain {way}_{id} {{");
            if let ("in", Some(vpc)) = (way, &instance.vpc) {
                // a private address means nothing to whoever is outside; by its public one a machine is reached from anywhere
                let _ = writeln!(out, "    ct original ip daddr != {} ip saddr != @{} drop", hub::PUBLIC, name(vpc));
            }
            groups::finish_chain(&mut out, world, instance, way);
        }
        inward.push(format!("{address} : jump in_{id}"));
        outward.push(format!("\"{}\" : jump out_{id}", network::link(&instance.id)));
        public.extend(instance.public_ip.map(|public| (public, address)));
    }
    translation(&mut out, &public);
    base(&mut out, &inward, &outward);
    cables(&mut out, world, cut);
    out.push_str("}\n");
    out + &ipv6::render(world, cut)
}

/// Who is inside of each VPC: its machines, and whoever is on the VPN.
fn networks(out: &mut String, world: &World) {
    let mut inside: BTreeMap<&str, Vec<Ipv4Addr>> = BTreeMap::new();
    for instance in world.instances.iter().filter(|instance| instance.placeable()) {
        if let Some(vpc) = &instance.vpc {
            inside.entry(vpc).or_default().extend(instance.private_ip);
        }
    }
    for balancer in &world.balancers {
        inside.entry(&balancer.vpc).or_default().push(balancer.address);
    }
    for (vpc, mut addresses) in inside {
        addresses.sort_unstable();
        let list: String = addresses.iter().map(|address| format!(", {address}")).collect();
        let _ = writeln!(out, "  set {} {{ type ipv4_addr; elements = {{ {}{list} }}; }}", name(vpc), vpn::ADDRESS);
    }
}

/// Before and after everything else, so that open connections are lost as well.
fn cables(out: &mut String, world: &World, cut: &BTreeSet<String>) {
    let (mut from, mut to) = (String::new(), String::new());
    for instance in world.instances.iter().filter(|instance| cut.contains(&instance.id)) {
        let _ = writeln!(from, "    iifname \"{}\" drop", network::link(&instance.id));
        if let Some(address) = instance.private_ip {
            let _ = writeln!(to, "    ip daddr {address} drop");
        }
    }
    let _ = write!(
        out,
        "  chain cut_from {{ type filter hook prerouting priority raw;\n{from}  }}\n\
        \x20 chain cut_to {{ type filter hook postrouting priority 300;\n{to}  }}\n"
    );
}

/// Public addresses, one to one, as an internet gateway does it.
fn translation(out: &mut String, public: &[(Ipv4Addr, Ipv4Addr)]) {
    let pairs = |turn: fn(&(Ipv4Addr, Ipv4Addr)) -> (Ipv4Addr, Ipv4Addr)| -> String {
        let list: Vec<String> = public.iter().map(turn).map(|(from, to)| format!("{from} : {to}")).collect();
        if list.is_empty() { String::new() } else { format!(" elements = {{ {} }};", list.join(", ")) }
    };
    let _ = write!(
        out,
        "  map private_of {{ type ipv4_addr : ipv4_addr;{} }}\n  map public_of {{ type ipv4_addr : ipv4_addr;{} }}\n",
        pairs(|pair| *pair),
        pairs(|(public, private)| (*private, *public)),
    );
    let _ = write!(
        out,
        "  chain arriving {{ type nat hook prerouting priority dstnat; dnat to ip daddr map @private_of; }}\n\
        \x20 chain from_the_operator {{ type nat hook output priority -100; dnat to ip daddr map @private_of; }}\n\
        \x20 chain leaving {{ type nat hook postrouting priority srcnat;\n\
        \x20   ct original ip daddr {} snat to ip saddr map @public_of;\n  }}\n",
        hub::PUBLIC
    );
}

/// The two places where packets are judged; answers to what was let through are let through.
fn base(out: &mut String, inward: &[String], outward: &[String]) {
    let map = |key: &str, entries: &[String]| match entries {
        [] => String::new(),
        entries => format!("    {key} vmap {{ {} }}\n", entries.join(", ")),
    };
    let _ = write!(
        out,
        "  chain egress {{ type filter hook prerouting priority mangle;\n\
        \x20   ct state established,related accept\n\
        \x20   ip daddr {dns} meta l4proto {{ tcp, udp }} th dport 53 accept\n{}  }}\n\
        \x20 chain ingress {{ type filter hook postrouting priority 110;\n\
        \x20   oifname \"lo\" ip daddr {{ {nobody} }} drop\n\
        \x20   ct state established,related accept\n{}  }}\n",
        map("iifname", outward),
        map("ip daddr", inward),
        dns = hub::DNS,
        nobody = hub::PRIVATE.iter().chain([&hub::PUBLIC]).copied().collect::<Vec<_>>().join(", "),
    );
}

fn name(id: &str) -> String {
    id.replace('-', "_")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{Gateway, Group, Instance, Rule};

    fn rule(protocol: &str, from: i32, to: i32, cidr: Option<&str>, group: Option<&str>) -> Rule {
        Rule {
            protocol: protocol.into(),
            from: Some(from),
            to: Some(to),
            cidr: cidr.map(Into::into),
            group: group.map(Into::into),
        }
    }

    fn world() -> World {
        let instance = |id: &str, vpc: &str, ip: &str, public: Option<&str>| Instance {
            id: id.into(),
            account: String::new(),
            region: String::new(),
            state: "running".into(),
            name: String::new(),
            private_ip: ip.parse().ok(),
            public_ip: public.and_then(|ip| ip.parse().ok()),
            mac: None,
            vpc: Some(vpc.into()),
            subnet: None,
            subnet_cidr: Some("10.20.0.0/20".into()),
            ipv6: None,
            ipv6_gateway: None,
            groups: vec!["sg-1".into()],
            public_key: None,
            user_data: None,
            login_user: String::new(),
            image: String::new(),
            disk: None,
        };
        World {
            balancers: Default::default(),
            images: Vec::new(),
            instances: vec![
                instance("i-b", "vpc-1", "10.20.0.5", None),
                instance("i-a", "vpc-1", "10.20.0.4", Some("198.18.1.10")),
                instance("i-c", "vpc-2", "10.30.0.4", None),
            ],
            groups: vec![Group {
                id: "sg-1".into(),
                ingress: vec![
                    rule("tcp", 22, 22, Some("203.0.113.0/24"), None),
                    rule("tcp", 2379, 2380, None, Some("sg-1")),
                    rule("4", -1, -1, None, Some("sg-1")),
                    rule("udp", 9000, 9100, None, Some("sg-1")),
                    rule("icmp", -1, -1, None, Some("sg-1")),
                    rule("-1", -1, -1, None, Some("sg-1")),
                    rule("icmp", 8, -1, Some("0.0.0.0/0"), None),
                    rule("tcp", 80, 80, None, Some("sg-empty")),
                    rule("tcp", 81, 81, Some("10.0.0.0/33"), None),
                    rule("tcp", 82, 80, Some("10.0.0.0/8"), None),
                    rule("bogus", -1, -1, Some("10.0.0.0/8"), None),
                ],
                egress: vec![rule("-1", -1, -1, Some("0.0.0.0/0"), None)],
            }],
            zones: vec![],
        }
    }

    #[test]
    fn rules_of_every_kind() {
        let text = render(&world(), &BTreeSet::from(["i-b".to_owned()]));
        for line in [
            "    ip saddr 203.0.113.0/24 tcp dport 22 accept\n",
            "    ip saddr { 10.20.0.4, 10.20.0.5, 10.30.0.4 } tcp dport 2379-2380 accept\n",
            "    ip saddr { 10.20.0.4, 10.20.0.5, 10.30.0.4 } meta l4proto 4 accept\n",
            "    ip saddr { 10.20.0.4, 10.20.0.5, 10.30.0.4 } udp dport 9000-9100 accept\n",
            "    ip saddr { 10.20.0.4, 10.20.0.5, 10.30.0.4 } meta l4proto 1 accept\n",
            "    ip saddr { 10.20.0.4, 10.20.0.5, 10.30.0.4 } accept\n",
            "    icmp type 8 accept\n",
            "  chain out_sg_1 {\n    accept\n  }\n",
            "  set vpc_1 { type ipv4_addr; elements = { 203.0.113.11, 10.20.0.4, 10.20.0.5 }; }\n",
            "  set vpc_2 { type ipv4_addr; elements = { 203.0.113.11, 10.30.0.4 }; }\n",
            "  chain in_i_a {\n    ct original ip daddr != 198.18.0.0/15 ip saddr != @vpc_1 drop\n    jump in_sg_1\n    drop\n  }\n",
            "elements = { 198.18.1.10 : 10.20.0.4 };",
            "priority raw;\n    iifname \"vi-b\" drop\n",
            "ip daddr vmap { 10.20.0.4 : jump in_i_a, 10.20.0.5 : jump in_i_b, 10.30.0.4 : jump in_i_c }",
        ] {
            assert!(text.contains(line), "{line:?} is missing in\n{text}");
        }
        assert!(!text.contains("dport 80"), "a group without members opens nothing");
        for text_of_nonsense in ["/33", "82-80", "bogus"] {
            assert!(!text.contains(text_of_nonsense), "{text_of_nonsense} would keep nft from loading the rest");
        }
    }

    #[test]
    fn ipv6_follows_its_own_rules_and_the_gateway_of_the_subnet() {
        let mut world = world();
        assert!(!render(&world, &BTreeSet::new()).contains("ip6"));
        let gateways = [None, Some(Gateway::Internet), Some(Gateway::EgressOnly)];
        for (number, (instance, gateway)) in world.instances.iter_mut().zip(gateways).enumerate() {
            instance.ipv6 = format!("2600::{}", number + 1).parse().ok();
            instance.ipv6_gateway = gateway;
        }
        world.groups[0].ingress.push(rule("tcp", 6443, 6443, Some("2001:db8::/48"), None));
        let text = render(&world, &BTreeSet::new());
        let (ipv4, ipv6) = text.split_once("table ip6").unwrap();
        for line in [
            "    ip6 saddr 2001:db8::/48 tcp dport 6443 accept\n",
            "    ip6 saddr { 2600::1, 2600::2, 2600::3 } tcp dport 2379-2380 accept\n",
            "  chain in_i_a {\n    jump in_sg_1\n",
            "  chain in_i_b {\n    ip6 saddr != { 2600::1, 2600::2 } drop\n",
            "  chain out_i_b {\n    ip6 daddr != { 2600::1, 2600::2 } drop\n",
            "  chain in_i_c {\n    ip6 saddr != { 2600::3 } drop\n",
            "  chain out_i_c {\n    jump out_sg_1\n",
            "  chain out_sg_1 {\n  }\n",
        ] {
            assert!(ipv6.contains(line), "{line:?} is missing in\n{ipv6}");
        }
        assert!(!ipv4.contains("6443") && !ipv6.contains("dport 22") && !ipv6.contains("icmp type"));
    }

    #[test]
    fn an_empty_world_is_a_valid_ruleset() {
        let text = render(&World::default(), &BTreeSet::new());
        assert!(!text.contains("vmap") && !text.contains("elements"));
    }
}
