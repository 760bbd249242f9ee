//! What could not be asked is called neither broken nor fine.

use kubewright::task::NodeTask;

use crate::support::racks::{apart, rack};
use crate::support::world::*;

const HARMFUL: [&str; 6] =
    ["reboot-instances", "etcd restore latest", "does not work", "has no quorum", "has not registered", "terminate"];

#[tokio::test(start_paused = true)]
async fn an_operator_whom_ssh_does_not_let_in_is_told_nothing_harmful() {
    for spec in [
        SMALL.to_owned(),
        LARGE.to_owned(),
        apart(3, "t3.medium"),
        rack("", &[], &[1, 2, 3], &[4]),
        rack("", &[5, 6, 7], &[1], &[]),
    ] {
        let world = World::of(&spec).await;
        world.state().nodes.values().for_each(|node| world.nodes.inner.silence(&node.instance));
        let way = if spec.contains("hosts = ") { "ssh root@10.1.0.1" } else { "ssh.access" };
        let _ = world.run(&["validate"]).await.expect(1).says(&["could not be checked", "unknown", way]);
        let _ = world.run(&["etcd", "status"]).await.expect(1).says(&["is not known"]);
        let _ = world.run(&["certs", "status"]).await.expect(1).says(&["are not known"]);
        for command in [
            "validate",
            "validate --network",
            "etcd status",
            "etcd snapshot",
            "status",
            "update",
            "rolling-update",
            "certs status",
            "certs renew",
        ] {
            let ran = world.run(&Vec::from_iter(command.split(' '))).await;
            assert_ne!(ran.code, 64, "{command}");
            let _ = HARMFUL.iter().fold(ran, |ran, text| ran.silent_about(text));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_reboot_is_advised_for_an_instance_that_fails_the_status_check() {
    let world = World::of(SMALL).await;
    let instance = world.lose("control-plane-us-east-1a-1", Loss::Unreachable);
    let _ =
        world.run(&["validate"]).await.expect(1).says(&["does not work", &format!("reboot-instances --instance-ids {instance}")]);
}

#[tokio::test(start_paused = true)]
async fn validate_checks_the_name_that_users_take() {
    let world = World::of(SMALL).await;
    let instance = world.instance("control-plane-us-east-1a-1");
    world.cloud.edit(|account| account.instances.get_mut(&instance).unwrap().seen.public_address = Some("198.51.100.99".into()));
    let _ = world.run(&["validate"]).await.expect(1).says(&[&format!("api.{NAME} resolves to"), "kubewright update"]);
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    let _ = world.run(&["validate"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_without_workers_is_warned_of_until_its_control_plane_runs_workloads() {
    let spec = rack("", &[], &[1], &[]);
    let world = World::of(&spec).await;
    let _ = world.settled().await.says(&["no node runs workloads", "run_workloads = true"]);
    let taints = serde_json::json!([{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]);
    let ready = serde_json::json!({"conditions": [{"type": "Ready", "status": "True"}]});
    let nodes = serde_json::json!({"items": [{"metadata": {"name": "h1"}, "spec": {"taints": taints}, "status": ready}]});
    crate::support::recorded::show_list(&world.nodes.inner, "nodes", &nodes.to_string());
    let _ = world.run(&["validate"]).await.says(&["your pods cannot be scheduled"]);
    let ran = world.update(&(spec.clone() + "run_workloads = true\n")).await;
    let _ = ran.says(&["- taint node-role.kubernetes.io/control-plane:NoSchedule"]).silent_about("no node runs workloads");
    assert_eq!(world.nodes.inner.tasks().last(), Some(&(NodeTask::Label, "planes.h1".into())));
    let _ = world.update(&spec).await.says(&["+ taint node-role.kubernetes.io/control-plane:NoSchedule"]);
}

#[tokio::test(start_paused = true)]
async fn validate_says_that_it_could_not_ask_etcd_and_dns() {
    let world = World::of(SMALL).await;
    let slot = "control-plane-us-east-1a-1";
    world.nodes.inner.answer(kubewright::inspect::Query::Vitals, slot, Err("the answer was cut"));
    let _ = world.run(&["validate"]).await.expect(0).says(&["etcd and DNS could not be checked", "the answer was cut"]);
}
