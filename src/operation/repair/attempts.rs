//! When a replacement is tried again. Each one has its own record, so that none holds up another.

use jiff::{SignedDuration, Timestamp};

use super::evidence::Fault;
use super::verdicts::{Judge, Verdict, add_time, leave};
use crate::cluster::Role;
use crate::desired::Slot;
use crate::recorded::{NodePhase, Replacement};

/// A successor that dies within this time counts as a failed attempt.
const PROBATION: SignedDuration = SignedDuration::from_hours(1);
const ATTEMPTS: u32 = 2;
/// After its attempts, a machine gets one more each time that this has passed.
const GIVEN_UP_FOR: SignedDuration = SignedDuration::from_hours(24);
/// A blocked replacement is tried by every run for this long. It is also the longest pause afterwards.
const BACKOFF: SignedDuration = SignedDuration::from_mins(30);

impl Judge<'_> {
    pub fn forget_healed(&mut self) {
        let (health, state) = (self.health, self.state);
        self.repairs.starting.retain(|instance| health.find(instance).is_some_and(|machine| !machine.has(Fault::Terminated)));
        // Unknown is not healthy.
        if !health.has_working_api() || state.etcd_recovery.is_some() {
            return;
        }
        let kept = state.repairs.replacements.iter().filter(|one| one.finished.is_some() || self.is_needed(one));
        self.repairs.replacements = kept.cloned().collect();
        let is_faulty = |instance: &String| health.find(instance).is_some_and(|machine| machine.fault.is_some());
        let repairs = &mut self.repairs;
        repairs.first_seen.retain(|instance, _| is_faulty(instance));
        repairs.rebooted.retain(|instance, _| is_faulty(instance));
        let is_open =
            |instance: &String| repairs.replacements.iter().any(|one| one.instance == *instance && one.finished.is_none());
        repairs.given_up.retain(|instance| is_faulty(instance) || is_open(instance));
    }

    /// It is not if the machine has recovered before anything was done to it, or if a person's command has replaced the machine.
    fn is_needed(&self, begun: &Replacement) -> bool {
        let state = self.state;
        let Some(group) = state.model.group(&begun.group) else { return false };
        let is_member = |slot: &str| Slot::read(slot, &state.region).is_some_and(|slot| slot.group == group.name);
        let nodes = Vec::from_iter(state.nodes.iter().filter(|(slot, _)| is_member(slot)).map(|(_, node)| node));
        let is_whole = nodes.len() == group.slot_count() as usize
            && nodes.iter().all(|node| (group.role == Role::Bastion || node.phase == NodePhase::Joined) && !node.is_taken_out());
        let is_over = match self.health.find(&begun.instance) {
            Some(machine) => machine.fault.is_none(),
            None => {
                state.last_run.as_ref().is_some_and(|run| run.finished && !run.command.split(' ').any(|word| word == "repair"))
            }
        };
        !(is_whole && is_over)
    }

    /// Whether a worker works again, and its roll has done no more than to cordon it.
    pub fn has_recovered_in_time(&self, begun: &Replacement) -> bool {
        let state = self.state;
        let size = state
            .nodes
            .keys()
            .filter(|slot| Slot::read(slot, &state.region).is_some_and(|slot| slot.group == begun.group))
            .count();
        self.health.has_working_api()
            && self.health.find(&begun.instance).is_some_and(|machine| machine.role == Role::Node && machine.fault.is_none())
            && state.nodes.get(&begun.slot).is_some_and(|node| node.cordoned && node.phase == NodePhase::Joined)
            && state.model.group(&begun.group).is_some_and(|group| size <= group.slot_count() as usize)
    }

    /// The pause grows with the time for which the replacement has been blocked.
    pub fn back_off(&self, begun: &Replacement) -> Option<Verdict> {
        let (tried, why) = begun.blocked.as_ref()?;
        let blocked_for = tried.duration_since(begun.begun);
        let until = add_time(*tried, (blocked_for / 4).min(BACKOFF));
        (blocked_for >= BACKOFF && self.health.now < until && begun.failures < ATTEMPTS).then(|| {
            let by_hand = self.suggest_replacement(&begun.instance, self.find_role(&begun.group));
            leave(why, format!("wait for the next attempt after {}, or:  {by_hand}", until.strftime("%F %H:%M UTC")))
        })
    }

    /// `since` is when the machine died. `attempt` makes the verdict from the number of failed attempts.
    pub fn limit_attempts(&mut self, instance: &str, role: Role, since: Timestamp, attempt: fn(u32) -> Verdict) -> Verdict {
        let own = self
            .repairs
            .find_unfinished(instance)
            .map(|own| (own.failures, own.blocked.as_ref().map_or(own.begun, |last| last.0)));
        let inherited = || {
            let earlier = self.repairs.replacements.iter().rfind(|earlier| earlier.successors.contains(instance))?;
            let finished = earlier.finished?;
            let has_died_young = since.duration_since(finished) < PROBATION || self.repairs.given_up.contains(instance);
            has_died_young.then_some((earlier.failures.saturating_add(1), finished))
        };
        let (failures, tried) = own.or_else(inherited).unwrap_or((0, since));
        // Without an API, another attempt disturbs nobody.
        let until = add_time(tried, if self.health.has_working_api() { GIVEN_UP_FOR } else { PROBATION });
        if failures < ATTEMPTS || self.health.now >= until {
            return attempt(failures.min(ATTEMPTS - 1));
        }
        self.repairs.given_up.insert(instance.to_owned());
        let because = format!("repair has given up after two attempts, until {}", until.strftime("%F %H:%M UTC"));
        leave(&because, format!("find the cause, then:  {}", self.suggest_replacement(instance, role)))
    }
}
