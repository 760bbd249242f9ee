//! `export iam-policy`, the boundary, and what a denial says. The lab's simulator judges what the policies allow.

use kubewright::cli::spec_files;
use kubewright::cloud::calls::{CALLS, Service};
use kubewright::cloud::fake::{Fault, When};
use kubewright::cloud::permissions::denial::explain;
use kubewright::cloud::{CloudError, ErrorClass};
use kubewright::desired::{boundary, roles};
use kubewright::diagnostic::Diagnostic;
use serde_json::{Value, json};

use crate::scenario::desk::Desk;

const CREATE: &str = "create cluster dev --zones us-east-1a";
const EXPORT: &str = "export iam-policy dev --zones us-east-1a -o json";

async fn export(desk: &Desk, command: &str) -> serde_json::Map<String, Value> {
    let template: Value = serde_json::from_str(&desk.run(command.trim()).await.expect(0).out).unwrap();
    template["Resources"].as_object().unwrap().clone()
}

#[tokio::test(start_paused = true)]
async fn a_spec_gets_the_policies_that_it_needs_without_a_call() {
    let desk = Desk::new();
    desk.world.cloud.fail_with(|call| panic!("{}", call.action));
    let scaled =
        "--unset instance_group.nodes.count --set instance_group.nodes.scale.min=1 --set instance_group.nodes.scale.max=2";
    for (flags, kinds, filled_in) in [
        ("", "roles boundary", "policy/kubewright-dev-boundary"),
        ("--unset features", "", "kubernetes.io/cluster/dev"),
        ("--topology private", "roles api boundary", "targetgroup/api-"),
        (scaled, "roles scaling boundary", "autoScalingGroupName/*.dev"),
        ("--state s3://acme/prod", "roles state boundary", ":::acme/prod/dev/*"),
        ("--set iam.issuer=s3://issuers/a", "roles issuer boundary", ":::issuers/a/*"),
        ("--set instance_group.nodes.volume.kms_key=alias/ebs", "roles machines boundary", "alias/ebs"),
        ("--set iam.permissions_boundary=arn:aws:iam::111122223333:policy/ours", "roles", "policy/ours"),
    ] {
        let policies = export(&desk, &format!("{EXPORT} {flags}")).await;
        assert_eq!(policies.keys().cloned().collect::<Vec<_>>().join(" "), format!("cluster leftovers {kinds}").trim());
        assert!(json!(policies).to_string().contains(filled_in), "{flags}");
        let packed = export(&desk, &format!("{EXPORT} --user alice {flags}")).await;
        assert_eq!(list_statements(&packed), list_statements(&policies), "{flags}");
        for (kind, policy) in packed {
            assert_eq!(policy["Properties"]["Users"] == json!(["alice"]), kind != "boundary");
        }
    }
}

/// Sorted, and without their ids. Each policy must be one that IAM accepts.
fn list_statements(policies: &serde_json::Map<String, Value>) -> Vec<String> {
    let mut all = vec![];
    for (kind, policy) in policies {
        let document = &policy["Properties"]["PolicyDocument"];
        assert!(document.to_string().len() <= 6144, "{kind}");
        let mut sids = std::collections::BTreeSet::new();
        for mut statement in document["Statement"].as_array().unwrap().clone() {
            let sid = statement["Sid"].take().as_str().unwrap().to_owned();
            assert!(sid.chars().all(|c| c.is_ascii_alphanumeric()) && sids.insert(sid), "{kind}");
            all.push(format!("{} {statement}", kind == "boundary"));
        }
    }
    all.sort();
    all
}

#[tokio::test(start_paused = true)]
async fn one_user_can_have_production_and_two_small_clusters() {
    let desk = Desk::new();
    let production = concat!(env!("CARGO_MANIFEST_DIR"), "/clusters/production.toml");
    let mut attached = 0;
    for cluster in [&format!("-f {production}"), "amber --zones us-east-1a", "jade --zones us-east-1a"] {
        let command = format!("export iam-policy {cluster} --state s3://acme/team -o json");
        let policies = export(&desk, &format!("{command} --user alice")).await;
        let count = policies.into_iter().filter(|(kind, _)| !kind.starts_with("boundary")).count();
        let _ = desk.run(&format!("{command} --pack")).await.says(&[&format!("to attach: {count}."), "10 for a user"]);
        let _ = desk.run(&command).await.says(&["--pack makes fewer"]);
        attached += count;
    }
    // `aws login` needs the tenth.
    assert!(attached < 10, "{attached}");
}

