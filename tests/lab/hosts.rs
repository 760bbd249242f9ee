//! Clusters on machines that exist.

use std::time::Instant;

use crate::lab::rack::{HOME_LAB, assert_as_before, inventory, key, know, rack};
use crate::lab::upgrade::{TO, UPGRADE, further, on_cgroup_v1};
use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::Machine;

/// A command with `--yes` that ends well, also after it was killed each time that it said one of these.
pub fn done(cluster: &Cluster<'_>, words: &[&str], kills: &[&str]) -> Done {
    let (words, begun) = ([words, &["--yes"]].concat(), Instant::now());
    for text in kills {
        let mut running = cluster.start(&words);
        until(text, UPGRADE, || cluster.said().contains(text) || running.try_wait().expect("a status").is_some());
        assert!(cluster.said().contains(text), "it never said `{text}`:\n{}", cluster.said());
        std::thread::sleep(std::time::Duration::from_millis(500));
    }
    let done = cluster.run_within(&words, UPGRADE).expect(0);
    println!("{}: {:.0} s, {} kills", words[0], begun.elapsed().as_secs_f64(), kills.len());
    done
}

pub fn applied(cluster: &Cluster<'_>, verb: &str, spec: &Spec, kills: &[&str]) -> Done {
    done(cluster, &[verb, "-f", &cluster.write("spec.toml", spec)], kills)
}

/// What was written after a snapshot is gone after its restore, and what was deleted is back.
pub fn restores(cluster: &Cluster<'_>, kills: &[&str]) {
    cluster.kubectl(&["create", "secret", "generic", "kept", "--from-literal=word=before"]);
    cluster.ok(&["etcd", "snapshot"]);
    cluster.kubectl(&["delete", "secret", "kept"]);
    cluster.kubectl(&["create", "secret", "generic", "later"]);
    done(cluster, &["etcd", "restore", "latest"], kills);
    assert_eq!(cluster.kubectl(&["get", "secrets", "-o", "name"]).trim(), "secret/kept");
}

/// The home lab with only `pi-1` and `nuc`, which is the second machine of a rack.
pub fn two_hosts(cluster: &Cluster<'_>) -> Spec {
    Spec(without(&without(&cluster.spec(HOME_LAB), "pi-2"), "pi-3").0.replace("192.168.1.14", "192.168.1.12"))
}

pub fn without(spec: &Spec, name: &str) -> Spec {
    Spec(spec.0.replace(&format!("{{ name = \"{name}\""), "#"))
}

