//! What goes, in the order in which AWS lets it go.

use std::collections::{BTreeMap, BTreeSet};

use crate::change::{Asg, Change, Elb, Ipv6, Ref};
use crate::cluster::Role;
use crate::desired::dns::{owned_names, owner_value};
use crate::desired::{Peer, ResourceId, Rule, tags};
use crate::diagnostic::Diagnostic;
use crate::observed::InstanceState;
use crate::observed::{Observed, RecordSet, SecurityGroup, interfaces_of, meant};
use crate::plan::action::{Action, Call, Plan, Until, Verb, Work, delete_id};
use crate::plan::aws::zone::{Tie, tie};
use crate::plan::aws::{balancer, dns, roles, scaling};
use crate::plan::found::Found;
use crate::plan::{ActionId, ActionKind};
use crate::recorded::State;

pub(crate) mod blockers;
pub mod external_records;
mod in_use;
pub mod leftovers;
mod surplus;

pub use in_use::InUse;
pub use surplus::surplus;

/// One object to delete.
struct Doomed {
    resource: ResourceId,
    id: String,
    twin: bool,
    /// On its way out already, by an earlier run or by hand: what it holds can go only after it.
    leaving: bool,
}

impl Doomed {
    fn action_id(&self) -> ActionId {
        if self.leaving {
            return ActionKind::EndOf.of(&self.resource).for_object(&self.id);
        }
        delete_id(&self.resource, self.twin.then_some(self.id.as_str()))
    }

    /// Lower goes first; all of one rank go together. Sources: VPC user guide "Delete your VPC"; reliability of peers
    /// (cluster-api-provider-aws#1846, kops#9578) shows what happens in another order.
    fn rank(&self) -> u8 {
        match self.resource {
            // The runner goes before any machine that it would replace.
            ResourceId::Records | ResourceId::Runner => 0,
            ResourceId::Instance(_) | ResourceId::LoadBalancer | ResourceId::ScalingGroup(_) => 1,
            ResourceId::LaunchTemplate(_) | ResourceId::RunnerTemplate(_) | ResourceId::ExternalRecords(_) => 2,
            ResourceId::NatGateway(_) | ResourceId::InstanceProfile(_) | ResourceId::TargetGroup | ResourceId::Leftover(..) => 2,
            ResourceId::NatAddress(_) | ResourceId::PublicRouteTable | ResourceId::PrivateRouteTable(_) => 3,
            ResourceId::KeyPair | ResourceId::IamRole(_) | ResourceId::PodRole(_) | ResourceId::OidcProvider(_) => 3,
            ResourceId::SecurityGroup(_) | ResourceId::DefaultSecurityGroup => 4,
            ResourceId::Subnet(..)
            | ResourceId::InternetGateway
            | ResourceId::EgressOnlyGateway
            | ResourceId::ZoneAssociation => 5,
            ResourceId::Vpc => 6,
        }
    }

    /// A group that somebody else still uses is no reason to keep subnets and gateway.
    fn waits_for(&self, earlier: u8) -> bool {
        (self.rank(), earlier) != (5, 4)
    }
}

/// The plan of `delete cluster`: everything that carries the uid, whether recorded or not, and the cluster's records.
pub fn delete(cluster: &str, uid: &str, region: &str, recorded: &State, observed: &Observed) -> Plan {
    let found = Found::by_tags(observed, uid, recorded);
    let mut doomed: Vec<Doomed> = found
        .all()
        .into_iter()
        .map(|(resource, id, _, twin)| Doomed { resource: resource.clone(), id: id.to_owned(), twin, leaving: false })
        .collect();
    doomed.extend(leaving(observed, uid));
    let mut plan = Plan {
        cluster: cluster.to_owned(),
        uid: uid.to_owned(),
        region: region.to_owned(),
        revision: recorded.revision,
        unanswered: u32::try_from(recorded.intents.len()).unwrap_or(u32::MAX),
        ..Plan::default()
    };
    match tie(recorded, observed, region, found.id(&ResourceId::Vpc)) {
        Tie::Goes(id) => doomed.push(Doomed { resource: ResourceId::ZoneAssociation, id, twin: false, leaving: false }),
        Tie::Stays(why) => plan.warnings.push(why),
        Tie::None => {}
    }
    let records = records(&mut plan, cluster, uid, recorded, observed);
    plan.actions = actions(doomed, &found, observed, &BTreeMap::new(), records);
    super::aws::etcd_volumes::delete_all(&mut plan, recorded, observed);
    plan.actions.extend(super::aws::pod_roles::unpublish(recorded, observed, None));
    plan
}

