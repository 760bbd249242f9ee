//! `clusters/production.toml`, through the steps of its own header, under the exported policies.

use std::fs;
use std::time::Duration;

use kubewright::spec::{Assignment, assign};

use crate::lab::account::account;
use crate::lab::defaults::{add_colleague, deploy_stack, list_differences, provide_default_minor, type_line};
use crate::lab::minors::Restored;
use crate::lab::pod_roles::{buckets, remove_buckets};
use crate::lab::scaling::{aws, plane};
use crate::support::cluster::{Cluster, Done};
use crate::support::lab::{Lab, until};

const SPEC: &str = include_str!("../../clusters/production.toml");
const GUIDE: &str = include_str!("../../docs/production.md");
const STATE: &str = "--state s3://kubewright-lab";
/// Besides the lab's mirrors and settings, and the names of two logins.
const DIFFERENCES: [&str; 2] = ["features.cluster_autoscaler=false", "instance_group.nodes.scale.min=1"];
/// The lab has no GitHub, and a file in the machine's bundle takes the place of a download.
const MIRROR_OF_CRDS: &str = r#"
[[scripts]]
name = "crds"
groups = ["control-plane"]
run = """
for name in load-balancer-crds volumesnapshotclasses volumesnapshotcontents volumesnapshots; do
  curl -fsS --create-dirs -O --output-dir /var/lib/kubewright/bundle/manifests https://packages.lab.internal/$name.yaml
done
"""
"#;

pub fn live(lab: &Lab) {
    let _restored = Restored(lab);
    let version = provide_default_minor(lab);
    let mut cluster = Cluster::real(lab, "prod", true);
    write_spec(&cluster, version);
    let list_resources = || account(lab).without("iam-user").without("iam-policy");
    let before = list_resources();
    buckets(lab);

    assert!(SPEC.contains("#   aws iam enable-outbound-web-identity-federation\n"));
    // The lab's account begins with it enabled.
    aws(lab, &["iam", "disable-outbound-web-identity-federation"]);
    aws(lab, &["iam", "enable-outbound-web-identity-federation"]);
    fs::write(cluster.path("iam.json"), type_from_header(&cluster, "export iam-policy", &["--user", "alice"]).out).unwrap();
    deploy_stack(&mut cluster);
    type_from_header(&cluster, "create cluster", &[]).says(&["Nothing was changed"]);
    type_from_header(&cluster, "create cluster", &["--yes"]).says(&["4 of 4 nodes joined"]);
    type_from_header(&cluster, "export kubeconfig", &[]);
    fs::copy(cluster.path("team.yaml"), cluster.path("kubeconfig")).unwrap();
    run(&cluster, "validate --wait 15m");

    assert_is_private_and_balanced(&cluster);
    try_restore(&cluster);
    assert_controllers_have_own_roles(&cluster);
    assert_controllers_cannot_reach_the_control_plane(&cluster);
    assert_page_is_served(&cluster, version);
    assert_developer_may_only_edit_apps(&cluster);
    plane(lab).sh("systemctl start kubewright-snapshot || { journalctl -u kubewright-snapshot >&2; false; }");
    run(&cluster, "etcd list").says(&["on schedule"]);
    run(&cluster, "update -f clusters/production.toml --detailed-exitcode");

    let delete = format!("delete cluster {} --volumes --purge --yes", cluster.name);
    type_line(&cluster, &format!("kubewright {delete} {STATE}"), &[]).expect(6).says(&["prevent_destroy"]);
    run(&cluster, "update --set prevent_destroy=false --yes");
    let deleted = run(&cluster, &delete);
    deleted.says(&["of PVC apps/data", "of external-dns", "0 remain"]);
    assert!(!deleted.out.contains("in the way"), "{}", deleted.out);
    remove_buckets(lab);
    list_resources().assert_same_as(&before);
    println!("{}", lab.ask(&["iam", "check", "--user", "alice"]));
}

fn write_spec(cluster: &Cluster<'_>, version: &str) {
    let text = SPEC.replace("role/platform", "user/alice").replace("role/developers", "user/bob") + MIRROR_OF_CRDS;
    let differences = list_differences(cluster.lab, version);
    let edits = differences.iter().map(String::as_str).chain(DIFFERENCES).map(|edit| Assignment::set(edit).unwrap());
    fs::create_dir(cluster.path("clusters")).unwrap();
    fs::write(cluster.path("clusters/production.toml"), assign(text.as_bytes(), &Vec::from_iter(edits)).unwrap().0).unwrap();
}

fn type_from_header(cluster: &Cluster<'_>, command: &str, more: &[&str]) -> Done {
    let mut lines = SPEC.lines().filter_map(|line| line.strip_prefix("#   ")?.split("  ").next());
    let line = lines.find(|line| line.starts_with(&format!("kubewright {command}"))).expect("a line of the header");
    type_line(cluster, &line.replace("--state s3://BUCKET", STATE), more).expect(0)
}

