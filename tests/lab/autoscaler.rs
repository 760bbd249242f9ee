//! cluster-autoscaler on real Kubernetes, while iam-simulate enforces its role and the exported boundary.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use crate::lab::account::account;
use crate::lab::hosts::{applied, done};
use crate::lab::kubernetes::{deploy_steady, pods};
use crate::lab::minors::apply_flannel;
use crate::lab::permissions::log_in;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::scaling::{aws, eventually, example, of_node, plane, ready};
use crate::lab::settings::with;
use crate::support::cluster::{Cluster, Spec};
use crate::support::lab::{Lab, until};

const PENDING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/autoscaler.yaml");
const CILIUM_TAINT: &str = "node.cilium.io/agent-not-ready:NoSchedule";
/// Only the first worker has this image.
const RARE: &str = "registry.example.com/shop:1";
const OPERATOR: &str = "scaler";
/// The lab's endpoints, and seconds in place of waits of ten minutes.
const FLAGS: &str = r#"
[features.args.cluster-autoscaler]
cloud-config = "/lab-endpoints.conf"
scan-interval = "3s"
scale-down-delay-after-add = "20s"
scale-down-unneeded-time = "20s"
unremovable-node-recheck-timeout = "5s"
"#;

pub fn adds_and_removes_a_machine(lab: &Lab) {
    let mirror = lab.ask(&["images", "cluster-autoscaler", "--kubernetes", &lab.kubernetes()]);
    let list_resources = || account(lab).without("iam-user").without("iam-policy");
    let before = list_resources();
    let mut cluster = Cluster::real(lab, "elastic", false);
    let spec = write_spec(&cluster, mirror.trim());
    let stack = cluster.ok(&["export", "iam-policy", "-f", &cluster.write("spec.toml", &spec), "--user", OPERATOR]).out;
    let stack = cluster.write("iam.json", &Spec(stack));
    log_in(&mut cluster, &[OPERATOR, "--stack", &stack]);
    applied(&cluster, "create", &spec, &[]);
    apply_flannel(&cluster);

    let workers = grows_for_pending_pods(&cluster);
    cluster.ok(&["update", "--detailed-exitcode"]);
    shrinks_without_a_failed_request(&cluster, &workers);
    cluster.ok(&["validate", "--wait", "3m"]);
    assert_only_its_role_has_scaled(&cluster);
    spares_a_failed_roll(&cluster);
    assert_nothing_was_refused(&cluster);

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
    crate::lab::pod_roles::remove_buckets(lab);
    list_resources().assert_same_as(&before);
    println!("{}", lab.ask(&["iam", "check", "--user", OPERATOR]));
}

/// The example, with the role of its own and the tainted group that `production.toml` gives the autoscaler.
fn write_spec(cluster: &Cluster<'_>, mirror: &str) -> Spec {
    let boundary = kubewright::desired::boundary::arn(&cluster.name, "aws", "123456789012");
    let spec = example(cluster).set("[features]", "cluster_autoscaler", "true");
    let spec = with(&spec, "[features]", "pod_roles = true").set("[iam]", "permissions_boundary", &format!("'{boundary}'"));
    let spec = Spec(spec.0.replace("name = \"nodes\"\n", "name = 'nodes'\nrolling_update.wait_for_pods = '60s'\n"));
    let spec = spec.0.replace("spot = true\n", "spot = true\ntaints = ['spot=true:NoSchedule']\n");
    Spec(format!("{spec}{FLAGS}\n[[registries]]\nname = 'registry.k8s.io'\nmirrors = ['{mirror}']\n"))
}

/// The workers that the cluster has ever had, each with its state in EC2.
fn list_workers(cluster: &Cluster<'_>) -> Vec<(String, String)> {
    let query = "--query=Reservations[].Instances[].[InstanceId, State.Name]";
    let rows = aws(cluster.lab, &["ec2", "describe-instances", "--filters=Name=tag:kubewright.io/role,Values=node", query]);
    rows.lines().filter_map(|row| row.split_once('\t')).map(|(id, state)| (id.into(), state.into())).collect()
}

