//! No drain takes a working workload down.

mod flaky;
mod forecast;
mod lost;
mod ordinary;
mod seeds;
mod together;

use std::time::Duration;

use kubewright::rolling::workloads::Mark;
use kubewright::task::NodeTask;

use crate::scenario::rolling::machines;
use crate::support::beside::scaled;
use crate::support::kube::{App, Fault, Kind, Kube};
use crate::support::racks::rack;
use crate::support::sweep::{sample, thin};
use crate::support::world::*;

const ROLL: &str = "rolling-update --all --instance-group nodes --yes";
const ABORT: &str = "rolling-update --abort --yes";

/// One control-plane node and so many workers, with these keys of `rolling_update`.
fn spec(workers: u32, settings: &str) -> String {
    let counted =
        edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", &format!("count = {workers}\nmachine_type = \"t3.large\""));
    format!("{counted}rolling_update = {{ {settings} }}\n")
}

async fn running(text: &str, apps: &[App]) -> World {
    let world = World::of(text).await;
    world.deploy(apps).await;
    world
}

fn web(replicas: usize) -> App {
    App::new("web", Kind::Deployment, replicas)
}

fn failing(app: App, fault: Fault) -> App {
    App { fault: Some(fault), ..app }
}

/// The fewest Ready pods that a workload has had, and those that it has now.
fn count(world: &World, app: &str) -> (usize, usize) {
    world.kube(|kube| (kube.least[app], kube.count_ready(app)))
}

