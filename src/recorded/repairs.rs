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
}

impl Repairs {
    /// Takes the place of an earlier record of the same instance.
    pub fn record(&mut self, replacement: Replacement) {
        self.replacements.retain(|other| other.instance != replacement.instance);
        self.replacements.push(replacement);
        self.replacements.drain(..self.replacements.len().saturating_sub(HISTORY));
    }
}

impl State {
    /// The repair that has begun the unfinished recovery of etcd.
    pub fn unfinished_restore(&self) -> Option<&Replacement> {
        let recovery = self.etcd_recovery.as_ref().filter(|recovery| matches!(recovery.source, super::EtcdSource::Volumes(_)));
        recovery.and(self.repairs.replacements.last()).filter(|last| last.finished.is_none())
    }

    /// A repair replaces a machine as `delete instance` does, so any roll that finishes also finishes it.
    pub fn unfinished_repair(&self) -> Option<&Replacement> {
        self.repairs
            .replacements
            .last()
            .filter(|last| self.deleting.as_ref().is_some_and(|deleting| deleting.instance == last.instance))
    }
}
