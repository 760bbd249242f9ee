//! Settings of `[dns]` with which CoreDNS would not start, or would not answer for the cluster.

use crate::cluster::dns::KUBEADM_REPLICAS;
use crate::spec::file::{DnsKeys, SpecFile};
use crate::spec::place::value;
use crate::spec::problem::{Code, Fault, Findings};

/// The limit of CoreDNS's `forward`.
const MOST_SERVERS: usize = 15;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(keys) = spec.dns.as_ref().map(|at| &at.value) else { return };
    check_maximum(keys, findings);
    check_zones(keys, findings);
    check_loops(spec, keys, findings);
}

fn check_maximum(keys: &DnsKeys, findings: &mut Findings) {
    let Some(max) = &keys.max_replicas else { return };
    let min = value(&keys.replicas).map_or(KUBEADM_REPLICAS, |replicas| replicas.0);
    if keys.nodes_per_replica.is_none() {
        findings.error(&max.span, Fault::new(Code::Component, "`max_replicas` needs `nodes_per_replica`"));
    } else if max.value.0 < min {
        findings.error(&max.span, Fault::new(Code::Component, format!("`max_replicas` is below `replicas`, which is {min}")));
    }
}

fn check_zones(keys: &DnsKeys, findings: &mut Findings) {
    for (zone, servers) in keys.forward.iter().flat_map(|zones| &zones.value.0) {
        if ["local", "cluster.local"].contains(&zone.value.0.as_str()) || zone.value.0.ends_with(".cluster.local") {
            let message = "this zone overlaps cluster.local, so Services would lose their names";
            findings.error(&zone.span, Fault::new(Code::Component, message));
        }
        if !(1..=MOST_SERVERS).contains(&servers.value.written) {
            findings.error(&servers.span, Fault::new(Code::Component, format!("a zone needs 1 to {MOST_SERVERS} name servers")));
        }
    }
}

/// kubeadm gives CoreDNS the tenth address of the Services.
fn check_loops(spec: &SpecFile, keys: &DnsKeys, findings: &mut Findings) {
    let services = spec.network.as_ref().and_then(|network| value(&network.value.services));
    let Some(own) = services.and_then(|services| services.0.hosts().nth(9)) else { return };
    let zones = keys.forward.iter().flat_map(|zones| &zones.value.0);
    for server in zones.flat_map(|(_, servers)| &servers.value.items) {
        if server.value.0.trim_end_matches(":53") == own.to_string() {
            findings.error(&server.span, Fault::new(Code::Component, format!("{own} is CoreDNS itself, so queries would loop")));
        }
    }
}
