//! `reconcile` on real Kubernetes: a version, a machine type and a flag in one edit, behind a check of the user's.

use std::path::PathBuf;

use crate::lab::kubernetes;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::upgrade::{LIMIT, UPGRADE};
use crate::support::cluster::{Cluster, Done, MINIMAL, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::machine;

pub const FROM: &str = "1.33.4";
const ADDED: &str = r#"
[api_server]
extra_args = { event-ttl = "2h" }

[[scripts]]
name = "storage"
when = "before-drain"
groups = ["nodes"]
run = 'kubectl get node "$KUBEWRIGHT_NODE" >/dev/null; kubectl get configmap rebuilt'
"#;

/// etcd needs this patch before its next minor.
pub fn copy_bundle_with_old_etcd(cluster: &Cluster<'_>) -> PathBuf {
    let (lab, copy) = (cluster.lab, cluster.path("bundle"));
    let (bundle, etcd) = (lab.folder.join("bundle"), lab.ask(&["etcd", "3.5.32-0"]));
    let script = r#"cp -rL "$0" "$1" && cd "$1" && cp "$2" images && sha256sum images/etcd-*.tar >>SHA256SUMS"#;
    Done::of(lab.exec(&["sh", "-c", script, bundle.to_str().unwrap(), &copy, etcd.trim()])).expect(0);
    copy.into()
}

pub fn with_previous_minor(lab: &Lab, spec: &Spec) -> Spec {
    lab.ask(&["bundle", "--kubernetes", FROM, "--beside"]);
    spec.set("schema", "kubernetes", &format!("{FROM:?}")).bundle(&lab.folder.join(format!("bundle-{FROM}")))
}

pub fn through_kills(lab: &Lab) {
    let cluster = Cluster::real(lab, "reconciled", false);
    let spec = cluster.spec(MINIMAL).count("nodes", 2).bundle(&copy_bundle_with_old_etcd(&cluster));
    let file = cluster.write("cluster.toml", &with_previous_minor(lab, &spec));
    cluster.ok(&["reconcile", "-f", &file, "--yes"]).says(&["works: 3 nodes Ready"]);
    cluster.assert_ready(3);
    kubernetes::deploy_steady(&cluster);
    let plane = machine(lab, "control-plane-us-east-1a-1");
    let service = Probe::service(&cluster, &plane, "steady");
    until("an answer", LIMIT, || service.answered_between(0.0, now()));

    cluster.write("cluster.toml", &Spec(spec.set("name = \"nodes\"", "machine_type", "\"t3.xlarge\"").0 + ADDED));
    let (plan, begun) = (cluster.path("plan.json"), now());
    cluster.ok(&["reconcile", "-f", &file, "--plan-out", &plan]).says(&["nodes: 2 machines replaced, 1 drain each"]);
    let line = ["reconcile", "-f", &file, "--plan", &plan, "--yes"];
    let is_cordoned = || cluster.try_kubectl(&["get", "nodes"]).out.contains("SchedulingDisabled");
    let is_waiting = || cluster.said().contains("waits for script storage");
    for point in [&is_cordoned as &dyn Fn() -> bool, &is_waiting] {
        let mut running = cluster.start(&line);
        until("the point of the kill", UPGRADE, || {
            assert!(running.try_wait().unwrap().is_none(), "{}", cluster.said());
            point()
        });
        running.kill().unwrap();
        running.wait().unwrap();
    }
    assert!(!is_cordoned());
    cluster.kubectl(&["create", "configmap", "rebuilt"]);
    cluster.run_within(&line, UPGRADE).expect(0);
    println!("reconciled in {:.0} s", now() - begun);
    assert_none_failed(&[&service], begun, now());
    assert_eq!(cluster.kubectl(&["get", "nodes"]).matches(&format!("v{}", lab.kubernetes())).count(), 3);
    plane.sh("grep -q event-ttl=2h /etc/kubernetes/manifests/kube-apiserver.yaml");
    cluster.ok(&["reconcile", "-f", &file, "--detailed-exitcode"]);
    drop(service);
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes", "--purge"]);
}
