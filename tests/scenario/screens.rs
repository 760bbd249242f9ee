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

#[tokio::test(start_paused = true)]
async fn mistakes_are_explained_once_and_in_the_users_terms() {
    let _ = World::new().enter("status").await.says(&["kubewright create cluster NAME"]);
    let world = World::of(SMALL).await;
    for (line, code, said, not_said) in [
        ("update --set network.cni=nonsense", 3, "<stored spec, edited>", "spec.toml"),
        ("update --set kubernetes=1.35", 3, "kubewright upgrade", "spec.toml"),
        ("recover --previous", 1, "there is nothing to recover", "fix that"),
        ("recover --previous --yes", 1, "there is nothing to recover", "fix that"),
        ("export iam-policy --user alice,bob", 0, "alice,bob is one name", "error"),
        ("stop --dry-run", 64, "without --yes", "apply"),
        ("create ig more --role Master", 3, "control-plane", "master"),
    ] {
        let _ = world.enter(line).await.expect(code).says(&[said]).silent_about(not_said);
    }
    let refused = world.enter("update --set kubernetes=1.35.12 --set network.pods=10.200.0.0/16 --yes").await.expect(5);
    let both = flat(&(refused.out.clone() + &refused.err));
    assert!(both.matches("error:").count() == 1, "{refused}");
    assert_eq!(both.matches(" next ").count(), 2, "each error has its advice\n{refused}");
}
