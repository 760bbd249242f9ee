//! Carries out one task on a node, and records how far the node is.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::apply::call::elapsed;
use crate::apply::event::{Event, Failure};
use crate::apply::fleet::{fleet_of, with_gone};
use crate::apply::work::{Performed, Shared};
use crate::apply::world::World;
use crate::apply::{drain, wait};
use crate::bootstrap::{Events, NodeError, NodeEvent};
use crate::cluster::{Cluster, Role};
use crate::desired::addons::digests;
use crate::desired::authentication::digest_logins;
use crate::desired::customization::{cilium_values, customized};
use crate::desired::settings::{registries, told};
use crate::recipe::Fleet;
use crate::recipe::bootstrap_revision;
use crate::recorded::{OnFailure, State, TaskTarget, judge_failure};
use crate::task::{NodeTask, OwnedPart};

pub(super) async fn node(
    shared: &Arc<Shared>,
    task: NodeTask,
    slot: &str,
    gone: Option<String>,
    parts: &[OwnedPart],
) -> Result<Performed, Failure> {
    let world = &shared.world;
    // Before anything is recorded of it: a machine that only waits is not leaving yet.
    let _turn = match task {
        NodeTask::Drain => drain::checks::await_turn(world, &Arc::new(fleet(shared, task, slot, None).await?), slot).await?,
        _ => None,
    };
    let _permit = tokio::select! {
        permit = wait::turn(world, &shared.node_permits, slot) => permit?,
        () = world.stop.cancelled() => return Ok(Performed::Untouched),
    };
    // Before the fleet is read: a control-plane node that leaves is asked nothing.
    if task.takes_out() || task.cordons() {
        let slot = slot.to_owned();
        record(world, move |state| state.announce(task, &slot)).await?;
    }
    let mut fleet = fleet(shared, task, slot, gone.clone()).await?;
    if let Some(machine) = fleet.machines.get_mut(slot) {
        machine.parts = parts.to_vec();
    }
    let fleet = Arc::new(fleet);
    let target = Arc::new(describe_target(&fleet, task, slot, gone, &world.uid));
    let writes = world.record.state().list_writes_before(task, &target);
    for write in writes {
        let target = Arc::clone(&target);
        record(world, move |state| state.record_begin(write, &target)).await?;
    }
    let end = match task {
        NodeTask::Evict | NodeTask::DeletePods | NodeTask::Drain => Box::pin(drain::drain(shared, task, slot, &fleet)).await?,
        _ => run_watched(shared, task, slot, Arc::clone(&fleet)).await?,
    };
    let (error, is_down) = match end {
        TaskEnd::Untouched => return Ok(Performed::Untouched),
        TaskEnd::Done => {
            // Before the record: a run that is killed while it waits for the pods repeats the uncordon, and waits again.
            let settled =
                if task == NodeTask::Uncordon { Box::pin(drain::settle_machine(world, slot, &fleet)).await } else { Ok(()) };
            if State::records_success_of(task) && matches!(settled, Ok(()) | Err(Failure::Workload(_))) {
                let now = world.clock.now();
                record(world, move |state| state.record_success(task, &target, now)).await?;
            }
            return settled.map(|()| Performed::Done(None));
        }
        TaskEnd::Failed(error) => {
            let is_down = error.retryable;
            (error, is_down)
        }
        TaskEnd::Lost(error) => (error, false),
    };
    match judge_failure(task, target.role, is_down) {
        OnFailure::Stop => Err(Failure::Node(error)),
        OnFailure::Postpone => Ok(Performed::PutOff(error.cause)),
        OnFailure::Skip => {
            let event = NodeEvent::Warning(format!("its scripts of {} are skipped: {}", task.as_str(), error.cause));
            (world.events)(Event::Node { slot: slot.to_owned(), event });
            Ok(Performed::Done(None))
        }
    }
}

pub(super) async fn record(world: &World, edit: impl FnOnce(&mut State) + Send + 'static) -> Result<(), Failure> {
    world.record.update(Box::new(edit)).await.map_err(Failure::Record)
}

