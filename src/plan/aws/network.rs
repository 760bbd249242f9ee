//! VPC, subnets, gateways, route tables: what to make and what to mend.

use ipnet::IpNet;

use crate::change::{Change, Ref, Tags};
use crate::desired::{Audience, ResourceId, network};
use crate::observed::RouteTable;
use crate::plan::action::{Call, Until};
use crate::plan::aws::{firewall, ipv6};
use crate::plan::builder::{Builder, await_id, create, create_id, update};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::{ActionId, ActionKind};

pub fn own(builder: &mut Builder<'_>) {
    vpc(builder);
    internet_gateway(builder);
    ipv6::egress_only_gateway(builder);
    inside_vpc(builder);
}

pub(crate) fn inside_vpc(builder: &mut Builder<'_>) {
    subnets(builder);
    nat_gateways(builder);
    route_tables(builder);
}

/// Ids of the actions after which the VPC has its ranges.
pub(crate) fn vpc_ready(builder: &Builder<'_>) -> Vec<ActionId> {
    let continued = builder.input.cluster.network.is_dual_stack().then(|| ActionKind::Attributes.of(&ResourceId::Vpc));
    [create_id(&ResourceId::Vpc)].into_iter().chain(continued).collect()
}

pub fn vpc_tags(builder: &Builder<'_>) -> Tags {
    builder.tags(&ResourceId::Vpc, &[(&owned_key(builder), "owned")])
}

fn owned_key(builder: &Builder<'_>) -> String {
    crate::desired::tags::of_kubernetes(&builder.input.cluster.name)
}

/// Load balancers of Services are placed by these tags (AWS load balancer controller, "Subnet auto-discovery").
pub fn subnet_tags(builder: &Builder<'_>, resource: &ResourceId) -> Tags {
    let public = builder.desired.network.subnets.iter().any(|subnet| subnet.id == *resource && subnet.public);
    let machines = matches!(resource, ResourceId::Subnet(Audience::Machines, _));
    let key = owned_key(builder);
    let mut extra = vec![(key.as_str(), "owned")];
    if public {
        extra.push(("kubernetes.io/role/elb", "1"));
    }
    if machines {
        extra.push(("kubernetes.io/role/internal-elb", "1"));
    }
    builder.tags(resource, &extra)
}

fn vpc(builder: &mut Builder<'_>) {
    let resource = ResourceId::Vpc;
    let vpc = builder.id_of(&resource);
    let ipv6 = builder.input.cluster.network.is_dual_stack();
    let attribute = |name: &str| {
        let (vpc, attribute) = (vpc.clone(), name.to_owned());
        Call::Change(Change::ModifyVpcAttribute { vpc, attribute, value: true })
    };
    // Complete only once its default group is empty: of a new VPC that group may be listed late, and then nothing but this says that it is
    // still open.
    let mut rest = vec![attribute("enableDnsSupport"), attribute("enableDnsHostnames")];
    // The default group gets another rule with that range.
    rest.extend(ipv6.then(|| Call::AwaitIpv6Range(vpc.clone())));
    rest.extend([Call::EmptyDefaultGroup(vpc.clone()), Call::Complete]);
    if builder.exists(&resource) {
        let complete = builder
            .input
            .recorded
            .resources
            .get(&resource)
            .is_some_and(|record| record.complete && Some(record.id.as_str()) == vpc.known());
        if !complete {
            builder.add(update(ActionKind::Attributes, resource, rest, "its creation was interrupted".into()));
            return;
        }
        let groups = &builder.input.observed.security_groups;
        let default = groups.iter().find(|group| Some(group.vpc.as_str()) == vpc.known() && group.name == "default");
        if let Some(group) = default.filter(|group| !group.rules.is_empty()) {
            let resource = ResourceId::DefaultSecurityGroup;
            let calls = vec![Call::EmptyDefaultGroup(vpc)];
            let mut action =
                update(ActionKind::Empty, resource.clone(), calls, "the VPC's default security group has rules".into());
            if builder.was_finished(&ResourceId::Vpc) {
                let rules = group.rules.iter().map(|rule| {
                    let words = firewall::words(rule).split_whitespace().collect::<Vec<_>>().join(" ");
                    Drift::new(&resource, &group.id, words, "there", "not there")
                });
                builder.drifted(&mut action, rules.collect());
                action.reasons.push(BY_HAND.into());
            }
            builder.revoked.push(action);
        }
        return;
    }
    let mut calls = vec![Call::Change(Change::CreateVpc { cidr: builder.desired.network.cidr, ipv6, tags: vpc_tags(builder) })];
    calls.extend(rest);
    let mut action = create(resource, calls, vec![]);
    action.details = vec![format!("cidr {}{}", builder.desired.network.cidr, if ipv6 { " and an IPv6 /56" } else { "" })];
    builder.add(action);
}

