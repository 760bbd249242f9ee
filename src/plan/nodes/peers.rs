//! Machines that have to be pointed at other control planes, members of etcd or registries.

use crate::cluster::Role;
use crate::desired::AppliedDigest;
use crate::desired::{Machine, ResourceId, settings};
use crate::plan::ActionId;
use crate::plan::action::Action;
use crate::plan::builder::Builder;
use crate::plan::nodes::dead::{first, why};
use crate::plan::nodes::{task, task_id};
use crate::recorded::NodePhase;
use crate::task::NodeTask;

/// Workers all at once, control planes one after the other. `changes`: this plan changes whom they need.
pub(crate) fn point(builder: &mut Builder<'_>, last: &mut Vec<ActionId>, role: Role, changes: bool) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let wanted = state.peers(cluster, role);
    let before = last.clone();
    let staying = builder.desired.machines.iter().filter(|machine| machine.role == role);
    let mut machines: Vec<(&String, NodePhase)> = staying.map(|machine| (&machine.name, builder.phase(machine))).collect();
    // A control plane that leaves serves until after etcd has changed, and may be the one that new ones join through.
    let whole = (changes && role == Role::ControlPlane).then(|| state.with_leaving(cluster));
    for (slot, node, _) in whole.iter().flat_map(|whole| state.served(whole, role)) {
        let is_up = first(builder.found, &ResourceId::Instance(slot.clone())).is_some_and(|instance| why(instance).is_none());
        machines.extend((is_up && node.phase.serves() && !builder.is_wanted(slot)).then_some((slot, node.phase)));
    }
    for (slot, phase) in machines {
        let is_off = state.nodes.get(slot).is_some_and(|node| node.unpointed || node.peers != wanted);
        let is_due = match phase >= NodePhase::Serving {
            true if role == Role::Node && builder.has(&task_id(NodeTask::Migrate, slot)) => changes,
            true => changes || is_off,
            // It joins while those that leave still serve.
            false => changes && role == Role::Node && (builder.has_serving_host() || builder.has_serving_instance()),
        };
        if !is_due || builder.is_dead(slot) || builder.has(&task_id(NodeTask::Point, slot)) {
            continue;
        }
        let detail = match role {
            Role::Node if cluster.has_zone() => "DNS takes the place of /etc/hosts",
            Role::Node => "/etc/hosts names the control-plane nodes",
            _ if cluster.has_etcd_apart() => "API servers restart, one at a time, if etcd's members have changed",
            _ => "the address of the API on the loopback interface",
        };
        let restart = if role == Role::Node && cluster.network.kube_proxy { "; kube-proxy restarts" } else { "" };
        let after = before
            .iter()
            .cloned()
            .chain([NodeTask::JoinWorker, NodeTask::Divert].map(|earlier| task_id(earlier, slot)))
            .collect();
        let action = Action { details: vec![format!("{detail}{restart}")], ..task(NodeTask::Point, slot, after) };
        if role == Role::Node {
            last.push(action.id.clone());
            builder.add(action);
        } else {
            builder.then(last, action);
        }
    }
}

/// New machines get them when they are prepared.
pub fn registries(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let wanted = settings::registries(cluster);
    let is_due = |machine: &&Machine| {
        let differs = builder
            .input
            .recorded
            .nodes
            .get(&machine.name)
            .is_some_and(|node| !AppliedDigest::is_current(node.registries.as_ref(), wanted.as_ref()));
        differs && builder.phase(machine).serves() && !builder.is_dead(&machine.name)
    };
    let names: Vec<&str> = cluster.registries.iter().map(|registry| registry.name.as_str()).collect();
    let detail = if names.is_empty() { "none any more".to_owned() } else { names.join(", ") };
    for machine in builder.desired.machines.iter().filter(is_due).collect::<Vec<_>>() {
        let mut before = vec![task_id(NodeTask::Configure, &machine.name)];
        // Only a change of etcd's members points a machine this early.
        before.extend(Some(task_id(NodeTask::Point, &machine.name)).filter(|point| builder.has(point)));
        builder.add(Action {
            details: vec![detail.clone()],
            reasons: vec!["the spec changed".into()],
            ..task(NodeTask::Registries, &machine.name, before)
        });
    }
}
