//! Clusters on EC2 without a hosted zone.

use std::collections::BTreeSet;

use kubewright::cluster::Role;
use kubewright::task::NodeTask;

use crate::support::beside::{balanced, zoneless};
use crate::support::sweep::thin;
use crate::support::world::{LARGE, LOSSES, PRIVATE, SMALL, World, edit};

/// Each worker was last given exactly the addresses of the control-plane nodes, and Route 53 was never called.
async fn assert_pointed(world: &World) {
    let state = world.state();
    let planes: BTreeSet<String> =
        state.served(&state.model, Role::ControlPlane).filter_map(|(.., record)| record.private_address.clone()).collect();
    let asked = world.nodes.inner.asked();
    for (slot, node, _) in state.served(&state.model, Role::Node) {
        let writes = [NodeTask::JoinWorker, NodeTask::Point, NodeTask::Divert];
        let last = asked.iter().rfind(|one| one.instance == node.instance && writes.contains(&one.task)).unwrap();
        assert_eq!(BTreeSet::from_iter(last.peers.planes.clone()), planes, "{slot}");
    }
    assert!(!world.cloud.log().iter().any(|call| call.action.starts_with("route53:")));
    let _ = world.settled().await;
    let _ = world.run(&["validate"]).await.expect(0);
}

fn server(world: &World) -> String {
    let text = std::fs::read_to_string(world.home.path().join(".kube/config")).unwrap();
    let config: serde_json::Value = serde_saphyr::from_str(&text).unwrap();
    assert_eq!(config["clusters"][0]["cluster"]["tls-server-name"], "api.demo.k8s.example.com");
    config["clusters"][0]["cluster"]["server"].as_str().unwrap().to_owned()
}

#[tokio::test(start_paused = true)]
async fn workers_follow_the_control_plane_through_rolls_upgrades_and_edits() {
    for spec in thin([SMALL.into(), LARGE.into(), PRIVATE.into(), balanced(SMALL), balanced(LARGE)].map(|spec| zoneless(&spec))) {
        let world = World::of(&spec).await;
        assert_pointed(&world).await;
        let newer = edit(&spec, "t3.medium", "t3.xlarge");
        let _ = world.run(&["update", "-f", &world.spec(&newer), "--yes"]).await.expect(0);
        let rolled = world.run(&["rolling-update", "--yes"]).await.expect(0);
        assert_eq!(rolled.err.contains("export kubeconfig"), !spec.contains("load_balancer"), "{rolled}");
        assert_pointed(&world).await;
        let renamed = edit(&newer, "name = \"control-plane\"", "name = \"masters\"");
        let _ = world.run(&["update", "-f", &world.spec(&renamed), "--yes"]).await.expect(0);
        assert_pointed(&world).await;
        let _ = world.run(&["upgrade", "--to", "1.34.3", "--yes"]).await.expect(0);
        assert_pointed(&world).await;
    }
}

#[tokio::test(start_paused = true)]
async fn workers_forget_a_control_plane_node_that_is_lost() {
    for (spec, loss) in [LARGE.into(), balanced(LARGE)].iter().flat_map(|spec| LOSSES.map(|loss| (zoneless(spec), loss))) {
        let world = World::of(&spec).await;
        world.lose("control-plane-us-east-1b-1", loss);
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        assert_pointed(&world).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_kubeconfig_names_the_load_balancer_or_a_control_plane_node_that_runs() {
    let world = World::of(&zoneless(&balanced(SMALL))).await;
    let _ = world.run(&["export", "kubeconfig"]).await.expect(0).says(&["which is the load balancer"]);
    assert!(server(&world).contains(".elb."), "{}", server(&world));
    let world = World::of(&zoneless(LARGE)).await;
    world.lose("control-plane-us-east-1a-1", LOSSES[1]);
    let _ = world.run(&["export", "kubeconfig"]).await.expect(0).says(&["which is control-plane-us-east-1b-1"]);
    assert!(server(&world).starts_with("https://"));
}

#[tokio::test(start_paused = true)]
async fn a_zone_is_added_before_workers_lose_their_addresses_and_is_not_removed_again() {
    let world = World::of(&zoneless(LARGE)).await;
    let _ = world.run(&["update", "-f", &world.spec(LARGE), "--yes"]).await.expect(0).says(&["api.internal.demo"]);
    let pointed: Vec<_> = world.nodes.inner.asked().into_iter().filter(|one| one.task == NodeTask::Point).collect();
    assert!(pointed.len() == 3 && pointed.iter().all(|one| one.peers.planes.is_empty()), "{pointed:?}");
    let _ = world.settled().await;
    let _ = world.run(&["validate"]).await.expect(0);
    let _ = world.run(&["update", "-f", &world.spec(&zoneless(LARGE))]).await.expect(5).says(&["k8s.example.com -> nothing"]);
}

#[tokio::test(start_paused = true)]
async fn a_zone_that_does_not_resolve_can_be_taken_back() {
    let world = World::of(&zoneless(SMALL)).await;
    let before = world.account();
    world.nodes.inner.fail_at(NodeTask::Point, "nodes-us-east-1a-1", "endpoint", "it does not resolve");
    let _ = world.run(&["update", "-f", &world.spec(SMALL), "--yes"]).await.expect(7);
    let _ = world.run(&["rolling-update"]).await.expect(5).says(&["not fully applied"]);
    let _ = world.run(&["update", "-f", &world.spec(&zoneless(SMALL)), "--yes"]).await.expect(0);
    let _ = world.settled().await;
    assert_eq!(world.account(), before);
}

#[tokio::test(start_paused = true)]
async fn names_need_no_domain() {
    for name in ["dev", "dev.k8s.local"] {
        let world = World::new();
        let empty = world.shape();
        world.create(&edit(&zoneless(SMALL), "demo.k8s.example.com", name)).await;
        let _ = world.run(&["update", name]).await.expect(0).says(&[&format!("kubewright validate {name}")]);
        let _ = world.run(&["delete", "cluster", name, "--yes"]).await.expect(0).says(&["0 remain"]);
        assert_eq!(world.shape().get("vpc"), empty.get("vpc"));
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_plan_names_a_hosted_zone_that_fits() {
    let desk = crate::scenario::desk::Desk::new();
    let plan = async |name: &str| desk.run(&format!("create cluster {name} --zones us-east-1a --dns none")).await.expect(0);
    let _ = plan("shop.k8s.example.com").await.says(&["dns_zone = \"k8s.example.com\""]);
    let _ = plan("shop.example.org").await.silent_about("a hosted zone fits");
}