fn list_nodes(cluster: &Cluster<'_>) -> Vec<String> {
    let names = cluster.kubectl(&["get", "nodes", "-l", "!node-role.kubernetes.io/control-plane", "-o", "name"]);
    names.lines().map(|name| name.trim_start_matches("node/").to_owned()).collect()
}

/// The autoscaler knows an empty group by its tags, and another one by a Node. Returns all workers.
fn grows_for_pending_pods(cluster: &Cluster<'_>) -> BTreeSet<String> {
    let first = ready(cluster, "nodes");
    assert_eq!((first.len(), list_workers(cluster).len()), (1, 1));
    cluster.kubectl(&["apply", "-f", PENDING]);
    start_as_with_cilium(cluster, &first[0]);
    eventually("the start of the pending pods", || {
        cluster.kubectl(&["get", "deployments", "job", "pair", "-o", "jsonpath={.items[*].status.readyReplicas}"]) == "1 2"
    });
    let (job, pair) = (pods(cluster, "job"), pods(cluster, "pair"));
    assert_eq!(ready(cluster, "batch"), [job[0].node.clone()]);
    assert!(cluster.kubectl(&["logs", &job[0].name]).contains("serving"));
    let used: BTreeSet<String> = job.into_iter().chain(pair).map(|pod| pod.node).collect();
    let launched: BTreeSet<String> = list_workers(cluster).into_iter().map(|(id, _)| id).collect();
    assert!(used.len() == 3 && used.contains(&first[0]), "{used:?}");
    assert_eq!(launched, used, "a machine was launched that no pod needs");
    used
}

/// Cilium's operator taints a new Node until its agent is ready. The pods wait for that, and need no further machine.
fn start_as_with_cilium(cluster: &Cluster<'_>, old: &str) {
    let mut new = BTreeSet::new();
    until("two new Nodes", Duration::from_secs(400), || {
        for node in list_nodes(cluster).into_iter().filter(|node| node != old) {
            if new.insert(node.clone()) {
                cluster.kubectl(&["taint", "node", &node, CILIUM_TAINT]);
            }
        }
        new.len() >= 2
    });
    cluster.kubectl(&["wait", "--for=condition=Ready", "nodes", "--all", "--timeout=300s"]);
    // Nothing is to happen during several scans.
    std::thread::sleep(Duration::from_secs(15));
    assert_eq!(list_workers(cluster).len(), 3, "a machine was launched for a pod whose Node is starting");
    new.iter().for_each(|node| drop(cluster.kubectl(&["taint", "node", node, &format!("{CILIUM_TAINT}-")])));
}

/// Both machines of `nodes` run pods of a Service, so the autoscaler has to evict some.
fn shrinks_without_a_failed_request(cluster: &Cluster<'_>, workers: &BTreeSet<String>) {
    deploy_steady(cluster);
    assert_eq!(BTreeSet::from_iter(pods(cluster, "steady").into_iter().map(|pod| pod.node)).len(), 2);
    let probe = Probe::service(cluster, &plane(cluster.lab), "steady");
    eventually("the Service's first answer", || probe.answered_between(0.0, now()));
    assert!(list_workers(cluster).iter().all(|(_, state)| state == "running"), "a machine was removed while it was needed");

    let begun = now();
    cluster.kubectl(&["delete", "deployments", "-l", "needs=machine"]);
    eventually("from unneeded machines to deleted Nodes", || list_nodes(cluster).len() == 1);
    cluster.kubectl(&["rollout", "status", "deployment/steady", "--timeout=120s"]);
    assert_none_failed(&[&probe], begun, now());

    let kept = ready(cluster, "nodes");
    let expected = workers.iter().map(|id| (id.clone(), if kept.contains(id) { "running" } else { "terminated" }.to_owned()));
    let expected = BTreeSet::from_iter(expected);
    eventually("the end of their instances", || BTreeSet::from_iter(list_workers(cluster)) == expected);
    let sizes = "--query=AutoScalingGroups[].DesiredCapacity";
    assert_eq!(aws(cluster.lab, &["autoscaling", "describe-auto-scaling-groups", sizes]), "0\t1");
}

