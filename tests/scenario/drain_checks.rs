//! Scripts of `before-drain`.

use kubewright::inspect::Query;
use kubewright::task::NodeTask;

use crate::support::world::*;

const CHECK: &str = "\n[[scripts]]\nname = 'ceph'\nwhen = 'before-drain'\nrun = 'true'\ngroups = ['nodes', 'more']\n";
const COMMANDS: [&str; 3] =
    ["rolling-update --all --instance-group-roles node --yes", "rolling-update --patch --yes", "upgrade --to 1.35.4 --yes"];
const WORKERS: [&str; 3] = ["nodes-us-east-1a-1", "more-us-east-1a-1", "more-us-east-1a-2"];

const MORE: &str = "[[instance_group]]\nname = 'more'\nrole = 'node'\ncount = 2\nmachine_type = 't3.large'\nrolling_update.max_unavailable = 2\n";

async fn create() -> World {
    let world = World::of(&format!("{SMALL}{MORE}")).await;
    let tasks = world.nodes.inner.tasks();
    let _ = world
        .enter(&format!("update -f {} --yes", world.spec(&format!("{SMALL}{MORE}{CHECK}"))))
        .await
        .expect(0)
        .says(&["from 1 to 3"]);
    assert_eq!(world.nodes.inner.tasks(), tasks);
    world
}

fn answer(world: &World, said: Result<&str, &str>) {
    for slot in WORKERS {
        world.nodes.inner.answer(
            Query::DrainCheck { script: "ceph".into(), slot: slot.into() },
            "control-plane-us-east-1a-1",
            said,
        );
    }
}

/// The most workers that were cordoned at the same time.
fn count_cordoned(world: &World) -> usize {
    let (mut out, mut most) = (std::collections::BTreeSet::new(), 0);
    for (task, slot) in world.nodes.inner.tasks().into_iter().filter(|(_, slot)| !slot.starts_with("control")) {
        match task {
            NodeTask::Cordon => out.insert(slot),
            NodeTask::Uncordon | NodeTask::Forget => out.remove(&slot),
            _ => continue,
        };
        most = most.max(out.len());
    }
    most
}

#[tokio::test(start_paused = true)]
async fn no_machine_is_cordoned_before_the_check_passes_and_then_one_at_a_time() {
    let start = create().await;
    for command in COMMANDS {
        let world = start.duplicate().await;
        answer(&world, Err("rebuilding"));
        let _ = world.enter(command).await.expect(1).says(&["script ceph (before-drain) has not passed", "rebuilding"]);
        assert_eq!(count_cordoned(&world), 0, "{command}");
        let _ = world.duplicate().await.enter(&format!("{command} --force")).await.expect(0);
        answer(&world, Ok(""));
        let _ = world.enter(command).await.expect(0);
        assert_eq!(count_cordoned(&world), 1, "{command}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_window_ends_the_wait_for_a_check() {
    let start = create().await;
    let file = start.spec(&format!("{SMALL}{MORE}{CHECK}"));
    for set in ["instance_group.nodes.machine_type=t3.xlarge", "kubernetes=1.34.9"] {
        let world = start.duplicate().await;
        answer(&world, Err("rebuilding"));
        let _ = world.enter(&format!("reconcile -f {file} --set {set} --for 3m --yes")).await.expect(2).says(&["rebuilding"]);
        assert_eq!(count_cordoned(&world), 0, "{set}");
        answer(&world, Ok(""));
        let _ = world.enter(&format!("reconcile -f {file} --set {set} --yes")).await.expect(0);
        assert_eq!(world.state().nodes.len(), 4, "{set}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_check_that_never_passes_does_not_block_a_repair() {
    let world = create().await;
    answer(&world, Err("rebuilding"));
    let _ = world.enter(COMMANDS[0]).await.expect(1);
    world.lose(WORKERS[1], Loss::Terminated);
    let _ = world.enter("repair --yes").await.expect(0).says(&["Replaced"]).silent_about("rebuilding");
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_dies_while_the_check_waits_keeps_its_neighbour_in_service() {
    let start = create().await;
    for dies in [false, true] {
        let world = start.duplicate().await;
        answer(&world, Err("rebuilding"));
        let pass_later = async {
            tokio::time::sleep(std::time::Duration::from_secs(60)).await;
            if dies {
                world.lose(WORKERS[2], Loss::Unreachable);
            }
            answer(&world, Ok(""));
        };
        let (ran, ()) = tokio::join!(world.enter("rolling-update --patch --instance-group more --yes"), pass_later);
        let _ = ran.expect(dies.into()).says(&["waits for script ceph"]);
        assert_eq!(count_cordoned(&world), usize::from(!dies));
    }
}

#[tokio::test(start_paused = true)]
async fn the_machines_of_a_renamed_group_wait_for_the_check_that_they_had() {
    let world = create().await;
    let text = world.enter("get spec").await.expect(0).out.replace("'more'", "'most'");
    let _ = world
        .enter(&format!("reconcile -f {}", world.spec(&text)))
        .await
        .expect(0)
        .says(&["more: 2 machines removed, 1 drain each", "each after script ceph"]);
    answer(&world, Err("rebuilding"));
    let ran = world.enter(&format!("update -f {} --yes", world.spec(&text))).await.says(&["has not passed", "rebuilding"]);
    assert!(ran.code != 0 && world.nodes.inner.tasks().iter().all(|(task, _)| *task != NodeTask::Drain), "{ran}");
    answer(&world, Ok(""));
    let _ = world.update(&text).await;
}
