//! What is typed twice, or contradicts the file, is refused before anything is read or changed; nothing is dropped in silence.

use std::process::Command;

use crate::support::world::*;

const OTHER: &str = "prod.k8s.example.com";

async fn two() -> World {
    let world = World::of(LARGE).await;
    world.create(&SMALL.replace(NAME, OTHER)).await;
    world
}

#[tokio::test(start_paused = true)]
async fn two_names_for_one_cluster_are_refused_wherever_they_stand() {
    let world = two().await;
    let file = world.spec(&SMALL.replace(NAME, OTHER));
    let out = world.home.path().join("out").display().to_string();
    let plan = world.home.path().join("plan.json").display().to_string();
    let _ = world.run(&["update", "-f", &file, "--plan-out", &plan]).await.expect(0);
    let before = world.everything().await;
    for args in [
        &["delete", "cluster", OTHER, "--yes"][..],
        &["update", OTHER, "--yes"],
        &["update", "-f", &file, "--yes"],
        &["update", "--plan", &plan, "--yes"],
        &["rolling-update", OTHER],
        &["upgrade", OTHER, "--to", "1.35.4"],
        &["edit", "cluster", OTHER],
        &["get", "clusters", OTHER],
        &["get", "instances", OTHER],
        &["get", "spec", OTHER],
        &["status", OTHER],
        &["validate", OTHER],
        &["export", "kubeconfig", OTHER],
        &["render", OTHER, "--out", &out],
        &["render", "-f", &file, "--out", &out],
        &["recover", OTHER],
        &["recover", "-f", &file],
        &["etcd", "status", OTHER],
        &["etcd", "list", OTHER],
        &["etcd", "snapshot", OTHER],
        &["etcd", "restore", "latest", OTHER],
        &["lock", "status", OTHER],
        &["lock", "break", OTHER, "--yes"],
    ] {
        let ran = world.run(&[args, &["--name", NAME]].concat()).await.expect(64).says(&[NAME, OTHER]);
        assert!(ran.out.is_empty(), "{ran}");
        assert_eq!(world.everything().await, before, "{args:?}");
    }
    let new = world.spec(&SMALL.replace(NAME, "new.k8s.example.com"));
    let _ = world.run(&["create", "-f", &new, "--yes", "--name", NAME]).await.expect(64).says(&[NAME, "new.k8s.example.com"]);
    let _ = world.run(&["render", NAME, "-f", &new, "--out", &out]).await.expect(64).says(&[NAME, "new.k8s.example.com"]);
    assert_eq!(world.everything().await, before);

    // The same name twice is no contradiction, and one of them is enough.
    for args in
        [&["status", NAME, "--name", NAME][..], &["delete", "cluster", "--name", NAME], &["get", "clusters", "--name", NAME]]
    {
        let _ = world.run(args).await.expect(0).says(&[NAME]).silent_about(OTHER);
    }
}

/// `KUBEWRIGHT_CLUSTER` is what is meant where nothing else is said.
#[test]
fn what_is_typed_counts_more_than_a_variable() {
    let folder = tempfile::tempdir().unwrap();
    let state = format!("file://{}", folder.path().display());
    for (args, code, says) in [
        (&["status"][..], 1, OTHER),
        (&["status", NAME], 1, NAME),
        (&["status", "--name", NAME], 1, NAME),
        (&["status", NAME, "--name", OTHER], 64, NAME),
        (&["get", "clusters"], 0, "There is no cluster in"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kubewright"));
        let ran = command.args(args).env("KUBEWRIGHT_CLUSTER", OTHER).env("KUBEWRIGHT_STATE", &state).output().unwrap();
        let said = String::from_utf8(ran.stderr).unwrap();
        assert_eq!(ran.status.code(), Some(code), "{args:?}: {said}");
        assert!(said.contains(says), "{args:?}: {said}");
    }
}

#[tokio::test(start_paused = true)]
async fn options_that_leave_nothing_to_do_or_drop_each_other_are_refused() {
    let world = two().await;
    let before = world.everything().await;
    for (args, says) in [
        (
            &["rolling-update", NAME, "--instance-group", "nodes", "--instance-group-roles", "control-plane"][..],
            "instance group nodes has the role node",
        ),
        (&["upgrade", NAME, "--to", "1.36.8", "--via", "1.35.4", "--via", "1.35.12"], "--via"),
        (&["upgrade", NAME, "--to", "1.35.12", "--via", "1.35.4"], "--via"),
    ] {
        let _ = world.run(args).await.expect(64).says(&[says]);
    }
    assert_eq!(world.everything().await, before);
    let same = &["rolling-update", NAME, "--instance-group", "nodes", "--instance-group-roles", "node,control-plane"];
    let _ = world.run(same).await.expect(0);
}

/// Scripts set these whatever they run.
#[tokio::test(start_paused = true)]
async fn harmless_combinations_go_on_working() {
    let world = World::of(SMALL).await;
    for args in [
        &["update", "--yes", "--detailed-exitcode"][..],
        &["rolling-update", "--yes", "--detailed-exitcode"],
        &["get", "clusters", "--lock-wait", "10m"],
        &["version", "--name", NAME],
        &["status", "--log-format", "json"],
    ] {
        let _ = world.run(args).await.expect(0);
    }
}

/// A form that was asked for is the form of the result.
#[tokio::test(start_paused = true)]
async fn every_result_has_the_form_that_was_asked_for() {
    let world = World::of(SMALL).await;
    let (out, config) = (world.home.path().join("out"), world.home.path().join("config"));
    for args in [
        &["schema"][..],
        &["render", "--out", out.to_str().unwrap()],
        &["export", "kubeconfig", "--kubeconfig", config.to_str().unwrap()],
        &["lock", "status"],
        &["etcd", "list"],
    ] {
        let json = world.run(&[args, &["-o", "json"]].concat()).await.expect(0).out;
        let json: serde_json::Value = serde_json::from_str(&json).unwrap_or_else(|error| panic!("{args:?}: {error}: {json}"));
        let yaml = world.run(&[args, &["-o", "yaml"]].concat()).await.expect(0).out;
        assert_eq!(serde_saphyr::from_str::<serde_json::Value>(&yaml).unwrap(), json, "{args:?}");
    }
}
