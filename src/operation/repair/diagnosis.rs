//! Asks the machines whose Nodes are not Ready why. A reboot stops pods that may still serve, so it needs a cause in the machine.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::evidence::{Cause, MachineHealth};
use crate::apply::with_scaled;
use crate::bootstrap::Connection;
use crate::cluster::Role;
use crate::health::Evidence;
use crate::inspect::{Look, Query};
use crate::observe::scaling;
use crate::recorded::State;
use crate::run::OperationError;
use crate::run::opened::Opened;

/// Most of the time passes in waiting for machines that do not answer.
const AT_ONCE: usize = 32;

/// A machine that does not answer gets no cause.
pub(super) async fn find_causes(
    opened: &Opened,
    state: &State,
    mut live: Connection,
    machines: &mut [MachineHealth],
) -> Result<(), OperationError> {
    let is_silent = |machine: &&MachineHealth| machine.role.joins() && machine.find_evidence() == Some(Evidence::Node);
    let silent = Vec::from_iter(machines.iter().filter(is_silent).map(|machine| machine.slot.clone()));
    if silent.is_empty() {
        return Ok(());
    }
    let scaled = scaling::instances(opened.cloud.as_ref(), state).await?;
    with_scaled(Arc::make_mut(&mut live.fleet), &scaled);
    let is_worker = |slot: &String| machines.iter().any(|machine| machine.slot == *slot && machine.role == Role::Node);
    let (mut causes, mut workers) = (BTreeMap::new(), vec![]);
    for (slot, answer) in live.ask_many(Query::Look, silent, AT_ONCE).await {
        match answer {
            Ok(text) if Look::parse(&text, 0.0).has_expired() => drop(causes.insert(slot, Cause::ExpiredCertificate)),
            Ok(_) if is_worker(&slot) => workers.push(slot),
            _ => {}
        }
    }
    let cut_off = list_cut_off(&live, state, workers).await;
    if !cut_off.is_empty() {
        // Open connections outlast a lost DNS record or firewall rule, so a Ready worker has to make a new one.
        let ready = machines.iter().filter(|machine| machine.role == Role::Node && machine.works());
        let witnesses = Vec::from_iter(ready.take(2).map(|machine| machine.slot.clone()));
        let is_shared = !witnesses.is_empty() && list_cut_off(&live, state, witnesses.clone()).await == witnesses;
        let cause = if is_shared { Cause::NoWorkerReachesApi } else { Cause::CutOff };
        causes.extend(cut_off.into_iter().map(|slot| (slot, cause)));
    }
    for machine in machines {
        machine.cause = causes.remove(&machine.slot);
    }
    Ok(())
}

/// Those that answer over SSH, and say that they do not reach the API.
async fn list_cut_off(live: &Connection, state: &State, slots: Vec<String>) -> Vec<String> {
    let url = format!("https://{}", crate::recipe::kubeadm::control_plane_endpoint(&state.model));
    let answers = live.ask_many(Query::Endpoint(url), slots, AT_ONCE).await;
    answers
        .into_iter()
        .filter(|(_, answer)| answer.as_ref().is_err_and(|error| error.is_answer()))
        .map(|(slot, _)| slot)
        .collect()
}
