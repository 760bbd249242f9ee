//! Who stored each revision of the spec, and when.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::State;

/// The state is written often, so it keeps only the newest.
const KEPT: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub revision: u32,
    pub at: Timestamp,
    /// `user@host`
    pub by: String,
    pub command: String,
}

impl State {
    /// Makes a revision the registered one.
    pub fn revise(&mut self, origin: Origin) {
        self.revision = origin.revision;
        self.history.retain(|earlier| earlier.revision != origin.revision);
        self.history.push(origin);
        self.history.drain(..self.history.len().saturating_sub(KEPT));
    }
}
