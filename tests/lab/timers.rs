//! The units of docs/unattended.md under systemd, on a machine outside of the cluster. Only their names and times are changed.

use std::process::Command;
use std::time::{Duration, Instant};

use crate::lab::hosts::{applied, done};
use crate::lab::rack::rack;
use crate::lab::recovery::{terminate, with_volume};
use crate::support::cluster::{Cluster, Done, HA};
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machine};

const GUIDE: &str = include_str!("../../docs/unattended.md");
/// A debug build reads them from the checkout.
const TEMPLATES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/templates");
const METRICS: &str = "/var/lib/prometheus/node-exporter";

fn install_runner(cluster: &Cluster<'_>, runner: &Machine) {
    let bundle = cluster.bundle().display().to_string();
    let home = Done::of(cluster.lab.exec(&["printenv", "HOME"])).out.trim().to_owned();
    runner.sh(&format!("mkdir -p {TEMPLATES} {bundle} {home} {METRICS} /etc/systemd/system/kubewright@.service.d"));
    let keys = format!("{home}/.ssh");
    for (from, to) in [
        (env!("CARGO_BIN_EXE_kubewright"), "/usr/local/bin/kubewright"),
        (&bundle, &bundle),
        (&keys, &keys),
        (TEMPLATES, TEMPLATES),
    ] {
        assert!(Command::new("cp").args(["-rLT", from, &runner.file(to)]).status().expect("cp").success());
    }
    runner.sh(&format!("useradd --home-dir {home} kubewright && chown -R kubewright {bundle} {home} {METRICS}"));

    let write =
        |name: &str, text: &str| std::fs::write(runner.file(&format!("/etc/systemd/system/{name}")), text).expect("a unit");
    for (name, unit) in GUIDE.split("```").filter_map(|block| block.strip_prefix("ini\n# ")?.split_once('\n')) {
        let unit = unit.replace("s3://acme-state", &cluster.state).replace("=prod", &format!("={}", cluster.name));
        write(name, &unit.replace("5min", "20s\nAccuracySec=1s").replace("repair --yes", "repair --after 45s --yes"));
    }
    let variables = Done::of(cluster.lab.exec(&["sh", "-c", "env | grep ^AWS_ | grep -v ENDPOINT | xargs"])).out;
    write("kubewright@.service.d/lab.conf", &format!("[Service]\nEnvironment={variables}"));
    runner.sh("cd /etc/systemd/system && cp kubewright@repair.service kubewright@second.service");
    runner.sh(GUIDE.lines().find(|line| line.starts_with("systemctl enable")).expect("a command"));
    runner.sh("systemctl start kubewright@second.timer");
}

pub fn repair(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "timer", true);
    let [runner] = &rack(&mut cluster, ["public"]);
    cluster.way = "exec";
    let access = format!("[\"203.0.113.0/24\", \"{}/32\"]", runner.public);
    let spec = cluster.spec(HA).count("nodes", 1).set("[ssh]", "access", &access).set("[api]", "access", &access);
    applied(&cluster, "create", &with_volume(&spec), &[]);
    cluster.assert_ready(4);
    install_runner(&cluster, runner);

    let count = |words: &str| runner.sh("journalctl --unit 'kubewright@*' --output cat").matches(words).count();
    let wait_for = |words: &str, times: usize| {
        until(words, Duration::from_secs(600), || {
            std::thread::sleep(Duration::from_secs(2));
            count(words) >= times
        });
    };
    let expect_repair = |case: &str, words: &str| {
        let (begun, times) = (Instant::now(), count(words) + 1);
        wait_for(words, times);
        cluster.assert_ready(4);
        assert_eq!(count(words), times, "{case}: both runners have acted");
        println!("{case}: valid again after {} s", begun.elapsed().as_secs());
    };
    let worker = || machine(lab, "nodes-us-east-1a-1");
    wait_for("Nothing to repair", 2);

    cluster.kubectl(&["create", "secret", "generic", "last"]);
    terminate(lab, "control-plane", 2);
    expect_repair("two of three control-plane nodes", "Restored from etcd's volume:");
    cluster.kubectl(&["get", "secret", "last"]);
    worker().sh("systemctl stop kubelet");
    expect_repair("a stopped kubelet", "Rebooted: nodes");
    wait_for("Nothing to repair", count("Nothing to repair") + 2);
    lab.ask(&["cut", &worker().instance]);
    expect_repair("a cut network", "Replaced: nodes");
    terminate(lab, "nodes", 1);
    expect_repair("a terminated worker", "Replaced: nodes");

    // The second successor dies too.
    terminate(lab, "nodes", 1);
    let has_given_up = format!("grep -h '^kubewright_repairs_given_up.* 1$' {METRICS}/kubewright-status.prom || true");
    until("the metric of a repair that gave up", Duration::from_secs(180), || !runner.sh(&has_given_up).is_empty());
    runner.sh(&format!("grep kubewright_etcd_member_healthy {METRICS}/kubewright-validate.prom"));
    runner.sh("systemctl stop 'kubewright@*.timer'");
    assert_eq!(count("Replaced: nodes"), 2);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge", "--lock-wait", "1m"], &[]);
}
