//! What a run tells while it works; views for people and for machines are made from the same events.

use std::sync::Arc;

use crate::bootstrap::{NodeError, NodeEvent};
use crate::cloud::CloudError;
use crate::diagnostic::Diagnostic;
use crate::plan::Action;

#[derive(Clone, Debug)]
pub enum Event {
    /// The actions of a plan that is about to run.
    Planned(Vec<crate::plan::ActionId>),
    /// A phase of the run begins: `resume`, `apply`, `verify`.
    Phase(&'static str),
    ActionStarted(Action),
    /// What an action waits for.
    Waiting {
        action: String,
        what: String,
    },
    /// A call failed and will be made again.
    Again {
        action: String,
        error: CloudError,
        in_seconds: u64,
    },
    ActionDone {
        action: Action,
        aws_id: Option<String>,
        seconds: f64,
    },
    /// Nothing was done: the run was stopped while the action still waited for its machine, or it can wait for the next one.
    ActionUntouched(Action),
    ActionFailed {
        action: Action,
        failure: Failure,
    },
    Node {
        slot: String,
        event: NodeEvent,
    },
    Note(String),
}

pub type Sink = Arc<dyn Fn(Event) + Send + Sync>;

/// Why an action failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Failure {
    #[error("{0}")]
    Cloud(CloudError),
    /// Something that is not ours keeps an object from being deleted.
    #[error("{resource} cannot be deleted: {blocker}")]
    Blocked { resource: String, blocker: String, owner: String },
    #[error("{0}")]
    Node(Box<NodeError>),
    /// The store refused a record: another run took over, or it cannot be written.
    #[error("{0}")]
    Record(Diagnostic),
    #[error("{0}")]
    Timeout(String),
    /// A drain has stopped for a workload whose pods are not Ready again.
    #[error("{}", .0.what)]
    Workload(Diagnostic),
    /// A drain could not read the cluster.
    #[error("{}", .0.what)]
    Unchecked(Diagnostic),
    /// AWS ended an instance before it ran.
    #[error("{id} was terminated before it ran: {reason}")]
    Ended { id: String, reason: String },
    /// By the first interrupt, while nothing was in flight: no failure, the next run goes on.
    #[error("interrupted while waiting for it")]
    Stopped,
    /// A defect: the plan or the state does not say what it must.
    #[error("defect: {0}")]
    Defect(String),
}
