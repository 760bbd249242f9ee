//! SECURITY.md's guide, followed on real Kubernetes.

use crate::lab::hosts::{applied, done};
use crate::support::cluster::{Cluster, Done, MINIMAL};
use crate::support::lab::Lab;
use crate::support::machine::machines;

const GUIDE: &str = include_str!("../../SECURITY.md");

/// With their own SSH key, their kubeconfig, and a certificate and a token that they sign with copies of the keys.
fn list_open_ways(cluster: &Cluster<'_>, former: &str) -> Vec<&'static str> {
    let all = machines(cluster.lab);
    let plane = &all.iter().find(|machine| machine.slot.starts_with("control-plane")).expect("a control-plane node").public;
    let ssh = |address: &String| {
        let options = "-o IdentitiesOnly=yes -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null";
        format!("ssh {options} -i $HOME/.ssh/id_ed25519 admin@{address} true")
    };
    let kubectl =
        format!("{}/operator/kubectl --server=https://{plane}:6443 --insecure-skip-tls-verify", cluster.bundle().display());
    let ways = [
        ("SSH key", Vec::from_iter(all.iter().map(|machine| ssh(&machine.public))).join(" || ")),
        ("kubeconfig", format!("{kubectl} --kubeconfig=kubeconfig get secrets")),
        ("CA", format!("{kubectl} --kubeconfig=/dev/null --client-certificate=own.crt --client-key=own.key get secrets")),
        ("token", format!("{kubectl} --kubeconfig=/dev/null --token=$(cat token) auth whoami")),
    ];
    let is_open = |script: &String| cluster.lab.exec(&["sh", "-c", &format!("cd {former} && {script}")]).status.success();
    ways.into_iter().filter(|(_, script)| is_open(script)).map(|(way, _)| way).collect()
}

pub fn follows_the_guide(lab: &Lab) {
    let cluster = Cluster::real(lab, "lock-out", false);
    let spec = cluster.spec(MINIMAL);
    applied(&cluster, "create", &spec, &[]);
    let (former, new) = (cluster.path("former"), cluster.path("new"));
    let plane =
        machines(lab).into_iter().find(|machine| machine.slot.starts_with("control-plane")).expect("a control-plane node");
    std::fs::create_dir(&former).unwrap();
    std::fs::copy(cluster.kubeconfig(), format!("{former}/kubeconfig")).unwrap();
    std::fs::write(format!("{former}/token"), cluster.kubectl(&["create", "token", "default", "--duration=24h"])).unwrap();
    std::fs::write(format!("{former}/ca.pem"), plane.sh("cat /etc/kubernetes/pki/ca.crt /etc/kubernetes/pki/ca.key")).unwrap();
    let script = format!(
        "cd {former}; ssh-keygen -q -t ed25519 -N '' -f {new}
         openssl req -x509 -nodes -newkey rsa:2048 -keyout own.key -out own.crt -CA ca.pem -CAkey ca.pem \\
           -subj /O=system:masters/CN=former -addext basicConstraints=CA:FALSE"
    );
    Done::of(lab.exec(&["sh", "-ec", &script])).expect(0);
    assert_eq!(list_open_ways(&cluster, &former), ["SSH key", "kubeconfig", "CA", "token"]);

    let spec = spec.set("[ssh]", "public_key", &format!("\"{new}.pub\"")).set("[ssh]", "private_key", &format!("\"{new}\""));
    applied(&cluster, "update", &spec, &[]);
    for command in ["rolling-update --all", "certs rotate ca", "certs rotate ca --finish", "certs rotate encryption-key"] {
        assert!(GUIDE.contains(&format!("`{command} --yes`")), "the guide has no `{command}`");
        done(&cluster, &Vec::from_iter(command.split(' ')), &[]);
    }
    assert_eq!(list_open_ways(&cluster, &former), [""; 0]);
    cluster.assert_ready(2);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}
