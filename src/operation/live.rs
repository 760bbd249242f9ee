//! A registered cluster with a connection to its live machines, for commands that make no plan.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt;

use crate::apply::{Event, Failure, NodeInputs};
use crate::bootstrap::Connection;
use crate::cluster::{Platform, Role};
use crate::observe::account;
use crate::plan::node_action;
use crate::recipe::{Fleet, Machine};
use crate::recorded::State;
use crate::run::keys::require_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::{Env, OperationError};
use crate::store::ClusterStore;
use crate::task::NodeTask;

/// A cluster whose machines are worked on, whatever its API says.
pub(in crate::operation) struct LiveCluster {
    pub store: ClusterStore,
    pub state: State,
    /// To the machines that live.
    pub connection: Connection,
    /// Live control planes that have not joined, or are about to leave.
    pub unready: Vec<String>,
}

impl std::ops::Deref for LiveCluster {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.connection
    }
}

impl Lockable for LiveCluster {
    fn state(&self) -> Option<&State> {
        Some(&self.state)
    }

    fn store(&self) -> &ClusterStore {
        &self.store
    }
}

impl LiveCluster {
    pub async fn open(env: &Env, name: &str) -> Result<Self, OperationError> {
        let (store, held) = env.reached(name).await?;
        let state = held.state;
        let cloud = env.cloud_of(&state).await?;
        let instances = account::machines(cloud.as_ref(), &state).await?;
        let pki = require_pki(&store, &state).await?;
        let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: false };
        let mut connection = env.reach(cloud, &state, &inputs, &instances);
        let fleet = Arc::make_mut(&mut connection.fleet);
        let live: BTreeSet<&str> = instances.iter().filter(|one| one.is_live()).map(|one| one.id.as_str()).collect();
        // A host that is to leave counts no more, so that a restore can do without a dead one.
        let is_wanted = |machine: &Machine| match state.model.platform {
            Platform::Ec2(_) => true,
            Platform::Hosts => state.model.hosts().any(|(_, host)| host.name == machine.node),
        };
        fleet.machines.retain(|_, machine| live.contains(machine.instance.as_str()) && is_wanted(machine));
        let there: BTreeSet<String> = fleet.machines.keys().cloned().collect();
        fleet.ready_control_planes.retain(|slot| there.contains(slot));
        fleet.etcd_machines.retain(|slot| there.contains(slot) && state.nodes.get(slot).is_some_and(|node| node.phase.serves()));
        let planes = fleet.machines.values().filter(|machine| role(fleet, &machine.slot).is_some_and(Role::has_static_pods));
        let unready = planes
            .map(|machine| machine.slot.clone())
            .filter(|slot| !fleet.ready_control_planes.contains(slot) && !fleet.etcd_machines.contains(slot));
        let unready = unready.collect();
        Ok(Self { store, state, connection, unready })
    }

    /// One task on one machine; nothing of it is recorded.
    pub async fn run(&self, run: &LockedRun<'_>, task: NodeTask, slot: &str) -> Result<(), OperationError> {
        let (events, of) = (Arc::clone(run.events), slot.to_owned());
        let told = Arc::new(move |event| events(Event::Node { slot: of.clone(), event }));
        let (action, begun) = (node_action(task, slot, vec![]), run.seconds());
        (run.events)(Event::ActionStarted(action.clone()));
        let done = run.watched(self.nodes.run(task, slot, Arc::clone(&self.fleet), told)).await;
        (run.events)(match &done {
            Ok(()) => Event::ActionDone { action, aws_id: None, seconds: run.seconds() - begun },
            Err(error) => Event::ActionFailed { action, failure: Failure::Node(Box::new(error.clone())) },
        });
        done.map_err(|error| OperationError::Node(Box::new(error)))
    }

    /// The same on every machine, several at once. One that fails does not stop the others.
    pub async fn run_on_all(&self, run: &LockedRun<'_>, task: NodeTask) -> Result<(), OperationError> {
        let tasks = futures::stream::iter(self.fleet.machines.keys().cloned()).map(async |slot| {
            if run.stop.is_cancelled() {
                return Err(OperationError::Interrupted("the run was stopped; the same command continues it".into()));
            }
            self.run(run, task, &slot).await
        });
        tasks.buffer_unordered(crate::observe::hosts::AT_ONCE).collect::<Vec<_>>().await.into_iter().collect()
    }

    pub fn role(&self, slot: &str) -> Option<Role> {
        role(&self.fleet, slot)
    }

    pub fn planes(&self) -> &[String] {
        &self.fleet.ready_control_planes
    }
}

fn role(fleet: &Fleet, slot: &str) -> Option<Role> {
    fleet.group_of(fleet.machines.get(slot)?).map(|group| group.role)
}
