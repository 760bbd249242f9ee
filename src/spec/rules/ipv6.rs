//! The IPv6 ranges of a dual-stack cluster, and the settings that contradict them.

use std::ops::RangeInclusive;

use ipnet::Ipv6Net;

use crate::cluster::Cni;
use crate::spec::file::{Ipv6Keys, NetworkKeys, SpecFile};
use crate::spec::place::{At, value};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::net::Cidr6;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(network) = spec.network.as_ref().map(|at| &at.value) else { return };
    let Some(ipv6) = &network.ipv6 else { return };
    check_pod_network(network, ipv6, findings);
    check_settings(spec, findings);
    let node_mask = read_node_mask(spec, findings);
    let Ipv6Keys { pods, services } = &ipv6.value;
    if let (Some(pods), Some(mask)) = (pods, node_mask) {
        // kubeadm accepts at most 2^16 ranges of nodes, and 2^20 addresses of Services.
        check_range("pods", pods, mask.saturating_sub(16)..=mask, findings);
        check_room(spec, pods, mask, findings);
    }
    if let Some(services) = services {
        check_range("services", services, 108..=120, findings);
    }
    if let (Some(pods), Some(services)) = (pods, services)
        && (pods.value.0.contains(&services.value.0) || services.value.0.contains(&pods.value.0))
    {
        let message = format!("services {} overlap pods {}", services.value.0, pods.value.0);
        // A default stands at its table, before what was written.
        let written = if services.span.start > pods.span.start { services } else { pods };
        findings.error(&written.span, Fault::new(Code::CidrOverlap, message));
    }
}

fn check_range(name: &str, key: &At<Cidr6>, prefixes: RangeInclusive<u8>, findings: &mut Findings) {
    let range = key.value.0;
    if !prefixes.contains(&range.prefix_len()) {
        let size = if range.prefix_len() < *prefixes.start() { "wide" } else { "narrow" };
        let message = format!("{name} are too {size}; use /{} to /{}", prefixes.start(), prefixes.end());
        findings.error(&key.span, Fault::new(Code::CidrSize, message));
    } else if !is_routable(range) {
        let message = format!("{name} must be in fc00::/7 (private) or 2000::/3 (global)");
        findings.error(&key.span, Fault::new(Code::Cidr, message));
    }
}

fn is_routable(range: Ipv6Net) -> bool {
    matches!(range.network().segments(), [0x2000..=0x3fff | 0xfc00..=0xfdff, ..])
}

/// A Node that gets no IPv6 range gets no IPv4 range either.
fn check_room(spec: &SpecFile, pods: &At<Cidr6>, node_mask: u8, findings: &mut Findings) {
    let Some(bits) = node_mask.checked_sub(pods.value.0.prefix_len()) else { return };
    let (room, nodes) = (2_u64.saturating_pow(bits.into()), super::network::count_nodes(spec));
    if nodes > room {
        let message = format!("pods hold a /{node_mask} for only {room} of {nodes} machines");
        findings.error(&pods.span, Fault::new(Code::CidrSize, message));
    }
}

/// The prefix length of each Node's range.
fn read_node_mask(spec: &SpecFile, findings: &mut Findings) -> Option<u8> {
    let mut mask = Some(64);
    let flags = spec.controller_manager.iter().flat_map(|table| &table.value.extra_args).flat_map(|flags| &flags.value.0);
    for (name, setting) in flags {
        if name.value.0 == "node-cidr-mask-size" {
            let message = "with network.ipv6 this flag is named node-cidr-mask-size-ipv4";
            findings.error(&name.span, Fault::new(Code::Component, message));
        }
        if name.value.0 == "node-cidr-mask-size-ipv6" {
            mask = setting.value.0.parse().ok().filter(|mask| (32..=124).contains(mask));
            if mask.is_none() {
                findings.error(&setting.span, Fault::new(Code::Component, "this must be a prefix length from 32 to 124"));
            }
        }
    }
    mask
}

fn check_pod_network(network: &NetworkKeys, ipv6: &At<Ipv6Keys>, findings: &mut Findings) {
    let Some(cni) = value(&network.cni) else { return };
    if cni == Cni::Calico {
        let message = "calico has no dual-stack here; set network.cni to cilium or flannel";
        return findings.error(&ipv6.span, Fault::new(Code::Component, message));
    }
    let least = cni.least_ipv6_mtu();
    if let Some(mtu) = network.mtu.as_ref().filter(|mtu| mtu.value.0 < least) {
        let message = format!("IPv6 needs an MTU of 1280 in pods, so this must be at least {least}");
        findings.error(&mtu.span, Fault::new(Code::Component, message));
    }
}

fn check_settings(spec: &SpecFile, findings: &mut Findings) {
    let refusal = || Fault::new(Code::Component, "this turns off what network.ipv6 needs; remove it");
    let values = spec.cilium.iter().flat_map(|table| &table.value.values).flat_map(|values| &values.value.0);
    for (name, setting) in values {
        if name.value == "ipv6" && setting.get("enabled").is_some_and(|enabled| *enabled != true) {
            findings.error(&name.span, refusal());
        }
    }
    let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
    let joining = groups.filter(|keys| keys.role.as_ref().is_some_and(|role| role.value.joins()));
    let tables = spec.sysctls.iter().chain(joining.flat_map(|keys| &keys.sysctls));
    for (name, setting) in tables.flat_map(|table| &table.value.0) {
        let needed = match name.value.0.as_str() {
            "net.ipv6.conf.all.forwarding" | "net.ipv6.conf.default.forwarding" => "1",
            "net.ipv6.conf.all.disable_ipv6" | "net.ipv6.conf.default.disable_ipv6" => "0",
            _ => continue,
        };
        if setting.value.0 != needed {
            findings.error(&name.span, refusal());
        }
    }
}
