//! The state during a run: many tasks record, few writes are made, and a run that has lost the state can record nothing.

use std::sync::{Arc, Mutex as Short, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::Mutex;

use super::cluster::{ClusterStore, Held};
use super::error::StoreError;
use crate::clock::Clock;
use crate::desired::AppliedDigest;
use crate::desired::ResourceId;
use crate::recorded::{Node, NodePhase, State};

/// After a save the next one waits as long as the bytes of that one take at this rate. Each save writes the whole state, and the larger a
/// cluster, the more there is to record: without this a run writes by the square of its nodes.
const BYTES_PER_SECOND: usize = 1 << 20;
/// States up to this size (some 40 nodes) are saved as soon as there is something to save.
const SMALL: usize = 64 << 10;
/// No update waits longer than this for others.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// What follows an answer waits so long for a save that takes it along.
const NOTED: Duration = Duration::from_secs(5);

/// Serialises updates of one state. Those that come at the same moment go into one save, and while a save is on its way, further updates
/// queue up and go into the next one together; a large state is also left alone for a while after a save began, and what is updated
/// meanwhile goes into one save too.
///
/// Invariants: an update has returned `Ok` only if a state that contains it is stored; a record only if it announces nothing, or is. After an
/// error that means that the state is somebody else's ([`StoreError::is_fenced`]) every one fails at once: a run that records before it acts
/// starts nothing more. After other errors (no answer, disk full) later ones are tried, and carry the failed ones along.
pub struct Recorder(Arc<Inner>);

struct Inner {
    store: ClusterStore,
    queue: Short<Queue>,
    saving: Mutex<Saving>,
}

struct Queue {
    /// Copied by an update only while somebody looks at it.
    state: Arc<State>,
    /// Number of updates that `state` contains.
    applied: u64,
    fence: Option<StoreError>,
    /// The last save failed.
    refused: bool,
    /// Somebody waits to save what was only noted.
    followed: bool,
}

struct Saving {
    held: Held,
    /// Number of updates that the stored state contains.
    saved: u64,
    /// The last save that failed: how many updates it contained, and why.
    failed: Option<(u64, StoreError)>,
    /// When the last save began, whatever became of it.
    begun: Option<Timestamp>,
}

/// What must be known before it is done: calls without an answer, machines that are about to leave, to be cordoned or upgraded, addresses that are
/// taken out of the records of the API, add-ons that are begun, proofs of leftovers, and the association of a hosted zone, which carries no mark of whose it is.
fn announced(state: &State) -> [usize; 8] {
    let nodes = |which: fn(&Node) -> bool| state.nodes.values().filter(|node| which(node)).count();
    [
        state.intents.len(),
        state.leftovers.len(),
        state.addons.values().filter(|digest| **digest == AppliedDigest::Begun).count(),
        nodes(|node| node.phase == NodePhase::Leaving),
        nodes(|node| node.cordoned),
        nodes(|node| node.upgrade_begun),
        nodes(|node| node.withdrawn.is_some()),
        usize::from(state.resources.contains_key(&ResourceId::ZoneAssociation)),
    ]
}

/// How long to wait before a save, where the last one wrote so many bytes. Counted from when that began, so that an update after a quiet
/// while waits for nobody.
fn pause(bytes: usize, begun: Timestamp, now: Timestamp) -> Duration {
    if bytes <= SMALL {
        return Duration::ZERO;
    }
    // By a clock that was set back it has not begun yet.
    let since = Duration::try_from(now.duration_since(begun)).unwrap_or_default();
    Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND as f64).min(LONGEST_PAUSE).saturating_sub(since)
}

impl Recorder {
    /// `held` from [`ClusterStore::load`] or [`ClusterStore::first`].
    pub fn new(store: ClusterStore, held: Held) -> Self {
        let queue = Queue { state: Arc::new(held.state.clone()), applied: 0, fence: None, refused: false, followed: false };
        let saving = Saving { held, saved: 0, failed: None, begun: None };
        Self(Arc::new(Inner { store, queue: Short::new(queue), saving: Mutex::new(saving) }))
    }

    /// Applies `change` to the state and returns once that is stored. Do not act on the result of `change` before.
    pub async fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> Result<T, StoreError> {
        let (made, ticket) = self.0.apply(change)?;
        self.0.save(ticket).await.map(|()| made)
    }

