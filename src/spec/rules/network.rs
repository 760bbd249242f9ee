//! Sizes and overlaps of the cluster's networks.

use crate::cluster::Cni;
use crate::cluster::ranges::{free_range, overlap};
use ipnet::Ipv4Net;

use crate::spec::file::{NetworkKeys, SpecFile};
use crate::spec::place::{At, Span, value};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::table::Ground;
use crate::spec::values::net::Cidr;
use crate::spec::values::words::Reach;

/// A network of the spec, with the prefix lengths that it may have and why.
struct Net<'a> {
    name: &'static str,
    words: &'static str,
    key: &'a Option<At<Cidr>>,
    widest: u8,
    narrowest: u8,
    why: &'static str,
}

fn nets(network: &NetworkKeys, ground: Ground) -> [Net<'_>; 3] {
    [
        Net {
            name: "cidr",
            words: "the VPC",
            // The range of a VPC that exists is looked at by the plan.
            key: if network.vpc.is_some() || ground == Ground::Hosts { &None } else { &network.cidr },
            widest: 16,
            narrowest: 24,
            why: "AWS allows no VPC wider than /16, and the 16 subnets cut from it cannot be narrower than /28",
        },
        Net {
            name: "pods",
            words: "pods",
            key: &network.pods,
            widest: 8,
            narrowest: 24,
            why: "each machine takes a /24 of it, of which Kubernetes counts at most 65,536",
        },
        Net {
            name: "services",
            words: "services",
            key: &network.services,
            widest: 12,
            narrowest: 24,
            why: "Kubernetes allows no range wider than /12",
        },
    ]
}

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(network) = &spec.network else { return };
    let network = &network.value;
    // Adopted clusters may have their Services inside of the pods' range. The controller manager gives that part to no Node.
    let may_nest = findings.ground == Ground::Hosts && value(&network.cni) == Some(Cni::None);
    let mut earlier: Vec<(&str, Ipv4Net, Span)> = Vec::new();
    for net in nets(network, findings.ground) {
        let Some(Cidr(cidr)) = net.key.as_ref().map(|at| at.value) else { continue };
        let span = net.key.as_ref().map(|at| at.span.clone()).unwrap_or_default();
        if !(net.widest..=net.narrowest).contains(&cidr.prefix_len()) {
            let size = if cidr.prefix_len() < net.widest { "wide" } else { "narrow" };
            let message =
                format!("{} {cidr} {} too {size}; use /{} to /{}", net.words, is_are(net.words), net.widest, net.narrowest);
            findings.error(&span, Fault::new(Code::CidrSize, message).help(net.why));
        }
        if unusable(cidr) {
            let message = format!("{} {cidr} {} in a range that networks cannot use", net.words, is_are(net.words));
            let fault = Fault::new(Code::Cidr, message);
            findings.error(&span, with_free_range(fault, network, &net, cidr));
        }
        for (other, other_cidr, other_span) in &earlier {
            if overlap(cidr, *other_cidr) && !(may_nest && other_cidr.contains(&cidr) && *other_cidr != cidr) {
                let message = format!("{} {cidr} overlap {other} {other_cidr}", net.words);
                let fault = with_free_range(Fault::new(Code::CidrOverlap, message), network, &net, cidr);
                // A default stands at its table; point at what was written, whichever of the two that is.
                let written = if span.len() >= cidr.to_string().len() { &span } else { other_span };
                findings.error(written, fault);
            }
        }
        earlier.push((net.words, cidr, span));
    }
    if let (Some(nat), Some(topology)) = (&network.nat, &network.topology)
        && topology.value == Reach::Public
    {
        let fault = Fault::new(Code::Nat, "`nat` has no meaning in the public topology: its machines need no NAT gateway");
        findings.error(&nat.span, fault.help("remove it, or set topology = \"private\""));
    }
    pod_room(spec, network, findings);
}

/// The key is named, since the error may point at the other of two ranges.
fn with_free_range(fault: Fault, network: &NetworkKeys, net: &Net<'_>, cidr: Ipv4Net) -> Fault {
    match free_range(&others(network, net), cidr.prefix_len().clamp(net.widest, net.narrowest)) {
        Some(free) => fault.help(format!("for example in [network]: {} = \"{free}\"", net.name)),
        None => fault,
    }
}

/// The networks beside this one.
fn others(network: &NetworkKeys, net: &Net<'_>) -> Vec<Ipv4Net> {
    nets(network, Ground::Ec2)
        .iter()
        .filter(|other| other.words != net.words)
        .filter_map(|other| other.key.as_ref())
        .map(|at| at.value.0)
        .collect()
}

fn is_are(words: &str) -> &'static str {
    if words.ends_with('s') { "are" } else { "is" }
}

/// Loopback, link-local, "this" network, multicast and above.
fn unusable(cidr: Ipv4Net) -> bool {
    let ranges = [([0, 0, 0, 0], 8), ([127, 0, 0, 0], 8), ([169, 254, 0, 0], 16), ([224, 0, 0, 0], 3)];
    ranges.into_iter().filter_map(|(address, prefix)| Ipv4Net::new(address.into(), prefix).ok()).any(|range| overlap(range, cidr))
}

/// The controller manager gives each node a /24; without one, a pod network that asks for it has no addresses.
fn pod_room(spec: &SpecFile, network: &NetworkKeys, findings: &mut Findings) {
    let Some(pods) = &network.pods else { return };
    let machines = count_nodes(spec);
    let prefix = pods.value.0.prefix_len();
    let room = 1_u64 << 24_u8.saturating_sub(prefix);
    if machines > room && prefix <= 24 {
        let enough = 24_u8.saturating_sub(machines.next_power_of_two().trailing_zeros() as u8);
        let message = format!("pods {} hold a /24 for {room} machines; the spec has {machines}", pods.value.0);
        findings.warning(&pods.span, Fault::new(Code::PodRoom, message).help(format!("a /{enough} or wider has room for all")));
    }
}

pub(super) fn count_nodes(spec: &SpecFile) -> u64 {
    let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
    let joining = groups.filter(|keys| keys.role.as_ref().is_some_and(|role| role.value.joins()));
    joining.filter_map(|keys| keys.size()).map(|count| u64::from(count.value)).sum()
}
