//! Trial upgrades on real Kubernetes.

use serde_json::Value;

use crate::lab::hosts::{applied, done};
use crate::lab::minors::{Restored, VERSIONS, apply_flannel, assert_runs, provide, publish};
use crate::lab::pod_roles;
use crate::lab::probe::{assert_none_failed, now};
use crate::lab::reconcile::{FROM, copy_bundle_with_old_etcd, with_previous_minor};
use crate::lab::scaling::{aws, example};
use crate::lab::upgrade::{TO, on_cgroup_v1};
use crate::lab::upgrade_speed::start_workload;
use crate::support::cluster::{Cluster, HA};
use crate::support::lab::Lab;
use crate::support::machine::{Machine, machines};

fn list_planes(lab: &Lab) -> Vec<Machine> {
    machines(lab).into_iter().filter(|machine| machine.slot.starts_with("control-plane")).collect()
}

fn assert_each_serves(lab: &Lab, version: &str, emulated_minor: &str) {
    for plane in list_planes(lab) {
        let answer = plane.sh("kubectl --kubeconfig=/etc/kubernetes/admin.conf get --raw=/version");
        let answer: Value = serde_json::from_str(&answer).expect("JSON");
        assert!(
            answer["gitVersion"] == format!("v{version}") && answer["emulationMinor"] == emulated_minor,
            "{}: {answer}",
            plane.slot
        );
        assert_eq!(plane.sh(&format!("grep -l 'image: .*:v{version}$' /etc/kubernetes/manifests/*")).lines().count(), 3);
    }
}

/// Three control-plane nodes, from bundles. The finish patches etcd first.
pub fn is_aborted_and_finished(lab: &Lab) {
    let (cluster, to) = (Cluster::real(lab, "trial", false), &lab.kubernetes());
    let bundle = copy_bundle_with_old_etcd(&cluster).display().to_string();
    let trial = ["upgrade", "--to", to, "--trial", "--bundle", &bundle];
    applied(&cluster, "create", &with_previous_minor(lab, &cluster.spec(HA)).count("nodes", 1), &[]);
    cluster.assert_ready(4);
    let [api, service] = start_workload(&cluster);
    let without_failures = |words: &[&str], kills: &[&str]| {
        let begun = now();
        done(&cluster, words, kills);
        assert_none_failed(&[&api, &service], begun, now());
    };
    let read_manifests = || list_planes(lab)[0].sh("cat /etc/kubernetes/manifests/*");
    let before = read_manifests();

    without_failures(&trial, &["started the trial on"]);
    assert_each_serves(lab, to, "33");
    cluster.kubectl(&["create", "secret", "generic", "written", "--from-literal=in=trial"]);
    cluster.kubectl(&["create", "deployment", "written", "--image=lab.local/toolbox:1", "--replicas=0"]);
    cluster.kubectl(&["create", "role", "written", "--verb=get", "--resource=pods"]);
    // An API server before 1.34 prints a pod template's missing timestamp as null.
    let list_objects = || {
        cluster
            .kubectl(&["get", "secret,deployment,role", "written", "-o", "yaml"])
            .replace("        creationTimestamp: null\n", "")
    };

    aws(lab, &["ec2", "terminate-instances", "--instance-ids", &list_planes(lab)[1].instance]);
    done(&cluster, &["update"], &[]);
    cluster.assert_ready(4);
    assert_each_serves(lab, to, "33");

    let objects = list_objects();
    without_failures(&["upgrade", "--abort"], &["stopped the emulation on"]);
    assert_each_serves(lab, FROM, "33");
    assert_eq!((list_objects(), read_manifests()), (objects, before));
    cluster.assert_no_op();

    without_failures(&trial, &[]);
    without_failures(&["upgrade", "--finish"], &[]);
    assert_each_serves(lab, to, "34");
    assert_runs(&cluster, to);
    cluster.kubectl(&["get", "secret,deployment,role", "written"]);
    drop((api, service));
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}

/// Pod roles use a beta API of 1.35, whose stable version the API server of 1.36 watches.
pub fn keeps_pod_roles_and_snapshots(lab: &Lab) {
    let (_restored, next) = (Restored(lab), VERSIONS[7]);
    provide(lab, TO);
    let cluster = Cluster::real(lab, "elastic", false);
    let spec = on_cgroup_v1(&example(&cluster)).set("schema", "kubernetes", &format!("{TO:?}"));
    applied(&cluster, "create", &spec, &[]);
    apply_flannel(&cluster);
    publish(&cluster, next);
    provide(lab, TO);

    done(&cluster, &["upgrade", "--to", next, "--trial"], &[]);
    let find_api_server = || list_planes(lab)[0].sh("pgrep -x kube-apiserver");
    let before = find_api_server();
    done(&cluster, &["update", "--set", "scheduler.extra_args.v='2'"], &[]);
    assert_eq!(find_api_server(), before, "the trial's patches render another manifest than its step");
    assert_each_serves(lab, next, "35");
    pod_roles::reads_its_bucket(&cluster);
    cluster.ok(&["etcd", "snapshot"]);

    done(&cluster, &["upgrade", "--abort"], &[]);
    cluster.kubectl(&["delete", "serviceaccount", "reports", "other"]);
    done(&cluster, &["etcd", "restore", "latest"], &[]);
    cluster.kubectl(&["delete", "serviceaccount", "reports", "other"]);
    assert_runs(&cluster, TO);
    pod_roles::reads_its_bucket(&cluster);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
    pod_roles::remove_buckets(lab);
}
