//! `validate` names the cause before its symptoms, and `repair` disturbs no machine for a cause that is elsewhere.

use kubewright::bootstrap::KubeletFault;
use kubewright::inspect::Query;
use serde_json::{Value, json};

use crate::support::recorded::show_table;
use crate::support::world::*;

const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1b-1", "control-plane-us-east-1c-1"];
const WORKERS: [&str; 3] = ["nodes-us-east-1a-1", "nodes-us-east-1b-1", "nodes-us-east-1c-1"];
const LEAKED: &str = include_str!("../recorded/sandboxes-leaked-addresses.txt");
const DAMAGED: &str = include_str!("../recorded/look-damaged-etcd.txt");

async fn list_problems(world: &World) -> Vec<Value> {
    let report: Value = serde_json::from_str(&world.enter("validate -o json").await.out).unwrap();
    report["problems"].as_array().unwrap().clone()
}

#[track_caller]
fn assert_has(field: &Value, words: &str) {
    assert!(field.as_str().is_some_and(|text| text.contains(words)), "{field} lacks {words:?}");
}

/// The recorded Events, of a pod that has this state on the first worker.
fn show_sandboxes(world: &World, events: &str, reason: &str) {
    let words = Vec::from_iter(LEAKED.lines().nth(1).unwrap().split(' '));
    let node = world.instance(WORKERS[0]);
    let pod = json!({
        "metadata": {"namespace": words[3], "name": words[4]}, "spec": {"nodeName": node},
        "status": {"phase": "Pending", "containerStatuses": [{"ready": false, "state": {"waiting": {"reason": reason}}}]},
    });
    world.nodes.inner.show("pods", [pod]);
    show_table(&world.nodes.inner, &events.replace(words[2], &node));
}

#[tokio::test(start_paused = true)]
async fn a_ready_node_that_starts_no_pods_fails_the_validation_but_one_pod_s_own_fault_does_not() {
    let world = World::of(SMALL).await;
    let pull = LEAKED.replace("FailedCreatePodSandBox", "Pulling");
    let of_network = LEAKED.replace("no IP addresses available", "connection is unauthorized");
    let of_pod = of_network.replace("failed to setup network for sandbox", "no runtime is configured");
    for (events, reason, code, words) in [
        (LEAKED.to_owned(), "ContainerCreating", 1, "is Ready, but starts no pods: it has no free pod addresses"),
        (LEAKED.into(), "PodInitializing", 1, "no IP addresses available"),
        (of_network, "ContainerCreating", 1, "its pod network fails"),
        (of_pod, "ContainerCreating", 0, "gets no sandbox"),
    ] {
        show_sandboxes(&world, &events, reason);
        let _ = world.enter("validate").await.expect(code).says(&[words, WORKERS[0], "describe pod"]);
    }
    for (events, reason) in [
        (LEAKED.to_owned(), "CrashLoopBackOff"),
        (LEAKED.replace("now 20", "now 21"), "ContainerCreating"),
        (format!("{LEAKED}{pull}"), "ContainerCreating"),
    ] {
        show_sandboxes(&world, &events, reason);
        let _ = world.enter("validate").await.expect(0).silent_about("describe pod");
    }
    world.nodes.inner.hide("events", "timed out");
    let _ = world.enter("validate").await.expect(0).says(&["the start of pods could not be checked"]);
}

#[tokio::test(start_paused = true)]
async fn damaged_data_of_etcd_is_restored_only_if_the_other_members_have_no_quorum() {
    for (spec, damaged, cure) in [(SMALL, 1, "etcd restore"), (LARGE, 1, "delete instance"), (LARGE, 2, "etcd restore")] {
        let world = World::of(spec).await;
        for slot in &PLANES[..damaged] {
            world.nodes.inner.answer(Query::Readyz, slot, Err("connection refused"));
            world.nodes.inner.answer(Query::Look, slot, Ok(DAMAGED));
        }
        let first = &list_problems(&world).await[0];
        assert_has(&first["what"], "its data is damaged: failed to open database: invalid database");
        assert_has(&first["next"], cure);
    }
}

#[tokio::test(start_paused = true)]
async fn a_webhook_comes_before_a_dead_node_only_if_it_stops_all_kubelets() {
    for (renewed, first) in
        [("1970-01-01T00:00:00Z", "failed calling webhook"), ("1970-01-01T00:01:30Z", "the kubelet is inactive")]
    {
        let world = World::of(SMALL).await;
        let (plane, worker) = (world.instance(PLANES[0]), world.instance(WORKERS[0]));
        let build_lease =
            |(name, renewed)| json!({"metadata": {"namespace": "kube-node-lease", "name": name}, "spec": {"renewTime": renewed}});
        world.nodes.inner.show("leases", [(plane, renewed), (worker, "1970-01-01T00:00:00Z")].map(build_lease));
        world.nodes.inner.set_api_time(jiff::Timestamp::from_second(100).unwrap());
        world.nodes.inner.answer(Query::Refusals, PLANES[0], Ok(include_str!("../recorded/refusals-dead-webhook.txt")));
        world.nodes.inner.answer(Query::Look, WORKERS[0], Ok("fact kubelet inactive\n"));
        assert_has(&list_problems(&world).await[0]["what"], first);
    }
}