fn internet_gateway(builder: &mut Builder<'_>) {
    let resource = ResourceId::InternetGateway;
    let vpc = builder.id_of(&ResourceId::Vpc);
    let gateway = builder.id_of(&resource);
    let attach = Call::Change(Change::AttachInternetGateway { gateway: gateway.clone(), vpc: vpc.clone() });
    let Some(have) = builder.found.internet_gateways.get(&resource).and_then(|twins| twins.first()) else {
        let calls = vec![Call::Change(Change::CreateInternetGateway { tags: builder.tags(&resource, &[]) }), attach];
        builder.add(create(resource, calls, vec![create_id(&ResourceId::Vpc)]));
        return;
    };
    if !have.attached.iter().any(|attached| Some(attached.as_str()) == vpc.known()) {
        if let Some(elsewhere) = have.attached.first() {
            builder.error(
                format!("internet gateway {} is attached to {elsewhere}, which is not the cluster's", have.id),
                format!("aws ec2 detach-internet-gateway --internet-gateway-id {} --vpc-id {elsewhere}", have.id),
            );
        }
        let mut action = update(ActionKind::Attach, resource.clone(), vec![attach], "not attached to the VPC".into());
        if let (true, Some(vpc)) = (builder.was_finished(&resource), vpc.known()) {
            let is = have.attached.first().map_or("nothing", String::as_str);
            let drift = Drift::new(&resource, &have.id, "attachment", is, vpc);
            builder.drifted(&mut action, vec![drift]);
        }
        action.after = vec![create_id(&ResourceId::Vpc)];
        builder.add(action);
    }
}

fn subnets(builder: &mut Builder<'_>) {
    let mut blocks = ipv6::choose_blocks(builder);
    for subnet in &builder.desired.network.subnets {
        if builder.exists(&subnet.id) {
            ipv6::fix_subnet(builder, &subnet.id);
            continue;
        }
        let block = blocks.remove(&subnet.id);
        let ranges = match &block {
            Some(block) => format!("{} and {}", subnet.cidr, block.known().unwrap_or("a /64")),
            None => subnet.cidr.to_string(),
        };
        let assign = block.is_some().then(|| ipv6::assign_addresses(builder, &subnet.id));
        let call = Change::CreateSubnet {
            vpc: builder.id_of(&ResourceId::Vpc),
            cidr: subnet.cidr,
            ipv6: block,
            zone: subnet.zone.clone(),
            tags: subnet_tags(builder, &subnet.id),
        };
        let mut action = create(subnet.id.clone(), [Call::Change(call)].into_iter().chain(assign).collect(), vpc_ready(builder));
        action.details = vec![format!("{ranges} in {}", subnet.zone)];
        builder.add(action);
    }
}

