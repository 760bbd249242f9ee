//! Drift: what in the account is neither as the spec says nor as it was last applied, so that a hand must have changed it.
//!
//! Three values are compared: what the spec says now, what the last applied spec said, and what is there. Where the live value is
//! one that an applied or registered spec asked for, the spec has changed; where it is another one, somebody else did it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::desired::ResourceId;

/// One thing that was changed by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Drift {
    pub resource: ResourceId,
    /// AWS id of the object, or the name of a record.
    pub id: String,
    /// `tag team`, `route 0.0.0.0/0`; empty: the object as a whole.
    pub attribute: String,
    pub is: String,
    pub was: String,
    /// Id of the action that sets it right; none: it is left alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub action: Option<String>,
    /// Where it is left alone: what a person can do about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl Drift {
    pub fn new(
        resource: &ResourceId,
        id: &str,
        attribute: impl Into<String>,
        is: impl Into<String>,
        was: impl Into<String>,
    ) -> Self {
        let (attribute, is, was) = (attribute.into(), is.into(), was.into());
        Self { resource: resource.clone(), id: id.to_owned(), attribute, is, was, action: None, next: None }
    }

    /// `changed by hand: tag team is red, was blue`
    pub fn words(&self) -> String {
        let Self { attribute, is, was, .. } = self;
        if attribute.is_empty() {
            format!("deleted by hand: {was} is gone")
        } else {
            format!("changed by hand: {attribute} is {is}, was {was}")
        }
    }
}

/// Reasons of an action that undoes drift, that follows the spec, or both.
pub const BY_HAND: &str = "changed by hand";
pub const BY_SPEC: &str = "the spec changed";
/// Reason of an action that brings what exists to what this version makes.
pub const BY_VERSION: &str = "created by an earlier version of kubewright";