#[tokio::test(start_paused = true)]
async fn repair_reboots_a_worker_that_is_cut_off_only_if_another_one_reaches_the_api() {
    for (others_cut_off, code, words) in [(2, 5, "the cause is not in it"), (1, 0, "Rebooted:"), (0, 0, "Rebooted:")] {
        let world = World::of(LARGE).await;
        world.nodes.inner.set_kubelet_faults([(world.instance(WORKERS[0]), KubeletFault::CutOff)].into());
        let url = format!("https://api.internal.{NAME}:6443");
        let others = world.state().nodes.into_keys().filter(|slot| slot.starts_with("nodes") && slot != WORKERS[0]);
        for slot in others.take(if others_cut_off == 2 { usize::MAX } else { others_cut_off }) {
            world.nodes.inner.answer(Query::Endpoint(url.clone()), &slot, Err("no such host"));
        }
        let _ = world.enter("repair --after 0s --yes").await.expect(code).says(&[words]);
        assert_eq!(changes(&world.cloud.log()).contains(&"ec2:RebootInstances".to_owned()), code == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn repair_leaves_a_machine_whose_certificate_has_expired() {
    for slot in [WORKERS[0], PLANES[1]] {
        let world = World::of(LARGE).await;
        world.nodes.inner.set_kubelet_faults([(world.instance(slot), KubeletFault::Dead)].into());
        world.nodes.inner.answer(Query::Look, slot, Ok("fact kubelet failed\nfact certificate expired\n"));
        let before = changes(&world.cloud.log());
        let _ = world.enter("repair --after 0s --yes").await.expect(5).says(&["certificate has expired", "certs renew"]);
        assert_eq!(changes(&world.cloud.log()), before);
    }
}

#[tokio::test(start_paused = true)]
async fn repair_takes_no_silent_witness_for_one_that_reaches_the_api_and_asks_a_worker_whose_runtime_hangs() {
    let world = World::of(LARGE).await;
    world.nodes.inner.set_kubelet_faults([(world.instance(WORKERS[0]), KubeletFault::CutOff)].into());
    world.nodes.inner.answer(Query::Look, WORKERS[0], Err("timed out"));
    // Their Nodes stay Ready, while SSH does not reach them.
    let nodes = Vec::from_iter(world.state().nodes.into_iter().map(|(slot, node)| {
        let ready = if slot == WORKERS[0] { "Unknown" } else { "True" };
        if slot.starts_with("nodes") && slot != WORKERS[0] {
            world.nodes.inner.silence(&node.instance);
        }
        json!({"metadata": {"name": node.instance}, "status": {"conditions": [{"type": "Ready", "status": ready}]}})
    }));
    world.nodes.inner.show("nodes", nodes);
    let _ = world.enter("repair --after 0s --yes").await.expect(5).says(&["whether the Ready workers do could not be checked"]);
}

/// The recorded Events of a worker whose runtime was stopped three times, at the times of this world.
fn show_flapping(world: &World, edit: impl Fn(String) -> String) {
    let recorded = include_str!("../recorded/flapping.txt");
    let node = recorded.lines().find_map(|line| line.strip_prefix("NodeNotReady ")?.split(' ').next()).unwrap();
    let events = recorded.replace(node, &world.instance(WORKERS[0])).replace("2027-", "2025-");
    show_table(&world.nodes.inner, &edit(events));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_flaps_fails_the_validation_until_it_is_calm_or_its_kubelet_restarts() {
    let world = World::of(SMALL).await;
    show_flapping(&world, |events| events);
    let _ = world.enter("validate").await.expect(1).says(&[WORKERS[0], "flaps: it has been NotReady 3 times"]);
    show_flapping(&world, |events| events.replace("now 2025", "now 2026"));
    let _ = world.enter("validate").await.expect(0);
    let (node, later) = (world.instance(WORKERS[0]), "2025-12-01T00:00:00Z");
    show_flapping(&world, |events| format!("{events}Starting {node} 1 {later} {later} {later}\n"));
    let _ = world.enter("validate").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn repair_does_not_wait_anew_for_each_outage_of_a_node_that_flaps() {
    let world = World::of(LARGE).await;
    let now = kubewright::clock::Clock::now(world.clock.as_ref()).to_string();
    let nodes = Vec::from_iter(world.state().nodes.into_iter().map(|(slot, node)| {
        let ready =
            json!({"type": "Ready", "status": if slot == WORKERS[0] { "False" } else { "True" }, "lastTransitionTime": now});
        json!({"metadata": {"name": node.instance}, "status": {"conditions": [ready]}})
    }));
    world.nodes.inner.show("nodes", nodes);
    let _ = world.enter("repair --yes").await.silent_about("Rebooted");
    show_flapping(&world, |events| events);
    let _ = world.enter("repair --yes").await.says(&["Rebooted", "3 such outages"]);
}
