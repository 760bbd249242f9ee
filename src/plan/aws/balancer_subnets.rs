//! The subnets of the API's load balancer. It sends nothing to a zone in which it has none, and AWS does not swap a subnet within a zone.

use crate::change::{Elb, Ref};
use crate::cluster::Role;
use crate::desired::{ResourceId, balancer};
use crate::observed::LoadBalancer;
use crate::plan::aws::balancer::{call, ready};
use crate::plan::builder::{Builder, update};
use crate::plan::{Action, ActionKind, Call};

/// The subnets that the spec calls for, sorted.
pub(crate) fn wanted(builder: &Builder<'_>) -> Vec<Ref> {
    let mut all: Vec<Ref> = balancer::subnets(builder.input.cluster).iter().map(|subnet| builder.id_of(subnet)).collect();
    all.sort();
    all
}

fn zone_of<'a>(builder: &Builder<'a>, subnet: &Ref) -> Option<&'a String> {
    let observed = builder.input.observed;
    observed.subnets.iter().chain(&observed.borrowed.subnets).find(|seen| subnet.known() == Some(&seen.id)).map(|seen| &seen.zone)
}

/// Those of zones that leave the spec. They stay until the load balancer has targets elsewhere.
fn leaving(builder: &Builder<'_>, have: &LoadBalancer) -> Vec<Ref> {
    let has_left = |zone: &String| {
        !builder.input.cluster.zones().contains(zone) && builder.applied().iter().any(|spec| spec.zones().contains(zone))
    };
    have.subnets.iter().cloned().map(Ref::Known).filter(|subnet| zone_of(builder, subnet).is_some_and(has_left)).collect()
}

fn set(have: &LoadBalancer, mut subnets: Vec<Ref>) -> Call {
    subnets.sort();
    call(Elb::SetSubnets { balancer: Ref::Known(have.id.clone()), subnets })
}

/// The calls that give it the subnets of the spec. Within a zone the old subnet goes first, one zone at a time.
pub(crate) fn calls(builder: &mut Builder<'_>, have: &LoadBalancer) -> Vec<Call> {
    let mut now: Vec<Ref> = have.subnets.iter().cloned().map(Ref::Known).collect();
    let (wanted, mut calls) = (wanted(builder), vec![]);
    for new in wanted.iter().filter(|new| !have.subnets.iter().any(|id| new.known() == Some(id))) {
        let Some(zone) = zone_of(builder, new) else { continue };
        let Some(old) = now.iter().position(|old| zone_of(builder, old) == Some(zone)) else { continue };
        let serving = builder.input.recorded.served(builder.input.cluster, Role::ControlPlane);
        let mut instances = serving
            .filter_map(|(_, node, _)| builder.input.observed.instances.iter().find(|one| one.id == node.instance))
            .peekable();
        if now.len() == 1 || (instances.peek().is_some() && instances.all(|instance| instance.zone == *zone)) {
            let what =
                format!("the load balancer cannot move to another subnet in {zone}: no other zone would serve the API meanwhile");
            builder.error(what, "apply the spec without api.load_balancer first, then with it and the new subnet");
            return vec![];
        }
        now.remove(old);
        calls.push(set(have, now.clone()));
        now.push(new.clone());
        calls.push(set(have, now.clone()));
    }
    let mut last = [wanted, leaving(builder, have)].concat();
    last.sort();
    now.sort();
    calls.extend((now != last).then(|| set(have, last)));
    calls
}

/// Takes it out of the zones that leave the spec.
pub(crate) fn narrow(builder: &mut Builder<'_>) {
    let Some(have) = builder.found.load_balancers.values().flatten().next() else { return };
    let details: Vec<String> = leaving(builder, have).iter().map(|subnet| format!("- subnet {subnet}")).collect();
    if !details.is_empty() && builder.input.cluster.api.load_balancer.is_some() {
        let action = update(
            ActionKind::Narrow,
            ResourceId::LoadBalancer,
            vec![set(have, wanted(builder))],
            "a zone was removed from the spec".into(),
        );
        builder.add(Action { details, after: ready(), ..action });
    }
}
