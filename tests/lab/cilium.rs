//! Cilium's agent, operator and chart on two hosts.

use std::time::Duration;

use crate::lab::hosts::{applied, done, two_hosts};
use crate::lab::kubernetes::{deploy, get, pods};
use crate::lab::rack::{assert_as_before, inventory, rack};
use crate::support::cluster::{Cluster, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::Machine;

pub const POLICY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/lab/workloads/policy.yaml");
const LIMIT: Duration = Duration::from_secs(120);

/// The agent writes these. All nodes share the kernel of the machine that runs the lab.
pub fn kernel_settings() -> [String; 2] {
    ["unprivileged_bpf_disabled", "timer_migration"]
        .map(|name| std::fs::read_to_string(format!("/proc/sys/kernel/{name}")).unwrap_or_default())
}

/// What Cilium changes beyond [`inventory`].
pub fn datapath(host: &Machine) -> String {
    host.sh("ip rule; ip route show table all; find /sys/fs/bpf; ipset list -n; sysctl net.ipv4.conf.all.rp_filter")
}

pub fn build_bundle(lab: &Lab) -> std::path::PathBuf {
    let version = lab.kubernetes();
    let made = lab.command(&["bundle", "--kubernetes", &version, "--cilium"]).status().expect("the lab");
    assert!(made.success(), "there is no bundle with Cilium");
    lab.folder.join(format!("bundle-cilium-{version}"))
}

pub fn on_hosts(lab: &Lab) {
    let bundle = build_bundle(lab);
    let mut cluster = Cluster::real(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    hosts[1].sh("sysctl -qw net.ipv4.conf.all.rp_filter=2; ip rule add pref 500 from 192.0.2.7 lookup 7");
    let (settings, before) = (kernel_settings(), hosts.each_ref().map(|host| (inventory(host), datapath(host))));
    let spec = two_hosts(&cluster).set("[network]", "cni", "\"cilium\"").bundle(&bundle);
    applied(&cluster, "create", &spec, &[]).says(&["2 of 2 nodes joined"]);
    let carries_packets = || cluster.ok(&["validate", "--wait", "5m", "--network"]).says(&["Pods reach each other"]);
    carries_packets();
    assert_eq!(kernel_settings(), settings);

    cluster.kubeconfig();
    deploy(&cluster);
    enforces_policies(&cluster);
    until("the hostPort", LIMIT, || hosts[0].sh("curl -sm 2 http://192.168.1.12:8081/ || true").starts_with("host-port"));

    let boot = hosts[0].first_process();
    hosts[0].sh("touch /run/reboot-required");
    done(&cluster, &["rolling-update"], &[]).says(&["1 host refreshed"]);
    assert_ne!(hosts[0].first_process(), boot);
    carries_packets();

    takes_the_pinned_release(&cluster, &hosts);
    applied(&cluster, "update", &Spec(format!("{}[cilium]\nvalues.bpf.policyMapMax = 20000\n", spec.0)), &[]);
    let policies = [
        "-n",
        "kube-system",
        "exec",
        "ds/cilium",
        "-c",
        "cilium-agent",
        "--",
        "cat",
        "/tmp/cilium/config-map/bpf-policy-map-max",
    ];
    assert_eq!(cluster.kubectl(&policies), "20000");
    carries_packets();

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released"]);
    for (host, (files, routing)) in hosts.iter().zip(&before) {
        assert_eq!(&datapath(host), routing, "{}", host.slot);
        assert_as_before(host, files);
    }
    assert_eq!(kernel_settings(), settings);
}

fn enforces_policies(cluster: &Cluster<'_>) {
    let (web, shop) = (pods(cluster, "web"), pods(cluster, "shop"));
    let target = web.iter().find(|pod| pod.node != shop[0].node).expect("a pod on the other node");
    let other = web.iter().find(|pod| pod.name != target.name).expect("two pods");
    let reaches = |from: &str| get(cluster, from, &format!("http://{}:8080/", target.address)).is_some();
    assert!(reaches(&other.name) && reaches(&shop[0].name));
    cluster.kubectl(&["apply", "-f", POLICY]);
    until("the NetworkPolicy", LIMIT, || !reaches(&other.name));
    assert!(reaches(&shop[0].name));
}

/// The same image under an older tag plays an older release.
fn takes_the_pinned_release(cluster: &Cluster<'_>, hosts: &[Machine]) {
    let agents = |words: &[&str]| cluster.kubectl(&[&["-n", "kube-system"], words].concat());
    let image = || agents(&["get", "ds/cilium", "-o", "jsonpath={.spec.template.spec.containers[0].image}"]);
    let (pinned, old) = (image(), "quay.io/cilium/cilium:v1.20.0");
    hosts.iter().for_each(|host| drop(host.sh(&format!("ctr -n k8s.io images tag {pinned} {old}"))));
    agents(&["set", "image", "ds/cilium", &format!("cilium-agent={old}")]);
    agents(&["rollout", "status", "ds/cilium", "--timeout=300s"]);
    cluster.ok(&["update"]).says(&["cilium", "1.20.0", "--new-network"]);
    done(cluster, &["update", "--new-network"], &[]);
    assert_eq!(image(), pinned);
}
