//! What `update` deletes.

use std::collections::BTreeSet;

use super::{Doomed, actions, leaving};
use crate::desired::{ResourceId, Slot, pod_roles};
use crate::plan::aws::{balancer, firewall, roles, runner, scaling};
use crate::plan::builder::Builder;
use crate::plan::nodes::departures::{self, Departure};
use crate::plan::nodes::leaving::release_id;
use crate::plan::nodes::{addons, zoneless};
use crate::plan::{Action, ActionId, ActionKind, Verb};
use crate::recorded::NodePhase;

/// Objects with the cluster's uid that the cluster does not call for: twins of interrupted runs, machines beyond the count,
/// zones that left the spec.
pub fn surplus(builder: &mut Builder<'_>) {
    let wanted = wanted(builder);
    let known = builder.input.recorded.with_leaving(builder.input.cluster);
    let has_api = builder.input.recorded.nodes.values().any(|node| node.adopted || node.phase >= NodePhase::Serving);
    let (mut doomed, mut workers, mut planes, mut bastions) = (vec![], vec![], vec![], vec![]);
    for (resource, id, object_tags, twin) in builder.found.all() {
        let stays = match resource {
            ResourceId::Instance(slot) => builder.is_wanted(slot),
            ResourceId::IamRole(role) | ResourceId::InstanceProfile(role) => roles::stays(builder, *role),
            ResourceId::LoadBalancer | ResourceId::TargetGroup => builder.input.cluster.api.load_balancer.is_some(),
            ResourceId::PodRole(account) => pod_roles::list_accounts(builder.input.cluster).contains(account),
            ResourceId::OidcProvider(url) => builder.input.cluster.iam.issuer.as_ref().is_some_and(|issuer| issuer.0 == *url),
            // Its machines are drained first, by actions of their own.
            ResourceId::ScalingGroup(_) => true,
            ResourceId::LaunchTemplate(name) => scaling::wants_template(builder, name),
            ResourceId::Runner => builder.input.cluster.runner.is_some(),
            ResourceId::RunnerTemplate(_) => runner::wants_template(builder, resource),
            other => wanted.contains(other),
        };
        if stays && !twin {
            continue;
        }
        if let (ResourceId::Instance(slot), false) = (resource, twin) {
            let departure = departure(builder, slot, id);
            match object_tags.get("kubewright.io/role").map(String::as_str) {
                // Its member goes first.
                Some("etcd") if builder.has(&release_id(slot)) => continue,
                Some("control-plane") if builder.ends(resource, id) => continue,
                Some("etcd") if departure.is_some() && builder.input.cluster.has_etcd_apart() => {
                    builder.plan.warnings.push(format!(
                        "{slot} ({id}) may be a member of etcd; it stays until it is recorded in a group of the spec"
                    ));
                    continue;
                }
                Some("control-plane" | "node")
                    if departure.as_ref().is_some_and(|one| known.group(&one.slot.group).is_none()) =>
                {
                    let what = format!("{slot} ({id}) cannot be drained: neither the spec nor the state has its instance group");
                    builder.error(what, "add that group to the spec; a later update can remove it again");
                    continue;
                }
                Some("control-plane") => planes.extend(departure),
                Some("node") if departure.as_ref().is_some_and(|worker| departures::leave_to_roll(builder, worker)) => continue,
                Some("node") => workers.extend(departure.filter(|worker| has_api || worker.phase >= NodePhase::Joined)),
                Some("bastion") if builder.input.cluster.has_bastion() => bastions.push(resource.clone()),
                _ => {}
            }
        }
        doomed.push(Doomed { resource: resource.clone(), id: id.to_owned(), twin, leaving: false });
    }
    if doomed.iter().any(|doomed| !matches!(doomed.resource, ResourceId::Instance(_))) {
        doomed.extend(leaving(builder.input.observed, builder.input.uid));
    }
    let mut departed = departures::workers(builder, &workers);
    departed.extend(departures::control_planes(builder, &planes));
    zoneless::point_workers(builder);
    // A plan that is refused does not show the termination of a control-plane node that has not left.
    doomed.retain(|doomed| {
        let stays = |plane: &Departure| {
            doomed.resource == ResourceId::Instance(plane.name.clone()) && !departed.contains_key(&doomed.resource)
        };
        doomed.twin || !planes.iter().any(stays)
    });
    let ids = |is_meant: fn(&Action) -> bool| {
        builder.plan.actions.iter().filter(|action| is_meant(action)).map(|action| action.id.clone()).collect()
    };
    let [records, node_work]: [Vec<ActionId>; 2] =
        [ids(|action| action.resource == ResourceId::Records), ids(|action| action.verb == Verb::Node)];
    let scaled: Vec<ActionId> = ids(|action| {
        matches!((&action.resource, action.verb), (ResourceId::ScalingGroup(_), _) | (ResourceId::Instance(_), Verb::Delete))
    });
    let scaled = if builder.found.scaling_groups.is_empty() { vec![] } else { scaled };
    let names = [records, balancer::ready()].concat();
    let tables: Vec<ActionId> =
        builder.desired.network.route_tables.iter().map(|table| ActionKind::Routes.of(&table.id)).collect();
    let rules: Vec<ActionId> = builder.desired.security_groups.iter().map(|group| firewall::rules_id(group.role)).collect();
    for mut action in actions(doomed, builder.found, builder.input.observed, &departed, None) {
        if !matches!(action.resource, ResourceId::Instance(_)) {
            action.after.extend(scaled.clone());
        }
        // What stays lets go of it first.
        match action.resource {
            ResourceId::PodRole(_) => action.after.extend(addons::ids(&builder.plan)),
            ResourceId::RunnerTemplate(_) => action.after.extend(runner::list_changes()),
            ResourceId::NatGateway(_) => action.after.extend(tables.clone()),
            ResourceId::SecurityGroup(_) => action.after.extend(rules.clone()),
            ResourceId::Subnet(..) => {
                action.after.extend(balancer::ready().into_iter().chain(builder.members.clone()).chain(runner::list_changes()))
            }
            // Connections may lead through it until the last machine is done.
            ResourceId::Instance(_) if bastions.contains(&action.resource) => action.after.extend(node_work.clone()),
            ResourceId::LoadBalancer => {
                action.after.extend(names.clone());
                action.disruptive = Some("connections through it are closed, and clients may cache it for a minute".into());
            }
            _ => {}
        }
        builder.add(action);
    }
}

