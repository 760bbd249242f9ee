//! Between two windows of an upgrade, workers are added and replaced.

use std::time::Duration;

use kubewright::task::NodeTask;

use super::assert_reached;
use crate::support::edits::Spec;
use crate::support::racks::rack;
use crate::support::sweep::thin;
use crate::support::world::*;

const WORKER: &str = "nodes-us-east-1a-3";

/// The window ends during the first drain. Returns the spec with its new version.
async fn pause(text: &str, edit: &str) -> (World, Spec) {
    let old = Spec::parse(text).edited(edit).unwrap();
    let (mut world, new) = (World::of(&old.text()).await, old.edited("kubernetes = '1.35.4'").unwrap());
    world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::Evict, Duration::from_secs(200));
    let _ = world.enter(&format!("reconcile -f {} --for 3m --yes", world.spec(&new.text()))).await.expect(2);
    assert!(world.state().is_upgrading());
    (world, new)
}

/// Asserts that the command joins one worker with the new version, and drains none that works.
async fn assert_joins(world: &World, line: &str) -> Ran {
    let begun = world.nodes.inner.asked().len();
    let ran = world.enter(line).await.expect(0);
    let asked = world.nodes.inner.asked().split_off(begun);
    let joins =
        asked.iter().filter(|asked| asked.task == NodeTask::JoinWorker).map(|asked| asked.kubernetes.unwrap().to_string());
    assert_eq!(Vec::from_iter(joins), ["1.35.4"], "{ran}");
    let drained = asked.iter().filter(|asked| matches!(asked.task, NodeTask::Evict | NodeTask::Drain));
    assert!(drained.clone().all(|asked| asked.slot == WORKER) && world.state().is_upgrading(), "{ran}");
    ran
}

async fn assert_finishes(world: &World, spec: &Spec) {
    let _ = world.enter(&format!("reconcile -f {} --yes", world.spec(&spec.text()))).await.expect(0);
    assert_reached(world, &spec.text()).await;
}