    /// As [`Recorder::update`] where `change` announces something. What only follows an answer is not waited for: the next save takes it
    /// along, or one of its own after [`NOTED`]. Where it is lost the next run finds it out anew, by the intent that stands until then, by
    /// what is observed, or on the machine itself. While the store refuses, everything is waited for.
    pub async fn record(&self, change: impl FnOnce(&mut State)) -> Result<(), StoreError> {
        let (more, ticket) = self.0.apply(|state| {
            let before = announced(state);
            change(state);
            announced(state).iter().zip(before).any(|(now, before)| *now > before)
        })?;
        if more || self.0.queue().refused {
            return self.0.save(ticket).await;
        }
        if !std::mem::replace(&mut self.0.queue().followed, true) {
            tokio::spawn(follow(Arc::downgrade(&self.0), Arc::clone(&self.0.store.settler.clock)));
        }
        Ok(())
    }

    /// Returns when all that was recorded is stored.
    pub async fn flush(&self) -> Result<(), StoreError> {
        if self.0.queue().refused {
            return self.update(|_| ()).await;
        }
        let ticket = self.0.queue().applied;
        self.0.save(ticket).await
    }

    /// The state with all updates so far, stored or on their way.
    pub fn state(&self) -> Arc<State> {
        Arc::clone(&self.0.queue().state)
    }

    /// Whether this run has lost the state to somebody else.
    pub fn fence(&self) -> Option<StoreError> {
        self.0.queue().fence.clone()
    }

    /// What is stored, once the save that is on its way has ended: for [`ClusterStore::forget`].
    pub async fn held(&self) -> Held {
        self.0.saving.lock().await.held.clone()
    }
}

/// Saves after a while what nothing has taken along by then. A run that is gone has nothing to save any more.
async fn follow(of: Weak<Inner>, clock: Arc<dyn Clock>) {
    clock.wait(NOTED).await;
    let Some(inner) = of.upgrade() else { return };
    let ticket = {
        let mut queue = inner.queue();
        queue.followed = false;
        queue.applied
    };
    if let Err(error) = inner.save(ticket).await {
        // Whoever records next tries again, and is told.
        tracing::warn!(%error, "the state could not be saved");
    }
}

impl Inner {
    /// What `change` gives, and the number of updates so far.
    fn apply<T>(&self, change: impl FnOnce(&mut State) -> T) -> Result<(T, u64), StoreError> {
        let mut queue = self.queue();
        if let Some(error) = &queue.fence {
            return Err(error.clone());
        }
        let made = change(Arc::make_mut(&mut queue.state));
        queue.applied += 1;
        Ok((made, queue.applied))
    }

    /// Returns when so many updates are stored.
    async fn save(&self, ticket: u64) -> Result<(), StoreError> {
        // Others that are ready record before the state is written.
        tokio::task::yield_now().await;
        let mut saving = self.saving.lock().await;
        if saving.saved >= ticket {
            return Ok(());
        }
        // Whoever waited while a save that contained its update failed shares that failure, instead of trying once each.
        if let Some((last, error)) = &saving.failed
            && *last >= ticket
        {
            return Err(error.clone());
        }
        let clock = &self.store.settler.clock;
        if let Some(begun) = saving.begun {
            let pause = pause(saving.held.size, begun, clock.now());
            if !pause.is_zero() {
                clock.wait(pause).await;
            }
        }
        saving.begun = Some(clock.now());
        let last = {
            let queue = self.queue();
            if let Some(error) = &queue.fence {
                return Err(error.clone());
            }
            saving.held.state.clone_from(&queue.state);
            queue.applied
        };
        let saved = self.store.save(&mut saving.held).await;
        let mut queue = self.queue();
        queue.refused = saved.is_err();
        match &saved {
            Ok(()) => (saving.saved, saving.failed) = (last, None),
            Err(error) => {
                saving.failed = Some((last, error.clone()));
                if error.is_fenced() {
                    queue.fence = Some(error.clone());
                }
            }
        }
        saved
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_save_waits_in_proportion_to_the_last_one() {
        let begun = Timestamp::UNIX_EPOCH;
        let after = |bytes, millis| pause(bytes, begun, begun + Duration::from_millis(millis)).as_millis();
        assert_eq!([0, 1, SMALL].map(|bytes| after(bytes, 0)), [0; 3], "small states are saved at once");
        assert_eq!(after(256 << 10, 0), 250);
        assert_eq!(after(256 << 10, 100), 150, "what the last save took counts");
        assert_eq!(after(256 << 10, 10_000), 0, "after a quiet while nobody waits");
        assert_eq!(after(1 << 30, 0), LONGEST_PAUSE.as_millis());
        assert_eq!(pause(256 << 10, begun + Duration::from_hours(1), begun).as_millis(), 250, "the clock was set back");
    }
}
