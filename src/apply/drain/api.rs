//! The Kubernetes API, through whichever control-plane node answers. It keeps what it has read, so that a wait reads little.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;

use crate::apply::World;
use crate::bootstrap::NodeError;
use crate::inspect::Write;
use crate::inspect::objects::{Listing, Reading, Request, seconds};
use crate::recipe::Fleet;
use crate::rolling::Time;
use crate::rolling::workloads::Edit;

pub(super) struct Api<'a> {
    world: &'a World,
    fleet: Arc<Fleet>,
    /// Each with the time at which it was asked for.
    read: BTreeMap<(Request, TypeId), (Timestamp, Box<dyn Reading>)>,
    /// The control plane's time at the last answer.
    pub now: Time,
    /// An object that changes was taken from an earlier answer, since this was last reset.
    pub has_reused: bool,
}

/// How old an answer may be.
#[derive(Clone, Copy)]
pub(super) enum Age {
    Fresh,
    /// It is good enough to keep waiting, and for nothing else.
    Seconds(i64),
    /// It does not change during a drain.
    Any,
}

pub(super) type Wanted = (Box<dyn Reading>, Age);

pub(super) fn want<T: Send + Sync + 'static>(listing: Listing<T>, age: Age) -> Wanted {
    (Box::new(listing), age)
}

/// Two listings that keep different things of one request are loaded separately.
fn identify(reading: &dyn Reading) -> (Request, TypeId) {
    (reading.request().clone(), (reading as &dyn Any).type_id())
}

pub(super) struct Unanswered {
    pub why: String,
    /// The key, the login or the lock of this run is at fault, or no control-plane node runs.
    pub is_final: bool,
}

impl From<NodeError> for Unanswered {
    fn from(error: NodeError) -> Self {
        Self { is_final: !error.is_answer() && !error.retryable, why: error.cause }
    }
}

impl<'a> Api<'a> {
    pub fn new(world: &'a World, fleet: Arc<Fleet>) -> Self {
        Self { world, fleet, read: BTreeMap::new(), now: 0, has_reused: false }
    }

    /// Reads all of these that are too old, together.
    pub async fn load(&mut self, wanted: Vec<Wanted>) -> Result<(), Unanswered> {
        let (now, mut due) = (self.world.clock.now(), Vec::<Box<dyn Reading>>::new());
        for (reading, age) in wanted {
            match (self.read.get(&identify(&*reading)), age) {
                (Some(_), Age::Any) => {}
                (Some((asked, _)), Age::Seconds(most)) if now.duration_since(*asked).as_secs() < most => self.has_reused = true,
                _ if due.iter().any(|other| identify(&**other) == identify(&*reading)) => {}
                _ => due.push(reading),
            }
        }
        if !due.is_empty() {
            let readings = due.iter_mut().map(|reading| &mut **reading as _).collect();
            self.now = seconds(Some(self.world.reach(&self.fleet).api().read(readings).await?));
            self.read.extend(due.into_iter().map(|reading| (identify(&*reading), (now, reading))));
        }
        Ok(())
    }

    /// What was last loaded for the same request.
    pub fn find<T: Send + Sync + 'static>(&self, like: &Listing<T>) -> Option<&Listing<T>> {
        let (_, reading) = self.read.get(&identify(like))?;
        (&**reading as &dyn Any).downcast_ref()
    }

    pub fn get_all<T: Send + Sync + 'static>(&self, like: &Listing<T>) -> &[T] {
        self.find(like).map_or(&[], |listing| &listing.items)
    }

    /// `None`: it does not exist, or was not loaded.
    pub fn get<T: Send + Sync + 'static>(&self, like: &Listing<T>) -> Option<&T> {
        self.get_all(like).first()
    }

    /// An object that does not exist is empty.
    pub fn copy<T: Clone + Default + Send + Sync + 'static>(&self, like: &Listing<T>) -> T {
        self.get(like).cloned().unwrap_or_default()
    }

    /// For each edit, why it was refused. Only a cordon and the removal of a pod can be.
    pub async fn edit(&self, slot: &str, edits: &[Edit]) -> Result<Vec<Option<String>>, Unanswered> {
        if edits.is_empty() {
            return Ok(vec![]);
        }
        let answer = self.write(Write::Edit { slot: slot.to_owned(), edits: edits.to_vec() }).await?;
        let refusals = Vec::from_iter(answer.lines().map(|line| line.strip_prefix("refused ").map(crate::clean::line)));
        if refusals.len() != edits.len() {
            return Err(Unanswered {
                why: format!("{} of {} edits were confirmed", refusals.len(), edits.len()),
                is_final: false,
            });
        }
        Ok(refusals)
    }

    async fn write(&self, write: Write) -> Result<String, Unanswered> {
        let (live, mut kept) = (self.world.reach(&self.fleet), None);
        for slot in live.list_control_planes() {
            match live.write(write.clone(), slot).await {
                Ok(answer) => return Ok(answer),
                // What a machine has answered says more than that another one is down.
                Err(error) => kept = kept.filter(NodeError::is_answer).or(Some(error)),
            }
        }
        Err(kept.map_or_else(|| Unanswered { why: "no control-plane node runs".into(), is_final: true }, Into::into))
    }
}
