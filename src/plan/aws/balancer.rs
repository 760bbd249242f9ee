//! The load balancer of the API: its target group, itself, the control planes behind it, and the name that leads to it.

use crate::change::{Change, Elb, RecordChange, Ref};
use crate::cluster::{Role, Scheme};
use crate::desired::{Machine, ResourceId, balancer, tags};
use crate::observed::{LoadBalancer, TargetGroup};
use crate::plan::action::{Action, Call};
use crate::plan::aws::{dns, firewall, zone};
use crate::plan::builder::{Builder, await_id, create, create_id, update};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::nodes::task_id;
use crate::plan::{ActionId, ActionKind};
use crate::recorded::NodePhase;
use crate::task::NodeTask;

use super::balancer_subnets;

const BALANCER: ResourceId = ResourceId::LoadBalancer;
const GROUP: ResourceId = ResourceId::TargetGroup;

pub fn call(edit: Elb) -> Call {
    Call::Change(Change::Elb { edit })
}

fn targets_id() -> ActionId {
    ActionKind::Targets.of(&GROUP)
}

/// Ids of the actions after which the balancer leads to the control planes.
pub fn ready() -> Vec<ActionId> {
    let updates =
        [ActionKind::Settings.of(&GROUP), ActionKind::Settings.of(&BALANCER), targets_id(), ActionKind::Narrow.of(&BALANCER)];
    [create_id(&GROUP), create_id(&BALANCER)].into_iter().chain(updates).collect()
}

pub fn follow(builder: &mut Builder<'_>) {
    let Some(scheme) = builder.input.cluster.api.load_balancer else { return };
    match builder.found.target_groups.get(&GROUP).and_then(|twins| twins.first()) {
        Some(have) => group_settings(builder, have),
        None => new_group(builder),
    }
    match builder.found.load_balancers.get(&BALANCER).and_then(|twins| twins.first()) {
        Some(have) => balancer_settings(builder, scheme, have),
        None => new_balancer(builder, scheme),
    }
}

/// AWS would answer the create with the object that has the name.
fn refuse_other(builder: &mut Builder<'_>, what: &str, other: Option<&String>) {
    if let Some(id) = other {
        let next = format!("check who owns it, and delete it:  aws elbv2 describe-tags --resource-arns {id}");
        builder.error(format!("{what} {} exists and is not this cluster's", balancer::name(&builder.input.cluster.name)), next);
    }
}

fn new_group(builder: &mut Builder<'_>) {
    refuse_other(builder, "target group", builder.input.observed.target_groups.first().map(|other| &other.id));
    let (name, tags) = (balancer::name(&builder.input.cluster.name), tags::plain(&builder.tags(&GROUP, &[])));
    let calls = vec![
        call(Elb::CreateGroup {
            name,
            vpc: builder.id_of(&ResourceId::Vpc),
            check: balancer::health_check(builder.input.cluster),
            tags,
        }),
        call(Elb::SetAttributes { group: Ref::Id(GROUP), attributes: balancer::attributes() }),
    ];
    builder.add(create(GROUP, calls, vec![create_id(&ResourceId::Vpc)]));
}

fn group_settings(builder: &mut Builder<'_>, have: &TargetGroup) {
    let (group, check, mut attributes) =
        (builder.id_of(&GROUP), balancer::health_check(builder.input.cluster), balancer::attributes());
    attributes.retain(|key, value| have.attributes.get(key) != Some(value));
    let is = |key| have.attributes.get(key).map_or("nothing", String::as_str);
    let mut drift: Vec<Drift> =
        attributes.iter().map(|(key, value)| Drift::new(&GROUP, &have.name, key, is(key), value)).collect();
    let mut calls = Vec::from_iter(
        (!attributes.is_empty()).then(|| call(Elb::SetAttributes { group: group.clone(), attributes: attributes.clone() })),
    );
    if have.check != check {
        let wanted = format!("{} {}", check.protocol, check.path);
        drift.push(Drift::new(&GROUP, &have.name, "health check", "another one", wanted.trim_end()));
        calls.push(call(Elb::SetCheck { group, check }));
    }
    set(builder, GROUP, calls, drift, vec![]);
}

fn security_group(builder: &Builder<'_>) -> Ref {
    builder.id_of(&ResourceId::SecurityGroup(Role::ControlPlane))
}

/// What a balancer names. A public one also needs the VPC's internet gateway.
fn beneath(builder: &Builder<'_>) -> Vec<ActionId> {
    let others = [GROUP, ResourceId::SecurityGroup(Role::ControlPlane), ResourceId::InternetGateway];
    let made = balancer::subnets(builder.input.cluster).into_iter().chain(others).map(|resource| create_id(&resource));
    made.chain([ActionKind::Attach.of(&ResourceId::InternetGateway)]).collect()
}

