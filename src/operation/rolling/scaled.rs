//! Rolls of Auto Scaling groups. A few machines are detached, the group replaces them, and an ordinary roll drains and terminates them.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::fetch::end_of;
use super::observer::{Observer, is_selected};
use super::{End, Rollout, run};
use crate::apply::{NodeInputs, Outcome, World};
use crate::cluster::policy::KUBELET_SKEW;
use crate::cluster::rolling::resolve;
use crate::cluster::{Cluster, InstanceGroup};
use crate::desired::scaling::Template;
use crate::desired::{ResourceId, Slot};
use crate::observe::scaling::groups;
use crate::observed::{Member, ScalingGroup};
use crate::plan::scaling::await_serving;
use crate::plan::scaling::leaving::{detach, undetached, with_slots};
use crate::plan::{Action, ActionId, Plan, Work as Does};
use crate::recorded::State;
use crate::rolling::{Time, Work};
use crate::run::OperationError;
use crate::task::NodeTask;

/// What a roll would do with one Auto Scaling group.
#[derive(Clone, Debug)]
pub struct ScaledRoll {
    pub group: String,
    /// Machines that are detached at once.
    pub at_once: usize,
    /// Instances, each with the reasons for its replacement.
    pub machines: Vec<(String, Vec<String>)>,
}

impl ScaledRoll {
    pub fn seconds(&self) -> Time {
        let one: Time = [Work::Create, Work::Join, Work::Drain { within: Time::MAX, force: false }, Work::Terminate]
            .iter()
            .map(Work::usual)
            .sum();
        one * self.machines.len().div_ceil(self.at_once) as Time
    }
}

/// How many machines are detached at once, and how many the group may lack while they are drained.
fn amounts(group: &InstanceGroup, seen: &ScalingGroup) -> (usize, u32) {
    let (surge, unavailable) = resolve(seen.desired, group.rolling_update.max_surge, group.rolling_update.max_unavailable);
    (surge.saturating_add(unavailable) as usize, unavailable)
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
            let has = member.template.as_deref().and_then(Template::read).map(|template| template.kubernetes);
            let may_wait = self.then.zip(has).is_some_and(|(then, has)| has.minor + KUBELET_SKEW >= then.minor);
            (has != Some(to) && !may_wait).then(|| vec![format!("Kubernetes {to}")])
        };
        let members = seen.members.iter().filter(|member| member.serves() || member.is_pending());
        let is_asked = is_selected(self, group) && !self.request.abort;
        members.filter(|_| is_asked).filter_map(|member| Some((member, reasons(member)?))).collect()
    }

    pub(super) fn outline_scaled(&self) -> Vec<ScaledRoll> {
        let each = self.scaled(&self.observed.scaling_groups).map(|(group, seen)| ScaledRoll {
            group: group.name.clone(),
            at_once: amounts(group, seen).0,
            machines: self.due(group, seen).into_iter().map(|(member, reasons)| (member.id.clone(), reasons)).collect(),
        });
        each.filter(|roll| !roll.machines.is_empty()).collect()
    }

    /// What comes before the next drains. Without `begins`, it only finishes what an earlier run began.
    fn next_batch(&self, state: &State, seen: &[ScalingGroup], begins: bool, rolled: &mut BTreeSet<String>) -> Vec<Action> {
        let mut actions = vec![];
        for (group, seen) in self.scaled(seen) {
            let (at_once, unavailable) = amounts(group, seen);
            let due = if begins { self.due(group, seen) } else { vec![] };
            let serving = due.iter().map(|(member, _)| *member).filter(|member| member.serves()).take(at_once);
            let new = with_slots(state, &group.name, serving).into_iter().map(|(slot, member)| (slot, &member.id));
            let all = undetached(state, seen).into_iter().map(|(slot, id)| (slot.clone(), id)).chain(new);
            let detached: Vec<Action> = all.map(|(slot, id)| detach(state, seen, &slot, id, false)).collect();
            let has_surplus =
                state.nodes.keys().any(|slot| Slot::read(slot, &state.region).is_some_and(|slot| slot.group == group.name));
            let missing = if has_surplus || !detached.is_empty() {
                rolled.insert(group.name.clone());
                unavailable
            } else if !due.is_empty() || begins && rolled.remove(&group.name) {
                // Those that are due have not joined yet, or the last new ones have not.
                0
            } else {
                continue;
            };
            let after = detached.iter().map(|action| action.id.clone()).collect();
            actions.extend(detached);
            actions.push(Action { after, ..await_serving(&state.cluster, &group.name, missing) });
        }
        actions
    }
}

/// Rolls all groups. Auto Scaling groups come last, so that no new kubelet meets an old API server.
pub(super) async fn roll(
    rollout: &mut Rollout,
    observer: &Observer<'_>,
    world: Arc<World>,
    inputs: Arc<NodeInputs>,
) -> Result<(Outcome, End), OperationError> {
    if !rollout.cluster.scales() || rollout.request.dead {
        return run::roll(rollout, observer, world, inputs).await;
    }
    let (mut all, mut rolled, mut begins) = (Outcome::default(), BTreeSet::new(), false);
    loop {
        let state = world.record.state();
        let actions = rollout.next_batch(&state, &groups(world.cloud.as_ref(), &state).await?, begins, &mut rolled);
        if begins && actions.is_empty() {
            return Ok((all, End::Done));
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
pub(super) async fn upgrade_templates(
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
    let (mut all, end) = run::roll(&mut planes, observer, Arc::clone(world), Arc::clone(inputs)).await?;
    if end != End::Done {
        return Ok((all, end));
    }
    let mut actions = rollout.plan(&world.record.state(), &BTreeSet::new()).actions;
    actions.retain(is_about_templates);
    let ids: BTreeSet<ActionId> = actions.iter().map(|action| action.id.clone()).collect();
    actions.iter_mut().for_each(|action| action.after.retain(|id| ids.contains(id)));
    let end = carry_out(world, inputs, rollout, actions, &mut all).await;
    Ok((all, end))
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
