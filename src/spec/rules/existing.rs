//! Keys of a network that exists, and those that have no meaning beside them.

use crate::cluster::{Role, Scheme};
use crate::spec::file::SpecFile;
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::words::Reach;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(table) = &spec.network else { return };
    let network = &table.value;
    #[track_caller]
    fn fault(message: &str, help: &str) -> Fault {
        Fault::new(Code::Existing, message).help(help)
    }
    let of_groups = spec.instance_group.iter().flat_map(|groups| groups.value.values()).flat_map(|keys| &keys.subnets);
    // An entry that was refused has its own error.
    for list in of_groups.filter(|list| network.subnets.is_none() && list.value.values().count() == list.value.written) {
        findings.error(&list.span, fault("subnets of a group need `network.subnets`", "remove this"));
    }
    let Some(vpc) = &network.vpc else {
        for list in [&network.subnets, &network.utility_subnets].into_iter().flatten() {
            findings.error(&list.span, fault("existing subnets need their VPC", "name it in `vpc`, or remove this"));
        }
        return;
    };
    // A default stands at its table.
    let cidr = network.cidr.as_ref().map(|at| &at.span).filter(|span| **span != table.span);
    if network.subnets.as_ref().is_none_or(|list| list.value.written == 0) {
        if cidr.is_none() {
            findings.error(
                &vpc.span,
                fault("an existing VPC needs subnets", "name them in `subnets`, or a free range for new ones in `cidr`"),
            );
        }
        if let Some(list) = &network.utility_subnets {
            findings.error(&list.span, fault("existing utility subnets need `subnets`", "remove this"));
        }
        return;
    }
    for span in cidr.into_iter().chain(network.nat.as_ref().map(|at| &at.span)) {
        findings.error(span, fault("existing subnets have their own range and gateways", "remove this"));
    }
    let mut roles = spec.instance_group.iter().flat_map(|groups| groups.value.values()).flat_map(|keys| &keys.role);
    let is_private = network.topology.as_ref().is_some_and(|at| at.value == Reach::Private);
    if !is_private || network.utility_subnets.as_ref().is_some_and(|list| list.value.written > 0) {
        return;
    }
    if let Some(bastion) = roles.find(|role| role.value == Role::Bastion) {
        findings.error(&bastion.span, fault("a bastion needs a public subnet", "name one in network.utility_subnets"));
    }
    if let Some(scheme) = spec.api.iter().flat_map(|api| &api.value.load_balancer).find(|at| at.value == Scheme::Public) {
        let help = "name one for each zone in network.utility_subnets";
        findings.error(&scheme.span, fault("a public load balancer needs public subnets", help));
    }
}
