//! Route 53 records: ownership, publication of control planes, the bastion's name.

use std::collections::BTreeSet;

use crate::change::{Change, RecordChange, RecordVerb, Ref};
use crate::cluster::Role;
use crate::desired::dns::{bastion_name, owner_value};
use crate::desired::{Machine, ResourceId};
use crate::observed::InstanceState;
use crate::observed::{HostedZone, RecordSet};
use crate::plan::action::{Action, Call};
use crate::plan::aws::zone;
use crate::plan::builder::{Builder, await_id, create, create_id, update};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::NodePhase;

pub(crate) fn observed<'a>(builder: &Builder<'a>, name: &str, kind: &str) -> Option<&'a RecordSet> {
    builder.input.observed.records.iter().find(|record| record.name == name && record.kind == kind)
}

fn observed_values(builder: &Builder<'_>, name: &str, kind: &str) -> Option<Vec<String>> {
    observed(builder, name, kind).map(|record| sorted(record.values.clone()))
}

fn sorted(mut values: Vec<String>) -> Vec<String> {
    values.sort();
    values
}

/// Whether the ownership record was deleted by hand: it is recorded as made, and every record that it marks holds nothing but
/// addresses of the cluster's machines.
fn lost_its_mark(builder: &Builder<'_>, zone: &HostedZone) -> bool {
    let recorded = builder.input.recorded;
    let machines =
        builder.input.observed.instances.iter().flat_map(|instance| [&instance.private_address, &instance.public_address]);
    let addresses: BTreeSet<&String> = recorded
        .resources
        .values()
        .flat_map(|record| [&record.private_address, &record.public_address])
        .chain(machines)
        .flatten()
        .collect();
    let names = &builder.desired.names;
    let ours = [Some(&names.api), Some(&names.api_internal), names.bastion.as_ref()];
    let mut marked = builder.input.observed.records.iter().filter(|record| ours.contains(&Some(&record.name)));
    recorded.resources.get(&ResourceId::Records).is_some_and(|record| record.id == zone.id)
        && builder.was_finished(&ResourceId::Records)
        && marked.all(|record| {
            let is_own =
                record.leads_to_balancer_of(&recorded.cluster) || record.values.iter().all(|value| addresses.contains(value));
            is_own && !record.special
        })
}

/// The ownership record comes before every other record and every machine; it is created, never overwritten.
pub fn ownership(builder: &mut Builder<'_>) {
    let names = &builder.desired.names;
    let value = owner_value(&builder.input.cluster.name, builder.input.uid);
    let Some(zone) = zone::of(builder).cloned() else { return };
    let zone = &zone;
    match observed_values(builder, &names.owner, "TXT") {
        Some(values) if values.contains(&value) => {}
        Some(values) => builder.error(
            format!("the records of {} belong to another cluster: {}", builder.input.cluster.name, values.join(", ")),
            format!("choose another name, or delete that cluster; the owner is recorded in the TXT record {}", names.owner),
        ),
        None => {
            let ours = [Some(&names.api), Some(&names.api_internal), names.bastion.as_ref()];
            let foreign: Vec<String> = ours
                .into_iter()
                .flatten()
                .filter(|name| builder.input.observed.records.iter().any(|record| record.name == **name))
                .cloned()
                .collect();
            let lost = lost_its_mark(builder, zone);
            if !foreign.is_empty() && !lost {
                builder.error(
                    format!("records exist that kubewright did not create: {}", foreign.join(", ")),
                    "delete them, or choose another name",
                );
                return;
            }
            let record = RecordChange {
                verb: RecordVerb::Create,
                name: names.owner.clone(),
                kind: "TXT".into(),
                ttl: 300,
                values: vec![Ref::Known(value)],
                alias_zone: None,
                routing: None,
            };
            let change = Change::ChangeRecords { zone: zone.id.clone(), changes: vec![record] };
            let calls = vec![Call::Change(change), Call::Record(zone.id.clone())];
            let mut action = create(ResourceId::Records, calls, vec![]);
            let all = [&names.api, &names.api_internal].into_iter().chain(&names.bastion);
            action.details = all.map(|name| format!("{name} in {}", zone.name)).collect();
            builder.add(action);
        }
    }
}

