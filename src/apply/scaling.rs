//! Waiting for an Auto Scaling group, and taking a machine over from one.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;

use crate::apply::call::{elapsed, is_young};
use crate::apply::event::Failure;
use crate::apply::wait::{DEADLINE, Watch, pause};
use crate::apply::work::forget;
use crate::apply::world::World;
use crate::cloud::{CloudError, SETTLE, Scope};
use crate::desired::{ResourceId, Slot};
use crate::observed::{Activity, Member, ScalingGroup, failed_launch};
use crate::plan::{Action, Capacity};
use crate::recorded::{Node, NodePhase, Recorded, State};

const BETWEEN_READS: Duration = Duration::from_secs(3);
/// AWS tries a launch again after about a minute. The first ones may fail while IAM propagates, or for want of Spot capacity.
const ATTEMPTS: usize = 3;
const LONGEST_FAILING: Duration = Duration::from_secs(5 * 60);
/// Launches that fail within this time, in several zones for example, are one attempt.
const ONE_ATTEMPT: Duration = Duration::from_secs(30);

/// The deadline counts from the last progress, so that a large group may take long.
pub(super) async fn until(world: &World, watch: &Watch, action: &Action, name: &str, until: Capacity) -> Result<(), Failure> {
    let (scope, factor) = (Scope::Uid(world.uid.clone()), world.record.state().model.timeout_factor);
    let (mut poll, mut fewest, mut paused) = (world.clock.poll(DEADLINE * factor), u32::MAX, Duration::ZERO);
    let (mut launches, mut superseded) = (Launches::default(), BTreeSet::new());
    loop {
        let (now, waited) = (world.clock.now(), poll.waited());
        let what = match watch.groups.after(world, now - paused / 2, world.cloud.scaling_groups(&scope)).await {
            Ok(listing) => match (listing.iter().find(|group| group.name == name), until) {
                (None, Capacity::Serving { .. }) => format!("{name} to be listed"),
                (None, _) if is_young(world, name) && waited < SETTLE && fewest == u32::MAX => format!("{name} to be listed"),
                (None, _) => return forget(world, &action.resource, name, false).await,
                (Some(group), _) => {
                    let (left, what) = left(&world.record.state(), group, until);
                    if left == 0 {
                        return Ok(());
                    }
                    if left < fewest {
                        (poll, fewest) = (world.clock.poll(DEADLINE * factor), left);
                    }
                    if let Capacity::Serving { .. } = until {
                        superseded.extend(list_superseded(&world.record.state(), group));
                        refuse_failed(world, group, &superseded, &mut launches).await?;
                    }
                    what
                }
            },
            Err(error) if error.class.is_transient() => format!("an answer ({error})"),
            Err(error) => return Err(Failure::Cloud(error)),
        };
        paused = pause(BETWEEN_READS, waited / 2);
        if !world.await_next_look(&poll, action.id.as_str(), &what, paused).await? {
            return Err(Failure::Timeout(format!("waited {} min for {what}", waited.as_secs() / 60)));
        }
    }
}

/// How far a group is from that, and the same in words. A machine that was taken over may still be listed in it.
fn left(state: &State, group: &ScalingGroup, until: Capacity) -> (u32, String) {
    let taken: BTreeSet<&str> = state.nodes.values().map(|node| node.instance.as_str()).collect();
    let count = |is: fn(&Member) -> bool| {
        let members = group.members.iter().filter(|member| is(member) && !taken.contains(member.id.as_str()));
        u32::try_from(members.count()).unwrap_or(u32::MAX - 1)
    };
    let (serving, all, name) = (count(Member::serves), count(|_| true), &group.name);
    match until {
        Capacity::Serving { missing } => (
            group.desired.saturating_sub(missing).saturating_sub(serving),
            format!("the machines of {name} to join: {serving} of {} have", group.desired),
        ),
        Capacity::Empty => (all, format!("the last {all} machines of {name} to be drained")),
        Capacity::Gone => (all + 1, format!("{name} to be deleted")),
    }
}

/// What a wait has seen since the last launch that worked.
#[derive(Default)]
struct Launches {
    /// A failure that the first read shows may be of an earlier run, and its cause fixed since.
    is_read: bool,
    last_failure: Option<Activity>,
    failing_since: Option<Timestamp>,
    attempts: Vec<Timestamp>,
}