/// How far the instance in a slot has come, and why it leaves; `None`: it is known not to have joined.
fn departure(builder: &Builder<'_>, name: &str, id: &str) -> Option<Departure> {
    let phase = match builder.input.recorded.nodes.get(name).filter(|node| node.instance == id) {
        Some(node) if !node.may_have_joined() => return None,
        Some(node) => node.phase.max(NodePhase::Prepared),
        // Its launch had no answer, so nothing was done on it.
        None if builder
            .input
            .recorded
            .intents
            .values()
            .any(|intent| intent.resource == ResourceId::Instance(name.to_owned())) =>
        {
            return None;
        }
        None => NodePhase::Prepared,
    };
    let slot = Slot::read(name, builder.input.cluster.region())?;
    let before = builder.input.previous.and_then(|cluster| cluster.group(&slot.group)).map(|group| group.slot_count());
    let reason = match (before, builder.input.cluster.group(&slot.group)) {
        (_, None) => format!("instance group {} was removed from the spec", slot.group),
        _ if departures::has_left(builder, &slot) => format!("zone {} was removed from the instance group", slot.zone),
        (_, Some(now)) if now.scaling().is_some() => "a machine of the Auto Scaling group takes its place".into(),
        (Some(before), Some(now)) if before != now.slot_count() => format!("count {before} -> {}", now.slot_count()),
        (_, Some(now)) => format!("exceeds the count of {}", now.slot_count()),
    };
    Some(Departure { name: name.to_owned(), slot, phase, reason })
}

/// But for machines.
fn wanted(builder: &Builder<'_>) -> BTreeSet<ResourceId> {
    let network = &builder.desired.network;
    let mut wanted: BTreeSet<ResourceId> = [ResourceId::Vpc, ResourceId::InternetGateway, ResourceId::KeyPair].into();
    wanted.extend(network.route_tables.iter().filter_map(|table| table.ipv6_route.clone()));
    wanted.extend(network.subnets.iter().map(|subnet| subnet.id.clone()));
    wanted.extend(
        network.nat_zones.iter().flat_map(|zone| [ResourceId::NatAddress(zone.clone()), ResourceId::NatGateway(zone.clone())]),
    );
    wanted.extend(network.route_tables.iter().map(|table| table.id.clone()));
    wanted.extend(builder.desired.security_groups.iter().map(|group| ResourceId::SecurityGroup(group.role)));
    wanted
}
