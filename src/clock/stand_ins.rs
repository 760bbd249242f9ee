//! A time and ids that are the same in every run, for tests.

use std::time::Duration;

use jiff::Timestamp;

use super::{Clock, Ids};

/// Time that tokio counts, from a fixed moment: with tokio's clock paused, a run of minutes takes none.
pub struct VirtualClock {
    begun: tokio::time::Instant,
    start: Timestamp,
}

impl VirtualClock {
    /// Needs a tokio runtime.
    #[allow(clippy::new_without_default)]
    pub fn new() -> Self {
        // 2026-01-01T00:00:00Z
        Self::starting_at(Timestamp::from_second(1_767_225_600).unwrap_or_default())
    }

    pub fn starting_at(start: Timestamp) -> Self {
        Self { begun: tokio::time::Instant::now(), start }
    }
}

#[async_trait::async_trait]
impl Clock for VirtualClock {
    fn now(&self) -> Timestamp {
        self.start + self.begun.elapsed()
    }

    async fn wait(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }
}

/// Ids that count up: the same run gives the same ids.
#[derive(Default)]
pub struct CountingIds(std::sync::atomic::AtomicU64);

impl CountingIds {
    /// From a number on: ids of another run.
    pub fn starting_at(first: u64) -> Self {
        Self(std::sync::atomic::AtomicU64::new(first))
    }
}

impl Ids for CountingIds {
    fn fresh(&self) -> String {
        format!("{:032x}", 0xa000_0000_0000_u64 + self.0.fetch_add(1, std::sync::atomic::Ordering::Relaxed))
    }
}
