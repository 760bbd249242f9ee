//! `features.component_metrics`: a pod scrapes each component, and nobody outside of the cluster connects.

use std::time::Duration;

use crate::lab::hosts::{applied, done, two_hosts};
use crate::lab::kubernetes::deploy_steady;
use crate::lab::rack::{assert_as_before, inventory, rack};
use crate::support::cluster::{Cluster, MINIMAL, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machines};

const TARGETS: [(&str, u16, &str); 4] = [
    ("http", 2381, "etcd_server_has_leader"),
    ("http", 10249, "kubeproxy_sync_proxy_rules"),
    ("https", 10257, "node_collector_"),
    ("https", 10259, "scheduler_pending_pods"),
];

fn assert_scraped(cluster: &Cluster<'_>, plane: &Machine, worker: &Machine) {
    cluster.assert_ready(2);
    deploy_steady(cluster);
    cluster.kubectl(&[
        "create",
        "clusterrolebinding",
        "scrape",
        "--clusterrole=system:monitoring",
        "--serviceaccount=default:default",
    ]);
    // The pod's image has no client for TLS, so the machine's runs with the pod's network and token.
    let pod = worker.sh("pidof -s toolbox").trim().to_owned();
    let token = format!("$(cd /proc/{pod}/root && cat var/run/secrets/kubernetes.io/serviceaccount/token)");
    for (scheme, port, metric) in TARGETS {
        let url = format!("{scheme}://{}:{port}/metrics", plane.private);
        let scrape = format!("nsenter -t {pod} -n curl -skm 5 -H \"Authorization: Bearer {token}\" {url} || true");
        until(&url, Duration::from_secs(60), || worker.sh(&scrape).contains(metric));
        assert!(!cluster.lab.reaches_from("vpn", &plane.private, port), "{url} is open to the outside");
    }
    assert!(plane.reaches(worker, 10249) && !cluster.lab.reaches_from("vpn", &worker.private, 10249));
    cluster.ok(&["update", "--detailed-exitcode"]);
    done(cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}

pub fn on_instances(lab: &Lab) {
    let cluster = Cluster::real(lab, "scraped", false);
    applied(&cluster, "create", &Spec(cluster.spec(MINIMAL).0 + "\n[features]\ncomponent_metrics = true\n"), &[]);
    assert_scraped(&cluster, &machines(lab)[0], &machines(lab)[1]);
}

pub fn on_live_hosts(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "home", false);
    let [plane, worker] = &rack(&mut cluster, ["pi-1", "nuc"]);
    let before = inventory(worker);
    applied(&cluster, "create", &two_hosts(&cluster), &[]);
    assert!(TARGETS.iter().all(|(_, port, _)| !worker.reaches(plane, *port)));
    done(&cluster, &["update", "--set", "features.component_metrics=true"], &[]);
    assert_scraped(&cluster, plane, worker);
    assert_as_before(worker, &before);
}
