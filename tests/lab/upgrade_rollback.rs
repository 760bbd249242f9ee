//! The only control-plane node of real Kubernetes meets a broken etcd, a broken API server and a power cut in its upgrade.

use crate::lab::hosts::done;
use crate::lab::minors::{Restored, assert_runs, create, publish};
use crate::lab::upgrade::UPGRADE;
use crate::support::lab::{Lab, until, wait};
use crate::support::machine::machines;

const UPGRADE_TO: [&str; 4] = ["upgrade", "--to", "1.34.3", "--yes"];
const TAG: &str = "ctr --namespace k8s.io images tag --force";

pub fn rolls_back(lab: &Lab) {
    let _restored = Restored(lab);
    let (cluster, _) = create(lab, "1.33.4");
    cluster.kubectl(&["create", "secret", "generic", "kept"]);
    publish(&cluster, "1.34.3");
    let plane = machines(lab).remove(0);
    let holds = |condition: &str| plane.sh(&format!("if {condition}; then echo yes; fi")).contains("yes");

    for (name, tag, etcd_afterwards) in [("etcd", "3.6.5-0", "3.5.21"), ("kube-apiserver", "v1.34.3", "3.6.5")] {
        let image = format!("registry.k8s.io/{name}:{tag}");
        plane.sh(&format!("{TAG} {image} lab.local/good:1 && {TAG} lab.local/toolbox:1 {image}"));
        let mut running = cluster.start(&UPGRADE_TO);
        if name == "etcd" {
            until("the new etcd", UPGRADE, || holds(&format!("grep -qs {image} /etc/kubernetes/manifests/etcd.yaml")));
            // As if it had left data that the old version cannot read.
            plane.sh("head -c 65536 /dev/urandom >/var/lib/etcd/member/snap/db");
        }
        assert_eq!(wait(&mut running, UPGRADE).code(), Some(7), "{}", cluster.said());
        assert!(
            cluster.said().contains(&format!("the new {name} did not start, and this node was rolled back")),
            "{}",
            cluster.said()
        );
        assert!(cluster.kubectl(&["get", "--raw=/version"]).contains("v1.33.4") && holds("kubelet --version | grep -q 1.33.4"));
        assert!(holds(&format!("grep -q etcd:{etcd_afterwards} /etc/kubernetes/manifests/etcd.yaml")));
        cluster.kubectl(&["get", "secret", "kept"]);
        plane.sh(&format!("{TAG} lab.local/good:1 {image}"));
    }

    let running = cluster.start(&UPGRADE_TO);
    until("a node without its API server", UPGRADE, || holds("[ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ]"));
    lab.ask(&["kill", &plane.instance]);
    drop(running);
    lab.ask(&["boot", &plane.instance]);
    until("the API, without any help", UPGRADE, || cluster.try_kubectl(&["get", "secret", "kept"]).code == Some(0));
    assert_eq!(plane.sh("ls /etc/kubernetes/manifests").lines().count(), 4);
    done(&cluster, &UPGRADE_TO[..3], &["step static-pods"]);
    assert_runs(&cluster, "1.34.3");

    publish(&cluster, "1.34.0");
    assert!(cluster.ok(&["upgrade", "--to", "1.34.0"]).out.contains(": etcd snapshot"));
    // No node is left for kubeadm's test Job.
    cluster.kubectl(&["taint", "node", &machines(lab)[1].instance, "CriticalAddonsOnly:NoSchedule"]);
    done(&cluster, &["upgrade", "--to", "1.34.0"], &[]);
    assert_runs(&cluster, "1.34.0");
    cluster.kubectl(&["get", "secret", "kept"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}
