//! What only the cluster knows: its Nodes, its local PVs, and whether it creates pods. The answers are those of real programs.

use kubewright::inspect::{Query, VolumeLists};
use kubewright::task::NodeTask;
use serde_json::{Value, json};

use crate::support::recorded::{show_list, show_table, show_volumes};
use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";
const WORKER: &str = "nodes-us-east-1a-1";
const VOLUMES: &str = include_str!("../recorded/volumes.txt");

fn answer(world: &World, query: Query, recorded: &str) {
    let text = recorded.replace("i-plane", &world.instance(PLANE)).replace("i-worker", &world.instance(WORKER));
    world.nodes.inner.answer(query, PLANE, Ok(&text));
}

/// The recorded volumes, on this machine.
fn place_volumes(world: &World, recorded: &str, instance: &str) {
    show_volumes(&world.nodes.inner, &recorded.replace("i-worker", instance));
}

#[tokio::test(start_paused = true)]
async fn validate_fails_if_pods_cannot_be_created_but_not_for_a_policy_that_works() {
    let world = World::of(SMALL).await;
    for (recorded, code, text) in [
        (include_str!("../recorded/refusals-dead-webhook.txt"), 1, "kubectl delete ValidatingWebhookConfiguration/policy"),
        (
            include_str!("../recorded/refusals-dead-webhook-for-users.txt"),
            1,
            "kubectl delete MutatingWebhookConfiguration/policy",
        ),
        (include_str!("../recorded/refusals-policy.txt"), 1, "no pod of DaemonSet kube-system/kube-proxy"),
        (include_str!("../recorded/refusals-policy-for-users.txt"), 0, "works"),
    ] {
        answer(&world, Query::Refusals, recorded);
        let _ =
            world.enter("validate").await.expect(code).says(&[text]).silent_about("--wait").silent_about("could not be checked");
    }
}

#[tokio::test(start_paused = true)]
async fn validate_warns_of_each_check_that_got_no_answer() {
    for query in [Query::Refusals, Query::Manifests] {
        let world = World::of(SMALL).await;
        let _ = world.enter("validate").await.expect(0).silent_about("could not be checked");
        world.nodes.inner.answer(query, PLANE, Err("timed out"));
        let _ = world.enter("validate").await.expect(0).says(&["could not be checked: timed out"]);
    }
    for (plural, subject) in [
        ("apiservices", "APIServices"),
        ("namespaces", "Terminating objects"),
        ("storageclasses", "local PVs"),
        ("leases", "Leases, add-ons and certificate requests"),
        ("events", "earlier outages of Nodes"),
    ] {
        let world = World::of(SMALL).await;
        world.nodes.inner.hide(plural, "timed out");
        let ran = world.enter("validate").await.expect(0).says(&[&format!("{subject} could not be checked: timed out")]);
        assert_eq!(flat(&ran.to_string()).matches("could not be checked").count(), 1, "{ran}");
    }
    for (plural, problem) in
        [("nodes", "the Nodes cannot be listed: timed out"), ("pods", "the pods cannot be listed: timed out")]
    {
        let world = World::of(SMALL).await;
        world.nodes.inner.hide(plural, "timed out");
        let _ = world.enter("validate").await.expect(1).says(&[problem]);
    }
}

#[tokio::test(start_paused = true)]
async fn validate_warns_of_each_check_that_got_part_of_an_answer() {
    for (query, part, warning) in [
        (Query::Refusals, "refused default - timed out \n", "the admission of pods could not be checked: timed out"),
        (Query::Refusals, include_str!("../recorded/refusals-rbac.txt"), "the admission of pods could not be checked"),
    ] {
        let world = World::of(SMALL).await;
        answer(&world, query, part);
        let _ = world.enter("validate").await.expect(0).says(&[warning]);
    }
}

#[tokio::test(start_paused = true)]
async fn validate_names_what_is_stuck_but_not_what_is_still_being_deleted() {
    let world = World::of(SMALL).await;
    let node = world.instance(WORKER);
    let recorded = &include_str!("../recorded/stuck.txt").replace("Node - gone", &format!("Node - {node}"));
    show_table(&world.nodes.inner, &recorded.replace("now 20", "now 21"));
    let _ = world.enter("validate").await.expect(0).says(&[
        "the APIService v1beta1.metrics.k8s.io is not available",
        &format!("the Node {node} is stuck in Terminating: it waits for the finalizer example.com/gone"),
        "kubectl -n default describe persistentvolumeclaim data",
        "the Namespace old is stuck in Terminating: Discovery failed",
    ]);
    show_table(&world.nodes.inner, recorded);
    let _ = world.enter("validate").await.expect(0).says(&["APIService"]).silent_about("Terminating");
}

