//! `reconcile` on real Kubernetes: a version, a machine type and a flag in one edit, behind a check of the user's.

use std::path::PathBuf;

use crate::lab::kubernetes;
use crate::lab::minors::{Restored, assert_runs, create_from, publish};
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::scaling::aws;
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

/// The script lets the upgrade reach only the first worker, as the end of a window would.
const GATE: &str = r#"
[[scripts]]
name = "gate"
when = "before-drain"
groups = ["nodes"]
timeout = "10s"
run = 'kubectl get configmap open || [ "$(kubectl get nodes --no-headers | grep -c v1.34.3)" -lt 2 ]'
"#;

pub fn pauses_and_reverts(lab: &Lab) {
    let _restored = Restored(lab);
    let (cluster, old) = create_from(lab, "1.34.0", |cluster| cluster.spec(MINIMAL).count("nodes", 3));
    let old = Spec(old.0 + GATE);
    kubernetes::deploy_steady(&cluster);
    publish(&cluster, "1.34.3");
    let file = cluster.write("cluster.toml", &old.set("schema", "kubernetes", "\"1.34.3\""));
    let (line, versions) = (["reconcile", "-f", &file, "--yes"], || cluster.kubectl(&["get", "nodes"]));
    cluster.run_within(&line, UPGRADE).expect(1).says(&["script gate"]);
    assert_eq!(versions().matches("v1.34.3").count(), 2, "{}", versions());

    aws(lab, &["ec2", "terminate-instances", "--instance-ids", &machine(lab, "nodes-us-east-1a-3").instance]);
    cluster.run_within(&["repair", "--yes"], UPGRADE).expect(0).says(&["Replaced"]);
    cluster.kubectl(&["rollout", "status", "deployment/steady", "--timeout=180s"]);
    assert_eq!((versions().matches("v1.34.3").count(), versions().matches("v1.34.0").count()), (3, 1), "{}", versions());

    let untouched = format!("--field-selector=spec.nodeName={}", machine(lab, "nodes-us-east-1a-2").instance);
    let list_pods = || cluster.kubectl(&["get", "pods", &untouched, "-o", "name"]);
    let (pods, service) = (list_pods(), Probe::service(&cluster, &machine(lab, "nodes-us-east-1a-2"), "steady"));
    until("an answer", LIMIT, || service.answered_between(0.0, now()));
    cluster.kubectl(&["create", "configmap", "open"]);
    publish(&cluster, "1.34.0");
    cluster.write("cluster.toml", &old);
    let begun = now();
    cluster.run_within(&line, UPGRADE).expect(0).says(&["DOWNGRADE", "nodes: 2 machines changed in place"]);
    assert!(!pods.is_empty() && pods.lines().all(|pod| list_pods().contains(pod)), "{pods}\n{}", list_pods());
    assert_none_failed(&[&service], begun, now());
    drop(service);
    assert_runs(&cluster, "1.34.0");
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes", "--purge"]);
}