/// The cluster's VPC, and the ids of all that goes with it or is ending already.
pub fn going(uid: &str, recorded: &State, observed: &Observed) -> (Option<String>, BTreeSet<String>) {
    let found = Found::by_tags(observed, uid, recorded);
    let ending = leaving(observed, uid).into_iter().map(|doomed| doomed.id);
    let groups =
        observed.scaling_groups.iter().chain(&observed.runners).filter(|group| !found.strangers.contains(&group.name.as_str()));
    let members = groups.flat_map(|group| &group.members).map(|member| member.id.clone());
    let ids = found.all().into_iter().map(|(_, id, ..)| id.to_owned()).chain(ending).chain(members).collect();
    (found.id(&ResourceId::Vpc).map(str::to_owned), ids)
}

/// Machines, Auto Scaling groups and NAT gateways that are terminating; all hold interfaces until they are gone.
fn leaving(observed: &Observed, uid: &str) -> Vec<Doomed> {
    let instances = observed.instances.iter().filter(|instance| instance.state == InstanceState::ShuttingDown);
    let gateways = observed.nat_gateways.iter().filter(|gateway| gateway.state == "deleting");
    let all =
        instances.map(|instance| (&instance.id, &instance.tags)).chain(gateways.map(|gateway| (&gateway.id, &gateway.tags)));
    let groups = observed
        .scaling_groups
        .iter()
        .chain(&observed.runners)
        .filter(|group| group.is_deleting)
        .map(|group| (&group.name, &group.tags));
    all.chain(groups)
        .filter(|(_, object_tags)| object_tags.get(tags::CLUSTER_UID).is_some_and(|of| of == uid))
        .filter_map(|(id, object_tags)| {
            let resource = object_tags.get(tags::RESOURCE)?.parse().ok()?;
            Some(Doomed { resource, id: id.clone(), twin: false, leaving: true })
        })
        .collect()
}

/// Deletes the records as they are now, provided that the ownership record is ours. The ownership record goes with the rest:
/// one batch, all or nothing.
fn records(plan: &mut Plan, cluster: &str, uid: &str, recorded: &State, observed: &Observed) -> Option<Action> {
    let names = owned_names(cluster);
    let ours: Vec<&RecordSet> = observed.records.iter().filter(|record| names.contains(&record.name)).collect();
    if ours.is_empty() {
        return None;
    }
    let owner = ours.iter().find(|record| record.kind == "TXT");
    if !owner.is_some_and(|record| record.values.contains(&owner_value(cluster, uid))) {
        let list: Vec<&str> = ours.iter().map(|record| record.name.as_str()).collect();
        plan.warnings.push(format!("left alone, not marked as this cluster's: records {}", list.join(", ")));
        return None;
    }
    let special: Vec<&str> =
        ours.iter().filter(|record| record.is_foreign_to(cluster)).map(|record| record.name.as_str()).collect();
    if !special.is_empty() {
        plan.errors.push(
            Diagnostic::new(format!("records have a routing policy that kubewright did not set: {}", special.join(", ")))
                .next("delete them by hand, then run the same command again"),
        );
        return None;
    }
    let zone = zone_of(recorded, observed)?;
    let changes = ours.iter().copied().map(dns::deletion).collect();
    let details = ours.iter().map(|record| format!("- {} {} {}", record.name, record.kind, record.values.join(", "))).collect();
    Some(Action {
        id: ActionKind::Delete.of(&ResourceId::Records),
        verb: Verb::Delete,
        resource: ResourceId::Records,
        reasons: vec![],
        details,
        after: vec![],
        disruptive: None,
        work: Work::Calls(vec![Call::Change(Change::ChangeRecords { zone, changes })]),
    })
}

