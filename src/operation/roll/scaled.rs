//! Rolls of Auto Scaling groups. A few machines are detached, the group replaces them, and an ordinary roll drains and terminates them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::observer::{Observer, Seen, is_selected};
use super::progress::Watchdog;
use super::view::list_blockers;
use super::{End, Rollout, run};
use crate::apply::{NodeInputs, Outcome, World};
use crate::cluster::rolling::resolve;
use crate::cluster::{Cluster, DrainEnd, InstanceGroup, KubernetesVersion};
use crate::desired::machines::node_name;
use crate::desired::scaling::Template;
use crate::desired::{ResourceId, Slot};
use crate::observe::scaling::groups;
use crate::observed::{Member, ScalingGroup};
use crate::operation::upgrade::fetch::end_of;
use crate::plan::aws::scaling::await_serving;
use crate::plan::aws::scaling::leaving::{detach, undetached, with_slots};
use crate::plan::{Action, Plan, Work as Does};
use crate::recorded::State;
use crate::rolling::scaled::{Batch, Pace, ScaledView, is_replaced_at_hop, next_batch};
use crate::rolling::{Decision, Time, View};
use crate::run::OperationError;
use crate::run::control_plane::has_registered_version;
use crate::task::NodeTask;

/// What a roll would do with one Auto Scaling group.
#[derive(Clone, Debug)]
pub struct ScaledRoll {
    pub group: String,
    /// Machines that are detached at once.
    pub at_once: usize,
    /// Instances, each with the reasons for its replacement.
    pub machines: Vec<(String, Vec<String>)>,
    pub seconds: Time,
}

fn version_of(member: &Member) -> Option<KubernetesVersion> {
    member.template.as_deref().and_then(Template::read).map(|template| template.kubernetes)
}

fn live_members(group: &ScalingGroup) -> impl Iterator<Item = &Member> {
    group.members.iter().filter(|member| member.serves() || member.is_pending())
}

/// Seconds that Auto Scaling groups add to each hop of an upgrade. They are rolled beside each other.
pub(crate) fn estimate_hops(cluster: &Cluster, seen: &[ScalingGroup], hops: &[KubernetesVersion]) -> Vec<Time> {
    let mut estimates = vec![0; hops.len()];
    for seen in seen {
        let Some(group) = cluster.group(seen.instance_group()) else { continue };
        let pace = Pace::new(seen.desired, &group.rolling_update);
        let mut versions: Vec<_> = live_members(seen).map(version_of).collect();
        for (number, (&to, estimate)) in hops.iter().zip(&mut estimates).enumerate() {
            let next = hops.get(number + 1).copied();
            let mut replaced = 0;
            for version in versions.iter_mut().filter(|version| is_replaced_at_hop(**version, to, next)) {
                *version = Some(to);
                replaced += 1;
            }
            *estimate = pace.estimate_seconds(replaced).max(*estimate);
        }
    }
    estimates
}

/// The members of each Auto Scaling group, for a dry run. It gives the view each group's pace, which depends on its capacity.
pub(crate) fn count_members(cluster: &Cluster, seen: &[ScalingGroup], view: &mut View) -> BTreeMap<String, usize> {
    let mut members = BTreeMap::new();
    for shown in &mut view.groups {
        if let Some(seen) = seen.iter().find(|seen| seen.instance_group() == shown.name)
            && let Some(settings) = cluster.group(&shown.name).map(|group| group.rolling_update)
        {
            (shown.max_surge, shown.max_unavailable) = resolve(seen.desired, settings.max_surge, settings.max_unavailable);
            members.insert(shown.name.clone(), live_members(seen).count());
        }
    }
    members
}

