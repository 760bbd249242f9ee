//! The cluster's own subnets, NAT gateways and route tables in a VPC of others. They use that VPC's internet gateway.

use ipnet::Ipv4Net;

use crate::desired::ResourceId;
use crate::observed::Vpc;
use crate::plan::aws::network;
use crate::plan::builder::Builder;

pub(crate) fn plan(builder: &mut Builder<'_>, vpc: &Vpc) {
    let (seen, range) = (&builder.input.observed.borrowed, builder.input.cluster.network.cidr);
    let routes = || seen.route_tables.iter().flat_map(|table| &table.routes);
    let Some(gateway) = routes().find(|route| route.target.starts_with("igw-") && route.state != "blackhole") else {
        let what = format!("no route table of {} leads to an internet gateway", vpc.id);
        return builder.error_at("network.vpc", what, "add such a route, or name existing subnets in network.subnets");
    };
    let is_ours = |id: &String| builder.found.subnets.values().flatten().any(|subnet| subnet.id == *id);
    let others: Vec<_> = seen.subnets.iter().filter(|subnet| !is_ours(&subnet.id)).collect();
    let mut ranges =
        routes().filter(|route| route.target == "local").filter_map(|route| route.destination.parse::<Ipv4Net>().ok());
    let new = builder.desired.network.subnets.iter().filter(|subnet| !builder.exists(&subnet.id));
    let taken = others.iter().find(|other| new.clone().any(|subnet| overlap(subnet.cidr, other.cidr)));
    let what = match taken {
        _ if !vpc.cidr.contains(&range) && !ranges.any(|local| local.contains(&range)) => {
            format!("is not inside {} ({})", vpc.id, vpc.cidr)
        }
        Some(other) => format!("overlaps {} ({})", other.id, other.cidr),
        None => {
            builder.borrowed.retain(|resource, _| *resource == ResourceId::Vpc);
            builder.borrowed.insert(ResourceId::InternetGateway, gateway.target.clone());
            super::ipv6::existing::borrow_gateway(builder, vpc);
            return network::inside_vpc(builder);
        }
    };
    let free = free_range(vpc.cidr, &Vec::from_iter(others.iter().map(|subnet| subnet.cidr)));
    let next = match free {
        _ if builder.input.previous.is_some() => "use another zone: each zone has its own part of that range".to_owned(),
        Some(free) => format!("write cidr = \"{free}\""),
        None => "name existing subnets in network.subnets: the VPC has no free /24".to_owned(),
    };
    builder.error_at("network.cidr", format!("network.cidr {range} {what}"), next);
}

fn overlap(a: Ipv4Net, b: Ipv4Net) -> bool {
    a.contains(&b) || b.contains(&a)
}

/// The largest block of at most a quarter of the VPC that no subnet touches; of several, the last.
pub fn free_range(vpc: Ipv4Net, subnets: &[Ipv4Net]) -> Option<Ipv4Net> {
    let is_free = |block: &Ipv4Net| !subnets.iter().any(|subnet| overlap(*subnet, *block));
    ((vpc.prefix_len() + 2).clamp(16, 24)..=24).find_map(|prefix| vpc.subnets(prefix).ok()?.filter(is_free).last())
}
