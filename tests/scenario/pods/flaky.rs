//! Pods that are Ready at first, and fail soon afterwards.

use std::time::Duration;

use super::{ABORT, ROLL, count, enter_and_meddle, failing, running, spec, web};
use crate::support::kube::{App, Fault, Kind, Kube};
use crate::support::sweep::{sample, thin};
use crate::support::world::*;

/// `web` has the first two machines and works everywhere, so its pods end the watch of the first machine.
async fn run_on_later_machines(start: &World, fault: Fault, boot: u64) -> World {
    let world = start.duplicate().await;
    let mut apps = [web(2), failing(App::new("worker", Kind::Deployment, 2), fault)];
    apps.iter_mut().for_each(|app| app.start = 3);
    world.deploy_with(&apps, |kube| kube.boot = boot).await;
    let nodes = world.kube(|kube| Vec::from_iter(kube.pods.iter().map(|pod| pod.node.clone())));
    assert!(nodes.iter().all(|node| nodes.iter().filter(|other| *other == node).count() == 1), "{nodes:?}");
    world
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_is_not_on_the_first_machines_keeps_its_last_pod_if_the_new_ones_crash() {
    let start = World::of(&spec(4, "wait_for_pods = '1m'")).await;
    for line in ["upgrade --to 1.34.3 --yes", "rolling-update --patch --yes", ROLL] {
        // If machines take time, the new pod has crashed before the next drain begins.
        for (fault, boot) in thin([(Fault::Crash, 60), (Fault::Crash, 0), (Fault::Flap, 50)]) {
            let world = run_on_later_machines(&start, fault, boot).await;
            let _ = world.enter(line).await.expect(1).says(&["Deployment shop/worker"]);
            assert_eq!(world.kube(|kube| kube.least["worker"]), 1, "{line} with {fault:?} and {boot} s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_crashes_between_two_runs_was_not_broken_before() {
    let start = World::of(&spec(4, "wait_for_pods = '1m'")).await;
    for calls in sample((0..).step_by(16)) {
        let world = run_on_later_machines(&start, Fault::Crash, 60).await;
        if world.enter_until_killed(ROLL, calls).await.is_some() {
            break;
        }
        let ran = world.run_alone(&Vec::from_iter(ROLL.split(' '))).await;
        assert!(ran.code == 1 && count(&world, "worker").0 == 1, "killed at {calls}\n{ran}");
        world.kube(|kube| kube.app("worker").replicas = 0);
        let _ = world.enter(ROLL).await.expect(0);
        world.assert_no_trace("after the roll");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_is_ready_for_a_moment_does_not_pass_for_a_recovery() {
    // The wait ends in each phase of the pod.
    for seconds in [60, 70, 80] {
        let world = running(&spec(2, &format!("wait_for_pods = '{seconds}s'")), &[failing(web(2), Fault::Flap)]).await;
        let _ = world.enter(ROLL).await.expect(1).says(&["is back in service", "All workloads have their pods again"]);
        world.kube(|kube| assert!(kube.pods.iter().all(|pod| !kube.nodes[pod.node.as_ref().unwrap()].is_new), "{:?}", kube.pods));
        let _ = world.enter(ABORT).await.expect(0);
        assert_eq!(count(&world, "web"), (1, 2), "{seconds} s");
        world.assert_no_trace("after --abort");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_old_pod_stays_while_it_is_unready_for_a_moment() {
    for fault in [None, Some(Fault::Pull)] {
        let world = running(&spec(1, "wait_for_pods = '2m'"), &[App { fault, ..web(2) }]).await;
        let old = world.kube(|kube| Vec::from_iter(kube.pods.iter().map(|pod| pod.name.clone())));
        let ran = enter_and_meddle(&world, ROLL, |kube| kube.app("web").unready_until = kube.now + 15).await;
        let kept = world.kube(|kube| kube.pods.iter().filter(|pod| old.contains(&pod.name)).count());
        assert_eq!((ran.code, kept), if fault.is_some() { (1, 1) } else { (0, 0) }, "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replacement_of_an_earlier_drain_that_fails_returns_to_the_machine_that_is_taken_back() {
    let start = World::of(&spec(4, "wait_for_pods = '2m'")).await;
    let world = run_on_later_machines(&start, Fault::Crash, 0).await;
    let _ = world.enter(ROLL).await.expect(1).says(&["is back in service", "All workloads have their pods again"]);
    let _ = world.enter(ABORT).await.expect(0);
    assert_eq!((count(&world, "worker"), count(&world, "web").1), ((1, 2), 2));
}

#[tokio::test(start_paused = true)]
async fn the_same_command_waits_for_a_pod_that_is_starting_after_the_fix() {
    let mut web = failing(web(2), Fault::Pull);
    let world = running(&spec(2, "wait_for_pods = '1m'"), &[web.clone()]).await;
    let breaking = |kube: &mut Kube| kube.app("web").is_broken = true;
    let _ = enter_and_meddle(&world, ROLL, breaking).await.expect(1).says(&["has not recovered yet"]);
    web.fault = None;
    world.kube(|kube| {
        *kube.app("web") = web;
        kube.pods.retain(|pod| pod.serves());
    });
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!(count(&world, "web"), (1, 2));
}

/// `web` has a steady pod on the first worker, and one with the fault on the second. The fault also awaits it on every successor.
async fn run_half_broken(workers: u32, fault: Fault, seconds: u64) -> World {
    let world = running(&spec(workers, "wait_for_pods = '1m'"), &[App { start: 3, ..failing(web(2), fault) }]).await;
    world.kube(|kube| {
        let second = kube.pods[1].node.clone().unwrap();
        kube.nodes.get_mut(&second).unwrap().is_new = true;
        kube.app("web").unready_until = kube.now + 2;
    });
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    world.kube(|kube| kube.least.clear());
    world
}

#[tokio::test(start_paused = true)]
async fn the_only_working_pod_of_two_replicas_stays_until_another_one_has_lasted() {
    const DELETE: &str = "delete instance nodes-us-east-1a-1";
    let flapping = [60, 70, 80].map(|seconds| (Fault::Flap, seconds));
    // After five seconds the steady pod has not lasted either.
    for (fault, seconds) in [(Fault::Pull, 5), (Fault::Crash, 60), (Fault::Unready, 60)].into_iter().chain(flapping) {
        // A third worker runs the replacement, so there the broken pod blocks nothing.
        for workers in [2, 3] {
            let world = run_half_broken(workers, fault, seconds).await;
            let ran = world.enter(&format!("{DELETE} --yes")).await;
            let story = format!("{fault:?} after {seconds} s with {workers} workers\n{ran}");
            assert_eq!(count(&world, "web").0, 1, "{story}");
            assert!(fault == Fault::Flap || ran.code == u8::from(workers == 2), "{story}");
            world.kube(|kube| assert!(kube.pods.iter().all(|pod| !pod.is_released || ran.code == 0), "{story}"));
        }
    }
    let dry_run = run_half_broken(2, Fault::Pull, 60).await.enter(DELETE).await.expect(0);
    let _ = dry_run.says(&["only one pod of these works", "can surge: Deployment shop/web"]).silent_about("a gap while it moves");
}

#[tokio::test(start_paused = true)]
async fn a_paid_receipt_that_a_killed_run_has_left_expires() {
    for (hours, code) in [(1, 1), (25, 0)] {
        let world = running(&spec(1, "wait_for_pods = '1m'"), &[App { is_broken: true, ..web(2) }]).await;
        world.kube(|kube| {
            let owner = serde_json::json!({"namespace": "shop", "name": "web", "kind": "Deployment", "api_version": "apps/v1"});
            let (debt, then) = (serde_json::json!({"owner": owner, "ready": 2, "here": 1}), kube.now - hours * 3600);
            let receipt =
                serde_json::json!({"group": "nodes", "begun": then, "last_wave": then, "debts": [debt], "is_paid": true});
            kube.receipts.insert("i-gone".into(), receipt.to_string());
        });
        let _ = world.enter(ROLL).await.expect(code);
        assert_eq!(world.kube(|kube| kube.receipts.is_empty()), code == 0);
    }
}
