//! The API of real Kubernetes behind a load balancer, asked ten times a second while that comes and while the control plane is replaced.

use crate::lab::account::account;
use crate::lab::live::LONG;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::support::cluster::{Cluster, HA};
use crate::support::lab::{Lab, until};

pub fn loses_no_request(lab: &Lab) {
    let before = account(lab);
    let cluster = Cluster::real(lab, "balanced", false);
    let plain = cluster.spec(HA).count("nodes", 1);
    cluster.ok(&["create", "cluster", "-f", &cluster.write("api.toml", &plain), "--yes"]);
    cluster.assert_ready(4);
    let api = Probe::api(&cluster);
    until("an answer", LONG, || api.answered_between(0.0, now()));
    let watched = |words: &[&str]| {
        let begun = now();
        let done = cluster.run_within(&[words, &["--yes"]].concat(), LONG * 2).expect(0);
        println!("{}: {:.0} s", words[0], now() - begun);
        assert_none_failed(&[&api], begun, now());
        done
    };
    let spec = plain.balanced().set("name = \"control-plane\"", "machine_type", "\"t3.large\"");
    watched(&["update", "-f", &cluster.write("api.toml", &spec)]);
    let name = format!("api.{}", cluster.name);
    let addresses = String::from_utf8(lab.exec(&["getent", "hosts", &name]).stdout).unwrap();
    assert!(addresses.starts_with("127.") && addresses.lines().count() == 1, "not the balancer: {addresses}");
    watched(&["rolling-update"]).says(&["3 created, 3 deleted"]);
    drop(api);
    cluster.assert_ready(4);
    cluster.assert_no_op();
    cluster.ok(&["delete", "cluster", &cluster.name, "--yes", "--purge"]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
}
