//! The records of external-dns, in the plan of a delete. A record goes only if its ownership record names the cluster's uid.

use std::collections::{BTreeMap, BTreeSet};

use crate::change::Change;
use crate::desired::ResourceId;
use crate::desired::addons::external_dns::{OWNER_PREFIX, WILDCARD, read_domains};
use crate::desired::dns::owned_names;
use crate::observed::{Observed, RecordSet};
use crate::plan::Blocker;
use crate::plan::action::{Action, Call, Plan, Verb, Work, delete_id};
use crate::plan::aws::dns;
use crate::recorded::State;

/// Route 53 takes 1,000 values and 32,000 characters in one request.
const OWNERS_IN_BATCH: usize = 20;

/// The domains in which the cluster may have records. Without a state, the policy of its role tells them.
pub fn list_domains(state: &State, observed: &Observed) -> BTreeSet<String> {
    let of_roles = observed.roles.iter().flat_map(|role| &role.policy).flat_map(read_domains);
    state.domains.iter().chain(&state.model.features.external_dns).cloned().chain(of_roles).collect()
}

/// Adds the deletion of the cluster's records in one hosted zone.
pub fn delete(plan: &mut Plan, zone: &str, records: &[RecordSet]) {
    let groups = group_own_records(plan, records).into_iter();
    let (going, staying): (Vec<_>, Vec<_>) = groups.partition(|group| group.iter().all(|record| is_deletable(record)));
    for record in staying.iter().filter_map(|group| group.first()) {
        keep(plan, zone, &record.name, "of external-dns, with a routing policy that kubewright cannot delete");
    }
    if going.is_empty() {
        return;
    }
    let delete_batch = |groups: &[Vec<&RecordSet>]| {
        let changes = groups.iter().flatten().copied().map(dns::deletion).collect();
        Call::Change(Change::ChangeRecords { zone: zone.to_owned(), changes })
    };
    let resource = ResourceId::ExternalRecords(zone.to_owned());
    let action = Action {
        id: delete_id(&resource, None),
        verb: Verb::Delete,
        resource,
        reasons: vec!["of external-dns".into()],
        details: going.iter().flatten().map(|record| format!("- {} {}", record.name.escape_debug(), record.kind)).collect(),
        after: vec![],
        disruptive: None,
        work: Work::Calls(going.chunks(OWNERS_IN_BATCH).map(delete_batch).collect()),
    };
    insert_action(plan, action);
}

/// Names records that the delete leaves.
pub fn keep(plan: &mut Plan, zone: &str, name: &str, why: &str) {
    let next = format!("aws route53 list-resource-record-sets --hosted-zone-id {zone}");
    plan.kept.push(Blocker { kind: "DNS records".into(), id: name.escape_debug().to_string(), whose: why.into(), next });
}

/// After the machines, where external-dns would create the records again, and before the roles, which tell the domains.
fn insert_action(plan: &mut Plan, mut action: Action) {
    let is_machine = |other: &Action| matches!(other.resource, ResourceId::Instance(_));
    action.after = plan.actions.iter().filter(|other| is_machine(other)).map(|other| other.id.clone()).collect();
    let position = plan.actions.iter().rposition(is_machine).map_or(0, |last| last + 1);
    for later in plan.actions.iter_mut().skip(position) {
        if matches!(later.resource, ResourceId::IamRole(_) | ResourceId::PodRole(_)) {
            later.after.push(action.id.clone());
        }
    }
    plan.actions.insert(position, action);
}

fn is_deletable(record: &RecordSet) -> bool {
    !record.special || record.routing.is_some()
}

/// Each group is the records of one ownership record, and then that record.
fn group_own_records<'a>(plan: &Plan, records: &'a [RecordSet]) -> Vec<Vec<&'a RecordSet>> {
    let label = format!("external-dns/owner={}", plan.uid);
    let is_own = |record: &&RecordSet| {
        let names_cluster = matches!(record.values.as_slice(), [text] if text.split(',').any(|part| part == label));
        record.kind == "TXT" && record.name.starts_with(OWNER_PREFIX) && names_cluster
    };
    let key = |name: String, record: &'a RecordSet| (name, record.set_identifier(), is_deletable(record));
    let mut groups: BTreeMap<_, _> =
        records.iter().filter(is_own).map(|owner| (key(owner.name.clone(), owner), vec![owner])).collect();
    let reserved = owned_names(&plan.cluster);
    for record in records.iter().filter(|record| record.kind != "TXT" && !reserved.contains(&record.name)) {
        let owner = name_owners(record).map(|name| key(name, record)).find(|owner| groups.contains_key(owner));
        if let Some(group) = owner.and_then(|owner| groups.get_mut(&owner)) {
            group.insert(0, record);
        }
    }
    groups.into_values().collect()
}

/// The names that a record's ownership record can have. Before 0.22, external-dns counts an alias of the type A as a CNAME.
fn name_owners(record: &RecordSet) -> impl Iterator<Item = String> {
    let former = (record.kind == "A" && record.alias_zone.is_some()).then(|| "cname".to_owned());
    let name = record.name.strip_prefix("*.").map_or_else(|| record.name.clone(), |rest| format!("{WILDCARD}.{rest}"));
    former.into_iter().chain([record.kind.to_ascii_lowercase()]).map(move |kind| format!("{OWNER_PREFIX}{kind}.{name}"))
}
