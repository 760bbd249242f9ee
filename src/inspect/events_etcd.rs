//! What a control-plane node says of the etcd for Events.

use crate::clean;

/// An answer to [`super::Query::EventsEtcd`]. It is empty if the node's API server has no such etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventsHealth {
    /// A member answers, so an API server can start.
    pub answers: bool,
    /// A member takes writes.
    pub stores: bool,
    /// `URL: reason` of the others.
    pub failures: Vec<String>,
}

impl EventsHealth {
    pub fn parse(text: &str) -> Self {
        let mut health = Self::default();
        for (result, rest) in text.lines().filter_map(|line| line.split_once(' ')) {
            health.stores |= result == "ok";
            health.answers |= matches!(result, "ok" | "full");
            if matches!(result, "failed" | "full") {
                health.failures.push(clean::line(&rest.replacen(' ', ": ", 1)));
            }
        }
        health
    }
}
