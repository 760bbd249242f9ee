//! Requests and limits of a container.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Quantities by `cpu` and `memory`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resources {
    pub requests: BTreeMap<String, String>,
    pub limits: BTreeMap<String, String>,
}
