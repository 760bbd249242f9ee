//! The routing policy of a record. Route 53 deletes a record only if the request repeats it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Routing {
    pub evaluates_target_health: bool,
    pub set_identifier: Option<String>,
    pub weight: Option<i64>,
    pub region: Option<String>,
    pub failover: Option<String>,
    pub multi_value: Option<bool>,
    pub health_check: Option<String>,
    /// Continent, country and subdivision.
    pub location: Option<[Option<String>; 3]>,
}
