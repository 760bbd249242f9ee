//! The first four commands of the production guide, and their stack before cfn-lint and iam-simulate.

use std::fs::{self, File};
use std::process::Command;

use serde_json::{Value, json};

use crate::lab::defaults::{deploy_stack, type_line, use_keys};
use crate::lab::scaling::aws;
use crate::support::cluster::{Cluster, Done};
use crate::support::lab::Lab;

const IAM: &str = "arn:aws:iam::123456789012";

/// alice types them as an administrator, and afterwards has only what the role of operators has. Returns the fifth command.
pub fn type_preparation(cluster: &mut Cluster<'_>, edits: &[String]) -> &'static str {
    let block = include_str!("../../docs/production.md").split("```").nth(1).unwrap();
    let [federate, write, export, deploy, create] = Vec::from_iter(block.trim().lines())[..] else { panic!("not five: {block}") };
    let everything = json!({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]});
    fs::write(cluster.path("all.json"), everything.to_string()).unwrap();
    use_keys(cluster, &cluster.lab.json(&["iam", "user", "alice", "--policy", &cluster.path("all.json")]));
    // The lab's account begins with it enabled.
    aws(cluster.lab, &["iam", "disable-outbound-web-identity-federation"]);
    let type_aws =
        |line: &str| aws(cluster.lab, &Vec::from_iter(line.replace("iam.json", &cluster.path("iam.json")).split(' ').skip(1)));
    type_aws(federate);
    type_line(cluster, write, &Vec::from_iter(edits.iter().flat_map(|edit| ["--set", edit]))).expect(0);
    let advice = type_line(cluster, export, &[]).expect(0).err;
    assert!(deploy.split(' ').all(|word| advice.contains(word)), "{advice}");
    type_aws(deploy);
    deploy_stack(cluster);
    let plan = type_line(cluster, &create.replace(" --yes", ""), &[]).expect(0);
    plan.says(&["Checks passed: On-Demand vCPUs, Elastic IPs, VPCs, VPC Block Public Access, ssh.access, the issuer's bucket, the permissions"]);
    assert!(!edits.is_empty() || !plan.out.contains("warning"), "{}", plan.out);
    create
}

/// As CloudFormation would, in the lab's account.
fn resolve(value: &Value) -> Value {
    match value {
        _ if value["Ref"] == "github" => json!(format!("{IAM}:oidc-provider/token.actions.githubusercontent.com")),
        Value::Object(fields) => match value["Fn::Sub"].as_str() {
            Some(text) => json!(text.replace("${AWS::Partition}", "aws").replace("${AWS::AccountId}", "123456789012")),
            None => fields.iter().map(|(name, field)| (name, resolve(field))).collect(),
        },
        Value::Array(items) => items.iter().map(resolve).collect(),
        other => other.clone(),
    }
}

/// Each with its expected verdict. The callers' own policies allow everything.
fn list_simulations(resources: &Value) -> Vec<(Value, bool)> {
    let ask = |policy: &Value, who: &str, action: &str, resource: String, mut keys: Value| {
        keys["aws:PrincipalArn"] = json!(format!("{IAM}:{who}"));
        let own = json!({"name": "all", "policy": {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}});
        json!({"request": {"principal": keys["aws:PrincipalArn"], "action": action, "contextVariables": keys,
                "resource": {"resource": resource, "accountId": "123456789012"}},
            "identityPolicies": [own], "resourcePolicy": policy, "serviceControlPolicies": [], "resourceControlPolicies": []})
    };
    let role = |purpose: &str| format!("role/kubewright-prod.k8s.example.com-{purpose}");
    let trust = |purpose: &str| &resources[purpose]["Properties"]["AssumeRolePolicyDocument"];
    let mut all = vec![];
    for (who, may) in [
        ("user/alice".into(), true),
        ("user/malice".into(), false),
        (role("apply"), true),
        (role("repair"), true),
        (role("plan"), false),
    ] {
        for (key, is_open) in [("state.json", true), ("secrets/pki.json", false), ("etcd/snapshot", false)] {
            let (policy, object) = (
                &resources["stateBucketPolicy"]["Properties"]["PolicyDocument"],
                format!("arn:aws:s3:::acme-state/prod.k8s.example.com/{key}"),
            );
            all.push((ask(policy, &who, "s3:GetObject", object, json!({"aws:SecureTransport": "true"})), may || is_open));
        }
        all.push((
            ask(trust("operators"), &who, "sts:AssumeRole", format!("{IAM}:{}", role("operators")), json!({})),
            who == "user/alice",
        ));
    }
    for (subject, purpose, may) in [
        ("acme/clusters:environment:production", "apply", true),
        ("acme/clusters:pull_request", "apply", false),
        ("acme/clusters:environment:repair", "repair", true),
        ("acme/clusters:environment:repair", "apply", false),
        ("acme/clusters:pull_request", "repair", false),
        ("acme/clusters:pull_request", "plan", true),
        ("acme@1/clusters@2:environment:production", "apply", true),
        ("acme@1/other@3:environment:production", "apply", false),
        ("acme/clusters-fork:pull_request", "plan", false),
    ] {
        let host = "token.actions.githubusercontent.com";
        let keys = json!({format!("{host}:aud"): "sts.amazonaws.com", format!("{host}:sub"): format!("repo:{subject}")});
        all.push((
            ask(
                trust(purpose),
                &format!("oidc-provider/{host}"),
                "sts:AssumeRoleWithWebIdentity",
                format!("{IAM}:{}", role(purpose)),
                keys,
            ),
            may,
        ));
    }
    all
}

pub fn is_judged(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "prod", true);
    type_preparation(&mut cluster, &[]);
    let export = "kubewright export iam-policy -f prod.toml --state s3://acme-state --prepare-account --github acme/clusters --role-boundary arn:aws:iam::aws:policy/AdministratorAccess";
    let template = type_line(&cluster, export, &[]).expect(0).out;
    assert!(template.len() <= 51_200, "{}", template.len());
    fs::write(cluster.path("github.json"), &template).unwrap();
    let linter = lab.folder.join("cache/venv/bin/cfn-lint");
    Done::of(lab.exec(&[linter.to_str().unwrap(), &cluster.path("iam.json"), &cluster.path("github.json")])).expect(0);

    let simulations = list_simulations(&resolve(&serde_json::from_str(&template).unwrap())["Resources"]);
    let questions = String::from_iter(simulations.iter().map(|(one, _)| format!("{one}\n")));
    // The simulator drops the condition keys of providers that it does not know.
    fs::write(cluster.path("questions"), questions.replace("token.actions.githubusercontent.com", "accounts.google.com"))
        .unwrap();
    let mut node = Command::new("node");
    node.arg(lab.folder.join("cache/iam-simulate/simulate.mjs")).stdin(File::open(cluster.path("questions")).unwrap());
    let verdicts = Done::of(node.output().unwrap()).expect(0).out;
    assert_eq!(verdicts.lines().count(), simulations.len());
    for ((simulation, is_allowed), verdict) in simulations.iter().zip(verdicts.lines()) {
        assert!(verdict.ends_with(if *is_allowed { "Allowed" } else { "Denied" }), "{verdict}: {}", simulation["request"]);
    }
}
