//! The snapshot before a control plane is replaced or upgraded: taken as `etcd snapshot` takes one, and kept where those are.
//! The task that restores a lost etcd needs the store too.

use std::sync::Arc;

use async_trait::async_trait;
use tokio_util::sync::CancellationToken;

use crate::bootstrap::{Connection, EtcdWork, Events, NodeError, NodeEvent, NodeReader, Nodes};
use crate::clock::{Clock, Ids};
use crate::cluster::{KubernetesVersion, Platform};
use crate::inspect::Write;
use crate::recipe::Fleet;
use crate::recorded::NodePhase;
use crate::run::{Env, MakeNodes, OperationError};
use crate::store::{ClusterStore, Hold, Lock, Recorder};
use crate::task::NodeTask;

use super::LiveCluster;
use super::save::{Order, store};

/// Nodes whose snapshots go to the store. All other tasks go through.
struct SavingNodes {
    nodes: Arc<dyn Nodes>,
    store: ClusterStore,
    recorder: Arc<Recorder>,
    hold: Hold,
    clock: Arc<dyn Clock>,
    ids: Arc<dyn Ids>,
    by: String,
    next: Next,
}

/// What is done with a control plane after its snapshot.
#[derive(Clone, Copy)]
pub(in crate::operation) enum Next {
    Replaced,
    Upgraded(KubernetesVersion),
    /// Its etcd gets other settings.
    Configured,
}

/// The SSH side of a run that saves etcd before it touches it.
pub(in crate::operation) fn saving_nodes(
    env: &Env,
    store: &ClusterStore,
    recorder: &Arc<Recorder>,
    lock: &Lock,
    next: Next,
) -> MakeNodes {
    let (make, store, recorder, hold) = (Arc::clone(&env.make_nodes), store.clone(), Arc::clone(recorder), lock.hold());
    let (clock, ids, by) = (Arc::clone(&env.clock), Arc::clone(&env.ids), env.by.clone());
    Arc::new(move |cloud, permission| {
        Arc::new(SavingNodes {
            nodes: make(cloud, permission),
            store: store.clone(),
            recorder: Arc::clone(&recorder),
            hold: hold.clone(),
            clock: Arc::clone(&clock),
            ids: Arc::clone(&ids),
            by: by.clone(),
            next,
        })
    })
}

impl SavingNodes {
    async fn use_store(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: &Events) -> Result<(), OperationError> {
        let site = LiveCluster {
            store: self.store.clone(),
            state: Arc::unwrap_or_clone(self.recorder.state()),
            connection: Connection { nodes: Arc::clone(&self.nodes), fleet, clock: Arc::clone(&self.clock) },
            unready: vec![],
        };
        let why = match self.next {
            _ if task == NodeTask::RestoreEtcd => "from the volume of a lost member".to_owned(),
            Next::Upgraded(to) => format!("before {slot} was upgraded to {to}"),
            Next::Replaced => match site.fleet.cluster.platform {
                Platform::Ec2(_) => format!("before {slot} was replaced"),
                Platform::Hosts => format!("before {slot} was refreshed"),
            },
            Next::Configured if site.state.nodes.get(slot).is_some_and(|node| node.phase == NodePhase::Leaving) => {
                format!("before {slot} left etcd")
            }
            Next::Configured => "before etcd's settings were changed".to_owned(),
        };
        let tell = |text| events(NodeEvent::Waiting(text));
        let order = Order {
            clock: self.clock.as_ref(),
            fresh: self.ids.fresh(),
            by: &self.by,
            why: Some(why),
            keep: site.state.model.snapshots_kept,
            hold: &self.hold,
            // What was begun is finished: the machine is not touched before.
            stop: &CancellationToken::new(),
            tell: &tell,
        };
        let warnings = match task {
            NodeTask::RestoreEtcd => Box::pin(super::recovery::restore_first(&site, slot, &order, &self.recorder)).await?,
            _ => store(&site, &order).await?.warnings,
        };
        for warning in warnings {
            events(NodeEvent::Warning(warning));
        }
        Ok(())
    }
}

fn explain_failure(task: NodeTask, slot: &str, error: OperationError) -> NodeError {
    let (step, what, left) = match task {
        NodeTask::RestoreEtcd => ("etcd-restore", "", task.describe().left),
        _ => (
            "etcd-snapshot",
            "a current snapshot could not be stored: ",
            "etcd and its members are unchanged; etcd is never changed without a snapshot",
        ),
    };
    let left = left.to_owned();
    match error {
        OperationError::Node(error) => NodeError { left, ..*error },
        error => NodeError {
            slot: slot.to_owned(),
            address: String::new(),
            step: step.into(),
            command: None,
            exit: None,
            stderr: vec![],
            log: vec![],
            cause: format!("{what}{error}").replace('\n', "; "),
            left,
            retryable: false,
            here: false,
            seconds: 0,
        },
    }
}

#[async_trait]
impl Nodes for SavingNodes {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self.nodes.reader()
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        match task {
            NodeTask::Snapshot | NodeTask::RestoreEtcd => {
                self.use_store(task, slot, fleet, &events).await.map_err(|error| explain_failure(task, slot, error))
            }
            task => self.nodes.run(task, slot, fleet, events).await,
        }
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.nodes.etcd(work, slot, fleet, events).await
    }

    async fn write(&self, write: Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.nodes.write(write, slot, fleet).await
    }
}