fn nat_gateways(builder: &mut Builder<'_>) {
    for zone in &builder.desired.network.nat_zones {
        let address = ResourceId::NatAddress(zone.clone());
        let gateway = ResourceId::NatGateway(zone.clone());
        let subnet = ResourceId::Subnet(Audience::Utility, zone.clone());
        if !builder.exists(&address) {
            let call = Change::AllocateAddress { tags: builder.tags(&address, &[]) };
            builder.add(create(address.clone(), vec![Call::Change(call)], vec![]));
        }
        if !builder.exists(&gateway) {
            let call = Change::CreateNatGateway {
                subnet: builder.id_of(&subnet),
                allocation: builder.id_of(&address),
                token: String::new(),
                tags: builder.tags(&gateway, &[]),
            };
            let calls = vec![Call::Change(call), Call::Wait(Until::NatAvailable, Ref::Id(gateway.clone()))];
            // A NAT gateway in a subnet whose VPC has no internet gateway fails (VPC user guide, "NAT gateway basics").
            let after = [&subnet, &address, &ResourceId::InternetGateway].map(create_id).to_vec();
            builder.add(create(gateway, calls, after));
        } else if let Some(pending) = builder.found.nat_gateways.get(&gateway).and_then(|twins| twins.first())
            && pending.state == "pending"
        {
            let calls = vec![Call::Wait(Until::NatAvailable, Ref::Known(pending.id.clone()))];
            builder.add(update(ActionKind::Await, gateway, calls, "it is starting".into()));
        }
    }
}

fn route_tables(builder: &mut Builder<'_>) {
    for table in &builder.desired.network.route_tables {
        let id = builder.id_of(&table.id);
        let mut wait_for: Vec<ActionId> = table.subnets.iter().map(create_id).collect();
        wait_for.extend([
            create_id(&table.default_route),
            await_id(&table.default_route),
            create_id(&ResourceId::Vpc),
            create_id(&table.id),
        ]);
        wait_for.extend(table.ipv6_route.iter().map(create_id));
        wait_for.push(ActionKind::Attach.of(&ResourceId::InternetGateway));
        let associate = |subnet: &ResourceId, builder: &Builder<'_>| {
            Call::Change(Change::AssociateRouteTable { table: id.clone(), subnet: builder.id_of(subnet) })
        };

        let Some(have) = builder.found.route_tables.get(&table.id).and_then(|twins| twins.first()).copied() else {
            let tags = builder.tags(&table.id, &[]);
            let vpc = builder.id_of(&ResourceId::Vpc);
            let mut calls = vec![Call::Change(Change::CreateRouteTable { vpc, token: String::new(), tags })];
            calls.extend(table.routes().map(|route| set_route(builder, &table.id, route, false)));
            calls.extend(table.subnets.iter().map(|subnet| associate(subnet, builder)));
            let mut action = create(table.id.clone(), calls, wait_for);
            action.details = table.routes().map(|(destination, target)| format!("{destination} -> {target}")).collect();
            builder.add(action);
            continue;
        };

        let mut calls = vec![];
        let mut details = vec![];
        let mut drift = vec![];
        for (destination, target) in table.routes() {
            let old = have.routes.iter().find(|route| route.destination == destination.to_string());
            details.push(match old {
                None => format!("+ {destination} -> {target}"),
                Some(old) if builder.id_of(target).known() == Some(&old.target) && old.state != "blackhole" => continue,
                Some(old) => format!("~ {destination} -> {} ({}) -> {target}", old.target, old.state),
            });
            calls.push(set_route(builder, &table.id, (destination, target), old.is_some()));
            drift.extend(route_by_hand(builder, table, &have.id, destination, old.map(|old| old.target.as_str())));
        }
        for subnet in &table.subnets {
            let of = |table: &RouteTable, id: &str| {
                table.associations.iter().find(|association| association.subnet.as_deref() == Some(id)).cloned()
            };
            let subnet_id = builder.found.id(subnet);
            if subnet_id.is_some_and(|id| of(have, id).is_some()) {
                continue;
            }
            let tables = &builder.input.observed.route_tables;
            let other = subnet_id.and_then(|id| tables.iter().find_map(|table| Some((&table.id, of(table, id)?))));
            // A subnet has one table; it must leave the other one first.
            let leave =
                other.as_ref().map(|(_, association)| Change::DisassociateRouteTable { association: association.id.clone() });
            calls.extend(leave.map(Call::Change));
            calls.push(associate(subnet, builder));
            details.push(format!("+ {subnet}"));
            let had = builder.applied().into_iter().any(|cluster| {
                let tables = network::network(cluster).route_tables;
                tables.iter().any(|had| had.id == table.id && had.subnets.contains(subnet))
            });
            if had && builder.was_finished(&table.id) && builder.was_finished(subnet) && builder.exists(subnet) {
                let is = other.map_or("not one of the cluster's", |(other, _)| other.as_str());
                drift.push(Drift::new(&table.id, &have.id, format!("route table of {subnet}"), is, &have.id));
            }
        }
        foreign_routes(builder, table, have);
        if !calls.is_empty() {
            let mut action = update(ActionKind::Routes, table.id.clone(), calls, "routes or subnets differ".into());
            action.details = details;
            action.after = wait_for;
            builder.drifted(&mut action, drift);
            builder.add(action);
        }
    }
}

