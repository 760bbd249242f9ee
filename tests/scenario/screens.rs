//! Screens say what is true, and what a person needs.

use crate::support::world::*;

const WORKER: &str = "nodes-us-east-1a-1";

#[tokio::test(start_paused = true)]
async fn counts_of_calls_are_for_those_who_ask() {
    for (flag, is_shown) in [("", false), (" -v", true), (" -o json", true)] {
        let world = World::new();
        let create = format!("apply -f {}", world.spec(SMALL));
        for line in [&create, "rolling-update --all", &format!("delete cluster {NAME}")] {
            let ran = world.enter(&format!("{line} --yes{flag}")).await.expect(0);
            assert_eq!(ran.out.contains("throttled"), is_shown, "{ran}");
            assert!(is_shown || !ran.out.contains("Phases") && !ran.out.contains(" reads"), "{ran}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn status_counts_only_machines_that_run() {
    for (loss, word) in [(Loss::Terminated, "terminated"), (Loss::Stopped, "stopped")] {
        let world = World::of(SMALL).await;
        world.lose(WORKER, loss);
        let _ = world.enter("status").await.says(&["control-plane: 1 of 1 joined", &format!("nodes: 0 of 1 joined, 1 {word}")]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_machine_type_is_pending_until_the_roll() {
    let world = World::of(SMALL).await;
    let edit = "edit ig nodes --set machine_type=m5.large --yes";
    let _ = world.enter(edit).await.expect(0).says(&["Only the spec changes", "the spec is stored"]).silent_about("No changes");
    let _ = world.enter("get ig").await.says(&["m5.large, 1 still t3."]);
    let _ = world.enter("update --detailed-exitcode").await.expect(2);
    let _ = world.enter("rolling-update --yes").await.expect(0);
    let _ = world.enter("get ig").await.silent_about("still");
    let _ = world.enter("update --detailed-exitcode").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn stop_counts_auto_scaling_groups_too() {
    let world = World::of(SMALL).await;
    let _ = world.enter("create ig batch --role Node --set scale.min=1 --set scale.max=2 --yes").await.expect(0);
    let _ = world.enter("stop --yes").await.expect(0).says(&["Stopped 2 machines, and terminated those of 1 Auto Scaling group"]);
}