fn new_balancer(builder: &mut Builder<'_>, scheme: Scheme) {
    refuse_other(builder, "load balancer", builder.input.observed.load_balancers.first().map(|other| &other.id));
    let (name, tags) = (balancer::name(&builder.input.cluster.name), tags::plain(&builder.tags(&BALANCER, &[])));
    let details = vec![format!("{name}, {}", scheme.as_str())];
    let calls = vec![
        call(Elb::CreateBalancer {
            name,
            scheme,
            dual_stack: balancer::is_dual_stack(builder.input.cluster),
            subnets: balancer_subnets::wanted(builder),
            security_group: security_group(builder),
            tags,
        }),
        call(Elb::CreateListener { balancer: Ref::Id(BALANCER), group: builder.id_of(&GROUP) }),
        Call::AwaitBalancer,
    ];
    builder.add(Action { details, ..create(BALANCER, calls, beneath(builder)) });
}

fn balancer_settings(builder: &mut Builder<'_>, scheme: Scheme, have: &LoadBalancer) {
    let was = if have.internal { Scheme::Internal } else { Scheme::Public };
    if was != scheme {
        let what = format!("api.load_balancer cannot be changed while there is one: {} -> {}", was.as_str(), scheme.as_str());
        return builder.error_at("api.load_balancer", what, "apply the spec without this key first, then with it");
    }
    let (this, group) = (|| Ref::Known(have.id.clone()), builder.id_of(&GROUP));
    let known = |ids: &[String]| ids.iter().cloned().map(Ref::Known).collect::<Vec<_>>();
    let words = |ids: &[Ref]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let differs = |what: &str, is: &[String], want: &[Ref]| Drift::new(&BALANCER, &have.name, what, is.join(", "), words(want));
    let (mut calls, mut drift) = (balancer_subnets::calls(builder, have), vec![]);
    let security_group = security_group(builder);
    if !calls.is_empty() {
        drift.push(differs("subnets", &have.subnets, &balancer_subnets::wanted(builder)));
    }
    if known(&have.security_groups) != [security_group.clone()] {
        drift.push(differs("security groups", &have.security_groups, std::slice::from_ref(&security_group)));
        calls.push(call(Elb::SetSecurityGroup { balancer: this(), security_group }));
    }
    let dual_stack = balancer::is_dual_stack(builder.input.cluster);
    if builder.input.cluster.network.is_dual_stack() && have.dual_stack != dual_stack {
        let [is, was] = [have.dual_stack, dual_stack].map(|both| if both { "dualstack" } else { "ipv4" });
        drift.push(Drift::new(&BALANCER, &have.name, "IP address type", is, was));
        calls.push(call(Elb::SetDualStack { balancer: this(), dual_stack }));
    }
    if !group.known().is_some_and(|group| have.leads_to(group)) {
        let is = if have.listener.is_some() { "another one" } else { "nothing" };
        drift.push(Drift::new(&BALANCER, &have.name, "listener", is, "TCP to the control-plane nodes"));
        calls.extend(have.listener.iter().map(|listener| call(Elb::DeleteListener(listener.id.clone()))));
        calls.push(call(Elb::CreateListener { balancer: this(), group }));
    }
    set(builder, BALANCER, calls, drift, beneath(builder));
}

/// Sets what differs. That counts as changed by hand where neither the spec nor a killed run explains it.
fn set(builder: &mut Builder<'_>, resource: ResourceId, calls: Vec<Call>, differences: Vec<Drift>, after: Vec<ActionId>) {
    if calls.is_empty() {
        return;
    }
    let cluster = builder.input.cluster;
    let asks_the_same = |spec: &&crate::cluster::Cluster| {
        spec.zones() == cluster.zones()
            && spec.network.existing == cluster.network.existing
            && balancer::is_dual_stack(spec) == balancer::is_dual_stack(cluster)
            && balancer::health_check(spec) == balancer::health_check(cluster)
    };
    let by_hand = builder.was_finished(&resource) && builder.applied().iter().all(asks_the_same);
    let mut action = Action {
        after,
        ..update(ActionKind::Settings, resource, calls, if by_hand { BY_HAND } else { "settings differ" }.into())
    };
    if by_hand {
        builder.drifted(&mut action, differences);
    } else {
        action.details = differences.iter().map(|one| format!("~ {}: {} -> {}", one.attribute, one.is, one.was)).collect();
    }
    builder.add(action);
}

