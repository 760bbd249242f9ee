//! The Kubernetes API, through whichever control-plane node answers. It keeps what it has read, so that a wait reads little.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::answers::{Answer, CacheEntry, Key, Tick, identify};
use crate::apply::World;
use crate::bootstrap::NodeError;
use crate::inspect::Write;
use crate::inspect::objects::{Listing, Reading, explain_status, seconds};
use crate::recipe::Fleet;
use crate::rolling::Time;
use crate::rolling::workloads::Edit;

/// Seconds after its arrival in which an answer can pass for a fresh one.
const FRESH_FOR: i64 = 5;

pub(super) struct Api<'a> {
    world: &'a World,
    fleet: Arc<Fleet>,
    /// All that it has ever loaded. Holding them keeps them in the cache.
    entries: BTreeMap<Key, Arc<CacheEntry>>,
    /// The answers of this survey, which other drains do not replace.
    loaded: BTreeMap<Key, Arc<Answer>>,
    created: Tick,
    /// A fresh answer was asked for after this.
    move_begun: Tick,
    /// When the oldest answer of this survey that can change was asked for.
    pub oldest: Tick,
    /// The control plane's time at the latest answer.
    pub now: Time,
    /// An answer of this survey that can change is not fresh.
    pub has_reused: bool,
}

/// How old an answer may be.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Age {
    /// This drain or another one has asked for it since this move began, and it has only just arrived.
    Fresh,
    /// It is good enough to keep waiting, and for nothing else.
    Seconds(i64),
    /// It does not change during a drain.
    Any,
}

/// What has become of an edit. Only a cordon and the removal of a pod can be refused or fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Made,
    Refused(String),
    /// It may have been made all the same.
    Failed(String),
}

impl Verdict {
    /// A line of `templates/queries/edit.sh.j2`.
    fn parse(line: &str) -> Option<Self> {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("ok", "") => Some(Self::Made),
            ("refused", why) => Some(Self::Refused(explain_status(why))),
            ("failed", why) => Some(Self::Failed(explain_status(why))),
            _ => None,
        }
    }

    pub fn into_objection(self) -> Option<String> {
        match self {
            Self::Made => None,
            Self::Refused(why) | Self::Failed(why) => Some(why),
        }
    }
}

pub(super) type Wanted = (Box<dyn Reading>, Age);

pub(super) fn want<T: Send + Sync + 'static>(listing: Listing<T>, age: Age) -> Wanted {
    (Box::new(listing), age)
}

pub(super) struct Unanswered {
    pub why: String,
    /// The key, the login or the lock of this run is at fault, or no control-plane node runs.
    pub is_final: bool,
}

impl From<NodeError> for Unanswered {
    fn from(error: NodeError) -> Self {
        Self { is_final: !error.is_answer() && !error.retryable, why: error.cause }
    }
}

impl<'a> Api<'a> {
    pub fn new(world: &'a World, fleet: Arc<Fleet>) -> Self {
        let (entries, loaded, created) = (BTreeMap::new(), BTreeMap::new(), world.drains.answers.take_tick());
        Self { world, fleet, entries, loaded, created, move_begun: created, oldest: created, now: 0, has_reused: false }
    }

    /// No answer that was asked for until now is fresh.
    pub fn begin_move(&mut self) {
        self.move_begun = self.world.drains.answers.take_tick();
    }

    pub fn begin_survey(&mut self) {
        (self.oldest, self.has_reused) = (self.world.drains.answers.take_tick(), false);
    }

    /// Lets go of answers that others may have replaced in the cache.
    pub fn end_survey(&mut self) {
        self.loaded.clear();
    }

