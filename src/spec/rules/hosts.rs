//! Hosts: each is named once, and the endpoint can be what the spec says.

use std::collections::BTreeSet;

use crate::cluster::{API_PORT, Role};
use crate::spec::file::{ApiKeys, MachineKeys, SpecFile};
use crate::spec::place::value;
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::hosts::is_unicast;

/// A slot is the value of a label.
const LONGEST_SLOT: usize = 63;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let mut seen = BTreeSet::new();
    for group in spec.instance_group.iter().flat_map(|groups| groups.value.values()) {
        if let Some(role) = group.role.as_ref().filter(|role| role.value == Role::Bastion) {
            findings.error(
                &role.span,
                fault("a bastion of hosts is in no group").help("name it in `bastion` of each host behind it"),
            );
        }
        // The outputs of a wrong workspace would take all hosts out of the cluster.
        if let Some(source) =
            group.hosts_from.as_ref().filter(|_| group.hosts.as_ref().is_some_and(|hosts| hosts.value.written == 0))
        {
            findings.error(&source.span, fault("the output lists no host"));
        }
        for host in group.hosts.iter().flat_map(|hosts| hosts.value.values()) {
            // Several machines may be behind one address.
            let way = format!("{:?} {:?}", value(&host.port), value(&host.bastion));
            let own = [
                host.name.as_ref().map(|at| ("name", at.value.0.clone(), &at.span)),
                host.address.as_ref().map(|at| ("address", format!("{} {way}", at.value.0), &at.span)),
                host.private_address.as_ref().map(|at| ("private address", at.value.0.clone(), &at.span)),
                host.host_key.as_ref().map(|at| ("host key", at.value.0.clone(), &at.span)),
            ];
            let twice: Vec<_> = own.into_iter().flatten().filter(|(what, text, _)| !seen.insert((*what, text.clone()))).collect();
            if let Some((what, _, span)) = twice.first() {
                findings
                    .error(span, fault(format!("a second host has this {what}")).help("list each machine once, in one group"));
            }
            if let (Some(group), Some(name)) = (&group.name, &host.name)
                && group.value.0.len() + name.value.0.len() >= LONGEST_SLOT
            {
                findings.error(&name.span, fault("the names of group and host have more than 62 characters together"));
            }
        }
    }
    spec.api.iter().for_each(|api| endpoint(spec, &api.value, findings));
}

fn endpoint(spec: &SpecFile, api: &ApiKeys, findings: &mut Findings) {
    let address = value(&api.endpoint).filter(|at| is_unicast(&at.address) && at.port.is_none_or(|port| port == API_PORT));
    let [loopback, virtual_ip] = [&api.loopback, &api.virtual_ip].map(|key| key.as_ref().filter(|at| at.value));
    for (name, key) in [("loopback", loopback), ("virtual_ip", virtual_ip)] {
        if let (Some(key), None) = (key, &address) {
            findings
                .error(&key.span, fault(format!("`{name}` needs an IPv4 address in `endpoint`, without another port than 6443")));
        }
    }
    let (Some(key), Some(endpoint)) = (virtual_ip, address) else { return };
    let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
    let mut hosts = groups.flat_map(|group| &group.hosts).flat_map(|hosts| hosts.value.values());
    let has_it = |host: &MachineKeys| {
        [value(&host.address).map(|at| at.0), value(&host.private_address).map(|at| at.0)]
            .contains(&Some(endpoint.address.clone()))
    };
    if loopback.is_some() {
        findings.error(&key.span, fault("`virtual_ip` and `loopback` exclude each other"));
    } else if hosts.any(has_it) {
        findings.error(&key.span, fault("a virtual IP must be a free address, and a host has that of `endpoint`"));
    }
}

fn fault(message: impl Into<String>) -> Fault {
    Fault::new(Code::Host, message)
}
