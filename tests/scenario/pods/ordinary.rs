//! The rule does not block an ordinary cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kubewright::rolling::workloads::Mark;

use super::{ROLL, count, enter_and_meddle, failing, running, spec, update, web};
use crate::support::beside::scaled;
use crate::support::kube::{App, Fault, Kind, Kube};
use crate::support::world::*;

const UPGRADE: &str = "upgrade --to 1.34.3 --yes";

#[tokio::test(start_paused = true)]
async fn what_was_broken_or_is_not_meant_to_return_is_not_waited_for() {
    let apps = [
        App { is_broken: true, ..App::new("broken", Kind::Deployment, 2) },
        App { is_broken: true, ..App::new("broken-agent", Kind::DaemonSet, 1) },
        failing(App::new("job", Kind::Job, 2), Fault::Pull),
        App::new("bare", Kind::Bare, 1),
        App { priority: -1, ..failing(App::new("placeholder", Kind::Deployment, 2), Fault::Pull) },
        App { is_exempt: true, ..failing(App::new("exempt-agent", Kind::DaemonSet, 1), Fault::Pull) },
        App { tolerates_cordon: true, ..App::new("tolerant", Kind::Deployment, 4) },
        web(2),
    ];
    let world = running(&spec(2, ""), &apps).await;
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!((count(&world, "web"), count(&world, "bare")), ((1, 2), (0, 0)));
    world.assert_no_trace("after the roll");
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_lacks_a_pod_keeps_those_that_it_has() {
    let world = running(&spec(3, ""), &[App { one_per_node: true, ..web(9) }]).await;
    let _ = world.enter(UPGRADE).await.expect(0);
    assert_eq!(count(&world, "web"), (2, 3));
}

#[tokio::test(start_paused = true)]
async fn an_operators_pods_leave_one_at_a_time_and_one_that_replaces_none_blocks_nothing() {
    let apps = [App::new("scalable", Kind::Scalable, 3), App::new("custom", Kind::Custom, 3), App::new("idle", Kind::Custom, 2)];
    let world = running(&spec(1, ""), &apps).await;
    world.kube(|kube| kube.app("idle").is_idle = true);
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!(["scalable", "custom", "idle"].map(|app| count(&world, app)), [(2, 3), (2, 3), (0, 0)]);
    for kind in [Kind::Scalable, Kind::Custom] {
        let world = running(&spec(1, ""), &[failing(App::new("db", kind, 3), Fault::Pull)]).await;
        let _ = world.enter(ROLL).await.expect(1).says(&[&format!("{kind:?} shop/db")]);
        assert_eq!(count(&world, "db"), (2, 3));
    }
}

#[tokio::test(start_paused = true)]
async fn a_workload_may_be_deployed_scaled_deleted_or_exempted_during_its_drain() {
    let edits: [fn(&mut Kube); 5] = [
        |kube| kube.app("web").revision += 1,
        |kube| kube.app("web").replicas = 1,
        |kube| (kube.app("web").replicas, kube.capacity) = (40, 4),
        |kube| (kube.app("web").fault, kube.app("web").is_exempt) = (Some(Fault::Pull), true),
        |kube| (kube.apps, kube.pods) = Default::default(),
    ];
    for (number, edit) in edits.into_iter().enumerate() {
        let world = running(&spec(1, ""), &[web(4)]).await;
        let ran = enter_and_meddle(&world, ROLL, edit).await;
        assert_eq!(ran.code, 0, "edit {number}\n{ran}");
        world.assert_no_trace("after the roll");
    }
}

#[tokio::test(start_paused = true)]
async fn a_single_worker_is_upgraded_in_place_with_the_gap_that_was_announced() {
    let world = running(&spec(1, ""), &[web(2), App::new("db", Kind::StatefulSet, 2)]).await;
    let _ = world.enter("upgrade --to 1.34.3").await.expect(0).says(&["down until their machine is back: Deployment shop/web"]);
    let _ = world.enter(UPGRADE).await.expect(0);
    assert_eq!((count(&world, "web"), count(&world, "db")), ((0, 2), (0, 2)));
    world.assert_no_trace("after the upgrade");
}

#[tokio::test(start_paused = true)]
async fn in_a_full_cluster_the_next_machine_waits_for_the_pods_of_the_last() {
    for (settings, command) in [("max_unavailable = 2", UPGRADE), ("max_surge = 0, max_unavailable = 2", ROLL), ("", ROLL)] {
        let world = World::of(&spec(4, settings)).await;
        world.deploy_with(&[App { one_per_node: true, ..web(4) }], |kube| kube.capacity = 1).await;
        let _ = world.enter(command).await.expect(0);
        assert!(matches!(count(&world, "web"), (2.., 4)), "{settings}: {:?}", count(&world, "web"));
        world.assert_no_trace(settings);
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_does_not_shrink_below_what_its_pods_need() {
    let world = running(&spec(3, ""), &[App { one_per_node: true, ..web(3) }]).await;
    let ran = world.enter(&update(&world, &spec(2, ""))).await.says(&["is back in service", "Unschedulable"]);
    assert!(ran.code != 0 && count(&world, "web") == (2, 3), "{ran}");
    let _ = world.update(&spec(3, "")).await;
    assert_eq!(world.state().nodes.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn pods_that_share_a_volume_leave_together_and_a_pinned_one_is_exempt() {
    let world = World::of(&spec(1, "")).await;
    let pinned = App { selector: Some(("kubernetes.io/hostname".into(), world.instance("nodes-us-east-1a-1"))), ..web(1) };
    world.deploy(&[App { claim: Some("data".into()), ..App::new("shared", Kind::Deployment, 2) }, pinned]).await;
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!((count(&world, "shared"), count(&world, "web")), ((0, 2), (0, 0)));
}

#[tokio::test(start_paused = true)]
async fn a_startup_probe_extends_the_limit() {
    for (startup_probe, code) in [(300, 0), (1, 1)] {
        let world = running(&spec(1, "wait_for_pods = '1m'"), &[App { start: 250, startup_probe, ..web(2) }]).await;
        let _ = world.enter(ROLL).await.expect(code);
        let removed = world.kube(|kube| kube.removed.len());
        assert_eq!(removed, 2 - usize::from(code), "a pod that is still starting is not deleted");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stateful_set_keeps_a_pod_that_its_controller_would_not_replace() {
    let world = running(&spec(1, "wait_for_pods = '1m'"), &[App::new("db", Kind::StatefulSet, 2)]).await;
    world.kube(|kube| {
        kube.app("db").is_broken = true;
        kube.pods.retain(|pod| pod.name != "db-0");
    });
    tokio::time::sleep(Duration::from_secs(5)).await;
    let _ = world.enter(ROLL).await.expect(1).says(&["would create no pod while its pod db-0"]);
    assert_eq!(count(&world, "db"), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn the_autoscaler_keeps_an_empty_successor_only_during_the_roll() {
    let world = running(&scaled(2, 4), &[web(2)]).await;
    let is_kept = |kube: &mut Kube| assert!(kube.nodes.values().any(|node| node.is_new && node.marks.contains(&Mark::Kept)));
    let _ = enter_and_meddle(&world, ROLL, is_kept).await.expect(0);
    world.assert_no_trace("after the roll");
}

#[tokio::test(start_paused = true)]
async fn the_autoscaler_keeps_a_drained_machine_and_its_successor_until_the_roll_has_finished() {
    let world = running(&scaled(1, 4), &[failing(web(2), Fault::Pull)]).await;
    let assert_kept = |kube: &mut Kube| {
        let kept = kube.nodes.values().filter(|node| node.marks.contains(&Mark::Kept));
        assert_eq!(BTreeSet::from_iter(kept.map(|node| node.is_new)), [false, true].into());
    };
    let _ = enter_and_meddle(&world, ROLL, assert_kept).await.expect(1);
    world.kube(assert_kept);
    world.kube(|kube| kube.app("web").fault = None);
    let _ = world.enter(ROLL).await.expect(0);
    world.assert_no_trace("after the roll");
}

#[tokio::test(start_paused = true)]
async fn the_first_machine_goes_alone_and_only_it_waits_for_more_than_readiness() {
    let apps = Vec::from_iter((0..6).map(|n| App { one_per_node: true, ..App::new(&format!("web{n}"), Kind::Deployment, 2) }));
    for command in [ROLL, UPGRADE] {
        let world = running(&spec(12, "max_surge = 3, max_unavailable = 3"), &apps).await;
        let _ = world.enter(command).await.expect(0);
        let mut begun = BTreeMap::new();
        world.kube(|kube| kube.removed.iter().rev().for_each(|(second, node, _)| _ = begun.insert(node.clone(), *second)));
        let mut begun = Vec::from_iter(begun.into_values());
        begun.sort_unstable();
        assert!(begun[1] >= begun[0] + 20 + 30 && begun[2] < begun[1] + 30, "{command}: {begun:?}");
        assert!(apps.iter().all(|app| count(&world, &app.name) == (1, 2)), "{command}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_reads_only_the_drained_nodes_pods_and_their_owners() {
    let world = World::of(&spec(3, "")).await;
    let node = world.instance("nodes-us-east-1a-1");
    let elsewhere = App {
        selector: Some(("kubernetes.io/hostname".into(), world.instance("nodes-us-east-1a-2"))),
        ..App::new("far", Kind::Deployment, 1)
    };
    world.deploy(&[web(3), elsewhere]).await;
    let _ = world.enter(&format!("delete instance {node} --yes")).await.expect(0);
    let paths = world.kube(|kube| kube.paths.clone());
    assert!(paths.iter().any(|path| path.ends_with("deployments/web")), "{paths:?}");
    let is_wide = |path: &&String| path.contains("pods?limit") || path.contains("far");
    assert_eq!(paths.iter().find(is_wide), None);
}

#[tokio::test(start_paused = true)]
async fn a_dead_machine_waits_for_no_workload_and_its_budget_is_named() {
    let apps = [failing(web(2), Fault::Pull), App { budget: Some(2), ..App::new("db", Kind::StatefulSet, 2) }];
    let world = running(&spec(2, ""), &apps).await;
    let dead = world.lose("nodes-us-east-1a-1", Loss::Unreachable);
    world.kube(|kube| kube.receipts.insert("gone".into(), r#"{"group":"nodes","debts":[{"owner":{"namespace":"shop","name":"web","kind":"Deployment","api_version":"apps/v1"},"ready":2}]}"#.into()));
    let mut said = String::new();
    for _ in 0..3 {
        said += &flat(&world.enter("repair --after 1s --yes").await.to_string());
        tokio::time::sleep(Duration::from_secs(400)).await;
    }
    assert!(said.contains("Replaced") && said.contains("PodDisruptionBudget shop/db"), "{said}");
    assert!(world.state().nodes.values().all(|node| node.instance != dead));
}

#[tokio::test(start_paused = true)]
async fn pods_that_tolerate_the_cordon_are_never_all_down() {
    for (workers, replicas, prefers_old_nodes) in [(1, 2, true), (1, 4, true), (1, 2, false), (2, 2, false), (3, 5, false)] {
        let world = running(&spec(workers, ""), &[App { tolerates_cordon: true, prefers_old_nodes, ..web(replicas) }]).await;
        let ran = world.enter(ROLL).await;
        let _ = if prefers_old_nodes { ran.expect(1).says(&["they tolerate the cordon"]) } else { ran.expect(0) };
        assert!(count(&world, "web").0 > 0, "{replicas} replicas on {workers} workers");
    }
}

#[tokio::test(start_paused = true)]
async fn a_database_whose_operator_is_down_stops_each_run_with_the_cause_of_that_run() {
    let apps = ["orders", "users"].map(|name| App { claim: Some(name.into()), ..App::new(name, Kind::Custom, 1) });
    let world = running(&spec(1, ""), &apps).await;
    world.kube(|kube| kube.apps.values_mut().for_each(|app| app.is_idle = app.claim.is_some()));
    let _ = world.enter(ROLL).await.expect(1).says(&["shop/users has 0 of 1 Ready pods: its controller has created no other"]);
    world.kube(|kube| kube.app("users").is_exempt = true);
    let _ = world.enter(ROLL).await.expect(1).says(&["shop/orders has 0 of 1"]).silent_about("shop/users");
}

/// The times are those of the stand-in, second by second. Waiting is noticed only at the next look, which the slack allows for.
#[tokio::test(start_paused = true)]
async fn an_upgrade_grows_only_by_the_starts_of_its_pods_and_the_watch_of_its_first_machines() {
    for workers in [3, 9] {
        let mut seconds = vec![];
        for (settings, apps) in [("wait_for_pods = 'off'", workers), ("", 0), ("", workers)] {
            let world = running(&spec(workers as u32, settings), &[web(apps)]).await;
            let begun = tokio::time::Instant::now();
            let _ = world.enter(UPGRADE).await.expect(0);
            seconds.push(begun.elapsed().as_secs());
        }
        println!("{workers} workers: {seconds:?} s without the rule, without pods, and with both");
        let [plain, idle, waiting] = seconds[..] else { panic!() };
        assert!(idle <= plain && waiting <= plain + 2 * 30 + workers as u64 * (web(0).start + 5), "{workers}: {seconds:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_finalizer_that_keeps_a_stateful_set_from_replacing_its_pod_is_named() {
    let db = App { has_finalizer: true, ..App::new("db", Kind::StatefulSet, 2) };
    let world = running(&spec(1, "wait_for_pods = '1m'"), &[db]).await;
    let _ = world.enter(ROLL).await.expect(1).says(&["pod db-1", "has the finalizer example.com/backup"]);
    assert_eq!(count(&world, "db").0, 1);
}

#[tokio::test(start_paused = true)]
async fn a_blocked_drain_suggests_abort_only_where_it_is_a_flag() {
    for (line, has_abort) in [(ROLL, true), ("delete instance nodes-us-east-1a-1 --yes", false)] {
        let world = running(&spec(1, "drain_timeout = '1m'"), &[App { denied_until: u64::MAX, ..web(2) }]).await;
        let ran = world.enter(line).await.says(&["drain_timeout"]);
        assert_eq!(ran.to_string().contains("--abort"), has_abort, "{ran}");
    }
}
