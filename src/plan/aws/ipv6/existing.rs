//! Whether a VPC and subnets of others can hold a dual-stack cluster. Nothing here is an action.

use ipnet::Ipv6Net;

use crate::change::Ref;
use crate::cluster::{Cluster, Topology};
use crate::desired::ResourceId;
use crate::observed::{Route, Subnet, Vpc};
use crate::plan::aws::existing::{routes, unfit};
use crate::plan::builder::Builder;

fn leads_to(route: &Route, kind: &str) -> bool {
    route.destination.contains(':') && route.target.starts_with(kind) && route.state != "blackhole"
}

pub(in crate::plan) fn check_ranges(builder: &mut Builder<'_>, vpc: &Vpc) {
    let Some(ranges) = &builder.input.cluster.network.ipv6 else { return };
    let all = builder.input.observed.borrowed.route_tables.iter().flat_map(|table| &table.routes);
    let local: Vec<Ipv6Net> =
        all.filter(|route| route.target == "local").filter_map(|route| route.destination.parse().ok()).collect();
    for (key, own) in [("network.ipv6.pods", ranges.pods), ("network.ipv6.services", ranges.services)] {
        if let Some(range) = local.iter().find(|range| range.contains(&own) || own.contains(*range)) {
            unfit(
                builder,
                key,
                format!("{key} {own} overlaps {range} of {}", vpc.id),
                "choose a range outside of the VPC".into(),
            );
        }
    }
}

/// A VPC can have only one egress-only gateway, so the cluster's private subnets use that of its owners.
pub(in crate::plan) fn borrow_gateway(builder: &mut Builder<'_>, vpc: &Vpc) {
    if !super::needs_ranges(builder) || builder.input.cluster.network.topology == Topology::Public {
        return;
    }
    let mut all = builder.input.observed.borrowed.route_tables.iter().flat_map(|table| &table.routes);
    let gateway = all.find(|route| leads_to(route, "eigw-")).map(|route| route.target.clone());
    if gateway.is_none() {
        let what = format!("no route table of {} leads to an egress-only internet gateway", vpc.id);
        builder.error_at("network.vpc", what, "add such a route for ::/0, or name existing subnets in network.subnets");
    }
    builder.borrowed.insert(ResourceId::EgressOnlyGateway, gateway.unwrap_or_default());
}

pub(in crate::plan) fn check_subnet(builder: &mut Builder<'_>, key: &str, subnet: &Subnet, is_public: bool) {
    if !super::needs_ranges(builder) {
        return;
    }
    builder.plan.ipv6_on_request.extend((!subnet.assigns_ipv6).then(|| Ref::Known(subnet.id.clone())));
    let routes = routes(&builder.input.observed.borrowed, subnet);
    let has_default = |kind| routes.iter().any(|route| route.destination == "::/0" && leads_to(route, kind));
    let is_new = builder.input.previous.is_none_or(|previous| !names_subnet(previous, subnet, is_public));
    let (why, next) = if subnet.ipv6.is_none() {
        ("has no IPv6 range", "give it a /64, or name a dual-stack subnet")
    } else if !is_public && routes.iter().any(|route| leads_to(route, "igw-")) {
        ("routes IPv6 to an internet gateway, so its machines are not private", "route it to an egress-only internet gateway")
    } else if is_public && !has_default("igw-") && !has_default("vpce-") {
        ("does not route ::/0 to an internet gateway", "add that route, or name another subnet")
    } else {
        if is_new && !has_default("") {
            builder.plan.warnings.push(format!("{key}: {} has no route for ::/0: IPv6 does not reach the internet", subnet.id));
        }
        return;
    };
    // A change by others must not keep a live cluster from being fixed.
    match is_new {
        true => builder.error_at(key, format!("{key}: {} {why}", subnet.id), next),
        false => builder.plan.warnings.push(format!("{key}: {} {why}; {next}", subnet.id)),
    }
}

fn names_subnet(cluster: &Cluster, subnet: &Subnet, is_public: bool) -> bool {
    let Some(theirs) = &cluster.network.existing else { return false };
    let utility = theirs.utility_subnets.iter().filter(|_| is_public);
    let mut names = theirs.subnets.iter().chain(utility).chain(cluster.launches().flat_map(|(_, launch)| &launch.subnets));
    cluster.zones().contains(&subnet.zone) && names.any(|name| name.selects(&subnet.id, &subnet.tags))
}
