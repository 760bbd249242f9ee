//! Least privilege: the policy that kubewright generates is enough, and without one of its actions the error names that action.

use kubewright::cloud::permissions::iam_policy_of_actions;
use serde_json::{Value, json};

use crate::lab::account::account;
use crate::support::cluster::{Cluster, Done, MINIMAL, Spec};
use crate::support::lab::{Lab, finish};

/// Credentials of a new user who may do what the policy says, but for one action.
fn user_without(cluster: &mut Cluster<'_>, name: &str, action: Option<&str>) {
    // The emulator knows neither conditions nor most resources; a unit test compares the actions with the whole policy's.
    let mut policy = iam_policy_of_actions();
    if let Some(action) = action {
        let actions = policy["Statement"][0]["Action"].as_array_mut().expect("actions");
        let all = actions.len();
        actions.retain(|other| other != action);
        assert_eq!(actions.len() + 1, all, "{action} is no action of the policy");
    }
    let file = cluster.path(&format!("{name}.json"));
    std::fs::write(&file, policy.to_string()).expect("a policy");
    log_in(cluster, &[name, "--policy", &file]);
}

pub fn log_in(cluster: &mut Cluster<'_>, user: &[&str]) {
    let keys: Value = cluster.lab.json(&[&["iam", "user"], user].concat());
    let text = |key: &str| keys[key].as_str().unwrap_or_else(|| panic!("{keys}")).to_owned();
    cluster.env = vec![
        ("KUBEWRIGHT_LAB_KEYS".into(), "keep".into()),
        ("AWS_ACCESS_KEY_ID".into(), text("access_key_id")),
        ("AWS_SECRET_ACCESS_KEY".into(), text("secret_access_key")),
    ];
}

pub fn policy(lab: &Lab) {
    let before = account(lab);
    let mut cluster = Cluster::new(lab, "policy", true);
    let name = cluster.name.clone();
    let spec = cluster.spec(MINIMAL);
    let file = cluster.write("policy.toml", &spec);
    lab.ask(&["iam", "on"]);

    let create: &[&str] = &["create", "cluster", "-f", &file, "--yes"];
    for (user, action) in [
        ("reader", "ec2:DescribeInstances"),
        ("store", "s3:PutObject"),
        ("network", "ec2:CreateVpc"),
        ("machines", "ec2:RunInstances"),
        ("names", "route53:ChangeResourceRecordSets"),
    ] {
        user_without(&mut cluster, user, Some(action));
        let done = cluster.run(create);
        assert_ne!(done.code, Some(0), "{action}: {done:?}");
        done.says(&[action]);
    }
    user_without(&mut cluster, "whole", None);
    cluster.ok(create).says(&["2 of 2 nodes joined"]);
    cluster.assert_ready(2);
    let more = cluster.write("more.toml", &spec.api_access(&["203.0.113.0/24", "198.51.100.0/24"]));
    cluster.ok(&["update", &name, "-f", &more, "--yes"]);
    cluster.assert_no_op();

    let delete: &[&str] = &["delete", "cluster", &name, "--purge", "--yes"];
    user_without(&mut cluster, "keeper", Some("ec2:DeleteVpc"));
    let done = cluster.run(delete);
    assert_ne!(done.code, Some(0), "{done:?}");
    done.says(&["ec2:DeleteVpc"]);
    user_without(&mut cluster, "deleter", None);
    cluster.ok(delete).says(&["0 remain"]);
    lab.ask(&["iam", "off"]);
    account(lab).without("iam-user").assert_same_as(&before);
}

/// README's commands with stand-in machines, while the simulator enforces what `export iam-policy` has printed.
pub fn first_cluster(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "dev", false);
    let run = |cluster: &Cluster<'_>, line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        Done::of(finish(cluster.command(&words).env("KUBEWRIGHT_STAND_IN_MACHINES", "1"))).expect(0)
    };
    let template = run(&cluster, "export iam-policy dev --zones us-east-1a --user first").out;
    let stack = cluster.write("iam.json", &Spec(template));
    log_in(&mut cluster, &["first", "--stack", &stack]);
    lab.ask(&["limits", "--free-plan"]);
    run(&cluster, "create cluster dev --yes").says(&["kubewright-dev-boundary", "c7i-flex.large", "2 of 2 nodes joined"]);
    run(&cluster, "export kubeconfig --kubeconfig kubeconfig");
    run(&cluster, "validate --wait 10m");
    run(&cluster, "rolling-update --all --instance-group nodes --yes");

    let template: Value = serde_json::from_str(&run(&cluster, "export iam-policy dev --zones us-east-1a").out).expect("JSON");
    act_with(lab, &template, &["cluster", "roles", "leftovers"], "operator");
    act_with(lab, &template, &["boundary"], "widest-role");
    run(&cluster, "delete cluster dev --volumes --yes").says(&["classic load balancer web", "volume vol-", "0 remain"]);
    lab.ask(&["iam", "check", "--user", "first"]);
    Done::of(finish(&mut lab.command(&["iam", "check", "--user", "operator"]))).expect(1).says(&["iam:CreateRole"]);
}

/// Runs a part of `least_privilege.py` as a new user who has copies of these policies.
fn act_with(lab: &Lab, template: &Value, kinds: &[&str], part: &str) {
    let copy = |kind: &&str| {
        let mut policy = template["Resources"][kind].clone();
        policy["Properties"]["ManagedPolicyName"] = json!(format!("{part}-{kind}"));
        policy["Properties"]["Users"] = json!([part]);
        (kind.to_string(), policy)
    };
    let mut user = Cluster::new(lab, part, false);
    let stack = user.write("iam.json", &Spec(json!({"Resources": kinds.iter().map(copy).collect::<Value>()}).to_string()));
    log_in(&mut user, &[part, "--stack", &stack]);
    let python = lab.folder.join("cache/venv/bin/python").display().to_string();
    Done::of(finish(lab.command(&["exec", "--", &python, "-c", include_str!("least_privilege.py"), part]).envs(user.env)))
        .expect(0);
}
