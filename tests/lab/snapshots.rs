//! An etcd whose image lacks the program that reads snapshots, as that of Kubernetes 1.34.0 does.

use std::path::Path;
use std::time::Duration;

use crate::support::cluster::Cluster;
use crate::support::lab::until;
use crate::support::machine::machines;

const LIMIT: Duration = Duration::from_secs(180);
const TAG: &str = "3.6.4-0";
const RUNNING: &str = "crictl exec $(crictl ps -q --state running --name '^etcd$') etcdctl version 2>/dev/null || true";

/// Gives every control plane an etcd of that image, one after the other.
pub fn older_etcd(cluster: &Cluster<'_>) {
    let archive = cluster.lab.ask(&["etcd", TAG]);
    let planes = machines(cluster.lab).into_iter().filter(|machine| machine.slot.starts_with("control-plane"));
    for plane in planes {
        plane.import(Path::new(archive.trim()));
        plane.sh(&format!("sed -i 's|\\(image: .*/etcd:\\).*|\\1{TAG}|' /etc/kubernetes/manifests/etcd.yaml"));
        until("etcd of the other image", LIMIT, || plane.sh(RUNNING).contains("etcdctl version: 3.6.4"));
        until("a quorum", LIMIT, || cluster.run(&["etcd", "status", &cluster.name]).code == Some(0));
    }
}
