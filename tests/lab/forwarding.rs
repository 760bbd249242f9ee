//! An upgrade behind a load balancer is interrupted while a control-plane node forwards its clients.

use crate::lab::hosts::done;
use crate::lab::minors::{Restored, assert_runs, publish};
use crate::lab::probe::{assert_none_failed, now};
use crate::lab::upgrade::UPGRADE;
use crate::lab::upgrade_speed::{HOP, create_balanced, start_workload};
use crate::support::cluster::Cluster;
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machines};

fn list_port_rules(plane: &Machine) -> String {
    plane.sh("iptables-save | grep -E '^-A (INPUT|FORWARD|PREROUTING|POSTROUTING) .*port 6443' || true")
}

/// Kills the command while this step has stopped a node's API server, and returns the node.
fn kill_during<'a>(cluster: &Cluster<'_>, planes: &'a [Machine], step: &str) -> &'a Machine {
    let script =
        format!("[ -e /etc/kubernetes/manifests/kube-apiserver.yaml ] || grep -x {step} /var/lib/kubewright/running || true");
    let (mut running, mut found) = (cluster.start(&["upgrade", "--to", HOP.1, "--yes"]), None);
    until(step, UPGRADE, || {
        assert!(running.try_wait().unwrap().is_none(), "{}", cluster.said());
        found = planes.iter().find(|plane| !plane.sh(&script).is_empty());
        found.is_some()
    });
    running.kill().unwrap();
    running.wait().unwrap();
    found.unwrap()
}

pub fn ends(lab: &Lab) {
    let _restored = Restored(lab);
    let cluster = create_balanced(lab);
    publish(&cluster, HOP.1);
    let planes = &machines(lab)[..3];
    // As Docker and ufw leave it.
    planes.iter().for_each(|plane| drop(plane.sh("iptables -P FORWARD DROP")));
    let [api, service] = start_workload(&cluster);
    let begun = now();

    let plane = kill_during(&cluster, planes, "etcd-patch");
    plane.sh("systemctl kill --signal=KILL 'kubewright-etcd-patch*'");
    assert!(list_port_rules(plane).contains("-j DNAT"));
    plane.sh("systemctl is-active kubewright-forward.timer && systemctl is-active kubewright-door.timer");

    let plane = kill_during(&cluster, planes, "static-pods");
    let cut = now();
    assert_eq!(planes.iter().filter(|plane| !list_port_rules(plane).is_empty()).count(), 1);
    lab.ask(&["kill", &plane.instance]);
    assert_none_failed(&[&api], begun, cut);
    lab.ask(&["boot", &plane.instance]);
    done(&cluster, &["upgrade", "--to", HOP.1], &[]);

    assert_none_failed(&[&service], begun, now());
    assert_eq!(String::from_iter(machines(lab).iter().map(list_port_rules)), "");
    drop((api, service));
    assert_runs(&cluster, HOP.1);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}
