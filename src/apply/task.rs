//! Carries out one task on a node, and records how far the node is.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::apply::call::elapsed;
use crate::apply::event::{Event, Failure};
use crate::apply::fleet::{fleet_of, with_gone};
use crate::apply::wait;
use crate::apply::work::{Performed, Shared};
use crate::apply::world::World;
use crate::bootstrap::{Events, NodeError, NodeEvent};
use crate::cluster::Role;
use crate::desired::ResourceId;
use crate::desired::addons::digests;
use crate::desired::authentication::digest_logins;
use crate::desired::customization::{cilium_values, customized};
use crate::desired::settings::{Told, registries, told};
use crate::recipe::Fleet;
use crate::recipe::bootstrap_revision;
use crate::recorded::{Migration, Node, NodePhase, State};
use crate::task::{NodeTask, upkeep};

pub(super) async fn node(shared: &Arc<Shared>, task: NodeTask, slot: &str, gone: Option<String>) -> Result<Performed, Failure> {
    let world = &shared.world;
    // Before anything is recorded of it: a machine that only waits is not leaving yet.
    let _permit = tokio::select! {
        permit = wait::turn(world, &shared.node_permits, slot) => permit?,
        () = world.stop.cancelled() => return Ok(Performed::Untouched),
    };
    let leaves = task.takes_out();
    if leaves || task.cordons() {
        // First of all: a cordon that nobody has written down would be taken for somebody else's, and a machine whose Node is gone for
        // one that has joined.
        let slot = slot.to_owned();
        let edit = move |state: &mut State| match state.nodes.get_mut(&slot) {
            Some(node) if leaves => node.phase = NodePhase::Leaving,
            Some(node) => node.cordoned = true,
            None => {}
        };
        world.record.update(Box::new(edit)).await.map_err(Failure::Record)?;
    }
    let fleet = Arc::new(fleet(shared, task, slot, gone.clone()).await?);
    let machine = fleet.machines.get(slot).cloned();
    let group = fleet.machines.get(slot).and_then(|machine| fleet.group_of(machine));
    let role = group.map(|group| group.role);
    let serves = role.is_some_and(Role::serves_api);
    let (marks, told) = (
        group.zip(machine.as_ref()).map(|(group, machine)| group.marks_of(&machine.node)),
        group.map(|group| told(&fleet.cluster, group)),
    );
    let key = fleet.cluster.ssh.key();
    let logins = digest_logins(&fleet.cluster).filter(|_| serves);
    let (peers, registries) =
        (machine.as_ref().map(|machine| machine.peers.clone()).unwrap_or_default(), registries(&fleet.cluster));
    let customization = group.and_then(|group| customized(&fleet.cluster, group));
    let (virtual_ip, cilium) = (machine.as_ref().and_then(|machine| machine.virtual_ip.clone()), cilium_values(&fleet.cluster));
    let is_customizing = task == NodeTask::Customize || task == NodeTask::Prepare && customization.is_some();
    let has_other_values = task == NodeTask::Network && cilium != world.record.state().cilium_values;
    if has_other_values {
        world.record.update(Box::new(|state| state.cilium_values = Some(String::new()))).await.map_err(Failure::Record)?;
    }
    let network_release = fleet.cluster.releases.pod_network.as_ref().map(|release| release.sha256.clone());
    if task == NodeTask::Network && world.record.state().network_release.is_some() {
        world.record.update(Box::new(|state| state.network_release = None)).await.map_err(Failure::Record)?;
    }
    let is_noted_first = matches!(task, NodeTask::Registries | NodeTask::VirtualIp | NodeTask::ChangeRuntime | NodeTask::Login);
    if serves && (task.configures() || task == NodeTask::Maintain) {
        forget_other_logins(world, slot, logins.as_ref()).await?;
    }
    if task.points() || is_customizing || task.configures() || is_noted_first {
        // Until it is done nobody knows what the machine has.
        let (slot, begun) = (slot.to_owned(), told.clone().map(|told| Told { live: String::new(), ..told }));
        let edit = move |state: &mut State| {
            if let Some(node) = state.nodes.get_mut(&slot) {
                match task {
                    NodeTask::Configure | NodeTask::AcceptIssuer | NodeTask::SignKubelet => node.settings = begun,
                    NodeTask::ChangeRuntime => node.settings = begun.map(|told| Told { lasting: String::new(), ..told }),
                    NodeTask::Registries => node.registries = Some(String::new()),
                    NodeTask::Login => node.authentication = Some(String::new()),
                    NodeTask::Prepare | NodeTask::Customize => node.customized = Some(String::new()),
                    NodeTask::VirtualIp => node.virtual_ip = Some(Default::default()),
                    _ => node.unpointed = true,
                }
            }
        };
        world.record.update(Box::new(edit)).await.map_err(Failure::Record)?;
    }
    let addons = task.applies_addons().then(|| digests(&fleet.cluster, &world.uid));
    if let Some(wanted) = addons.clone() {
        // A spec that is set back after a failure still has to undo what was begun.
        let edit = move |state: &mut State| {
            let differs = |name: &&String| wanted.get(*name) != state.addons.get(*name);
            let begun: Vec<String> = wanted.keys().chain(state.addons.keys()).filter(differs).cloned().collect();
            state.addons.extend(begun.into_iter().map(|name| (name, String::new())));
            state.domains.extend(state.model.features.external_dns.clone());
        };
        world.record.update(Box::new(edit)).await.map_err(Failure::Record)?;
    }
    let bootstrap_data = (task == NodeTask::BootstrapData).then(|| bootstrap_revision(&fleet.cluster));
    if bootstrap_data.is_some() {
        world.record.update(Box::new(|state| state.bootstrap_data = Some(String::new()))).await.map_err(Failure::Record)?;
    }
    let (send, mut receive) = tokio::sync::mpsc::unbounded_channel();
    let last_step = Arc::new(Mutex::new(CONNECT.to_owned()));
    let events = {
        let (world, slot, last_step) = (Arc::clone(world), slot.to_owned(), Arc::clone(&last_step));
        let votes = shared.votes.clone();
        Arc::new(move |event: NodeEvent| {
            if event == NodeEvent::MemberVotes {
                let _ = votes.send(slot.clone());
            }
            if let NodeEvent::HostKeys(keys) = &event {
                // The receiver lives as long as the task; a failed send has nobody left to tell.
                let _ = send.send(keys.clone());
            }
            if let NodeEvent::StepStarted { step, .. } = &event {
                step.clone_into(&mut last_step.lock().unwrap_or_else(PoisonError::into_inner));
            }
            (world.events)(Event::Node { slot: slot.clone(), event });
        })
    };
    let pin = async {
        let mut written = Ok(());
        while let Some(keys) = receive.recv().await {
            let slot = slot.to_owned();
            let edit = move |state: &mut State| {
                if let Some(node) = state.nodes.get_mut(&slot) {
                    node.host_keys = keys;
                }
            };
            written = written.and(world.record.update(Box::new(edit)).await);
        }
        written
    };
    let begun = world.clock.now();
    let work = async { tokio::join!(attempts(world, task, slot, fleet, events), pin) };
    let lost = async {
        match &machine {
            Some(machine) if task.is_on_machine() => (wait::lost(world, &shared.watch, &machine.instance).await, machine),
            _ => std::future::pending().await,
        }
    };
    // What is done on a machine is ended properly; a machine that does not let us in, or says nothing of its keys, may take many minutes.
    let untouched = async {
        world.stop.cancelled().await;
        if !task.is_on_machine() || step(&last_step) != CONNECT {
            std::future::pending::<()>().await;
        }
    };
    let (done, pinned) = tokio::select! {
        ended = work => ended,
        () = untouched => return Ok(Performed::Untouched),
        (cause, machine) = lost => {
            if task == NodeTask::Maintain {
                return Ok(Performed::PutOff(cause));
            }
            let seconds = elapsed(begun, world.clock.now()).as_secs();
            let error = NodeError::lost(slot, &machine.private_address, step(&last_step), cause, seconds);
            return Err(Failure::Node(Box::new(error)));
        }
    };
    pinned.map_err(Failure::Record)?;
    if let (NodeTask::Maintain, Err(error)) = (task, &done) {
        // Whoever only changes a tag need not reach a machine for it.
        return Ok(Performed::PutOff(error.cause.clone()));
    }
    if let (
        NodeTask::Point | NodeTask::Divert | NodeTask::Register,
        Some(Role::Node),
        Err(error @ NodeError { retryable: true, .. }),
    ) = (task, role, &done)
    {
        // A worker that is down holds no control plane up.
        return Ok(Performed::PutOff(error.cause.clone()));
    }
    if let (NodeTask::BeforeLeave, Err(error @ NodeError { retryable: true, .. })) = (task, &done) {
        // A machine that is down must not keep costing money.
        let event = NodeEvent::Warning(format!("its scripts of before-leave are skipped: {}", error.cause));
        (world.events)(Event::Node { slot: slot.to_owned(), event });
        return Ok(Performed::Done(None));
    }
    done.map_err(|error| Failure::Node(Box::new(error)))?;
    if let Some(applied) = addons {
        world.record.update(Box::new(move |state| state.addons = applied)).await.map_err(Failure::Record)?;
    }
    if let Some(stored) = bootstrap_data {
        world.record.update(Box::new(move |state| state.bootstrap_data = stored)).await.map_err(Failure::Record)?;
    }
    let phase = task.describe().phase_after;
    let is_recorded = matches!(task, NodeTask::Snapshot | NodeTask::Forget | NodeTask::Maintain | NodeTask::Configure)
        || matches!(task, NodeTask::Point | NodeTask::Divert | NodeTask::Registries | NodeTask::Refresh | NodeTask::Authorize)
        || matches!(task, NodeTask::Customize | NodeTask::VirtualIp | NodeTask::Login | NodeTask::Migrate)
        || task == NodeTask::Network;
    if phase.is_none() && !is_recorded {
        return Ok(Performed::Done(None));
    }
    let (slot, now) = (slot.to_owned(), world.clock.now());
    let edit = move |state: &mut State| {
        let resource = ResourceId::Instance(slot.clone());
        let lost = |node: &Node| gone.as_ref() == Some(&node.instance) && !state.resources.contains_key(&resource);
        if task == NodeTask::Forget {
            // Another machine may live in its slot by now.
            if state.nodes.get(&slot).is_some_and(lost) {
                state.nodes.remove(&slot);
            }
            return;
        }
        if task == NodeTask::Init {
            state.addons.clear();
            state.bootstrap_data = None;
        }
        if matches!(task, NodeTask::Init | NodeTask::Network) {
            state.cilium_values = cilium;
            state.network_release = network_release;
        }
        if matches!(task, NodeTask::Snapshot | NodeTask::Configure) {
            // The last one counts, and two may be of the same moment.
            state.nodes.values_mut().for_each(|node| node.snapshot = None);
        }
        if let Some(node) = state.nodes.get_mut(&slot) {
            if task == NodeTask::Snapshot {
                node.snapshot = Some(now.to_string());
            }
            if task == NodeTask::Refresh {
                state.replacing.values_mut().for_each(|instances| instances.retain(|instance| *instance != node.instance));
            }
            node.cordoned &= task != NodeTask::Uncordon;
            if task == NodeTask::Authorize {
                node.authorize(key);
            }
            if task.maintains() {
                node.upkeep = role.map_or(0, upkeep);
            }
            if task == NodeTask::Migrate {
                node.migration = Some(Migration::Settings);
                node.peers.planes.clone_from(&peers.planes);
            }
            if task == NodeTask::Configure {
                node.migration = None;
            }
            let joins = task.joins();
            if joins || task.points() {
                (node.peers, node.unpointed) = (peers, false);
            }
            if joins || task == NodeTask::Customize {
                node.customized = customization;
            }
            if task == NodeTask::VirtualIp {
                node.virtual_ip = virtual_ip;
            }
            if joins || task == NodeTask::Login {
                node.authentication = logins;
            }
            if joins || task == NodeTask::Registries {
                node.registries = registries;
            }
            if joins || matches!(task, NodeTask::Configure | NodeTask::Refresh) {
                (node.settings, node.told_at) = (told, serves.then_some(now));
            }
            let Some(phase) = phase else { return };
            node.phase = phase;
            if joins || task == NodeTask::Label {
                node.give(marks, now);
            }
        }
    };
    world.record.update(Box::new(edit)).await.map_err(Failure::Record)?;
    Ok(Performed::Done(None))
}

