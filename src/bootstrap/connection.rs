//! The one way in which a command asks the machines of a cluster.

use std::sync::Arc;

use futures::StreamExt;
use futures::future::{join_all, select_ok};

use super::{NodeError, Nodes};
use crate::inspect::Query;
use crate::recipe::Fleet;

type Answer = Result<String, NodeError>;

#[derive(Clone)]
pub struct Connection {
    pub nodes: Arc<dyn Nodes>,
    pub fleet: Arc<Fleet>,
}

impl Connection {
    pub async fn ask(&self, query: Query, slot: &str) -> Answer {
        if matches!(query, Query::Edit { .. }) {
            self.nodes.permit_edit(slot).await?;
        }
        self.nodes.ask(query, slot, Arc::clone(&self.fleet)).await
    }

    /// Asks one machine. An error is only its cause.
    pub async fn query(&self, query: Query, slot: &str) -> Result<String, String> {
        self.ask(query, slot).await.map_err(|error| error.cause)
    }

    /// Asks these machines at once. The answers are in their order.
    pub async fn ask_all(&self, query: Query, slots: &[impl AsRef<str> + Sync]) -> Vec<Answer> {
        join_all(slots.iter().map(|slot| self.ask(query.clone(), slot.as_ref()))).await
    }

    /// Asks many machines, so many at a time. Each answer comes with its slot.
    pub async fn ask_many(&self, query: Query, slots: Vec<String>, at_once: usize) -> Vec<(String, Answer)> {
        let questions = Vec::from_iter(slots.iter().map(|slot| self.ask(query.clone(), slot)));
        let answers: Vec<_> = futures::stream::iter(questions).buffered(at_once).collect().await;
        slots.into_iter().zip(answers).collect()
    }

    /// Asks one control-plane node after the other, until one answers or fails in a way that `is_final`. Returns that node's slot
    /// with its answer, or all errors.
    pub async fn ask_first(&self, query: Query, is_final: fn(&NodeError) -> bool) -> Result<(&str, String), Vec<NodeError>> {
        let mut errors = vec![];
        let mut slots = Vec::from_iter(&self.fleet.ready_control_planes);
        slots.sort_by_key(|slot| self.fleet.machines.get(*slot).is_some_and(|machine| self.nodes.was_unreachable(machine)));
        for slot in slots {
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
