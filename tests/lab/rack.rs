//! The machines of `clusters/home-lab.toml`, at its addresses. The operator is in their network, and has their keys in `known_hosts`.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;

use crate::support::cluster::{Cluster, Done};
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machine};

pub const HOME_LAB: &str = include_str!("../../clusters/home-lab.toml");

pub fn rack<const N: usize>(cluster: &mut Cluster<'_>, names: [&str; N]) -> [Machine; N] {
    rack_of("debian-12", cluster, names)
}

/// Hosts of Debian 13 that can install CRI-O and Docker Engine, and the keys for that in a spec's `[packages]`.
pub fn rack_for_runtimes<const N: usize>(cluster: &mut Cluster<'_>, names: [&str; N]) -> ([Machine; N], Value) {
    let lab = cluster.lab;
    let made = lab.command(&["runtimes"]).stderr(Stdio::inherit()).output().expect("the lab");
    let mut sources: Value = serde_json::from_slice(&made.stdout).expect("the lab has no runtimes; why stands above");
    let hosts = rack_of("debian-13", cluster, names);
    hosts.iter().for_each(|host| drop(host.sh(&format!("echo {} >/etc/apt/sources.list", sources["debian"]))));
    (hosts, sources["packages"].take())
}

/// Installs these runtimes as the owner of an air-gapped host would.
pub fn install(host: &Machine, sources: &Value, runtimes: &[&str]) {
    let (mirror, shim) = (&sources["cri_o_mirror"], &sources["cri_dockerd_url"]);
    let apt = "DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends";
    host.sh(&format!(
        "echo deb [trusted=yes] {mirror}/isv:/cri-o:/stable:/v1.34/deb/ / >>/etc/apt/sources.list; apt-get -qq update"
    ));
    for runtime in runtimes {
        host.sh(&match *runtime {
            "cri-o" => format!("{apt} cri-o skopeo"),
            _ => format!("{apt} docker.io docker-cli && curl -fsS {shim} | tar -xzC /usr/local/bin --strip-components 1"),
        });
    }
}

fn rack_of<const N: usize>(release: &str, cluster: &mut Cluster<'_>, names: [&str; N]) -> [Machine; N] {
    rack_with(&format!("RELEASE={release}"), cluster, names)
}

/// `variable` is one that `rack.py` reads, with its value.
pub fn rack_with<const N: usize>(variable: &str, cluster: &mut Cluster<'_>, names: [&str; N]) -> [Machine; N] {
    let lab = cluster.lab;
    cluster.way = "vpn";
    let python = lab.folder.join("cache/venv/bin/python").display().to_string();
    Done::of(lab.exec(&[&["env", variable, &python, "-c", include_str!("rack.py")], &names[..]].concat())).expect(0);
    for number in 11..11 + N {
        until("sshd", Duration::from_secs(180), || lab.reaches_from("vpn", &format!("192.168.1.{number}"), 22));
    }
    let hosts = names.map(|name| machine(lab, name));
    for host in &hosts {
        host.sh("systemctl is-system-running --wait || true");
    }
    know(lab, &hosts);
    lab.ask(&["calls", "--reset"]);
    hosts
}

/// `known_hosts` has these, and no others.
pub fn know(lab: &Lab, hosts: &[Machine]) {
    let lines: String = hosts.iter().map(|host| format!("{} {}\n", host.private, key(host))).collect();
    Done::of(lab.exec(&["sh", "-c", "printf %s \"$0\" >~/.ssh/known_hosts", &lines])).expect(0);
}

pub fn key(host: &Machine) -> String {
    host.sh("cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub").trim().to_owned()
}

/// Files, rules, links, routes, mounts, units and settings. Not what every running machine changes by itself.
pub fn inventory(host: &Machine) -> BTreeSet<String> {
    let script = r"
        find / -xdev \( -path /var/lib/containerd -o -path /var/log/journal -o -path /var/lib/systemd -o -path /var/cache -o -path /tmp \
          -o -path /var/tmp -o -path /var/backups -o -name __pycache__ -o -name .sudo_as_admin_successful \) -prune -o -printf '%p %m %u\n'
        find /etc /opt -type f -exec cksum {} +
        { iptables-save; ip6tables-save; } | grep -E '^-A|^:.* - ' | sed 's/ \[.*//'
        ip -o -4 address | awk '{ print $2, $4 }'; ls /sys/class/net; ip route; ip netns
        findmnt -lno TARGET | grep -v '^/run/user'; systemctl list-unit-files --no-legend | grep -v session- | tr -s ' '
        ss -Hltn | awk '$4 !~ /^127/ { print $4 }'; ctr -n k8s.io containers ls -q; ctr -n k8s.io images ls -q
        cat /proc/[0-9]*/comm 2>/dev/null | grep -E 'kube|etcd|shim|pause'; uname -n; sysctl net.ipv4.ip_forward";
    host.sh(script).lines().map(str::to_owned).collect()
}

pub fn assert_as_before(host: &Machine, before: &BTreeSet<String>) {
    let now = inventory(host);
    let (new, lost) = (Vec::from_iter(now.difference(before)), Vec::from_iter(before.difference(&now)));
    assert!(new.is_empty() && lost.is_empty(), "{} has {new:#?}, and lost {lost:#?}", host.slot);
}
