//! Nodes that keep losing their readiness, from the Events of their kubelets.
//!
//! A kubelet counts its Events from zero when it starts, so reboots and restarts for an upgrade never add up.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::clean;

const OUTAGES: u64 = 3;
/// A Node that has stayed Ready for this long no longer flaps.
const CALM: SignedDuration = SignedDuration::from_mins(15);
/// A kubelet that starts may report its Node as not Ready until it has seen its pods.
const START: SignedDuration = SignedDuration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flapping {
    /// Since its kubelet has started.
    pub outages: u64,
    /// The first of those that have followed each other within an Event's time to live.
    pub since: Timestamp,
}

struct Event<'a> {
    reason: &'a str,
    node: &'a str,
    count: u64,
    first: Timestamp,
    created: Timestamp,
    last: Timestamp,
}

/// Reads an answer to [`super::Query::Flapping`]. The keys are the names of Nodes.
pub fn find_flapping(text: &str) -> BTreeMap<String, Flapping> {
    let Some(now) = text.lines().find_map(|line| line.strip_prefix("now ")?.parse::<Timestamp>().ok()) else {
        return BTreeMap::new();
    };
    let events = Vec::from_iter(text.lines().filter_map(|line| {
        let [reason, node, count, first, created, last] = Vec::from_iter(line.split(' '))[..] else { return None };
        Some(Event {
            reason,
            node,
            count: count.parse().ok()?,
            first: first.parse().ok()?,
            created: created.parse().ok()?,
            last: last.parse().ok()?,
        })
    }));
    let mut starts = BTreeMap::<&str, Timestamp>::new();
    for event in events.iter().filter(|event| event.reason == "Starting") {
        starts.entry(event.node).and_modify(|start| *start = event.last.max(*start)).or_insert(event.last);
    }
    let judge = |event: &Event<'_>| {
        let start = starts.get(event.node).copied().unwrap_or(Timestamp::MIN);
        let outages = match event.reason {
            "NodeNotReady" => event.count.saturating_sub(u64::from(event.first.duration_since(start) < START)),
            // A kubelet that was cut off reports only its return. The first report may be that of its start.
            "NodeReady" => event.count.saturating_sub(1),
            _ => return None,
        };
        let is_current = event.first >= start && now.duration_since(event.last) < CALM && event.last > event.created;
        (is_current && outages >= OUTAGES).then(|| (clean::line(event.node), Flapping { outages, since: event.created }))
    };
    let mut found = Vec::from_iter(events.iter().filter_map(judge));
    // Of two Events of one Node, the later one in this order stays.
    found.sort_by_key(|(_, flapping)| (flapping.outages, flapping.since));
    found.into_iter().collect()
}
