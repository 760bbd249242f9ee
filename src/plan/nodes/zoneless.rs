//! Clusters on EC2 without a hosted zone: workers have the addresses of the control-plane nodes in `/etc/hosts`, as hosts do.

use crate::change::Change;
use crate::cluster::Role;
use crate::desired::dns::{bastion_name, owner_uid};
use crate::desired::{ResourceId, Slot};
use crate::plan::action::{Action, Call, Verb, Work};
use crate::plan::aws::{dns, zone};
use crate::plan::builder::{Builder, update};
use crate::plan::nodes::peers;
use crate::plan::{ActionId, ActionKind};
use crate::task::NodeTask;

/// Points workers at the control-plane nodes once those have joined. With a hosted zone, workers that still have addresses lose them
/// once the records are there.
pub(crate) fn point_workers(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let whole = state.with_leaving(cluster);
    let changes_planes = |action: &&Action| match &action.work {
        Work::Node { task: NodeTask::Init | NodeTask::JoinControlPlane, .. } => true,
        Work::Node { task: NodeTask::Forget, slot, .. } => Slot::role(slot, &whole) == Some(Role::ControlPlane),
        Work::Node { .. } | Work::Calls(_) => false,
    };
    let actions = || builder.plan.actions.iter();
    let mut last: Vec<ActionId> = actions().filter(changes_planes).map(|action| action.id.clone()).collect();
    let changes = !last.is_empty() && !cluster.has_zone();
    last.extend(actions().filter(|action| action.resource == ResourceId::Records).map(|action| action.id.clone()));
    last.extend(zone::association_ids());
    peers::point(builder, &mut last, Role::Node, changes);
    delete_records(builder, last);
}

/// The records of a zone that was added to the spec, and removed again before that was applied.
fn delete_records(builder: &mut Builder<'_>, after: Vec<ActionId>) {
    let (cluster, names) = (builder.input.cluster, &builder.desired.names);
    let Some(zone) = builder.input.recorded.resources.get(&ResourceId::Records).filter(|_| !cluster.has_zone()) else { return };
    let ours = [&names.api, &names.api_internal, &bastion_name(&cluster.name), &names.owner];
    let records: Vec<_> = builder.input.observed.records.iter().filter(|record| ours.contains(&&record.name)).collect();
    let mut owners = records.iter().flat_map(|record| &record.values).filter_map(|value| owner_uid(&cluster.name, value));
    if owners.any(|uid| uid == builder.input.uid) {
        let change = Change::ChangeRecords { zone: zone.id.clone(), changes: records.into_iter().map(dns::deletion).collect() };
        let action =
            update(ActionKind::Delete, ResourceId::Records, vec![Call::Change(change)], "the spec has no api.dns_zone".into());
        builder.add(Action { verb: Verb::Delete, after, ..action });
    }
}