fn describe_target(fleet: &Fleet, task: NodeTask, slot: &str, gone: Option<String>, uid: &str) -> TaskTarget {
    let (cluster, machine) = (&fleet.cluster, fleet.machines.get(slot));
    let group = machine.and_then(|machine| fleet.group_of(machine));
    let role = group.map(|group| group.role);
    TaskTarget {
        slot: slot.to_owned(),
        gone,
        role,
        marks: group.zip(machine).map(|(group, machine)| group.marks_of(&machine.node)),
        settings: group.map(|group| told(cluster, group)),
        key: cluster.ssh.key(),
        peers: machine.map(|machine| machine.peers.clone()).unwrap_or_default(),
        virtual_ip: machine.and_then(|machine| machine.virtual_ip.clone()),
        logins: digest_logins(cluster).filter(|_| role.is_some_and(Role::serves_api)).map(Into::into),
        registries: registries(cluster).map(Into::into),
        customization: group.and_then(|group| customized(cluster, group)).map(Into::into),
        cilium_values: cilium_values(cluster).map(Into::into),
        network_release: cluster.releases.pod_network.as_ref().map(|release| release.sha256.clone()),
        // These two render much, so only their own tasks compute them.
        addons: if task.applies_addons() { digests(cluster, uid) } else { Default::default() },
        bootstrap_data: if task == NodeTask::BootstrapData { bootstrap_revision(cluster).map(Into::into) } else { None },
    }
}

pub(super) enum TaskEnd {
    Done,
    Failed(Box<NodeError>),
    /// AWS says that the instance has ended or stands still.
    Lost(Box<NodeError>),
    /// The run was stopped before the first step.
    Untouched,
}

/// Runs the task while it watches the instance, passes progress on, and pins the host keys that the machine shows.
pub(super) async fn run_watched(shared: &Shared, task: NodeTask, slot: &str, fleet: Arc<Fleet>) -> Result<TaskEnd, Failure> {
    let (world, machine) = (&shared.world, fleet.machines.get(slot).cloned());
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
        () = untouched => return Ok(TaskEnd::Untouched),
        (cause, machine) = lost => {
            let seconds = elapsed(begun, world.clock.now()).as_secs();
            return Ok(TaskEnd::Lost(Box::new(NodeError::lost(slot, &machine.private_address, step(&last_step), cause, seconds))));
        }
    };
    pinned.map_err(Failure::Record)?;
    Ok(done.map_or_else(|error| TaskEnd::Failed(Box::new(error)), |()| TaskEnd::Done))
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
    if matches!(task, NodeTask::RestoreFiles | NodeTask::RestoreObjects) {
        use_own_settings(&mut fleet, &state, slot);
    }
    if let (NodeTask::Divert, Some(worker)) = (task, fleet.machines.get_mut(slot)) {
        for (.., record) in state.served(&inputs.cluster, Role::ControlPlane).filter(|(_, node, _)| node.withdrawn.is_some()) {
            worker.peers.planes.retain(|address| Some(address) != record.private_address.as_ref());
        }
    }
    Ok(fleet)
}

/// A restore gives a machine the settings that have worked. Those of a changed spec follow by the task that can roll them back.
fn use_own_settings(fleet: &mut Fleet, state: &State, slot: &str) {
    let (Some(node), Some(machine)) = (state.nodes.get(slot), fleet.machines.get(slot)) else { return };
    let fits = |cluster: &&Cluster| {
        cluster.group(&machine.group).is_some_and(|group| state.expect_settings(cluster, group).contains(&node.settings))
    };
    if let Some(applied) = state.applied_model.as_ref().filter(fits) {
        // These have the operator's paths, and the interfaces of the hosts.
        let Cluster { ssh, packages, network, .. } = fleet.cluster.clone();
        fleet.cluster = Cluster { ssh, packages, network, ..state.with_leaving(applied) };
    }
}
