//! What a pipeline needs: one command for every commit, repeats that continue, and results that a script can read.

use kubewright::cloud::CloudError;
use kubewright::cloud::ErrorClass;
use kubewright::cloud::fake::{Fault, When};
use serde_json::Value;

use crate::support::advice::run_in_fork;
use crate::support::world::*;

async fn run(world: &World, line: &str) -> Ran {
    world.run(&Vec::from_iter(line.split(' '))).await
}

#[tokio::test(start_paused = true)]
async fn apply_creates_and_then_updates_with_or_without_a_saved_plan() {
    for is_saved in [false, true] {
        let world = World::new();
        let (file, plan) = (world.spec(SMALL), world.home.path().join("plan.json").display().to_string());
        for team in ["red", "blue"] {
            let line = format!("apply -f {file} --set tags.team={team}");
            let line = if is_saved { format!("{line} --plan-out {plan}") } else { line };
            let next = run(&world, &line).await.expect(0).suggestions.pop().unwrap();
            let _ = run(&world, next.trim_start_matches("kubewright ")).await.expect(0);
            assert_eq!(world.state().model.tags["team"], team);
            let _ = world.settled().await;
        }
        let _ = run(&world, &format!("apply -f {file} --set tags.team=blue --detailed-exitcode")).await.expect(0);
        assert!(!std::fs::read_to_string(file).unwrap().contains("blue"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_apply_creates_does_not_roll_back_to_a_deleted_one() {
    let world = World::of(SMALL).await;
    let _ = run(&world, &format!("delete cluster {NAME} --yes")).await.expect(0);
    let _ = run(&world, &format!("apply -f {} --set tags.a=b --yes", world.spec(SMALL))).await.expect(0);
    let _ = run(&world, "rollback").await.expect(5).says(&["no earlier revision"]);
}
