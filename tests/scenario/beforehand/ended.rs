//! Machines that AWS ends before they run: the next run says why, and makes others only when it is told to.

use crate::support::world::*;

const REASON: &str = "Client.InvalidKMSKey.InvalidState: The KMS key provided is in an incorrect state";

fn made(world: &World) -> usize {
    world.cloud.log().iter().filter(|call| call.action == "ec2:RunInstances").count()
}

#[tokio::test(start_paused = true)]
async fn what_ends_before_it_runs_is_made_again_when_that_is_asked_for() {
    let world = World::new();
    world.cloud.set_options(|options| options.never_runs = Some(REASON));
    let again = format!("kubewright update {NAME} --retry --yes");
    let _ = world.run(&["create", "-f", &world.spec(SMALL), "--yes"]).await.expect(1).says(&[REASON, &again]);
    let before = made(&world);
    for args in [&["update"][..], &["update", "--yes"], &["create", "-f", &world.spec(SMALL), "--yes"]] {
        let _ = world.run(args).await.expect(5).says(&["AWS terminated", REASON, &again]);
    }
    assert_eq!(made(&world), before);

    // Not mended yet: as often as it is asked for, and no more.
    let _ = world.run(&["update", "--retry", "--yes"]).await.expect(1).says(&[REASON, &again]);
    assert!(made(&world) > before);
    world.cloud.set_options(|options| options.never_runs = None);
    let _ = world.run(&["update", "--retry"]).await.expect(0).silent_about(REASON);
    let _ = world.run(&["update", "--retry", "--yes"]).await.expect(0).silent_about(REASON);
    let more = edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"");
    let _ = world.run(&["update", "-f", &world.spec(&more), "--yes"]).await.expect(0).silent_about(REASON);
}

#[tokio::test(start_paused = true)]
async fn what_aws_ended_for_reasons_of_its_own_is_made_again_at_once() {
    let world = World::new();
    let reason = "Server.InternalError: Internal error on launch";
    world.cloud.set_options(|options| options.never_runs = Some(reason));
    let ran = world.run(&["create", "-f", &world.spec(SMALL), "--yes"]).await.expect(1).says(&[reason]);
    let _ = ran.silent_about("--retry");
    world.cloud.set_options(|options| options.never_runs = None);
    let _ = world.run(&["update", "--yes"]).await.expect(0).silent_about(reason);
}
