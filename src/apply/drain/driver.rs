//! The loop of one drain: survey, decide, edit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use super::api::{Api, Unanswered};
use super::survey::{Freshness, Summary, read_survey};
use crate::apply::call::elapsed;
use crate::apply::{Event, Failure, World};
use crate::bootstrap::NodeEvent;
use crate::diagnostic::Diagnostic;
use crate::recipe::Fleet;
use crate::rolling::workloads::{Edit, Move, Progress, Refusal, Request, Survey, Then, next_move};
use crate::rolling::{LOOK, Time};
use crate::suggestion::Suggest;

/// A survey that has waited so long for the edits of other drains is read again.
const LONGEST_QUEUE: Duration = Duration::from_secs(10);

pub(super) struct Driver<'a> {
    world: &'a World,
    api: Api<'a>,
    /// How messages call the machine.
    slot: &'a str,
    pub request: Request,
    progress: Progress,
    /// What the last survey has seen, unless something was changed since.
    last: Option<Summary>,
    /// The failures that were shown.
    told: BTreeSet<String>,
    /// Since when nothing has been changed.
    idle_since: Timestamp,
    /// Its last survey became stale while it waited for the edits of others.
    has_given_way: bool,
}

impl<'a> Driver<'a> {
    pub fn new(world: &'a World, fleet: Arc<Fleet>, slot: &'a str, request: Request) -> Self {
        let (api, idle_since) = (Api::new(world, fleet), world.clock.now());
        Self {
            world,
            api,
            slot,
            request,
            progress: Progress::default(),
            last: None,
            told: BTreeSet::new(),
            idle_since,
            has_given_way: false,
        }
    }

    /// `kubectl drain` has finished.
    pub fn note_emptied(&mut self, begun: Timestamp) {
        // The pods that it has evicted get their time from its end, which has waited for their volumes.
        let took = elapsed(begun, self.world.clock.now()).as_secs();
        self.progress.last_wave = self.progress.last_wave.saturating_add(took);
        (self.progress.is_emptied, self.idle_since) = (true, self.world.clock.now());
    }

    /// Makes moves until one needs the caller. While the cluster cannot be read, it waits.
    pub async fn advance(&mut self) -> Result<Then, Failure> {
        let mut unanswered_since = None;
        loop {
            if self.world.stop.is_cancelled() {
                return Err(Failure::Stopped);
            }
            let (what, is_failing) = match self.make_move().await {
                Ok(Then::Look) => {
                    unanswered_since = None;
                    continue;
                }
                Ok(Then::Wait { what, is_failing }) => {
                    unanswered_since = None;
                    (what, is_failing)
                }
                Ok(then) => return Ok(then),
                Err(Unanswered { why, is_final }) => {
                    let since = *unanswered_since.get_or_insert(self.world.clock.now());
                    if is_final || elapsed(since, self.world.clock.now()).as_secs() >= self.request.limit {
                        let next =
                            format!("{} shows the cause; then run the same command again", Suggest::Validate.of_this_cluster());
                        let what = format!("the workloads of {} could not be checked: {why}", self.slot);
                        return Err(Failure::Unchecked(Diagnostic::new(what).next(next)));
                    }
                    (format!("the cluster cannot be read or changed: {why}"), true)
                }
            };
            self.tell(what, is_failing);
            // Most pods start soon, so the pause grows with the time since the last change.
            let pause = (elapsed(self.idle_since, self.world.clock.now()).as_secs() / 10).clamp(1, LOOK);
            self.world.pause(Duration::from_secs(pause)).await?;
        }
    }

    fn tell(&mut self, what: String, is_failing: bool) {
        if is_failing && self.told.insert(what.clone()) {
            (self.world.events)(Event::Note(format!("the drain of {} waits: {what}", self.slot)));
        }
        (self.world.events)(Event::Node { slot: self.slot.to_owned(), event: NodeEvent::Waiting(what) });
    }