/// Registers the control planes that serve once the plan is done. Others leave only when each new one is healthy.
pub fn targets(builder: &mut Builder<'_>) {
    if builder.input.cluster.api.load_balancer.is_none() {
        return;
    }
    let joins = |machine: &Machine| [NodeTask::Init, NodeTask::JoinControlPlane].map(|task| task_id(task, &machine.name));
    let serves =
        |machine: &&Machine| builder.phase(machine) >= NodePhase::Serving || joins(machine).iter().any(|id| builder.has(id));
    let planes: Vec<&Machine> = builder.control_planes().into_iter().filter(serves).collect();
    let have = builder.found.target_groups.values().flatten().flat_map(|group| &group.targets);
    let have: Vec<Ref> = have.map(|target| Ref::Known(target.instance.clone())).collect();
    let want: Vec<Ref> = planes.iter().map(|machine| builder.id_of(&machine.id)).collect();
    // AWS registers no instance that is stopped.
    let is_stopped = |machine: &Machine| {
        builder.found.instances.get(&machine.id).and_then(|twins| twins.first()).is_some_and(|one| one.is_stopped())
    };
    let new = planes.iter().zip(&want).filter(|(machine, id)| !have.contains(id) && !is_stopped(machine));
    let (names, new): (Vec<&String>, Vec<Ref>) = new.map(|(machine, id)| (&machine.name, id.clone())).unzip();
    // With nothing that serves the old ones stay, as in the records.
    let old: Vec<&str> = have.iter().filter(|id| !want.is_empty() && !want.contains(id)).filter_map(Ref::known).collect();
    if new.is_empty() && old.is_empty() {
        return;
    }
    let group = || builder.id_of(&GROUP);
    let mut calls = Vec::from_iter((!new.is_empty()).then(|| call(Elb::Register { group: group(), instances: new.clone() })));
    calls.extend(new.into_iter().map(|id| Call::AwaitTarget { group: group(), instances: vec![id] }));
    calls.extend(old.iter().map(|id| call(Elb::Deregister { group: group(), instance: (*id).to_owned() })));
    let details = names.iter().map(|name| format!("+ {name}")).chain(old.iter().map(|id| format!("- {id}"))).collect();
    let made =
        planes.iter().flat_map(|machine| joins(machine).into_iter().chain([create_id(&machine.id), await_id(&machine.id)]));
    let after = made.chain(ready()).chain([firewall::rules_id(Role::ControlPlane)]).collect();
    builder.add(Action {
        details,
        after,
        ..update(ActionKind::Targets, GROUP, calls, "control-plane nodes that serve the API".into())
    });
}

/// AWS's name for the load balancer, and the hosted zone of that name.
pub(crate) fn alias_target(builder: &Builder<'_>) -> (Ref, Ref) {
    match builder.found.load_balancers.values().flatten().next() {
        Some(have) => (Ref::Known(have.dns_name.clone()), Ref::Known(have.dns_zone.clone())),
        None => (Ref::BalancerName, Ref::BalancerZone),
    }
}

/// Makes `api.<name>` an alias of the load balancer, once that has a healthy target. Until then clients keep the addresses that they have.
pub fn alias(builder: &mut Builder<'_>) {
    let (cluster, name) = (builder.input.cluster, &builder.desired.names.api);
    let Some(zone) = zone::of(builder).filter(|_| cluster.api.load_balancer.is_some()).cloned() else { return };
    let (target, target_zone) = alias_target(builder);
    let have = dns::observed(builder, name, "A");
    if have.is_some_and(|record| record.is_foreign_to(&cluster.name)) {
        return dns::refuse_foreign(builder, name);
    }
    if have.is_some_and(|record| record.values.first().map(String::as_str) == target.known()) {
        return;
    }
    let is = have.map_or_else(|| "nothing".to_owned(), |record| record.values.join(", "));
    let details = vec![format!("~ {name}: {is} -> {target}")];
    // A plan waits for the targets that it registers itself.
    let registered = builder.found.target_groups.values().flatten().flat_map(|group| &group.targets);
    let instances: Vec<Ref> = registered.map(|target| Ref::Known(target.instance.clone())).collect();
    let waits = !instances.is_empty() && !builder.has(&targets_id());
    let mut calls = Vec::from_iter(waits.then(|| Call::AwaitTarget { group: builder.id_of(&GROUP), instances }));
    let record = RecordChange { ttl: 0, alias_zone: Some(target_zone), ..RecordChange::addresses(name, vec![target]) };
    calls.push(Call::Change(Change::ChangeRecords { zone: zone.id, changes: vec![record] }));
    let after = ready().into_iter().chain([create_id(&ResourceId::Records)]).collect();
    builder.add(Action {
        after,
        details,
        ..update(ActionKind::Alias, ResourceId::Records, calls, "the load balancer serves the API".into())
    });
}
