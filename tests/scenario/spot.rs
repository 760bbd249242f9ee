//! Spot Instances in a group with `count`.

use crate::support::world::{Loss, SMALL, World, edit};

const WORKER: &str = "nodes-us-east-1a-1";

async fn count_spot(world: &World) -> usize {
    world.enter("get instances -o json").await.expect(0).out.matches("\"spot\"").count()
}

#[tokio::test(start_paused = true)]
async fn a_roll_changes_the_capacity_type() {
    let world = World::of(SMALL).await;
    for (spot, change) in [(true, "on-demand -> spot"), (false, "spot -> on-demand")] {
        let _ = world.enter(&format!("edit ig nodes --set spot={spot} --yes")).await.expect(0).says(&[change]);
        assert_eq!(count_spot(&world).await, usize::from(!spot));
        let _ = world.enter("rolling-update --yes").await.expect(0);
        assert_eq!(count_spot(&world).await, usize::from(spot));
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_worker_is_replaced_after_an_interruption_and_after_a_stop() {
    let world = World::of(&format!("{SMALL}spot = true\n")).await;
    let _ = world.enter("export iam-policy -o json").await.expect(0).says(&["spot.amazonaws.com"]);
    world.lose(WORKER, Loss::Terminated);
    let _ = world.enter("update --yes").await.expect(0).says(&["Spot"]);
    let _ = world.enter("stop").await.expect(0).says(&["terminated, with their disks"]);
    let _ = world.enter("stop --yes").await.expect(0);
    assert_eq!(count_spot(&world).await, 0);
    let _ = world.enter("start --yes").await.expect(0);
    let _ = world.enter("get instances -o wide").await.expect(0).says(&["spot", "on-demand"]);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_control_plane_gets_a_warning_and_is_not_stopped() {
    let world = World::new();
    let spec = world.spec(&edit(SMALL, "role = \"control-plane\"", "role = \"control-plane\"\nspot = true"));
    let _ = world.run(&["create", "-f", &spec, "--yes"]).await.expect(0).says(&["AWS may terminate"]);
    let _ = world.enter("stop --yes").await.expect(5).says(&["spot=false"]);
    let _ = world.enter("edit ig control-plane --set spot=false --yes").await.expect(0);
    let _ = world.enter("stop --yes").await.expect(5).says(&["rolling-update"]);
    let _ = world.enter("rolling-update --yes").await.expect(0);
    let _ = world.enter("stop --yes").await.expect(0);
}