#[tokio::test(start_paused = true)]
async fn a_mirror_pod_that_lags_behind_its_process_is_no_fault() {
    let world = World::of(SMALL).await;
    let node = world.instance("control-plane-us-east-1a-1");
    for (phase, probes, code) in
        [("Pending", "healthy kube-scheduler", 0), ("Pending", "healthy etcd", 1), ("Unknown", "healthy kube-scheduler", 1)]
    {
        let pods = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"].map(|name| {
            let ready = if name == "kube-scheduler" { "False" } else { "True" };
            serde_json::json!({
                "metadata": {"namespace": "kube-system", "name": format!("{name}-{node}")}, "spec": {"nodeName": node},
                "status": {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]},
            })
        });
        world.nodes.inner.show("pods", pods);
        answer(&world, Query::Manifests, probes);
        let _ = world.enter("validate").await.expect(code);
    }
}

#[tokio::test(start_paused = true)]
async fn a_component_without_its_mirror_pod_is_missing_only_if_its_probe_fails() {
    let world = World::of(SMALL).await;
    let node = world.instance("control-plane-us-east-1a-1");
    let components = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
    for absent in components {
        let others = Vec::from_iter(components.into_iter().filter(|name| *name != absent));
        let pods = Vec::from_iter(others.iter().map(|name| {
            serde_json::json!({
                "metadata": {"namespace": "kube-system", "name": format!("{name}-{node}")}, "spec": {"nodeName": node},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
            })
        }));
        world.nodes.inner.show("pods", pods);
        let probes: String = others.iter().map(|name| format!("healthy {name}\n")).collect();
        answer(&world, Query::Manifests, &probes);
        let _ = world.enter("validate").await.expect(1).says(&[&format!("/{absent}.yaml")]);
        answer(&world, Query::Manifests, &format!("{probes}healthy {absent}\n"));
        let _ = world.enter("validate").await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_node_is_not_joined_and_is_registered_again() {
    let world = World::of(SMALL).await;
    let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
    world.nodes.inner.show("nodes", [json!({"metadata": {"name": world.instance(PLANE)}, "status": ready})]);
    let _ = world.enter("status").await.says(&["nodes: 0 of 1 joined, 1 without a Node"]);
    let _ = world.enter("validate").await.expect(1).says(&["no longer has its Node", "kubewright update"]);
    let _ = world.enter("update").await.says(&["was deleted"]);
    world.nodes.inner.fail_at(NodeTask::Register, WORKER, "registered", "the Node does not register");
    let _ = world.enter("update --yes").await.expect(7).says(&["fix the cause first"]);
    let before = world.nodes.inner.tasks().len();
    let _ = world.enter("update --set instance_group.nodes.labels.team=blue --yes").await.expect(0);
    assert_eq!(world.nodes.inner.tasks()[before..], [(NodeTask::Register, WORKER.into()), (NodeTask::Label, WORKER.into())]);
}

#[tokio::test(start_paused = true)]
async fn each_lost_label_is_noticed() {
    let world = World::of(&format!("{SMALL}labels = {{ disk = \"worker\" }}\n")).await;
    for key in ["disk", "topology.kubernetes.io/zone", "kubewright.io/instance-group", "node-role.kubernetes.io/node"] {
        world.nodes.inner.patch_node(&world.instance(WORKER), json!({"metadata": {"labels": {key: null}}}));
        let _ = world.enter("validate").await.expect(1).says(&["has lost labels", key]);
        let _ = world.enter("update --detailed-exitcode").await.expect(2).says(&[&format!("+ label {key}")]);
    }
}

#[test]
fn only_volumes_with_lasting_data_on_a_node_are_local() {
    let (mut lists, all) = (VolumeLists::default(), VOLUMES.parse::<Value>().unwrap());
    for (reading, kind) in lists.readings().into_iter().zip(["Node", "PersistentVolume", "PersistentVolumeClaim", "StorageClass"])
    {
        let items = Vec::from_iter(all["items"].as_array().unwrap().iter().filter(|item| item["kind"] == kind));
        reading.take_page(&json!({"metadata": {}, "items": items}).to_string()).unwrap();
    }
    let volumes = lists.find_local();
    assert!(volumes.iter().all(|volume| volume.nodes == ["i-worker".to_owned()].into()));
    let found = Vec::from_iter(volumes.iter().map(|volume| (volume.name.as_str(), volume.is_disposable)));
    assert_eq!(found, [("by-label", false), ("data", false), ("scratch", true), ("topolvm", false)]);
}

#[tokio::test(start_paused = true)]
async fn no_command_terminates_a_local_volume_until_it_is_disposable() {
    let consent = r#""kind":"PersistentVolume","metadata":{"annotations":{"kubewright.io/disposable":"true"},"#;
    let delete = format!("delete instance {WORKER}");
    for command in ["rolling-update --all", &delete, "update --set instance_group.nodes.count=0", "upgrade --to 1.34.3", "update"]
    {
        let world = World::of(&format!("{SMALL}rolling_update = {{ upgrade = \"replace\" }}\n")).await;
        place_volumes(&world, VOLUMES, &world.instance(WORKER));
        if command == "update" {
            world.lose(WORKER, Loss::Stopped);
        }
        let before = (world.account(), world.nodes.inner.tasks());
        for line in [command.to_owned(), format!("{command} --yes")] {
            let _ = world
                .enter(&line)
                .await
                .expect(5)
                .says(&["PVC default/data", "pv by-label data topolvm kubewright.io/disposable=true"]);
        }
        assert_eq!((world.account(), world.nodes.inner.tasks()), before, "{command}");
        place_volumes(&world, &VOLUMES.replace(r#""kind":"PersistentVolume","metadata":{"#, consent), &world.instance(WORKER));
        let _ = world.enter(command).await.expect(0).says(&["disposable PV data"]);
        let _ = world.enter(&format!("{command} --yes")).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_terminates_no_scaled_machine_that_has_a_local_volume() {
    let world = World::of(&crate::support::beside::scaled(1, 2)).await;
    let worker = world.cloud.edit(|account| account.scaling.groups.values().next().unwrap().members[0].id.clone());
    place_volumes(&world, VOLUMES, &worker);
    let before = world.account();
    for command in ["stop", "stop --yes"] {
        let _ = world.enter(command).await.expect(5).says(&["PVC default/data", "kubewright.io/disposable=true"]);
    }
    assert_eq!((world.account(), world.state().stopped), (before, None));

    // A stopped instance keeps its disk.
    place_volumes(&world, VOLUMES, &world.instance(PLANE));
    let _ = world.enter("stop --yes").await.expect(0).silent_about("PV");
}

#[tokio::test(start_paused = true)]
async fn machines_that_stay_keep_their_volumes_and_unknown_volumes_are_said_to_be_so() {
    let world = World::of(SMALL).await;
    place_volumes(&world, VOLUMES, &world.instance(WORKER));
    for command in ["rolling-update --all --instance-group control-plane", "upgrade --to 1.34.3"] {
        let _ = world.enter(command).await.expect(0).silent_about("PV");
    }
    world.nodes.inner.hide("persistentvolumes", "connection refused");
    let _ = world.enter("rolling-update --all").await.says(&["not known whether", "local PVs"]);
}

#[tokio::test(start_paused = true)]
async fn validate_passes_with_pods_that_have_finished() {
    let world = World::of(SMALL).await;
    let of_job = include_str!("../recorded/pods-of-a-job.txt");
    let replaced = of_job.replace("\"Job\"", "\"ReplicaSet\"");
    for (pods, code) in [(of_job, 0), (&replaced, 0), (&replaced.replace("\"Failed\"", "\"Running\""), 1)] {
        show_list(&world.nodes.inner, "pods", pods);
        let _ = world.enter("validate").await.expect(code);
    }
}

#[tokio::test(start_paused = true)]
async fn validate_warns_of_a_copy_of_a_manifest_and_fails_once_the_kubelet_runs_it() {
    let world = World::of(SMALL).await;
    for (more, code) in [("", 0), ("lacks etcd --quota-backend-bytes\n", 1)] {
        answer(&world, Query::Manifests, &format!("copy etcd /etc/kubernetes/manifests/etcd.old\n{more}"));
        let _ = world.enter("validate").await.expect(code).says(&["etcd.old"]);
    }
}

#[tokio::test(start_paused = true)]
async fn workers_wait_for_the_api_that_replaces_a_lost_control_plane() {
    for (key, task) in [("kubelet.maxPods=50", NodeTask::Configure), ("labels.team=blue", NodeTask::Label)] {
        let world = World::of(SMALL).await;
        world.lose(PLANE, Loss::Terminated);
        let _ = world.enter(&format!("update --set instance_group.nodes.{key} --yes")).await;
        let tasks = world.nodes.inner.tasks();
        let find_last = |wanted| tasks.iter().rposition(|(task, _)| *task == wanted).unwrap();
        assert!(find_last(NodeTask::Init) < find_last(task), "{tasks:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_outlasts_throttling_and_ends_on_time() {
    use kubewright::cloud::fake::{Fault, When};
    use std::time::Duration;
    let world = World::of(SMALL).await;
    world.cloud.fail(When::Every("DescribeInstances".into()), Fault::throttled());
    let _ = world.enter("validate --wait 30s").await.expect(1).says(&["RequestLimitExceeded"]);
    let recover = async {
        tokio::time::sleep(Duration::from_secs(300)).await;
        world.cloud.clear_faults();
    };
    let _ = tokio::join!(world.enter("validate --wait 10m"), recover).0.expect(0);

    world.lose(WORKER, Loss::Terminated);
    let begun = tokio::time::Instant::now();
    let _ = world.enter("validate --wait 11s").await.expect(1);
    assert_eq!(begun.elapsed().as_secs(), 11);
}
