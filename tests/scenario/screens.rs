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
