//! Machines of real Kubernetes that nobody reaches any more: a control plane and a worker, replaced by one `update`.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::lab::account::account;
use crate::support::cluster::{Cluster, HA};
use crate::support::lab::Lab;
use crate::support::machine::machine;

const LIMIT: Duration = Duration::from_secs(1200);
const SLOTS: [&str; 2] = ["control-plane-us-east-1b-1", "nodes-us-east-1b-1"];

pub fn replaced(lab: &Lab) {
    let before = account(lab);
    let cluster = Cluster::real(lab, "dead", false);
    let name = cluster.name.as_str();
    cluster
        .ok(&["create", "cluster", "-f", &cluster.write("dead.toml", &cluster.spec(HA)), "--yes"])
        .says(&["6 of 6 nodes joined"]);
    cluster.assert_ready(6);
    let nodes = || cluster.kubectl_nodes().into_iter().map(|(node, _)| node).collect::<BTreeSet<String>>();
    let old = nodes();
    let lost = SLOTS.map(|slot| machine(lab, slot).instance);

    // For a moment they are waited for.
    lab.ask(&["cut", &lost[1]]);
    cluster.run(&["update", name, "--detailed-exitcode"]).expect(0).says(&[&lost[1], "has been unreachable since", "No changes"]);
    for instance in &lost {
        lab.ask(&["cut", instance, "--since", "10m"]);
    }
    let shown = cluster.run(&["update", name, "--detailed-exitcode"]).expect(2);
    shown.says(&[&lost[0], &lost[1], "its etcd member is removed", "1 to create", "1 to replace"]);

    let done = cluster.run_within(&["update", name, "--yes"], LIMIT).expect(0);
    let at = |what: &str| done.err.find(what).unwrap_or_else(|| panic!("{what}: {}", done.err));
    for slot in SLOTS {
        assert!(at(&format!("deleted instance {slot}")) < at(&format!("forgot node {slot}")), "{}", done.err);
    }

    cluster.assert_ready(6);
    let new = nodes();
    assert_eq!(old.difference(&new).cloned().collect::<BTreeSet<_>>(), BTreeSet::from(lost), "{old:?} {new:?}");
    cluster.assert_no_op();
    cluster.ok(&["validate", name]);
    cluster.ok(&["delete", "cluster", name, "--yes", "--purge"]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
}
