//! Asks the machines whose Nodes are not Ready why. A reboot stops pods that may still serve, so it needs a cause in the machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::StreamExt as _;

use super::evidence::{Cause, Fault, MachineHealth};
use crate::apply::with_scaled;
use crate::bootstrap::Connection;
use crate::cluster::Role;
use crate::desired::machines::node_name;
use crate::health::Evidence;
use crate::inspect::{Flapping, Look, Query, find_flapping, list_kubelet_events};
use crate::observe::installed::{compare_files, list_comparable};
use crate::observe::scaling;
use crate::observed::{Alteration, Subject};
use crate::recorded::State;
use crate::run::OperationError;
use crate::run::opened::Opened;

/// Most of the time passes in waiting for machines that do not answer.
const AT_ONCE: usize = 32;
/// So many Ready workers are asked whether they reach the API.
const WITNESSES: usize = 3;

/// A machine that does not answer gets no cause.
pub(super) async fn find_causes(
    opened: &Opened,
    state: &State,
    mut live: Connection,
    machines: &mut [MachineHealth],
) -> Result<(), OperationError> {
    let is_silent = |machine: &&MachineHealth| machine.role.has_kubelet() && machine.find_evidence() == Some(Evidence::Node);
    let silent = Vec::from_iter(machines.iter().filter(is_silent).map(|machine| machine.slot.clone()));
    if silent.is_empty() {
        return Ok(());
    }
    date_flapping(&live, machines).await;
    let scaled = scaling::instances(opened.cloud.as_ref(), state).await?;
    with_scaled(Arc::make_mut(&mut live.fleet), &scaled);
    let (mut causes, mut answering) = (BTreeMap::new(), BTreeSet::new());
    for (slot, answer) in live.ask_many(Query::Look, silent.clone(), AT_ONCE).await {
        match answer {
            Ok(text) if Look::parse(&text, 0.0).has_expired() => drop(causes.insert(slot, Cause::ExpiredCertificate)),
            Ok(_) => drop(answering.insert(slot)),
            Err(_) => {}
        }
    }
    let comparisons = list_comparable(state, &live).filter(|machine| answering.contains(&machine.slot));
    let comparisons = Vec::from_iter(comparisons.map(|machine| compare_files(&live, machine)));
    let alterations: Vec<_> = futures::stream::iter(comparisons).buffer_unordered(AT_ONCE).collect().await;
    let broken = Vec::from_iter(alterations.iter().flatten().flatten().filter(|one| one.breaks()));
    causes.extend(broken.iter().copied().filter_map(Alteration::find_slot).map(|slot| (slot.clone(), Cause::AlteredFile)));
    // An API server that refuses its own kubelet refuses the others too.
    if broken.iter().any(|one| matches!(&one.subject, Subject::File { component, .. } if component == "kube-apiserver")) {
        causes.extend(answering.iter().map(|slot| (slot.clone(), Cause::AlteredFile)));
    }

    // A runtime that hangs can make the first question time out, so every worker is asked this one.
    let workers = machines.iter().filter(|machine| machine.role == Role::Node);
    let suspects = workers.clone().filter(|machine| silent.contains(&machine.slot) && !causes.contains_key(&machine.slot));
    let suspects = ask_for_api(&live, state, suspects.map(|machine| machine.slot.clone()).collect()).await;
    if suspects.values().any(|reaches| !reaches) {
        // Open connections outlast a lost DNS record or firewall rule, so a Ready worker has to make a new one.
        let ready = Vec::from_iter(workers.filter(|machine| machine.works()).take(WITNESSES).map(|machine| machine.slot.clone()));
        let witnesses = ask_for_api(&live, state, ready.clone()).await;
        let cause = if ready.is_empty() || witnesses.values().any(|reaches| *reaches) {
            Cause::CutOff
        } else if witnesses.is_empty() {
            Cause::CutOffWithoutWitness
        } else {
            Cause::NoWorkerReachesApi
        };
        causes.extend(suspects.into_iter().filter(|(_, reaches)| !reaches).map(|(slot, _)| (slot, cause)));
    }
    for machine in machines {
        machine.cause = causes.remove(&machine.slot);
    }
    Ok(())
}

/// The fault of a Node that flaps began with its first outage, so that the wait does not start over with each.
async fn date_flapping(live: &Connection, machines: &mut [MachineHealth]) {
    let working = machines.iter().find(|machine| machine.role == Role::ControlPlane && machine.works());
    let Some(plane) = working.map(|machine| machine.slot.clone()) else { return };
    let mut events = list_kubelet_events();
    // Without them the wait begins with the last outage, which replaces no machine too early.
    if live.api_through([plane]).read(vec![&mut events]).await.is_err() {
        return;
    }
    let flapping = find_flapping(&events);
    for machine in machines {
        if let (Some(Flapping { outages, since: first }), Some((Fault::Unhealthy { since: Some(since) }, why))) =
            (flapping.get(node_name(&machine.instance)), &mut machine.fault)
        {
            *since = (*first).min(*since);
            *why += &format!(", and has had {outages} such outages");
        }
    }
}

/// By slot, whether those that answer over SSH reach the API.
async fn ask_for_api(live: &Connection, state: &State, slots: Vec<String>) -> BTreeMap<String, bool> {
    let url = format!("https://{}", crate::recipe::kubeadm::control_plane_endpoint(&state.model));
    let answers = live.ask_many(Query::Endpoint(url), slots, AT_ONCE).await.into_iter();
    let answers = answers.filter(|(_, answer)| answer.as_ref().err().is_none_or(|error| error.is_answer()));
    answers.map(|(slot, answer)| (slot, answer.is_ok())).collect()
}
