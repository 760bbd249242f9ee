//! `rolling-update --patch` with real package managers.

use crate::lab::hosts::{applied, done};
use crate::lab::kubernetes::deploy_steady;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::recovery::with_volume;
use crate::support::cluster::{Cluster, PRIVATE};
use crate::support::lab::Lab;
use crate::support::machine::{Machine, machines};

const PATCH: [&str; 2] = ["rolling-update", "--patch"];
const ASK_FOR_REBOOT: &str = "touch /run/reboot-required";

/// The first version is installed at once.
fn offer(machine: &Machine, version: u8, command: &str) {
    std::fs::write(machine.file("/tmp/offer"), include_str!("offer-update.sh")).expect("a script");
    machine.sh(&format!("HOME=/root sh /tmp/offer {version} '{command}'"));
}

fn read_version(machine: &Machine) -> String {
    machine.sh("dpkg-query --show --showformat='${Version}' sample")
}

pub fn with_apt(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "patched", false);
    let spec =
        with_volume(&cluster.spec(PRIVATE).count("control-plane", 1).count("nodes", 2).set("schema", "prevent_destroy", "false"));
    applied(&cluster, "create", &spec, &[]);
    cluster.way = "vpn";
    cluster.assert_ready(3);
    deploy_steady(&cluster);
    let all = machines(lab);
    let [bastion, plane, first, second] = &all[..] else { panic!("four machines") };
    let (service, begun) = (Probe::service(&cluster, plane, "steady"), now());
    cluster.way = "exec";
    all.iter().for_each(|machine| offer(machine, 1, "true"));
    done(&cluster, &PATCH, &[]).says(&["0 machines patched"]);

    for worker in [first, second] {
        offer(worker, 2, "false");
    }
    cluster.run(&[&PATCH[..], &["--yes"]].concat()).expect(7).says(&["sample cannot be installed", &first.slot]);
    assert_eq!([first, second].map(read_version), ["2", "1"]);

    let boots = Vec::from_iter(all.iter().map(Machine::first_process));
    let list_rebooted = || Vec::from_iter(all.iter().zip(&boots).map(|(machine, boot)| machine.first_process() != *boot));
    offer(first, 3, ASK_FOR_REBOOT);
    offer(second, 3, "true");
    // dpkg was interrupted, and another program has its lock.
    let lock =
        "import fcntl, time; file = open('/var/lib/dpkg/lock-frontend', 'w'); fcntl.lockf(file, fcntl.LOCK_EX); time.sleep(25)";
    first.sh(&format!("touch /var/lib/dpkg/updates/0000 && systemd-run python3 -c \"{lock}\""));
    done(&cluster, &PATCH, &["step reboot"]);
    assert_eq!(list_rebooted(), [false, false, true, false]);
    assert_none_failed(&[&service], begun, now());
    drop(service);

    offer(bastion, 3, ASK_FOR_REBOOT);
    offer(plane, 3, ASK_FOR_REBOOT);
    done(&cluster, &PATCH, &[]);
    assert_eq!(list_rebooted(), [true, true, true, false]);
    assert_eq!(Vec::from_iter(all.iter().map(read_version)), ["3"; 4]);
    plane.sh("mountpoint /var/lib/etcd");
    cluster.ok(&["validate", "--wait", "3m"]);
    cluster.ok(&PATCH).says(&["Nothing to install"]);

    second.sh("mkdir -p /boot && touch /boot/vmlinuz-9.9");
    cluster.ok(&PATCH).says(&[&second.slot, "reboot"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}

/// The host has a repository that does not answer, and one with a newer kubelet.
pub fn with_dnf(cluster: &Cluster<'_>, host: &Machine) {
    offer(host, 1, "true");
    offer(host, 2, "false");
    cluster.run(&PATCH).expect(5).says(&["not all updates", "--force"]);
    let forced = [&PATCH[..], &["--force", "--yes"]].concat();
    cluster.run(&forced).expect(7).says(&["cannot be installed", "sample"]);
    offer(host, 3, "true");
    cluster.ok(&forced);
    host.sh(&format!("rpm --query sample-3 kubelet-{}", cluster.lab.kubernetes()));
    host.sh("rpm --erase sample && rm /etc/yum.repos.d/updates.repo");
}
