//! What releases have left half done, and the policies of their runners.

use kubewright::cloud::fake::Fault;

use super::exports::list_actions;
use super::fixtures::{files, folder, released};
use crate::support::world::{Loss, NAME, SMALL, World};

fn allow_only(world: &World, stack: &str) {
    let allowed = list_actions(stack);
    world.cloud.fail_with(move |call| (!allowed.contains(&call.action)).then(|| Fault::refused("UnauthorizedOperation", "no")));
}

#[tokio::test(start_paused = true)]
async fn a_repair_that_gave_up_and_a_recovery_are_finished_under_the_released_policies() {
    for (of, words) in
        [("0.2.0/given-up", "Replaced:"), ("0.2.0/recovering", "Restored from etcd's volume:"), ("0.3.0/blocked", "Replaced:")]
    {
        let (world, (version, _)) = (released(of).await, of.split_once('/').unwrap());
        allow_only(&world, &format!("{version}/stack-read-only.json"));
        for command in ["status", "update", "repair"] {
            let _ = world.enter(command).await.expect(0);
        }
        allow_only(&world, &format!("{version}/stack-repair.json"));
        let _ = world.enter("repair --yes").await.expect(0).says(&[words]);
        let _ = world.enter("validate").await.expect(0);
        assert!(world.state().repairs.given_up.is_empty() && world.state().etcd_recovery.is_none(), "{of}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_start_that_the_released_policy_denies_is_named() {
    let world = World::of(SMALL).await;
    let id = world.lose("control-plane-us-east-1a-1", Loss::Stopped);
    world.cloud.edit(|account| account.instances.get_mut(&id).unwrap().seen.reason = Some("Server.ScheduledStop".into()));
    allow_only(&world, "0.2.0/stack-repair.json");
    let _ = world.enter("repair --yes").await.expect(1).says(&["ec2:StartInstances"]);
}

#[tokio::test(start_paused = true)]
async fn a_patch_is_continued_or_aborted() {
    for flag in ["--patch", "--abort"] {
        let world = released("0.2.0/patching").await;
        assert!(world.state().is_patching());
        let _ = world.enter(&format!("rolling-update {flag} --yes")).await.expect(0);
        assert!(!world.state().nodes.values().any(|node| node.is_out_of_service()), "{flag}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_snapshot_of_a_deleted_cluster_stays_until_it_is_purged() {
    let (world, stored) = (World::new(), files(&folder("0.2.0/deleted/store")));
    world.restore(&stored).await;
    world.create(SMALL).await;
    let _ = world.enter("etcd list").await.expect(0).says(&["20270101T232433Z-a5d86555"]);
    let _ = world.enter(&format!("delete cluster {NAME} --purge --yes")).await.expect(0);
    assert!(world.dump().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_reconcile_that_failed_in_its_upgrade_is_explained_and_finished() {
    let of = "0.3.0/reconciling";
    let world = released(of).await;
    assert!(!world.state().replaced_by_upgrade.is_empty());
    let _ = world.enter("status").await.expect(0).says(&["VcpuLimitExceeded"]);
    let control_plane = world.instance("control-plane-us-east-1a-1");

    let spec = world.home.path().join("clusters/spec.toml");
    std::fs::copy(folder(of).join("spec.toml"), &spec).unwrap();
    let (reconcile, plan) = (["reconcile", "-f", spec.to_str().unwrap(), "--yes"], folder(of).join("plan.json"));
    let mut ran = world.run(&[&reconcile[..], &["--plan", plan.to_str().unwrap()]].concat()).await;
    if !of.starts_with(env!("CARGO_PKG_VERSION")) {
        let _ = ran.expect(5).says(&["another release of kubewright"]);
        ran = world.run(&reconcile).await;
    }
    let _ = ran.expect(0);

    let state = world.state();
    assert!(state.replaced_by_upgrade.is_empty() && !state.is_upgrading());
    assert_eq!(Vec::from_iter(state.nodes.keys()), ["control-plane-us-east-1a-1", "nodes-us-east-1a-2"]);
    assert_eq!(world.instance("control-plane-us-east-1a-1"), control_plane);
    let _ = world.settled().await;
}
