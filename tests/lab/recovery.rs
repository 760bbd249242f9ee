//! The whole control plane is terminated under a client that writes, and comes back from etcd's volumes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::lab::account::account;
use crate::lab::hosts::{applied, done};
use crate::lab::kubernetes::deploy_steady;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::scaling::aws;
use crate::support::cluster::{Cluster, Done, HA, MINIMAL, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::{machine, machines};

/// More than the client can write in its time.
const WRITES: usize = 9000;

pub fn with_volume(spec: &Spec) -> Spec {
    Spec(format!("{}\n[etcd.volume]\nsize_gib = 8\n", spec.0))
}

pub fn terminate(lab: &Lab, group: &str, count: usize) {
    let lost = Vec::from_iter(machines(lab).into_iter().filter(|machine| machine.slot.starts_with(group)).take(count));
    let ids = Vec::from_iter(lost.iter().map(|machine| machine.instance.as_str()));
    aws(lab, &[&["ec2", "terminate-instances", "--instance-ids"], &ids[..]].concat());
}

/// Returns the acknowledged writes, and the time of the loss.
fn terminate_under_writes(cluster: &Cluster<'_>, planes: usize) -> (String, Instant) {
    let secret =
        |number| format!("{{\"apiVersion\": \"v1\", \"kind\": \"Secret\", \"metadata\": {{\"name\": \"w{number}\"}}}}\n");
    let file = cluster.write("writes.json", &Spec((0..WRITES).map(secret).collect()));
    let (kubectl, config) = (format!("{}/operator/kubectl", cluster.bundle().display()), cluster.kubeconfig());
    let words = ["timeout", "20", &kubectl, "--kubeconfig", &config, "create", "--validate=false", "-o", "name", "-f", &file];
    std::thread::scope(|scope| {
        let client = scope.spawn(|| Done::of(cluster.lab.exec(&words)).out);
        until("writes", Duration::from_secs(20), || cluster.try_kubectl(&["get", "secret", "w200"]).code == Some(0));
        terminate(cluster.lab, "control-plane", planes);
        assert!(!client.is_finished(), "the client has stopped before the loss");
        let lost = Instant::now();
        (client.join().expect("a client"), lost)
    })
}

fn recover(cluster: &Cluster<'_>, spec: &Spec, planes: usize, command: &[&str], kills: &[&str]) {
    let (lab, before) = (cluster.lab, account(cluster.lab));
    applied(cluster, "create", &with_volume(spec), &[]);
    cluster.assert_ready(planes + 1);
    deploy_steady(cluster);
    let worker = machine(lab, "nodes-us-east-1a-1");
    let list_containers = || worker.sh("crictl ps --all --quiet --name steady | sort");
    let containers = list_containers();
    assert_eq!(containers.lines().count(), 4);
    let (service, begun) = (Probe::service(cluster, &worker, "steady"), now());

    let (acknowledged, lost) = terminate_under_writes(cluster, planes);
    cluster.ok(command).says(&["etcd is restored from its most recent volume"]);
    println!("{}", done(cluster, command, kills).err);
    cluster.ok(&["export", "kubeconfig", "--kubeconfig", &cluster.kubeconfig()]);
    cluster.assert_ready(planes + 1);
    println!("valid {} s after the loss; {} writes were acknowledged", lost.elapsed().as_secs(), acknowledged.lines().count());

    let found = cluster.kubectl(&["get", "secrets", "-o", "name"]);
    assert!((200..WRITES).contains(&acknowledged.lines().count()));
    assert_eq!(&BTreeSet::from_iter(acknowledged.lines()) - &BTreeSet::from_iter(found.lines()), BTreeSet::new());
    assert_eq!(list_containers(), containers);
    let configuration = cluster.kubectl(&["-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml"]);
    assert!(!configuration.contains("disabled: true"), "kubeadm would no longer upgrade an add-on: {configuration}");
    assert_none_failed(&[&service], begun, now());
    // The kubelet and the controllers follow the new etcd.
    cluster.kubectl(&["scale", "deployment/steady", "--replicas=5"]);
    cluster.kubectl(&["rollout", "status", "deployment/steady", "--timeout=120s"]);
    cluster.ok(&["validate", "--network", "--wait", "2m"]).says(&["Pods reach each other"]);
    cluster.assert_no_op();
    done(cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
    account(lab).assert_same_as(&before);
}

pub fn one_node(lab: &Lab) {
    let cluster = Cluster::real(lab, "lost", true);
    recover(&cluster, &cluster.spec(&MINIMAL.replace("dns_zone =", "#")), 1, &["update"], &[]);
}

pub fn three_nodes(lab: &Lab) {
    let cluster = Cluster::real(lab, "lost", true);
    let kills = ["to replay the log", "step init"];
    recover(&cluster, &cluster.spec(HA).count("nodes", 1), 3, &["etcd", "restore", "latest"], &kills);
}

pub fn grows_a_full_volume(lab: &Lab) {
    let cluster = Cluster::real(lab, "full", true);
    applied(&cluster, "create", &with_volume(&cluster.spec(MINIMAL)), &[]);
    cluster.assert_ready(2);
    cluster.kubectl(&["create", "secret", "generic", "kept"]);
    // etcd has reserved its next log, so it only meets the full volume when it starts.
    machine(lab, "control-plane-us-east-1a-1")
        .sh("systemctl stop kubelet; crictl stop $(crictl ps -q --name '^etcd$'); cd /var/lib/etcd
        rm -f member/wal/*.tmp; fallocate -l 9G filler || cat /dev/zero >>filler || systemctl start kubelet");
    cluster.run(&["validate"]).expect(1).says(&["etcd's volume has no space left", "etcd.volume.size_gib=16"]);
    done(&cluster, &["update", "--set", "etcd.volume.size_gib=16"], &[]);
    cluster.assert_ready(2);
    cluster.kubectl(&["get", "secret", "kept"]);
    cluster.assert_no_op();
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}

/// The untouched copy mostly lacks the last write. That depends on timing, so it is only printed.
pub fn replays_the_log(lab: &Lab) {
    let found = lab.ask(&["components", "--kubernetes", &lab.kubernetes(), "--only", "etcd"]);
    let binaries = found.split_whitespace().find_map(|word| word.strip_suffix("/etcd")).expect("a path");
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/templates/etcd_wal.py");
    let counted = Done::of(lab.exec(&["bash", "-c", include_str!("etcd-log.sh"), "etcd-log.sh", binaries, program])).expect(0);
    println!("{}", counted.out);
    counted.says(&["committed 10", "torn 9"]);
}