/// With stand-ins for Kubernetes: all that is SSH and shell.
pub fn are_refused_taken_and_given_back(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    let [plane, worker] = &hosts;
    let spec = without(&without(&cluster.spec(HOME_LAB), "pi-2"), "pi-3");
    let spec = Spec(spec.0.replace("\"192.168.1.14\"", "\"192.168.1.12\", bastion = \"192.168.1.11\""));
    let refused = |cluster: &Cluster<'_>, spec: &Spec, texts: &[&str]| {
        cluster.run(&["create", "-f", &cluster.write("spec.toml", spec), "--yes"]).expect(5).says(texts);
    };
    know(lab, &hosts[..1]);
    refused(&cluster, &spec, &["no host key is known", "SHA256:", &format!("host_key = \"{}\"", key(worker))]);
    assert_eq!(worker.logins(), Vec::<String>::new());
    let pinned = |to: &Machine| Spec(spec.0.replace("zone =", &format!("host_key = \"{}\", zone =", key(to))));
    refused(&cluster, &pinned(plane), &["another machine answers at this address"]);
    let spec = pinned(worker);
    worker.sh("mv /etc/sudoers.d /etc/sudoers.off");
    refused(&cluster, &spec, &["admin cannot become root: sudo: a password is required", "NOPASSWD"]);
    worker.sh("mv /etc/sudoers.off /etc/sudoers.d; mkdir -p /var/lib/rancher/k3s");
    for host in &hosts {
        host.sh("hostname clone; printf %032d 1 >/run/id; mount --bind /run/id /etc/machine-id; ip address add 10.0.2.15/32 dev lo scope global");
    }
    let behind_nat = Spec(spec.0.replace("[network]", "[network]\ninterface = \"lo\""));
    let told = [
        "same hostname clone",
        "same machine-id",
        "same private address 10.0.2.15",
        "clone does not resolve",
        "still has /var/lib/rancher",
    ];
    refused(&cluster, &behind_nat, &told);
    for host in &hosts {
        // The stand-in kubelet is called like its machine.
        host.sh(&format!(
            "hostname {}; umount /etc/machine-id; rm -rf /var/lib/rancher; ! test -e /var/lib/kubewright",
            host.slot
        ));
    }

    let before = hosts.each_ref().map(inventory);
    cluster.env.push(("MIRROR".into(), "me:sesame".into()));
    let registries =
        "[[registries]]\nname = \"docker.io\"\nmirrors = [\"https://mirror.example.com\"]\ncredentials_env = \"MIRROR\"\n";
    applied(&cluster, "create", &Spec(spec.0.clone() + registries), &["step packages"]).says(&["2 of 2 nodes joined"]);
    assert!(worker.sh("cat /etc/containerd/certs.d/docker.io/hosts.toml").contains("Basic bWU6c2VzYW1l"));
    assert!(!lab.exec(&["grep", "-rE", "sesame|bWU6c2VzYW1l", &cluster.path("")]).status.success(), "in the state or the output");
    cluster.ok(&["update", "--detailed-exitcode"]);
    let mut other = Cluster::new(lab, "other", false);
    other.way = cluster.way;
    let theirs = Spec(spec.0.replace(&cluster.name, &other.name));
    refused(&other, &theirs, &["belongs to another cluster (home.k8s.example.com)"]);

    // The slices that a real kubelet makes. After a reload they go with their parent before the reset comes to them.
    worker.sh("for name in kubepods $(seq -f kubepods-%g 20) $(seq -f kubepods-%g-pod 20); do \
         busctl call org.freedesktop.systemd1 /org/freedesktop/systemd1 org.freedesktop.systemd1.Manager \
         StartTransientUnit 'ssa(sv)a(sa(sv))' $name.slice replace 0 0; done; systemctl daemon-reload");
    // What Calico and kube-proxy's IPVS mode leave, beside a set of the host's own.
    worker.sh("for set in cali40this-host cali40s:9gK_d9 KUBE-CLUSTER-IP california; do ipset create $set hash:ip; done; \
         nft add table arp calico-arp; mkdir /run/nodeagent; sysctl -qw net.netfilter.nf_conntrack_acct=1; \
         ip link add vxlan.calico type bridge; mkdir -p /sys/fs/bpf/calico/xdp /sys/fs/bpf/tc/globals /sys/fs/bpf/own");
    applied(&cluster, "update", &without(&spec, "nuc"), &[]).says(&["1 released"]);
    assert_as_before(worker, &before[1]);
    worker.sh("! nft list tables | grep calico");
    assert_eq!(worker.sh("find /sys/fs/bpf -mindepth 1 -type d"), "/sys/fs/bpf/own\n");
    assert_eq!(
        worker.sh("ipset list -n; sysctl -n net.netfilter.nf_conntrack_acct; test ! -e /run/nodeagent"),
        "california\n0\n"
    );
    assert_eq!(worker.sh("systemctl list-units --no-legend 'kubepods*'"), "");
    plane.sh("! test -e /etc/containerd/certs.d/docker.io/hosts.toml");
    done(&cluster, &["delete", "cluster", &cluster.name], &[]).says(&["1 host released, 0 remain"]);
    assert_as_before(plane, &before[0]);
    applied(&other, "create", &theirs, &[]).says(&["2 of 2 nodes joined"]);
    let blind =
        worker.sh("cd /var/lib/kubewright; mv before lost; sh reset 2>&1 || true; mv lost before; systemctl is-active kubelet");
    assert!(blind.contains("nothing was deleted"), "{blind}");
    // Two at once, as after a run that was killed. The host has become a gateway meanwhile.
    worker.sh("echo 'net.ipv4.ip_forward = 1' >/etc/sysctl.d/gateway.conf; sed -i '/ip_forward/s/1$/0/' /var/lib/kubewright/before/sysctls");
    worker.sh("sh /var/lib/kubewright/reset & sh /var/lib/kubewright/reset && wait $!");
    assert_eq!(worker.sh("rm /etc/sysctl.d/gateway.conf; sysctl -n net.ipv4.ip_forward").trim(), "1");
    let forwarded = before[1].iter().find(|line| line.starts_with("net.ipv4.ip_forward")).expect("a setting");
    worker.sh(&format!("sysctl -qw {}", forwarded.replace(' ', "")));
    assert_as_before(worker, &before[1]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
    assert_eq!(lab.calls(), []);
}

