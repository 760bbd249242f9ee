//! What a user has asked for beside the spec. It is kept until it is done, so that an interrupted command is continued and not repeated.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// By instance group, the instances that `rolling-update --all` replaces.
pub type Replacing = BTreeMap<String, BTreeSet<String>>;

/// The machine that `delete instance` replaces. Its successor may get the same slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deleting {
    pub slot: String,
    pub instance: String,
}

impl Deleting {
    pub fn names(&self, typed: &str) -> bool {
        self.slot == typed || self.instance == typed
    }
}