impl Rollout {
    fn scaled<'s>(&'s self, seen: &'s [ScalingGroup]) -> impl Iterator<Item = (&'s InstanceGroup, &'s ScalingGroup)> {
        seen.iter()
            .filter_map(|one| Some((self.cluster.group(one.instance_group()).filter(|group| group.scaling().is_some())?, one)))
    }

    /// The machines of a group that are to be replaced, with the reasons.
    fn due<'s>(&self, group: &InstanceGroup, seen: &'s ScalingGroup) -> Vec<(&'s Member, Vec<String>)> {
        let reasons = |member: &Member| {
            let Some(to) = self.to else { return self.behind.get(&member.id).cloned() };
            is_replaced_at_hop(version_of(member), to, self.then).then(|| vec![format!("Kubernetes {to}")])
        };
        let is_asked = is_selected(self, group) && !self.request.abort;
        live_members(seen).filter(|_| is_asked).filter_map(|member| Some((member, reasons(member)?))).collect()
    }

    pub(crate) fn outline_scaled(&self) -> Vec<ScaledRoll> {
        let each = self.scaled(&self.observed.scaling_groups).map(|(group, seen)| {
            let pace = Pace::new(seen.desired, &group.rolling_update);
            let machines =
                Vec::from_iter(self.due(group, seen).into_iter().map(|(member, reasons)| (member.id.clone(), reasons)));
            ScaledRoll {
                group: group.name.clone(),
                at_once: pace.batch_size.min(machines.len()),
                seconds: pace.estimate_seconds(machines.len()),
                machines,
            }
        });
        each.filter(|roll| !roll.machines.is_empty()).collect()
    }

    /// The refusal that a drain of one of these machines would meet. The view has them only once they are detached.
    pub(crate) fn find_kept_member(&self, rolls: &[ScaledRoll], seen: &Seen, now: Time) -> Option<Decision> {
        let dead = BTreeSet::from_iter(seen.nodes.iter().flatten().filter(|node| !node.ready).map(|node| node.name.as_str()));
        let stops = |roll: &&ScaledRoll| {
            self.cluster.group(&roll.group).is_some_and(|group| group.rolling_update.on_drain_timeout != DrainEnd::Force)
        };
        let members = rolls.iter().filter(stops).flat_map(|roll| roll.machines.iter().map(move |(id, _)| (&roll.group, id)));
        members.filter(|(_, instance)| !dead.contains(node_name(instance))).find_map(|(group, instance)| {
            let blocker = list_blockers(self, seen, group, instance, now).into_iter().find(|blocker| blocker.never)?;
            Some(blocker.refuse_drain(&format!("{instance} of {group}"), ""))
        })
    }

    /// The actions before the next drains. Without `begins`, they only finish what an earlier run began.
    fn plan_batches(&self, state: &State, seen: &[ScalingGroup], begins: bool, rolled: &mut BTreeSet<String>) -> Vec<Action> {
        let mut actions = vec![];
        // The roll drains no machine of a group that is not selected, so a wait for that would never finish.
        for (group, seen) in self.scaled(seen).filter(|(group, _)| is_selected(self, group)) {
            let due = if begins { self.due(group, seen) } else { vec![] };
            let (serving, pending): (Vec<_>, Vec<_>) = due.iter().map(|(member, _)| *member).partition(|member| member.serves());
            let slots = state.nodes.keys().filter_map(|slot| Slot::read(slot, &state.region));
            let view = ScaledView {
                pace: Pace::new(seen.desired, &group.rolling_update),
                outdated: serving.len(),
                outdated_pending: pending.len(),
                leaving: slots.filter(|slot| slot.group == group.name).count(),
                may_lack_capacity: rolled.remove(&group.name),
            };
            let (count, missing) = match next_batch(&view) {
                Batch::Replace { detach } => {
                    rolled.insert(group.name.clone());
                    (detach, view.pace.max_unavailable)
                }
                Batch::AwaitCapacity => (0, 0),
                Batch::Done => continue,
            };
            let mut detached = vec![];
            for (slot, instance) in undetached(state, seen) {
                detached.push(detach(state, seen, slot, instance, false));
            }
            for (slot, member) in with_slots(state, &group.name, serving.into_iter().take(count)) {
                detached.push(detach(state, seen, &slot, &member.id, false));
            }
            let after = detached.iter().map(|action| action.id.clone()).collect();
            actions.extend(detached);
            actions.push(Action { after, ..await_serving(&state.cluster, &group.name, missing) });
        }
        actions
    }
}

