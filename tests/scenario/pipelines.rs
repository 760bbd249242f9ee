//! What a pipeline needs: one command for every commit, repeats that continue, and results that a script can read.

use std::io::Write;
use std::process::{Command, Stdio};

use kubewright::cloud::CloudError;
use kubewright::cloud::ErrorClass;
use kubewright::cloud::fake::{Fault, When};
use serde_json::Value;

use crate::support::advice::run_in_fork;
use crate::support::world::*;

#[tokio::test(start_paused = true)]
async fn apply_creates_and_then_updates_with_or_without_a_saved_plan() {
    for is_saved in [false, true] {
        let world = World::new();
        let (file, plan) = (world.spec(SMALL), world.home.path().join("plan.json").display().to_string());
        for team in ["red", "blue"] {
            let line = format!("apply -f {file} --set tags.team={team}");
            let line = if is_saved { format!("{line} --plan-out {plan}") } else { line };
            let next = world.enter(&line).await.expect(0).suggestions.pop().unwrap();
            let _ = world.enter(next.trim_start_matches("kubewright ")).await.expect(0);
            assert_eq!(world.state().model.tags["team"], team);
            let _ = world.settled().await;
        }
        let _ = world.enter(&format!("apply -f {file} --set tags.team=blue --detailed-exitcode")).await.expect(0);
        assert!(!std::fs::read_to_string(file).unwrap().contains("blue"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_apply_creates_does_not_roll_back_to_a_deleted_one() {
    let world = World::of(SMALL).await;
    let _ = world.enter(&format!("delete cluster {NAME} --yes")).await.expect(0);
    let _ = world.enter(&format!("apply -f {} --set tags.a=b --yes", world.spec(SMALL))).await.expect(0);
    let _ = world.enter("rollback").await.expect(5).says(&["no earlier revision"]);
}

#[tokio::test(start_paused = true)]
async fn a_file_or_a_last_word_names_the_cluster_of_every_command() {
    let world = World::of(SMALL).await;
    world.restore(&World::of(&SMALL.replace(NAME, "prod.k8s.example.com")).await.dump().await).await;
    let file = world.spec(SMALL);
    let readers = ["status", "validate", "history", "get ig", "get instances", "etcd list", "certs status", "lock status"];
    for line in readers.into_iter().chain(["stop", "rolling-update", "scale nodes --count 2", "delete", "delete cluster"]) {
        for naming in [format!("-f {file}"), format!("--name {NAME}")] {
            let _ = world.enter(&format!("{line} {naming}")).await.expect(0).silent_about("prod.k8s");
        }
    }
    for line in ["delete ig nodes", "edit ig nodes --set count=2", "create ig more", "delete instance nodes-us-east-1a-1"] {
        let _ = world.enter(&format!("{line} {NAME}")).await.expect(0).says(&[NAME]);
    }
    let _ = world.enter(&format!("delete cluster prod.k8s.example.com -f {file}")).await.expect(64).says(&["two clusters"]);
    let _ = world.enter(&format!("update {file}")).await.expect(64).says(&["write -f"]);
    let _ = world.enter("scale ig nodes --count 2").await.expect(64).says(&["scale nodes --count 2"]);
    let _ = world.enter("delete").await.expect(64);
}

#[tokio::test(start_paused = true)]
async fn write_merges_each_edit_into_the_file_and_keeps_what_else_it_has() {
    let world = World::of(SMALL).await;
    let file = world.spec(&format!("# ours\n{SMALL}").replace('\n', "\r\n"));
    let read = || std::fs::read_to_string(&file).unwrap();
    let lines = ["scale nodes --count 2", "create ig more", "edit ig more --set count=0", "rollback", "delete ig more"];
    for line in lines.into_iter().chain(["update --set tags.a=b", "upgrade --to 1.34.3"]) {
        let before = read();
        let next = world.enter(&format!("{line} --write {file}")).await.expect(0).suggestions.pop().unwrap();
        assert_eq!(read(), before);
        let _ = world.enter(next.trim_start_matches("kubewright ")).await.expect(0).says(&["has the change too"]);
        assert!(read().starts_with("# ours\r\n"), "{line}");
        let _ = world.enter(&format!("update -f {file} --detailed-exitcode")).await.expect(0);
    }
    let own = edit(&read(), "count = 2", "count = 7");
    std::fs::write(&file, &own).unwrap();
    let _ = world.enter(&format!("scale nodes --count 3 --write {file} --yes")).await.expect(1).says(&["was not written"]);
    assert_eq!(read(), own);
}

#[tokio::test(start_paused = true)]
async fn a_teardown_may_run_twice_and_names_only_its_own_context() {
    let world = World::of(SMALL).await;
    let _ = world.enter("export kubeconfig").await.expect(0);
    for what in ["ig absent", "instance i-0123456789abcdef0"] {
        let _ = world.enter(&format!("delete {what} --yes --ignore-not-found")).await.expect(0).says(&["Nothing was deleted"]);
    }
    let delete = format!("delete cluster {NAME} --yes");
    let _ = world.enter(&delete).await.expect(0).says(&[&format!("kubectl config delete-context {NAME}")]);
    let _ = world.enter(&delete).await.expect(1);
    let _ = world.enter(&format!("{delete} --ignore-not-found")).await.expect(0);
    world.create(SMALL).await;
    let _ = world.enter(&delete).await.expect(0).silent_about("delete-context");
    *world.no_account.lock().unwrap() = Some(deny());
    let _ = world.enter(&format!("{delete} --ignore-not-found")).await.expect(1);
}

fn deny() -> CloudError {
    let (code, message) = ("UnauthorizedOperation".into(), "You are not authorized to perform this operation.".into());
    CloudError { class: ErrorClass::Denied, action: String::new(), code, message, request_id: None }
}

#[tokio::test(start_paused = true)]
async fn the_ids_for_other_tools_are_those_of_the_account() {
    let world = World::of(SMALL).await;
    let ids: Value = serde_json::from_str(&world.enter("get resources -o json").await.expect(0).out).unwrap();
    let worker = world.cloud.edit(|account| account.instances.values().last().unwrap().seen.clone());
    assert!(ids["subnets"].as_object().unwrap().values().any(|id| id.as_str() == worker.subnet.as_deref()), "{ids}");
    assert!(worker.security_groups.iter().any(|id| ids["security_groups"]["node"] == *id), "{ids}");
    assert!(world.cloud.edit(|account| account.vpcs.contains_key(ids["vpc"].as_str().unwrap())));
    let _ = world.enter("export kubeconfig").await.expect(0);
    let config = std::fs::read_to_string(world.home.path().join(".kube/config")).unwrap();
    assert!(config.contains(ids["endpoint"].as_str().unwrap()), "{ids}");
    let _ = world.enter("get outputs").await.expect(0).says(&[&worker.subnet.unwrap()]);
}

#[tokio::test(start_paused = true)]
async fn the_same_command_continues_after_a_failure() {
    let world = World::of(SMALL).await;
    let file = world.spec(&edit(SMALL, "count = 1\nmachine_type = \"t3.medium\"", "count = 3\nmachine_type = \"t3.medium\""));
    for (line, action) in [
        ("create ig more", "RunInstances"),
        ("scale more --count 2", "RunInstances"),
        ("rollback", "TerminateInstances"),
        ("edit ig more --set count=2", "RunInstances"),
        ("delete ig more", "TerminateInstances"),
        ("update --set instance_group.nodes.count=2", "RunInstances"),
        (&format!("apply -f {file} --set instance_group.nodes.count=2"), "RunInstances"),
    ] {
        world.cloud.fail(When::Every(action.into()), Fault::refused("OperationNotPermitted", "not now"));
        assert_ne!(world.enter(&format!("{line} --yes")).await.code, 0, "{line}");
        world.cloud.clear_faults();
        let _ = world.enter(&format!("{line} --yes")).await.expect(0);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_cannot_be_applied_is_rolled_back_as_advised() {
    let world = World::of(SMALL).await;
    world.cloud.fail(When::Every("RunInstances".into()), Fault::refused("VcpuLimitExceeded", "no more"));
    let _ = world.enter("scale nodes --count 2 --yes").await.says(&[&format!("rollback {NAME} --to 1")]);
    let next = world.enter("stop --yes").await.expect(5).suggestions.pop().unwrap();
    let _ = world.enter(next.trim_start_matches("kubewright ")).await.expect(0);
    let _ = world.enter("stop --yes").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn a_denial_names_the_export_that_allows_the_command() {
    let world = World::of(SMALL).await;
    let file = world.spec(&format!("{SMALL}[[instance_group]]\nname = \"batch\"\nrole = \"node\"\nmachine_type = \"t3.medium\"\nscale = {{ min = 0, max = 3 }}\n"));
    world.cloud.fail(When::Every("DescribeLaunchTemplates".into()), Fault::Before(deny()));
    for line in ["create ig batch --set scale.min=0 --set scale.max=3".to_owned(), format!("apply -f {file}")] {
        let ran = world.enter(&format!("{line} --yes")).await.expect(1);
        let export = ran.suggestions.iter().find(|one| one.contains("iam-policy")).unwrap_or_else(|| panic!("{ran}"));
        let _ = run_in_fork(&world, &shlex::split(export).unwrap()).expect(0).says(&["CreateAutoScalingGroup"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_read_only_policy_has_each_call_of_a_plan_and_no_change() {
    for spec in [SMALL, PRIVATE, LARGE] {
        let world = World::new();
        let file = world.spec(spec);
        let policy =
            world.enter(&format!("export iam-policy -f {file} --read-only --state s3://acme -o json")).await.expect(0).out;
        let _ = world.enter(&format!("apply -f {file} --yes")).await.expect(0);
        let applied = world.cloud.log();
        let _ = world.enter(&format!("apply -f {file} --set tags.a=b")).await.expect(0);
        let is_allowed = |action: &str| policy.contains(&format!("\"{action}\""));
        for call in world.cloud.log().iter().skip(applied.len()).filter(|call| !call.action.starts_with("sts:")) {
            assert!(is_allowed(&call.action), "{}\n{policy}", call.action);
        }
        assert!(
            !changes(&applied).iter().any(|action| is_allowed(action))
                && is_allowed("s3:GetObject")
                && !is_allowed("s3:PutObject")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn habits_from_other_tools_work_or_get_our_way() {
    let world = World::of(SMALL).await;
    for (line, code, answer) in [
        ("plan", 64, "kubewright apply -f FILE"),
        ("destroy", 64, "kubewright delete cluster"),
        ("describe cluster", 64, "kubewright get resources"),
        ("get clusters --region us-east-1", 64, "the state know the region"),
        ("apply --auto-approve", 64, "--yes"),
        ("export kubeconfig --admin", 0, "2026-01-08"),
        ("export kubeconfig --admin=48h0m0s", 0, "2026-01-03"),
        ("upgrade", 0, "runs Kubernetes 1.34.2"),
        ("upgrade --yes", 64, "--to"),
        ("create ig mixed --node-size m5.large,t3.medium", 0, "Auto Scaling"),
    ] {
        let _ = world.enter(line).await.expect(code).says(&[answer]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_commands_of_the_guide_work_in_their_order() {
    let world = World::new();
    let (file, plan) = (world.starter("review-6").await, world.home.path().join("plan.json").display().to_string());
    let lines = include_str!("../../docs/pipelines.md").lines().map(|line| line.trim_start().trim_start_matches("- run: "));
    let commands =
        Vec::from_iter(lines.filter_map(|line| line.strip_prefix("kubewright ")?.split(['>', '|']).next().map(str::trim_end)));
    assert_eq!(commands.len(), 8);
    for command in commands.iter().chain(commands.last()) {
        // The nodes in memory have one etcd.
        if command.contains("name=review-7") {
            let _ = world.enter("delete cluster review-6 --yes").await.expect(0);
        }
        let _ = world.enter(&command.replace("cluster.toml", &file).replace("plan.json", &plan)).await.expect(0);
    }
}

#[test]
fn a_spec_is_read_from_a_pipe() {
    for (input, answer) in [(SMALL, "ec2:RunInstances"), ("", "nothing is piped")] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kubewright"));
        command.args(["export", "iam-policy", "-f", "-"]).env_clear();
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains(answer) && output.status.success() != input.is_empty(), "{said}");
    }
}

#[tokio::test(start_paused = true)]
async fn advice_has_the_file_that_was_typed_and_knows_that_a_saved_plan_is_used_up() {
    let world = World::new();
    let (file, plan) = (world.spec(SMALL), world.home.path().join("plan.json").display().to_string());
    let _ = world.enter(&format!("apply -f {file} --plan-out {plan}")).await.expect(0);
    world.cloud.fail(When::Every("RunInstances".into()), Fault::refused("VcpuLimitExceeded", "no more"));
    let _ = world.enter(&format!("apply --plan {plan} --yes")).await.says(&["The saved plan is used up"]);
    world.cloud.clear_faults();
    let _ = world.enter("update --set prevent_destroy=true --yes").await.expect(0);
    let _ = world.enter(&format!("apply --plan {plan} --yes")).await.expect(5).says(&["created meanwhile"]);
    for line in ["create cluster", "delete cluster"] {
        let ran = world.enter(&format!("{line} -f {file} --yes")).await.silent_about("FILE");
        assert!(ran.suggestions.iter().any(|command| command.contains(&format!("-f {file}"))), "{ran}");
    }
    world.cloud.fail(When::Every("RunInstances".into()), Fault::refused("VcpuLimitExceeded", "no more"));
    let _ = world.enter("scale nodes --count 2 --yes").await;
    let _ = world.enter("validate").await.says(&["is not fully applied"]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_says_that_it_ends_the_protection() {
    let world = World::of(SMALL).await;
    let _ = world.enter("update --set prevent_destroy=true --yes").await.expect(0).silent_about("turned off");
    for command in ["rollback", "update --unset prevent_destroy", &format!("apply -f {}", world.spec(SMALL))] {
        let _ = world.enter(command).await.expect(0).says(&["prevent_destroy is turned off"]);
    }
}
