//! The settings of CoreDNS.

use super::resources::{build_resources, check_limits};
use super::value;
use crate::cluster::dns::Dns;
use crate::spec::file::DnsKeys;
use crate::spec::problem::Findings;

pub(super) fn build_dns(keys: &DnsKeys, findings: &mut Findings) -> Dns {
    let mut dns = Dns {
        replicas: value(&keys.replicas).map(|number| number.0),
        nodes_per_replica: value(&keys.nodes_per_replica).map(|number| number.0),
        max_replicas: value(&keys.max_replicas).map(|number| number.0),
        ..Dns::default()
    };
    for (zone, servers) in keys.forward.iter().flat_map(|zones| &zones.value.0) {
        dns.forward.insert(zone.value.0.clone(), servers.value.values().map(|server| server.0.clone()).collect());
    }
    if let Some(table) = &keys.resources {
        dns.resources = build_resources(&table.value);
        check_limits(&dns.merge_resources(), &table.span, findings);
    }
    dns
}
