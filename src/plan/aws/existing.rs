//! A VPC, subnets and security groups of others: which ones the spec means, and whether a cluster can live there. Nothing here is an action.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;

use crate::cluster::{Existing, Packages, Selector, Topology};
use crate::desired::network::choose_audience;
use crate::desired::{Audience, ResourceId, balancer, tags};
use crate::observed::{Borrowed, Route, Subnet, Vpc};
use crate::plan::builder::Builder;

/// AWS allows five on an interface unless it has given the account more, and one is the cluster's.
const MOST_GROUPS: usize = 4;

pub fn network(builder: &mut Builder<'_>, theirs: &Existing) {
    let (cluster, seen) = (builder.input.cluster, &builder.input.observed.borrowed);
    // What is not found is an error, and no action makes it.
    let needed = builder.desired.machines.iter().map(|machine| machine.subnet.clone());
    let needed = needed.chain(balancer::subnets(cluster)).chain([ResourceId::Vpc]);
    builder.borrowed = needed.map(|resource| (resource, String::new())).collect();
    let Some(vpc) = seen.vpc() else {
        let what = format!(
            "network.vpc {} names {} in {}",
            theirs.vpc,
            listed("VPC", seen.vpcs.iter().map(|vpc| &vpc.id)),
            cluster.region()
        );
        return builder.error_at(
            "network.vpc",
            what,
            format!("name one of these:  aws ec2 describe-vpcs --region {}", cluster.region()),
        );
    };
    builder.borrowed.insert(ResourceId::Vpc, vpc.id.clone());
    if let Some(group) = builder.found.security_groups.values().flatten().find(|group| group.vpc != vpc.id) {
        let what = format!("network.vpc cannot be changed in a live cluster: {} -> {}", group.vpc, vpc.id);
        return builder.error_at("network.vpc", what, format!("write vpc = \"{}\"", group.vpc));
    }
    if !seen.resolves {
        let what = format!("DNS resolution is off in {}: machines would not find {}", vpc.id, cluster.api_internal_name());
        unfit(builder, "network.vpc", what, format!("aws ec2 modify-vpc-attribute --vpc-id {} --enable-dns-support", vpc.id));
    }
    super::vpc_dns::check(builder);
    super::ipv6::existing::check_ranges(builder, vpc);
    if theirs.subnets.is_empty() {
        ranges(builder, vpc, &[]);
        return super::new_subnets::plan(builder, vpc);
    }
    let is_public = cluster.network.topology == Topology::Public;
    let public_groups = cluster.groups.iter().filter(|group| choose_audience(cluster, group) == Audience::Utility);
    let of_groups = public_groups.flat_map(|group| group.zones());
    let of_balancer = cluster.zones().iter().filter(|_| balancer::audience(cluster) == Audience::Utility);
    let mut used = vec![];
    for (audience, key, names, zones) in [
        (Audience::Machines, "network.subnets", &theirs.subnets, cluster.zones().iter().collect()),
        (Audience::Utility, "network.utility_subnets", &theirs.utility_subnets, of_groups.chain(of_balancer).collect()),
    ] {
        for subnet in subnets(builder, vpc, key, is_public || audience == Audience::Utility, names, zones) {
            builder.borrowed.insert(ResourceId::Subnet(audience, subnet.zone.clone()), subnet.id.clone());
            used.push(subnet);
        }
    }
    for (group, launch) in cluster.launches().filter(|(_, launch)| !launch.subnets.is_empty()) {
        let (key, is_public) = (format!("instance group {}: subnets", group.name), cluster.is_public(group));
        for subnet in subnets(builder, vpc, &key, is_public, &launch.subnets, launch.zones.iter().collect()) {
            builder.group_subnets.insert((group.name.clone(), subnet.zone.clone()), subnet.id.clone());
            used.push(subnet);
        }
    }
    ranges(builder, vpc, &used);
    if cluster.features.create_balancers() {
        balancers(builder);
    }
}