fn run(cluster: &Cluster<'_>, command: &str) -> Done {
    type_line(cluster, &format!("kubewright {command} {STATE}"), &[]).expect(0)
}

/// As alice, by her login.
fn kubectl(cluster: &Cluster<'_>, command: &str) -> String {
    type_line(cluster, &format!("kubectl {command}"), &[]).expect(0).out
}

/// Types the guide's trial restore. A line that has to fail has the error in its comment.
fn try_restore(cluster: &Cluster<'_>) {
    let block = GUIDE.split_once("Try a restore").unwrap().1.split("```").nth(1).unwrap();
    let mut id = String::new();
    for line in block.trim().lines() {
        let command = line.split('#').next().unwrap().replace("--state s3://BUCKET", STATE).replace("ID", &id);
        let done = type_line(cluster, &command, &[]);
        if line.ends_with("# NotFound") {
            done.expect(1).says(&["NotFound"]);
        } else if let Some(word) = done.expect(0).out.split_whitespace().find(|word| word.contains("Z-")) {
            id = word.trim_end_matches([':', ',', '.']).into();
        }
    }
    run(cluster, "validate --wait 15m");
}

fn assert_is_private_and_balanced(cluster: &Cluster<'_>) {
    let public = "Reservations[].Instances[?PublicIpAddress].Tags[][] | [?Key=='kubewright.io/role'].Value";
    let roles = aws(cluster.lab, &["ec2", "describe-instances", "--query", public]);
    assert_eq!(Vec::from_iter(roles.split_whitespace()), ["bastion"; 2]);
    let group = aws(cluster.lab, &["elbv2", "describe-target-groups", "--query", "TargetGroups[0].TargetGroupArn"]);
    let states = "TargetHealthDescriptions[].TargetHealth.State";
    let health = aws(cluster.lab, &["elbv2", "describe-target-health", "--target-group-arn", &group, "--query", states]);
    assert_eq!(health, "healthy\thealthy\thealthy");
    assert!(kubectl(cluster, "auth whoami").contains("iam:user/alice"));
    assert_eq!(kubectl(cluster, "get nodes -o wide").matches("containerd://2.3").count(), 4);
}

fn assert_controllers_have_own_roles(cluster: &Cluster<'_>) {
    let path = r#"'jsonpath={.items[*].spec.containers[*].env[?(@.name=="AWS_ROLE_ARN")].value}'"#;
    let roles = kubectl(cluster, &format!("get pods --namespace kube-system --output {path}"));
    assert_eq!(std::collections::BTreeSet::from_iter(roles.split_whitespace()).len(), 4, "{roles}");
}

fn assert_controllers_cannot_reach_the_control_plane(cluster: &Cluster<'_>) {
    for (account, request) in [("ebs-csi-node", "patch nodes"), ("aws-load-balancer-controller", "update configmaps")] {
        let line =
            format!("kubectl auth can-i {request} --namespace kube-system --as system:serviceaccount:kube-system:{account}");
        assert_eq!(type_line(cluster, &line, &[]).out.trim(), "no", "{account}");
    }
}

/// The page is a key of an etcd whose data are on a PVC.
fn assert_page_is_served(cluster: &Cluster<'_>, version: &str) {
    let etcd = kubewright::cluster::policy(version.parse().unwrap()).etcd;
    fs::write(cluster.path("page.yaml"), include_str!("page.yaml").replace("3.6.5-0", etcd)).unwrap();
    kubectl(cluster, "apply --namespace apps -f page.yaml");
    for (verb, request, answer) in
        [("put", r#"{"key": "b3JkZXI=", "value": "cGFpZA=="}"#, "revision"), ("range", r#"{"key": "b3JkZXI="}"#, "cGFpZA==")]
    {
        let url = format!("http://web.apps.k8s.example.com/v3/kv/{verb}");
        until("the Ingress answers under its name", Duration::from_secs(900), || {
            std::thread::sleep(Duration::from_secs(5));
            Done::of(cluster.lab.exec(&["curl", "-sm5", "--noproxy", "*", "-d", request, &url])).out.contains(answer)
        });
    }
}

fn assert_developer_may_only_edit_apps(cluster: &Cluster<'_>) {
    let bob = add_colleague(cluster.lab);
    fs::copy(cluster.path("team.yaml"), bob.path("kubeconfig")).unwrap();
    type_line(&bob, "kubectl create configmap mine --namespace apps", &[]).expect(0);
    type_line(&bob, "kubectl get secrets --namespace kube-system", &[]).expect(1).says(&["iam:user/bob", "forbidden"]);
}
