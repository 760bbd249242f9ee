//! The way back to an older patch.

use std::collections::BTreeMap;

use kubewright::task::NodeTask;

use crate::scenario::upgrade::HA;
use crate::scenario::upgrade_replace::mixed;
use crate::support::sweep::thin;
use crate::support::world::*;

/// What each machine that is still there was last brought to.
fn assert_all_run(world: &World, version: &str) {
    let sets_version = |task: NodeTask| task.joins() || [NodeTask::Upgrade, NodeTask::UpgradeFirst].contains(&task);
    let done = world.nodes.inner.asked().into_iter().filter(|asked| sets_version(asked.task) && asked.succeeded == Some(true));
    let versions = BTreeMap::from_iter(done.map(|asked| (asked.instance, asked.kubernetes.unwrap().to_string())));
    let state = world.state();
    assert!(state.nodes.values().all(|node| versions[&node.instance] == version && !node.cordoned), "{versions:?}");
    assert!(!state.is_upgrading() && state.model.kubernetes.to_string() == version);
}

#[tokio::test(start_paused = true)]
async fn all_machines_go_back_whether_they_are_upgraded_in_place_or_replaced() {
    for spec in [HA.clone(), mixed(1, "")] {
        let world = World::of(&spec).await;
        let _ = world.enter("upgrade --to 1.34.1").await.expect(0).says(&["1.34.2 -> 1.34.1"]);
        let _ = world.enter("upgrade --to 1.34.1 --yes").await.expect(0);
        assert_all_run(&world, "1.34.1");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_upgrade_is_left_at_any_machine_also_if_the_way_back_is_interrupted() {
    let calm = World::of(&HA).await;
    let _ = calm.enter("upgrade --to 1.34.9 --yes").await.expect(0);
    let upgrades =
        calm.nodes.inner.tasks().into_iter().filter(|(task, _)| [NodeTask::Upgrade, NodeTask::UpgradeFirst].contains(task));
    for (task, slot) in thin(&Vec::from_iter(upgrades)) {
        let world = World::of(&HA).await;
        world.nodes.inner.fail_at(*task, slot, "upgrade", "it does not start");
        let _ = world.enter("upgrade --to 1.34.9 --yes").await.expect(7);
        let before = world.nodes.inner.asked().len();

        world.nodes.inner.fail_at(NodeTask::Uncordon, slot, "uncordon", "no answer");
        let _ = world.enter("upgrade --to 1.34.2 --yes").await.expect(7);
        let _ = world.enter("status").await.says(&["1.34.9 -> 1.34.2", "--to 1.34.2 --yes"]);
        let _ = world.enter("update --yes").await.expect(5);
        let _ = world.enter("upgrade --to 1.34.2 --yes").await.expect(0);

        assert_all_run(&world, "1.34.2");
        let mut back = world.nodes.inner.asked().into_iter().skip(before);
        assert!(!back.any(|asked| asked.task == NodeTask::Upgrade && asked.slot.starts_with("control-plane")), "{slot}");
        let _ = world.settled().await;
    }
}
