//! The loop of one drain: survey, decide, edit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use super::api::{Api, Unanswered};
use super::survey::{Freshness, read_survey};
use crate::apply::call::elapsed;
use crate::apply::{Event, Failure, World};
use crate::bootstrap::NodeEvent;
use crate::diagnostic::Diagnostic;
use crate::recipe::Fleet;
use crate::rolling::workloads::{Edit, Move, Progress, Refusal, Request, Survey, Then, next_move};
use crate::rolling::{LOOK, Time};
use crate::suggestion::Suggest;

pub(super) struct Driver<'a> {
    world: &'a World,
    api: Api<'a>,
    /// How messages call the machine.
    slot: &'a str,
    pub request: Request,
    progress: Progress,
    /// What the last survey has seen, unless something was changed since.
    last: Option<Survey>,
    /// The failures that were shown.
    told: BTreeSet<String>,
    /// Since when nothing has been changed.
    idle_since: Timestamp,
}

impl<'a> Driver<'a> {
    pub fn new(world: &'a World, fleet: Arc<Fleet>, slot: &'a str, request: Request) -> Self {
        let (api, idle_since) = (Api::new(world, fleet), world.clock.now());
        Self { world, api, slot, request, progress: Progress::default(), last: None, told: BTreeSet::new(), idle_since }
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

    /// Two drains may share a workload. So edits are made one move at a time, each by a survey that has seen all earlier ones.
    async fn make_move(&mut self) -> Result<Then, Unanswered> {
        let edited = *self.world.drains.edits.lock().await;
        // On the way back nothing is reused, because a flapping pod is deleted only if a survey sees it while it is not Ready.
        let has_failed = |last: &Survey| last.receipts.get(&self.request.node).is_some_and(|receipt| receipt.failure.is_some());
        let last = self.last.take().filter(|last| !has_failed(last));
        let mut next = self.decide(last.as_ref().map_or(Freshness::Whole, Freshness::Since)).await?;
        if next.edits.is_empty() && matches!(next.then, Then::Wait { .. }) {
            return Ok(next.then);
        }
        let mut edits = self.world.drains.edits.lock().await;
        if *edits != edited || self.api.has_reused {
            next = self.decide(Freshness::Whole).await?;
        }
        let now = self.last.as_ref().map_or(self.api.now, |survey| survey.now);
        if !next.edits.is_empty() {
            (*edits, self.last, self.idle_since) = (*edits + 1, None, self.world.clock.now());
            self.world.drains.note_edit();
        }
        let refusals = self.api.edit(self.slot, &next.edits).await?;
        for (edit, refusal) in next.edits.iter().zip(refusals) {
            self.note(edit, refusal, now);
        }
        Ok(next.then)
    }

    async fn decide(&mut self, freshness: Freshness<'_>) -> Result<Move, Unanswered> {
        let survey = read_survey(&mut self.api, &self.request, &self.progress, freshness).await?;
        if self.progress.since == 0 {
            self.progress.since = survey.now;
        }
        self.progress.note_returned(&self.request.node, &survey);
        self.request.is_halted = self.world.drains.is_halted();
        let next = next_move(&self.request, &self.progress, &survey);
        self.last = Some(survey);
        Ok(next)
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
