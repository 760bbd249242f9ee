//! What a spec gets that names no image, Debian 13; and containerd 2, which an image of a company's own may have.

use std::process::Stdio;
use std::time::Duration;

use crate::lab::hosts::{applied, done, restores};
use crate::lab::kubernetes::{deploy, get, pods};
use crate::support::cluster::{Cluster, MINIMAL, Spec};
use crate::support::lab::{Lab, wait};
use crate::support::machine::machine;

/// `acme/debian-13-containerd-2-amd64-20261102` of the emulator.
const OWN: &str = "ami-0c2d1320261102860";

pub fn make_debian_13(lab: &Lab) {
    // The first time it takes minutes.
    let mut making = lab.command(&["debian"]).stdin(Stdio::null()).spawn().expect("the lab's program");
    assert!(
        wait(&mut making, Duration::from_secs(1800)).success(),
        "the lab could not make Debian 13; what it said stands above"
    );
}

/// Ubuntu 26.04 has these in place of sudo and GNU's programs.
pub fn rust_programs(lab: &Lab) {
    make_debian_13(lab);
    let cluster = Cluster::real(lab, "resolute", false);
    applied(&cluster, "create", &Spec(cluster.spec(MINIMAL).0.replace("debian-12", "ubuntu-26.04")), &[]);
    let plane = machine(lab, "control-plane-us-east-1a-1");
    let versions = plane.sh("sudo --version 2>&1; readlink /usr/bin/mktemp /usr/bin/sha256sum");
    assert!(versions.contains("sudo-rs") && versions.matches("/cargo/").count() == 2, "{versions}");
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    cluster.assert_ready(2);
    cluster.assert_no_op();
    done(&cluster, &["certs", "renew"], &[]);
    restores(&cluster, &[]);
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes"]).says(&["0 remain"]);
}

pub fn thirteen(lab: &Lab) {
    make_debian_13(lab);
    let cluster = Cluster::real(lab, "thirteen", false);
    let mut spec = cluster.spec(MINIMAL);
    assert_eq!(spec.0.matches("image = \"debian-12\"\n").count(), 2);
    spec = Spec(spec.0.replace("image = \"debian-12\"\n", "").replace("[ssh]\n", "[ssh]\nuser = \"admin\"\n"));
    spec.0 += &format!(
        "\n[[instance_group]]\nname = \"own\"\nrole = \"node\"\ncount = 1\nmachine_type = \"t3.large\"\nimage = \"{OWN}\"\n"
    );
    let file = cluster.write("thirteen.toml", &spec);
    cluster.ok(&["create", "cluster", "-f", &file, "--yes"]).says(&["3 of 3 nodes joined"]);
    cluster.assert_ready(3);
    cluster.assert_no_op();
    for (slot, containerd) in
        [("control-plane-us-east-1a-1", " 1.7."), ("nodes-us-east-1a-1", " 1.7."), ("own-us-east-1a-1", " v2.3.")]
    {
        let machine = machine(lab, slot);
        assert!(machine.sh("cat /etc/debian_version").starts_with("13"), "{slot}");
        let version = machine.sh("containerd --version");
        assert!(version.contains(containerd), "{slot}: {version}");
    }
    deploy(&cluster);
    let web = pods(&cluster, "web");
    assert_eq!(web.len(), 3, "{web:?}");
    for (from, to) in web.iter().flat_map(|from| web.iter().map(move |to| (from, to))) {
        let answer = get(&cluster, &from.name, &format!("http://{}:8080/", to.address));
        assert_eq!(answer.as_deref(), Some(&*to.name), "from {} to {}", from.node, to.node);
    }
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes"]).says(&["0 remain"]);
}