/// Whether the cluster's records are marked as this cluster's.
fn is_owned(builder: &Builder<'_>) -> bool {
    let value = owner_value(&builder.input.cluster.name, builder.input.uid);
    observed_values(builder, &builder.desired.names.owner, "TXT").is_some_and(|values| values.contains(&value))
}

/// Address of a machine: known, or a reference to what this run will learn; `None`: a machine that does not run has none.
fn address(builder: &Builder<'_>, machine: &Machine, public: bool) -> Option<Ref> {
    let reference = if public { Ref::PublicAddress(machine.id.clone()) } else { Ref::PrivateAddress(machine.id.clone()) };
    let Some(instance) = builder.found.instances.get(&machine.id).and_then(|twins| twins.first()) else { return Some(reference) };
    let known = if public { instance.public_address.clone() } else { instance.private_address.clone() };
    known.map(Ref::Known).or_else(|| (instance.state == InstanceState::Pending).then_some(reference))
}

fn wanted(builder: &Builder<'_>, control_planes: &[&Machine]) -> Vec<RecordChange> {
    let names = &builder.desired.names;
    let upsert = |name: &str, public: bool| {
        RecordChange::addresses(name, control_planes.iter().filter_map(|machine| address(builder, machine, public)).collect())
    };
    let mut changes = vec![upsert(&names.api_internal, false)];
    changes.extend(builder.input.cluster.api.load_balancer.is_none().then(|| upsert(&names.api, names.api_public)));
    // A record needs a value: with nothing that runs, the old one stays.
    changes.retain(|change| !change.values.is_empty());
    changes
}

/// Publishes control planes whose API answers. Returns the action's id.
pub fn publish(builder: &mut Builder<'_>, ready: &[&Machine], after: Vec<ActionId>, reason: String) -> ActionId {
    let last = ready.last().map_or("", |machine| &machine.name);
    let id = ActionKind::Publish.of_slot(last);
    let zone_id = zone::of(builder).map(|zone| zone.id.clone()).unwrap_or_default();
    let change = Change::ChangeRecords { zone: zone_id, changes: wanted(builder, ready) };
    let mut action = update(ActionKind::Publish, ResourceId::Records, vec![Call::Change(change)], reason);
    action.id.clone_from(&id);
    action.after = after;
    action.after.push(create_id(&ResourceId::Records));
    // Only a cluster that gains a zone refreshes first. A later refresh leaves the API's names alone.
    action.after.extend(Some(refresh_id()).filter(|refresh| builder.has(refresh)));
    // Whoever waits for the names is to find them.
    action.after.extend(zone::association_ids());
    builder.add(action);
    id
}

pub(crate) fn refuse_foreign(builder: &mut Builder<'_>, name: &str) {
    builder.error(
        format!("record {name} has a routing policy that kubewright did not set"),
        "delete it by hand, then run the same command again: it is recreated",
    );
}

pub(crate) fn refresh_id() -> ActionId {
    ActionKind::Addresses.of(&ResourceId::Records)
}

