//! What Karpenter has launched with the tags of a group, in the plan of a delete.

use super::baking::terminate;
use super::call;
use crate::change::{Asg, Change, Ref};
use crate::desired::{ResourceId, tags};
use crate::observed::{Instance, LaunchTemplate};
use crate::plan::action::{Action, Call, Plan, Verb, Work};
use crate::plan::builder::update;
use crate::plan::{ActionId, ActionKind};

/// A copy of a machine has its tags too, but not the one that EC2 gives to the instances of a fleet.
pub fn is_of_karpenter(instance: &Instance) -> bool {
    ["aws:ec2:fleet-id", "karpenter.sh/nodepool"].iter().all(|key| instance.tags.contains_key(*key))
}

/// They go after the control planes, since Karpenter would replace them, and before the network.
pub fn add(plan: &mut Plan, instances: &[Instance], templates: &[LaunchTemplate]) {
    let is_first = |action: &Action| {
        matches!(
            action.resource,
            ResourceId::Records
                | ResourceId::Runner
                | ResourceId::Instance(_)
                | ResourceId::ScalingGroup(_)
                | ResourceId::LoadBalancer
        )
    };
    // A delete terminates all machines in a round of its own, which does not have the load balancer.
    let is_awaited = |action: &&Action| is_first(action) && action.resource != ResourceId::LoadBalancer;
    let after: Vec<ActionId> = plan.actions.iter().filter(is_awaited).map(|action| action.id.clone()).collect();
    let machines = instances.iter().map(|Instance { id, .. }| {
        let resource = ResourceId::Instance(id.clone());
        // With these tags it is waited for, and found again, as any other instance.
        let own = [(tags::CLUSTER_UID, plan.uid.clone()), (tags::RESOURCE, resource.to_string()), (tags::ATTEMPT, id.clone())];
        let tags = own.map(|(key, value)| (key.to_owned(), value)).into();
        let mut action = terminate(&resource, id);
        if let Work::Calls(calls) = &mut action.work {
            calls.splice(
                0..0,
                [Call::Adopt(id.clone()), Call::Change(Change::CreateTags { resource: Ref::Known(id.clone()), tags })],
            );
        }
        action
    });
    let templates = templates.iter().map(|LaunchTemplate { id, name, .. }| {
        let calls = vec![call(name, Asg::DeleteTemplate(Ref::Known(id.clone())))];
        Action { verb: Verb::Delete, ..update(ActionKind::Delete, ResourceId::LaunchTemplate(name.clone()), calls, id.clone()) }
    });
    let actions: Vec<Action> = machines.chain(templates).map(|action| Action { after: after.clone(), ..action }).collect();
    let place = plan.actions.iter().rposition(is_first).map_or(0, |last| last + 1);
    for later in plan.actions.iter_mut().skip(place) {
        later.after.extend(actions.iter().map(|action| action.id.clone()));
    }
    plan.actions.splice(place..place, actions);
}
