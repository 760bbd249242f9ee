//! `stop` and `start`.

use std::time::Duration;

use kubewright::cloud::fake::Fault;

use crate::scenario::released::{CLUSTERS, released};
use crate::support::beside::zoneless;
use crate::support::racks::rack;
use crate::support::world::{LARGE, NAME, PRIVATE, SMALL, World, changes};

const PLANE: &str = "control-plane-us-east-1a-1";

#[tokio::test(start_paused = true)]
async fn a_stopped_cluster_keeps_its_machines_and_works_after_start() {
    let mut worlds = vec![World::of(LARGE).await, World::of(PRIVATE).await, World::of(&zoneless(SMALL)).await];
    for of in &CLUSTERS[..3] {
        worlds.push(released(of).await);
    }
    for world in worlds {
        let machines = || Vec::from_iter(world.state().nodes.into_values().map(|node| node.instance));
        let (before, everything) = (machines(), world.everything().await);
        let _ = world.run(&["stop"]).await.expect(0).says(&["to stop", "still billed"]);
        assert_eq!(world.everything().await, everything);
        let _ = world.run(&["stop", "--yes"]).await.expect(0);
        assert_eq!(world.cloud.snapshot().matches(" stopped ").count(), before.len());
        tokio::time::sleep(Duration::from_secs(8 * 3600)).await;
        let account = world.cloud.snapshot();
        for command in [
            "update --yes",
            "rolling-update --all --yes",
            "upgrade --to 1.34.9",
            "upgrade --to 1.34.9 --yes",
            "validate",
            "etcd snapshot",
            "etcd restore latest --yes",
            "certs renew --yes",
            "certs rotate encryption-key --yes",
            "dump",
            &format!("delete instance {} --yes", before[before.len() - 1]),
        ] {
            let _ =
                world.run(&Vec::from_iter(command.split(' '))).await.expect(5).says(&["has been stopped", "kubewright start"]);
        }
        assert_eq!(world.cloud.snapshot(), account);
        let _ = world.run(&["get", "clusters"]).await.expect(0).says(&["stopped"]);
        let _ = world.run(&["status"]).await.expect(0).says(&["kubewright start"]);
        let _ = world.run(&["start", "--yes"]).await.expect(0).says(&["works"]);
        assert_eq!(machines(), before);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_stays_stopped_until_every_instance_has_started() {
    let world = World::of(LARGE).await;
    let refuse = |action| {
        world.cloud.fail_with(move |call| (call.action == action).then(|| Fault::refused("UnauthorizedOperation", "no")))
    };
    refuse("ec2:StopInstances");
    let _ = world.run(&["stop", "--yes"]).await.expect(1).says(&["ec2:StopInstances", "kubewright stop"]);
    refuse("ec2:StartInstances");
    let _ = world.run(&["stop", "--yes"]).await.expect(0);
    let _ = world.run(&["start", "--yes"]).await.expect(1).says(&["kubewright start"]);
    let _ = world.run(&["update", "--yes"]).await.expect(5);
    assert!(!changes(&world.cloud.log()).contains(&"ec2:TerminateInstances".into()));
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
}

#[tokio::test(start_paused = true)]
async fn start_replaces_an_instance_that_was_terminated_meanwhile() {
    for slot in ["nodes-us-east-1a-1", "control-plane-us-east-1a-1"] {
        let world = World::of(LARGE).await;
        let _ = world.run(&["stop", "--yes"]).await.expect(0);
        world.lose(slot, crate::support::world::Loss::Terminated);
        let _ = world.run(&["start", "--yes"]).await.expect(0).says(&["6 nodes Ready"]);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn hosts_are_not_switched() {
    let world = World::of(&rack("", &[], &[1], &[2])).await;
    for verb in ["stop", "start"] {
        let _ = world.run(&[verb, "--yes"]).await.expect(5).says(&["runs on hosts"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_without_capacity_starts_as_another_type_with_its_disk() {
    let world = World::of(SMALL).await;
    let plane = world.instance(PLANE);
    let _ = world.enter("stop --yes").await.expect(0);
    world
        .cloud
        .fail_with(|call| (call.action == "ec2:StartInstances").then(|| Fault::refused("InsufficientInstanceCapacity", "no")));
    let edit = "--set instance_group.control-plane.machine_type";
    let _ = world.enter("start --yes").await.expect(1).says(&["Do not terminate an instance of control-plane", edit]);
    world.cloud.clear_faults();
    let _ = world.enter(&format!("update {edit}=t4g.medium")).await.says(&["stays a t3.medium"]);
    let _ = world.enter(&format!("update {edit}=m5.large --yes")).await.expect(0).says(&["kubewright start"]);
    let _ = world.enter("start --yes").await.expect(0).says(&["instance-type: t3.medium -> m5.large"]);
    assert_eq!(world.instance(PLANE), plane);
    assert_eq!(world.cloud.edit(|account| account.instances[&plane].seen.machine_type.clone()), "m5.large");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn start_restores_an_etcd_that_was_lost_meanwhile() {
    let world = World::of(SMALL).await;
    let _ = world.enter("etcd snapshot").await.expect(0);
    let _ = world.enter("stop --yes").await.expect(0);
    tokio::time::sleep(Duration::from_secs(3600)).await;
    let _ = world.enter("start").await.expect(0).says(&["ssh.access allows 203.0.113.0/24"]).silent_about("etcd");
    world.lose(PLANE, crate::support::world::Loss::Terminated);
    let _ = world.enter("start").await.expect(0).says(&["etcd is restored from the snapshot"]);
    let _ = world.enter("start --yes").await.expect(0).silent_about("empty etcd");
    let _ = world.settled().await;
}
