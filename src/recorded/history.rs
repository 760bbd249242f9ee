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

/// Marks the recorded command line of a run that creates its cluster. [`State::first_revision`] looks for the word `create`.
pub(super) const CREATION_PREFIX: &str = "create by ";

/// Returns the command line to record for an `apply` or a `reconcile` that creates its cluster.
pub fn mark_as_creation(command: &str) -> String {
    format!("{CREATION_PREFIX}{command}")
}

impl std::fmt::Display for Origin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "revision {} ({} at {}: {})", self.revision, self.by, self.at.strftime("%F %H:%M UTC"), self.command)
    }
}

impl State {
    /// A revision in words, with who has stored it if that is known.
    pub fn describe_revision(&self, revision: u32) -> String {
        let origin = self.history.iter().find(|origin| origin.revision == revision);
        origin.map_or_else(|| format!("revision {revision}"), ToString::to_string)
    }

    /// Whether the cluster has come up. A recovered state has applied no revision, but its cluster has run.
    pub fn has_run(&self) -> bool {
        self.applied > 0 || self.nodes.values().any(|node| node.adopted)
    }

    /// The last revision that was applied to its end. A cluster without one may still run: see [`State::has_run`].
    pub fn applied_revision(&self) -> Option<u32> {
        (self.applied > 0).then_some(self.applied)
    }

    /// The revision that the cluster was created with, or 1 if that is not known. Earlier ones are of a deleted cluster of the same name.
    pub fn first_revision(&self) -> u32 {
        let creation =
            self.history.first().filter(|origin| origin.command.split(' ').any(|word| word == "create" || word == "adopt"));
        creation.map_or(1, |origin| origin.revision)
    }

    /// Makes a revision the registered one.
    pub fn revise(&mut self, origin: Origin) {
        self.revision = origin.revision;
        self.history.retain(|earlier| earlier.revision != origin.revision);
        self.history.push(origin);
        self.history.drain(..self.history.len().saturating_sub(KEPT));
    }
}
