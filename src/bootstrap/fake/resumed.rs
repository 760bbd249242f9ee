//! The stand-in for machines in a program that runs one command and exits. It has no memory of earlier commands, so it
//! takes the machines whose host keys are recorded for nodes that have joined.

use std::sync::Once;

use super::*;
use crate::cluster::Role;

pub struct ResumedNodes {
    nodes: FakeNodes,
    resumed: Once,
}

impl Default for ResumedNodes {
    fn default() -> Self {
        Self { nodes: FakeNodes::new(), resumed: Once::new() }
    }
}

impl ResumedNodes {
    fn of(&self, fleet: &Fleet) -> &FakeNodes {
        self.resumed.call_once(|| {
            let known = fleet.machines.values().filter(|machine| !machine.host_keys.is_empty());
            let joined = known.filter_map(|machine| {
                let task = match fleet.group_of(machine)?.role {
                    Role::ControlPlane => NodeTask::JoinControlPlane,
                    Role::Node => NodeTask::JoinWorker,
                    Role::Etcd => NodeTask::JoinEtcd,
                    Role::Bastion | Role::Runner => return None,
                };
                Some(Asked { succeeded: Some(true), ..Asked::of(task, &machine.slot, fleet) })
            });
            self.nodes.lock().tasks.extend(joined);
        });
        &self.nodes
    }
}

#[async_trait]
impl Nodes for ResumedNodes {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.of(&fleet).write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        self.of(&fleet).run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.of(&fleet).etcd(work, slot, fleet, events).await
    }
}

#[async_trait]
impl NodeReader for ResumedNodes {
    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.of(&fleet).ask(query, slot, fleet).await
    }
}
