//! Stamping a cluster with the state that changes it, for [`super::outdated`].
//!
//! A run stamps before its first change, so that earlier copies are refused even if it is killed, and at its end, so that the versions in between
//! are refused too. Only a stored state is ever stamped, so the state of a killed run is never older than the stamp.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::Mutex;

use crate::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes};
use crate::change::{Change, Ref};
use crate::cloud::{Cloud, CloudError, ErrorClass};
use crate::cluster::{Platform, Role};
use crate::desired::{ResourceId, tags};
use crate::inspect::Write;
use crate::recipe::Fleet;
use crate::recorded::State;
use crate::run::guard::GuardedNodes;
use crate::run::outdated::Evidence;
use crate::run::{Ask, Env, Guarded, MakeNodes, OperationError};
use crate::store::{Held, Hold, Stamp};
use crate::task::NodeTask;

/// Seconds between attempts to set the tag.
const PAUSES: [u64; 3] = [1, 2, 4];

#[derive(Clone)]
pub(super) struct Stamper {
    env: Env,
    hold: Hold,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Default)]
struct Progress {
    /// The state that the run began with; `None`: the cluster is new.
    start: Option<Arc<Held>>,
    evidence: Evidence,
    has_changed: bool,
    has_stamped: bool,
}

impl Stamper {
    pub fn new(env: &Env, hold: Hold) -> Self {
        Self { env: env.clone(), hold, progress: Arc::default() }
    }

    /// Checks the state that the run has read under the lock.
    pub async fn refuse_outdated(&self) -> Result<(), OperationError> {
        let Some(held) = self.hold.latest_state() else { return Ok(()) };
        let evidence = self.env.read_evidence(&held.state).await?;
        self.env.refuse_contradicted(&held, &evidence).await?;
        if let Some(stamp) = &evidence.stamp {
            self.hold.note_stamp(stamp);
        }
        *self.progress.lock().await = Progress { start: Some(held), evidence, ..Progress::default() };
        Ok(())
    }

    pub fn wrap_cloud(&self, cloud: Arc<dyn Cloud>) -> Arc<dyn Cloud> {
        let stamper = self.clone();
        let ask: Ask = Arc::new(move |_| {
            let stamper = stamper.clone();
            Box::pin(async move {
                stamper.stamp_before_change().await;
                Ok(())
            })
        });
        Arc::new(Guarded::new(cloud, ask))
    }

    pub fn wrap_nodes(&self) -> MakeNodes {
        let stamper = self.clone();
        Arc::new(move |cloud, permission| {
            // The lock may be lost while the stamp is written.
            let nodes = GuardedNodes::by((stamper.env.make_nodes)(cloud, permission), stamper.hold.clone());
            Arc::new(StampedNodes { nodes, stamper: stamper.clone() })
        })
    }

    async fn stamp_before_change(&self) {
        let mut progress = self.progress.lock().await;
        progress.has_changed = true;
        let (Some(start), Some(held)) = (&progress.start, self.hold.latest_state()) else { return };
        // Until the run has written the state, a copy is as good as this one.
        if !progress.has_stamped && held.serial() > start.serial() {
            progress.has_stamped = true;
            // The end of the run tries again, and warns.
            let _ = Box::pin(self.write_stamp(&held.state, &self.make_stamp(&held), &progress.evidence.silent)).await;
        }
    }

    /// A run that has changed neither the cluster nor its spec leaves all copies of the state valid, wherever it ran.
    /// `takes_over`: the command itself outdates them.
    pub async fn finish(&self, takes_over: bool) {
        let progress = self.progress.lock().await;
        let Some(held) = self.hold.latest_state() else { return };
        let is_idle = |start: &Held| !takes_over && !progress.has_changed && start.state.revision == held.state.revision;
        let stamp = match (&progress.start, &progress.evidence.stamp) {
            (Some(start), _) if start.serial() == held.serial() => return,
            // Copies descend from the state before this run's writes.
            (Some(start), None) if is_idle(start) => self.make_stamp(start),
            (Some(start), Some(stamp)) if is_idle(start) && !held.replaces(stamp) => match held.state.model.platform {
                Platform::Ec2(_) if progress.evidence.is_protected != held.state.model.prevent_destroy => stamp.clone(),
                Platform::Ec2(_) | Platform::Hosts => return,
            },
            _ => self.make_stamp(&held),
        };
        if let Err(error) = self.write_stamp(&held.state, &stamp, &progress.evidence.silent).await {
            let what = "warning: the cluster was not stamped, so an older copy of the state may not be refused";
            (self.env.lock.report)(&format!("{what}: {}", crate::clean::line(&error.to_string())));
        }
    }

    fn make_stamp(&self, held: &Held) -> Stamp {
        held.stamp(&self.env.by, &self.env.objects.location())
    }

    async fn write_stamp(&self, state: &State, stamp: &Stamp, silent: &BTreeSet<String>) -> Result<(), OperationError> {
        if self.hold.confirm().await.is_err() {
            // The run reports that itself, and its successor stamps.
            return Ok(());
        }
        match state.model.platform {
            Platform::Ec2(_) => self.write_tags(state, stamp).await,
            Platform::Hosts => {
                let answers = self.env.exchange_stamps(state, Some(stamp), silent).await?;
                let is_stamped = answers.iter().any(|(_, answer)| answer.is_ok());
                match answers.into_iter().find_map(|(_, answer)| answer.err()) {
                    Some(error) if !is_stamped => Err(OperationError::Node(Box::new(error))),
                    Some(_) | None => Ok(()),
                }
            }
        }
    }

    async fn write_tags(&self, state: &State, stamp: &Stamp) -> Result<(), OperationError> {
        let Some(group) = state.resources.get(&ResourceId::SecurityGroup(Role::ControlPlane)) else { return Ok(()) };
        let cloud = Guarded::by(self.env.cloud_of(state).await?, self.hold.clone());
        let tags = [(tags::STATE, stamp.to_string()), (tags::PREVENT_DESTROY, state.model.prevent_destroy.to_string())];
        let tags = tags.map(|(key, value)| (key.to_owned(), value)).into();
        let change = Change::CreateTags { resource: Ref::Known(group.id.clone()), tags };
        let pauses = PAUSES.map(Duration::from_secs);
        match self.env.clock.retry(&pauses, |error: &CloudError| error.class.is_transient(), || cloud.change(&change)).await {
            Err(error) if error.class != ErrorClass::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }
}

/// Nodes that are changed only after the cluster was stamped.
struct StampedNodes {
    nodes: Arc<dyn Nodes>,
    stamper: Stamper,
}

#[async_trait]
impl Nodes for StampedNodes {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self.nodes.reader()
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        self.stamper.stamp_before_change().await;
        self.nodes.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.stamper.stamp_before_change().await;
        self.nodes.etcd(work, slot, fleet, events).await
    }

    async fn write(&self, write: Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.stamper.stamp_before_change().await;
        self.nodes.write(write, slot, fleet).await
    }
}
