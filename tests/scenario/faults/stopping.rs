//! The first interrupt, while nothing but waiting is done: it ends the command within seconds, and the next run goes on.

use std::time::Duration;

use kubewright::change::{Change, Tags};
use kubewright::cloud::fake::Options;
use tokio::time::{Instant, sleep};

use crate::scenario::by_hand::known;
use crate::support::sweep::sample;
use crate::support::world::*;

/// How long a command may go on after it.
const SECONDS: u64 = 6;

/// Each thing that AWS takes its time for takes it.
fn slow(options: &mut Options) {
    options.reads_until_running = 20;
    options.reads_until_terminated = 20;
    options.reads_until_nat_available = 40;
    options.reads_until_nat_deleted = 40;
    options.reads_until_in_sync = 20;
}

/// Runs a command that is interrupted once `moment` is there, and checks that it ends soon.
async fn interrupted(world: &World, args: &[&str], moment: impl Future<Output = ()>) -> Ran {
    let interrupt = async {
        moment.await;
        world.interrupts.add_permits(1);
        Instant::now()
    };
    let run = async { (world.run(args).await, Instant::now()) };
    tokio::pin!(run);
    let (at, (ran, end)) = tokio::select! {
        done = &mut run => (done.1, done),
        at = interrupt => (at, run.await),
    };
    let took = (end - at).as_secs();
    assert!(took <= SECONDS, "it went on for {took} s\n{ran}");
    ran
}

#[tokio::test(start_paused = true)]
async fn a_delete_that_something_blocks_is_repeated_only_until_then() {
    let world = World::of(SMALL).await;
    let (name, description) = ("k8s-elb-a0b1".to_owned(), "Security group for Kubernetes ELB".to_owned());
    let group = Change::CreateSecurityGroup { vpc: known(&world, "vpc"), name, description, tags: Tags::new() };
    let group = world.cloud.plant(&group).unwrap().id.unwrap();
    let tries = |world: &World| world.cloud.log().iter().filter(|call| call.action.ends_with("DeleteVpc")).count();
    let delete = ["delete", "cluster", NAME, "--yes"];
    let third = async {
        while tries(&world) < 3 {
            sleep(Duration::from_millis(100)).await;
        }
    };
    let _ =
        interrupted(&world, &delete, third).await.expect(130).says(&["Next:", "delete cluster", "--yes"]).silent_about("error:");
    assert_eq!(tries(&world), 3);
    assert_eq!(world.shape().get("instance"), None);

    world.cloud.edit(|account| drop(account.security_groups.remove(&group)));
    let _ = world.run(&delete).await.expect(0).says(&["0 remain"]);
}

#[tokio::test(start_paused = true)]
async fn a_create_and_a_delete_in_a_slow_account_end_soon_at_any_moment() {
    let calm = World::of(PRIVATE).await;
    let mut ended = 0;
    for seconds in sample((1..).step_by(7)) {
        let world = World::new();
        world.cloud.set_options(slow);
        let create = ["create", "cluster", "-f", &world.spec(PRIVATE), "--yes"];
        let ran = interrupted(&world, &create, sleep(Duration::from_secs(seconds))).await;
        if ran.code == 0 {
            break;
        }
        let _ = ran.expect(130).silent_about("error:");
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        assert_eq!(world.shape(), calm.shape(), "interrupted after {seconds} s");
        ended += 1;
    }
    assert!(ended >= sample(0..11).count(), "{ended}");

    let (stored, mut ended) = (calm.dump().await, 0);
    for seconds in sample((1..).step_by(7)) {
        let world = World { cloud: calm.cloud.fork(), nodes: calm.nodes.fork(), ids: calm.ids.clone(), ..World::new() };
        world.restore(&stored).await;
        world.cloud.set_options(slow);
        let delete = ["delete", "cluster", NAME, "--yes"];
        let ran = interrupted(&world, &delete, sleep(Duration::from_secs(seconds))).await;
        if ran.code == 0 {
            break;
        }
        let _ = ran.expect(130);
        let _ = world.run(&delete).await.expect(0).says(&["0 remain"]);
        ended += 1;
    }
    assert!(ended >= sample(0..11).count(), "{ended}");
}
