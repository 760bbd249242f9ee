//! `rolling-update --all` and `delete instance`: machines that are replaced although nothing has changed.

use std::collections::BTreeSet;

use kubewright::task::NodeTask;

use crate::support::racks::rack;
use crate::support::world::{LARGE, PRIVATE, SMALL, World, changes, edit};

fn instances(world: &World) -> BTreeSet<String> {
    world.state().nodes.into_values().map(|node| node.instance).collect()
}

fn launches(world: &World) -> usize {
    changes(&world.cloud.log()).iter().filter(|call| call.ends_with("RunInstances")).count()
}

#[tokio::test(start_paused = true)]
async fn all_replaces_each_machine_once_although_the_run_fails_in_between() {
    let world = World::of(LARGE).await;
    let before = instances(&world);
    let _ = world.run(&["rolling-update", "--force"]).await.expect(0).says(&["Nothing to replace", "example.com --all"]);
    world.nodes.inner.fail_at(NodeTask::Evict, "nodes-us-east-1b-1", "evict", "it broke");
    let _ = world.run(&["rolling-update", "--all", "--yes"]).await.expect(7);
    let _ = world.run(&["rolling-update", "--all", "--yes"]).await.expect(0);
    assert!(instances(&world).is_disjoint(&before) && instances(&world).len() == 6);
    assert_eq!(launches(&world), 12);
    let _ = world.run(&["rolling-update"]).await.expect(0).says(&["Nothing to replace"]);
    let _ = world.run(&["rolling-update", "--all", "--ig", "nodes"]).await.expect(0).says(&["3 of 6 machines"]);
}

#[tokio::test(start_paused = true)]
async fn abort_forgets_what_all_asked_for() {
    let world = World::of(LARGE).await;
    world.nodes.inner.fail_at(NodeTask::Evict, "nodes-us-east-1a-1", "evict", "it broke");
    let _ = world.run(&["rolling-update", "--all", "--ig", "nodes", "--yes"]).await.expect(7);
    let _ = world.run(&["rolling-update", "--abort", "--yes"]).await.expect(0);
    let _ = world.run(&["rolling-update"]).await.expect(0).says(&["Nothing to replace"]);
}

#[tokio::test(start_paused = true)]
async fn delete_instance_replaces_that_machine_and_no_other_that_needs_an_update() {
    let newer = edit(&edit(LARGE, "t3.large", "m5.large"), "t3.medium", "t3.xlarge");
    for slot in ["nodes-us-east-1b-1", "control-plane-us-east-1a-1"] {
        for by_id in [false, true] {
            let world = World::of(LARGE).await;
            let _ = world.run(&["update", "-f", &world.spec(&newer), "--yes"]).await.expect(0);
            let (before, id, stored) = (instances(&world), world.instance(slot), world.everything().await);
            let typed = if by_id { &id } else { slot };
            let _ = world.run(&["delete", "instance", typed]).await.expect(0).says(&["1 of 6 machines", "--yes"]);
            assert_eq!(world.everything().await, stored);
            let _ = world.run(&["delete", "instance", typed, "--yes"]).await.expect(0);
            assert_eq!(Vec::from_iter(before.difference(&instances(&world))), [&id]);
            assert_eq!(instances(&world).len(), 6);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_replaced_is_refused() {
    let world = World::of(SMALL).await;
    let _ = world.run(&["delete", "instance", "nodes-us-east-1a1"]).await.expect(64).says(&["did you mean nodes-us-east-1a-1?"]);
    let _ = world.run(&["delete", "instance", "x", "--yes"]).await.expect(64).says(&["kubewright get instances"]);
    let world = World::of(PRIVATE).await;
    let _ = world.run(&["delete", "instance", "bastion-us-east-1a-1"]).await.expect(5).says(&["not a Kubernetes node"]);
    let world = World::of(&rack("", &[], &[1], &[2])).await;
    let _ = world.run(&["delete", "instance", "h2", "--yes"]).await.expect(5).says(&["remove it from the spec"]);
}
