//! What cannot be adopted gets a reason, and no spec.

use super::*;

async fn expect_refusal(site: &Site, reason: &str) {
    assert_eq!(site.run("").await.expect(5).says(&[reason, "Nothing was changed"]).out, "");
}

#[tokio::test(start_paused = true)]
async fn one_host_is_enough_for_a_refusal() {
    for (from, to, reason) in [
        ("|/etc/kubernetes/pki/ca.key\n", "", "cp-2: the key of the CA is missing"),
        ("|/etc/kubernetes/pki/etcd/ca.key\n", "", "the key of etcd's CA is missing"),
        ("|aescbc\n", "|aescbc\n|kms\n", "KMS provider"),
        ("|aescbc\n", "|secretbox\n", "different encryption configurations"),
        ("== fact encryption", "== fact other", "enc.yaml cannot be read"),
        ("Kubernetes v1.34.3", "Kubernetes v1.33.4", "1.33 on cp-2"),
        ("kube-scheduler:v1.34.3", "kube-scheduler:v1.33.4", "mixed minors"),
        ("== fact paths\n", "== fact paths\n|/etc/kubernetes/kubelet.env\n", "kubespray"),
        ("== fact hostname", "== fact owner\n|prod\n== fact hostname", "already manages"),
        ("cgroupDriver: systemd", "cgroupDriver: cgroupfs", "cgroupfs"),
        ("clusterDomain: cluster.local", "clusterDomain: corp", "DNS domain"),
        ("allow-privileged=true", "bind-address=192.168.2.12", "one address only"),
        ("SystemdCgroup = true", "SystemdCgroup = false", "cgroupfs"),
        ("secure-port=6443", "secure-port=8443", "--secure-port"),
        (" path: /var/lib/etcd", " path: /var/lib/restored", "/var/lib/restored"),
        ("10.96.0.0/12", "10.96.0.0/12,fd00::/108", "dual stack"),
        ("manifests/etcd.yaml", "etcd.yaml", "etcd is external"),
        ("|    - kube-scheduler\n", "|  - [\n", "kube-scheduler.yaml cannot be read"),
        (
            "== fact hostname",
            "== file /etc/kubernetes/manifests/old\n|metadata: {name: etcd}\n== fact hostname",
            "second manifest",
        ),
        ("/run/containerd/containerd.sock", "/run/other.sock", "runtime is not known"),
        ("etcd:3.6.5-0", "etcd:3.5.24-0", "--etcd-upgrade=true"),
        ("etcd:3.6.5-0", "etcd:v3.7.0", "to a minor that has this etcd"),
        ("/usr/bin/kubelet", "/opt/bin/kubelet", "/opt/bin/kubelet"),
    ] {
        let site = Site::of(COMPANY);
        site.replace(1, from, to);
        expect_refusal(&site, reason).await;
    }
}

#[tokio::test(start_paused = true)]
async fn other_installers_are_named() {
    for (path, reason) in [
        ("/var/lib/rancher/k3s/agent", "of k3s"),
        ("/var/lib/rancher/rke2/agent", "of RKE2"),
        ("/var/lib/k0s", "of k0s"),
        ("/etc/eks", "managed cluster"),
        ("/home/kubernetes/bin", "of GKE"),
        ("", "not a node of a kubeadm cluster"),
    ] {
        assert!(include_str!("../../../templates/queries/kubeadm.sh.j2").contains(path));
        let site = Site::of(EXPIRED);
        site.edit(0, |_| write_section("fact paths", path));
        expect_refusal(&site, reason).await;
    }
    expect_refusal(&Site::of(&GUIDE[1..]), "none of the hosts is a control-plane node").await;
    let old = Site::of(EXPIRED);
    old.replace(0, "v1.33.4", "v1.28.2");
    expect_refusal(&old, "1.28 is not supported").await;
}