impl Launches {
    /// Takes one read, and returns whether the wait should end. `is_joining`: the group has a machine on its way.
    fn gives_up(&mut self, failed: Option<&Activity>, is_joining: bool, now: Timestamp) -> bool {
        let Some(failed) = failed else {
            *self = Self { is_read: true, ..Self::default() };
            return false;
        };
        let is_new = self.is_read && self.last_failure.as_ref() != Some(failed);
        (self.is_read, self.last_failure) = (true, Some(failed.clone()));
        if is_new && self.attempts.last().is_none_or(|last| elapsed(*last, now) >= ONE_ATTEMPT) {
            self.attempts.push(now);
        }
        let is_late = elapsed(*self.failing_since.get_or_insert(now), now) >= LONGEST_FAILING;
        let allowed = if failed.is_about_quota_or_key() { 1 } else { ATTEMPTS };
        let is_exhausted = self.attempts.len() >= allowed || is_late;
        (is_new && failed.is_abandoned()) || (is_exhausted && !is_joining)
    }
}

/// The machines that have not joined, and are of an earlier launch template. Their failure says nothing about the group's current one.
fn list_superseded(state: &State, group: &ScalingGroup) -> Vec<String> {
    let current = state.resources.iter().find_map(|(resource, recorded)| match resource {
        ResourceId::LaunchTemplate(name) if group.template.as_ref() == Some(&recorded.id) => {
            Some(format!("{}/{name}", state.cluster))
        }
        _ => None,
    });
    let is_superseded =
        |member: &&Member| current.is_some() && !member.serves() && member.template.is_some() && member.template != current;
    group.members.iter().filter(is_superseded).map(|member| member.id.clone()).collect()
}

/// A group tries for ever and tells nobody.
async fn refuse_failed(
    world: &World,
    group: &ScalingGroup,
    superseded: &BTreeSet<String>,
    launches: &mut Launches,
) -> Result<(), Failure> {
    let mut activities = match world.cloud.activities(&group.name).await {
        Err(error) if error.class.is_transient() || is_unknown(&error) => return Ok(()),
        answer => answer.map_err(Failure::Cloud)?,
    };
    activities.retain(|activity| activity.instance().is_none_or(|id| !superseded.contains(id)));
    let failed = failed_launch(&activities);
    let gives_up = launches.gives_up(failed, group.members.iter().any(Member::is_pending), world.clock.now());
    match failed.filter(|_| gives_up) {
        Some(failed) => Err(Failure::Timeout(format!("a launch has failed: {}", failed.explained(&world.cloud.region())))),
        None => Ok(()),
    }
}

fn is_unknown(error: &CloudError) -> bool {
    error.class == crate::cloud::ErrorClass::NotFound
}

/// It is recorded before it is detached, so that no machine runs which neither its group nor the state knows.
pub(super) async fn adopt(world: &World, resource: &ResourceId, instance: &str) -> Result<(), Failure> {
    let ResourceId::Instance(slot) = resource.clone() else { return Err(Failure::Defect(format!("{resource} is no machine"))) };
    let (resource, instance, created) = (resource.clone(), instance.to_owned(), world.clock.now().to_string());
    let edit = move |state: &mut State| {
        // A group with a count would keep a machine that is not marked as leaving.
        let group = Slot::read(&slot, &state.region).and_then(|slot| state.model.group(&slot.group));
        let phase = if group.is_some_and(|group| group.scaling().is_some()) { NodePhase::Joined } else { NodePhase::Leaving };
        state.nodes.insert(slot, Node { phase, ..Node::new(&instance) });
        state.resources.insert(resource, Recorded { id: instance.clone(), attempt: instance, created, ..Recorded::default() });
    };
    world.record.update(Box::new(edit)).await.map_err(Failure::Record)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second at which a wait ends, of a group with a new failure every so many seconds.
    fn end(why: &str, every: i64, is_joining: bool) -> Option<i64> {
        let mut launches = Launches::default();
        (0..900).find(|second| {
            let failed = Activity { id: (second / every).to_string(), failure: Some(why.into()), ..Activity::default() };
            launches.gives_up(Some(&failed), is_joining, Timestamp::from_second(*second).unwrap())
        })
    }

    #[test]
    fn a_burst_is_one_attempt_and_a_group_that_backs_off_gets_five_minutes() {
        assert_eq!(end("no capacity", 1, false), Some(61));
        assert_eq!(end("no capacity", 600, false), Some(300));
        assert_eq!(end("no capacity", 66, true), None);
        assert_eq!(end("Request limit exceeded.", 66, false), Some(198));
        assert_eq!(end("Instance failed to complete user's Lifecycle Action", 66, true), Some(66));
    }
}