    /// Reads all of these that are too old, together.
    pub async fn load(&mut self, mut wanted: Vec<Wanted>) -> Result<(), Unanswered> {
        let (answers, mut due) = (&self.world.drains.answers, vec![]);
        // All drains lock the entries in one order, so no two wait for each other.
        wanted.sort_by_cached_key(|(reading, age)| (identify(&**reading), *age));
        wanted.dedup_by_key(|(reading, _)| identify(&**reading));
        for (reading, age) in wanted {
            let key = identify(&*reading);
            let entry = self.entries.entry(key.clone()).or_insert_with(|| answers.open_entry(&key));
            let latest = Arc::clone(entry).lock_owned().await;
            match &*latest {
                Some(answer) if self.is_young_enough(answer, age) => self.take(Arc::clone(answer), age),
                _ => due.push((reading, age, latest)),
            }
        }
        if due.is_empty() {
            return Ok(());
        }
        let asked = answers.take_tick();
        let readings = due.iter_mut().map(|(reading, ..)| &mut **reading as _).collect();
        let time = seconds(Some(self.world.reach(&self.fleet).api().read(readings).await?));
        self.now = time;
        for (reading, age, mut latest) in due {
            let answer = Arc::new(Answer { reading, asked, arrived: self.world.clock.now(), time });
            self.take(Arc::clone(latest.insert(answer)), age);
        }
        Ok(())
    }

    fn is_young_enough(&self, answer: &Answer, age: Age) -> bool {
        let seconds = self.world.clock.now().duration_since(answer.arrived).as_secs();
        match age {
            Age::Fresh => answer.asked > self.move_begun && seconds < FRESH_FOR,
            Age::Seconds(most) => seconds < most,
            Age::Any => answer.asked > self.created,
        }
    }

    fn take(&mut self, answer: Arc<Answer>, age: Age) {
        if age != Age::Any {
            self.has_reused |= !self.is_young_enough(&answer, Age::Fresh);
            (self.oldest, self.now) = (self.oldest.min(answer.asked), self.now.max(answer.time));
        }
        self.loaded.insert(identify(&*answer.reading), answer);
    }

    /// What this survey has loaded for the same request.
    pub fn find<T: Send + Sync + 'static>(&self, like: &Listing<T>) -> Option<&Listing<T>> {
        (&*self.loaded.get(&identify(like))?.reading as &dyn Any).downcast_ref()
    }

    pub fn get_all<T: Send + Sync + 'static>(&self, like: &Listing<T>) -> &[T] {
        self.find(like).map_or(&[], |listing| &listing.items)
    }

    /// `None`: it does not exist, or was not loaded.
    pub fn get<T: Send + Sync + 'static>(&self, like: &Listing<T>) -> Option<&T> {
        self.get_all(like).first()
    }

    /// An object that does not exist is empty.
    pub fn copy<T: Clone + Default + Send + Sync + 'static>(&self, like: &Listing<T>) -> T {
        self.get(like).cloned().unwrap_or_default()
    }

    pub async fn edit(&self, slot: &str, edits: &[Edit]) -> Result<Vec<Verdict>, Unanswered> {
        let answer = self.write(Write::Edit { slot: slot.to_owned(), edits: edits.to_vec() }).await?;
        let verdicts = Vec::from_iter(answer.lines().map_while(Verdict::parse));
        if verdicts.len() != edits.len() {
            return Err(Unanswered {
                why: format!("{} of {} edits were confirmed", verdicts.len(), edits.len()),
                is_final: false,
            });
        }
        Ok(verdicts)
    }

    async fn write(&self, write: Write) -> Result<String, Unanswered> {
        let (live, mut kept) = (self.world.reach(&self.fleet), None);
        for slot in live.list_control_planes() {
            match live.write(write.clone(), slot).await {
                Ok(answer) => return Ok(answer),
                // What a machine has answered says more than that another one is down.
                Err(error) => kept = kept.filter(NodeError::is_answer).or(Some(error)),
            }
        }
        Err(kept.map_or_else(|| Unanswered { why: "no control-plane node runs".into(), is_final: true }, Into::into))
    }
}
