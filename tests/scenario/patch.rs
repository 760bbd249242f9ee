//! `rolling-update --patch`.

use std::time::Duration;

use kubewright::inspect::Query;
use kubewright::task::NodeTask;

use crate::support::beside::{balanced, scaled, zoneless};
use crate::support::racks::{apart, rack};
use crate::support::sweep::thin;
use crate::support::world::*;

const PATCH: &str = "rolling-update --patch --yes";

fn list_patched(world: &World) -> Vec<String> {
    world.nodes.inner.tasks().into_iter().filter(|(task, _)| *task == NodeTask::Patch).map(|(_, slot)| slot).collect()
}

#[tokio::test(start_paused = true)]
async fn every_machine_is_drained_and_patched_once_and_none_is_replaced() {
    let hosts = rack("", &[5], &[1, 2], &[4]);
    for spec in thin([SMALL.into(), balanced(LARGE), zoneless(LARGE), PRIVATE.into(), apart(3, "t3.medium"), scaled(1, 3), hosts])
    {
        let world = World::of(&spec).await;
        let (before, slots) = (world.everything().await, Vec::from_iter(world.state().nodes.into_keys()));
        let instances = Vec::from_iter(slots.iter().map(|slot| world.instance(slot)));
        let _ = world.enter("rolling-update --patch --detailed-exitcode").await.expect(2).says(&["updates of openssl"]);
        assert!(world.everything().await == before);
        let _ = world.enter(PATCH).await.expect(0).silent_about("left for");
        let (mut patched, tasks) = (list_patched(&world), world.nodes.inner.tasks());
        assert!(patched.iter().rev().skip(1).all(|slot| !slot.starts_with("bastion")), "{patched:?}");
        patched.sort();
        assert_eq!((&patched, Vec::from_iter(slots.iter().map(|slot| world.instance(slot)))), (&slots, instances));
        for slot in slots.iter().filter(|slot| !slot.starts_with("bastion") && !slot.starts_with("etcd")) {
            let find = |task| tasks.iter().position(|done| *done == (task, slot.clone())).unwrap();
            assert!([NodeTask::Evict, NodeTask::Patch, NodeTask::Uncordon].map(find).is_sorted(), "{slot}: {tasks:?}");
        }
        let _ = world.enter("rolling-update --patch --detailed-exitcode").await.expect(0).says(&["Nothing to install"]);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_broken_package_stops_at_one_machine_and_each_way_out_works() {
    let second = "[[instance_group]]\nname = 'other'\nrole = 'node'\ncount = 2\nmachine_type = 't3.large'\n";
    for (role, way_out) in
        thin(["node", "control-plane"].into_iter().flat_map(|role| ["--patch", "--abort", "replace"].map(|way| (role, way))))
    {
        let world = World::of(&format!("{LARGE}rolling_update.max_unavailable = 3\n{second}")).await;
        let first = if role == "node" { "nodes-us-east-1a-1" } else { "control-plane-us-east-1b-1" };
        world.nodes.inner.fail_at(NodeTask::Patch, first, "patch", "openssl cannot be installed");
        let instance = world.instance(first);
        let _ = world.enter(&format!("{PATCH} --instance-group-roles {role}")).await.expect(7).says(&["openssl cannot"]);
        assert_eq!(list_patched(&world), [first]);
        let _ = world.enter("rolling-update --yes").await.expect(5).says(&["--patch --yes"]);
        let command =
            if way_out == "replace" { format!("delete instance {instance}") } else { format!("rolling-update {way_out}") };
        let _ = world.enter(&format!("{command} --yes")).await.expect(0);
        assert_eq!(world.state().nodes.values().any(|node| node.instance == instance), way_out != "replace");
        assert_eq!(list_patched(&world).get(1).map(String::as_str), (way_out == "--patch").then_some(first));
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_window_finishes_what_it_has_begun_and_the_next_one_continues() {
    let mut world = World::of(LARGE).await;
    world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::Patch, Duration::from_secs(20 * 60));
    for words in ["2 machines patched, 4 left", "2 machines patched, 2 left", "2 machines patched."] {
        let _ = world.enter(&format!("{PATCH} --for 35m")).await.expect(0).says(&[words]);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn updates_that_are_not_known_do_not_count_as_none() {
    for answer in [Ok("unread E: Failed to fetch\n"), Err("Failed to fetch")] {
        let world = World::of(SMALL).await;
        world.nodes.inner.answer(Query::Patches, "nodes-us-east-1a-1", answer);
        let _ = world.enter(PATCH).await.expect(5).says(&["Failed to fetch", "--force"]);
        let _ = world.enter(&format!("{PATCH} --force")).await.expect(0).says(&["Failed to fetch", "1 machine patched"]);
    }
}