fn zone_of(recorded: &State, observed: &Observed) -> Option<String> {
    let recorded = recorded.resources.get(&ResourceId::Records).map(|record| record.id.clone());
    recorded.or_else(|| meant(&observed.hosted_zones).map(|zone| zone.id.clone()))
}

/// Actions for these objects. `drains` gives, for an instance, the action to wait for and the reason.
fn actions(
    mut doomed: Vec<Doomed>,
    found: &Found<'_>,
    observed: &Observed,
    drains: &BTreeMap<ResourceId, (ActionId, String)>,
    records: Option<Action>,
) -> Vec<Action> {
    doomed.sort_by_key(|doomed| (doomed.rank(), doomed.resource.clone(), doomed.id.clone()));
    let going: BTreeSet<&str> = doomed.iter().map(|doomed| doomed.id.as_str()).collect();
    let mut out: Vec<Action> = records.into_iter().collect();
    // Groups that refer to each other cannot be deleted while the rules stand.
    for group in observed.security_groups.iter().filter(|group| going.contains(group.id.as_str())) {
        out.extend(disarm(group, &going));
    }
    // In the order of their ranks, so that what goes before an object is the start of the list.
    let ranks: Vec<u8> = doomed.iter().map(Doomed::rank).collect();
    let ids: Vec<ActionId> = doomed.iter().map(Doomed::action_id).collect();
    let disarmed: Vec<ActionId> = out.iter().filter(|action| action.empties_group()).map(|action| action.id.clone()).collect();
    let records_first: Vec<ActionId> =
        out.iter().filter(|action| action.resource == ResourceId::Records).map(|action| action.id.clone()).collect();
    for doomed in &doomed {
        let before = ranks.partition_point(|rank| *rank < doomed.rank());
        let earlier = ids.iter().zip(&ranks).take(before);
        let mut after: Vec<ActionId> = earlier.filter(|(_, rank)| doomed.waits_for(**rank)).map(|(id, _)| id.clone()).collect();
        let mut reasons = vec![];
        match &doomed.resource {
            ResourceId::SecurityGroup(_) => after.extend(disarmed.clone()),
            ResourceId::Instance(_) | ResourceId::LoadBalancer => after.extend(records_first.clone()),
            _ => {}
        }
        if doomed.leaving {
            reasons.push("is already terminating".to_owned());
        } else if doomed.twin {
            reasons.push("left by an interrupted run".to_owned());
        } else if let Some((drain, reason)) = drains.get(&doomed.resource) {
            after.push(drain.clone());
            reasons.push(reason.clone());
        }
        out.push(Action {
            id: doomed.action_id(),
            verb: Verb::Delete,
            resource: doomed.resource.clone(),
            reasons,
            details: vec![],
            after,
            disruptive: None,
            work: Work::Calls(calls(doomed, found)),
        });
    }
    out
}

