//! An etcd that has lost its members comes back with its data.

use std::time::Duration;

use kubewright::task::NodeTask;

use crate::support::beside::{balanced, scaled, zoneless};
use crate::support::racks::apart;
use crate::support::sweep::sample;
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
    for spec in
        [SMALL.into(), zoneless(SMALL), zoneless(LARGE), balanced(LARGE), PRIVATE.into(), apart(3, "t3.medium"), scaled(1, 3)]
    {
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
        for edit in ["--set etcd.volume.size_gib=20", "--set etcd.volume.size_gib=30", "--unset etcd.volume"] {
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
