//! Commands beside as many objects as production has. No answer of the fake machines may have more than 5 MiB, as over SSH.

use std::collections::BTreeSet;

use kubewright::task::NodeTask;
use serde_json::{Value, json};

use crate::scenario::rolling::show_budget;
use crate::support::beside::scaled;
use crate::support::kube::{App, Kind};
use crate::support::world::*;

const WORKER: &str = "nodes-us-east-1a-1";

/// An object with so many bytes that kubewright does not read.
fn pad(mut object: Value, bytes: usize) -> Value {
    object["metadata"]["annotations"]["example.com/note"] = "x".repeat(bytes).into();
    object
}

fn build_pods(namespace: &str, count: usize, bytes: usize) -> Vec<Value> {
    let status = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]});
    let build = |n| pad(json!({"metadata": {"namespace": namespace, "name": format!("app-{n}")}, "status": status}), bytes);
    (0..count).map(build).collect()
}

/// The cluster's own Nodes come last, behind 400 that somebody else has joined.
fn show_many_nodes(world: &World, without: &str) {
    let status = json!({"conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"kubeletVersion": "v1.34.2"}});
    let own = world.state().nodes.into_values().map(|node| node.instance).filter(|instance| instance != without);
    let names = (0..400).map(|n| format!("other-{n}")).chain(own);
    world.nodes.inner.show("nodes", names.map(|name| pad(json!({"metadata": {"name": name}, "status": status}), 17_000)));
}

#[tokio::test(start_paused = true)]
async fn validate_reads_the_last_of_thousands_of_pods() {
    let world = World::of(SMALL).await;
    let mut pods = build_pods("kube-system", 1500, 9000);
    world.nodes.inner.show("pods", pods.clone());
    let _ = world.enter("validate").await.expect(0).silent_about("could not be checked");
    pods[1499]["status"] = json!({"phase": "Pending"});
    world.nodes.inner.show("pods", pods);
    let _ = world.enter("validate").await.expect(1).says(&["pod kube-system/app-1499 is not ready"]);
}

#[tokio::test(start_paused = true)]
async fn a_list_starts_again_after_its_token_has_expired_and_no_other_status_ends_it_silently() {
    let world = World::of(SMALL).await;
    let mut pods = build_pods("kube-system", 1100, 0);
    pods[0]["status"] = json!({"phase": "Pending"});
    world.nodes.inner.show("pods", pods);
    for (statuses, words) in [
        (&[410, 429, 410][..], "app-0 is not ready"),
        (&[410; 4], "status 410"),
        (&[429; 11], "status 429"),
        (&[404], "status 404"),
        (&[403], "status 403"),
        (&[500], "status 500"),
    ] {
        world.nodes.inner.trouble_pages(statuses);
        let report: Value = world.enter("validate -o json").await.expect(1).out.parse().unwrap();
        let [problem] = &report["problems"].as_array().unwrap()[..] else { panic!("{statuses:?}: {report}") };
        assert!(problem["what"].as_str().unwrap().contains(words), "{statuses:?}: {problem}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_list_continues_through_another_control_plane_node() {
    let world = World::of(LARGE).await;
    world.nodes.inner.show("pods", build_pods("kube-system", 1100, 0));
    world.nodes.inner.trouble_pages(&[503]);
    let _ = world.enter("validate").await.expect(0).silent_about("could not be checked");
}

#[tokio::test(start_paused = true)]
async fn one_object_that_fits_no_answer_is_an_error() {
    let world = World::of(SMALL).await;
    world.nodes.inner.show("pods", build_pods("kube-system", 1, 6 << 20));
    let _ = world.run_alone(&["validate"]).await.expect(1).says(&["the pods cannot be listed", "5 MiB"]);
}

#[tokio::test(start_paused = true)]
async fn a_local_volume_behind_thousands_of_others_keeps_its_machine() {
    let world = World::of(SMALL).await;
    let build = |name: String, key: &str, value: &str| {
        let terms = json!([{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]);
        let spec =
            json!({"claimRef": {"namespace": "shop", "name": name}, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}});
        pad(json!({"metadata": {"name": name}, "spec": spec, "status": {"phase": "Bound"}}), 3000)
    };
    let ebs = (0..2000).map(|n| build(format!("ebs-{n}"), "topology.kubernetes.io/zone", "us-east-1a"));
    let local = build("database".into(), "kubernetes.io/hostname", &world.instance(WORKER));
    world.nodes.inner.show("persistentvolumes", ebs.chain([local]));
    let before = world.account();
    let _ = world.enter("update --set instance_group.nodes.count=0 --yes").await.expect(5).says(&["PVC shop/database"]);
    assert_eq!(world.account(), before);
}

#[tokio::test(start_paused = true)]
async fn rolls_upgrades_and_repairs_find_their_nodes_among_hundreds() {
    let world = World::of(LARGE).await;
    show_many_nodes(&world, "");
    for command in ["rolling-update --all", "upgrade --to 1.34.3"] {
        let _ = world.enter(command).await.expect(0).silent_about("unknown");
    }
    let lost = world.lose(WORKER, Loss::Terminated);
    show_many_nodes(&world, &lost);
    let _ = world.run_alone(&["repair"]).await.expect(0).says(&[WORKER]).silent_about("no API server lists");
}

#[tokio::test(start_paused = true)]
async fn a_roll_that_cannot_list_the_nodes_or_the_budgets_says_why() {
    for plural in ["nodes", "poddisruptionbudgets"] {
        let world = World::of(SMALL).await;
        world.nodes.inner.hide(plural, "etcdserver: request timed out");
        for (command, code) in [("rolling-update --all", 5), ("rolling-update --all --yes", 1)] {
            let _ = world.enter(command).await.expect(code).says(&["cannot be listed: etcdserver: request timed out"]);
        }
        let tasks = world.nodes.inner.tasks();
        assert!(!tasks.iter().any(|(task, _)| matches!(task, NodeTask::Cordon | NodeTask::Evict | NodeTask::Drain)), "{tasks:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_lists_through_one_control_plane_node_at_a_time() {
    let world = World::of(LARGE).await;
    world.nodes.inner.show("pods", build_pods("shop", 10, 0));
    world.nodes.inner.take_requests();
    let _ = world.enter("rolling-update --all").await.expect(0);
    let requests = world.nodes.inner.take_requests();
    assert_eq!(requests.iter().filter(|(_, request)| request.path == "/api/v1/pods").count(), 1, "{requests:?}");
    let lists = requests.iter().filter(|(_, request)| request.page.is_some());
    assert_eq!(BTreeSet::from_iter(lists.map(|(slot, _)| slot)).len(), 1, "{requests:?}");
}

#[tokio::test(start_paused = true)]
async fn a_budget_that_never_allows_an_eviction_is_found_in_a_large_namespace() {
    let world = World::of(LARGE).await;
    show_budget(&world, WORKER, "2");
    let kept = json!({"metadata": {"namespace": "shop", "name": "web", "labels": {"app": "web"}}, "spec": {"nodeName": world.instance(WORKER)}});
    world.nodes.inner.show("pods", build_pods("shop", 700, 9000).into_iter().chain([kept]));
    let _ = world.enter("rolling-update --all --instance-group nodes").await.expect(5).says(&["shop/web"]);
}

#[tokio::test(start_paused = true)]
async fn a_drain_beside_more_workloads_and_pods_than_one_call_carries_keeps_them_all_serving() {
    let world = World::of(&edit(SMALL, "role = \"node\"\ncount = 1", "role = \"node\"\ncount = 3")).await;
    let small = (0..21).map(|n| App { start: 0, ..App::new(&format!("app{n}"), Kind::Deployment, 3) });
    let apps = Vec::from_iter(small.chain([App { start: 0, ..App::new("a-large", Kind::Deployment, 54) }]));
    world.deploy(&apps).await;
    let _ = world.enter(&format!("delete instance {WORKER} --yes")).await.expect(0);
    world.kube(|kube| {
        assert!(kube.paths.iter().any(|path| path.contains("a-large") && path.contains("continue=")), "no list had two pages");
        assert!(
            apps.iter().all(|app| kube.least[&app.name] > 0 && kube.count_ready(&app.name) == app.replicas),
            "{:?}",
            kube.least
        );
    });
}

#[tokio::test(start_paused = true)]
async fn a_plan_compares_the_files_of_every_machine() {
    let tunnel = "[ssh]\nproxy_command = \"tunnel {instance_id}\"";
    let world =
        World::of(&edit(&edit(SMALL, "role = \"node\"\ncount = 1", "role = \"node\"\ncount = 40"), "[ssh]", tunnel)).await;
    *world.nodes.comparison_takes.lock().unwrap() = std::time::Duration::from_secs(3);
    let _ = world.settled().await.silent_about("not checked");
    *world.nodes.comparison_takes.lock().unwrap() = std::time::Duration::from_secs(60);
    let _ = world.settled().await.says(&["and 38 more were not checked"]);
}

#[tokio::test(start_paused = true)]
async fn calls_to_the_store_do_not_grow_with_the_snapshots() {
    let world = World::of(&format!("{SMALL}\n[etcd]\nsnapshots_kept_for = \"365d\"\n")).await;
    let mut counts = vec![];
    for _ in 0..2 {
        for _ in 0..30 {
            tokio::time::sleep(std::time::Duration::from_hours(24)).await;
            let _ = world.run_alone(&["etcd", "snapshot"]).await.expect(0);
        }
        tokio::time::sleep(std::time::Duration::from_hours(24)).await;
        let mut reads = vec![];
        for command in [&["status"][..], &["etcd", "status"], &["etcd", "restore", "latest"], &["etcd", "snapshot"]] {
            let before = world.memory().reads();
            let _ = world.run_alone(command).await.expect(0);
            reads.push(world.memory().reads() - before);
        }
        counts.push(reads);
    }
    assert_eq!(counts[0], counts[1]);
    assert_eq!(world.dump().await.keys().filter(|key| key.contains("/etcd/") && key.ends_with(".json")).count(), 62);
}

#[tokio::test(start_paused = true)]
async fn the_dry_run_of_an_upgrade_counts_the_machines_of_auto_scaling_groups_and_takes_their_pace() {
    let world = World::of(&format!("{}rolling_update = {{ max_surge = '25%' }}\n", scaled(20, 20))).await;
    let _ = world.enter("upgrade --to 1.34.9").await.expect(0).says(&["21 machines", "max_surge 5,", "20 machines in its Auto"]);
}
