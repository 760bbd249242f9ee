//! The one way in which a command asks the machines of a cluster.

use std::sync::Arc;

use futures::StreamExt;
use futures::future::select_ok;

use super::nodes::{DIRECT_WORKERS, INDIRECT_WORKERS};
use super::{NodeError, Nodes};
use crate::clock::Clock;
use crate::inspect::{Query, Write};
use crate::recipe::Fleet;

type Answer = Result<String, NodeError>;

#[derive(Clone)]
pub struct Connection {
    pub nodes: Arc<dyn Nodes>,
    pub fleet: Arc<Fleet>,
    pub clock: Arc<dyn Clock>,
}

impl Connection {
    pub async fn ask(&self, query: Query, slot: &str) -> Answer {
        self.nodes.ask(query, slot, Arc::clone(&self.fleet)).await
    }

    pub async fn write(&self, write: Write, slot: &str) -> Answer {
        self.nodes.write(write, slot, Arc::clone(&self.fleet)).await
    }

    /// Asks one machine. An error is only its cause.
    pub async fn query(&self, query: Query, slot: &str) -> Result<String, String> {
        self.ask(query, slot).await.map_err(|error| error.cause)
    }

    /// So many workers can be asked at a time, without one of them waiting for a connection.
    pub fn width(&self) -> usize {
        if self.fleet.cluster.has_indirect_ssh() { INDIRECT_WORKERS } else { DIRECT_WORKERS }
    }

    /// Asks these machines side by side. The answers are in their order.
    pub async fn ask_all(&self, query: Query, slots: &[impl AsRef<str> + Sync]) -> Vec<Answer> {
        let slots = slots.iter().map(|slot| slot.as_ref().to_owned()).collect();
        self.ask_many(query, slots, DIRECT_WORKERS).await.into_iter().map(|(_, answer)| answer).collect()
    }

    /// Asks many machines, so many at a time. Each answer comes with its slot, in their order.
    pub async fn ask_many(&self, query: Query, slots: Vec<String>, at_once: usize) -> Vec<(String, Answer)> {
        let mut questions = vec![];
        for (index, slot) in slots.iter().enumerate() {
            let question = self.ask(query.clone(), slot);
            questions.push(async move { (index, question.await) });
        }
        // A machine that does not answer holds up no other.
        let mut answers: Vec<_> = futures::stream::iter(questions).buffer_unordered(at_once).collect().await;
        answers.sort_by_key(|(index, _)| *index);
        slots.into_iter().zip(answers.into_iter().map(|(_, answer)| answer)).collect()
    }

    /// The slots of the ready control-plane nodes. Those whose last connection has failed come last.
    pub fn list_control_planes(&self) -> Vec<&String> {
        let mut slots = Vec::from_iter(&self.fleet.ready_control_planes);
        slots.sort_by_key(|slot| self.fleet.machines.get(*slot).is_some_and(|machine| self.nodes.was_unreachable(machine)));
        slots
    }

    /// Asks one control-plane node after the other, until one answers or fails in a way that `is_final`. Returns that node's slot
    /// with its answer, or all errors.
    pub async fn ask_first(&self, query: Query, is_final: fn(&NodeError) -> bool) -> Result<(&str, String), Vec<NodeError>> {
        let mut errors = vec![];
        for slot in self.list_control_planes() {
            match self.ask(query.clone(), slot).await {
                Ok(answer) => return Ok((slot, answer)),
                Err(error) => errors.push(error),
            }
            if errors.last().is_some_and(is_final) {
                break;
            }
        }
        Err(errors)
    }

    /// Asks these machines at once, and takes the first answer or the last error. `None`: there is nobody to ask.
    pub async fn ask_fastest(&self, query: Query, slots: &[&String]) -> Option<Answer> {
        let questions = Vec::from_iter(slots.iter().map(|slot| Box::pin(self.ask(query.clone(), slot))));
        if questions.is_empty() { None } else { Some(select_ok(questions).await.map(|(answer, _)| answer)) }
    }
}