fn set_route(builder: &Builder<'_>, table: &ResourceId, (destination, target): (IpNet, &ResourceId), exists: bool) -> Call {
    let nat = matches!(target, ResourceId::NatGateway(_));
    let (table, target) = (builder.id_of(table), builder.id_of(target));
    Call::Change(match exists {
        true => Change::ReplaceRoute { table, destination, target, nat },
        false => Change::CreateRoute { table, destination, target, nat },
    })
}

/// Drift of a default route that leads to `is`, unless an applied spec had it lead there, or its target is what is gone.
fn route_by_hand(builder: &Builder<'_>, table: &network::RouteTable, id: &str, to: IpNet, is: Option<&str>) -> Option<Drift> {
    let recorded = &builder.input.recorded.resources;
    let targets = builder.applied().into_iter().filter_map(|cluster| {
        let had = network::network(cluster).route_tables.into_iter().find(|had| had.id == table.id)?;
        let (_, target) = had.routes().find(|(destination, _)| *destination == to)?;
        recorded.get(target).map(|record| record.id.as_str())
    });
    let targets: Vec<&str> = targets.collect();
    let was = targets.first()?;
    let explained = is.is_some_and(|is| targets.contains(&is)) || !builder.was_finished(&table.id);
    (!explained).then(|| Drift::new(&table.id, id, format!("route {to}"), is.unwrap_or("nothing"), *was))
}

/// Routes and subnets that somebody added: peerings, endpoints. Nobody asked for them, and somebody may need them.
fn foreign_routes(builder: &mut Builder<'_>, table: &network::RouteTable, have: &RouteTable) {
    let own: Vec<String> = table.routes().map(|(destination, _)| destination.to_string()).collect();
    let foreign = have.routes.iter().filter(|route| route.target != "local" && !own.contains(&route.destination));
    for route in foreign {
        let drift = Drift::new(&table.id, &have.id, format!("route {}", route.destination), &route.target, "nothing");
        let option = match (route.destination.starts_with("pl-"), route.destination.contains(':')) {
            (true, _) => "prefix-list-id",
            (_, true) => "ipv6-cidr-block",
            _ => "cidr-block",
        };
        let next = format!("aws ec2 delete-route --route-table-id {} --destination-{option} {}", have.id, route.destination);
        builder.left_alone(drift, next);
    }
    let ours: Vec<&str> = builder.desired.network.subnets.iter().filter_map(|subnet| builder.found.id(&subnet.id)).collect();
    for association in &have.associations {
        let whose = association.subnet.as_deref().unwrap_or("the VPC's main route table");
        // A zone that leaves the spec takes its subnet along.
        let leaving = builder.found.subnets.values().flatten().any(|subnet| Some(&subnet.id) == association.subnet.as_ref());
        if !ours.contains(&whose) && !leaving {
            let drift = Drift::new(&table.id, &have.id, format!("association with {whose}"), "there", "not there");
            let next = format!("aws ec2 disassociate-route-table --association-id {}", association.id);
            builder.left_alone(drift, next);
        }
    }
}