/// Names whose addresses changed under us (a stop and start, a lost machine), and the bastion's name. `publishing`: the plan writes those of the API anyway.
pub fn refresh(builder: &mut Builder<'_>, publishing: bool) {
    let Some(zone) = zone::of(builder).cloned().filter(|_| !builder.has(&refresh_id())) else { return };
    let names = &builder.desired.names;
    let joined: Vec<&Machine> =
        builder.control_planes().into_iter().filter(|machine| builder.phase(machine) >= NodePhase::Serving).collect();
    let mut changes = if publishing { vec![] } else { wanted(builder, &joined) };
    if let Some(name) = &names.bastion {
        let machines = builder.desired.machines.iter().filter(|machine| machine.role == Role::Bastion);
        let values: Vec<Ref> = machines.filter_map(|machine| address(builder, machine, true)).collect();
        let change = RecordChange::addresses(name, values);
        changes.extend((!change.values.is_empty()).then_some(change));
    }
    let mut details = vec![];
    let mut drift = vec![];
    let no_longer = bastion_name(&builder.input.cluster.name);
    let surplus = builder.input.observed.records.iter().find(|record| record.name == no_longer && record.kind == "A");
    let surplus = surplus.filter(|_| names.bastion.is_none() && is_owned(builder)).cloned();
    let mut special = vec![];
    changes.retain(|change| {
        let want = sorted(change.values.iter().map(ToString::to_string).collect());
        let have = observed(builder, &change.name, "A");
        if have.is_some_and(|record| record.is_foreign_to(&builder.input.cluster.name)) {
            special.push(change.name.clone());
        }
        let values = have.map(|record| sorted(record.values.clone()));
        // The alias of a balancer that has left the spec is nobody's change by hand.
        let is_alias = have.is_some_and(|record| record.alias_zone.is_some());
        let values_differ = values.as_ref() != Some(&want);
        let ttl_differs = !is_alias && have.is_some_and(|record| record.ttl != change.ttl);
        if values_differ {
            let is = values.as_ref().map_or_else(|| "nothing".to_owned(), |values| values.join(", "));
            details.push(format!("~ {}: {is} -> {}", change.name, want.join(", ")));
            drift.extend(by_hand(builder, &change.name, values.as_ref(), &is).filter(|_| !is_alias));
        }
        if let (true, Some(record)) = (ttl_differs, have) {
            details.push(format!("~ {}: TTL {} -> {}", change.name, record.ttl, change.ttl));
            let (attribute, is) = (format!("TTL of {}", change.name), record.ttl.to_string());
            drift.push(Drift::new(&ResourceId::Records, &change.name, attribute, is, change.ttl.to_string()));
        }
        values_differ || ttl_differs
    });
    for name in special {
        refuse_foreign(builder, &name);
    }
    if let Some(record) = surplus {
        details.push(format!("- {}: {}", record.name, record.values.join(", ")));
        changes.push(deletion(&record));
    }
    if changes.is_empty() {
        return;
    }
    let after = builder
        .desired
        .machines
        .iter()
        .filter(|machine| machine.role == Role::Bastion)
        .flat_map(|machine| [create_id(&machine.id), await_id(&machine.id)])
        .chain([create_id(&ResourceId::Records)])
        .collect();
    let change = Change::ChangeRecords { zone: zone.id, changes };
    let reason = if drift.is_empty() { "addresses of machines" } else { BY_HAND };
    let mut action = Action {
        after,
        details,
        ..update(ActionKind::Addresses, ResourceId::Records, vec![Call::Change(change)], reason.into())
    };
    builder.drifted(&mut action, drift);
    builder.add(action);
}

/// Route 53 deletes a record only where the request is equal to it.
pub(crate) fn deletion(record: &RecordSet) -> RecordChange {
    RecordChange {
        verb: RecordVerb::Delete,
        name: record.name.clone(),
        kind: record.kind.clone(),
        ttl: record.ttl,
        values: record.values.iter().cloned().map(Ref::Known).collect(),
        alias_zone: record.alias_zone.clone().map(Ref::Known),
        routing: record.routing.clone(),
    }
}

/// Drift of a name whose values are neither the addresses of machines now nor those that are recorded of them.
fn by_hand(builder: &Builder<'_>, name: &str, values: Option<&Vec<String>>, is: &str) -> Option<Drift> {
    let names = &builder.desired.names;
    let recorded = builder.input.recorded;
    let role = if names.bastion.as_deref() == Some(name) { Role::Bastion } else { Role::ControlPlane };
    // Those that leave the spec are in the record until this plan takes them out.
    let whole = recorded.with_leaving(builder.input.cluster);
    let was = recorded.resources.iter().filter_map(|(id, record)| {
        let ResourceId::Instance(slot) = id else { return None };
        (crate::desired::Slot::role(slot, &whole) == Some(role)).then_some(())?;
        let public = role == Role::Bastion || (name == names.api && names.api_public);
        if public { record.public_address.clone() } else { record.private_address.clone() }
    });
    let was = sorted(was.collect());
    let is_leaving = |address: &&String| {
        let mut records = builder.desired.machines.iter().filter_map(|machine| recorded.resources.get(&machine.id));
        !records.any(|record| [&record.public_address, &record.private_address].contains(&&Some((*address).clone())))
    };
    let staying: Vec<String> = was.iter().filter(|address| !is_leaving(address)).cloned().collect();
    let explained =
        values == Some(&was) || values == Some(&staying) || staying.is_empty() || !builder.was_finished(&ResourceId::Records);
    (!explained).then(|| Drift::new(&ResourceId::Records, name, name, is, was.join(", ")))
}
