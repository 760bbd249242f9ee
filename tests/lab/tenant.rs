//! A cluster in a VPC of others gets roles and a load balancer for its API, and takes those of Services along:
//! the real SDK on the emulator, with stand-ins for Kubernetes.

use crate::lab::account::account;
use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::Lab;
use crate::support::machine::machine;

pub fn leaves_no_trace(lab: &Lab) {
    let python = lab.folder.join("cache/venv/bin/python").display().to_string();
    let others = |words: &[&str]| Done::of(lab.exec(&[&[&python, "-c", include_str!("tenant.py")], words].concat())).expect(0);
    others(&["network"]);
    let before = account(lab);
    let cluster = Cluster::new(lab, "tenant", false);
    let spec = cluster.spec(include_str!("../../clusters/existing-vpc.toml")).count("nodes", 1).balanced();
    let apply = |verb: &str, keys: &str| {
        let text = keys.replace("AWS/", "arn:aws:iam::aws:policy/") + "\n" + &spec.0;
        cluster.ok(&[verb, "-f", &cluster.write("tenant.toml", &Spec(text)), "--yes"]);
        cluster.ok(&["update", "--detailed-exitcode"]).says(&["No changes: the account matches the spec"]);
    };
    apply("create", "tags.team = 'blue'\niam.control_plane_policies = ['AWS/ReadOnlyAccess']");
    apply(
        "update",
        "tags.owner = 'ops'\niam = { node_policies = ['AWS/ReadOnlyAccess'], permissions_boundary = 'AWS/PowerUserAccess' }",
    );
    // The control plane has no public address: only the balancer leads there.
    cluster.assert_ready(2);
    others(&["balancers", &cluster.name, &machine(lab, "nodes-us-east-1a-1").instance]);
    let deleted = cluster.ok(&["delete", "cluster", &cluster.name, "--volumes", "--yes"]);
    deleted.says(&["classic load balancer classic", "target group web", "IAM role node", "API load balancer", "0 remain"]);
    account(lab).assert_same_as(&before);
}
