//! Keeps a run that has lost the lock from touching the account and the nodes.
//!
//! What creates or deletes is announced in the state first, and a run that has lost the state fails there. What only sets a value is not
//! announced: it is planned again from what is observed. So nothing but the lock would stop an old holder that wakes up from setting
//! values that a newer run has set otherwise. Therefore each call asks first whether the lock is still ours ([`Hold::confirm`]).

use std::sync::Arc;

use async_trait::async_trait;
use futures::future::BoxFuture;

use crate::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes, Permission, Refusal};
use crate::change::{Change, Changed};
use crate::cloud::{Cloud, CloudError, CloudReader, ErrorClass, calls};
use crate::inspect::Write;
use crate::recipe::Fleet;
use crate::store::{Hold, StoreError};
use crate::task::NodeTask;

/// Asked before each change; an error is the answer to it.
pub type Ask = Arc<dyn Fn(&Change) -> BoxFuture<'static, Result<(), CloudError>> + Send + Sync>;

/// An account that is asked about before it is changed. Reads go through.
pub struct Guarded {
    cloud: Arc<dyn Cloud>,
    ask: Ask,
}

impl Guarded {
    pub fn new(cloud: Arc<dyn Cloud>, ask: Ask) -> Self {
        Self { cloud, ask }
    }

    /// Changes only while the lock is held.
    pub fn by(cloud: Arc<dyn Cloud>, hold: Hold) -> Arc<dyn Cloud> {
        let ask: Ask = Arc::new(move |change| {
            let (hold, action) = (hold.clone(), calls::of(change).name());
            Box::pin(async move { hold.confirm().await.map_err(|error| unsent(action, &error)) })
        });
        Arc::new(Self::new(cloud, ask))
    }
}

fn unsent(action: String, error: &StoreError) -> CloudError {
    let lost = matches!(error, StoreError::LockBroken { .. });
    CloudError {
        // A store that does not answer may answer later.
        class: if lost { ErrorClass::Fatal } else { ErrorClass::Retryable },
        action,
        code: if lost { "lock lost".into() } else { "lock unknown".into() },
        message: format!("not sent: {}", error.to_string().replace('\n', ";")),
        request_id: None,
    }
}

/// Asked once more when a machine that was waited for is reached.
pub(crate) fn permission(hold: Hold) -> Permission {
    Arc::new(move || {
        let hold = hold.clone();
        Box::pin(async move {
            let refusal = |error: StoreError| {
                let NodeError { cause, retryable, .. } = untouched("", &error);
                Refusal { cause, retryable }
            };
            hold.confirm().await.map_err(refusal)
        })
    })
}

fn untouched(slot: &str, error: &StoreError) -> NodeError {
    NodeError {
        slot: slot.to_owned(),
        address: String::new(),
        step: "lock".into(),
        command: None,
        exit: None,
        stderr: vec![],
        log: vec![],
        cause: error.to_string().replace('\n', ";"),
        left: "this task changed nothing on it".into(),
        retryable: !matches!(error, StoreError::LockBroken { .. }),
        here: false,
        seconds: 0,
    }
}

/// Nodes that are touched only while the lock is held. Questions go through.
pub struct GuardedNodes {
    nodes: Arc<dyn Nodes>,
    hold: Hold,
}

impl GuardedNodes {
    pub fn by(nodes: Arc<dyn Nodes>, hold: Hold) -> Arc<dyn Nodes> {
        Arc::new(Self { nodes, hold })
    }
}

#[async_trait]
impl Nodes for GuardedNodes {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self.nodes.reader()
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        self.hold.confirm().await.map_err(|error| untouched(slot, &error))?;
        self.nodes.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.hold.confirm().await.map_err(|error| untouched(slot, &error))?;
        self.nodes.etcd(work, slot, fleet, events).await
    }

    async fn write(&self, write: Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.hold.confirm().await.map_err(|error| untouched(slot, &error))?;
        self.nodes.write(write, slot, fleet).await
    }
}

#[async_trait]
impl Cloud for Guarded {
    fn reader(&self) -> &(dyn CloudReader + 'static) {
        self.cloud.reader()
    }

    async fn change(&self, change: &Change) -> Result<Changed, CloudError> {
        (self.ask)(change).await?;
        self.cloud.change(change).await
    }
}
