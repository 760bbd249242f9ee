//! The machines that node tasks work with, as they are recorded.

use std::collections::BTreeMap;

use crate::apply::world::{Addresses, NodeInputs};
use crate::cluster::{Cluster, Federation, InstanceGroup, Role};
use crate::desired::machines::node_name;
use crate::desired::{ResourceId, Slot, tags};
use crate::observed::Instance;
use crate::recipe::{Fleet, Machine};
use crate::recorded::{NodePhase, State};

/// Machines of the recorded state; `addresses` are newer than the recorded ones.
pub fn fleet_of(state: &State, inputs: &NodeInputs, addresses: &Addresses) -> Fleet {
    let mut machines = BTreeMap::new();
    let mut ready_control_planes = vec![];
    let peers = BTreeMap::from([Role::ControlPlane, Role::Node].map(|role| (role, state.peers(&inputs.cluster, role))));
    let virtual_ip = state.virtual_ip(&inputs.cluster);
    let own_vpc = || state.resources.get(&ResourceId::Vpc).map(|record| record.id.clone());
    let federation = state.federation.clone().map(|known| Federation { vpc: known.vpc.clone().or_else(own_vpc), ..known });
    for (resource, record) in &state.resources {
        let ResourceId::Instance(name) = resource else { continue };
        let Some((group, zone)) = place(&inputs.cluster, name) else { continue };
        let node = state.nodes.get(name).filter(|node| node.instance == record.id);
        let (private, public) = addresses.get(resource).cloned().unwrap_or_default();
        let serves = |phase: NodePhase| phase.serves() || (inputs.in_place && phase == NodePhase::Drained);
        if group.role.serves_api() && !Slot::is_former(name) && node.is_some_and(|node| serves(node.phase)) {
            ready_control_planes.push(name.clone());
        }
        let machine = Machine {
            slot: name.clone(),
            group: group.name.clone(),
            node: node_name(&record.id).into(),
            instance: record.id.clone(),
            zone,
            host: state.hosts.get(name).map(|known| known.host.clone()),
            peers: peers.get(&group.role).cloned().unwrap_or_default(),
            private_address: private.or_else(|| record.private_address.clone()).unwrap_or_default(),
            public_address: public.or_else(|| record.public_address.clone()),
            login: state.login(node, group),
            runner_key: state.runner_key.clone(),
            is_customized: node.is_some_and(|node| node.customized.is_some()),
            virtual_ip: virtual_ip
                .clone()
                .filter(|_| group.role.serves_api() && node.is_some_and(|node| node.phase != NodePhase::Leaving)),
            spot: None,
            parts: vec![],
            trusts_two_cas: inputs.pki.trusts_two(),
            restores_etcd: state.restores_etcd(),
            trial: state.wanted_trial().filter(|_| group.role.serves_api()).cloned(),
            federation: federation.clone().filter(|_| group.role.serves_api()),
            host_keys: node.map(|node| node.host_keys.clone()).unwrap_or_default(),
            marks: node.and_then(|node| node.given(state.applied_model.as_ref(), &group.name)).unwrap_or_default(),
        };
        machines.insert(name.clone(), machine);
    }
    let mut apart: Vec<_> =
        inputs.cluster.has_etcd_apart().then(|| state.served(&inputs.cluster, Role::Etcd)).into_iter().flatten().collect();
    apart.sort_by_key(|(_, node, _)| node.phase);
    let etcd_machines = apart.into_iter().map(|(slot, ..)| slot.clone()).filter(|slot| !Slot::is_former(slot)).collect();
    let mut cluster = inputs.cluster.clone();
    cluster.network.underlay.found = state.hosts.values().filter_map(|known| known.host.interface.clone()).collect();
    Fleet {
        uid: state.uid.clone(),
        iam_arns: crate::desired::pod_roles::arns(&state.partition, &state.account),
        cluster,
        pki: inputs.pki.clone(),
        machines,
        ready_control_planes,
        etcd_machines,
    }
}

/// Puts the machine into its slot that a task is about and that is gone; another may live there now.
pub(super) fn with_gone(fleet: &mut Fleet, slot: &str, gone: String) {
    if let Some(machine) = fleet.machines.get_mut(slot) {
        (machine.node, machine.instance) = (node_name(&gone).into(), gone);
        return;
    }
    let Some((group, zone)) = place(&fleet.cluster, slot) else { return };
    let lost = Machine {
        slot: slot.to_owned(),
        group: group.name.clone(),
        node: node_name(&gone).into(),
        instance: gone,
        zone,
        ..Machine::default()
    };
    fleet.machines.insert(slot.to_owned(), lost);
}

/// Adds the running machines of Auto Scaling groups. They have no slots, so each goes by its instance id.
pub fn with_scaled(fleet: &mut Fleet, instances: &[Instance]) {
    for instance in instances.iter().filter(|one| one.runs() && !one.tags.contains_key(tags::RESOURCE)) {
        let Some(group) = instance.tags.get(tags::GROUP).and_then(|name| fleet.cluster.group(name)) else { continue };
        let machine = Machine {
            slot: instance.id.clone(),
            group: group.name.clone(),
            node: instance.id.clone(),
            instance: instance.id.clone(),
            zone: instance.zone.clone(),
            private_address: instance.private_address.clone().unwrap_or_default(),
            public_address: instance.public_address.clone(),
            login: fleet.cluster.login(group),
            ..Machine::default()
        };
        fleet.machines.insert(instance.id.clone(), machine);
    }
}

/// Group and zone of a slot's text.
fn place<'a>(cluster: &'a Cluster, slot: &str) -> Option<(&'a InstanceGroup, String)> {
    let slot = Slot::read(slot, cluster.region())?;
    Some((cluster.group(&slot.group)?, slot.zone))
}

/// Where the recorded machines are now. They are matched by id, because a copy of an instance has its tags.
pub fn addresses(state: &State, instances: &[Instance]) -> Addresses {
    let by_id: BTreeMap<&str, &Instance> = instances.iter().map(|instance| (instance.id.as_str(), instance)).collect();
    let machines = state.resources.iter().filter(|(resource, _)| matches!(resource, ResourceId::Instance(_)));
    machines
        .filter_map(|(resource, record)| {
            let instance = by_id.get(record.id.as_str())?;
            Some((resource.clone(), (instance.private_address.clone(), instance.public_address.clone())))
        })
        .collect()
}
