//! A plan names all that will happen, and covers nothing else.

use std::time::Duration;

use kubewright::cloud::fake::{Fault, When};
use kubewright::task::NodeTask;

use super::super::desk::Desk;
use super::{assert_reached, save};
use crate::support::beside::{SSM, scaled, with};
use crate::support::world::*;

fn at(version: &str) -> String {
    SMALL.replace("1.34.2", version)
}

async fn assert_refused(world: &World, line: &str, why: &str) {
    let before = (world.everything().await, world.nodes.calls());
    let _ = world.enter(line).await.expect(5).says(&[why]);
    assert!(before == (world.everything().await, world.nodes.calls()));
}

#[tokio::test(start_paused = true)]
async fn a_used_plan_is_refused_wherever_the_version_has_gone_since() {
    for later in [&["1.34.12"][..], &["1.34.5"], &["1.34.2"], &["1.34.12", "1.34.2"], &["1.34.12", "1.34.9"]] {
        let world = World::of(SMALL).await;
        let line = save(&world, &at("1.34.9")).await;
        let _ = world.enter(&line).await.expect(0);
        for version in later {
            let _ = world.enter(&format!("upgrade --to {version} --yes")).await.expect(0);
        }
        assert_refused(&world, &line, "another spec was applied meanwhile, last in revision").await;
    }
    let world = World::of(SMALL).await;
    let line = save(&world, &at("1.34.9")).await;
    let _ = world.enter("upgrade --to 1.34.12 --yes").await.expect(0);
    assert_refused(&world, &line, "Kubernetes would go from 1.34.12 to 1.34.9").await;
}