/// For tasks that write the authentication file too. A spec that is reverted after their failure has to write it again.
async fn forget_other_logins(world: &World, slot: &str, logins: Option<&String>) -> Result<(), Failure> {
    if world.record.state().nodes.get(slot).is_none_or(|node| node.authentication.as_ref() == logins) {
        return Ok(());
    }
    let slot = slot.to_owned();
    let edit = move |state: &mut State| {
        if let Some(node) = state.nodes.get_mut(&slot) {
            node.authentication = Some(String::new());
        }
    };
    world.record.update(Box::new(edit)).await.map_err(Failure::Record)
}

/// The scripts of `before-leave` get no later run, so one lost connection must not skip them.
async fn attempts(world: &World, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
    for _ in 0..if task == NodeTask::BeforeLeave { 2 } else { 0 } {
        match world.nodes.run(task, slot, Arc::clone(&fleet), Arc::clone(&events)).await {
            Err(error) if error.retryable => world.clock.wait(Duration::from_secs(5)).await,
            done => return done,
        }
    }
    world.nodes.run(task, slot, fleet, events).await
}

/// Before the first step of a task.
const CONNECT: &str = "connect";

fn step(last: &Mutex<String>) -> String {
    last.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// The machines as they are known now. `gone` is the instance that the task is about, where another lives in its slot.
async fn fleet(shared: &Shared, task: NodeTask, slot: &str, gone: Option<String>) -> Result<Fleet, Failure> {
    let Some(inputs) = &shared.inputs else {
        return Err(Failure::Defect("node tasks need the cluster's spec".into()));
    };
    let state = shared.world.record.state();
    let addresses = shared.addresses.read().await;
    let mut fleet = fleet_of(&state, inputs, &addresses);
    for machine in fleet.machines.values_mut() {
        machine.spot = shared.spot.get(&machine.instance).copied();
    }
    if let Some(gone) = gone {
        with_gone(&mut fleet, slot, gone);
    }
    if let (NodeTask::Divert, Some(worker)) = (task, fleet.machines.get_mut(slot)) {
        for (.., record) in state.served(&inputs.cluster, Role::ControlPlane).filter(|(_, node, _)| node.withdrawn.is_some()) {
            worker.peers.planes.retain(|address| Some(address) != record.private_address.as_ref());
        }
    }
    Ok(fleet)
}
