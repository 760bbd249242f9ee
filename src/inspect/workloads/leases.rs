//! Which Nodes have stopped sending heartbeats. Their pods keep the status that they last had.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::inspect::json::{list, name, number, time};
use crate::rolling::Time;
use crate::rolling::workloads::{Obstacle, Pod};

/// Seconds by which a heartbeat may be late.
const SLACK: Time = 5;

pub struct SilentNodes(BTreeSet<String>);

impl SilentNodes {
    /// `leases` are those of `kube-node-lease` at the time `now`. A Node without a readable Lease is not silent.
    pub fn read(leases: &Value, now: Time) -> Self {
        let is_late = |lease: &&Value| find_deadline(lease).is_some_and(|deadline| now > deadline);
        Self(list(leases, "/items").iter().filter(is_late).map(|lease| name(lease).to_owned()).collect())
    }

    pub fn mark(&self, pod: &mut Pod) {
        if self.0.contains(&pod.node) {
            (pod.obstacle, pod.why) = (Obstacle::SilentNode, "its Node has stopped renewing its Lease".into());
        }
    }
}

/// A kubelet renews its Lease after a quarter of its duration.
fn find_deadline(lease: &Value) -> Option<Time> {
    // `renewTime` is by the Node's own clock, which may be wrong. These times are the API server's.
    let renewed = list(lease, "/metadata/managedFields").iter().filter_map(|entry| time(entry, "/time")).max()?;
    Some(renewed.saturating_add(number(lease, "/spec/leaseDurationSeconds")? / 4).saturating_add(SLACK))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_lease_that_the_api_server_has_not_seen_renewed_is_late() {
        let (now, mut objects) = super::super::read_objects(include_str!("../../../tests/recorded/node-leases.txt")).unwrap();
        let list_silent = |leases: &Value, now: Time| Vec::from_iter(SilentNodes::read(leases, now).0);
        let leases = &mut objects[0];
        assert_eq!(list_silent(leases, now), ["i-a61ae847c62033e36"]);
        assert_eq!(list_silent(leases, now + 15).len(), 4);

        leases["items"][0]["spec"]["renewTime"] = json!("2020-01-01T00:00:00.000000Z");
        leases["items"][2]["spec"]["leaseDurationSeconds"] = json!(120);
        assert_eq!(list_silent(leases, now), [""; 0]);
        leases["items"][0]["metadata"]["managedFields"].take();
        leases["items"][1]["spec"].take();
        assert_eq!(list_silent(leases, Time::MAX).len(), 2);
        assert_eq!(list_silent(&Value::Null, now), [""; 0]);
    }
}
