//! The id of an action: its kind and its subject, such as `create subnet/us-east-1a`. Saved plans and JSON hold this text.

use std::fmt;
use std::ops::Deref;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::desired::ResourceId;
use crate::task::NodeTask;

const TWIN: &str = " twin ";

// Only an `ActionKind` or a `NodeTask` makes one, so a dependency cannot be misspelt.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct ActionId(String);

/// What tells the actions on one resource apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionKind {
    Addresses,
    Alias,
    Associate,
    Attach,
    Attributes,
    Await,
    Check,
    Create,
    Delete,
    Detach,
    Disarm,
    Empty,
    EndOf,
    Fill,
    Ipv6Alias,
    Narrow,
    Permissions,
    Profile,
    Publish,
    Release,
    Replace,
    Retire,
    Revoke,
    Routes,
    Rules,
    Settings,
    Shrink,
    SourceDestCheck,
    Start,
    Stop,
    Switch,
    Tag,
    Targets,
    Update,
    Withdraw,
}

impl ActionKind {
    pub fn of(self, resource: &ResourceId) -> ActionId {
        ActionId(format!("{} {resource}", self.as_str()))
    }

    pub fn of_slot(self, slot: &str) -> ActionId {
        ActionId(format!("{} {slot}", self.as_str()))
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Addresses => "addresses",
            Self::Alias => "alias",
            Self::Associate => "associate",
            Self::Attach => "attach",
            Self::Attributes => "attributes",
            Self::Await => "await",
            Self::Check => "check",
            Self::Create => "create",
            Self::Delete => "delete",
            Self::Detach => "detach",
            Self::Disarm => "disarm",
            Self::Empty => "empty",
            Self::EndOf => "end of",
            Self::Fill => "fill",
            Self::Ipv6Alias => "ipv6-alias",
            Self::Narrow => "narrow",
            Self::Permissions => "permissions",
            Self::Profile => "profile",
            Self::Publish => "publish",
            Self::Release => "release",
            Self::Replace => "replace",
            Self::Retire => "retire",
            Self::Revoke => "revoke",
            Self::Routes => "routes",
            Self::Rules => "rules",
            Self::Settings => "settings",
            Self::Shrink => "shrink",
            Self::SourceDestCheck => "source/dest check",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Switch => "switch",
            Self::Tag => "tag",
            Self::Targets => "targets",
            Self::Update => "update",
            Self::Withdraw => "withdraw",
        }
    }
}

impl ActionId {
    pub fn of_task(task: NodeTask, slot: &str) -> Self {
        Self(format!("{} {slot}", task.as_str()))
    }

    /// The id of this action on one of several AWS objects of a resource.
    #[must_use]
    pub fn for_object(self, aws_id: &str) -> Self {
        Self(format!("{self} {aws_id}"))
    }

    /// The id of this action on a duplicate that an interrupted run has left.
    #[must_use]
    pub fn for_twin(self, aws_id: &str) -> Self {
        Self(format!("{self}{TWIN}{aws_id}"))
    }

    pub fn twin(&self) -> Option<&str> {
        self.0.split_once(TWIN).map(|(_, aws_id)| aws_id)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Deref for ActionId {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ActionId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.0)
    }
}

#[cfg(test)]
impl From<&str> for ActionId {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}
