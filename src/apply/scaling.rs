//! Waiting for an Auto Scaling group, and taking a machine over from one.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::apply::call::{elapsed, is_young};
use crate::apply::event::{Event, Failure};
use crate::apply::wait::{DEADLINE, Watch, passes, pause};
use crate::apply::work::forget;
use crate::apply::world::World;
use crate::cloud::{CloudError, SETTLE, Scope};
use crate::desired::{ResourceId, Slot};
use crate::observed::{Activity, Member, ScalingGroup, failed_launch};
use crate::plan::{Action, Capacity};
use crate::recorded::{Node, NodePhase, Recorded, State};

const BETWEEN_READS: Duration = Duration::from_secs(3);

/// The deadline counts from the last progress, so that a large group may take long.
pub(super) async fn until(world: &World, watch: &Watch, action: &Action, name: &str, until: Capacity) -> Result<(), Failure> {
    let (scope, factor) = (Scope::Uid(world.uid.clone()), world.record.state().model.timeout_factor);
    let (mut progressed, mut fewest, mut paused) = (world.clock.now(), u32::MAX, Duration::ZERO);
    // The failure that was there before this began.
    let mut earlier: Option<Option<Activity>> = None;
    loop {
        let now = world.clock.now();
        let waited = elapsed(progressed, now);
        let mut what = match watch.groups.after(world, now - paused / 2, world.cloud.scaling_groups(&scope)).await {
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
                        (progressed, fewest) = (now, left);
                    }
                    if let Capacity::Serving { .. } = until {
                        refuse_failed(world, group, waited, &mut earlier).await?;
                    }
                    what
                }
            },
            Err(error) if passes(&error) => format!("an answer ({error})"),
            Err(error) => return Err(Failure::Cloud(error)),
        };
        if elapsed(progressed, now) > DEADLINE * factor {
            what = format!("waited {} min for {what}", waited.as_secs() / 60);
            return Err(Failure::Timeout(what));
        }
        (world.events)(Event::Waiting { action: action.id.clone(), what });
        paused = pause(BETWEEN_READS, waited / 2);
        world.pause(paused).await?;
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

/// A group tries for ever and tells nobody. The wait ends at a machine that could not join, or once no launch has worked for a minute.
async fn refuse_failed(
    world: &World,
    group: &ScalingGroup,
    waited: Duration,
    earlier: &mut Option<Option<Activity>>,
) -> Result<(), Failure> {
    let activities = match world.cloud.activities(&group.name).await {
        Err(error) if passes(&error) || is_unknown(&error) => return Ok(()),
        answer => answer.map_err(Failure::Cloud)?,
    };
    let failed = failed_launch(&activities);
    let is_new = earlier.get_or_insert_with(|| failed.cloned()).as_ref() != failed;
    let is_stuck = waited >= SETTLE && !group.members.iter().any(Member::is_pending);
    match failed.filter(|failed| is_stuck || is_new && failed.instance().is_some()) {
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
