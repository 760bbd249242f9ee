//! Stops a roll that makes no progress. Each decision comes from a fresh look, so a step without a visible effect would be chosen for ever.

use std::collections::BTreeMap;

use crate::diagnostic::Diagnostic;
use crate::rolling::Time;
use crate::suggestion::Suggest;

/// A machine is cordoned again whenever another one has failed meanwhile, so a few repeats are normal.
const REPEATS: u32 = 5;
/// Seconds for which more repeats are taken: a Node shows an upgrade only with its next status.
const GRACE: Time = 120;
/// Repeats that are too many even within that time.
const MOST_REPEATS: u32 = 200;
/// Seconds without any work. It is far above each single wait, whose timer restarts whenever a Node flaps.
const IDLE: Time = 3600;

#[derive(Default)]
pub(crate) struct Watchdog {
    /// By step, how often it was begun, and when for the last of the normal times.
    begun: BTreeMap<String, (u32, Time)>,
    last_work: Option<Time>,
}

impl Watchdog {
    /// Counts a step that is about to begin. `step` names the work and what it is done to.
    pub fn count(&mut self, step: String, now: Time) -> Result<(), Diagnostic> {
        let (times, since) = self.begun.entry(step.clone()).or_default();
        if *times < REPEATS {
            *since = now;
        } else if now > *since + GRACE || *times >= MOST_REPEATS {
            return Err(stalled(&format!("`{step}` was done {times} times without a lasting effect")));
        }
        *times += 1;
        Ok(())
    }

    pub fn check_idle(&mut self, now: Time, is_working: bool, waits_for: &str) -> Result<(), Diagnostic> {
        if is_working {
            self.last_work = None;
        } else if now > *self.last_work.get_or_insert(now) + IDLE {
            return Err(stalled(&format!("it has waited {} minutes, last for {waits_for}", IDLE / 60)));
        }
        Ok(())
    }
}

fn stalled(why: &str) -> Diagnostic {
    Diagnostic::new(format!("the roll makes no progress: {why}")).next(format!(
        "look for a controller or a person that undoes it; {} shows the state of the nodes",
        Suggest::Validate.of_this_cluster()
    ))
}
