//! The steps for distributions with dnf, on Debian with another `os-release`. That proves the steps, not the distributions.

use std::process::Command;

use crate::lab::hosts::{applied, done, two_hosts};
use crate::lab::minors::{apply_flannel, from_apt};
use crate::lab::rack::rack;
use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::Lab;
use crate::support::machine::Machine;

fn run(host: &Machine, script: &str, argument: &str) -> String {
    std::fs::write(host.file("/tmp/script"), script).expect("a script");
    host.sh(&format!("HOME=/root sh /tmp/script {argument}"))
}

pub fn hosts(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "home", false);
    let [plane, worker, builder] = &rack(&mut cluster, ["pi-1", "nuc", "builder"]);
    let source = lab.ask(&["packages", "--rpm"]);
    for host in [plane, worker, builder] {
        host.sh(&format!(
            "echo '{}' >/etc/apt/sources.list; apt-get -qq update; \
             DEBIAN_FRONTEND=noninteractive apt-get -qq install dnf rpm createrepo-c firewalld dbus gnupg",
            source.trim()
        ));
    }
    let (mirror, minor) = ("https://packages.lab.internal", "core:/stable:/v1.34");
    let key = run(builder, include_str!("rpm-repository.sh"), &format!("{mirror}/{minor}/deb"));
    for (from, to) in [("kubernetes", format!("{minor}/rpm")), ("base", "base".into())] {
        let to = lab.folder.join("packages").join(to);
        let _ = std::fs::remove_dir_all(&to);
        Done::of(Command::new("cp").arg("-r").arg(builder.file(&format!("/srv/rpm/{from}"))).arg(to).output().expect("cp"))
            .expect(0);
    }
    for host in [plane, worker] {
        run(host, include_str!("rpm-host.sh"), &format!("{mirror}/base"));
    }
    let had = |host: &Machine| {
        host.sh("rpm -qa | sort; cat /etc/selinux/config; firewall-cmd --get-policies; \
                 find /etc/yum.repos.d /etc/pki/rpm-gpg /etc/firewalld /etc/NetworkManager /usr/bin | sort")
    };
    let before = [plane, worker].map(had);

    let spec = from_apt(lab, &two_hosts(&cluster));
    let spec = Spec(spec.0 + "extra = [\"tree\"]\n");
    // The pinned key is that of the deb packages.
    let wrong = cluster.run(&["create", "cluster", "-f", &cluster.write("spec.toml", &spec), "--yes"]).expect(7);
    wrong.says(&["Rocky Linux 9.6 has not run", "SELinux is set to permissive", "firewalld lets in", "has the fingerprint"]);
    let spec = spec.set("[packages]", "signing_key", &format!("{:?}", key.trim()));
    applied(&cluster, "update", &spec, &["step packages"]);
    // kubewright does not know the ports of a pod network that it has not installed.
    for host in [plane, worker] {
        host.sh("firewall-cmd --add-port=8472/udp");
    }
    apply_flannel(&cluster);
    cluster.ok(&["validate", "--network"]).says(&["Pods reach each other"]);
    worker.listen(7777);
    assert!(plane.reaches(worker, 10250) && !plane.reaches(worker, 7777));
    for host in [plane, worker] {
        let said = host
            .sh("dnf -qy --disablerepo=dead upgrade; rpm -q kubelet tree tar containerd.io; getenforce; cat /etc/selinux/config");
        assert!(
            [&format!("kubelet-{}", lab.kubernetes()), "Permissive", "=permissive"].iter().all(|text| said.contains(text)),
            "{said}"
        );
    }
    crate::lab::patch::with_dnf(&cluster, worker);
    cluster.ok(&["update", "--detailed-exitcode"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released", "until the next boot"]);
    assert_eq!([plane, worker].map(had), before);
}
