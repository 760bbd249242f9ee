//! Control-plane nodes of a new cluster join side by side, except for the change of etcd's members.

use std::time::Duration;

use kubewright::bootstrap::fake::FakeNodes;
use kubewright::task::NodeTask;

use crate::scenario::members::killed_anywhere;
use crate::support::racks::rack;
use crate::support::world::*;

const JOIN: Duration = Duration::from_secs(100);

/// A member votes halfway through its join. Nothing else takes time.
fn with_slow_joins() -> World {
    let mut world = World::new();
    world.nodes.inner = FakeNodes::new().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::JoinControlPlane, JOIN);
    world
}

/// For each join, how many control-plane nodes served when it started.
fn serving_at_each(world: &World, task: NodeTask) -> Vec<usize> {
    world.nodes.inner.asked().iter().filter(|asked| asked.task == task).map(|asked| asked.ready_control_planes.len()).collect()
}

#[tokio::test(start_paused = true)]
async fn joins_overlap_in_a_new_cluster_and_not_in_a_live_one() {
    for spec in [EXAMPLES[1].1, &rack("", &[], &[1, 2, 3], &[4])] {
        let world = with_slow_joins();
        world.create(spec).await;
        assert_eq!(serving_at_each(&world, NodeTask::JoinControlPlane), [1, 1]);
        let _ = world.settled().await;
    }
    let world = with_slow_joins();
    world.create(&rack("", &[], &[1], &[4])).await;
    let _ = world.update(&rack("", &[], &[1, 2, 3], &[4])).await;
    assert_eq!(serving_at_each(&world, NodeTask::JoinControlPlane), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_join_that_fails_before_or_after_its_member_votes_is_finished_by_the_next_run() {
    for (step, started) in [("join", 1), ("api", 2)] {
        let (world, spec) = (with_slow_joins(), rack("", &[], &[1, 2, 3], &[4]));
        world.nodes.inner.fail_at(NodeTask::JoinControlPlane, "planes.h2", step, "the disk is full");
        let _ = world.run(&["create", "-f", &world.spec(&spec), "--yes"]).await.expect(7).says(&["the disk is full"]);
        assert_eq!(serving_at_each(&world, NodeTask::JoinControlPlane).len(), started, "{step}");
        let _ = world.update(&spec).await.says(&["4 of 4 nodes joined"]);
        assert_eq!(serving_at_each(&world, NodeTask::JoinWorker), [3], "{step}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn five_control_plane_nodes_join_wherever_the_run_is_killed() {
    let world = World::new();
    let _ = killed_anywhere(&world, &["create", "-f", &world.spec(&rack("", &[], &[1, 2, 3, 4, 5], &[6]))], &[], 5).await;
}