#[tokio::test(start_paused = true)]
async fn a_dead_worker_is_replaced_by_every_command_that_replaces_one() {
    for how in ["in-place", "replace"] {
        let (start, spec) = pause(SMALL, &format!("@nodes.count = 3; @nodes.rolling_update.upgrade = '{how}'")).await;
        for (loss, line) in thin([
            (Some(Loss::Terminated), "repair --yes"),
            (Some(Loss::Terminated), "update --yes"),
            (Some(Loss::Unreachable), "update --yes"),
            (None, &format!("delete instance {WORKER} --yes")),
        ]) {
            let world = start.duplicate().await;
            loss.into_iter().for_each(|loss| drop(world.lose(WORKER, loss)));
            let _ = assert_joins(&world, line).await;
            assert_finishes(&world, &spec).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn workers_are_added_and_none_is_taken_away() {
    let (world, spec) = pause(SMALL, "@nodes.count = 3").await;
    let _ = world.enter("scale nodes --count 2 --yes").await.expect(5).silent_about("Make the same change");
    let _ = assert_joins(&world, "scale nodes --count 4 --yes").await.says(&["Make the same change"]);
    // The next one may die too.
    world.lose(WORKER, Loss::Terminated);
    let _ = assert_joins(&world, "repair --yes").await;
    let more = spec.edited("@nodes.count = 5; api.access = ['198.51.100.0/24']").unwrap();
    let _ = assert_joins(&world, &format!("update -f {} --yes", world.spec(&more.text()))).await;
    assert_finishes(&world, &more).await;

    let (world, spec) = pause(&rack("ssh.user = 'admin'", &[], &[1], &[7, 8]), "@nodes.labels.a = 'b'").await;
    let fewer = spec.edited("-@nodes.hosts.h8").unwrap();
    let _ = world.enter(&format!("update -f {} --yes", world.spec(&fewer.text()))).await.expect(5);
    let more = spec.edited("@nodes.hosts += { name = 'h9', address = '10.1.0.9' }").unwrap();
    let _ = assert_joins(&world, &format!("update -f {} --yes", world.spec(&more.text()))).await;
    assert_finishes(&world, &more).await;
}

#[tokio::test(start_paused = true)]
async fn an_auto_scaling_group_launches_the_new_version_from_the_end_of_the_control_plane() {
    let (world, _) = pause(SMALL, "-@nodes.count; @nodes.scale = { min = 2, max = 4 }").await;
    let _ = world.enter("scale nodes --count 3 --yes").await.expect(0);
    let templates = Vec::from_iter(world.state().resources.into_keys().map(|id| id.to_string()).filter(|id| id.contains("1.3")));
    assert!(templates.len() == 1 && templates[0].contains("1.35.4"), "{templates:?}");
    let _ = world.enter("status").await.says(&["nodes: 3 of 3"]);
}

#[tokio::test(start_paused = true)]
async fn no_worker_joins_beside_an_older_api_server_and_all_advice_continues_the_reconcile() {
    let (world, _) = pause(SMALL, "@control-plane.count = 3; @nodes.count = 3").await;
    world.lose(WORKER, Loss::Terminated);
    let begun = world.nodes.calls();
    for line in ["status", "scale nodes --count 4 --yes", "update --yes", "repair --yes", "rolling-update", "stop", "validate"] {
        let ran = world.run_alone(&Vec::from_iter(line.split(' '))).await;
        let continues = |one: &String| one.contains("reconcile -f") && one.ends_with("--for 3m --yes");
        assert!(line == "validate" || ran.suggestions.iter().any(continues), "{ran}");
        let _ = ran.silent_about("kubewright upgrade");
    }
    assert_eq!(world.nodes.calls(), begun);
}

#[tokio::test(start_paused = true)]
async fn status_continues_a_reconcile_that_has_paused_in_its_roll() {
    let spec = Spec::parse(SMALL).edited("@nodes.count = 3").unwrap();
    let mut world = World::of(&spec.text()).await;
    world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::Evict, Duration::from_secs(200));
    let line =
        format!("reconcile -f {} --set instance_group.nodes.machine_type=t3.xlarge --for 3m --yes", world.spec(&spec.text()));
    let _ = world.enter(&line).await.expect(2);
    assert_eq!(world.enter("status").await.suggestions.last(), Some(&format!("kubewright {line}")));
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_is_being_drained_at_the_end_of_a_window_is_replaced() {
    for surge in ["max_surge = 1, max_unavailable = 0", "max_surge = 0, max_unavailable = 1"] {
        let old = Spec::parse(SMALL).edited("@nodes.count = 3").unwrap();
        let old = old.edited(&format!("@nodes.rolling_update = {{ {surge} }}")).unwrap();
        let (mut world, new) = (World::of(&old.text()).await, old.edited("@nodes.machine_type = 't3.xlarge'").unwrap());
        world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
        world.nodes.inner.take(NodeTask::Evict, Duration::from_secs(200));
        let _ = world.enter(&format!("reconcile -f {} --for 3m --yes", world.spec(&new.text()))).await.expect(2);
        let count = |task| world.nodes.inner.asked().iter().filter(|asked| asked.task == task).count();
        assert_eq!([NodeTask::Cordon, NodeTask::Uncordon].map(count), [1, 0], "{surge}");
        assert_eq!(world.state().nodes.len(), 4);
        assert_finishes(&world, &new).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_between_two_windows_says_that_it_undoes_a_change_of_somebody_else() {
    let (world, spec) = pause(SMALL, "@nodes.count = 3").await;
    let _ = world.enter("scale nodes --count 4 --yes").await.expect(0);
    let _ = world.enter(&format!("reconcile -f {}", world.spec(&spec.text()))).await.expect(0).says(&["undoes"]);
}
