//! IAM roles of pods. No image of the lab has an SDK, so AWS's CLI runs outside, with a pod's variables and its token.

use serde_json::{Value, json};

use crate::lab::hosts::{applied, done};
use crate::lab::minors::apply_flannel;
use crate::lab::probe::{Probe, assert_none_failed, now};
use crate::lab::scaling::{aws, example, of_node};
use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::Lab;

/// The commands of docs/pod-roles.md, and a bucket to read.
pub fn buckets(lab: &Lab) {
    let statement =
        json!({"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::example-issuers/*"});
    let policy = json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
    aws(lab, &["s3", "mb", "s3://example-issuers"]);
    aws(lab, &["s3api", "delete-public-access-block", "--bucket=example-issuers"]);
    aws(lab, &["s3api", "put-bucket-policy", "--bucket=example-issuers", "--policy", &policy]);
    aws(lab, &["s3", "mb", "s3://example-reports"]);
    aws(lab, &["s3", "cp", "/etc/os-release", "s3://example-reports/report"]);
}

/// The issuer's bucket has to be empty again.
pub fn remove_buckets(lab: &Lab) {
    aws(lab, &["s3", "rb", "s3://example-issuers"]);
    aws(lab, &["s3", "rb", "--force", "s3://example-reports"]);
}

/// Starts a pod, and gives it as the API server has stored it.
fn pod(cluster: &Cluster<'_>, account: &str, volumes: &Value) -> Value {
    let mounts = volumes.as_array().map(|_| json!([{"name": "aws-iam-token", "mountPath": "/token"}]));
    let container = json!({
        "name": "web", "image": "lab.local/toolbox:1", "args": ["serve", ":8080"], "volumeMounts": mounts,
        "env": [{"name": "AWS_REGION", "value": "us-east-1"}],
    });
    let spec =
        json!({"serviceAccountName": account, "containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": 1});
    let text = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": account}, "spec": spec}).to_string();
    cluster.kubectl(&["create", "serviceaccount", account]);
    cluster.kubectl(&["apply", "-f", &cluster.write("pod.json", &Spec(text))]);
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", account, "--timeout=120s"]);
    serde_json::from_str(&cluster.kubectl(&["get", "pod", account, "-o", "json"])).expect("JSON")
}

fn read(cluster: &Cluster<'_>, pod: &Value, role: &str, object: &str) -> Done {
    let text = |path: &str| pod.pointer(path).and_then(Value::as_str).expect("a field");
    let file = format!("/var/lib/kubelet/pods/{}/volumes/kubernetes.io~projected/aws-iam-token/token", text("/metadata/uid"));
    let token = cluster.write("token", &Spec(of_node(cluster.lab, text("/spec/nodeName")).sh(&format!("cat {file}"))));
    let (role, token) = (format!("AWS_ROLE_ARN={role}"), format!("AWS_WEB_IDENTITY_TOKEN_FILE={token}"));
    // The CLI would keep the credentials of a role in its home.
    let home = tempfile::tempdir().expect("a directory");
    let home = format!("HOME={}", home.path().display());
    let env = ["env", "-u", "AWS_ACCESS_KEY_ID", "-u", "AWS_SECRET_ACCESS_KEY", &role, &token, &home];
    Done::of(cluster.lab.exec(&[&env[..], &["aws", "s3", "cp", object, "-"]].concat()))
}

pub fn reads_its_bucket(cluster: &Cluster<'_>) {
    let own = pod(cluster, "reports", &Value::Null);
    let env = own["spec"]["containers"][0]["env"].as_array().expect("variables");
    let role = env.iter().find(|one| one["name"] == "AWS_ROLE_ARN").expect("a role")["value"].as_str().expect("an ARN");
    let mut volumes = own["spec"]["volumes"].clone();
    volumes.as_array_mut().expect("volumes").retain(|volume| volume["name"] == "aws-iam-token");
    let other = pod(cluster, "other", &volumes);
    assert!(!other.to_string().contains("AWS_ROLE_ARN"), "{other}");
    cluster.lab.ask(&["iam", "on"]);
    let report = "s3://example-reports/report";
    let (allowed, refused) = (read(cluster, &own, role, report), read(cluster, &other, role, report));
    let elsewhere = read(cluster, &own, role, "s3://kubewright-lab/anything");
    cluster.lab.ask(&["iam", "off"]);
    allowed.expect(0).says(&["NAME="]);
    refused.says(&["Not authorized to perform sts:AssumeRoleWithWebIdentity"]);
    elsewhere.says(&["403"]);
    cluster.kubectl(&["delete", "pod", "reports", "other"]);
}

pub fn added(lab: &Lab) {
    add(lab, Spec::clone);
}

pub fn added_behind_a_load_balancer(lab: &Lab) {
    add(lab, Spec::balanced);
}

/// A live cluster of three control-plane nodes and workers with a count gets the whole example.
fn add(lab: &Lab, edit: fn(&Spec) -> Spec) {
    let cluster = Cluster::real(lab, "issuer", false);
    let spec = edit(&example(&cluster).count("control-plane", 3));
    let (general, rest) = spec.0.split_once("issuer = ").expect("an issuer");
    let groups = &rest[rest.find("[[instance_group]]").expect("groups")..];
    let (groups, rest) = groups.split_once("[[instance_group]]\nname = \"batch\"").expect("a group");
    let groups = groups.replace("scale = { min = 1, max = 3 }", "count = 1");
    applied(
        &cluster,
        "create",
        &Spec(format!("{general}{groups}{}", &rest[rest.find("[kube_proxy]").expect("the lab's")..])),
        &[],
    );
    apply_flannel(&cluster);
    let old = cluster.kubectl(&["create", "token", "default"]);
    let (probe, begun) = (Probe::api(&cluster), now());
    applied(&cluster, "update", &spec, &[]).says(&["added the issuer to"]);
    assert_none_failed(&[&probe], begun, now());
    for token in [old, cluster.kubectl(&["create", "token", "default"])] {
        crate::lab::admission::as_token(&cluster, &token, &["auth", "whoami"])
            .expect(0)
            .says(&["system:serviceaccount:default:default"]);
    }
    cluster.ok(&["validate", "--wait", "3m"]);
    cluster.assert_ready(4);
    reads_its_bucket(&cluster);
    cluster.ok(&["update", "--detailed-exitcode"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
    remove_buckets(lab);
}
