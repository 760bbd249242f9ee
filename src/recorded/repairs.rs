//! What one run of `repair` leaves for the next.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::State;

/// So many replacements are remembered.
const HISTORY: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Repairs {
    /// By instance, when a run first saw a fault that has no time of its own.
    pub first_seen: BTreeMap<String, Timestamp>,
    /// By instance, until it is healthy again.
    pub rebooted: BTreeMap<String, Timestamp>,
    /// The oldest first.
    pub replacements: Vec<Replacement>,
    /// Instances that are left to a person.
    pub given_up: BTreeSet<String>,
    /// Instances whose addresses DNS has to get once they run again.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub starting: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    pub slot: String,
    pub instance: String,
    pub group: String,
    pub why: String,
    /// The machine still works.
    pub is_retiring: bool,
    pub begun: Timestamp,
    pub finished: Option<Timestamp>,
    /// Attempts that have failed, also those for the machines that this one succeeded.
    pub failures: u32,
    pub successors: BTreeSet<String>,
    /// When its last run was blocked, and why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked: Option<(Timestamp, String)>,
}

impl Repairs {
    pub fn find_unfinished(&self, instance: &str) -> Option<&Replacement> {
        self.replacements.iter().find(|one| one.instance == instance && one.finished.is_none())
    }

    /// Takes the place of an earlier record of the same instance.
    pub fn record(&mut self, replacement: Replacement) {
        self.replacements.retain(|other| other.instance != replacement.instance);
        self.replacements.push(replacement);
        self.replacements.drain(..self.replacements.len().saturating_sub(HISTORY));
    }
}

impl State {
    /// Whether the unfinished recovery of etcd is one that `repair` continues.
    pub fn recovers_from_volumes(&self) -> bool {
        self.etcd_recovery.as_ref().is_some_and(|recovery| matches!(recovery.source, super::EtcdSource::Volumes(_)))
    }

    /// A replacement that is no longer needed also takes back its request for a roll.
    pub fn set_repairs(&mut self, repairs: Repairs) {
        let is_dropped =
            |instance: &str| self.repairs.find_unfinished(instance).is_some() && repairs.find_unfinished(instance).is_none();
        self.deleting.take_if(|deleting| is_dropped(&deleting.instance));
        self.repairs = repairs;
    }
}