#[tokio::test(start_paused = true)]
async fn the_largest_template_can_be_deployed_without_a_bucket() {
    let production = concat!(env!("CARGO_MANIFEST_DIR"), "/clusters/production.toml");
    let roles = Vec::from_iter((0..60).map(|n| format!("--role {n:r>64}"))).join(" ");
    let ran =
        Desk::new().run(&format!("export iam-policy -f {production} --state s3://acme/team -o json {roles}")).await.expect(0);
    let indented = format!("{:#}", serde_json::from_str::<Value>(&ran.out).unwrap());
    assert!(ran.out.len() <= 51_200 && indented.len() > 51_200, "{} {}", ran.out.len(), indented.len());
}

#[tokio::test(start_paused = true)]
async fn production_with_the_longest_name_fits_into_the_runners_role_and_boundary() {
    let (desk, name) = (Desk::new(), format!("{}.k8s.example.com", "n".repeat(37)));
    let file = desk.world.spec(&include_str!("../../clusters/production.toml").replace("prod.k8s.example.com", &name));
    let _ = desk.run(&format!("export iam-policy -f {file} --state s3://{}/team -o json", "b".repeat(40))).await.expect(0);
    let _ = desk.run(&format!("create cluster -f {file} --yes")).await.expect(0);
    let role = desk.world.cloud.edit(|account| account.roles.values().find(|role| role.name.starts_with("runner")).cloned());
    let size = role.unwrap().policy.unwrap().to_string().len();
    assert!(size <= 10_240, "{size}");
}

