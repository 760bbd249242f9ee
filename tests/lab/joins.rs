//! The overlapping joins of a new cluster's control-plane nodes, with the real kubeadm.

use std::time::Duration;

use crate::support::cluster::{Cluster, HA};
use crate::support::lab::{Lab, until};
use crate::support::machine::machine;

const LIMIT: Duration = Duration::from_secs(600);
const SECOND: &str = "control-plane-us-east-1b-1";
const THIRD: &str = "control-plane-us-east-1c-1";

/// The run is killed once kubeadm works on the third node. Both joins go on, and the next run waits for them.
pub fn overlap(lab: &Lab) {
    let cluster = Cluster::real(lab, "ha", false);
    let file = cluster.write("spec.toml", &cluster.spec(HA).count("nodes", 0));
    let mut run = cluster.start(&["create", "cluster", "-f", &file, "--yes"]);
    let starts = format!("{THIRD} step join");
    until("the third join", LIMIT, || cluster.said().contains(&starts));
    let third = machine(lab, THIRD);
    until("its kubeadm", LIMIT, || third.sh("ls /etc/kubernetes/manifests").contains("kube-apiserver"));
    run.kill().and_then(|()| run.wait()).expect("a running command");
    let said = cluster.said();
    assert!(!said.split(&starts).next().expect("a part").contains(&format!("joined node {SECOND}")), "{said}");

    let resumed = cluster.run_within(&["update", "--yes"], LIMIT).expect(0);
    resumed.says(&["3 of 3 nodes joined"]);
    assert!(!resumed.err.contains("removed the etcd member"), "{resumed:?}");
    cluster.ok(&["validate", "--wait", "3m"]).says(&["etcd has 3 members"]);
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes"]).says(&["0 remain"]);
}
