//! The parts of a cluster's network that other people's machines use. AWS would let a delete take their routes away.

use std::collections::BTreeSet;

use crate::desired::ResourceId;
use crate::observed::{Around, NetworkInterface, Observed, RouteTable};
use crate::plan::action::Plan;
use crate::plan::deletion::blockers::is_foreign_machine;
use crate::plan::found::Found;
use crate::recorded::State;

#[derive(Default)]
pub struct InUse(BTreeSet<ResourceId>);

impl InUse {
    /// `own`: the ids of the cluster's objects.
    pub fn find(state: &State, observed: &Observed, around: &Around, own: &BTreeSet<String>) -> Self {
        let machines: Vec<&NetworkInterface> =
            around.interfaces.iter().filter(|one| is_foreign_machine(one, own, around)).collect();
        if machines.is_empty() {
            return Self::default();
        }
        let mut ids: BTreeSet<&str> = machines.iter().flat_map(|one| &one.groups).map(String::as_str).collect();
        // The cluster's security groups name each other, so none can go while one stays.
        if ids.iter().any(|id| own.contains(*id)) {
            ids.extend(observed.security_groups.iter().map(|group| group.id.as_str()));
        }
        let mut subnets: Vec<&str> = machines.iter().map(|one| one.subnet.as_str()).collect();
        while let Some(subnet) = subnets.pop() {
            let is_new = ids.insert(subnet);
            let Some(table) = find_route_table(around, subnet).filter(|_| is_new) else { continue };
            ids.insert(&table.id);
            ids.extend(table.routes.iter().map(|route| route.target.as_str()));
            for gateway in observed.nat_gateways.iter().filter(|one| table.routes.iter().any(|route| route.target == one.id)) {
                ids.extend(gateway.allocations.iter().map(String::as_str));
                subnets.push(&gateway.subnet);
            }
        }
        let found = Found::by_tags(observed, &state.uid, state);
        let used = found.all().into_iter().filter(|(_, id, ..)| ids.contains(id)).map(|(resource, ..)| resource.clone());
        Self(used.chain([ResourceId::Vpc, ResourceId::ZoneAssociation]).collect())
    }

    /// Takes their deletion out of a plan.
    pub fn spare(&self, plan: &mut Plan) {
        let spared: Vec<_> = plan.actions.extract_if(.., |action| self.0.contains(&action.resource)).collect();
        for action in &mut plan.actions {
            action.after.retain(|id| spared.iter().all(|gone| gone.id != *id));
        }
        let names: BTreeSet<String> = spared.iter().map(|action| action.resource.to_string()).collect();
        if !names.is_empty() {
            let billed =
                if spared.iter().any(|one| matches!(one.resource, ResourceId::NatGateway(_))) { ", and are billed," } else { "" };
            plan.warnings
                .push(format!("these stay{billed} because other machines use them: {}", Vec::from_iter(names).join(", ")));
        }
    }
}

/// A subnet without a route table of its own has the VPC's main one.
fn find_route_table<'a>(around: &'a Around, subnet: &str) -> Option<&'a RouteTable> {
    let find = |subnet: Option<&str>| {
        around.route_tables.iter().find(|table| table.associations.iter().any(|one| one.subnet.as_deref() == subnet))
    };
    find(Some(subnet)).or_else(|| find(None))
}
