//! The machine through which a task asks the cluster about another machine.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use super::{NodeReader, SshError, SshNodes, TO_CONTROL_PLANE, silent};
use crate::bootstrap::failure::Failure;
use crate::bootstrap::line::Line;
use crate::cluster::Role;
use crate::recipe::{Fleet, Machine};

fn list_candidates<'a>(fleet: &'a Fleet, machine: &Machine) -> Vec<&'a Machine> {
    let of_etcd = fleet.group_of(machine).is_some_and(|group| group.role == Role::Etcd);
    let others = if of_etcd { &fleet.etcd_machines } else { &fleet.ready_control_planes };
    let others = others.iter().filter_map(|slot| fleet.machines.get(slot));
    others.filter(|other| other.instance != machine.instance).collect()
}

impl SshNodes {
    fn note_reach(&self, machine: &Machine, is_reached: bool) {
        let mut unreached = self.unreached.lock().unwrap_or_else(PoisonError::into_inner);
        if is_reached {
            unreached.remove(&machine.instance);
        } else {
            unreached.insert(machine.instance.clone());
        }
    }

    pub(super) async fn try_open(&self, machine: &Machine, line: &Line) -> Result<(), SshError> {
        let opened = line.try_open().await;
        self.note_reach(machine, opened.is_ok());
        opened
    }

    /// A ready control plane, or for a machine of etcd another one, that can be reached; where none can, the first one is waited for.
    pub(super) async fn control<'a>(&self, fleet: &'a Fleet, machine: &Machine) -> Result<(&'a Machine, Arc<Line>), Failure> {
        let mut others = list_candidates(fleet, machine);
        others.sort_by_key(|other| self.was_unreachable(other));
        let [first, rest @ ..] = others.as_slice() else {
            return Err(Failure::plain("no control-plane node is ready, so the cluster cannot be queried".into()));
        };
        let nth = match fleet.cluster.has_indirect_ssh() {
            true => 0,
            false => self.asked.fetch_add(1, Ordering::Relaxed) % TO_CONTROL_PLANE,
        };
        if !rest.is_empty() {
            for other in &others {
                let line = self.nth_line(fleet, other, &silent(), nth).await?;
                if self.try_open(other, &line).await.is_ok() {
                    return Ok((other, line));
                }
            }
        }
        Ok((first, self.nth_line(fleet, first, &silent(), nth).await?))
    }

    /// Returns the slot of `control` once it does not answer and another candidate does. Without that, a task would wait ten minutes
    /// for a terminated machine, and keep `repair` from the lock.
    pub(super) async fn await_loss<'a>(
        &self,
        fleet: &Fleet,
        machine: &Machine,
        control: Option<&(&'a Machine, Arc<Line>)>,
    ) -> &'a str {
        let Some((control, line)) = control else { return std::future::pending().await };
        loop {
            line.unreachable.notified().await;
            for other in list_candidates(fleet, machine).into_iter().filter(|other| other.instance != control.instance) {
                if let Ok(line) = self.nth_line(fleet, other, &silent(), 0).await
                    && self.try_open(other, &line).await.is_ok()
                {
                    self.note_reach(control, false);
                    return &control.slot;
                }
            }
        }
    }
}
