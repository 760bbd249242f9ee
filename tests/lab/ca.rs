//! CAs of real Kubernetes: brought by the user, and rotated while clients ask.

use crate::lab::hosts::done;
use crate::lab::kubernetes::deploy_steady;
use crate::lab::live::LONG;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::support::cluster::{Cluster, Done, HA};
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machines};

const BEGIN: [&str; 3] = ["certs", "rotate", "ca"];
const FINISH: [&str; 4] = ["certs", "rotate", "ca", "--finish"];

/// A directory for `--ca-dir`, whose `ca.crt` is a chain. `sibling.pem` is an administrator of another intermediate of the same root.
pub fn intermediates(cluster: &Cluster<'_>, name: &str, key: &str) -> String {
    let directory = cluster.path(name);
    let script = format!(
        "set -e; mkdir -p {directory}/etcd; cd {directory}
        new() {{ n=$1; shift; openssl req -x509 -nodes -newkey {key} -days 900 -keyout $n.key -out $n.crt -subj /CN={name}-${{n%/*}} \"$@\"; }}
        new root
        for n in ca etcd/ca other; do new $n -CA root.crt -CAkey root.key -addext keyUsage=critical,keyCertSign,digitalSignature; done
        new admin -CA other.crt -CAkey other.key -subj /O=system:masters/CN=admin -addext basicConstraints=CA:FALSE
        cat admin.crt other.crt admin.key >sibling.pem; cat root.crt >>ca.crt"
    );
    Done::of(std::process::Command::new("sh").args(["-c", &script]).output().expect("sh")).expect(0);
    directory
}

/// What the API server and the kubelet of a machine answer to a client with this certificate and key.
fn statuses(plane: &Machine, pair: &str) -> String {
    plane.sh(&format!(
        "echo '{pair}' >/tmp/client.pem; for at in 6443/api/v1/secrets 10250/pods; do
           curl -sk -o /dev/null -w '%{{http_code}} ' --noproxy '*' --cert /tmp/client.pem https://127.0.0.1:$at || true; done"
    ))
}

/// `kubeadm join` and extension API servers read these.
fn published(cluster: &Cluster<'_>) -> String {
    let of = |namespace, name| cluster.kubectl(&["-n", namespace, "get", "configmap", name, "-o", "jsonpath={.data}"]);
    let info = of("kube-public", "cluster-info");
    let data = info.split("certificate-authority-data: ").nth(1).and_then(|rest| rest.split('\\').next()).expect("a CA");
    format!("{data}{}{}", of("kube-system", "extension-apiserver-authentication"), of("default", "kube-root-ca.crt"))
}

fn watched(cluster: &Cluster<'_>, from: &Machine, work: impl FnOnce()) {
    let probes = [Probe::api(cluster), Probe::service(cluster, from, "steady")];
    until("answers to both probes", LONG, || probes.iter().all(|probe| probe.answered_between(0.0, now())));
    let begun = now();
    work();
    assert_none_failed(&probes.each_ref(), begun, now());
}

pub fn rotates(lab: &Lab) {
    let cluster = Cluster::real(lab, "ca", false);
    let own = intermediates(&cluster, "first", "ec -pkeyopt group:P-384");
    let spec = cluster.write("ca.toml", &cluster.spec(HA).count("nodes", 1));
    done(&cluster, &["create", "cluster", "-f", &spec, "--ca-dir", &own], &[]);
    cluster.assert_ready(4);
    deploy_steady(&cluster);
    let all = machines(lab);
    let sibling = std::fs::read_to_string(format!("{own}/sibling.pem")).expect("a client");
    assert_eq!(statuses(&all[0], &sibling), "401 401 ");
    let old =
        all[0].sh("sed -n 's/.*client-.*-data: //p' /etc/kubernetes/admin.conf | while read -r l; do echo $l | base64 -d; done");
    assert_eq!(statuses(&all[0], &old), "200 200 ");
    let token = cluster.kubectl(&["create", "token", "default"]);
    cluster.ok(&["etcd", "snapshot"]);

    cluster.ok(&BEGIN).says(&["generated", "kubectl -n default rollout restart deployment/steady"]);
    watched(&cluster, &all[3], || drop(done(&cluster, &BEGIN, &["step ca-components", "step ca-kubelet", "phase promote"])));
    cluster.run(&FINISH).expect(5).says(&["old CA: deployment/steady in default "]);
    cluster.kubectl(&["rollout", "restart", "deployment/steady"]);
    cluster.kubectl(&["rollout", "status", "deployment/steady", "--timeout=180s"]);
    watched(&cluster, &all[3], || drop(done(&cluster, &FINISH, &["step ca-components", "phase retire"])));

    let instances = |all: &[Machine]| all.iter().map(|machine| machine.instance.clone()).collect::<Vec<_>>();
    assert_eq!(instances(&machines(lab)), instances(&all));
    all[..3].iter().for_each(|plane| assert_eq!(statuses(plane, &old), "401 401 "));
    crate::lab::admission::as_token(&cluster, &token, &["auth", "whoami"]).says(&["Unauthorized"]);
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    cluster.assert_no_op();

    let after = published(&cluster);
    assert_eq!(after.matches("BEGIN CERTIFICATE").count(), 3);
    done(&cluster, &["etcd", "restore", "latest"], &[]).says(&["an old CA: deployment/steady in default"]);
    assert_eq!(published(&cluster), after);
    done(&cluster, &["scale", "nodes", "--count", "2"], &[]);
    cluster.assert_ready(5);
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes", "--purge"]).says(&["0 remain"]);
}

/// While both CAs are trusted, a control-plane node and a worker join, and a setting changes. etcd has its own machine.
pub fn joins_meanwhile(lab: &Lab) {
    let cluster = Cluster::real(lab, "meanwhile", false);
    let spec = cluster.spec(include_str!("../../clusters/external-etcd.toml"));
    let spec = crate::lab::upgrade::on_cgroup_v1(&spec).count("etcd", 1).count("control-plane", 1).count("nodes", 1);
    crate::lab::hosts::applied(&cluster, "create", &spec, &[]);
    done(&cluster, &BEGIN, &[]);
    let spec = crate::support::cluster::Spec(spec.0 + "[controller_manager]\nextra_args = { v = \"1\" }\n");
    crate::lab::hosts::applied(&cluster, "update", &spec.count("control-plane", 2).count("nodes", 2), &[]);
    cluster.ok(&["validate", "--wait", "3m"]).says(&["a rotation of the CAs is not finished"]);
    done(&cluster, &FINISH, &[]);
    cluster.assert_ready(4);
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    for machine in machines(lab) {
        machine.sh("! grep -rq signing-ca /etc/kubernetes && ! grep -rc BEGIN /etc/kubernetes/pki | grep -v ':1$'");
    }
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes", "--purge"]).says(&["0 remain"]);
}
