//! What a run may touch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::apply::event::{Event, Failure, Sink};
use crate::apply::record::Record;
use crate::bootstrap::{Connection, Nodes};
use crate::clock::{Clock, Ids, Poll};
use crate::cloud::Cloud;
use crate::cluster::Cluster;
use crate::desired::ResourceId;
use crate::pki::Pki;
use crate::recipe::Fleet;

/// The outside of one run.
pub struct World {
    pub cloud: Arc<dyn Cloud>,
    pub nodes: Arc<dyn Nodes>,
    pub record: Arc<dyn Record>,
    pub clock: Arc<dyn Clock>,
    pub ids: Arc<dyn Ids>,
    pub events: Sink,
    /// Cancelled by the first interrupt: nothing new starts, what is in flight ends, and nothing is waited for.
    pub stop: CancellationToken,
    pub uid: String,
    /// How long an object may be missing from a listing after it was made.
    pub settle: Duration,
    /// Machines worked on at the same time.
    pub node_limit: usize,
    pub drains: super::drain::Drains,
}

/// What node tasks need of the cluster; absent when a cluster is deleted without its spec.
pub struct NodeInputs {
    pub cluster: Cluster,
    pub pki: Pki,
    /// Machines are drained to come back: the API servers of those go on serving.
    pub in_place: bool,
}

/// Addresses of machines, learnt before and during the run.
pub type Addresses = BTreeMap<ResourceId, (Option<String>, Option<String>)>;

impl World {
    pub fn vpc_id(&self) -> Option<String> {
        self.record.state().resources.get(&ResourceId::Vpc).map(|record| record.id.clone())
    }

    pub fn reach(&self, fleet: &Arc<Fleet>) -> Connection {
        Connection { nodes: Arc::clone(&self.nodes), fleet: Arc::clone(fleet), clock: Arc::clone(&self.clock) }
    }

    /// Before something is asked again. Nothing is in flight meanwhile, so the first interrupt ends it.
    pub async fn pause(&self, pause: Duration) -> Result<(), Failure> {
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Err(Failure::Stopped),
            () = self.clock.wait(pause) => Ok(()),
        }
    }

    /// As [`Poll::await_next_look`], for an action: it reports what it waits for, and the first interrupt ends it.
    pub async fn await_next_look(&self, poll: &Poll<'_>, action: &str, what: &str, pause: Duration) -> Result<bool, Failure> {
        if poll.is_over() {
            return Ok(false);
        }
        (self.events)(Event::Waiting { action: action.to_owned(), what: what.to_owned() });
        self.pause(pause).await.map(|()| true)
    }
}
