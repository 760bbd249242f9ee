//! The answers of the API that the drains of a run share. Several may wait for one large workload, and only one of them lists it.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use jiff::Timestamp;

use crate::inspect::objects::{Reading, Request};
use crate::rolling::Time;

/// Orders the requests and the edits of a run, which a clock may give the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tick(u64);

/// Two listings that keep different things of one request are loaded separately.
pub(super) type Key = (Request, TypeId);

pub(super) fn identify(reading: &dyn Reading) -> Key {
    (reading.request().clone(), (reading as &dyn Any).type_id())
}

pub(super) struct Answer {
    pub reading: Box<dyn Reading>,
    pub asked: Tick,
    pub arrived: Timestamp,
    /// The control plane's time at the last call.
    pub time: Time,
}

/// The latest answer to one request. Whoever asks again holds the lock until the new one has arrived.
pub(super) type CacheEntry = tokio::sync::Mutex<Option<Arc<Answer>>>;

#[derive(Default)]
pub(super) struct Answers {
    /// An entry is freed with the last drain that has used it.
    entries: Mutex<BTreeMap<Key, Weak<CacheEntry>>>,
    ticks: AtomicU64,
}

impl Answers {
    /// It is later than all that were returned before.
    pub fn take_tick(&self) -> Tick {
        Tick(self.ticks.fetch_add(1, Ordering::SeqCst) + 1)
    }

    pub fn open_entry(&self, key: &Key) -> Arc<CacheEntry> {
        let mut entries = self.entries.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(entry) = entries.get(key).and_then(Weak::upgrade) {
            return entry;
        }
        if entries.len().is_power_of_two() {
            entries.retain(|_, entry| entry.strong_count() > 0);
        }
        let entry = Arc::default();
        entries.insert(key.clone(), Arc::downgrade(&entry));
        entry
    }
}
