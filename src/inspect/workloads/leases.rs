//! Which Nodes send heartbeats. The pods of the others keep the status that they last had.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::inspect::json::{name, number, time};
use crate::rolling::Time;
use crate::rolling::workloads::{Obstacle, Pod};

/// Seconds by which a heartbeat may be late.
const SLACK: Time = 5;

/// The Nodes whose Lease is not late. `None`: the API has listed no Leases, so nothing is known.
pub struct Heartbeats(Option<BTreeSet<String>>);

impl Heartbeats {
    /// `leases` are those of `kube-node-lease` at the time `now`.
    pub fn read(leases: &Value, now: Time) -> Self {
        let is_current = |lease: &&Value| find_deadline(lease).is_none_or(|deadline| now <= deadline);
        Self(leases["items"].as_array().map(|all| all.iter().filter(is_current).map(|lease| name(lease).to_owned()).collect()))
    }

    /// A Node without a Lease is silent too. A kubelet creates it only ten seconds after its start, and may die before that.
    pub fn mark_if_silent(&self, pod: &mut Pod) {
        if !pod.node.is_empty() && self.0.as_ref().is_some_and(|nodes| !nodes.contains(&pod.node)) {
            (pod.obstacle, pod.why) = (Obstacle::SilentNode, "its kubelet has sent no recent heartbeat".into());
        }
    }
}

/// A kubelet renews its Lease after a quarter of its duration.
fn find_deadline(lease: &Value) -> Option<Time> {
    // `renewTime` is by the Node's own clock, which may be wrong. These times are the API server's.
    let renewed = lease.pointer("/metadata/managedFields")?.as_array()?.iter().filter_map(|entry| time(entry, "/time")).max()?;
    Some(renewed.saturating_add(number(lease, "/spec/leaseDurationSeconds")? / 4).saturating_add(SLACK))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NODES: [&str; 5] = ["i-64987a60e3fd2fea7", "i-705359af48ecb24f7", "i-a61ae847c62033e36", "i-without-a-lease", ""];

    fn list_silent(leases: &Value, now: Time) -> Vec<&'static str> {
        let is_silent = |node: &&str| {
            let mut pod = Pod { node: (*node).into(), ready_since: Some(1), ..Pod::default() };
            Heartbeats::read(leases, now).mark_if_silent(&mut pod);
            pod.looks_ready() && !pod.serves()
        };
        NODES.into_iter().filter(is_silent).collect()
    }

    #[test]
    fn a_node_is_silent_if_the_api_server_has_not_seen_its_lease_renewed() {
        let (now, mut objects) = super::super::read_objects(include_str!("../../../tests/recorded/node-leases.txt")).unwrap();
        let leases = &mut objects[0];
        assert_eq!(list_silent(leases, now), NODES[2..4]);
        assert_eq!(list_silent(leases, now + 15), NODES[..4]);

        leases["items"][0]["spec"]["renewTime"] = json!("2020-01-01T00:00:00.000000Z");
        leases["items"][2]["spec"]["leaseDurationSeconds"] = json!(120);
        assert_eq!(list_silent(leases, now), NODES[3..4]);
        leases["items"][0]["metadata"]["managedFields"].take();
        leases["items"][1]["spec"].take();
        assert_eq!(list_silent(leases, Time::MAX), NODES[2..4]);
        assert_eq!(list_silent(&Value::Null, now), [""; 0]);
    }
}
