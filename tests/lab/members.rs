//! Real etcd on machines of its own.

use crate::lab::account::account;
use crate::lab::hosts::{applied, done, restores};
use crate::lab::upgrade::{TO, further, on_cgroup_v1};
use crate::support::cluster::{Cluster, Spec};
use crate::support::lab::Lab;
use crate::support::machine::{machine, machines};

pub fn live(lab: &Lab) {
    let bundle = further(lab).display().to_string();
    let before = account(lab);
    let cluster = Cluster::real(lab, "apart", true);
    let has = |members: u32| cluster.ok(&["etcd", "status"]).says(&[&format!("{members} of {members} voting members healthy")]);
    let spec = on_cgroup_v1(&cluster.spec(include_str!("../../clusters/external-etcd.toml"))).count("nodes", 1);
    let spec = Spec(spec.0 + "[etcd]\nsnapshot_every = \"1h\"\n").count("control-plane", 1);
    applied(&cluster, "create", &spec.count("etcd", 1), &["step member", "step init"]).says(&["2 of 2 nodes joined"]);
    cluster.assert_ready(2);
    cluster.ok(&["validate", "--network"]).says(&["12 paths tested", "etcd has 1 member"]);
    let [member, plane, worker] = ["etcd", "control-plane", "nodes"].map(|group| machine(lab, &format!("{group}-us-east-1a-1")));
    assert!(plane.reaches(&member, 2379) && !plane.reaches(&member, 2380) && !worker.reaches(&member, 2379));
    member.sh("! test -e /etc/kubernetes/pki/ca.key");
    plane.sh("systemctl start kubewright-snapshot");
    cluster.ok(&["etcd", "list"]).says(&["on schedule"]);

    let certificates =
        || [member.sh("cat /etc/kubernetes/pki/etcd/peer.crt"), plane.sh("cat /etc/kubernetes/pki/apiserver-etcd-client.crt")];
    let old = certificates();
    done(&cluster, &["certs", "renew"], &[]);
    assert!(old.iter().zip(certificates()).all(|(old, new)| *old != new));
    let spec = Spec(spec.0 + "extra_args = { snapshot-count = \"7000\" }\n[scheduler]\nextra_args = { v = \"1\" }\n").set(
        "name = \"etcd\"",
        "machine_type",
        "\"t3.medium\"",
    );
    applied(&cluster, "update", &spec, &["step member", "step etcd-servers"]).says(&["1 needs an update"]);
    has(3);
    member.sh("grep -q snapshot-count=7000 /etc/kubernetes/manifests/etcd.yaml");
    done(&cluster, &["rolling-update"], &["step member (1 of 1)"]);
    assert!(machines(lab).iter().all(|machine| machine.instance != member.instance));
    lab.ask(&["cut", &machine(lab, "etcd-us-east-1b-1").instance, "--since", "10m"]);
    // A control plane that joins finds the members of today.
    applied(&cluster, "update", &spec.count("control-plane", 2), &[]).says(&["has been unreachable", "3 of 3 nodes joined"]);
    has(3);
    restores(&cluster, &["stopping the control-plane nodes", "starting etcd"]);
    applied(&cluster, "update", &spec, &[]).says(&["1 deleted"]);
    done(&cluster, &["certs", "rotate", "encryption-key"], &[]);
    done(&cluster, &["upgrade", "--to", TO, "--bundle", &bundle], &["step settings"]);
    assert_eq!(cluster.ok(&["etcd", "status"]).out.matches("3.6.6").count(), 3);
    cluster.assert_ready(2);
    cluster.ok(&["update", "--detailed-exitcode"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
}
