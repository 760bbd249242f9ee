//! The inputs of a plan besides its file: `--set`, the files that the spec names, and variables.

use serde_json::{Value, json};

use super::save;
use crate::support::world::*;

const LOGIN: &str = "\n[[registries]]\nname = 'docker.io'\ncredentials_env = 'NOT_SET_ANYWHERE'\n";

#[tokio::test(start_paused = true)]
async fn a_saved_plan_lists_its_inputs_and_names_the_one_that_has_changed() {
    let world = World::of(SMALL).await;
    let (motd, plan) = (world.home.path().join("clusters/motd"), world.home.path().join("plan.json"));
    write(&motd, b"one");
    let file = world.spec(&format!("{SMALL}\n[[files]]\npath = '/etc/motd'\nsource = 'motd'\n"));
    let (line, set) = (format!("reconcile -f {file}"), "--set instance_group.nodes.count=2");
    let ran = world.enter(&format!("{line} {set} --plan-out {}", plan.display())).await.expect(0).says(&["Inputs:", "motd", set]);
    let inputs = &serde_json::from_slice::<Value>(&std::fs::read(&plan).unwrap()).unwrap()["inputs"];
    assert_eq!(inputs["edits"], json!(["--set", "instance_group.nodes.count=2"]));
    assert_eq!(inputs["files"], json!({"motd": kubewright::digest::sha256("one")}));

    let (applies, without) = (ran.suggestions.last().unwrap(), format!("{line} --plan {} --yes", plan.display()));
    let _ = world.enter(&without).await.expect(5).says(&["the plan was made with", set, "repeat the command"]);
    write(&motd, b"two");
    let _ = world.enter(&format!("{without} {set}")).await.expect(5).says(&["motd, which the spec names, has changed"]);
    write(&motd, b"one");
    let _ = world.enter(applies.trim_start_matches("kubewright ")).await.expect(0);
    assert_eq!(world.state().nodes.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn only_the_run_needs_a_secret_and_it_asks_before_its_first_change() {
    let script = "\n[[scripts]]\nname = 'bye'\nwhen = 'before-leave'\nrun = 'true'\nenv = ['NOT_SET_ANYWHERE']\n";
    let replacing = SMALL.replace("1.34.2", "1.34.9").replace("t3.large", "t3.xlarge");
    for (world, spec) in [
        (World::new(), format!("{SMALL}{LOGIN}")),
        (World::of(SMALL).await, SMALL.replace("count = 1", "count = 3") + LOGIN),
        (World::of(SMALL).await, SMALL.replace("t3.large", "t3.xlarge") + script),
        (World::of(SMALL).await, replacing + script),
        (World::of(SMALL).await, SMALL.replace("t3.large", "t3.xlarge") + LOGIN),
    ] {
        let (line, before) = (save(&world, &spec).await, world.everything().await);
        let ran = world.enter(&format!("reconcile -f {} -o json", world.spec(&spec))).await.expect(0);
        let plan = serde_json::from_str::<Value>(&ran.out).unwrap();
        assert_eq!(plan["inputs"]["variables"], json!(["NOT_SET_ANYWHERE"]));
        let _ = ran.says(&["export it where this plan is applied"]).silent_about("cannot be checked");
        let _ = world.enter(&line).await.expect(5).says(&["NOT_SET_ANYWHERE"]);
        assert!(before == world.everything().await);
    }
}

#[tokio::test(start_paused = true)]
async fn no_machine_is_replaced_without_the_login_that_its_successor_needs() {
    let spec = edit(SMALL, "machine_type = \"t3.large\"", "machine_type = \"t3.large\"\nrolling_update.upgrade = 'replace'");
    let world = World::of(&format!("{spec}{}", LOGIN.replace("NOT_SET_ANYWHERE", "PATH"))).await;
    // A colleague has the variable, and this operator lacks it.
    let (key, state) = world.dump().await.into_iter().find(|(key, _)| key.ends_with("/state.json")).unwrap();
    let old = serde_json::from_slice::<Value>(&state).unwrap()["checksum"].as_str().unwrap().replace("sha256:", "");
    let zeros = "0".repeat(64);
    let text = String::from_utf8(state).unwrap().replace("\"PATH\"", "\"NOT_SET_ANYWHERE\"").replace(&old, &zeros);
    world.restore(&[(key, text.replacen(&zeros, &kubewright::digest::sha256(&text), 1).into_bytes())].into()).await;
    let before = world.cloud.edit(|account| account.instances.len());
    for line in ["rolling-update --all", "delete instance nodes-us-east-1a-1", "upgrade --to 1.34.9"] {
        let _ = world.enter(&format!("{line} --yes")).await.expect(5).says(&["NOT_SET_ANYWHERE"]);
        assert_eq!(world.cloud.edit(|account| account.instances.len()), before, "{line}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_is_not_saved_over_a_spec() {
    let world = World::new();
    let file = world.spec(SMALL);
    for command in ["reconcile", "apply"] {
        let _ = world.enter(&format!("{command} -f {file} --plan-out {file}")).await.expect(1).says(&["that file is a spec"]);
        assert_eq!(std::fs::read_to_string(&file).unwrap(), SMALL);
    }
}
