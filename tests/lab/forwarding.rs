//! Faults meet a control-plane node that forwards its clients.

use crate::lab::hosts::done;
use crate::lab::minors::{Restored, assert_runs, publish};
use crate::lab::probe::{assert_none_failed, now};
use crate::lab::rack::rack;
use crate::lab::upgrade::{LIMIT, UPGRADE};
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
    plane.sh("systemctl is-active kubewright-forward.timer && systemctl is-active kubewright-api-port.timer");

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

/// The faults come before or during the upgrade of the first control-plane node.
pub fn meets_firewalls_and_a_dead_peer(lab: &Lab) {
    let _restored = Restored(lab);
    let cluster = create_balanced(lab);
    publish(&cluster, HOP.1);
    let (planes, upgrade) = (&machines(lab)[..3], ["upgrade", "--to", HOP.1, "--yes"]);
    let withdraws = || cluster.ok(&["upgrade", "--to", HOP.1, "-o", "json"]).out.contains("\"withdraw\"");
    planes[0].sh("nft 'add table inet own; add chain inet own forward { type filter hook forward priority 0; policy drop; }'");
    assert!(withdraws());
    planes[0]
        .sh("nft 'add rule inet own forward ct status dnat accept; add rule inet own forward ip saddr 10.244.0.0/16 accept'");
    assert!(!withdraws());

    let plane = kill_during(&cluster, planes, "etcd-patch");
    plane.sh("eval \"$(grep PREROUTING /run/kubewright-forward)\"");
    until("the rule that a reload has removed", LIMIT, || list_port_rules(plane).contains("-j DNAT"));

    let (mut running, mut chosen) = (cluster.start(&upgrade), None);
    until("a node's upgrade", UPGRADE, || {
        assert!(running.try_wait().unwrap().is_none(), "{}", cluster.said());
        chosen = planes.iter().position(|plane| cluster.said().contains(&format!("{} step static-pods", plane.slot)));
        chosen.is_some()
    });
    let (plane, peer) = (&planes[chosen.unwrap()], &planes[(chosen.unwrap() + 1) % 3]);
    let etcd = plane.sh("pgrep -x etcd");
    lab.ask(&["kill", &peer.instance]);
    assert!(!running.wait().unwrap().success());
    assert!(cluster.said().contains("etcd would lose its quorum"), "{}", cluster.said());
    assert_eq!(plane.sh("pgrep -x etcd"), etcd);

    lab.ask(&["boot", &peer.instance]);
    until("Ready nodes", LIMIT, || cluster.try_kubectl(&["wait", "nodes", "--all", "--for=condition=Ready"]).code == Some(0));
    // A Node is Ready before its API server is. Only the peer may block the upgrade meanwhile.
    until("an upgrade that is not blocked", LIMIT, || {
        let ran = cluster.run_within(&upgrade, UPGRADE);
        assert!(ran.code == Some(0) || ran.err.starts_with("Blocked") && ran.err.contains(&peer.slot), "{}", ran.err);
        ran.code == Some(0)
    });
    assert_eq!(String::from_iter(machines(lab).iter().map(list_port_rules)), "");
    assert_runs(&cluster, HOP.1);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}

/// The dry run reads no rule of iptables-legacy.
pub fn meets_a_hidden_firewall(lab: &Lab) {
    let _restored = Restored(lab);
    let cluster = create_balanced(lab);
    publish(&cluster, HOP.1);
    let planes = &machines(lab)[..3];
    planes[0].sh("iptables-legacy -A FORWARD -s 10.20.0.0/16 -d 10.20.0.0/16 -j DROP");
    let [api, service] = start_workload(&cluster);
    let begun = now();

    let output = done(&cluster, &["upgrade", "--to", HOP.1], &[]).err;
    println!("{output}");
    let is_withdrawn = |plane: &Machine| output.contains(&format!("stop using the address of {}", plane.slot));
    assert_eq!(Vec::from_iter(planes.iter().map(is_withdrawn)), [true, false, false]);
    assert_none_failed(&[&api, &service], begun, now());
    drop((api, service));
    assert_eq!(String::from_iter(planes.iter().map(list_port_rules)), "");
    planes[0].sh("test ! -e /var/lib/kubewright/upgrade");

    // As a boot leaves a node whose firewall was saved during its restart.
    planes[1].sh("iptables -I INPUT ! -i lo -p tcp --syn --dport 6443 -m comment --comment kubewright-api-port -j DROP");
    planes[1].sh("rm -f /run/kubewright-port-checked");
    until("the timer to remove the rule", LIMIT, || list_port_rules(&planes[1]).is_empty());
    assert_runs(&cluster, HOP.1);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}

/// Needs no Kubernetes: the node, its client and its peer are network namespaces of one host.
pub fn meets_real_firewalls(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "home", false);
    let [host] = rack(&mut cluster, ["pi-1"]);
    let count_packets = include_str!("../../templates/lib/count-packets.sh.j2");
    let source = [
        include_str!("../../templates/lib/wait.sh.j2"),
        include_str!("../../templates/lib/api-port.sh.j2"),
        include_str!("../../templates/lib/require-forwarding.sh.j2").split("{% else %}").next().unwrap(),
        include_str!("forwarding.sh"),
    ];
    // Without its other tags, the template is that of a cluster that forwards.
    let source = source.concat().replace("{% include \"lib/count-packets.sh.j2\" %}\n", count_packets);
    let script = String::from_iter(source.split_inclusive('\n').filter(|line| !line.starts_with("{%")));
    std::fs::write(host.file("/tmp/script"), script).unwrap();
    let chain = |rules: &str| {
        format!("nft \"table inet own {{ chain harmless {{ return; }}; chain own {{ type filter hook {rules}; }}; }}\"")
    };
    let (passes, drops) = ("0\nforwarded\n", "76\nrefused\nwarned\n");
    for (firewall, outcome) in [
        (chain("forward priority 0; ip saddr 203.0.113.7 drop; jump harmless; ct state vmap { invalid : drop }"), passes),
        (chain("forward priority 0; policy drop; ct state established accept; tcp dport 6443 accept"), passes),
        (chain("forward priority 0; policy drop"), drops),
        (chain("forward priority 9; tcp sport 6443 drop"), drops),
        (chain("postrouting priority 0; ct status dnat drop"), drops),
        (chain("prerouting priority 0; ct direction reply drop"), drops),
        ("iptables -P FORWARD DROP".into(), passes),
        ("iptables-legacy -P FORWARD DROP".into(), drops),
        ("echo 0 >/proc/sys/net/ipv4/ip_forward".into(), drops),
    ] {
        let command = format!("FACTOR=1 DIR=/run firewall='{firewall}' unshare --net --mount sh /tmp/script");
        assert_eq!(host.sh(&command), outcome, "{firewall}");
    }
}
