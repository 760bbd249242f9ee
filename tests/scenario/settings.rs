//! Other settings of components on a live cluster: who is told, in which order, and what a wrong value costs.

use kubewright::task::NodeTask;

use crate::scenario::released::{CLUSTERS, released};
use crate::support::world::*;

const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1b-1", "control-plane-us-east-1c-1"];

fn with(table: &str) -> String {
    edit(LARGE, "\n[ssh]", &format!("\n{table}\n[ssh]"))
}

/// Slots that were told since so many tasks.
fn told(world: &World, since: usize) -> Vec<String> {
    let tasks = world.nodes.inner.tasks().into_iter().skip(since);
    tasks.filter(|(task, _)| *task == NodeTask::Configure).map(|(_, slot)| slot).collect()
}

#[tokio::test(start_paused = true)]
async fn control_planes_are_told_one_after_the_other_and_workers_after_them_the_first_alone() {
    let mut text = with("[kubelet]\nmaxPods = 60");
    text = edit(
        &text,
        "count = 3\nmachine_type = \"t3.large\"",
        "count = 6\nrolling_update = { max_unavailable = 2 }\nmachine_type = \"t3.large\"",
    );
    let before = edit(&text, "[kubelet]\nmaxPods = 60", "");
    let mut world = World::of(&before).await;
    world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::Configure, std::time::Duration::from_secs(60));
    let (since, begun) = (world.nodes.inner.tasks().len(), tokio::time::Instant::now());
    let _ = world.run(&["update", "-f", &world.spec(&text), "--yes"]).await.expect(0).says(&["7 min"]);
    let order = told(&world, since);
    assert_eq!(order[..3], PLANES.map(str::to_owned));
    assert_eq!(order.len(), 9);
    // Three, then one, then five with two at a time.
    assert_eq!(begun.elapsed().as_secs() / 60, 3 + 1 + 3);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_value_costs_one_machine_and_setting_it_back_mends_it() {
    let world = World::of(LARGE).await;
    let wrong = world.spec(&with("[api_server]\nextra_args = { max-requests-inflight = \"-1\" }"));
    let cause =
        "kube-apiserver did not work with its new settings, and was rolled back: --max-requests-inflight cannot be negative";
    world.nodes.inner.fail_at(NodeTask::Configure, PLANES[0], "settings", cause);
    let since = world.nodes.inner.tasks().len();
    let ran = world.run(&["update", "-f", &wrong, "--yes"]).await.expect(7);
    let _ = ran.says(&[cause, "correct it", "kubewright edit"]);
    assert_eq!(told(&world, since), PLANES[..1]);
    // No machine may join or be replaced with what nobody has proven.
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(5).says(&["kubewright update"]);
    let since = world.nodes.inner.tasks().len();
    let right = world.spec(LARGE);
    let _ = world.run(&["update", "-f", &right]).await.expect(0).says(&["an earlier run did not finish it"]);
    let _ = world.run(&["update", "-f", &right, "--yes"]).await.expect(0);
    assert_eq!(told(&world, since), PLANES[..1], "nobody else had heard of it");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn machines_that_join_wait_until_the_cluster_has_the_new_settings() {
    let world = World::of(LARGE).await;
    let text = edit(
        &with("[kubelet]\nmaxPods = 60"),
        "count = 3\nmachine_type = \"t3.large\"",
        "count = 4\nmachine_type = \"t3.large\"",
    );
    let since = world.nodes.inner.tasks().len();
    let _ = world.run(&["update", "-f", &world.spec(&text), "--yes"]).await.expect(0);
    let tasks = world.nodes.inner.tasks().split_off(since);
    let place = |wanted: NodeTask| {
        tasks
            .iter()
            .rposition(|(task, slot)| *task == wanted && (wanted != NodeTask::Configure || slot.starts_with("control")))
            .unwrap()
    };
    assert!(place(NodeTask::Configure) < place(NodeTask::JoinWorker), "{tasks:?}");
    assert_eq!(told(&world, since).len(), 6, "the new one was told when it joined");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn clusters_of_released_versions_follow_their_specs_too() {
    for of in CLUSTERS {
        let world = released(of).await;
        let spec = world.run(&["get", "spec"]).await.expect(0).out;
        let since = world.nodes.inner.tasks().len();
        let text = format!("{spec}\n[controller_manager]\nextra_args = {{ v = \"3\" }}\n");
        let _ = world.run(&["update", "-f", &world.spec(&text), "--yes"]).await.expect(0);
        let planes = world.state().nodes.into_keys().filter(|slot| slot.contains("plane")).count();
        assert_eq!(told(&world, since).len(), planes, "{of}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn kubelets_of_a_released_cluster_get_signed_certificates_only_when_asked_and_in_order() {
    assert!(World::of(SMALL).await.state().model.components.signed_kubelets);
    let own = edit(SMALL, "name = \"nodes\"", "name = \"nodes\"\nkubelet_args = { cloud-provider = \"external\" }");
    assert!(!World::of(&own).await.state().model.components.signed_kubelets);

    let world = released(CLUSTERS[1]).await;
    let spec = world.run(&["get", "spec"]).await.expect(0).out;
    let _ = world.run(&["update", "-f", &world.spec(&spec), "--yes"]).await.expect(0).silent_about("configure");
    let asks = match spec.contains("[kubelet]") {
        true => edit(&spec, "[kubelet]", "[kubelet]\nserverTLSBootstrap = true"),
        false => format!("{spec}\n[kubelet]\nserverTLSBootstrap = true"),
    };
    let both = format!("{asks}\n[api_server]\nextra_args = {{ kubelet-certificate-authority = \"/etc/kubernetes/pki/ca.crt\" }}");
    let _ = world.run(&["update", "-f", &world.spec(&both), "--yes"]).await.expect(5).says(&["first apply serverTLSBootstrap"]);
    let _ = world.run(&["update", "-f", &world.spec(&asks), "--yes"]).await.expect(0).says(&["restarts the kubelet"]);
    let _ = world.run(&["update", "-f", &world.spec(&both), "--yes"]).await.expect(0).says(&["restarts kube-apiserver"]);
}

#[tokio::test(start_paused = true)]
async fn lost_nodes_is_spelt_out_for_three_components() {
    let world = World::of(LARGE).await;
    let spec = world.spec(&with("[lost_nodes]\nnoticed_after = \"20s\"\nevicted_after = \"1m\""));
    let _ = world.run(&["update", "-f", &spec]).await.expect(0).says(&[
        "node-monitor-grace-period: 20s",
        "node-monitor-period: 2s",
        "nodeLeaseDurationSeconds: 20",
        "nodeStatusUpdateFrequency: 5s",
        "default-unreachable-toleration-seconds: 60 (only for pods that are created afterwards)",
    ]);
    let wrong = world.spec(&with("[lost_nodes]\nnoticed_after = \"5s\"\n[kubelet]\nnodeStatusUpdateFrequency = \"1s\""));
    let _ =
        world.run(&["update", "-f", &wrong]).await.expect(3).says(&["not from 20 s to 30 min", "which the spec sets as well"]);
}

#[tokio::test(start_paused = true)]
async fn another_text_of_a_file_restarts_its_component_and_a_colleague_needs_no_copy() {
    let world = World::of(LARGE).await;
    let spec = world.spec(&with("[scheduler]\nfiles = { \"config.yaml\" = \"scheduler.yaml\" }"));
    let file = std::path::Path::new(&spec).with_file_name("scheduler.yaml");
    let _ = world.run(&["update", "-f", &spec]).await.expect(3).says(&["there is no such file"]);
    for (text, code, says) in [
        ("a: 1", 0, "+ scheduler.files.config.yaml"),
        ("a: 2", 0, "restarts kube-scheduler"),
        ("client-key-data: x", 3, "private key"),
    ] {
        write(&file, text.as_bytes());
        let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(code).says(&[says]);
    }
    std::fs::remove_file(file).unwrap();
    let _ = world.run(&["update", "-f", &spec, "--detailed-exitcode"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_changed_live_is_refused_at_its_line() {
    let world = World::of(LARGE).await;
    let text = with("[kubelet]\ncpuManagerPolicy = \"static\"");
    let line = text.lines().position(|line| line.starts_with("cpuManagerPolicy")).unwrap() + 1;
    let _ = world.run(&["update", "-f", &world.spec(&text)]).await.expect(5).says(&[&format!(".toml:{line})"), "rolling-update"]);
    world.lose(PLANES[1], Loss::Terminated);
    let spec = world.spec(&with("[kubelet]\nmaxPods = 60"));
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(5).says(&["has to be replaced"]);
}

#[tokio::test(start_paused = true)]
async fn settings_that_are_newer_than_a_snapshot_are_handed_in_again_after_its_restore() {
    let world = World::of(LARGE).await;
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    tokio::time::sleep(std::time::Duration::from_secs(60)).await;
    for (text, again) in [(LARGE.to_owned(), 0), (with("[kubelet]\nmaxPods = 60"), 1)] {
        let _ = world.run(&["update", "-f", &world.spec(&text), "--yes"]).await.expect(0);
        let since = world.nodes.inner.tasks().len();
        let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(0);
        assert_eq!(told(&world, since), PLANES[..again]);
    }
}
