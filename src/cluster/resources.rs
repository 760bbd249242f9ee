//! Requests and limits of a container.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// In the place of a quantity, it removes a default.
pub const NO_QUANTITY: &str = "none";

/// Quantities by `cpu` and `memory`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resources {
    pub requests: BTreeMap<String, String>,
    pub limits: BTreeMap<String, String>,
}

impl Resources {
    /// What a container gets: all but [`NO_QUANTITY`].
    pub fn without_none(mut self) -> Self {
        self.requests.retain(|_, quantity| quantity != NO_QUANTITY);
        self.limits.retain(|_, quantity| quantity != NO_QUANTITY);
        self
    }
}
