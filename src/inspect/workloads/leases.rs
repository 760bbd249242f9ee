//! Which Nodes send heartbeats. The pods of the others keep the status that they last had.

use std::collections::BTreeSet;

use crate::inspect::objects::{Lease, Listing, seconds};
use crate::rolling::Time;
use crate::rolling::workloads::{Obstacle, Pod};

/// Seconds by which a heartbeat may be late.
const SLACK: Time = 5;

/// The Nodes whose Lease is not late.
pub struct Heartbeats(BTreeSet<String>);

impl Heartbeats {
    /// The name of each Node that has a Lease, with the time until which that is current, if it is known.
    pub fn list() -> Listing<(String, Option<Time>)> {
        Listing::all(Lease::PATH_OF_NODES, |lease: Lease| Some((lease.metadata.name.clone(), find_deadline(&lease))))
    }

    /// `leases` were listed at the time `now`.
    pub fn new(leases: &[(String, Option<Time>)], now: Time) -> Self {
        let current = leases.iter().filter(|(_, deadline)| deadline.is_none_or(|deadline| now <= deadline));
        Self(current.map(|(node, _)| node.clone()).collect())
    }

    /// A Node without a Lease is silent too. A kubelet creates it only ten seconds after its start, and may die before that.
    pub fn mark_if_silent(&self, pod: &mut Pod) {
        if !pod.node.is_empty() && !self.0.contains(&pod.node) {
            (pod.obstacle, pod.why) = (Obstacle::SilentNode, "its kubelet has sent no recent heartbeat".into());
        }
    }
}

/// A kubelet renews its Lease after a quarter of its duration.
fn find_deadline(lease: &Lease) -> Option<Time> {
    // `renewTime` is by the Node's own clock, which may be wrong. These times are the API server's.
    let renewed = lease.metadata.managed_fields.iter().filter_map(|entry| entry.time).max()?;
    Some(seconds(Some(renewed)).saturating_add(lease.spec.lease_duration_seconds? / 4).saturating_add(SLACK))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::inspect::objects::Reading;

    const NODES: [&str; 5] = ["i-64987a60e3fd2fea7", "i-705359af48ecb24f7", "i-a61ae847c62033e36", "i-without-a-lease", ""];

    fn list_silent(leases: &Value, now: Time) -> Vec<&'static str> {
        let mut listing = Heartbeats::list();
        listing.take_page(&leases.to_string()).unwrap();
        let is_silent = |node: &&str| {
            let mut pod = Pod { node: (*node).into(), ready_since: Some(1), ..Pod::default() };
            Heartbeats::new(&listing.items, now).mark_if_silent(&mut pod);
            pod.looks_ready() && !pod.serves()
        };
        NODES.into_iter().filter(is_silent).collect()
    }

    #[test]
    fn a_node_is_silent_if_the_api_server_has_not_seen_its_lease_renewed() {
        let (now, leases) = include_str!("../../../tests/recorded/node-leases.txt").split_once('\n').unwrap();
        let (now, leases): (Time, &mut Value) = (now.parse().unwrap(), &mut leases.parse().unwrap());
        assert_eq!(list_silent(leases, now), NODES[2..4]);
        assert_eq!(list_silent(leases, now + 15), NODES[..4]);

        leases["items"][0]["spec"]["renewTime"] = json!("2020-01-01T00:00:00.000000Z");
        leases["items"][2]["spec"]["leaseDurationSeconds"] = json!(120);
        assert_eq!(list_silent(leases, now), NODES[3..4]);
        leases["items"][0]["metadata"]["managedFields"].take();
        leases["items"][1]["spec"].take();
        assert_eq!(list_silent(leases, Time::MAX), NODES[2..4]);
    }
}
