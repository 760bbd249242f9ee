//! An etcd that has lost its members comes back with its data.

use std::time::Duration;

use kubewright::change::Change;
use kubewright::cloud::fake::Fault;
use kubewright::store::{Condition, Objects};
use kubewright::task::NodeTask;

use crate::support::beside::{balanced, scaled, zoneless};
use crate::support::racks::apart;
use crate::support::sweep::{sample, thin};
use crate::support::world::*;

const COMMANDS: [&str; 3] = ["update", "etcd restore latest", "repair"];

fn list_members(world: &World) -> Vec<String> {
    world.state().list_members().into_iter().map(|(slot, _)| slot.clone()).collect()
}

fn count_volumes(world: &World) -> usize {
    world.cloud.edit(|account| account.etcd_volumes.len())
}

/// It has a snapshot that says "older", and etcd said "newer" when up to `count` members were terminated.
async fn lose_members(spec: &str, count: usize) -> World {
    let world = World::of(spec).await;
    world.nodes.inner.write_etcd(b"older");
    let _ = world.enter("etcd snapshot").await.expect(0);
    world.nodes.inner.write_etcd(b"newer");
    tokio::time::sleep(Duration::from_secs(7200)).await;
    list_members(&world).iter().take(count).for_each(|slot| drop(world.lose(slot, Loss::Terminated)));
    world
}

