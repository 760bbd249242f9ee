//! Twelve workers with a real sshd behind a bastion, which are more than kubewright works on at a time. Kubernetes is a stand-in.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::CommandFactory;

use crate::support::cluster::Cluster;
use crate::support::lab::Lab;

/// What the output of a command must show.
enum Shows {
    /// Exit code 0, and these words.
    Success(&'static str),
    /// Any exit code of kubewright's own. The stand-ins have no etcd and renew no certificate, and this cluster is not of hosts.
    AnEnd,
}

/// In the order in which they run. `FILE` is a new file, `SPEC` the cluster's own, and `STATE` another store.
const COMMANDS: &[(&str, Shows)] = &[
    ("validate", Shows::Success("13 nodes")),
    ("status", Shows::Success("12 of 12")),
    ("get instances", Shows::Success("nodes-us-east-1a-12")),
    ("update --detailed-exitcode", Shows::Success("")),
    ("update --set instance_group.nodes.labels.team=blue --yes", Shows::Success("")),
    ("rollback --to 1 --yes", Shows::Success("")),
    ("apply -f SPEC --yes", Shows::Success("")),
    ("reconcile -f SPEC --yes", Shows::Success("")),
    ("diff", Shows::Success("")),
    ("outdated", Shows::AnEnd),
    ("certs status", Shows::AnEnd),
    ("dump --out FILE", Shows::Success("")),
    ("ssh nodes -- true", Shows::Success("")),
    ("logs nodes-us-east-1a-12 containerd -n 1", Shows::Success("")),
    ("repair --yes", Shows::AnEnd),
    ("rolling-update --patch", Shows::AnEnd),
    ("rolling-update --all", Shows::AnEnd),
    ("upgrade --to 1.34.99", Shows::AnEnd),
    ("etcd status", Shows::AnEnd),
    ("etcd defrag --yes", Shows::AnEnd),
    ("etcd snapshot", Shows::AnEnd),
    ("etcd import STATE", Shows::AnEnd),
    ("etcd restore latest --yes", Shows::AnEnd),
    ("recover -f SPEC", Shows::AnEnd),
    ("adopt -f SPEC", Shows::AnEnd),
    ("unmanage", Shows::AnEnd),
    ("bake nodes", Shows::AnEnd),
    ("state copy --to STATE", Shows::AnEnd),
    ("state move --to STATE", Shows::AnEnd),
    ("state activate", Shows::AnEnd),
    ("stop", Shows::AnEnd),
    ("start", Shows::AnEnd),
    ("delete instance nodes-us-east-1a-12", Shows::AnEnd),
    ("scale nodes --count 11 --yes", Shows::Success("")),
    ("certs renew", Shows::AnEnd),
    ("certs rotate encryption-key", Shows::AnEnd),
    ("certs rotate ca", Shows::AnEnd),
    ("delete cluster crowd.k8s.example.com --yes", Shows::Success("0 remain")),
];

/// The commands that ask no worker.
const OTHERS: &[&str] = &[
    "bundle create",
    "completion",
    "etcd list",
    "export credential",
    "export iam-policy",
    "export karpenter",
    "export kubeconfig",
    "export terraform",
    "history",
    "import kops",
    "lock break",
    "lock status",
    "render",
    "schema",
    "version",
    // It opens a tunnel to one machine.
    "proxy",
    // It is `update` after an editor.
    "edit",
    // It asks the hosts of another cluster, as `adopt` does.
    "import kubeadm",
];

/// Fails before any machine is started, if the parser has a command that neither list has.
fn assert_no_command_is_left_out() {
    let (mut waiting, mut missing) = (vec![(String::new(), kubewright::cli::args::Cli::command())], BTreeSet::new());
    while let Some((name, command)) = waiting.pop() {
        let below = command.get_subcommands().filter(|below| below.get_name() != "help");
        waiting.extend(below.map(|below| (format!("{name}{} ", below.get_name()), below.clone())));
        let mut lines = COMMANDS.iter().map(|(line, _)| line).chain(OTHERS).chain(&["create cluster"]);
        if !command.has_subcommands() && !lines.any(|line| format!("{line} ").starts_with(&name)) {
            missing.insert(name);
        }
    }
    assert!(missing.is_empty(), "add these to COMMANDS or to OTHERS: {missing:?}");
}

pub fn every_command_ends(lab: &Lab) {
    assert_no_command_is_left_out();
    let cluster = Cluster::new(lab, "crowd", false);
    let spec = cluster.spec(include_str!("../../clusters/private-bastion.toml")).count("nodes", 12).count("control-plane", 1);
    let spec = spec.set("schema", "prevent_destroy", "false").set("[aws]", "zones", "[\"us-east-1a\"]");
    let (spec, limit) = (cluster.write("crowd.toml", &spec), Duration::from_secs(600));
    cluster.run_within(&["create", "cluster", "-f", &spec, "--yes"], limit).expect(0);
    for (line, shows) in COMMANDS {
        let line = line.replace("FILE", &cluster.path("file")).replace("SPEC", &spec);
        let line = line.replace("STATE", &format!("file://{}", cluster.path("other")));
        let done = cluster.run_within(&Vec::from_iter(line.split(' ')), limit);
        for words in ["left out", "no answer came in time", "(through "] {
            assert!(!done.err.contains(words), "{line}: {}", done.err);
        }
        match shows {
            Shows::Success(words) => done.expect(0).says(&[words]),
            Shows::AnEnd => assert!(done.code.is_some_and(|code| code < 100), "{line}: {done:?}"),
        }
    }
}
