//! Newer releases around Kubernetes: told below a plan, and taken only where somebody asks.

use kubewright::inspect::Query;
use kubewright::task::NodeTask;
use serde_json::json;

use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";

fn show_agent(world: &World, name: &str, image: &str) {
    let spec = json!({"template": {"spec": {"containers": [{"image": image}]}}});
    world.nodes.inner.show("daemonsets", [json!({"metadata": {"name": name}, "spec": spec})]);
}

#[tokio::test(start_paused = true)]
async fn outdated_machines_are_told_and_replaced_on_request() {
    let world = World::of(LARGE).await;
    let [one, two, fine] = ["a", "b", "c"].map(|zone| world.instance(&format!("nodes-us-east-1{zone}-1")));
    let annotate = |key: &str, value: &str| json!({"metadata": {"annotations": {format!("kubewright.io/{key}"): value}}});
    world.nodes.inner.patch_node(&one, annotate("reboot-wanted", "true"));
    world.nodes.inner.patch_node(&two, annotate("newer-containerd", "1.7.9\u{1b}"));
    let ran = world.run(&["update", "--detailed-exitcode"]).await.expect(0).silent_about("\u{1b}");
    let _ = ran.says(&["For nodes-us-east-1a-1 a reboot is required", "For nodes-us-east-1b-1 containerd 1.7.9", "--outdated"]);
    let _ = world.run(&["rolling-update", "--detailed-exitcode"]).await.expect(0);
    let _ = world.run(&["rolling-update", "--outdated", "--yes"]).await.expect(0).says(&["2 created, 2 deleted"]);
    let left = [one, two, fine].map(|old| world.state().nodes.values().any(|node| node.instance == old));
    assert_eq!(left, [false, false, true]);
    let _ = world.settled().await.silent_about("reboot");
}

#[tokio::test(start_paused = true)]
async fn a_newer_pin_of_containerd_is_told_and_drains_no_machine_until_that_is_asked_for() {
    let pinned = kubewright::cluster::pins::CONTAINERD.newest().version;
    let hosts = crate::support::racks::rack("", &[], &[1], &[4]);
    for (spec, done) in [(SMALL, "1 created, 1 deleted"), (hosts.as_str(), "1 host refreshed")] {
        let world = World::of(&crate::scenario::runtimes::with(spec, "containerd-upstream")).await;
        let mut nodes = Vec::from_iter(world.state().nodes);
        nodes.sort_by_key(|(slot, _)| slot.starts_with("nodes"));
        let [(_, current), (worker, older)] = <[_; 2]>::try_from(nodes).unwrap();
        for (node, version) in [(current, pinned), (older, "2.3.0")] {
            let status = json!({"status": {"nodeInfo": {"containerRuntimeVersion": format!("containerd://{version}")}}});
            world.nodes.inner.patch_node(kubewright::desired::machines::node_name(&node.instance), status);
        }
        let _ = world.settled().await.says(&[&format!("For {worker} containerd {pinned} is available"), "--outdated"]);
        let _ = world.run(&["rolling-update", "--detailed-exitcode"]).await.expect(0);
        let _ = world.run(&["rolling-update", "--outdated", "--yes"]).await.expect(0).says(&[done]);
        assert_eq!(world.nodes.inner.tasks().contains(&(NodeTask::ChangeRuntime, worker)), spec != SMALL);
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_needs_no_answer_and_a_roll_of_outdated_machines_does() {
    let world = World::of(SMALL).await;
    world.nodes.inner.answer(Query::News, PLANE, Err("no route to host"));
    let _ = world.settled().await.says(&["No control-plane node reported"]);
    world.nodes.inner.forget_answers();
    world.nodes.inner.hide("nodes", "connection refused");
    let _ = world.run(&["rolling-update", "--outdated"]).await.expect(1).says(&["no control-plane node reports"]);
}

#[tokio::test(start_paused = true)]
async fn an_older_pod_network_is_told_with_its_way_and_calico_is_not_upgraded() {
    for (cni, agent, way, code) in [
        ("flannel", "kube-flannel-ds", "--new-network", 0),
        ("calico", "calico-node", "[releases]", 5),
        ("cilium", "cilium", "--new-network", 0),
    ] {
        let world = World::of(&edit(EXAMPLES[1].1, "cni = \"cilium\"", &format!("cni = \"{cni}\""))).await;
        let runs = |tag: &str| show_agent(&world, agent, &format!("r:5000/x:{tag}@sha256:0"));
        runs("v9.0.0");
        let _ = world.settled().await.silent_about("pod network");
        runs("v0.1.0");
        let _ = world.settled().await.says(&[&format!("{cni} v0.1.0"), way]);
        assert_eq!(flat(&world.settled().await.to_string()).contains("exits on Linux 7.2"), cni == "cilium");
        let _ = world.run(&["update", "--new-network", "--yes"]).await.expect(code);
        assert_eq!(world.nodes.inner.tasks().contains(&(NodeTask::Network, PLANE.into())), code == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_warns_when_it_leaves_the_range_of_the_pod_network_that_runs() {
    let world = World::of(SMALL).await;
    show_agent(&world, "calico-node", "quay.io/calico/node:v3.31.2");
    for (to, warns) in [("1.35.12", false), ("1.36.8", true)] {
        let ran = world.run(&["upgrade", "--to", to]).await.expect(0);
        assert_eq!(flat(&ran.out).contains("was tested only up to Kubernetes 1.35"), warns, "{ran}");
    }
}