    /// Two drains may share a workload. So edits are made one move at a time, each by a survey that knows of all earlier ones.
    async fn make_move(&mut self) -> Result<Then, Unanswered> {
        let (world, last) = (self.world, self.last.take());
        // This comes before the wait for a turn, so that what the drains ahead ask for meanwhile serves this one too.
        self.api.begin_move();
        let _turn = world.drains.moves.acquire().await;
        if world.stop.is_cancelled() {
            return Ok(Then::Look);
        }
        let mut survey = self.read(last.as_ref().map_or(Freshness::Whole, Freshness::Since)).await?;
        if let Move { edits, then: then @ Then::Wait { .. } } = self.decide(&survey)
            && edits.is_empty()
        {
            return Ok(then);
        }
        if self.api.has_reused {
            survey = self.read(Freshness::Whole).await?;
        }
        let read = world.clock.now();
        let mut log = world.drains.edits.lock().await;
        let is_stale = elapsed(read, world.clock.now()) >= LONGEST_QUEUE;
        // A survey under the lock holds up all drains, but a drain that gave way every time might never evict.
        self.has_given_way = is_stale && !self.has_given_way;
        if self.has_given_way {
            return Ok(Then::Look);
        }
        if is_stale || !log.replay(self.api.oldest, &self.request.node, &mut survey) {
            self.api.begin_move();
            survey = self.read(Freshness::Whole).await?;
        }
        let Move { edits, then } = self.decide(&survey);
        if edits.is_empty() {
            return Ok(then);
        }
        (self.last, self.idle_since) = (None, world.clock.now());
        world.drains.note_edit();
        let verdicts = self.api.edit(self.slot, &edits).await;
        log.append(world.drains.answers.take_tick(), &self.request.node, &edits, verdicts.as_deref().ok());
        for (edit, verdict) in edits.iter().zip(verdicts?) {
            self.note(edit, verdict.into_objection(), survey.now);
        }
        Ok(then)
    }

    async fn read(&mut self, freshness: Freshness<'_>) -> Result<Survey, Unanswered> {
        let (survey, summary) = read_survey(&mut self.api, &self.request, &self.progress, freshness).await?;
        if self.progress.since == 0 {
            self.progress.since = survey.now;
        }
        self.progress.note_returned(&self.request.node, &survey);
        // On the way back nothing is reused, because a flapping pod is deleted only if a survey sees it while it is not Ready.
        let has_failed = survey.receipts.get(&self.request.node).is_some_and(|receipt| receipt.failure.is_some());
        self.last = if has_failed { None } else { Some(summary) };
        Ok(survey)
    }

    fn decide(&mut self, survey: &Survey) -> Move {
        self.request.is_halted = self.world.drains.is_halted();
        next_move(&self.request, &self.progress, survey)
    }

    fn note(&mut self, edit: &Edit, refusal: Option<String>, now: Time) {
        let progress = &mut self.progress;
        match (edit, refusal) {
            (Edit::Save { receipt, .. }, _) => {
                if !progress.has_begun {
                    (progress.has_begun, progress.since) = (true, now);
                }
                progress.last_wave = progress.last_wave.max(receipt.last_wave);
                if receipt.debts.is_empty() && receipt.failure.is_none() {
                    self.world.drains.note_empty(&self.request.node);
                }
            }
            (Edit::Cordon, refusal) => (progress.awaited_clients, progress.last_wave) = (refusal, now),
            (Edit::Evict { uid, .. } | Edit::Delete { uid, .. }, refusal) => {
                const ACCEPTED: &str = "the API has accepted it, and the pod stays";
                let earlier = progress.refusals.get(uid);
                if refusal.is_none() && earlier.is_none_or(|earlier| earlier.why != ACCEPTED) {
                    progress.last_wave = now;
                }
                let (first, why) = (earlier.map_or(now, |earlier| earlier.first), refusal.unwrap_or_else(|| ACCEPTED.into()));
                progress.refusals.insert(uid.clone(), Refusal { first, last: now, why });
            }
            _ => {}
        }
    }
}