#[tokio::test(start_paused = true)]
async fn the_longest_names_fit_into_managed_policies() {
    let (name, bucket) = (format!("{}.example.com", "n".repeat(41)), "b".repeat(63));
    let command =
        format!("export iam-policy {name} --zones us-east-1a --topology private --state s3://{bucket}/{bucket} -o json");
    for (kind, policy) in export(&Desk::new(), &command).await {
        assert!(policy["Properties"]["PolicyDocument"].to_string().len() <= 6144, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn flags_a_file_and_a_registered_cluster_give_the_same_policies() {
    let desk = Desk::new();
    let of_flags = export(&desk, EXPORT).await;
    let _ = desk.run(&format!("{CREATE} --yes")).await.expect(0);
    let file = desk.world.home.path().join("dev.toml");
    std::fs::remove_dir_all(desk.world.home.path().join(".ssh")).unwrap();
    for command in ["export iam-policy -o json".to_owned(), format!("export iam-policy -o json -f {}", file.display())] {
        assert_eq!(export(&desk, &command).await, of_flags);
        let _ = desk.run(&command).await.says(&["set iam.permissions_boundary to arn:aws:iam::"]);
    }
    let _ = desk.run(&format!("export iam-policy --out {}", desk.world.home.path().display())).await.expect(0);
    let written: Value = serde_json::from_str(&desk.file("kubewright-dev-roles.json").unwrap()).unwrap();
    assert_eq!(written, of_flags["roles"]["Properties"]["PolicyDocument"]);
}

#[tokio::test(start_paused = true)]
async fn policies_that_would_not_be_enough_are_refused() {
    for (flag, way) in [
        ("instance_group.nodes.instance_profile=ours", "--pass-role"),
        ("iam.node_policies=[\"arn:aws:iam::aws:policy/ReadOnlyAccess\"]", "iam.permissions_boundary"),
    ] {
        let _ = Desk::new().run(&format!("{EXPORT} --set {flag}")).await.expect(1).says(&[way]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_first_spec_names_the_boundary_if_the_account_has_it() {
    let desk = Desk::new();
    let _ = desk.run(CREATE).await.expect(0).silent_about("Permissions boundary");
    desk.world.cloud.add_policy("kubewright-dev-boundary", "{}");
    let _ = desk.run(&format!("{CREATE} --yes")).await.expect(0).says(&["+ boundary kubewright-dev-boundary"]);
    assert!(desk.file("dev.toml").unwrap().contains(":policy/kubewright-dev-boundary"));
    let wider = "edit cluster --set iam.node_policies=[\"arn:aws:iam::aws:policy/ReadOnlyAccess\"]";
    let _ = desk.run(wider).await.expect(0).says(&["boundary does not cover"]);
}

#[tokio::test(start_paused = true)]
async fn a_denial_names_the_policy_and_the_boundary() {
    for (action, missing) in [("GetRole", "iam-policy-roles.json"), ("CreateRole", "iam.permissions_boundary")] {
        let desk = Desk::new();
        for denied in ["GetPolicy", action] {
            desk.world.cloud.fail(When::Every(denied.into()), Fault::refused("AccessDenied", "no"));
        }
        let _ = desk.run(&format!("{CREATE} --yes")).await.says(&[missing, "export iam-policy"]);
    }
}

#[test]
fn the_policy_that_a_denial_names_has_the_action() {
    let actions = CALLS.iter().filter(|call| call.service != Service::S3).map(|call| call.name());
    for action in actions.chain(["iam:PassRole".into(), "s3:PutObject".into()]) {
        let message = format!("User: alice is not authorized to perform: {action} on resource: r");
        let error = CloudError {
            class: ErrorClass::Denied,
            action: "ec2:RunInstances".into(),
            code: String::new(),
            message,
            request_id: None,
        };
        let diagnostic = explain(Diagnostic::new(""), &error);
        let file = diagnostic.rows[0].1.rsplit(' ').next().unwrap();
        assert!(std::fs::read_to_string(file).unwrap().contains(&format!("{action:?}")), "{action}: {file}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_boundary_of_a_first_cluster_has_the_actions_of_features_that_come_later() {
    let desk = Desk::new();
    let scaled =
        "--unset instance_group.nodes.count --set instance_group.nodes.scale.min=1 --set instance_group.nodes.scale.max=2";
    let spec = desk
        .run(&format!(
            "{CREATE} --dry-run {scaled} --set features.load_balancer_controller=true --set features.cluster_autoscaler=true"
        ))
        .await
        .expect(0)
        .out;
    let (path, here) = (
        std::path::Path::new("dev.toml"),
        kubewright::run::Here { home: Some(desk.world.home.path().into()), ..Default::default() },
    );
    let cluster = spec_files::check(path, spec.as_bytes(), &spec_files::OwnFiles::new(&here)).unwrap().cluster;
    let actions = |policy: Value| -> Vec<String> {
        let lists = policy["Statement"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|one| one["Effect"] == "Allow")
            .flat_map(|statement| statement["Action"].as_array().unwrap());
        lists.map(|action| action.as_str().unwrap().to_owned()).collect()
    };
    let allowed = actions(boundary::policy(&kubewright::cluster::Cluster::unknown("dev"), None));
    for action in roles::ROLES.into_iter().flat_map(|role| roles::policy(&cluster, role, "uid", "aws")).flat_map(actions) {
        let covers = |pattern: &String| pattern.strip_suffix('*').map_or(*pattern == action, |start| action.starts_with(start));
        assert!(allowed.iter().any(covers), "{action}");
    }
}

#[tokio::test(start_paused = true)]
async fn whoever_creates_a_load_balancer_may_make_the_calls_of_elb() {
    let desk = Desk::new();
    let _ = desk.run(&format!("{CREATE} --yes")).await.expect(0);
    let of_controller = desk.world.cloud.edit(|account| json!(account.roles));
    // With so long a name, the boundary has no room for the statements of the Ingress controller.
    let long = format!("{}.example.com", "n".repeat(41));
    let state = format!("--state s3://{}/{long}", "b".repeat(63));
    let exported =
        export(&desk, &format!("export iam-policy {long} --zones us-east-1a --topology private {state} -o json")).await;
    for policy in [&of_controller, &exported["api"], &exported["boundary"]] {
        assert!(policy.to_string().contains("ec2:ValidateSecurityGroupQuotasForInterface"), "{policy}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_denial_by_a_service_control_policy_names_the_limits_of_a_project() {
    let message = "You are not authorized to perform this operation, with an explicit deny in a service control policy";
    for (action, flags) in [("DescribeVpcs", ""), ("RunInstances", " --yes")] {
        let desk = Desk::new();
        desk.world.cloud.fail(When::Every(action.into()), Fault::refused("UnauthorizedOperation", message));
        let _ = desk.run(&format!("{CREATE}{flags}")).await.says(&["one region: us-east-2", "advanced features"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_boundary_of_a_copied_spec_is_noticed() {
    for (policy, warns) in [("kubewright-prod-boundary", true), ("kubewright-dev-boundary", false), ("our-boundary", false)] {
        let command = format!("{CREATE} --set iam.permissions_boundary=arn:aws:iam::111122223333:policy/{policy}");
        let ran = Desk::new().run(&command).await.expect(0);
        assert_eq!(crate::support::world::flat(&ran.to_string()).contains("is named after the cluster"), warns, "{ran}");
    }
}
