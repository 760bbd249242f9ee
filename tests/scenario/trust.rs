//! Who gets the cluster's secrets, and who keeps a way in.

use kubewright::store::{Condition, Objects};

use crate::support::beside::scaled;
use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";

/// Launches a copy of the control-plane node behind kubewright's back, with these tags in place of its own.
fn plant_copy(world: &World, tags: &[(&str, &str)]) -> String {
    let (own, id) = (world.instance(PLANE), "i-ffffffffffffffff0".to_owned());
    world.cloud.edit(|account| {
        let mut copy = account.instances[&own].clone();
        copy.seen.id.clone_from(&id);
        (copy.seen.private_address, copy.seen.public_address) = (Some("10.20.0.99".into()), Some("192.0.2.99".into()));
        copy.seen.tags.extend(tags.iter().map(|(key, value)| (format!("kubewright.io/{key}"), (*value).to_owned())));
        account.instances.insert(id.clone(), copy);
    });
    id
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_no_intent_launched_fills_no_slot() {
    for slot in [PLANE, "control-plane-us-east-1a-2", "nodes-us-east-1a-2"] {
        let world = World::of(SMALL).await;
        let foreign = plant_copy(&world, &[("attempt", &"0".repeat(32)), ("resource", &format!("instance/{slot}"))]);
        for (group, count) in [("control-plane", "3"), ("nodes", "2")] {
            let _ = world.run(&["scale", group, "--count", count, "--yes"]).await.expect(0).says(&[&foreign, "left alone"]);
        }
        let nodes = world.state().nodes;
        assert!(nodes.len() == 5 && nodes.values().all(|node| node.instance != foreign), "{slot}: {nodes:?}");
        assert!(world.cloud.edit(|account| account.instances[&foreign].seen.runs()), "{slot}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_slot_of_a_detached_worker_is_no_way_in() {
    let world = World::of(SMALL).await;
    let foreign = plant_copy(&world, &[("attempt", &"0".repeat(32)), ("resource", "instance/nodes-us-east-1a-10001")]);
    let _ = world.run(&["scale", "nodes", "--count", "2", "--yes"]).await.expect(0);
    let asked = world.nodes.inner.asked();
    assert!(asked.iter().all(|one| one.instance != foreign || one.task.is_about_machine()), "{asked:?}");
}

#[tokio::test(start_paused = true)]
async fn recover_lists_the_instances_that_it_would_trust() {
    let world = World::of(SMALL).await;
    let nodes = world.state().nodes;
    for key in world.dump().await.into_keys().filter(|key| key.contains("state.json")) {
        world.memory().delete(&key, Condition::Always).await.unwrap();
    }
    let _ =
        world.run(&["recover", NAME]).await.expect(0).says(&Vec::from_iter(nodes.values().map(|node| node.instance.as_str())));
}

#[tokio::test(start_paused = true)]
async fn recover_records_an_instance_that_has_not_joined_only_by_its_id() {
    for slot in [PLANE, "control-plane-us-east-1a-2", "nodes-us-east-1a-1", "nodes-us-east-1a-2"] {
        let world = World::of(SMALL).await;
        let foreign = plant_copy(&world, &[("attempt", &"0".repeat(32)), ("resource", &format!("instance/{slot}"))]);
        let is_recorded = || world.state().nodes.values().any(|node| node.instance == foreign);
        world.memory().delete(&format!("{NAME}/state.json"), Condition::Always).await.unwrap();
        let _ = world.run(&["recover", NAME, "--yes"]).await.expect(0).says(&[&format!("--trust {foreign}")]);
        assert!(!is_recorded(), "{slot}");
        if slot.ends_with('2') {
            let _ = world.run(&["recover", NAME, "--trust", &foreign, "--yes"]).await.expect(0);
            assert!(is_recorded(), "{slot}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_an_instance_does_not_lend_it_its_address() {
    let world = World::of(SMALL).await;
    plant_copy(&world, &[]);
    let instances = world.cloud.edit(|account| Vec::from_iter(account.instances.values().map(|one| one.seen.clone())));
    let state = world.state();
    let found = kubewright::apply::addresses(&state, &instances);
    assert_eq!(found.len(), 2);
    for (resource, (private, _)) in found {
        assert_eq!(private, state.resources[&resource].private_address, "{resource}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_machines_that_keep_a_removed_ssh_key_are_named() {
    let with_key = |spec: &str| edit(spec, "[ssh]", &format!("[ssh]\nauthorized_keys = ['{OTHER_KEY}']"));
    let (counted, scaled) = (SMALL.to_owned(), scaled(1, 3));
    for (before, after, is_named) in [
        (with_key(&scaled), scaled.clone(), true),
        (scaled.clone(), with_key(&scaled), false),
        (with_key(&counted), counted, false),
    ] {
        let world = World::of(&before).await;
        let plan = flat(&world.run(&["update", "-f", &world.spec(&after)]).await.expect(0).to_string());
        assert_eq!(plan.contains("machines of nodes accept a removed SSH key until rolling-update"), is_named, "{plan}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_from_outside_and_the_operators_variables_are_named() {
    let world = World::new();
    std::os::unix::fs::symlink("../other/VERSION", world.home.path().join("clusters/link")).unwrap();
    for (source, is_outside) in [("patch.yaml", false), ("../other/VERSION", true), ("link", true), ("~/other/VERSION", true)] {
        for table in ["[[files]]\npath = '/etc/a'\nsource", "[[scripts]]\nname = 'a'\nfile"] {
            let spec = world.spec(&format!("{SMALL}\n{table} = '{source}'\n"));
            let out = world.home.path().join("rendered");
            let (streams, captured) = kubewright::cli::ui::Streams::captured();
            assert_eq!(kubewright::cli::run(&["render", "-f", &spec, "--out", out.to_str().unwrap()], streams, &world).await, 0);
            assert_eq!(flat(&captured.err.text()).contains("other/VERSION` from outside"), is_outside, "{}", captured.err.text());
        }
    }
    for (variable, is_own) in [("PATH", false), ("AWS_SECRET_ACCESS_KEY", true), ("KUBEWRIGHT_SSH_PASSPHRASE", true)] {
        let spec = world.spec(&format!("{SMALL}\n[[files]]\npath = '/etc/a'\ncontent_env = '{variable}'\n"));
        let ran =
            world.run(&["create", "cluster", "-f", &spec]).await.says(&[&format!("sends the value of your variable {variable}")]);
        assert_eq!(flat(&ran.out).contains("hold your own credentials"), is_own, "{ran}");
    }
}