/// Rolls all groups. Auto Scaling groups come last, so that no new kubelet meets an old API server.
pub(crate) async fn roll(
    rollout: &mut Rollout,
    observer: &Observer<'_>,
    world: Arc<World>,
    inputs: Arc<NodeInputs>,
) -> Result<(Outcome, End), OperationError> {
    if !rollout.cluster.scales() || rollout.request.dead {
        return run::roll(rollout, observer, world, inputs).await;
    }
    let (mut all, mut rolled, mut begins) = (Outcome::default(), BTreeSet::new(), false);
    let mut watchdog = Watchdog::default();
    loop {
        let state = world.record.state();
        let seen = groups(world.cloud.as_ref(), &state).await?;
        let actions = rollout.plan_batches(&state, &seen, begins, &mut rolled);
        if begins && actions.is_empty() {
            return Ok((all, End::Done));
        }
        let due: usize = rollout.scaled(&seen).map(|(group, seen)| rollout.due(group, seen).len()).sum();
        let step = format!("replace a batch of the {due} outdated machines of Auto Scaling groups");
        if let Err(stop) = watchdog.count(step, super::observer::now(observer.env)) {
            return Ok((all, End::Blocked(stop)));
        }
        let mut end = carry_out(&world, &inputs, rollout, actions, &mut all).await;
        if end == End::Done {
            let (outcome, ended) = run::roll(rollout, observer, Arc::clone(&world), Arc::clone(&inputs)).await?;
            all.append(outcome);
            end = ended;
        }
        if end != End::Done {
            return Ok((all, end));
        }
        begins = true;
    }
}

/// The first part of an upgrade: the control planes, and right after them the launch templates. A machine that is launched
/// earlier would be too new, and one that is launched much later has a kubeadm that is older than the cluster's configuration.
pub(crate) async fn upgrade_templates(
    rollout: &Rollout,
    observer: &Observer<'_>,
    world: &Arc<World>,
    inputs: &Arc<NodeInputs>,
) -> Result<(Outcome, End), OperationError> {
    if !rollout.cluster.scales() {
        return Ok((Outcome::default(), End::Done));
    }
    let groups = rollout.cluster.groups.iter().filter(|group| !group.role.joins() || group.role.serves_api()).cloned().collect();
    let mut planes = Rollout { cluster: Cluster { groups, ..rollout.cluster.clone() }, ..rollout.clone() };
    let (mut all, ended) = run::roll(&mut planes, observer, Arc::clone(world), Arc::clone(inputs)).await?;
    // If a window ends with the last control-plane node, the groups must still be able to launch machines until the next one.
    let is_paused = ended == End::Stopped && !all.stopped;
    if ended != End::Done && !(is_paused && has_registered_version(observer.env, &world.record.state(), None).await) {
        return Ok((all, ended));
    }
    let actions = rollout.plan(&world.record.state(), &BTreeSet::new()).select_actions(is_about_templates);
    let end = carry_out(world, inputs, rollout, actions, &mut all).await;
    Ok((all, if end == End::Done { ended } else { end }))
}

/// Whether an action changes what Auto Scaling groups launch.
pub(in crate::operation) fn is_about_templates(action: &Action) -> bool {
    matches!(action.resource, ResourceId::LaunchTemplate(_) | ResourceId::ScalingGroup(_)) && action.changes().next().is_some()
        || matches!(action.work, Does::Node { task: NodeTask::BootstrapData, .. })
}

async fn carry_out(
    world: &Arc<World>,
    inputs: &Arc<NodeInputs>,
    rollout: &Rollout,
    actions: Vec<Action>,
    all: &mut Outcome,
) -> End {
    let outcome = run::tried(world, Arc::clone(inputs), &rollout.observed, &Plan { actions, ..Plan::default() }).await;
    let end = end_of(&outcome, |action| format!("the roll stopped at {}", action.resource));
    all.append(outcome);
    end
}