/// The newcomer's way: packages come from an apt repository, and go with the reset, also while something else has dpkg's lock.
pub fn from_apt(lab: &Lab) {
    let repository = lab.json(&["status", "-o", "json"])["packages"].clone();
    let mut cluster = Cluster::real(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    // A source that is dead, the repository under another key, and a disk of its own for etcd.
    let own = format!(
        "deb [signed-by=/etc/apt/own.gpg] {}/core:/stable:/v1.34/deb/ /",
        repository["mirror"].as_str().expect("a mirror")
    );
    hosts[1]
        .sh(&format!("printf '%s\\n' 'deb http://127.0.0.1:81/vendor stable main' '{own}' >/etc/apt/sources.list.d/own.list"));
    hosts[0].sh("mkdir /var/lib/etcd; mount -t tmpfs tmpfs /var/lib/etcd; mkdir /var/lib/etcd/lost+found");
    let packages = |host: &Machine| host.sh("dpkg-query --show; ls /usr/bin /etc/apt/sources.list.d /etc/systemd/system");
    let before = hosts.each_ref().map(packages);
    let spec = two_hosts(&cluster).0;
    let (spec, _) = spec.split_once("[packages]").expect("the lab's packages");
    // The lab has Flannel's manifest in bundles only.
    let spec =
        Spec(format!("{spec}[packages]\nmirror = {}\nsigning_key = {}\n", repository["mirror"], repository["signing_key"]));
    let spec = spec.set("[network]", "cni", "\"none\"");
    let created = applied(&cluster, "create", &spec, &[]);
    assert!(!created.err.contains("config.toml"), "{}", created.err);
    for host in &hosts {
        // apt still reads its sources, and nothing was taken for an earlier attempt.
        host.sh("apt-cache policy kubelet >/dev/null; ! grep -rs 'left unfinished' /var/lib/kubewright/run/*.err");
    }
    let downloads = |host: &Machine| host.sh("crictl info | grep -i maxConcurrentDownloads");
    let with = |setting: &str| Spec(format!("{}[containerd.plugins.\"io.containerd.grpc.v1.cri\"]\n{setting}\n", spec.0));
    applied(&cluster, "update", &with("max_concurrent_downloads = 1"), &[]).says(&["restarts containerd"]);
    assert!(hosts.iter().all(|host| downloads(host).contains(": 1,")));
    cluster.ok(&["update", "--detailed-exitcode"]);
    let wrong = cluster.write("spec.toml", &with("containerd.default_runtime_name = \"none\""));
    cluster.run(&["update", "-f", &wrong, "--yes"]).expect(7).says(&["was rolled back"]);
    assert!(downloads(&hosts[0]).contains(": 1,"));
    applied(&cluster, "update", &spec, &[]);
    assert!(hosts.iter().all(|host| downloads(host).contains(": 3,")));
    assert_eq!(cluster.kubectl_nodes().len(), 2);
    hosts[1].sh("systemd-run python3 -c 'import fcntl, time; lock = open(\"/var/lib/dpkg/lock-frontend\", \"w\"); \
                 fcntl.lockf(lock, fcntl.LOCK_EX); time.sleep(25)'");
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released, 0 remain"]);
    assert_eq!(hosts.each_ref().map(packages), before);
}

/// A STAND-IN for WireGuard, which the lab's kernel lacks: a second interface with a smaller MTU, which a unit makes at each boot.
pub fn overlay(host: &Machine) {
    let number = host.private.rsplit('.').next().expect("an address");
    host.sh(&format!(
        "cat >/usr/local/bin/overlay <<'END'\n\
         ip link add wg0 mtu 1420 address 02:00:00:00:00:{number} type vxlan id 7 dstport 51820\n\
         for n in 11 12 13 14; do [ $n = {number} ] || bridge fdb append 00:00:00:00:00:00 dev wg0 dst 192.168.1.$n; done\n\
         ip address add 10.8.0.{number}/24 dev wg0; ip link set wg0 up; ip route add 10.9.9.9 via 10.8.0.12\n\
         iptables -A INPUT -s 192.0.2.7 -j DROP\n\
         END\n\
         printf '[Service]\\nType=oneshot\\nRemainAfterExit=yes\\nExecStart=sh /usr/local/bin/overlay\\n' >/etc/systemd/system/overlay.service\n\
         systemctl start overlay"
    ));
}

pub fn live(lab: &Lab) {
    let bundle = further(lab).display().to_string();
    let mut cluster = Cluster::real(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "pi-2", "pi-3", "nuc"]);
    let [first, _, third, worker] = &hosts;
    hosts.iter().for_each(overlay);
    let before = hosts.each_ref().map(inventory);
    let spec = on_cgroup_v1(&cluster.spec(HOME_LAB)).0;
    let spec = Spec(spec.replace("[network]", "[network]\ninterface = \"wg0\"\nafter = [\"overlay.service\"]"));
    applied(&cluster, "create", &spec, &["step init", "step join"]).says(&["4 of 4 nodes joined"]);
    cluster.assert_ready(4);
    assert!(worker.sh("ip -d link show flannel.1").contains("local 10.8.0.14 dev wg0"));
    cluster.ok(&["validate", "--network"]).says(&["48 paths tested"]);
    let faults = ["-s 10.8.0.11 -p udp -j DROP", "-s 10.8.0.12 -p udp -m length --length 1000: -j DROP"];
    faults.iter().for_each(|rule| drop(worker.sh(&format!("iptables -I INPUT {rule}"))));
    let told =
        ["nodes.nuc does not reach pods on planes.pi-1 by address", "nodes.nuc gets only small packets from pods on planes.pi-2"];
    cluster.run(&["validate", "--network"]).expect(1).says(&told);
    faults.iter().for_each(|rule| drop(worker.sh(&format!("iptables -D INPUT {rule}"))));

    applied(&cluster, "update", &without(&spec, "pi-3"), &["step drain", "step reset"]).says(&["1 released"]);
    assert_as_before(third, &before[2]);
    assert!(!worker.sh("cat /etc/hosts").contains("10.8.0.13"));
    let spec = Spec(spec.0 + "[api]\nendpoint = \"10.9.9.9\"\nloopback = true\n");
    applied(&cluster, "update", &spec, &[]).says(&["4 of 4 nodes joined"]);
    cluster.ok(&["validate", "--wait", "3m"]).says(&["etcd has 3 members"]);

    let boots = hosts.each_ref().map(Machine::first_process);
    [first, worker].iter().for_each(|host| drop(host.sh("touch /run/reboot-required")));
    done(&cluster, &["rolling-update"], &["step evict"]).says(&["2 hosts refreshed"]);
    let rebooted: Vec<bool> = hosts.iter().zip(boots).map(|(host, boot)| host.first_process() != boot).collect();
    assert_eq!(rebooted, [true, false, false, true]);
    restores(&cluster, &[]);
    done(&cluster, &["upgrade", "--to", TO, "--bundle", &bundle], &["step upgrade ("]);
    cluster.ok(&["validate", "--wait", "3m", "--network"]).says(&[TO]);
    cluster.ok(&["update", "--detailed-exitcode"]).says(&["No changes."]);

    lab.ask(&["cut", &worker.instance]);
    cluster.ok(&["update"]).says(&["host nodes.nuc is left alone"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--abandon"], &[]).says(&["sudo sh /var/lib/kubewright/reset"]);
    lab.ask(&["uncut", &worker.instance]);
    worker.sh("sh /var/lib/kubewright/reset");
    hosts.iter().zip(&before).for_each(|(host, before)| assert_as_before(host, before));
    assert_eq!(lab.calls(), []);
}

pub fn one_machine(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "solo", false);
    let _hosts = rack(&mut cluster, ["solo"]);
    let example = include_str!("../../clusters/one-machine.toml").replace("192.168.1.10", "192.168.1.11");
    let spec = cluster.spec(&example);
    let taints = || cluster.kubectl(&["get", "node", "solo", "-o", "jsonpath={.spec.taints[*].key}"]);
    applied(&cluster, "create", &spec, &[]);
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    cluster.assert_ready(1);
    assert_eq!(taints(), "");

    applied(&cluster, "update", &Spec(spec.0.replace("run_workloads = true", "run_workloads = false")), &[]);
    assert_eq!(taints(), "node-role.kubernetes.io/control-plane");
    cluster.ok(&["validate"]).says(&["your pods cannot be scheduled"]);
    cluster.kubectl(&["taint", "node", "solo", "node-role.kubernetes.io/control-plane-"]);
    restores(&cluster, &[]);
    assert_eq!(taints(), "");
    done(&cluster, &["certs", "rotate", "ca"], &[]);
    done(&cluster, &["certs", "rotate", "ca", "--finish"], &[]);
    done(&cluster, &["etcd", "restore", "latest"], &[]);
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    cluster.ok(&["update", "--detailed-exitcode"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["1 host released"]);
}
