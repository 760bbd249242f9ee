//! Drains on real Kubernetes, with workloads that its successors can run, and with some that they cannot.

use std::time::Duration;

use crate::lab::account::account;
use crate::lab::kubernetes::pods;
use crate::support::cluster::{Cluster, Done, HA};
use crate::support::lab::{Lab, until, wait};
use crate::support::machine::machines;

const ORDINARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/lab/workloads/ordinary.yaml");
const HALF_BROKEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/half_broken.yaml");
const LIMIT: Duration = Duration::from_secs(900);
const ROLL: [&str; 4] = ["rolling-update", "--all", "--instance-group", "nodes"];
/// Only the first workers have this image.
const RARE: &str = "registry.example.com/shop:1";

fn run(cluster: &Cluster<'_>, words: &[&str]) -> Done {
    cluster.run_within(&[words, &["--yes"]].concat(), LIMIT)
}

fn deploy(cluster: &Cluster<'_>, name: &str, image: &str, replicas: u32) {
    let (image, replicas) = (format!("--image={image}"), format!("--replicas={replicas}"));
    cluster.kubectl(&["create", "deployment", name, &image, &replicas, "--", "/usr/local/bin/toolbox", "serve"]);
    cluster.kubectl(&["rollout", "status", "deployment", name, "--timeout=120s"]);
}

fn count_ready(cluster: &Cluster<'_>, workload: &str) -> String {
    cluster.kubectl(&["get", workload, "--output=jsonpath={.status.readyReplicas}"])
}

fn assert_no_trace(cluster: &Cluster<'_>) {
    let nodes = cluster.kubectl(&["get", "nodes", "--output=jsonpath={.items[*].spec} {.items[*].metadata.annotations}"]);
    for trace in ["unschedulable", "kubewright.io/outdated", "kubewright.io/failed-pods", "kubewright.io/taken-back"] {
        assert!(!nodes.contains(trace), "{nodes}");
    }
    let receipts =
        cluster.kubectl(&["--namespace=kube-system", "get", "configmap", "kubewright-drains", "--output=jsonpath={.data}"]);
    assert!(!receipts.contains("debts"), "{receipts}");
}

/// One of two replicas crashes, and so will every new pod. The other one still has the old value of a ConfigMap.
fn keep_last_working_pod(cluster: &Cluster<'_>) {
    cluster.kubectl(&["create", "configmap", "half", "--from-literal=LIFE=10h"]);
    cluster.kubectl(&["apply", "--filename", HALF_BROKEN]);
    cluster.kubectl(&["wait", "deployment/half", "--for=condition=Available", "--timeout=120s"]);
    let list_owned = || cluster.kubectl(&["get", "pods", "--selector=app=half,pod-template-hash", "--output=name"]);
    let steady = list_owned();
    cluster.kubectl(&["patch", "configmap", "half", "--patch", r#"{"data": {"LIFE": "8s"}}"#]);
    cluster.kubectl(&["scale", "deployment", "half", "--replicas=2"]);

    run(cluster, &ROLL).expect(1).says(&["Deployment default/half", "its old pod still serves"]);
    run(cluster, &["rolling-update", "--abort"]).expect(0);
    assert!(list_owned().contains(steady.trim()), "{steady} has served throughout, and has its owner again");
    assert_no_trace(cluster);
    cluster.kubectl(&["delete", "deployment", "half"]);
}

/// The successor loses its network as soon as a pod is Ready on it. Kubernetes calls that pod Ready for most of a minute.
fn outlast_dead_successor(cluster: &Cluster<'_>) {
    deploy(cluster, "pair", "lab.local/toolbox:1", 2);
    let (nodes, old) = (cluster.kubectl_nodes(), pods(cluster, "pair"));
    let mut roll = cluster.start(&[&ROLL[..], &["--yes"]].concat());
    let find_moved = || pods(cluster, "pair").into_iter().find(|pod| !pod.address.is_empty() && pod.node != old[0].node);
    until("a Ready pod on the successor", LIMIT, || find_moved().is_some() && count_ready(cluster, "deployment/pair") == "2");
    cluster.lab.ask(&["cut", &find_moved().expect("a pod").node]);

    let done = Done { code: wait(&mut roll, LIMIT).code(), out: String::new(), err: cluster.said() };
    done.expect(1).says(&["is back in service", "its kubelet has sent no recent heartbeat"]);
    let now = pods(cluster, "pair");
    assert!(now.iter().any(|pod| old.iter().any(|old| old.name == pod.name)), "no old pod has stayed: {now:?}");
    assert_eq!(count_ready(cluster, "deployment/pair"), "2");
    run(cluster, &["rolling-update", "--abort"]).expect(0);
    assert_eq!(cluster.kubectl_nodes(), nodes);
    assert_no_trace(cluster);
    cluster.kubectl(&["delete", "deployment", "pair", "--wait=false"]);
}

pub fn keep_serving(lab: &Lab) {
    let before = account(lab);
    let cluster = Cluster::real(lab, "pods", false);
    let settings = "{ wait_for_pods = \"60s\", single_replicas = \"surge\" }";
    let spec = cluster.spec(HA).count("control-plane", 1).count("nodes", 1).set("name = \"nodes\"", "rolling_update", settings);
    cluster.ok(&["create", "cluster", "-f", &cluster.write("pods.toml", &spec), "--yes"]);
    cluster.assert_ready(2);
    outlast_dead_successor(&cluster);
    let old = cluster.kubectl_nodes();
    machines(lab).iter().for_each(|one| drop(one.sh(&format!("ctr -n k8s.io images tag --force lab.local/toolbox:1 {RARE}"))));
    deploy(&cluster, "till", RARE, 2);
    deploy(&cluster, "single", RARE, 1);
    cluster.kubectl(&["create", "pdb", "single", "--selector=app=single", "--min-available=1"]);
    let list_singles = || cluster.kubectl(&["get", "pods", "--selector=app=single,pod-template-hash", "--output=name"]);
    let single = list_singles();

    run(&cluster, &ROLL).expect(1).says(&["is back in service", "All workloads have their pods again"]);
    run(&cluster, &["rolling-update", "--abort"]).expect(0);
    assert_eq!((cluster.kubectl_nodes(), count_ready(&cluster, "deployment/till")), (old, "2".into()));
    assert_eq!(list_singles(), single, "the single replica has served throughout, and has its owner again");
    assert_no_trace(&cluster);

    cluster.kubectl(&["delete", "deployment", "till", "single"]);
    keep_last_working_pod(&cluster);
    deploy(&cluster, "single", "lab.local/toolbox:1", 1);
    cluster.kubectl(&["apply", "--filename", ORDINARY]);
    cluster.kubectl(&["run", "debug", "--image=lab.local/toolbox:1", "--", "serve"]);
    for workload in ["deployment/slow", "statefulset/ledger"] {
        cluster.kubectl(&["rollout", "status", workload, "--timeout=120s"]);
    }
    cluster.ok(&ROLL).says(&["deletes them for good: default/debug"]);
    run(&cluster, &ROLL).expect(0);
    assert_eq!(
        ["deployment/slow", "statefulset/ledger", "deployment/single"].map(|one| count_ready(&cluster, one)),
        ["2", "2", "1"]
    );
    assert_no_trace(&cluster);

    cluster.ok(&["delete", "cluster", &cluster.name, "--yes", "--purge"]);
    assert_eq!(account(lab), before);
}
