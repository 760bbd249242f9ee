//! Machines that live on: what a newer kubewright does for them without making them anew.

mod certificates;
mod images;
mod marks;

use std::collections::BTreeSet;

use kubewright::task::NodeTask;

use crate::scenario::released::{CLUSTERS, released};
use crate::support::world::*;

/// Slots that were maintained since so many tasks.
fn maintained(world: &World, since: usize) -> Vec<String> {
    let tasks = world.nodes.inner.tasks().into_iter().skip(since);
    tasks.filter(|(task, _)| *task == NodeTask::Maintain).map(|(_, slot)| slot).collect()
}

#[tokio::test(start_paused = true)]
async fn every_machine_of_an_earlier_version_lets_security_updates_in_once_the_bastion_too() {
    for of in &CLUSTERS[..2] {
        let world = released(of).await;
        let all: BTreeSet<String> = world.state().nodes.into_keys().collect();
        assert_eq!(of.ends_with("private"), all.iter().any(|slot| slot.starts_with("bastion")), "{all:?}");
        let _ = world.run(&["update"]).await.expect(0).says(&["maintain", "security updates install unattended"]);
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        let done = maintained(&world, 0);
        assert_eq!((done.len(), done.into_iter().collect()), (all.len(), all), "{of}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_cannot_be_maintained_fails_no_update_and_is_asked_again_by_the_next() {
    let world = released(CLUSTERS[1]).await;
    let all = world.state().nodes.len();
    let slots: Vec<String> = world.state().nodes.into_keys().take(2).collect();
    for slot in &slots {
        world.nodes.inner.fail_at(NodeTask::Maintain, slot, "ssh", "the agent holds no such key");
    }
    let ran = world.run(&["update", "--yes"]).await.expect(0);
    let _ = ran.says(&["Postponed until the next update: maintaining node", "and 1 more (the agent holds no such key)"]);
    assert!(!world.state().last_run.unwrap().command.is_empty() && world.state().last_run.unwrap().finished);
    let since = world.nodes.inner.tasks().len();
    assert_eq!(maintained(&world, 0).len(), all);
    let json = world.run(&["update", "--yes", "-o", "json"]).await.expect(0).out;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["report"]["outcome"]["put_off"], serde_json::json!([]));
    let again: BTreeSet<String> = maintained(&world, since).into_iter().collect();
    assert_eq!(again, slots.into_iter().collect());
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_machine_needs_no_upkeep_and_a_new_bastion_gets_it_at_once() {
    let world = World::of(PRIVATE).await;
    assert_eq!(maintained(&world, 0), ["bastion-us-east-1a-1"]);
    let _ = world.settled().await;
    let lost = world.lose("bastion-us-east-1a-1", Loss::Terminated);
    let since = world.nodes.inner.tasks().len();
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    assert_ne!(world.instance("bastion-us-east-1a-1"), lost);
    assert_eq!(maintained(&world, since), ["bastion-us-east-1a-1"]);
    let _ = world.settled().await;
}