#[tokio::test(start_paused = true)]
async fn a_finished_plan_repeats_neither_its_roll_nor_its_update_nor_its_creation() {
    let world = World::new();
    let line = save(&world, SMALL).await;
    let _ = world.enter(&line).await.expect(0);
    let deleted = world.duplicate().await;
    let _ = deleted.enter("etcd snapshot").await.expect(0);
    let _ = deleted.enter(&format!("delete cluster {NAME} --yes")).await.expect(0);
    assert_refused(&deleted, &line, "created and deleted meanwhile").await;
    let _ = deleted.enter(&format!("reconcile -f {}", world.spec(SMALL))).await.says(&["has left snapshots", "an empty cluster"]);

    let larger = SMALL.replace("t3.large", "t3.xlarge");
    let line = save(&world, &larger).await;
    let _ = world.enter(&line).await.expect(0);
    let worker = world.instance("nodes-us-east-1a-2");
    let set_type =
        |to: &str| world.cloud.edit(|account| account.instances.get_mut(&worker).unwrap().seen.machine_type = to.into());
    set_type("t3.large");
    assert_refused(&world, &line, "the machines of nodes would be replaced").await;
    set_type("t3.xlarge");

    let untag = || world.cloud.edit(|account| account.instances.get_mut(&worker).unwrap().seen.tags.remove("Name"));
    untag();
    let line = save(&world, &larger).await;
    let _ = world.enter(&line).await.expect(0).says(&["stage: update"]);
    untag();
    let _ = world.enter(&line).await.says(&["left for a new plan"]).silent_about("stage:");
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_does_not_finish_the_roll_of_somebody_else() {
    let world = World::of(&SMALL.replace("count = 1", "count = 3")).await;
    let line = save(&world, &SMALL.replace("count = 1", "count = 3").replacen("203.0.113.0/24", "10.0.0.0/8", 1)).await;
    world.nodes.inner.fail_at(NodeTask::Evict, "nodes-us-east-1a-1", "step", "it fails");
    assert_ne!(world.enter("rolling-update --all --instance-group nodes --yes").await.code, 0);
    assert_refused(&world, &line, "the machines of nodes would be replaced").await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_that_has_waited_for_the_lock_does_not_undo_what_its_holder_did() {
    let mut world = World::of(SMALL).await;
    world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::Snapshot, Duration::from_secs(100));
    let line = save(&world, &at("1.34.9")).await + " --lock-wait 1h";
    // Its first read of the account is slow, so the other run takes the lock after this one has read the state.
    world.cloud.set_options(|options| options.latency = Duration::from_secs(5));
    let (waiting, holder) = (Vec::from_iter(line.split(' ')), ["upgrade", "--to", "1.34.12", "--yes"]);
    let (waiting, holder) = tokio::join!(world.run_alone(&waiting), world.run_alone(&holder));
    let _ = (holder.expect(0), waiting.expect(5).says(&["stage: upgrade", "from 1.34.12 to 1.34.9"]));
    assert_eq!(world.state().model.kubernetes.to_string(), "1.34.12");
}

#[tokio::test(start_paused = true)]
async fn a_downgrade_says_how_the_file_fell_behind() {
    let world = World::of(SMALL).await;
    let _ = world.enter("upgrade --to 1.34.9 --yes").await.expect(0);
    let _ = world.enter("update --set tags.team=red --yes").await.expect(0);
    let words = ["goes back from 1.34.9 to 1.34.2", "revision 2 (ops@build-7", "upgrade --to 1.34.9 --yes)", "To keep 1.34.9"];
    for flags in ["", " -o json", " --yes"] {
        let ran = world.enter(&format!("reconcile -f {}{flags}", world.spec(SMALL))).await.expect(0);
        assert!(words.iter().all(|word| flat(&ran.err).contains(word)), "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_version_of_the_file_is_the_one_that_is_checked() {
    let index = "Package: kubeadm\nVersion: 1.34.9-1.1\n".to_owned();
    let published = [("https://pkgs.k8s.io/core:/stable:/v1.34/deb/Packages".to_owned(), index)].into();
    let desk = Desk { published, world: World::of(SMALL).await, ..Desk::new() };
    for line in [format!("reconcile -f {}", desk.world.spec(&at("1.34.19"))), "upgrade --to 1.34.19".into()] {
        let _ = desk.run(&line).await.expect(0).says(&["warning: ", "has no kubeadm 1.34.19", "its newest is 1.34.9"]);
    }
    let _ = desk.run(&format!("reconcile -f {}", desk.world.spec(&at("1.34.9")))).await.silent_about("warning");

    let old = World::of(&at("1.31.4")).await;
    let _ = old.enter(&format!("reconcile -f {}", old.spec(&at("1.31.4")))).await.says(&["end of life"]);
    let _ = old.enter(&format!("reconcile -f {}", old.spec(SMALL))).await.expect(0).silent_about("end of life");
}

#[tokio::test(start_paused = true)]
async fn every_plan_that_changes_the_class_of_karpenter_says_so() {
    let (spec, words) = (scaled(1, 2), "if Karpenter uses the EC2NodeClass of nodes");
    let world = World::of(&spec).await;
    let rekeyed = spec.replace("[ssh]", &format!("[ssh]\nauthorized_keys = ['{OTHER_KEY}']"));
    for (verb, spec) in [("update", &rekeyed), ("reconcile", &rekeyed), ("reconcile", &spec.replace("1.34.2", "1.34.9"))] {
        let _ = world.enter(&format!("{verb} -f {}", world.spec(spec))).await.expect(0).says(&[words]);
    }
    let _ = world.enter("upgrade --to 1.34.9").await.says(&[words]);
    let unrelated = world.spec(&spec.replacen("203.0.113.0/24", "10.0.0.0/8", 1));
    let _ = world.enter(&format!("reconcile -f {unrelated}")).await.silent_about("Karpenter");
}

#[tokio::test(start_paused = true)]
async fn a_grown_volume_replaces_no_machine_whether_it_is_listed_late_or_refused() {
    let spec = with_etcd_volume(SMALL);
    let (start, larger) = (World::of(&spec).await, spec.replace("size_gib = 20", "size_gib = 40"));
    for is_refused in [false, true] {
        let world = start.duplicate().await;
        if is_refused {
            world.cloud.fail(When::Every("ModifyVolume".into()), Fault::refused("UnauthorizedOperation", "no"));
        }
        let ran = world.enter(&format!("reconcile -f {} --yes", world.spec(&larger))).await.silent_about("stage: rolling-update");
        let _ = if is_refused { ran.expect(5).says(&["the machines of control-plane would be replaced"]) } else { ran.expect(0) };
        assert_eq!(world.instance("control-plane-us-east-1a-1"), start.instance("control-plane-us-east-1a-1"));
    }
    let _ = start.update(&larger).await;
    assert_reached(&start, &larger).await;
}

#[tokio::test(start_paused = true)]
async fn a_role_that_outlives_the_update_is_named_and_deleted_after_the_roll() {
    let world = World::of(&with(&format!("iam.node_policies = ['{SSM}']"))).await;
    let spec = SMALL.replace("t3.large", "t3.xlarge");
    let ran = world.enter(&save(&world, &spec).await).await.expect(0);
    let _ = ran.says(&["Deleted once the old machines are gone", "Stages: update, rolling-update, update."]);
    assert!(world.cloud.edit(|account| account.roles.is_empty()));
}

#[tokio::test(start_paused = true)]
async fn a_revert_in_the_middle_of_an_upgrade_spares_the_untouched_workers() {
    let old = edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 3\nmachine_type = \"t3.large\"");
    let world = World::of(&old).await;
    world.nodes.inner.fail_at(NodeTask::Cordon, "nodes-us-east-1a-2", "step", "it fails");
    let line = format!("reconcile -f {}", world.spec(&old.replace("1.34.2", "1.34.9")));
    assert_ne!(world.enter(&format!("{line} --yes")).await.code, 0);
    let ran = world.enter(&line).await.says(&["continues the unfinished upgrade", "nodes: 2 machines changed in place"]);
    let _ = ran.silent_about("control-plane:");

    let (line, begun) = (save(&world, &old).await, world.nodes.inner.asked().len());
    let ran = world.enter(&line).await.expect(0).says(&["DOWNGRADE", "is given up", "nodes: 1 machine changed in place"]);
    let _ = ran.silent_about("must be finished first");
    let drains = world.nodes.inner.asked().split_off(begun).into_iter().filter(|asked| asked.task == NodeTask::Evict);
    assert_eq!(Vec::from_iter(drains.map(|asked| asked.slot)), ["control-plane-us-east-1a-1", "nodes-us-east-1a-1"]);
    assert_reached(&world, &old).await;
}