/// What keeps a new cluster from working. One that lives is only warned, so that a change by others does not keep it from being mended.
pub(crate) fn unfit(builder: &mut Builder<'_>, key: &str, what: String, next: String) {
    match builder.input.previous {
        None => builder.error_at(key, what, next),
        Some(_) => builder.plan.warnings.push(format!("{what}; {next}")),
    }
}

/// `no subnet`, `2 subnets (subnet-1, subnet-2)`
fn listed<'a>(kind: &str, ids: impl Iterator<Item = &'a String>) -> String {
    let ids: Vec<&str> = ids.map(String::as_str).collect();
    if ids.is_empty() { format!("no {kind}") } else { format!("{} {kind}s ({})", ids.len(), ids.join(", ")) }
}

fn subnets<'a>(
    builder: &mut Builder<'a>,
    vpc: &Vpc,
    key: &str,
    is_public: bool,
    names: &[Selector],
    zones: BTreeSet<&String>,
) -> Vec<&'a Subnet> {
    let all = &builder.input.observed.borrowed.subnets;
    let next = format!("name one for each zone:  aws ec2 describe-subnets --filters Name=vpc-id,Values={}", vpc.id);
    for name in names.iter().filter(|name| !all.iter().any(|subnet| name.selects(&subnet.id, &subnet.tags))) {
        builder.error_at(key, format!("{key}: {name} matches no subnet in {}", vpc.id), &next);
    }
    let mut used = vec![];
    for zone in zones {
        let is_meant = |subnet: &&Subnet| subnet.zone == *zone && names.iter().any(|name| name.selects(&subnet.id, &subnet.tags));
        match all.iter().filter(is_meant).collect::<Vec<_>>().as_slice() {
            [subnet] => {
                way_out(builder, key, subnet, is_public);
                super::ipv6::existing::check_subnet(builder, key, subnet, is_public);
                used.push(*subnet);
            }
            other => builder.error_at(
                key,
                format!("{key} names {} in {zone}", listed("subnet", other.iter().map(|one| &one.id))),
                &next,
            ),
        }
    }
    used
}

/// A subnet without a table of its own has the VPC's main one.
pub(crate) fn routes<'a>(seen: &'a Borrowed, subnet: &Subnet) -> &'a [Route] {
    let of = |id: Option<&String>| {
        seen.route_tables.iter().find(|table| table.associations.iter().any(|one| one.subnet.as_ref() == id))
    };
    of(Some(&subnet.id)).or_else(|| of(None)).map_or(&[], |table| &table.routes)
}

fn default_route<'a>(seen: &'a Borrowed, subnet: &Subnet) -> Option<&'a str> {
    let route = routes(seen, subnet).iter().find(|route| route.destination == "0.0.0.0/0" && route.state != "blackhole");
    route.map(|route| route.target.as_str())
}

fn way_out(builder: &mut Builder<'_>, key: &str, subnet: &Subnet, is_public: bool) {
    let target = default_route(&builder.input.observed.borrowed, subnet);
    let leads = |kind: &str| target.is_some_and(|target| target.starts_with(kind));
    // Traffic may pass the endpoint of a firewall on its way to the internet gateway.
    let (why, next) = match (is_public, leads("igw-")) {
        (true, false) if !leads("vpce-") => {
            ("its public addresses are unreachable", "name a subnet with a route to an internet gateway")
        }
        (false, true) => (
            "machines without a public address have no outbound access",
            "name a subnet with a route to a NAT or transit gateway",
        ),
        (false, false)
            if target.is_none()
                && builder.input.cluster.proxy.is_none()
                && matches!(builder.input.cluster.packages, Packages::Apt { mirror: None, .. }) =>
        {
            ("machines cannot fetch packages", "give it a route to a NAT or transit gateway, set [proxy], or use a bundle")
        }
        _ => return,
    };
    unfit(
        builder,
        key,
        format!("the default route of {} leads to {}: {why}", subnet.id, target.unwrap_or("nothing")),
        next.into(),
    );
}