/// Both the old machine and its successor look unneeded for longer than the autoscaler waits, and the successor gets a taint.
fn spares_a_failed_roll(cluster: &Cluster<'_>) {
    cluster.kubectl(&["delete", "deployment", "steady"]);
    let old = list_nodes(cluster).remove(0);
    of_node(cluster.lab, &old).sh(&format!("ctr -n k8s.io images tag --force lab.local/toolbox:1 {RARE}"));
    cluster.kubectl(&["create", "deployment", "till", "--image", RARE, "--replicas=2", "--", "/usr/local/bin/toolbox", "serve"]);
    cluster.kubectl(&["rollout", "status", "deployment/till", "--timeout=120s"]);
    let before = pods(cluster, "till");

    let roll = ["rolling-update", "--all", "--instance-group", "nodes", "--yes"];
    cluster.run_within(&roll, Duration::from_secs(900)).expect(1).says(&["is back in service"]);
    assert!(pods(cluster, "till").iter().any(|pod| before.iter().any(|old| old.name == pod.name)), "no old pod has stayed");
    // Nothing is to happen for twice the time after which an unneeded machine is removed.
    std::thread::sleep(Duration::from_secs(40));
    assert_eq!((list_nodes(cluster).len(), ready(cluster, "nodes").len()), (2, 2));

    cluster.kubectl(&["apply", "-f", PENDING]);
    cluster.kubectl(&["delete", "deployment", "job"]);
    cluster.kubectl(&["rollout", "status", "deployment/pair", "--timeout=200s"]);
}

/// The autoscaler carries on after many refusals of the API server and of AWS, and only logs them.
fn assert_nothing_was_refused(cluster: &Cluster<'_>) {
    let log = cluster.kubectl(&["-n", "kube-system", "logs", "daemonset/cluster-autoscaler"]);
    let is_refusal = |line: &&str| ["forbidden", "AccessDenied", "Unauthorized"].iter().any(|word| line.contains(word));
    assert_eq!(Vec::from_iter(log.lines().filter(is_refusal)), [""; 0]);
    let restarts = "jsonpath={.items[*].status.containerStatuses[*].restartCount}";
    assert_eq!(cluster.kubectl(&["-n", "kube-system", "get", "pods", "-l", "app=cluster-autoscaler", "-o", restarts]), "0");
}

/// The log of IAM's questions outlasts a test, but the ARN of a group is unique.
fn assert_only_its_role_has_scaled(cluster: &Cluster<'_>) {
    let path = r#"jsonpath={.spec.template.spec.containers[0].env[?(@.name=="AWS_ROLE_ARN")].value}"#;
    let role = cluster.kubectl(&["-n", "kube-system", "get", "daemonset/cluster-autoscaler", "-o", path]);
    assert!(role.contains("autoscaler"), "{role}");
    let log = std::fs::read_to_string(cluster.lab.folder.join("run/iam.jsonl")).expect("the log of IAM's questions");
    let arns = "--query=AutoScalingGroups[].AutoScalingGroupARN";
    for group in aws(cluster.lab, &["autoscaling", "describe-auto-scaling-groups", arns]).split_whitespace() {
        for action in ["autoscaling:SetDesiredCapacity", "autoscaling:TerminateInstanceInAutoScalingGroup"] {
            let entries = log.lines().filter(|line| line.contains(group) && line.contains(&format!("[\"{action}\"")));
            let entries = entries.map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
            let callers = BTreeSet::from_iter(entries.map(|entry| format!("{} {}", entry["name"], entry["stack_user"])));
            assert_eq!(callers, [format!("{role:?} {OPERATOR:?}")].into(), "{action} on {group}");
        }
    }
}
