//! Machines as people have them, and an operator with an OpenSSH configuration. Kubernetes is a stand-in; sshd, sudo and containerd are real.

use crate::lab::hosts::{applied, done};
use crate::lab::rack::{HOME_LAB, assert_as_before, inventory, key, rack};
use crate::support::cluster::{Cluster, Done, MINIMAL, Spec};
use crate::support::lab::Lab;
use crate::support::machine::machines;

fn here(lab: &Lab, script: &str) -> String {
    Done::of(lab.exec(&["sh", "-ec", script])).expect(0).out
}

const SPEC: &str = r#"
[[instance_group]]
name = "planes"
role = "control-plane"
run_workloads = true
hosts = [{ name = "pi-1", address = "gate" }]

[[instance_group]]
name = "nodes"
role = "node"
hosts = [{ name = "nuc", address = "inner" }]
"#;

pub fn hosts(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "home", false);
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    let [plane, worker] = &hosts;

    // The plane takes an ECDSA key. The worker takes only its certificate, is behind the plane, and shows a host certificate.
    let make = "cd ~/.ssh; rm -f own* ca*; for name in own ca; do ssh-keygen -q -t ecdsa -N '' -f $name; done";
    here(
        lab,
        &format!(
            "{make}; ssh-keygen -q -s ca -I me -n admin own.pub; echo '{}' >own-host.pub; ssh-keygen -q -s ca -h -I nuc own-host.pub",
            key(worker)
        ),
    );
    let [own, ca, signed] = ["own.pub", "ca.pub", "own-host-cert.pub"].map(|name| here(lab, &format!("cat ~/.ssh/{name}")));
    plane.sh(&format!("echo '{own}' >~admin/.ssh/authorized_keys"));
    // `ssh` takes the key that it knows for port 22 at another port as well.
    plane.sh("printf 'Port %s\\n' 22 2222 >/etc/ssh/sshd_config.d/port.conf; systemctl restart ssh");
    worker.sh(&format!(
        "echo 'cert-authority {ca}' >~admin/.ssh/authorized_keys; echo '{signed}' >/etc/ssh/host-cert.pub; \
         echo 'HostCertificate /etc/ssh/host-cert.pub' >/etc/ssh/sshd_config.d/cert.conf; systemctl restart ssh"
    ));
    here(
        lab,
        &format!(
            "cd ~/.ssh; printf '%s\\n' '192.168.1.11 {}' '@cert-authority 192.168.1.12 {ca}' >known_hosts; echo \"Include $PWD/own.conf\" >config; \
         printf '%s\\n' 'Host gate' 'HostName 192.168.1.11' 'Port 2222' 'Host inner' 'HostName 192.168.1.12' 'ProxyJump gate' \
         'Host gate inner' 'User admin' \"IdentityFile $PWD/own\" >own.conf",
            key(plane)
        ),
    );
    for host in &hosts {
        host.sh(&format!(
            "hostname {}; usermod --shell /bin/bash admin; sed -i '1i echo Welcome; printf half >&2' ~admin/.bashrc; \
             echo https_proxy=http://127.0.0.1:9 >>/etc/environment; echo session required pam_env.so >>/etc/pam.d/sudo",
            host.slot
        ));
    }
    let whole = cluster.spec(HOME_LAB).0;
    let (head, packages) = (whole.split("[ssh]").next().expect("a spec"), whole.split("[packages]").nth(1).expect("packages"));
    let colleague = here(lab, "cat ~/.ssh/id_ed25519.pub");
    let ssh = format!("[ssh]\npublic_key = \"~/.ssh/own.pub\"\nauthorized_keys = [\"{}\"]\n", colleague.trim());
    let spec = Spec(format!("{head}{ssh}{SPEC}[packages]{packages}"));

    let drop_in = "/etc/containerd/conf.d/mine.toml";
    let add = format!(
        "mkdir -p /etc/containerd/conf.d; printf '%s\\n' 'version = 2' '[plugins.\"io.containerd.grpc.v1.cri\"]' 'max_concurrent_downloads = 1' >{drop_in}"
    );
    worker.sh(&add);
    cluster.run(&["create", "-f", &cluster.write("spec.toml", &spec)]).expect(5).says(&[drop_in, "loses SystemdCgroup = true"]);
    worker.sh(&format!("rm {drop_in}"));

    // A containerd that is stopped does not list the host's images.
    let before = hosts.each_ref().map(inventory);
    let images = worker.sh("ctr -n k8s.io images ls -q; systemctl stop containerd");
    applied(&cluster, "create", &spec, &[]).says(&["2 of 2 nodes joined"]);
    assert!(worker.sh("cat ~admin/.ssh/authorized_keys").contains(colleague.trim()));
    assert_eq!(worker.sh("systemctl show containerd --property=LimitNOFILESoft --value").trim(), "1048576");
    cluster.ok(&["validate"]);
    worker.sh(&add);
    cluster.run(&["validate"]).expect(1).says(&["at its next start containerd loses", drop_in]);
    worker.sh(&format!("rm {drop_in}"));
    let wrong = worker.sh("sh /var/lib/kubewright/reset pi-1 2>&1 || systemctl is-active kubelet");
    assert!(wrong.contains("this host is the Node nuc, not pi-1"), "{wrong}");

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released"]);
    here(lab, "cd ~/.ssh; rm config own* ca*");
    assert_as_before(plane, &before[0]);
    let left = worker.sh("ctr -n k8s.io images ls -q");
    assert!(images.lines().all(|image| left.contains(image)), "{images}\n{left}");
    assert!(!worker.sh("cat ~admin/.ssh/authorized_keys").contains(colleague.trim()));
}

/// The operator has only the new key afterwards.
pub fn another_key(lab: &Lab) {
    let cluster = Cluster::new(lab, "keys", false);
    let spec = cluster.spec(MINIMAL);
    applied(&cluster, "create", &spec, &[]);
    let new = cluster.path("new");
    here(lab, &format!("ssh-keygen -q -t ed25519 -N '' -f '{new}'"));
    let spec = spec.set("[ssh]", "public_key", &format!("\"{new}.pub\"")).set("[ssh]", "private_key", &format!("\"{new}\""));
    applied(&cluster, "update", &spec, &["step prove-key"]);
    let wanted = here(lab, &format!("cut -d' ' -f1,2 '{new}.pub'"));
    for machine in machines(lab) {
        assert_eq!(machine.sh("cut -d' ' -f1,2 ~admin/.ssh/authorized_keys"), wanted, "{}", machine.slot);
    }
    cluster.ok(&["validate"]);
    done(&cluster, &["delete", "cluster", &cluster.name], &[]);
}
