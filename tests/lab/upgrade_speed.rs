//! An upgrade fails no request. To compare its time, an equal cluster is then upgraded by kubeadm's documented procedure.

use crate::lab::defaults::list_differences;
use crate::lab::hosts::done;
use crate::lab::live::LONG;
use crate::lab::minors::{Restored, assert_runs, create, create_from, from_apt, provide, publish};
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::speed::measure;
use crate::support::cluster::{Cluster, HA, MINIMAL, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::machines;

/// This hop patches etcd first, which the documented procedure leaves out. Neither version has to be built from source.
pub const HOP: (&str, &str) = ("1.33.4", "1.34.3");

pub fn one_and_one<const COMPARES: bool>(lab: &Lab) {
    upgrade(lab, COMPARES, |lab| create(lab, HOP.0).0);
}

pub fn three_and_three<const COMPARES: bool>(lab: &Lab) {
    upgrade(lab, COMPARES, |lab| create_from(lab, HOP.0, |cluster| cluster.spec(HA)).0);
}

pub fn behind_a_load_balancer<const COMPARES: bool>(lab: &Lab) {
    upgrade(lab, COMPARES, create_balanced);
}

pub fn with_cilium<const COMPARES: bool>(lab: &Lab) {
    upgrade(lab, COMPARES, create_with_cilium);
}

pub fn create_balanced(lab: &Lab) -> Cluster<'_> {
    create_from(lab, HOP.0, |cluster| cluster.spec(HA).count("nodes", 1).balanced()).0
}

fn create_with_cilium(lab: &Lab) -> Cluster<'_> {
    provide(lab, HOP.0);
    let cluster = Cluster::real(lab, "minor", false);
    let mut edits = list_differences(lab, HOP.1, &["--without-ingress"]);
    edits.retain(|edit| ["registries", "releases.pod_network", "releases.helm"].iter().any(|key| edit.starts_with(key)));
    edits.extend([format!("kubernetes={}", HOP.0), "network.cni=cilium".into()]);
    let file = cluster.write("spec.toml", &from_apt(lab, &cluster.spec(MINIMAL)));
    let flags = Vec::from_iter(edits.iter().flat_map(|edit| ["--set", edit]));
    done(&cluster, &[&["create", "-f", &file], &flags[..]].concat(), &[]);
    cluster.ok(&["validate", "--wait", "5m"]);
    cluster.kubeconfig();
    cluster
}

/// Two pods that may run on a control-plane node too, so that the only worker can be drained. Returns the API's probe and the Service's.
///
/// They request CPU, because all nodes share the lab's cores: beside a busy API server, a BestEffort pod can wait a second for its turn.
pub fn start_workload(cluster: &Cluster<'_>) -> [Probe; 2] {
    let tolerations = "tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]\n      containers:";
    let text = include_str!("../../lab/workloads/steady.yaml")
        .replace("replicas: 4", "replicas: 2")
        .replace("containers:", tolerations)
        .replace("readinessProbe:", "resources: {requests: {cpu: 100m}}\n        readinessProbe:");
    cluster.kubectl(&["apply", "-f", &cluster.write("steady.yaml", &Spec(text))]);
    cluster.kubectl(&["rollout", "status", "deployment/steady", "--timeout=120s"]);
    let worker = machines(cluster.lab).pop().expect("a worker");
    let probes = [Probe::api(cluster), Probe::service(cluster, &worker, "steady")];
    until("answers to both probes", LONG, || probes.iter().all(|probe| probe.answered_between(0.0, now())));
    probes
}

fn upgrade(lab: &Lab, compares: bool, create: fn(&Lab) -> Cluster<'_>) {
    let (_, to) = HOP;
    let _restored = Restored(lab);
    let run = |is_by_hand: bool| {
        let cluster = create(lab);
        publish(&cluster, to);
        let [api, service] = start_workload(&cluster);
        let begun = now();
        let measured = measure(&api, || match is_by_hand {
            true => upgrade_by_hand(&cluster, to),
            false => println!("{}", done(&cluster, &["upgrade", "--to", to], &[]).err),
        });
        println!("    {}\n    {}", api.figures(begun, now()), service.figures(begun, now()));
        if !is_by_hand {
            assert_none_failed(&if machines(lab).len() > 2 { vec![&api, &service] } else { vec![&service] }, begun, now());
            assert_runs(&cluster, to);
        }
        drop((api, service));
        done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
        measured
    };
    let (time, away) = run(false);
    if !compares {
        return;
    }
    let (time_by_hand, away_by_hand) = run(true);
    println!("time: {time:.0} s, by hand {time_by_hand:.0} s, ratio {:.2}", time / time_by_hand);
    let ratio = if away_by_hand > 0.0 { format!(", ratio {:.2}", away / away_by_hand) } else { String::new() };
    println!("API away: {away:.0} s, by hand {away_by_hand:.0} s{ratio}");
}

/// "Upgrading kubeadm clusters", without a pause between its commands. One that meets a restarting API server is repeated.
fn upgrade_by_hand(cluster: &Cluster<'_>, to: &str) {
    let (minor, _) = to.rsplit_once('.').expect("a version");
    let kubectl = |words: &[&str]| until(words[0], LONG, || cluster.try_kubectl(words).code == Some(0));
    for (number, machine) in machines(cluster.lab).iter().enumerate() {
        let install = |packages: &str| machine.sh(&format!("apt-get install -y --allow-change-held-packages {packages}"));
        let kubeadm = |words: &str| {
            let command = format!("kubeadm upgrade {words} --ignore-preflight-errors=SystemVerification");
            machine.sh(&format!("for try in $(seq 30); do {command} && exit; sleep 1; done; false"))
        };
        let list = "/etc/apt/sources.list.d/kubernetes.list";
        machine.sh(&format!(
            "sed -i 's|/v1[.][0-9]*/|/v{minor}/|' {list} && apt-get update -o Dir::Etc::sourcelist={list} -o Dir::Etc::sourceparts=-"
        ));
        install(&format!("kubeadm='{to}-*'"));
        if number == 0 {
            kubeadm(&format!("plan v{to}"));
            kubeadm(&format!("apply v{to} --yes"));
        } else {
            kubeadm("node");
        }
        kubectl(&["drain", &machine.instance, "--ignore-daemonsets"]);
        install(&format!("kubelet='{to}-*' kubectl='{to}-*'"));
        machine.sh("systemctl daemon-reload && systemctl restart kubelet");
        kubectl(&["uncordon", &machine.instance]);
    }
    kubectl(&["wait", "nodes", "--all", &format!("--for=jsonpath={{.status.nodeInfo.kubeletVersion}}=v{to}")]);
    kubectl(&["wait", "nodes", "--all", "--for=condition=Ready"]);
}
