//! Plans, estimates and reports count a group's machines alike, whoever launches them.

use crate::support::beside::scaled;
use crate::support::world::{SMALL, World, edit};

fn specs(workers: u32) -> [String; 2] {
    [edit(SMALL, "role = \"node\"\ncount = 1", &format!("role = \"node\"\ncount = {workers}")), scaled(workers, 20)]
}

#[tokio::test(start_paused = true)]
async fn the_quota_warning_counts_every_worker() {
    for text in specs(20) {
        let world = World::new();
        world.cloud.set_options(|options| options.vcpu_quota = 5);
        let _ = world.run(&["create", "cluster", "-f", &world.spec(&text)]).await.says(&["this plan needs 42", "L-1216C47A"]);
    }
}

#[tokio::test(start_paused = true)]
async fn reports_and_estimates_count_every_worker() {
    for text in specs(1) {
        let world = World::of(&text).await;
        let estimate = async || {
            let ran = world.run(&["upgrade", "--to", "1.35.12"]).await.expect(0);
            ran.out.lines().find(|line| line.starts_with("Estimated")).unwrap().to_owned()
        };
        let for_one = estimate().await;
        let _ = world.run(&["scale", "nodes", "--count", "3", "--yes"]).await.expect(0).says(&["4 of 4 nodes joined"]);
        assert_ne!(estimate().await, for_one);
        let roll = world.run(&["rolling-update", "--all", "--instance-group", "nodes", "--yes"]).await;
        let _ = roll.expect(0).says(&["3 created, 3 deleted"]);
    }
}
