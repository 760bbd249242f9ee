//! Time and randomness as inputs, so that a run can be repeated.

#[cfg(any(test, feature = "stand-ins"))]
mod stand_ins;

use std::time::Duration;

use jiff::Timestamp;

#[cfg(any(test, feature = "stand-ins"))]
pub use stand_ins::{CountingIds, VirtualClock};

/// The wall clock and the timer of a run. Waits go through it, so that tests run in virtual time (`tokio::time::pause`).
#[async_trait::async_trait]
pub trait Clock: Send + Sync {
    fn now(&self) -> Timestamp;
    async fn wait(&self, duration: Duration);
}

impl dyn Clock + '_ {
    /// Begins a wait that ends after this time at the latest.
    pub fn poll(&self, limit: Duration) -> Poll<'_> {
        Poll { clock: self, begun: self.now(), limit }
    }

    /// Repeats a call after each of these pauses, for as long as it fails in a way that may pass.
    pub async fn retry<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        pauses: &[Duration],
        may_pass: impl Fn(&E) -> bool,
        call: impl Fn() -> F,
    ) -> Result<T, E> {
        for pause in pauses {
            match call().await {
                Err(error) if may_pass(&error) => {}
                result => return result,
            }
            self.wait(*pause).await;
        }
        call().await
    }
}

/// The deadline of a loop that looks at something until it is as wanted.
pub struct Poll<'a> {
    clock: &'a dyn Clock,
    begun: Timestamp,
    limit: Duration,
}

impl Poll<'_> {
    pub fn waited(&self) -> Duration {
        self.clock.now().duration_since(self.begun).try_into().unwrap_or_default()
    }

    pub fn is_over(&self) -> bool {
        self.waited() >= self.limit
    }

    /// Pauses until the next look. Returns false at once if the time is over.
    pub async fn await_next_look(&self, pause: Duration) -> bool {
        let has_time = !self.is_over();
        if has_time {
            self.clock.wait(pause).await;
        }
        has_time
    }
}

/// Source of ids that must never repeat: attempt ids, client tokens, write ids, cluster uids.
pub trait Ids: Send + Sync {
    /// 32 lower-case hexadecimal characters.
    fn fresh(&self) -> String;
}

/// The machine's own clock.
pub struct SystemClock;

#[async_trait::async_trait]
impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    async fn wait(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }
}

/// Ids from the operating system's randomness.
pub struct RandomIds;

impl Ids for RandomIds {
    fn fresh(&self) -> String {
        uuid::Uuid::new_v4().simple().to_string()
    }
}

/// `3.1 s`, `41 s`, `1 min 48 s`, `2 h 5 min`.
pub fn in_words(seconds: f64) -> String {
    if !seconds.is_finite() || seconds < 0.0 {
        return "0.0 s".into();
    }
    if seconds < 9.95 {
        return format!("{seconds:.1} s");
    }
    // Cannot exceed u64: checked finite, and a run of that length does not exist.
    let whole = seconds.round() as u64;
    match (whole / 3600, whole / 60 % 60, whole % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, 0) => format!("{minutes} min"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, 0, _) => format!("{hours} h"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_read_as_people_say_them() {
        let said: Vec<String> = [0.04, 3.12, 9.96, 41.2, 60.0, 108.0, 3600.0, 7500.0].map(in_words).into();
        assert_eq!(said, ["0.0 s", "3.1 s", "10 s", "41 s", "1 min", "1 min 48 s", "1 h", "2 h 5 min"]);
    }
}
