//! containerd and runc from their releases, on hosts that have a containerd of their own or none.

use std::process::Stdio;

use kubewright::cluster::pins::CONTAINERD;

use crate::lab::debian::make_debian_13;
use crate::lab::hosts::{applied, done, restores, two_hosts};
use crate::lab::live::LONG;
use crate::lab::minors::{apply_flannel, from_apt};
use crate::lab::rack::{assert_as_before, inventory, rack, rack_with};
use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::Machine;

const PINNED: &str = CONTAINERD.newest().version;

/// Every Node reports a containerd whose version begins so.
pub fn assert_runtimes(cluster: &Cluster<'_>, version: &str) {
    let reported = cluster.kubectl(&["get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.containerRuntimeVersion}"]);
    assert!(reported.split(' ').all(|one| one.starts_with(&format!("containerd://{version}"))), "{reported}");
}

fn with_upstream(spec: &Spec) -> Spec {
    Spec(spec.0.replace("[[instance_group]]\n", "[[instance_group]]\nruntime = 'containerd-upstream'\n"))
}

/// The spec, which ends in `[packages]`, with the lab's mirror of both releases.
fn with_mirror(lab: &Lab, spec: &Spec) -> Spec {
    let keys = Done::of(lab.command(&["containerd"]).stderr(Stdio::inherit()).output().expect("the lab")).expect(0).out;
    let (mirror, releases) = keys.split_once('\n').expect("three lines");
    let url = mirror.split_once('=').expect("a key").1;
    Spec(format!("{}containerd_mirror = '{url}'\n[releases]\n{}", spec.0, releases.replace("releases.", "")))
}

fn assert_serves(host: &Machine, version: &str) {
    let server = host.sh("ctr version | sed -n '/^Server/,$p'; systemctl is-enabled containerd");
    assert!(server.contains(version), "{}: {server}", host.slot);
}

/// With stand-ins for Kubernetes. One host has a containerd where the release goes, and the other has none.
pub fn with_stand_ins(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    let [own, bare] = &hosts;
    own.sh("cp /usr/bin/containerd /usr/local/bin/ && ctr namespaces create moby");
    bare.sh("systemctl disable --now containerd && dpkg --purge containerd && ! command -v ctr");
    // The stand-in kubelet is called like its machine.
    hosts.iter().for_each(|host| drop(host.sh(&format!("hostname {}", host.slot))));
    let before = hosts.each_ref().map(inventory);
    applied(&cluster, "create", &with_upstream(&two_hosts(&cluster)), &[]).says(&["2 of 2 nodes joined"]);
    hosts.iter().for_each(|host| assert_serves(host, PINNED));
    // NVIDIA's operator writes a drop-in of the version that `containerd config dump` prints.
    own.sh("cd /etc/containerd && mkdir conf.d && containerd config dump | grep ^version >conf.d/99-nvidia.toml");
    assert!(!own.sh("ctr deprecations list").contains("bin_dir"));
    own.sh("systemctl restart containerd && rm -r /etc/containerd/conf.d");
    cluster.ok(&["update", "--detailed-exitcode"]);
    let back = cluster.run(&["update", "-f", &cluster.write("own.toml", &two_hosts(&cluster))]).expect(5);
    back.says(&["nuc: containerd is missing"]);
    assert!(!back.err.contains("pi-1: containerd"), "{back:?}");

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released, 0 remain"]);
    assert_serves(own, "1.6.");
    own.sh("cmp /usr/bin/containerd /usr/local/bin/containerd && ctr namespaces ls -q | grep -x moby");
    bare.sh("! systemctl is-active containerd");
    hosts.iter().zip(&before).for_each(|(host, before)| assert_as_before(host, before));
}

/// A pod with a hostPort on every node, which a drain leaves there.
fn assert_host_ports_answer(cluster: &Cluster<'_>, hosts: &[Machine]) {
    cluster.ok(&["validate", "--wait", "5m", "--network"]);
    cluster.ok(&["update", "--detailed-exitcode"]);
    for host in hosts {
        let url = format!("http://{}:8081/", host.private);
        until("the hostPort", LONG, || host.sh(&format!("curl -s -m 2 {url} || true")).contains("ports-"));
        assert_eq!(host.sh("iptables-save -t nat | grep -c 'dport 8081 -j DNAT'").trim(), "1", "{}", host.slot);
        let shims = host.sh("for pid in $(pgrep -f '^[^ ]*containerd-shim'); do readlink /proc/$pid/exe; done | sort -u");
        assert!(shims.lines().count() == 1 && !shims.contains("deleted"), "{}: {shims}", host.slot);
    }
}

/// The control-plane node is Debian 12 with containerd 1.6, and the worker Debian 13 with 1.7.
pub fn moves_and_returns(lab: &Lab) {
    make_debian_13(lab);
    let mut cluster = Cluster::real(lab, "home", false);
    let find =
        "aws ec2 describe-images --owners 136693071363 --filters Name=name,Values=debian-13-amd64-* --query Images[0].ImageId";
    let image = lab.exec(&Vec::from_iter(find.split(' ').chain(["--output=text"])));
    let hosts = rack_with(&format!("IMAGE_nuc={}", Done::of(image).expect(0).out.trim()), &mut cluster, ["pi-1", "nuc"]);
    let assert_own = || hosts.iter().zip(["1.6.", "1.7."]).for_each(|(host, version)| assert_serves(host, version));
    assert_own();
    let own = with_mirror(lab, &from_apt(lab, &two_hosts(&cluster)));
    applied(&cluster, "create", &own, &[]);
    apply_flannel(&cluster);
    cluster.kubectl(&["apply", "-f", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/host-port.yaml")]);
    assert_host_ports_answer(&cluster, &hosts);

    // A download that is not the release costs no container.
    let upstream = with_upstream(&own);
    let containers = hosts[0].sh("crictl ps -q --name kube-apiserver");
    let sum = upstream.0.split("sha256_amd64='").nth(1).and_then(|rest| rest.get(..64)).expect("a checksum");
    applied(&cluster, "update", &Spec(upstream.0.replace(sum, &"1".repeat(64))), &[])
        .says(&["containerd -> containerd-upstream"]);
    let refused = cluster.run_within(&["rolling-update", "--yes"], LONG);
    assert_ne!(refused.code, Some(0));
    refused.says(&["has the checksum"]);
    assert_eq!(hosts[0].sh("crictl ps -q --name kube-apiserver"), containers);

    applied(&cluster, "update", &upstream, &[]);
    done(&cluster, &["rolling-update"], &["step container-runtime", "step resume-kubelet"]);
    assert_runtimes(&cluster, PINNED);
    assert_host_ports_answer(&cluster, &hosts);
    restores(&cluster, &[]);

    applied(&cluster, "update", &own, &[]).says(&["containerd-upstream -> containerd"]);
    done(&cluster, &["rolling-update"], &["step container-runtime"]);
    assert_runtimes(&cluster, "1.");
    assert_own();
    assert_host_ports_answer(&cluster, &hosts);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released, 0 remain"]);
    hosts.iter().for_each(|host| assert_eq!(host.sh("find /usr/local/bin /usr/local/sbin -name '*c*t*r*' -o -name runc"), ""));
}
