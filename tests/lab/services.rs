//! Cilium in place of kube-proxy, and the settings of CoreDNS.

use std::time::Duration;

use crate::lab::cilium::{POLICY, build_bundle, datapath, kernel_settings};
use crate::lab::hosts::{applied, done};
use crate::lab::kubernetes::{deploy, get, pods};
use crate::lab::rack::{assert_as_before, inventory, rack};
use crate::support::cluster::{Cluster, MINIMAL, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::machine;

const NAME_SERVER: &str = include_str!("../../lab/workloads/name_server.py");
const LIMIT: Duration = Duration::from_secs(120);

fn remove_kube_proxy(cluster: &Cluster<'_>, example: &str) -> Spec {
    let spec = cluster.spec(example).set("[network]", "cni", "\"cilium\"\nkube_proxy = false");
    Spec(spec.0.replace("[kube_proxy]\n", "#")).bundle(&build_bundle(cluster.lab))
}

fn add_dns(spec: &Spec, table: &str) -> Spec {
    Spec(format!("{}[dns]\n{table}\n", spec.0))
}

fn assert_services_work(cluster: &Cluster<'_>) {
    cluster.ok(&["validate", "--wait", "5m", "--network"]);
    cluster.kubeconfig();
    assert!(!cluster.kubectl(&["-n", "kube-system", "get", "daemonsets,configmaps"]).contains("kube-proxy"));
}

/// Replicas and memory limit.
fn read_coredns(cluster: &Cluster<'_>) -> String {
    let fields = "jsonpath={.spec.replicas} {.spec.template.spec.containers[0].resources.limits.memory}";
    cluster.kubectl(&["-n", "kube-system", "get", "deployment/coredns", "-o", fields])
}

pub fn roll_without_a_zone(lab: &Lab) {
    let (cluster, settings) = (Cluster::real(lab, "ebpf", false), kernel_settings());
    let spec = remove_kube_proxy(&cluster, &MINIMAL.replace("dns_zone =", "#"));
    applied(&cluster, "create", &add_dns(&spec, "replicas = 1\nnodes_per_replica = 1\nresources.limits.memory = '300Mi'"), &[]);
    assert_services_work(&cluster);
    machine(lab, "control-plane-us-east-1a-1").sh("systemctl start kubewright-dns.service");
    assert_eq!(read_coredns(&cluster), "2 300Mi");

    let worker = machine(lab, "nodes-us-east-1a-1");
    let find_agent = || worker.sh("pidof cilium-agent");
    let agent = find_agent();
    done(&cluster, &["rolling-update", "--all", "--instance-group", "control-plane"], &[]);
    // The probes' Services are new, so each agent has to learn them from the new API server.
    assert_services_work(&cluster);
    assert_eq!(find_agent(), agent);
    assert_eq!(kernel_settings(), settings);
}

pub fn live_on_a_host(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "solo", false);
    let [host] = rack(&mut cluster, ["solo"]);
    host.sh(&format!(
        "cat >/run/names.py <<'END'\n{NAME_SERVER}END\nsystemd-run --unit=names python3 /run/names.py 192.168.1.11"
    ));
    let (files, routing) = (inventory(&host), datapath(&host));
    let spec =
        remove_kube_proxy(&cluster, &include_str!("../../clusters/one-machine.toml").replace("192.168.1.10", "192.168.1.11"));
    applied(&cluster, "create", &spec, &[]);
    assert_services_work(&cluster);
    deploy(&cluster);
    cluster.kubectl(&["apply", "-f", POLICY]);
    // Cilium translates the sockets of the host's cgroup, which `sh` does not enter. So a pod asks.
    let pod = pods(&cluster, "web").remove(0).name;
    until("the hostPort", LIMIT, || get(&cluster, &pod, "http://192.168.1.11:8081/").is_some());
    cluster.ok(&["etcd", "snapshot"]);

    let resolves = |name: &str| cluster.try_kubectl(&["exec", &pod, "--", "toolbox", "lookup", name]).out.contains("192.0.2.77");
    let table = "replicas = 3\nresources.limits.memory = '300Mi'\nforward.'corp.test' = ['192.168.1.11:5353']";
    applied(&cluster, "update", &add_dns(&spec, table), &[]);
    until("the forwarded zone", LIMIT, || resolves("a.corp.test."));
    assert!(!resolves("a.other.test."));
    done(&cluster, &["etcd", "restore", "latest"], &[]);
    assert_eq!(read_coredns(&cluster), "3 300Mi");
    applied(&cluster, "update", &add_dns(&spec, "forward.'.' = ['192.168.1.11:5353']"), &[]);
    until("the upstream server", LIMIT, || resolves("b.other.test."));
    assert_eq!(read_coredns(&cluster), "2 170Mi");

    cluster.kubectl(&["delete", "daemonset/web", "deployment/shop"]);
    cluster.kubectl(&["delete", "-f", POLICY]);
    done(&cluster, &["certs", "rotate", "ca"], &[]);
    done(&cluster, &["certs", "rotate", "ca", "--finish"], &[]);
    assert_services_work(&cluster);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
    assert_eq!(datapath(&host), routing);
    assert_as_before(&host, &files);
}