/// Pods cannot reach what has an address of pods or services.
fn ranges(builder: &mut Builder<'_>, vpc: &Vpc, used: &[&Subnet]) {
    let (network, seen) = (&builder.input.cluster.network, &builder.input.observed.borrowed);
    let routed = used.iter().flat_map(|subnet| routes(seen, subnet));
    let routed = routed.filter_map(|route| Some((route.destination.parse::<Ipv4Net>().ok()?, route.target.as_str())));
    let routed: BTreeSet<(Ipv4Net, &str)> =
        routed.chain([(vpc.cidr, "local")]).filter(|(range, _)| range.prefix_len() > 0).collect();
    for (key, own) in [("network.pods", network.pods), ("network.services", network.services)] {
        for (range, target) in routed.iter().filter(|(range, _)| range.contains(&own) || own.contains(range)) {
            if *target == "local" {
                unfit(
                    builder,
                    key,
                    format!("{key} {own} overlaps {range} of {}", vpc.id),
                    "choose a range outside of the VPC".into(),
                );
            } else if builder.input.previous.is_none() {
                builder
                    .plan
                    .warnings
                    .push(format!("{key} {own} overlaps {range} behind {target}: pods will not reach those addresses"));
            }
        }
    }
}

/// The cloud controller takes subnets that have this cluster's tag, or no cluster's. A balancer sends nothing to zones in which it has none.
fn balancers(builder: &mut Builder<'_>) {
    let (cluster, seen) = (builder.input.cluster, &builder.input.observed.borrowed);
    let (own, any) = (tags::of_kubernetes(&cluster.name), tags::of_kubernetes(""));
    let is_taken = |subnet: &&Subnet| subnet.tags.contains_key(&own) || !subnet.tags.keys().any(|key| key.starts_with(&any));
    let is_public = |subnet: &&Subnet| default_route(seen, subnet).is_some_and(|target| target.starts_with("igw-"));
    for zone in cluster.zones() {
        let (public, private): (Vec<&Subnet>, Vec<&Subnet>) =
            seen.subnets.iter().filter(|one| one.zone == *zone).partition(is_public);
        if public.is_empty() && builder.input.previous.is_none() {
            builder.plan.warnings.push(format!("{zone} has no public subnet: only internal load balancers reach machines there"));
        }
        let fitting = if public.is_empty() { private } else { public };
        if let Some(subnet) = fitting.first().filter(|_| !fitting.iter().any(is_taken)) {
            builder.plan.warnings.push(format!(
                "load balancers get no subnet in {zone}, where they are tagged for other clusters: aws ec2 create-tags --resources {} \
                 --tags Key={own},Value=shared",
                subnet.id
            ));
        }
    }
}

/// The groups of others that machines have beside the cluster's.
pub fn security_groups(builder: &mut Builder<'_>) {
    let (cluster, observed) = (builder.input.cluster, builder.input.observed);
    let all = match (&cluster.network.existing, observed.borrowed.vpc()) {
        (None, _) => &observed.security_groups,
        (Some(_), Some(_)) => &observed.borrowed.security_groups,
        // The VPC is the error.
        (Some(_), None) => return,
    };
    let marked = tags::of_kubernetes(&cluster.name);
    for (group, launch) in cluster.launches().filter(|(_, launch)| !launch.security_groups.is_empty()) {
        let key = format!("instance group {}: security_groups", group.name);
        let mut ids = BTreeSet::new();
        for name in &launch.security_groups {
            let meant: Vec<_> = all.iter().filter(|one| name.selects(&one.id, &one.tags)).collect();
            if meant.is_empty() {
                let next = "name a security group of that VPC; a new VPC has none of your groups yet";
                builder.error(format!("{key}: {name} matches no security group in the cluster's VPC"), next);
            }
            for one in meant.iter().filter(|one| one.tags.contains_key(&marked)) {
                let what = format!(
                    "{key}: {} has the tag {marked}, and cloud controllers refuse a machine with two such groups",
                    one.id
                );
                builder.error(what, "remove it, or remove that tag");
            }
            ids.extend(meant.into_iter().map(|one| one.id.clone()));
        }
        if ids.len() > MOST_GROUPS {
            builder.error(format!("{key} names {}", listed("group", ids.iter())), format!("name at most {MOST_GROUPS}"));
        }
        builder.their_groups.insert(&group.name, ids.into_iter().collect());
    }
}
