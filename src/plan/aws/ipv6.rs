//! What a dual-stack cluster adds on EC2: the ranges of subnets, the egress-only gateway, and the API's AAAA record.

use std::collections::BTreeMap;

use ipnet::Ipv6Net;

use crate::change::{Change, Ipv6, RecordChange, Ref};
use crate::desired::ResourceId;
use crate::desired::balancer::is_dual_stack;
use crate::desired::network::{block_number, has_egress_only_gateway, ipv6_block};
use crate::observed::Vpc;
use crate::plan::aws::{balancer, dns, network, zone};
use crate::plan::builder::{Builder, create, create_id, update};
use crate::plan::drift::Drift;
use crate::plan::{Action, ActionKind, Call};

pub(crate) mod existing;

pub(crate) fn call(edit: Ipv6) -> Call {
    Call::Change(Change::Ipv6 { edit })
}

/// A live cluster of IPv4 cannot gain IPv6. That is refused, and no range would help.
fn needs_ranges(builder: &Builder<'_>) -> bool {
    builder.input.cluster.network.is_dual_stack() && builder.input.previous.is_none_or(|applied| applied.network.is_dual_stack())
}

pub(crate) fn assign_addresses(builder: &Builder<'_>, subnet: &ResourceId) -> Call {
    call(Ipv6::AssignAddresses(builder.id_of(subnet)))
}

pub(crate) fn egress_only_gateway(builder: &mut Builder<'_>) {
    let resource = ResourceId::EgressOnlyGateway;
    if has_egress_only_gateway(builder.input.cluster) && !builder.exists(&resource) {
        let (vpc, tags) = (builder.id_of(&ResourceId::Vpc), builder.tags(&resource, &[]));
        let calls = vec![call(Ipv6::CreateGateway { vpc, token: String::new(), tags })];
        builder.add(create(resource, calls, network::vpc_ready(builder)));
    }
}

/// A /64 for each subnet that is to be created.
pub(crate) fn choose_blocks(builder: &mut Builder<'_>) -> BTreeMap<ResourceId, Ref> {
    if !needs_ranges(builder) {
        return BTreeMap::new();
    }
    let all = builder.desired.network.subnets.iter().map(|subnet| subnet.id.clone());
    let new: Vec<ResourceId> = all.filter(|subnet| !builder.exists(subnet)).collect();
    let is_coming = network::vpc_ready(builder).iter().any(|id| builder.has(id));
    let Some(vpc) = find_vpc(builder).filter(|_| !is_coming) else {
        return new.iter().filter_map(|subnet| Some((subnet.clone(), Ref::Ipv6Block(number_of(subnet)?)))).collect();
    };
    if vpc.ipv6.is_none() {
        let next = format!("aws ec2 associate-vpc-cidr-block --vpc-id {} --amazon-provided-ipv6-cidr-block", vpc.id);
        builder.error_at("network.ipv6", format!("{} has no IPv6 range", vpc.id), next);
        return BTreeMap::new();
    }
    let (mut blocks, mut chosen) = (BTreeMap::new(), vec![]);
    for subnet in new {
        let Some(block) = find_free_block(builder, &subnet, &chosen) else {
            let what = format!("{} has no free IPv6 /64 for {subnet}", vpc.id);
            builder.error_at("network.ipv6", what, "free one, or use fewer zones");
            break;
        };
        chosen.push(block);
        blocks.insert(subnet, Ref::Known(block.to_string()));
    }
    blocks
}

fn find_vpc<'a>(builder: &Builder<'a>) -> Option<&'a Vpc> {
    builder.input.observed.borrowed.vpc().or_else(|| builder.found.vpcs.values().flatten().next().copied())
}

fn number_of(subnet: &ResourceId) -> Option<u8> {
    let ResourceId::Subnet(audience, zone) = subnet else { return None };
    block_number(zone, *audience)
}

/// The block of the subnet's number, or else the last that is free. In a VPC of others it is counted from the end, since they
/// usually count from the start.
fn find_free_block(builder: &Builder<'_>, subnet: &ResourceId, chosen: &[Ipv6Net]) -> Option<Ipv6Net> {
    let (observed, range, number) = (builder.input.observed, find_vpc(builder)?.ipv6?, number_of(subnet)?);
    let preferred = ipv6_block(range, if observed.borrowed.vpc().is_some() { u8::MAX - number } else { number });
    let existing = observed.subnets.iter().chain(&observed.borrowed.subnets).filter_map(|subnet| subnet.ipv6);
    let taken: Vec<Ipv6Net> = existing.chain(chosen.iter().copied()).collect();
    let is_free = |block: &Ipv6Net| !taken.iter().any(|other| other.contains(block));
    preferred.filter(is_free).or_else(|| range.subnets(64).ok()?.filter(is_free).last())
}

pub(crate) fn fix_subnet(builder: &mut Builder<'_>, resource: &ResourceId) {
    let have = builder.found.subnets.get(resource).and_then(|twins| twins.first());
    let Some(have) = have.filter(|_| needs_ranges(builder)) else { return };
    if have.ipv6.is_none() {
        let block = find_free_block(builder, resource, &[]).map_or("CIDR".into(), |block| block.to_string());
        let next = format!("aws ec2 associate-subnet-cidr-block --subnet-id {} --ipv6-cidr-block {block}", have.id);
        builder.left_alone(Drift::new(resource, &have.id, "IPv6 range", "nothing", "a /64"), next);
    } else if !have.assigns_ipv6 {
        let calls = vec![assign_addresses(builder, resource)];
        let mut action = update(ActionKind::Attributes, resource.clone(), calls, "it assigns no IPv6 addresses".into());
        if builder.was_finished(resource) {
            builder.drifted(&mut action, vec![Drift::new(resource, &have.id, "IPv6 auto-assignment", "off", "on")]);
        }
        builder.add(action);
    }
}

/// `api.<name>` has an AAAA alias for as long as the load balancer has IPv6 addresses.
pub(crate) fn alias(builder: &mut Builder<'_>) {
    let (cluster, name) = (builder.input.cluster, &builder.desired.names.api);
    let Some(zone) = zone::of(builder).filter(|_| cluster.network.is_dual_stack()).cloned() else { return };
    let (target, target_zone) = balancer::alias_target(builder);
    let (record, detail) = match (is_dual_stack(cluster), dns::observed(builder, name, "AAAA")) {
        (false, Some(have)) if have.leads_to_balancer_of(&cluster.name) && !have.special => {
            (dns::deletion(have), format!("- {name} AAAA"))
        }
        (false, _) => return,
        (true, Some(have)) if have.is_foreign_to(&cluster.name) => return dns::refuse_foreign(builder, name),
        (true, Some(have)) if have.values.first().map(String::as_str) == target.known() => return,
        (true, _) => {
            let detail = format!("+ {name} AAAA {target}");
            let addresses = RecordChange::addresses(name, vec![target]);
            (RecordChange { kind: "AAAA".into(), ttl: 0, alias_zone: Some(target_zone), ..addresses }, detail)
        }
    };
    let records = ResourceId::Records;
    let after = balancer::ready().into_iter().chain([create_id(&records), ActionKind::Alias.of(&records)]).collect();
    let calls = vec![Call::Change(Change::ChangeRecords { zone: zone.id, changes: vec![record] })];
    let action = update(ActionKind::Ipv6Alias, records, calls, "IPv6 access to the API".into());
    builder.add(Action { after, details: vec![detail], ..action });
}
