//! The time limit of a step, which starts again while the step makes progress.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::run::Run;
use crate::recipe::steps::Step;

/// With progress a step may take this many times its limit. Output alone must not keep a run waiting for ever.
const WITH_PROGRESS: i32 = 4;

pub(super) struct Patience {
    begun: Timestamp,
    progressed: Timestamp,
    limit: SignedDuration,
    seen: BTreeSet<String>,
}

impl Run<'_> {
    pub(super) fn patience(&self, step: &Step) -> Patience {
        let now = self.clock.now();
        Patience::new(now, self.after(step.limit).duration_since(now))
    }
}

impl Patience {
    fn new(now: Timestamp, limit: SignedDuration) -> Self {
        Self { begun: now, progressed: now, limit, seen: BTreeSet::new() }
    }

    /// A status that was not seen before is progress.
    pub fn is_over(&mut self, status: &str, now: Timestamp) -> bool {
        if self.seen.insert(status.to_owned()) {
            self.progressed = now;
        }
        now.duration_since(self.progressed) > self.limit
            || now.duration_since(self.begun) > self.limit.saturating_mul(WITH_PROGRESS)
    }

    pub fn minutes(&self, now: Timestamp) -> i64 {
        now.duration_since(self.begun).as_mins()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The minute in which a step with a limit of ten is given up.
    fn given_up(status: impl Fn(i64) -> i64) -> i64 {
        let mut wait = Patience::new(Timestamp::UNIX_EPOCH, SignedDuration::from_mins(10));
        (0..).find(|minute| wait.is_over(&status(*minute).to_string(), Timestamp::from_second(minute * 60).unwrap())).unwrap()
    }

    #[test]
    fn only_a_new_status_is_progress_and_progress_has_an_end() {
        assert_eq!(given_up(|_| 0), 11);
        assert_eq!(given_up(|minute| minute % 2), 12);
        assert_eq!(given_up(|minute| minute.min(15)), 26);
        assert_eq!(given_up(|minute| minute), 41);
    }
}
