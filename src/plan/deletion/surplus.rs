//! What `update` deletes.

use std::collections::{BTreeMap, BTreeSet};

use super::{Doomed, actions, leaving};
use crate::desired::ResourceId;
use crate::plan::builder::Builder;
use crate::plan::leaving::release_id;
use crate::plan::{balancer, firewall, machines, nodes, roles};
use crate::recorded::NodePhase;
use crate::task::NodeTask;

/// Objects with the cluster's uid that the cluster does not call for: twins of interrupted runs, machines beyond the count,
/// zones that left the spec.
pub fn surplus(builder: &mut Builder<'_>) {
    let wanted = wanted(builder);
    let mut drains = BTreeMap::new();
    let mut doomed = vec![];
    let mut refused = vec![];
    for (resource, id, object_tags, twin) in builder.found.all() {
        let stays = match resource {
            ResourceId::Instance(slot) => builder.is_wanted(slot),
            ResourceId::IamRole(role) | ResourceId::InstanceProfile(role) => roles::stays(builder, *role),
            ResourceId::LoadBalancer | ResourceId::TargetGroup => builder.input.cluster.api.load_balancer.is_some(),
            other => wanted.contains(other),
        };
        if stays && !twin {
            continue;
        }
        if let (ResourceId::Instance(slot), false) = (resource, twin) {
            match object_tags.get("kubewright.io/role").map(String::as_str) {
                // Its member goes first.
                Some("etcd") if builder.has(&release_id(slot)) => continue,
                Some("control-plane") if builder.input.cluster.has_etcd_apart() && is_joined(builder, slot, id) => {
                    drains.insert(slot.clone(), reason(builder, slot));
                }
                Some("control-plane")
                    if builder.input.recorded.nodes.get(slot).is_some_and(|node| node.phase >= NodePhase::Prepared) =>
                {
                    refused.push(slot.clone());
                    continue;
                }
                Some("node") if is_joined(builder, slot, id) => drop(drains.insert(slot.clone(), reason(builder, slot))),
                _ => {}
            }
        }
        doomed.push(Doomed { resource: resource.clone(), id: id.to_owned(), twin, leaving: false });
    }
    if doomed.iter().any(|doomed| !matches!(doomed.resource, ResourceId::Instance(_))) {
        doomed.extend(leaving(builder.input.observed, builder.input.uid));
    }
    for slot in refused {
        builder.error(
            format!("control plane {slot} is to go; its etcd member must be removed first"),
            format!(
                "set the count back; or, if a roll was interrupted:  kubewright rolling-update {} --abort --yes",
                builder.input.cluster.name
            ),
        );
    }
    // A control plane without a member goes like a worker, once the API's names lead to the others.
    let names = builder.plan.actions.iter().filter(|action| action.resource == ResourceId::Records);
    let names: Vec<String> = names.map(|action| action.id.clone()).chain(balancer::ready()).collect();
    let records = names.iter().filter(|_| builder.input.cluster.has_etcd_apart());
    let records: Vec<String> = records.chain(&builder.members).cloned().collect();
    let mut why = BTreeMap::new();
    for (slot, reason) in &drains {
        let mut drain = nodes::task(NodeTask::Drain, slot, records.clone());
        drain.reasons = vec![reason.clone()];
        drain.disruptive = Some("its pods move to other nodes".into());
        drain.details.extend(nodes::forced_drain(builder, slot));
        why.insert(ResourceId::Instance(slot.clone()), (drain.id.clone(), reason.clone()));
        builder.add(drain);
    }
    let tables: Vec<String> = builder.desired.network.route_tables.iter().map(|table| format!("routes {}", table.id)).collect();
    let rules: Vec<String> = builder.desired.security_groups.iter().map(|group| firewall::rules_id(group.role)).collect();
    for mut action in actions(doomed, builder.found, builder.input.observed, &why, None) {
        // What stays lets go of it first.
        match action.resource {
            ResourceId::NatGateway(_) => action.after.extend(tables.clone()),
            ResourceId::SecurityGroup(_) => action.after.extend(rules.clone()),
            ResourceId::Subnet(..) => action.after.extend(balancer::ready()),
            ResourceId::LoadBalancer => {
                action.after.extend(names.clone());
                action.disruptive = Some("connections through it end, and clients may remember it for a minute".into());
            }
            _ => {}
        }
        builder.add(action);
    }
}

fn is_joined(builder: &Builder<'_>, slot: &str, id: &str) -> bool {
    builder.input.recorded.nodes.get(slot).is_some_and(|node| node.instance == id && node.phase >= NodePhase::Joined)
}

fn reason(builder: &Builder<'_>, slot: &str) -> String {
    let resource = ResourceId::Instance(slot.to_owned());
    let instance = builder.found.instances.get(&resource).and_then(|twins| twins.first());
    let group = instance.and_then(|instance| machines::slot_of(&resource, instance)).map(|slot| slot.group);
    let group = group.unwrap_or_default();
    let count =
        |cluster: Option<&crate::cluster::Cluster>| cluster.and_then(|cluster| cluster.group(&group)).map(|group| group.count);
    match (count(builder.input.previous), count(Some(builder.input.cluster))) {
        (_, None) => format!("instance group {group} left the spec"),
        (Some(before), Some(now)) if before != now => format!("count {before} -> {now}"),
        (_, Some(now)) => format!("beyond the count of {now}"),
    }
}

/// But for machines.
fn wanted(builder: &Builder<'_>) -> BTreeSet<ResourceId> {
    let network = &builder.desired.network;
    let mut wanted: BTreeSet<ResourceId> = [ResourceId::Vpc, ResourceId::InternetGateway, ResourceId::KeyPair].into();
    wanted.extend(network.subnets.iter().map(|subnet| subnet.id.clone()));
    wanted.extend(
        network.nat_zones.iter().flat_map(|zone| [ResourceId::NatAddress(zone.clone()), ResourceId::NatGateway(zone.clone())]),
    );
    wanted.extend(network.route_tables.iter().map(|table| table.id.clone()));
    wanted.extend(builder.desired.security_groups.iter().map(|group| ResourceId::SecurityGroup(group.role)));
    wanted
}
