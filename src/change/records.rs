//! Changes of records in Route 53.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Ref;
use crate::desired::dns::{Routing, TTL};

/// Action on one Route 53 record set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
pub enum RecordVerb {
    Create,
    Upsert,
    Delete,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordChange {
    pub verb: RecordVerb,
    /// Without the trailing dot, lower case.
    pub name: String,
    /// Such as `A` or `TXT`.
    pub kind: String,
    /// Seconds.
    pub ttl: u32,
    /// Addresses, or TXT strings without their quotes.
    pub values: Vec<Ref>,
    /// Makes it an alias, without a TTL: its one value is a name in this hosted zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias_zone: Option<Ref>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<Box<Routing>>,
}

impl RecordChange {
    /// Sets a name to these addresses.
    pub fn addresses(name: &str, values: Vec<Ref>) -> Self {
        Self {
            verb: RecordVerb::Upsert,
            name: name.to_owned(),
            kind: "A".into(),
            ttl: TTL,
            values,
            alias_zone: None,
            routing: None,
        }
    }
}
