//! `stop` and `start`: all instances of a cluster, without any change to the cluster itself.

use std::collections::BTreeSet;

use crate::change::{Asg, Change, Ref};
use crate::cluster::{Cluster, Role};
use crate::desired::scaling::LAUNCH;
use crate::desired::{ResourceId, Slot, tags};
use crate::observed::{InstanceState, Observed, ScalingGroup};
use crate::plan::action::{Action, Call, Plan, Until, Work};
use crate::plan::aws::scaling;
use crate::plan::builder::update;
use crate::plan::{ActionId, ActionKind};
use crate::recorded::State;
use crate::task::NodeTask;

/// Makes a listing what it is right after the start, so that a dry run can plan the update that follows.
pub fn assume_started(state: &State, observed: &mut Observed) {
    let recorded: BTreeSet<&String> = state.resources.values().map(|record| &record.id).collect();
    for instance in observed.instances.iter_mut().filter(|one| one.is_stopped() && recorded.contains(&one.id)) {
        (instance.state, instance.public_address, instance.unreachable) = (InstanceState::Pending, None, None);
    }
    for group in observed.scaling_groups.iter_mut().chain(&mut observed.runners) {
        group.suspended.retain(|process| process != LAUNCH);
    }
}

/// Whether a plan initialises etcd on a machine that it launches.
pub fn begins_empty_etcd(plan: &Plan, cluster: &Cluster) -> bool {
    let first = NodeTask::starting_etcd(cluster);
    let init = plan.actions.iter().find(|action| matches!(action.work, Work::Node { task, .. } if task == first));
    plan.etcd_source.is_none()
        && init.is_some_and(|init| plan.actions.iter().any(|action| action.id == ActionKind::Create.of(&init.resource)))
}

/// Control-plane nodes stop first, so that nothing evicts the pods of workers that are gone. All start at once.
///
/// Spot Instances cannot be stopped, and a group replaces a stopped machine. So Auto Scaling groups launch no more, and their machines
/// are terminated, as are those of Karpenter. The desired capacity stays, and comes back with the start. Spot Instances of a group with
/// `count` are terminated too, and the update after the start replaces them.
pub fn plan(state: &State, Observed { instances, scaling_groups, runners, .. }: &Observed, running: bool) -> Plan {
    let mut actions: Vec<(bool, Action)> = vec![];
    for (resource, record) in &state.resources {
        let ResourceId::Instance(slot) = resource else { continue };
        let Some(instance) = instances.iter().find(|instance| instance.id == record.id) else { continue };
        let this = || Ref::Known(instance.id.clone());
        let wait = |running| Call::Wait(if running { Until::InstanceRunning } else { Until::InstanceStopped }, this());
        let switch = Call::Change(Change::SetPower { instance: this(), running });
        // EC2 refuses to switch an instance that is still switching.
        let calls = match (instance.state, running) {
            (InstanceState::Running | InstanceState::Pending, false) if instance.spot => {
                vec![Call::Change(Change::TerminateInstance { instance: this() })]
            }
            (InstanceState::Running, false) | (InstanceState::Stopped, true) => vec![switch, wait(running)],
            (InstanceState::Pending, false) | (InstanceState::Stopping, true) => vec![wait(!running), switch, wait(running)],
            (InstanceState::Stopping, false) | (InstanceState::Pending, true) => vec![wait(running)],
            _ => continue,
        };
        let is_first = !running && Slot::role(slot, &state.model) == Some(Role::ControlPlane);
        actions.push((
            is_first,
            update(if running { ActionKind::Start } else { ActionKind::Stop }, resource.clone(), calls, instance.id.clone()),
        ));
    }
    let (first, others): (Vec<_>, Vec<_>) = actions.into_iter().partition(|(is_first, _)| *is_first);
    let mut actions: Vec<Action> = first.into_iter().map(|(_, action)| action).collect();
    let after: Vec<ActionId> = actions.iter().map(|action| action.id.clone()).collect();
    actions.extend(others.into_iter().map(|(_, action)| Action { after: after.clone(), ..action }));
    let switched: Vec<ActionId> = actions.iter().map(|action| action.id.clone()).collect();
    for group in scaling_groups {
        let launched = instances.iter().filter(|one| !running && scaling::strays::is_of_karpenter(one));
        let launched = launched.filter(|one| one.tags.get(tags::GROUP).is_some_and(|name| name == group.instance_group()));
        let resource = ResourceId::ScalingGroup(group.instance_group().to_owned());
        let action = switch_group(resource, group, launched.map(|one| &one.id), running);
        actions.push(Action { after: if running { switched.clone() } else { after.clone() }, ..action });
    }
    // The runner is the first to stop and the last to start, so it never sees a machine that is on its way.
    for runner in runners {
        let action = switch_group(ResourceId::Runner, runner, [].iter(), running);
        if running {
            actions.push(Action { after: switched.clone(), ..action });
        } else {
            actions.iter_mut().for_each(|later| later.after.push(action.id.clone()));
            actions.insert(0, action);
        }
    }
    Plan { cluster: state.cluster.clone(), uid: state.uid.clone(), region: state.region.clone(), actions, ..Plan::default() }
}

/// A stop also terminates the instances of `others`.
pub fn switch_group<'a>(
    resource: ResourceId,
    group: &'a ScalingGroup,
    others: impl Iterator<Item = &'a String>,
    running: bool,
) -> Action {
    let edit = if running { Asg::Resume(LAUNCH.into()) } else { Asg::Suspend(LAUNCH.into()) };
    let ending = group.members.iter().filter(|member| !running && (member.serves() || member.is_pending()));
    let ending = ending.map(|member| &member.id).chain(others);
    let ends = ending.map(|id| Call::Change(Change::TerminateInstance { instance: Ref::Known(id.clone()) }));
    let calls = [scaling::call(&group.name, edit)].into_iter().chain(ends).collect();
    update(if running { ActionKind::Start } else { ActionKind::Stop }, resource, calls, group.name.clone())
}
