//! Nodes that keep losing their readiness, from the Events of their kubelets.
//!
//! A kubelet counts its Events from zero when it starts, so reboots and restarts for an upgrade never add up.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::objects::{Event, Listing};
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

/// A kubelet's report of its start, or of a change of its Node's readiness.
pub struct Report {
    reason: String,
    node: String,
    count: u64,
    first: Timestamp,
    created: Timestamp,
    last: Timestamp,
}

pub fn list_kubelet_events() -> Listing<Report> {
    let read = |event: Event| {
        ["Starting", "NodeReady", "NodeNotReady"].contains(&event.reason.as_str()).then_some(Report {
            first: event.first_timestamp?,
            created: event.metadata.creation_timestamp?,
            last: event.last_timestamp?,
            count: event.count,
            node: event.involved_object.name,
            reason: event.reason,
        })
    };
    Listing::all("/api/v1/namespaces/default/events", read).with_fields("involvedObject.kind=Node,source=kubelet")
}

/// The keys are the names of Nodes.
pub fn find_flapping(reports: &Listing<Report>) -> BTreeMap<String, Flapping> {
    let (now, events) = (reports.time, &reports.items);
    let mut starts = BTreeMap::<&str, Timestamp>::new();
    for event in events.iter().filter(|event| event.reason == "Starting") {
        starts.entry(&event.node).and_modify(|start| *start = event.last.max(*start)).or_insert(event.last);
    }
    let judge = |event: &Report| {
        let start = starts.get(event.node.as_str()).copied().unwrap_or(Timestamp::MIN);
        let outages = match event.reason.as_str() {
            "NodeNotReady" => event.count.saturating_sub(u64::from(event.first.duration_since(start) < START)),
            // A kubelet that was cut off reports only its return. The first report may be that of its start.
            "NodeReady" => event.count.saturating_sub(1),
            _ => return None,
        };
        let is_current = event.first >= start && now.duration_since(event.last) < CALM && event.last > event.created;
        (is_current && outages >= OUTAGES).then(|| (clean::line(&event.node), Flapping { outages, since: event.created }))
    };
    let mut found = Vec::from_iter(events.iter().filter_map(judge));
    // Of two Events of one Node, the later one in this order stays.
    found.sort_by_key(|(_, flapping)| (flapping.outages, flapping.since));
    found.into_iter().collect()
}
