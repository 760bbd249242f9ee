//! Trial upgrades: started, lived with, and then aborted or finished.

use std::collections::BTreeSet;

use kubewright::inspect::Query;
use kubewright::store::memory::Fault;
use kubewright::task::NodeTask;

use crate::scenario::upgrade::{HA, assert_upgraded};
use crate::support::sweep::sample;
use crate::support::world::*;

const START: &str = "upgrade --to 1.35.4 --trial --yes";
const ABORT: &str = "upgrade --abort --yes";
const FINISH: &str = "upgrade --finish --yes";
const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1b-1", "control-plane-us-east-1c-1"];

async fn in_trial() -> World {
    let world = World::of(&HA).await;
    let _ = world.enter(START).await.expect(0).says(&["runs Kubernetes 1.35.4, and emulates 1.34"]);
    world
}

/// The control-plane nodes whose manifests were last written with a trial.
fn count_emulating(world: &World) -> usize {
    let writes_manifests =
        |task: NodeTask| task.joins() || task.configures() || [NodeTask::StartTrial, NodeTask::EndTrial].contains(&task);
    let asked = world.nodes.inner.asked();
    let emulates = |instance: &str| {
        let last = asked
            .iter()
            .rfind(|asked| asked.instance == instance && asked.succeeded == Some(true) && writes_manifests(asked.task));
        last.is_some_and(|asked| asked.trial.is_some() && asked.task != NodeTask::EndTrial)
    };
    world.state().nodes.values().filter(|node| emulates(&node.instance)).count()
}

#[tokio::test(start_paused = true)]
async fn a_trial_and_its_abort_touch_only_the_three_components() {
    let world = World::of(&HA).await;
    let (state, tasks) = (world.state(), world.nodes.inner.tasks().len());
    for (command, emulating) in [(START, 3), (ABORT, 0)] {
        let (dry_run, before) = (command.replace("--yes", "--detailed-exitcode"), world.everything().await);
        let _ = world.enter(&dry_run).await.expect(2).says(&PLANES);
        assert!(world.everything().await == before, "{dry_run}");
        for _ in 0..2 {
            let _ = world.enter(command).await.expect(0);
            assert_eq!(count_emulating(&world), emulating);
        }
        let _ = world.enter(&dry_run).await.expect(0);
        let _ = world.settled().await;
    }
    let kinds = BTreeSet::from_iter(world.nodes.inner.tasks().into_iter().skip(tasks).map(|(task, _)| task));
    assert_eq!(kinds, [NodeTask::FetchTrial, NodeTask::StartTrial, NodeTask::EndTrial].into());
    assert_eq!(world.state(), state);
}

