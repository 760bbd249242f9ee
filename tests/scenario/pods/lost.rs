//! Machines that die during a drain. Kubernetes calls their pods Ready for most of a minute.

use std::time::Duration;

use super::{ROLL, count, running, spec, update, web};
use crate::support::beside::scaled;
use crate::support::kube::{App, Kind, Kube};
use crate::support::sweep::thin;
use crate::support::world::*;

const LEASE: &str = "its kubelet has sent no recent heartbeat";

async fn wait_until(world: &World, mut holds: impl FnMut(&mut Kube) -> bool) -> Option<u64> {
    for _ in 0..1000 {
        if world.kube(&mut holds) {
            return Some(world.kube(|kube| kube.now));
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    None
}

/// The successor dies so many seconds after the first eviction. Returns the seconds from then until the workload serves for good.
async fn roll_and_lose_successor(world: &World, app: &App, delay: u64) -> (Ran, Option<u64>) {
    let losing = async {
        wait_until(world, |kube| !kube.removed.is_empty()).await.unwrap();
        tokio::time::sleep(Duration::from_secs(delay)).await;
        let lost = world.kube(|kube| {
            kube.nodes.values_mut().find(|node| node.is_new).unwrap().lost = Some(kube.now);
            kube.now
        });
        Some(wait_until(world, |kube| kube.count_serving(&app.name) == app.replicas).await? - lost)
    };
    tokio::join!(world.enter(ROLL), losing)
}

#[tokio::test(start_paused = true)]
async fn the_last_old_pod_stays_if_the_successor_dies_while_its_pods_look_ready() {
    let apps = [web(2), App { budget: Some(1), ..web(3) }, App::new("db", Kind::StatefulSet, 2)];
    // The first new pod is Ready after about 20 seconds, and would have lasted after 50.
    for (app, delay) in thin(apps.iter().flat_map(|app| [28, 0, 10, 22, 33].map(|delay| (app, delay)))) {
        let world = running(&spec(1, "wait_for_pods = '2m'"), std::slice::from_ref(app)).await;
        let ran = roll_and_lose_successor(&world, app, delay).await.0;
        assert!(count(&world, &app.name).0 >= 1, "{app:?} after {delay} s\n{ran}");
        let _ = ran.expect(1).says(&["is back in service", LEASE]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_successor_that_dies_before_its_first_heartbeat_is_noticed() {
    let app = App { start: 1, ..web(2) };
    let world = running(&spec(1, "wait_for_pods = '1m'"), std::slice::from_ref(&app)).await;
    let ran = roll_and_lose_successor(&world, &app, 3).await.0.expect(1);
    assert_eq!(count(&world, "web"), (1, 2), "{ran}");
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_is_down_with_the_successor_gets_its_old_machine_back_at_once() {
    for (replicas, delay) in [(1, 5), (1, 25), (2, 60)] {
        let world = running(&spec(1, ""), &[web(replicas)]).await;
        let (ran, seconds) = roll_and_lose_successor(&world, &web(replicas), delay).await;
        // Kubernetes needs 50 of these seconds to notice, and a pod 20 to start.
        assert!(seconds.is_some_and(|seconds| seconds < 100), "{replicas} replicas after {delay} s: {seconds:?}\n{ran}");
        let _ = ran.expect(1).says(&["is back in service", LEASE, "All workloads have their pods again"]);
    }
}

#[tokio::test(start_paused = true)]
async fn no_pod_is_evicted_to_a_successor_that_has_died_since_it_joined() {
    let agent = App { start: 1, ..App::new("agent", Kind::DaemonSet, 1) };
    let world = running(&spec(1, "wait_for_pods = '2m'"), &[web(1), agent]).await;
    let before = world.kube(|kube| kube.count_ready("agent"));
    let losing = async {
        wait_until(&world, |kube| kube.count_ready("agent") > before).await.unwrap();
        world.kube(|kube| kube.nodes.values_mut().find(|node| node.is_new).unwrap().lost = Some(kube.now));
    };
    // The drain has to wait for the API, while the successor's Lease gets late.
    world.kube(|kube| kube.silent_until = kube.now + 40);
    let _ = tokio::join!(world.enter(ROLL), losing).0.expect(1).says(&[LEASE]);
    assert_eq!(world.kube(|kube| kube.removed.clone()), []);
}

#[tokio::test(start_paused = true)]
async fn a_pod_on_another_machine_that_has_just_died_is_no_survivor() {
    for app in [web(2), App::new("db", Kind::StatefulSet, 2)] {
        let world = running(&spec(2, "wait_for_pods = '1m'"), std::slice::from_ref(&app)).await;
        let other = world.instance("nodes-us-east-1a-2");
        world.kube(|kube| kube.nodes.get_mut(&other).unwrap().lost = Some(kube.now));
        tokio::time::sleep(Duration::from_secs(16)).await;
        let ran = world.enter("delete instance nodes-us-east-1a-1 --yes").await;
        assert_eq!(count(&world, &app.name).0, 1, "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_successor_is_noticed_and_the_command_continues_once_it_is_back() {
    let one = spec(1, "wait_for_pods = '1m'");
    for (text, edited) in
        thin([(one.clone(), None), (scaled(1, 2), None), (one.clone(), Some(edit(&one, "\"nodes\"", "\"others\"")))])
    {
        let world = running(&text, &[web(2)]).await;
        let command = edited.map_or_else(|| ROLL.to_owned(), |edited| update(&world, &edited));
        let losing = async {
            wait_until(&world, |kube| !kube.removed.is_empty()).await.unwrap();
            tokio::time::sleep(Duration::from_secs(25)).await;
            world.kube(|kube| kube.nodes.values_mut().find(|node| node.is_new).unwrap().lost = Some(kube.now));
        };
        let ran = tokio::join!(world.enter(&command), losing).0.says(&["is back in service"]);
        assert_eq!(count(&world, "web"), (1, 2), "{ran}");
        world.kube(|kube| kube.nodes.values_mut().for_each(|node| (node.lost, node.is_down) = (None, false)));
        let _ = world.enter(&command).await.expect(0);
        assert_eq!(count(&world, "web"), (1, 2), "{command}");
        world.assert_no_trace(&command);
    }
}

#[tokio::test(start_paused = true)]
async fn heartbeats_that_are_late_for_a_while_only_delay_the_roll() {
    let world = running(&spec(2, ""), &[web(4), App::new("db", Kind::StatefulSet, 2)]).await;
    let pausing = async {
        wait_until(&world, |kube| !kube.removed.is_empty()).await.unwrap();
        for _ in 0..3 {
            for is_late in [true, false] {
                world.kube(|kube| kube.nodes.values_mut().for_each(|node| node.lost = is_late.then_some(kube.now)));
                tokio::time::sleep(Duration::from_secs(45)).await;
            }
        }
    };
    let _ = tokio::join!(world.enter(ROLL), pausing).0.expect(0);
    assert_eq!(["web", "db"].map(|app| count(&world, app).1), [4, 2]);
    world.assert_no_trace("after the roll");
}
