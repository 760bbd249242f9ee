//! Clusters whose pods and Services have both families.

use std::path::Path;
use std::time::Duration;

use crate::conformance::suite;
use crate::lab::cilium::build_bundle;
use crate::lab::dual_stack_access::find_ipv6_address;
use crate::lab::hosts::{applied, done, two_hosts};
use crate::lab::rack::{assert_as_before, inventory, rack};
use crate::lab::scaling::example;
use crate::support::cluster::Cluster;
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machine, machines};

pub fn with_flannel(lab: &Lab) {
    run_life_cycle(lab, "flannel", &lab.folder.join("bundle"));
}

pub fn with_cilium(lab: &Lab) {
    run_life_cycle(lab, "cilium", &build_bundle(lab));
}

/// A counted instance and one of an Auto Scaling group. They cannot download a pod network here.
pub fn on_instances(lab: &Lab) {
    let cluster = Cluster::real(lab, "elastic", false);
    applied(&cluster, "create", &example(&cluster).set("[network]", "cni", "'none'\nipv6 = {}"), &[]);
    cluster.kubeconfig();
    let all = machines(lab);
    assert_eq!(all.len(), 2);
    for machine @ Machine { instance, private, .. } in &all {
        let ipv6 = find_ipv6_address(lab, machine);
        let addresses = cluster.kubectl(&["get", "node", instance, "-o", "jsonpath={.status.addresses[*].address}"]);
        assert_eq!(addresses, format!("{private} {ipv6} {instance}"));
        assert_eq!(cluster.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{instance}/proxy/healthz")]), "ok");
    }
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
    crate::lab::pod_roles::remove_buckets(lab);
}

fn run_life_cycle(lab: &Lab, cni: &str, bundle: &Path) {
    let mut cluster = Cluster::real(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    let [plane, worker] = &hosts;
    let links = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/dual_stack.sh")).expect("the script");
    plane.sh(&format!("set -- 11 12\n{links}"));
    worker.sh(&format!("set -- 12 11\n{links}"));
    plane.sh("ip address add fd00:9::11/64 dev lan0 nodad");
    let spec = two_hosts(&cluster).set("[network]", "cni", &format!("'{cni}'\ninterface = 'lan0'\nipv6 = {{}}")).bundle(bundle);
    let refused = cluster.run(&["create", "-f", &cluster.write("spec.toml", &spec), "--yes"]);
    refused.expect(5).says(&["host nodes.nuc: lan0 has no IPv6 address"]);

    worker.sh("ip address add fd00:9::12/64 dev lan0 nodad");
    let before = hosts.each_ref().map(|host| (inventory(host), show_ipv6(host)));
    applied(&cluster, "create", &spec, &[]).says(&["2 of 2 nodes joined"]);
    cluster.kubeconfig();
    assert_carries_both(&cluster, "fd00:9::12");
    assert!(worker.sh("ip -6 route show default").contains("proto ra"));

    let tests = suite::kubeadm(&cluster, "pi-1");
    println!("kubeadm: {} passed, skipped {:?}", tests.passed, tests.skipped);
    assert!(tests.failed.is_empty(), "{:?}", tests.failed);
    assert!(tests.skipped.iter().all(|name| !name.contains("dual-stack") || name.contains("single-stack")));

    cluster.ok(&["etcd", "snapshot"]);
    worker.sh("ip address delete fd00:9::12/64 dev lan0; ip address add fd00:9::13/64 dev lan0 nodad");
    done(&cluster, &["rolling-update"], &[]).says(&["1 host refreshed"]);
    assert_carries_both(&cluster, "fd00:9::13");
    // The snapshot has the former address. The pod network makes no difference to that.
    if cni == "flannel" {
        done(&cluster, &["etcd", "restore", "latest"], &[]);
        assert!(cluster.kubectl(&["get", "node", "nuc", "--show-labels"]).contains("ipv6=fd000009000000000000000000000013"));
    }

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released"]);
    for (host, (files, ipv6)) in hosts.iter().zip(&before) {
        assert_eq!(&show_ipv6(host), ipv6, "{}", host.slot);
        assert_as_before(host, files);
    }
}

fn assert_carries_both(cluster: &Cluster<'_>, worker_address: &str) {
    cluster.ok(&["validate", "--wait", "5m", "--network"]).says(&["Pods reach each other", "24 paths"]);
    let addresses = cluster.kubectl(&["get", "node", "nuc", "-o", "jsonpath={.status.addresses[*].address}"]);
    assert_eq!(addresses, format!("10.9.0.12 {worker_address} nuc"));
    assert_eq!(cluster.kubectl(&["get", "--raw", "/api/v1/nodes/nuc/proxy/healthz"]), "ok");
    let names = "openssl x509 -noout -ext subjectAltName -in /var/lib/kubelet/pki/kubelet-server-current.pem";
    let (worker, wanted) = (machine(cluster.lab, "nuc"), worker_address.to_uppercase().replace("::", ":0:0:0:0:0:"));
    until("the address in the kubelet's certificate", Duration::from_secs(180), || worker.sh(names).contains(&wanted));
}

fn show_ipv6(host: &Machine) -> String {
    host.sh(
        "ip -6 rule; ip -6 route | sed 's/ expires [^ ]*//' | sort; cd /proc/sys/net/ipv6/conf; grep . */forwarding */accept_ra",
    )
}
