//! `bundle create` with the real skopeo and a real registry on loopback, which hold the lab's files at the release servers' paths.

use std::process::Command;

use crate::lab::hosts::{applied, done};
use crate::support::cluster::{Cluster, Done, MINIMAL};
use crate::support::lab::Lab;
use crate::support::machine::machines;

/// Arguments: the lab's bundle, its version, and the command to run while the mirror and the registry are there.
const PUBLISH: &str = include_str!("publish.sh");

pub fn makes_a_cluster(lab: &Lab) {
    let install = "command -v skopeo && command -v docker-registry || apt-get install -qq -y --no-install-recommends skopeo docker-registry";
    Done::of(Command::new("sh").args(["-c", install]).output().expect("apt")).expect(0);
    let cluster = Cluster::real(lab, "offline", false);
    let spec = cluster.spec(MINIMAL).bundle(&cluster.folder.path().join("bundle"));
    let (file, mirror) = (cluster.write("spec.toml", &spec), format!("file://{}", cluster.path("mirror")));
    let create = [env!("CARGO_BIN_EXE_kubewright"), "bundle", "create", "-f", &file, "--mirror", &mirror];
    let mut publish = lab.command(&[
        "exec",
        "--",
        "bash",
        "-c",
        PUBLISH,
        "publish",
        &cluster.bundle().display().to_string(),
        &lab.kubernetes(),
    ]);
    Done::of(crate::support::lab::finish(publish.args(create).current_dir(cluster.folder.path())))
        .expect(0)
        .says(&["Bundle of Kubernetes"]);

    // New machines have the lab's images already, so this proves the archives separately.
    applied(&cluster, "create", &spec, &[]).says(&["2 of 2 nodes joined"]);
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    let worker = &machines(lab)[1];
    let image = format!("registry.k8s.io/kube-scheduler:v{}", lab.kubernetes());
    worker.sh(&format!("ctr -n k8s.io images rm --sync {image}"));
    worker.import(&cluster.folder.path().join(format!("bundle/images/kube-scheduler-v{}.tar", lab.kubernetes())));
    assert!(worker.sh(&format!("ctr -n k8s.io run --rm {image} proof kube-scheduler --version")).contains(&lab.kubernetes()));
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
}