/// Runs the command, and changes the cluster as soon as a pod has been evicted.
async fn enter_and_meddle(world: &World, line: &str, meddle: impl FnOnce(&mut Kube)) -> Ran {
    let meddling = async {
        while world.kube(|kube| kube.removed.is_empty()) {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        world.kube(meddle);
    };
    tokio::join!(world.enter(line), meddling).0
}

fn update(world: &World, text: &str) -> String {
    format!("update -f {} --yes", world.spec(text))
}

#[tokio::test(start_paused = true)]
async fn a_machine_whose_pods_fail_on_its_successor_returns_and_abort_removes_the_successor() {
    for (fault, cause) in
        thin([(Fault::Pull, "ImagePullBackOff"), (Fault::Crash, "has exited with 1"), (Fault::Unready, "readiness probe")])
    {
        for workers in [1, 2] {
            let world = running(&spec(workers, ""), &[failing(web(2), fault)]).await;
            let before = machines(&world);
            let _ = world.enter(ROLL).await.expect(1).says(&[
                "is back in service",
                "Deployment shop/web",
                "pod web-x",
                cause,
                "--abort",
            ]);
            assert_eq!(count(&world, "web"), (1, 2), "{fault:?} on {workers}");
            let _ = world.enter(ABORT).await.expect(0);
            assert_eq!((machines(&world), count(&world, "web")), (before, (1, 2)));
            world.assert_no_trace("after --abort");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn without_the_rule_the_same_roll_takes_every_replica_down() {
    let exempt = App { is_exempt: true, ..web(2) };
    for (settings, flag, app) in [("wait_for_pods = 'off'", "", web(2)), ("", " --force", web(2)), ("", "", exempt)] {
        let world = running(&spec(2, settings), &[failing(app, Fault::Pull)]).await;
        let _ = world.enter(&format!("{ROLL}{flag}")).await.expect(0);
        assert_eq!(count(&world, "web"), (0, 0));
        world.assert_no_trace(settings);
    }
}

#[tokio::test(start_paused = true)]
async fn update_and_reconcile_pass_over_a_workload_only_with_force() {
    let (two, apps) = (spec(2, "wait_for_pods = '1m'"), [failing(web(2), Fault::Pull)]);
    for (verb, text) in [("update", edit(&two, "\"nodes\"", "\"others\"")), ("reconcile", edit(&two, "t3.large", "t3.xlarge"))] {
        let world = running(&two, &apps).await;
        let (before, line) = (machines(&world), format!("{verb} -f {} --yes", world.spec(&text)));
        assert_ne!(world.enter(&line).await.says(&["ImagePullBackOff"]).code, 0);
        let _ = world.enter(&format!("{line} --force")).await.expect(0);
        assert!(count(&world, "web") == (0, 0) && machines(&world) != before, "{verb}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_command_continues_once_the_cause_is_gone() {
    let world = running(&spec(2, "wait_for_pods = '2m'"), &[failing(web(2), Fault::Pull)]).await;
    for _ in 0..2 {
        let _ = world.enter(ROLL).await.expect(1).says(&["ImagePullBackOff"]);
    }
    world.kube(|kube| kube.app("web").fault = None);
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!(count(&world, "web"), (1, 2));
    assert!(world.kube(|kube| kube.nodes.values().all(|node| node.is_new == node.is_worker)));
    world.assert_no_trace("after the roll");
}

#[tokio::test(start_paused = true)]
async fn a_daemon_set_that_fails_on_the_successor_stops_every_run_before_its_first_eviction() {
    let world = running(&spec(2, ""), &[web(2), failing(App::new("agent", Kind::DaemonSet, 1), Fault::Pull)]).await;
    let before = machines(&world);
    for calls in [3, 30, 300] {
        assert!(world.enter_until_killed(ROLL, calls).await.is_none());
    }
    let _ = world.enter(ROLL).await.expect(1).says(&["DaemonSet shop/agent", "is not ready: ImagePullBackOff"]);
    assert_eq!(world.kube(|kube| kube.removed.clone()), []);
    let _ = world.enter(ABORT).await.expect(0);
    assert_eq!(machines(&world), before);
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_no_other_node_takes_is_not_evicted() {
    let world = World::of(&spec(2, "")).await;
    let ledger = App { selector: Some(("disk".into(), "fast".into())), ..App::new("ledger", Kind::StatefulSet, 2) };
    world
        .deploy_with(&[ledger], |kube| {
            kube.nodes.values_mut().for_each(|node| drop(node.labels.insert("disk".into(), "fast".into())))
        })
        .await;
    let _ = world.enter(ROLL).await.expect(1).says(&["StatefulSet shop/ledger", "needs a Node with disk=fast"]);
    assert_eq!(count(&world, "ledger"), (1, 2));
}

/// Each command that drains, with the spec that it starts from.
fn list_drains() -> Vec<(String, Result<&'static str, String>)> {
    let two = spec(2, "");
    let zones = edit(&two, "zones = [\"us-east-1a\"]", "zones = [\"us-east-1a\", \"us-east-1b\"]");
    vec![
        (two.clone(), Ok(ROLL)),
        (spec(2, "max_surge = 0, max_unavailable = 1"), Ok(ROLL)),
        (spec(4, "max_surge = 2, max_unavailable = 2"), Ok(ROLL)),
        (spec(1, ""), Ok("delete instance nodes-us-east-1a-1 --yes")),
        (two.clone(), Ok("rolling-update --patch --yes")),
        (two.clone(), Ok("upgrade --to 1.34.3 --yes")),
        (spec(2, "upgrade = 'replace'"), Ok("upgrade --to 1.34.3 --yes")),
        (scaled(2, 4), Ok(ROLL)),
        (two.clone(), Err(edit(&two, "name = \"nodes\"", "name = \"others\""))),
        (scaled(2, 4), Err(two.clone())),
        (format!("{zones}zones = ['us-east-1a']\n"), Err(format!("{zones}zones = ['us-east-1b']\n"))),
        (rack("", &[], &[1], &[2, 3]), Err(rack("", &[], &[1], &[4, 5]))),
    ]
}

#[tokio::test(start_paused = true)]
async fn every_command_that_drains_follows_the_rule() {
    for (text, command) in thin(list_drains()) {
        let world = running(&text, &[failing(web(2), Fault::Pull), App::new("agent", Kind::DaemonSet, 1)]).await;
        let command = command.map_or_else(|edited| update(&world, &edited), str::to_owned);
        // A second try must not take the first one's damage for the normal state.
        for _ in 0..2 {
            let ran = world.enter(&command).await;
            assert!(ran.code != 0 && count(&world, "web").0 >= 1, "{:?}\n{text}\n{ran}", count(&world, "web"));
            let _ = ran.says(&["Deployment shop/web", "ImagePullBackOff"]);
        }
        world.kube(|kube| kube.app("web").fault = None);
        let _ = world.enter(&command).await.expect(0);
        assert_eq!(count(&world, "web"), (1, 2), "{command}\n{text}");
        world.assert_no_trace(&command);
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_killed_at_any_call_forgets_nothing() {
    for (settings, command) in [("", ROLL), (", max_surge = 0, max_unavailable = 1", ROLL), ("", "rolling-update --patch --yes")]
    {
        let start = World::of(&spec(2, &format!("wait_for_pods = '30s', single_replicas = 'surge'{settings}"))).await;
        let apps = [failing(web(2), Fault::Crash), App::new("one", Kind::Deployment, 1)].map(|app| App { start: 3, ..app });
        // A run asks the same many times while it waits.
        for calls in sample((0..).step_by(4)) {
            let world = start.duplicate().await;
            world.deploy(&apps).await;
            if world.enter_until_killed(command, calls).await.is_some() {
                break;
            }
            let ran = world.run_alone(&Vec::from_iter(command.split(' '))).await;
            assert!(ran.code == 1 && count(&world, "web").0 >= 1, "{command}{settings}, killed at {calls}\n{ran}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn abort_takes_back_a_drain_that_was_interrupted_while_its_pods_failed() {
    let world = running(&spec(2, ""), &[failing(web(2), Fault::Pull)]).await;
    let before = machines(&world);
    let interrupt = async {
        tokio::time::sleep(Duration::from_secs(200)).await;
        world.interrupts.add_permits(1);
    };
    let _ = tokio::join!(world.enter(ROLL), interrupt).0.expect(130);
    let _ = world.enter(ABORT).await.expect(0);
    assert_eq!((machines(&world), count(&world, "web")), (before, (1, 2)));
    world.assert_no_trace("after --abort");
}

#[tokio::test(start_paused = true)]
async fn a_reverted_spec_removes_the_successor_that_has_failed() {
    let (text, apps) = (spec(2, ""), [failing(web(2), Fault::Pull)]);
    for edited in [edit(&text, "t3.large", "t3.xlarge"), edit(&text, "name = \"nodes\"", "name = \"others\"")] {
        let world = running(&text, &apps).await;
        let before = machines(&world);
        let _ = world.enter(&format!("reconcile -f {} --yes", world.spec(&edited))).await.says(&["ImagePullBackOff"]);
        let _ = world.enter(&format!("reconcile -f {} --yes", world.spec(&text))).await.expect(0);
        assert_eq!((machines(&world), count(&world, "web")), (before, (1, 2)));
        world.assert_no_trace("after the revert");
    }
}

#[tokio::test(start_paused = true)]
async fn a_detached_machine_that_was_taken_back_serves_on() {
    let world = running(&scaled(1, 2), &[failing(web(2), Fault::Pull)]).await;
    let _ = world.enter(ROLL).await.expect(1);
    assert!(world.kube(|kube| kube.nodes.values().any(|node| node.marks.contains(&Mark::Failed))));
    let _ = world.enter(ABORT).await.expect(1).says(&["stays in service"]);
    assert_eq!(count(&world, "web"), (1, 2));
}

#[tokio::test(start_paused = true)]
async fn pods_that_share_a_node_leave_in_waves() {
    let budgeted = App { budget: Some(2), ..App::new("budgeted", Kind::Deployment, 8) };
    let apps = [web(6), App::new("db", Kind::StatefulSet, 3), budgeted, App::new("one", Kind::Deployment, 1)];
    let world = running(&spec(1, ""), &apps).await;
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!(["web", "db", "budgeted"].map(|app| count(&world, app)), [(3, 6), (2, 3), (2, 8)]);
    assert_eq!(world.kube(|kube| kube.removed.last().unwrap().2.clone()), "one", "a single replica goes last");
}

#[tokio::test(start_paused = true)]
async fn a_denied_eviction_is_retried_until_the_drain_has_had_its_time() {
    for (seconds, settings, code) in [(200, "", 0), (9999, "", 1), (9999, ", on_drain_timeout = 'force'", 0)] {
        let world = running(&spec(1, &format!("drain_timeout = '5m'{settings}")), &[web(4)]).await;
        world.kube(|kube| kube.app("web").denied_until = kube.now + seconds);
        let ran = world.enter(ROLL).await;
        assert_eq!(ran.code.min(1), code, "{ran}");
        assert_eq!(count(&world, "web"), (if code == 0 { 2 } else { 4 }, 4), "pods are deleted in waves too");
        if code != 0 {
            let _ = ran.says(&["denied the request", "drain_timeout"]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn force_on_timeout_does_not_overrule_a_budget_whose_workload_is_failing() {
    let app = App { budget: Some(2), ..failing(web(3), Fault::Pull) };
    let world = running(&spec(1, "drain_timeout = '1m', on_drain_timeout = 'force'"), &[app]).await;
    let _ = world.enter(ROLL).await.expect(1).says(&["ImagePullBackOff"]);
    assert_eq!(count(&world, "web"), (2, 3));
}

#[tokio::test(start_paused = true)]
async fn a_single_replica_moves_without_a_gap_and_gets_its_owner_back_if_it_cannot() {
    for fault in [None, Some(Fault::Pull)] {
        let world = running(&spec(2, "single_replicas = 'surge'"), &[App { budget: Some(1), fault, ..web(1) }]).await;
        let _ = world.enter(ROLL).await.expect(fault.is_some().into());
        let _ = world.enter(ABORT).await.expect(0);
        assert_eq!(count(&world, "web"), (1, 1));
        world.assert_no_trace("after a surge");
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_waits_while_the_cluster_cannot_be_read_and_then_says_so() {
    for (seconds, code) in [(300, 0), (9999, 1)] {
        let world = running(&spec(1, ""), &[web(2)]).await;
        world.kube(|kube| kube.silent_until = kube.now + seconds);
        let ran = world.enter(ROLL).await.expect(code).says(&["connection refused"]);
        assert_eq!(world.kube(|kube| kube.removed.is_empty()), code == 1, "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_that_shrinks_to_larger_machines_gets_those_first() {
    let world = running(&spec(4, ""), &[web(8)]).await;
    let file = world.spec(&edit(&spec(2, ""), "t3.large", "t3.xlarge"));
    let _ =
        world.enter(&format!("update -f {file}")).await.expect(0).says(&["nodes shrinks before it has machines of its new type"]);
    let _ = world.enter(&format!("reconcile -f {file}")).await.expect(0).says(&["nodes: 4 machines replaced"]);
    let known = world.nodes.inner.tasks().len();
    let _ = world.enter(&format!("reconcile -f {file} --yes")).await.expect(0);
    let tasks = Vec::from_iter(world.nodes.inner.tasks().into_iter().skip(known).map(|(task, _)| task));
    let first_cordon = tasks.iter().position(|task| matches!(task, NodeTask::Cordon | NodeTask::Drain)).unwrap();
    assert_eq!(tasks[..first_cordon].iter().filter(|task| **task == NodeTask::JoinWorker).count(), 2, "{tasks:?}");
    assert_eq!((machines(&world).len(), count(&world, "web").1), (3, 8));
    let _ = world.settled().await;
}