fn calls(doomed: &Doomed, found: &Found<'_>) -> Vec<Call> {
    let this = || Ref::Known(doomed.id.clone());
    match &doomed.resource {
        ResourceId::Instance(_) if doomed.leaving => vec![Call::Wait(Until::InstanceTerminated, this())],
        ResourceId::NatGateway(_) if doomed.leaving => vec![Call::Wait(Until::NatDeleted, this())],
        ResourceId::Instance(_) => {
            vec![Call::Change(Change::TerminateInstance { instance: this() }), Call::Wait(Until::InstanceTerminated, this())]
        }
        ResourceId::NatGateway(_) => {
            vec![Call::Change(Change::DeleteNatGateway { gateway: this() }), Call::Wait(Until::NatDeleted, this())]
        }
        ResourceId::ScalingGroup(_) | ResourceId::Runner => {
            scaling::leaving::deletion(&doomed.id).into_iter().skip(doomed.leaving.into()).collect()
        }
        ResourceId::LaunchTemplate(name) | ResourceId::RunnerTemplate(name) => {
            vec![scaling::call(name, Asg::DeleteTemplate(this()))]
        }
        ResourceId::NatAddress(_) => vec![Call::Change(Change::ReleaseAddress { allocation: this() })],
        ResourceId::PublicRouteTable | ResourceId::PrivateRouteTable(_) => {
            let tables = found.route_tables.get(&doomed.resource).into_iter().flatten();
            let associations = tables.filter(|table| table.id == doomed.id).flat_map(|table| &table.associations);
            let mut calls: Vec<Call> = associations
                .filter(|association| association.subnet.is_some())
                .map(|association| Call::Change(Change::DisassociateRouteTable { association: association.id.clone() }))
                .collect();
            calls.push(Call::Change(Change::DeleteRouteTable { table: this() }));
            calls
        }
        ResourceId::KeyPair => {
            let pairs = found.key_pairs.get(&doomed.resource).into_iter().flatten();
            pairs
                .filter(|pair| pair.id == doomed.id)
                .map(|pair| Call::Change(Change::DeleteKeyPair { name: pair.name.clone() }))
                .collect()
        }
        ResourceId::SecurityGroup(_) | ResourceId::DefaultSecurityGroup => {
            vec![Call::Change(Change::DeleteSecurityGroup { group: this() })]
        }
        ResourceId::Subnet(..) => vec![Call::Change(Change::DeleteSubnet { subnet: this() })],
        ResourceId::InternetGateway => {
            let gateways = found.internet_gateways.get(&doomed.resource).into_iter().flatten();
            let attached = gateways.filter(|gateway| gateway.id == doomed.id).flat_map(|gateway| gateway.attached.clone());
            let mut calls: Vec<Call> = attached
                .map(|vpc| Call::Change(Change::DetachInternetGateway { gateway: this(), vpc: Ref::Known(vpc) }))
                .collect();
            calls.push(Call::Change(Change::DeleteInternetGateway { gateway: this() }));
            calls
        }
        ResourceId::EgressOnlyGateway => vec![super::aws::ipv6::call(Ipv6::DeleteGateway(this()))],
        ResourceId::Vpc => vec![Call::Change(Change::DeleteVpc { vpc: this() })],
        ResourceId::ZoneAssociation => {
            let vpc = found.id(&ResourceId::Vpc).map(|vpc| Ref::Known(vpc.to_owned()));
            let change = vpc.map(|vpc| Change::DisassociateZone { zone: doomed.id.clone(), vpc });
            change.map(Call::Change).into_iter().collect()
        }
        ResourceId::OidcProvider(issuer) => super::aws::pod_roles::deletion(issuer, &doomed.id),
        ResourceId::IamRole(_) | ResourceId::InstanceProfile(_) | ResourceId::PodRole(_) => {
            roles::deletion(&doomed.resource, found)
        }
        ResourceId::LoadBalancer => {
            let vpc = found.security_groups.values().flatten().next().map(|group| group.vpc.clone());
            let gone = vpc.map(|vpc| Call::AwaitInterfaces { vpc, description: interfaces_of(&doomed.id) });
            [balancer::call(Elb::DeleteBalancer(this()))].into_iter().chain(gone).collect()
        }
        ResourceId::TargetGroup => vec![balancer::call(Elb::DeleteGroup(this()))],
        ResourceId::Records | ResourceId::ExternalRecords(_) | ResourceId::Leftover(..) => vec![],
    }
}

/// Revokes rules that refer to other groups that go too.
fn disarm(group: &SecurityGroup, going: &BTreeSet<&str>) -> Option<Action> {
    let rules: Vec<Rule> = group
        .rules
        .iter()
        .filter(|rule| matches!(&rule.peer, Peer::Foreign(id) if going.contains(id.as_str())))
        .cloned()
        .collect();
    if rules.is_empty() {
        return None;
    }
    let resource =
        group.tags.get(tags::RESOURCE).and_then(|text| text.parse().ok()).unwrap_or(ResourceId::SecurityGroup(Role::Node));
    let calls = [false, true]
        .into_iter()
        .filter_map(|egress| {
            let rules: Vec<Rule> = rules.iter().filter(|rule| rule.egress == egress).cloned().collect();
            let group = Ref::Known(group.id.clone());
            (!rules.is_empty()).then(|| Call::Change(Change::RevokeRules { group, egress, rules, groups: BTreeMap::new() }))
        })
        .collect();
    Some(Action {
        id: ActionKind::Disarm.of(&resource).for_object(&group.id),
        verb: Verb::Delete,
        resource,
        reasons: vec![],
        details: vec![],
        after: vec![],
        disruptive: None,
        work: Work::Calls(calls),
    })
}