#[tokio::test(start_paused = true)]
async fn the_cluster_is_operated_as_usual_and_stays_in_the_trial() {
    let world = in_trial().await;
    tokio::time::advance(std::time::Duration::from_secs(26 * 3600)).await;
    let _ = world.enter("status").await.expect(0).says(&["1.35.4, for 26 h"]);
    world.lose(PLANES[1], Loss::Terminated);
    for command in
        ["update", "update --set api_server.extra_args.v='3'", "scale nodes --count 5", "rolling-update --all", "certs renew"]
    {
        let _ = world.enter(&format!("{command} --yes")).await.expect(0);
        assert_eq!(count_emulating(&world), 3, "{command}");
    }
    let _ = world.enter("etcd snapshot").await.expect(0);
    let _ = world.enter(ABORT).await.expect(0);
    let _ = world.enter("etcd restore latest --yes").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn an_abort_begins_with_a_broken_node_and_does_without_a_lost_one() {
    let world = in_trial().await;
    world.nodes.inner.answer(Query::Readyz, PLANES[2], Err("connection refused"));
    world.lose(PLANES[1], Loss::Terminated);
    let _ = world.enter(ABORT).await.expect(0);
    let order = world.nodes.inner.tasks().into_iter().filter(|(task, _)| *task == NodeTask::EndTrial).map(|(_, slot)| slot);
    assert_eq!(Vec::from_iter(order), [PLANES[2], PLANES[0]]);
    world.nodes.inner.answer(Query::Readyz, PLANES[2], Ok("ok"));
    let _ = world.enter("update --yes").await.expect(0);
    assert_eq!(count_emulating(&world), 0);
}

#[tokio::test(start_paused = true)]
async fn a_finish_stops_the_emulation_everywhere_and_patches_etcd_before_kubeadm_runs() {
    let world = World::of(&HA.replace("1.34.2", "1.33.4")).await;
    let _ = world.enter("upgrade --to 1.34.3 --trial --yes").await.expect(0);
    let _ = world.enter("upgrade --finish").await.expect(0).says(&["1.33.4 -> 1.34.3", "cannot be rolled back", "patch etcd"]);
    world.nodes.inner.fail_at(NodeTask::UpgradeFirst, PLANES[1], "upgrade", "it broke");
    world.nodes.inner.fail_at(NodeTask::Upgrade, PLANES[1], "upgrade", "it broke");
    let _ = world.enter(FINISH).await.expect(7);
    let _ = world.enter(ABORT).await.expect(5).says(&["must be finished first"]);
    let _ = world.enter(FINISH).await.expect(0);
    let kinds = [NodeTask::EndTrial, NodeTask::PatchEtcd, NodeTask::UpgradeFirst];
    let order =
        Vec::from_iter(world.nodes.inner.tasks().iter().filter_map(|(task, _)| kinds.iter().position(|kind| kind == task)));
    assert!(order.starts_with(&[0, 0, 0, 1, 1, 1, 2]) && order.is_sorted(), "{order:?}");
    assert_upgraded(&world, "1.34.3", "after a trial").await;
    let _ = world.enter(FINISH).await.expect(0).says(&["Nothing to upgrade"]);
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_emulated_is_refused_before_anything_changes() {
    for (from, settings, to, reason) in [
        ("1.32.3", "", "1.33.4", "1.33 or newer"),
        ("1.34.2", "", "1.34.9", "a patch can be rolled back"),
        ("1.34.2", "", "1.36.3", "a version of 1.35"),
        ("1.34.2", "", "1.33.4", "is older than"),
        ("1.34.2", "[scheduler]\nextra_args = { emulated-version = \"1.33\" }", "1.35.4", "sets --emulated-version"),
        ("1.34.2", "[api_server]\nextra_args = { runtime-config = \"api/all=true\" }", "1.35.4", "alpha APIs"),
    ] {
        let world = World::of(&format!("{}\n{settings}\n", SMALL.replace("1.34.2", from))).await;
        let before = (world.everything().await, world.nodes.calls());
        let _ = world.enter(&format!("upgrade --to {to} --trial --yes")).await.expect(5).says(&[reason]);
        assert!((world.everything().await, world.nodes.calls()) == before, "{reason}");
    }
    let world = in_trial().await;
    for command in
        ["upgrade --to 1.35.4", "upgrade --to 1.35.5 --trial", "update --set api_server.extra_args.runtime-config=api/all=true"]
    {
        let _ = world.enter(&format!("{command} --yes")).await.expect(5).says(&["trial"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_trial_that_has_not_reached_all_nodes_cannot_be_finished() {
    let world = World::of(&HA).await;
    world.nodes.inner.fail_at(NodeTask::StartTrial, PLANES[1], "trial", "it was rolled back");
    let _ = world.enter(START).await.expect(7);
    let _ = world.enter(FINISH).await.expect(5).says(&["has not reached all", "--trial --yes", "--abort"]);
}

#[tokio::test(start_paused = true)]
async fn each_command_that_is_killed_at_any_task_or_write_is_continued_or_turned_round() {
    for (command, next) in [(START, START), (START, ABORT), (ABORT, ABORT), (ABORT, START), (FINISH, FINISH)] {
        let calm = if command == START { World::of(&HA).await } else { in_trial().await };
        let (base, stored, tasks, writes) = (calm.fork(), calm.dump().await, calm.nodes.calls(), calm.memory().writes());
        let _ = calm.enter(command).await.expect(0);
        let at_tasks = (0..calm.nodes.calls() - tasks).map(|task| (Some(task), None));
        let at_writes = (1..=calm.memory().writes() - writes).map(|write| (None, Some(write)));
        for ((task, write), done) in sample(at_tasks.chain(at_writes).flat_map(|point| [(point, false), (point, true)])) {
            let what = format!("{command} killed at task {task:?} or write {write:?}, done: {done}; then {next}");
            let world = base.fork();
            world.restore(&stored).await;
            *world.nodes.hang.lock().unwrap() = task.map(|task| (task, done));
            write.into_iter().for_each(|write| world.memory().fault(world.memory().writes() + write, Fault::Hang { done }));
            let _ = tokio::time::timeout(std::time::Duration::from_secs(600), world.enter(command)).await;
            let _ = world.run(&["lock", "break", NAME, "--yes"]).await;
            let ran = world.enter(next).await;
            assert_eq!(ran.code, 0, "{what}\n{ran}");
            let expected = if next == START { (3, true) } else { (0, false) };
            assert_eq!((count_emulating(&world), world.state().trial.is_some()), expected, "{what}");
            if next == FINISH {
                assert_upgraded(&world, "1.35.4", &what).await;
            }
        }
    }
}
