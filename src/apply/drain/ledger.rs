//! What the drains of one run share. None of it has to outlast the run: the next one starts as carefully as the first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Semaphore;

use super::answers::{Answers, Tick};
use super::edit_log::EditLog;
use crate::apply::World;
use crate::cluster::rolling::{SingleReplicas, resolve};
use crate::cluster::{InstanceGroup, Role, RollingUpdate};
use crate::recipe::Fleet;
use crate::recorded::State;
use crate::rolling::Time;
use crate::rolling::workloads::{Goal, Request, Room, SOAK, Successors};

/// Drains that make a move at once. It bounds the surveys in memory, and the edits that each waits for.
const MOVES: usize = 4;

pub struct Drains {
    ledger: Mutex<Ledger>,
    pub(super) answers: Answers,
    pub(super) moves: Semaphore,
    /// A drain holds this from its decision until its edits are made.
    pub(super) edits: tokio::sync::Mutex<EditLog>,
    /// An update's drain holds this if it has to go alone.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl Default for Drains {
    fn default() -> Self {
        let (ledger, answers, edits, turn) = Default::default();
        Self { ledger, answers, moves: Semaphore::new(MOVES), edits, turn }
    }
}

/// What the command asks of its drains.
#[derive(Clone, Debug, Default)]
pub struct Terms {
    /// `--force`
    pub is_forced: bool,
    /// `--abort`
    pub is_abort: bool,
    /// It replaces dead machines, which nothing that another drain owes may delay.
    pub is_repair: bool,
    /// The Nodes that leave.
    pub outdated: Arc<BTreeSet<String>>,
}

#[derive(Default)]
struct Ledger {
    terms: Terms,
    /// By slot, what a roll knows of a machine's successor.
    rooms: BTreeMap<String, Room>,
    /// The groups in which a drain has shown that its pods work elsewhere.
    proven: BTreeSet<String>,
    /// Nodes whose drain had no workload to wait for.
    empty: BTreeSet<String>,
    blamed: BTreeSet<String>,
    /// By Node, when its receipt was last settled.
    settling: BTreeMap<String, Arc<tokio::sync::Mutex<Tick>>>,
    is_halted: bool,
    has_edited: bool,
}

impl Drains {
    fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_terms(&self, terms: Terms) {
        self.lock().terms = terms;
    }

    pub fn set_room(&self, slot: String, room: Room) {
        self.lock().rooms.insert(slot, room);
    }

    pub fn is_proven(&self, group: &str) -> bool {
        self.lock().proven.contains(group)
    }

    pub fn was_empty(&self, node: &str) -> bool {
        self.lock().empty.contains(node)
    }

    /// The successors on which pods have failed.
    pub fn list_blamed(&self) -> BTreeSet<String> {
        self.lock().blamed.clone()
    }

    /// No further pod is evicted in this run. `--abort` continues with the successor instead.
    pub(super) fn halt(&self) {
        let mut ledger = self.lock();
        ledger.is_halted = !ledger.terms.is_abort;
    }

    pub(super) fn is_halted(&self) -> bool {
        self.lock().is_halted
    }

    pub(super) fn note_proven(&self, request: &Request) {
        self.lock().proven.insert(request.group.clone());
    }

    pub(super) fn note_empty(&self, node: &str) {
        self.lock().empty.insert(node.to_owned());
    }

    pub(super) fn note_blamed(&self, nodes: BTreeSet<String>) {
        self.lock().blamed.extend(nodes);
    }

    pub(super) fn note_edit(&self) {
        self.lock().has_edited = true;
    }

    pub(super) fn has_edited(&self) -> bool {
        self.lock().has_edited
    }

    pub(super) fn settles_others(&self) -> bool {
        !self.lock().terms.is_repair
    }

    pub(super) fn settles_at_end(&self) -> bool {
        let terms = &self.lock().terms;
        !terms.is_repair && !terms.is_abort
    }

    pub(super) fn settling(&self, node: &str) -> Arc<tokio::sync::Mutex<Tick>> {
        Arc::clone(self.lock().settling.entry(node.to_owned()).or_default())
    }

    pub(in crate::apply) fn is_forced(&self) -> bool {
        self.lock().terms.is_forced
    }

    /// Whether a person has turned the rule off for the machines of this group.
    pub(super) fn forgives(&self, fleet: &Fleet, group: &str) -> bool {
        let terms = &self.lock().terms;
        !terms.is_repair && (terms.is_forced || find_settings(fleet, group).wait_for_pods.is_none())
    }

    /// `None`: the rule is off.
    pub(super) fn build_request(&self, world: &World, fleet: &Fleet, slot: &str) -> Option<Request> {
        let machine = fleet.machines.get(slot)?;
        let mut request = self.build_settlement(fleet, &machine.node, &machine.group)?;
        match self.lock().rooms.get(slot) {
            Some(Room::AfterUncordon) => (request.room, request.successors) = (Room::AfterUncordon, Successors::default()),
            Some(room) => request.room = *room,
            None => request.successors = find_new_workers(&world.record.state(), fleet.group_of(machine)?),
        }
        Some(request)
    }

    /// For a Node that may be gone, as its group may be.
    pub(super) fn build_settlement(&self, fleet: &Fleet, node: &str, group: &str) -> Option<Request> {
        let (ledger, settings) = (self.lock(), find_settings(fleet, group));
        let limit = settings.wait_for_pods.filter(|_| !ledger.terms.is_forced)?;
        let size =
            fleet.cluster.group(group).map_or(0, |group| group.scaling().map_or(group.slot_count(), |scaling| scaling.min));
        let (surge, unavailable) = resolve(size, settings.max_surge, settings.max_unavailable);
        Some(Request {
            node: node.to_owned(),
            group: group.to_owned(),
            goal: Goal::Evict,
            room: Room::Now,
            limit: Time::from(limit) * Time::from(fleet.cluster.timeout_factor),
            drain_timeout: Time::from(settings.drain_timeout),
            soak: if ledger.proven.contains(group) { 0 } else { SOAK },
            surges_singles: settings.single_replicas == SingleReplicas::Surge,
            successors: Successors { group: Some(group.to_owned()), most: surge.saturating_add(unavailable) as usize },
            outdated: Arc::clone(&ledger.terms.outdated),
            has_autoscaler: fleet.cluster.scales(),
            is_abort: ledger.terms.is_abort,
            is_halted: ledger.is_halted,
        })
    }
}

fn find_settings(fleet: &Fleet, group: &str) -> RollingUpdate {
    fleet.cluster.group(group).map(|group| group.rolling_update).unwrap_or_default()
}

/// The successors of a machine that an update removes: as many as the spec has gained since it was last applied.
fn find_new_workers(state: &State, leaving: &InstanceGroup) -> Successors {
    let before = |name: &str| state.applied_model.as_ref().and_then(|applied| applied.group(name));
    let count_new = |group: &InstanceGroup| {
        let size = group.scaling().map_or(group.slot_count(), |scaling| scaling.min.max(1));
        match before(&group.name) {
            Some(old) if old.scaling().is_some() == group.scaling().is_some() && old.zones() == group.zones() => {
                let hosts = group.hosts().iter().filter(|host| old.hosts().iter().all(|known| known.name != host.name));
                hosts.count().max(group.slot_count().saturating_sub(old.slot_count()) as usize)
            }
            _ => size as usize,
        }
    };
    let most = state.model.groups_of(leaving.role).map(count_new).sum();
    Successors { group: (leaving.role != Role::Node).then(|| leaving.name.clone()), most }
}
