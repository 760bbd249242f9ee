//! The Kubernetes API, through whichever control-plane node answers. It keeps what it has read, so that a wait reads little.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use crate::apply::World;
use crate::inspect::{Query, workloads};
use crate::recipe::Fleet;
use crate::rolling::Time;
use crate::rolling::workloads::Edit;

pub(super) struct Api<'a> {
    world: &'a World,
    fleet: Arc<Fleet>,
    /// By path.
    read: BTreeMap<String, Answer>,
    /// The control plane's time at the last answer.
    pub now: Time,
    /// An object that changes was taken from an earlier answer, since this was last reset.
    pub has_reused: bool,
}

struct Answer {
    asked: Timestamp,
    /// The control plane's time.
    answered: Time,
    object: Arc<Value>,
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

pub(super) struct Unanswered {
    pub why: String,
    /// The key, the login or the lock of this run is at fault.
    pub is_final: bool,
}

impl From<String> for Unanswered {
    fn from(why: String) -> Self {
        Self { why, is_final: false }
    }
}

impl<'a> Api<'a> {
    pub fn new(world: &'a World, fleet: Arc<Fleet>) -> Self {
        Self { world, fleet, read: BTreeMap::new(), now: 0, has_reused: false }
    }

    /// Reads all of these that are too old, in one call.
    pub async fn load(&mut self, wanted: impl IntoIterator<Item = (String, Age)> + Send) -> Result<(), Unanswered> {
        let (now, mut paths) = (self.world.clock.now(), vec![]);
        for (path, age) in wanted {
            match (self.read.get(&path), age) {
                (Some(_), Age::Any) => {}
                (Some(answer), Age::Seconds(most)) if now.duration_since(answer.asked).as_secs() < most => self.has_reused = true,
                _ if paths.contains(&path) => {}
                _ => paths.push(path),
            }
        }
        if paths.is_empty() {
            return Ok(());
        }
        let (time, objects) = workloads::read_objects(&self.ask(Query::Objects(paths.clone())).await?)?;
        if objects.len() != paths.len() {
            return Err(format!("kubectl has printed {} of {} objects", objects.len(), paths.len()).into());
        }
        self.now = time;
        let answers = objects.into_iter().map(|object| Answer { asked: now, answered: time, object: Arc::new(object) });
        self.read.extend(paths.into_iter().zip(answers));
        Ok(())
    }

    /// `Null`: it does not exist, or was not loaded.
    pub fn get(&self, path: &str) -> Arc<Value> {
        self.read.get(path).map(|answer| Arc::clone(&answer.object)).unwrap_or_default()
    }

    /// The control plane's time when this was read.
    pub fn get_time(&self, path: &str) -> Time {
        self.read.get(path).map_or(0, |answer| answer.answered)
    }

    /// For each edit, why it was refused. Only a cordon and the removal of a pod can be.
    pub async fn edit(&self, slot: &str, edits: &[Edit]) -> Result<Vec<Option<String>>, Unanswered> {
        if edits.is_empty() {
            return Ok(vec![]);
        }
        let answer = self.ask(Query::Edit { slot: slot.to_owned(), edits: edits.to_vec() }).await?;
        let refusals = Vec::from_iter(answer.lines().map(|line| line.strip_prefix("refused ").map(crate::clean::line)));
        if refusals.len() != edits.len() {
            return Err(format!("{} of {} edits were confirmed", refusals.len(), edits.len()).into());
        }
        Ok(refusals)
    }

    async fn ask(&self, query: Query) -> Result<String, Unanswered> {
        let errors = match self.world.reach(&self.fleet).ask_first(query, |_| false).await {
            Ok((_, answer)) => return Ok(answer),
            Err(errors) => errors,
        };
        // What a machine has answered says more than that another one is down.
        let last = errors.into_iter().reduce(|kept, error| if kept.is_answer() { kept } else { error });
        Err(match last {
            Some(error) => Unanswered { is_final: !error.is_answer() && !error.retryable, why: error.cause },
            None => Unanswered { why: "no control-plane node is ready".into(), is_final: true },
        })
    }
}
