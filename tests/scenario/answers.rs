//! What AWS answers in passing, call by call: a run comes to the same end, and nothing is made twice.

use std::collections::BTreeSet;

use kubewright::cloud::calls::{self, CALLS, Grant};
use kubewright::cloud::fake::{Fault, When};

use crate::support::world::*;

/// Carried out, and answered like this all the same.
fn although_done(code: &str) -> Fault {
    match Fault::refused(code, "try again") {
        Fault::Before(error) => Fault::After(error),
        other => other,
    }
}

#[tokio::test(start_paused = true)]
async fn a_create_that_was_carried_out_and_answered_with_503_makes_nothing_twice() {
    let calm = World::of(PRIVATE).await;
    let creates = CALLS.iter().filter(|call| matches!(call.grant, Grant::Creates { .. }));
    for action in creates.map(|call| call.action) {
        let world = World::new();
        world.cloud.fail(When::Action(action.into(), 1), although_done("Unavailable"));
        world.create(PRIVATE).await;
        assert!(world.cloud.log().iter().any(|call| call.action.ends_with(action)), "{action} is called");
        assert_eq!(world.account(), calm.account(), "{action}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_answer_to_a_change_of_records_ends_no_delete() {
    for code in ["Unavailable", "InternalError"] {
        let world = World::new();
        let empty = world.cloud.snapshot();
        world.create(PRIVATE).await;
        world.cloud.reset_log();
        let action = calls::CHANGE_RESOURCE_RECORD_SETS.action;
        for n in 1..=2 {
            world.cloud.fail(When::Action(action.into(), n), although_done(code));
        }
        let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
        assert!(world.cloud.log().iter().any(|call| call.action.ends_with(action)));
        assert_eq!(world.cloud.snapshot(), empty, "{code}");
    }
}

/// IAM allows these by a tag of an object that EC2 has just made.
#[tokio::test(start_paused = true)]
async fn a_refusal_because_of_a_tag_that_was_just_set_is_waited_out() {
    let world = World::new();
    let mut refused = BTreeSet::new();
    world.cloud.fail_with(move |call| {
        let grant = CALLS.iter().find(|known| known.name() == call.action)?.grant;
        let first = !call.is_read() && matches!(grant, Grant::Owned | Grant::Tagging) && refused.insert(call.action.clone());
        first.then(|| Fault::refused("UnauthorizedOperation", "You are not authorized to perform this operation."))
    });
    world.create(PRIVATE).await;
    world.cloud.clear_faults();
    let _ = world.settled().await;

    // What is never allowed is told, by its name, and not much later.
    let world = World::new();
    world.cloud.fail(When::Every("AttachInternetGateway".into()), Fault::refused("UnauthorizedOperation", "no"));
    let begun = tokio::time::Instant::now();
    let ran = world.run(&["create", "-f", &world.spec(PRIVATE), "--yes"]).await;
    assert!(ran.code != 0 && begun.elapsed().as_secs() < 180, "{ran}");
    let _ = ran.says(&["ec2:AttachInternetGateway"]);
}

#[tokio::test(start_paused = true)]
async fn an_instance_profile_that_ec2_does_not_know_yet_is_waited_for() {
    for message in [
        "Value (nodes) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name",
        "IAM Instance Profile \"nodes\" has no associated IAM Roles",
    ] {
        let world = World::new();
        for n in 1..=3 {
            world.cloud.fail(When::Action("RunInstances".into(), n), Fault::refused("InvalidParameterValue", message));
        }
        world.create(SMALL).await;
        assert_eq!(world.shape()["instance"], 2);
    }
}