async fn assert_back(world: &World, data: &str, case: &str) {
    let members = list_members(world);
    for slot in &members {
        assert_eq!(String::from_utf8_lossy(&world.nodes.inner.etcd_data(slot)), data, "{slot}: {case}");
    }
    assert_eq!(count_volumes(world), world.state().model.etcd_volume.map_or(0, |_| members.len()), "{case}");
    assert!(world.state().etcd_recovery.is_none(), "{case}");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn each_command_restores_each_layout_from_its_volumes_within_its_policy() {
    for spec in thin([
        SMALL.into(),
        zoneless(SMALL),
        zoneless(LARGE),
        balanced(LARGE),
        PRIVATE.into(),
        apart(3, "t3.medium"),
        scaled(1, 3),
    ]) {
        for command in COMMANDS {
            let world = lose_members(&with_etcd_volume(&spec), 3).await;
            let (before, calls) = (world.dump().await, world.cloud.log().len());
            let _ = world.enter(command).await.expect(0).says(&["volume"]).silent_about("empty etcd");
            assert!(world.dump().await == before);
            let _ = world.enter(&format!("{command} --yes")).await.expect(0);
            let export = if command == "repair" { "export iam-policy --repair" } else { "export iam-policy" };
            let policy = world.enter(export).await.expect(0).out;
            for call in world.cloud.log()[calls..].iter().filter(|call| call.change.is_some()) {
                assert!(policy.contains(&format!("\"{}\"", call.action)), "{command}: {}", call.action);
            }
            assert_back(&world, "newer", &format!("{command}\n{spec}")).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_quorum_gives_its_volume_and_one_with_a_quorum_stays() {
    for (lost, command) in [1, 2].into_iter().flat_map(|lost| [(lost, "update --yes"), (lost, "repair --yes")]) {
        let world = lose_members(&with_etcd_volume(LARGE), lost).await;
        let survivor = world.instance("control-plane-us-east-1c-1");
        let _ = world.enter(command).await.expect(0);
        assert_eq!(world.instance("control-plane-us-east-1c-1") == survivor, lost == 1);
        assert_back(&world, "newer", command).await;
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_volume_the_snapshot_is_restored_but_not_by_repair() {
    for spec in [SMALL.into(), zoneless(LARGE), apart(3, "t3.medium")] {
        for command in &COMMANDS[..2] {
            let world = lose_members(&spec, 3).await;
            let _ = world.enter("repair --yes").await.expect(5).says(&["kubewright update"]);
            let _ = world.enter(command).await.expect(0).says(&["later writes are lost"]);
            let _ = world.enter(&format!("{command} --yes")).await.expect(0);
            assert_back(&world, "older", &format!("{command}\n{spec}")).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_volume_starts_nothing_until_the_user_chooses() {
    for (way_out, data) in [("update", "newer"), ("etcd restore ID", "older"), ("update --empty-etcd", "a new etcd")] {
        let world = lose_members(&with_etcd_volume(SMALL), 1).await;
        let listed: serde_json::Value = serde_json::from_str(&world.enter("etcd list -o json").await.out).unwrap();
        let tasks = world.nodes.inner.tasks().len();
        world.nodes.inner.fail_etcd("etcd-salvage", "control-plane-us-east-1a-1", "bad superblock");
        let _ = world.enter("update --yes").await.expect(7).says(&["bad superblock"]);
        assert!(world.nodes.inner.tasks()[tasks..].iter().all(|(task, _)| *task != NodeTask::Init));
        assert_eq!(count_volumes(&world), 2);
        let command = way_out.replace("ID", listed["snapshots"][0]["id"].as_str().unwrap());
        let _ = world.enter(&format!("{command} --yes")).await.expect(0);
        assert_back(&world, data, way_out).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_killed_recovery_is_continued_or_deleted_without_a_leak() {
    let calm = lose_members(&with_etcd_volume(LARGE), 3).await;
    let (base, stored, tasks) = (calm.fork(), calm.dump().await, calm.nodes.calls());
    let _ = calm.enter("update --yes").await.expect(0);
    for point in sample((0..calm.nodes.calls() - tasks).flat_map(|task| [(task, false), (task, true)])) {
        let delete = format!("delete cluster {NAME}");
        for (first, second) in COMMANDS.map(|command| (command, command)).into_iter().chain([("update", delete.as_str())]) {
            let (world, first) = (base.fork(), format!("{first} --yes"));
            world.restore(&stored).await;
            *world.nodes.hang.lock().unwrap() = Some(point);
            tokio::select! {
                ran = world.enter(&first) => panic!("{point:?}: it was not killed\n{ran}"),
                () = world.nodes.hung.notified() => {}
            }
            tokio::time::sleep(Duration::from_secs(600)).await;
            let _ = world.enter(&format!("{second} --yes")).await.expect(0);
            match second == delete {
                true => assert_eq!(count_volumes(&world), 0, "{point:?}"),
                false => assert_back(&world, "newer", &format!("{second} {point:?}")).await,
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_live_cluster_gets_changes_and_loses_its_volumes_by_rolls() {
    for spec in [SMALL, LARGE] {
        let world = lose_members(spec, 0).await;
        for edit in ["--set etcd.volume.size_gib=20", "--set etcd.volume.size_gib=10", "--unset etcd.volume"] {
            let (member, worker) = (world.instance(&list_members(&world)[0]), world.instance("nodes-us-east-1a-1"));
            let _ = world.enter(&format!("update {edit} --yes")).await.expect(0).says(&["rolling-update"]);
            let _ = world.enter("rolling-update --yes").await.expect(0);
            assert!(world.instance(&list_members(&world)[0]) != member && world.instance("nodes-us-east-1a-1") == worker);
            assert_back(&world, "newer", edit).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn volumes_that_are_older_than_a_snapshot_count_by_their_revision() {
    let world = lose_members(&with_etcd_volume(LARGE), 2).await;
    world.nodes.inner.age_etcd_volumes(0);
    let _ = world.enter("repair --yes").await.expect(0);
    assert_back(&world, "newer", "no writes without a quorum").await;

    let world = lose_members(&with_etcd_volume(SMALL), 1).await;
    world.nodes.inner.age_etcd_volumes(2);
    let _ = world.enter("update --yes").await.expect(7).says(&["and the newest snapshot has"]);
    let listed: serde_json::Value = serde_json::from_str(&world.enter("etcd list -o json").await.out).unwrap();
    assert_eq!(listed["snapshots"].as_array().unwrap().len(), 1, "the stale data must not become the newest snapshot");
}

fn refuse_launches(world: &World, zones: &'static str) {
    world.cloud.fail_with(move |call| {
        let Change::RunInstance { request, .. } = call.change.as_ref()? else { return None };
        let is_refused = zones.chars().any(|zone| request.tags["Name"].contains(&format!("us-east-1{zone}")));
        is_refused.then(|| Fault::refused("InsufficientInstanceCapacity", "There is no capacity."))
    });
}

#[tokio::test(start_paused = true)]
async fn a_majority_of_the_zones_restores_etcd_and_the_last_member_follows() {
    let cases = [2, 3].into_iter().flat_map(|lost| ["a", "b", "c"].map(|zone| (lost, zone)));
    let layouts = [LARGE.into(), zoneless(LARGE), balanced(LARGE)];
    let cases = cases.flat_map(|case| layouts.iter().flat_map(move |spec| ["update", "repair"].map(|verb| (case, spec, verb))));
    for ((lost, zone), spec, verb) in sample(cases) {
        let (world, command) = (lose_members(&with_etcd_volume(spec), lost).await, [verb, "--yes"]);
        refuse_launches(&world, zone);
        for _ in 0..2 {
            let ran = world.run_alone(&command).await.says(&["InsufficientInstanceCapacity"]);
            let data = Vec::from_iter(list_members(&world).iter().map(|slot| world.nodes.inner.etcd_data(slot)));
            assert!(ran.code != 0 && data == [b"newer"; 2], "{lost} {zone} {data:?}\n{ran}");
            assert!(world.state().etcd_recovery.unwrap().has_started, "{ran}");
        }
        refuse_launches(&world, "");
        let _ = world.run(&command).await.expect(0);
        assert_back(&world, "newer", &format!("{verb} {lost} {zone}")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_survivor_stays_until_a_successor_runs() {
    for verb in ["update", "repair"] {
        let world = lose_members(&with_etcd_volume(LARGE), 2).await;
        let survivor = world.instance("control-plane-us-east-1c-1");
        refuse_launches(&world, "ab");
        let _ = world.run_alone(&[verb, "--yes"]).await.says(&["InsufficientInstanceCapacity"]);
        assert!(world.cloud.edit(|account| account.instances[&survivor].seen.runs()));
        refuse_launches(&world, "");
        let _ = world.run(&[verb, "--yes"]).await.expect(0);
        assert_back(&world, "newer", verb).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_hangs_in_its_shutdown_is_forced_to_free_its_volume() {
    let world = lose_members(&with_etcd_volume(SMALL), 1).await;
    let lost = world.instance("control-plane-us-east-1a-1");
    world.cloud.edit(|account| account.hang_in_shutdown(&lost));
    let _ = world.enter("repair --yes").await.expect(0);
    assert_back(&world, "newer", "shutting-down").await;
}

#[tokio::test(start_paused = true)]
async fn a_volume_grows_in_place_or_by_a_roll_if_an_old_policy_denies_that() {
    for is_denied in [false, true] {
        let world = lose_members(&with_etcd_volume(LARGE), 0).await;
        let member = world.instance(&list_members(&world)[0]);
        world.cloud.fail_with(move |call| {
            (is_denied && call.action == "ec2:ModifyVolume").then(|| Fault::refused("UnauthorizedOperation", "no"))
        });
        let ran = world.enter("update --set etcd.volume.size_gib=30 --yes").await.expect(0);
        assert_eq!(flat(&ran.to_string()).contains("rolling-update"), is_denied, "{ran}");
        let _ = world.enter("rolling-update --yes").await.expect(0);
        assert_eq!(world.instance(&list_members(&world)[0]) != member, is_denied);
        assert!(world.cloud.edit(|account| account.etcd_volumes.values().all(|volume| volume.size_gib == Some(30))));
        assert_back(&world, "newer", "grown").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_verifies_its_snapshot_and_names_the_newest_whole_one() {
    for (damaged, command) in [".db.0001", ".json"].into_iter().flat_map(|end| [(end, "update"), (end, "update --yes")]) {
        let world = lose_members(SMALL, 0).await;
        let _ = world.enter("etcd snapshot").await.expect(0);
        tokio::time::sleep(Duration::from_secs(200 * 86_400)).await;
        world.lose("control-plane-us-east-1a-1", Loss::Terminated);
        let _ = world.enter("update").await.expect(0).says(&["200 days 0 h old", "is lost"]);
        let key = world.dump().await.into_keys().rfind(|key| key.contains("/etcd/") && key.ends_with(damaged)).unwrap();
        world.memory().put(&key, b"ne".to_vec(), Condition::Always).await.unwrap();
        let calls = changes(&world.cloud.log()).len();
        let ran = world.enter(command).await.expect(5).says(&["cannot start from the snapshot"]);
        assert_eq!(changes(&world.cloud.log()).len(), calls);
        let restore = ran.suggestions.iter().find_map(|line| line.strip_prefix("kubewright etcd restore")).unwrap();
        let _ = world.enter(&format!("etcd restore{restore} --yes")).await.expect(0);
        assert_back(&world, "older", damaged).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_zone_is_named_and_left_while_it_refuses_every_call() {
    let world = lose_members(&with_etcd_volume(LARGE), 0).await;
    let lost = ["control-plane-us-east-1a-1", "nodes-us-east-1a-1"].map(|slot| world.lose(slot, Loss::Unreachable));
    world.cloud.fail_with(move |call| {
        let is_there = match call.change.as_ref()? {
            Change::RunInstance { request, .. } => request.tags["Name"].contains("us-east-1a"),
            Change::TerminateInstance { instance } => lost.contains(&instance.to_string()),
            _ => false,
        };
        is_there.then(|| Fault::refused("Unavailable", "The zone does not answer."))
    });
    let _ = world.run_alone(&["validate"]).await.expect(1).says(&["the zone us-east-1a may be down"]);
    let _ = world.enter("etcd snapshot").await.expect(0).says(&["in the zone us-east-1a"]);
    let [planes, workers] = ["control-plane", "nodes"].map(|group| format!("instance_group.{group}.zones=us-east-1b,us-east-1c"));
    let ran = world.run_alone(&["update", "--set", &planes, "--set", &workers, "--yes"]).await;
    let serving = world.state().nodes.into_iter().filter(|(slot, node)| !slot.contains("us-east-1a") && node.phase.serves());
    assert_eq!(serving.count(), 6, "{ran}");
    refuse_launches(&world, "");
    let _ = world.enter("update --yes").await.expect(0);
    assert_back(&world, "newer", "a lost zone").await;
}
