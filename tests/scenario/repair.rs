//! `repair`, as a timer runs it.

use std::time::Duration;

use kubewright::cloud::fake::Fault;
use kubewright::task::NodeTask;
use serde_json::json;

use crate::support::sweep::{sample, thin};
use crate::support::world::*;

const REPAIR: &str = "repair --yes";
const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1b-1", "control-plane-us-east-1c-1"];
const WORKERS: [&str; 3] = ["nodes-us-east-1a-1", "nodes-us-east-1b-1", "nodes-us-east-1c-1"];
const ETCD: &str = "\n[[instance_group]]\nname = \"etcd\"\nrole = \"etcd\"\ncount = 3\nmachine_type = \"t3.medium\"\n";

async fn pass_minutes(minutes: u64) {
    tokio::time::sleep(Duration::from_secs(minutes * 60)).await;
}

fn is_live(world: &World, instance: &str) -> bool {
    world.cloud.edit(|account| account.instances.get(instance).is_some_and(|one| one.seen.is_live()))
}

fn find_slot(world: &World, group: &str) -> String {
    world.state().nodes.into_keys().find(|slot| slot.starts_with(group)).unwrap()
}

/// It exits with this code and says this, and neither it nor its dry run changes anything.
async fn assert_left(world: &World, code: u8, words: &str) {
    let before = (world.dump().await, changes(&world.cloud.log()), world.nodes.calls());
    for command in ["repair", REPAIR] {
        let _ = world.enter(command).await.expect(code).says(&[words]);
    }
    assert!((world.dump().await, changes(&world.cloud.log()), world.nodes.calls()) == before, "{words}");
}

#[tokio::test(start_paused = true)]
async fn with_nothing_to_do_it_writes_nothing_and_calls_no_more_than_status() {
    let world = World::of(LARGE).await;
    let (writes, mut calls) = (world.memory().writes(), vec![]);
    for command in [REPAIR, "status"] {
        let before = world.cloud.log().len();
        let _ = world.enter(command).await.expect(0);
        calls.push(world.cloud.log().len() - before);
    }
    assert!(calls[0] <= calls[1] && world.memory().writes() == writes, "{calls:?}");
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_machine_is_replaced_for_every_fault_within_the_runners_policy() {
    let kinds = [
        (LARGE.to_owned(), "control-plane"),
        (LARGE.into(), "nodes"),
        (format!("{SMALL}{ETCD}"), "etcd"),
        (PRIVATE.into(), "bastion"),
    ];
    for (spec, group) in thin(kinds) {
        for fault in
            ["terminated", "impaired", "silent", "retiring"].into_iter().filter(|fault| (*fault, group) != ("silent", "bastion"))
        {
            let world = World::of(&spec).await;
            pass_minutes(60).await;
            let slot = find_slot(&world, group);
            let (instance, calls) = (world.instance(&slot), world.cloud.log().len());
            match fault {
                "terminated" => drop(world.lose(&slot, Loss::Terminated)),
                "impaired" => drop(world.lose(&slot, Loss::Unreachable)),
                "silent" => world.nodes.inner.silence(&instance),
                _ => drop(world.cloud.edit(|account| account.retirements.insert(instance.clone(), "instance-stop".into()))),
            }
            let steps = ["Waiting:", "Rebooted:", "Replaced:"];
            for step in &steps[["silent", "impaired"].iter().position(|slow| *slow == fault).unwrap_or(2)..] {
                let _ = world.enter(REPAIR).await.expect(0).says(&[step, &instance]);
                pass_minutes(14).await;
                assert_left(&world, 0, if *step == "Replaced:" { "Nothing to repair" } else { "Waiting:" }).await;
                pass_minutes(1).await;
            }
            assert!(!is_live(&world, &instance), "{group} {fault}");
            let made = world.cloud.log().split_off(calls);
            let policy = world.enter("export iam-policy --repair").await.expect(0).out;
            assert!(!policy.contains("ec2:DeleteVpc") && !policy.contains("ec2:Authorize"));
            for call in made.iter().filter(|call| call.change.is_some()) {
                assert!(policy.contains(&format!("\"{}\"", call.action)), "{group} {fault}: {}", call.action);
            }
            let _ = world.settled().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_recovers_starts_over_and_a_denied_reboot_is_skipped() {
    let world = World::of(LARGE).await;
    let instance = world.instance(WORKERS[0]);
    world.nodes.inner.silence(&instance);
    let _ = world.enter("repair --after 0s --yes").await.expect(0).says(&["Rebooted:"]);
    world.nodes.inner.hear(&instance);
    let _ = world.enter(REPAIR).await.expect(0).says(&["Nothing to repair"]);
    assert_eq!(world.state().repairs, Default::default());

    world.lose(WORKERS[0], Loss::Unreachable);
    world.cloud.fail_with(|call| (call.action == "ec2:RebootInstances").then(|| Fault::refused("UnauthorizedOperation", "no")));
    let _ = world.enter(REPAIR).await.expect(0).says(&["the reboot is skipped", "Replaced:"]);
}

#[tokio::test(start_paused = true)]
async fn drift_and_machines_that_need_an_update_stay() {
    let world = World::of(LARGE).await;
    let _ = world.enter("update --set instance_group.nodes.machine_type=m5.large --yes").await.expect(0);
    let (outdated, stopped) = (world.instance(WORKERS[1]), world.lose(WORKERS[2], Loss::Stopped));
    world.cloud.edit(|account| account.instances.get_mut(&outdated).unwrap().seen.tags.insert("Name".into(), "by-hand".into()));
    world.lose(WORKERS[0], Loss::Terminated);
    world.lose(PLANES[1], Loss::Terminated);
    let ran = world.enter(REPAIR).await.expect(5).says(&["somebody may want it stopped"]);
    assert!(ran.out.matches("Replaced:").count() == 2 && is_live(&world, &outdated) && is_live(&world, &stopped), "{ran}");
    assert_eq!(world.cloud.edit(|account| account.instances[&outdated].seen.tags["Name"].clone()), "by-hand");
}

#[tokio::test(start_paused = true)]
async fn what_needs_a_person_is_left_with_a_command() {
    for (spec, slots, loss, words) in [
        (LARGE, &PLANES[..2], Loss::Terminated, "etcd restore"),
        (LARGE, &PLANES[..2], Loss::Unreachable, "etcd has no quorum"),
        (SMALL, &PLANES[..1], Loss::Terminated, "no etcd member is left"),
        (SMALL, &PLANES[..1], Loss::Unreachable, "etcd has no quorum"),
        (LARGE, &PLANES[..1], Loss::Stopped, "somebody may want it stopped"),
        (LARGE, &WORKERS, Loss::Unreachable, "most workers are unhealthy"),
    ] {
        let world = World::of(spec).await;
        let _ = world.enter("etcd snapshot").await.expect(0);
        slots.iter().for_each(|slot| drop(world.lose(slot, loss)));
        if words == "etcd has no quorum" {
            let _ = world.enter(REPAIR).await.expect(0).says(&["Rebooted:"]);
            pass_minutes(15).await;
        }
        assert_left(&world, 5, words).await;
    }
    for (is_cordoned, annotation, words) in
        [(true, "other", "is cordoned"), (false, "kubewright.io/skip-repair", "has the annotation")]
    {
        let world = World::of(SMALL).await;
        let metadata = json!({"name": world.lose(WORKERS[0], Loss::Unreachable), "annotations": {annotation: ""}});
        let plane = json!({"metadata": {"name": world.instance(PLANES[0])}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        world.nodes.inner.show("nodes", [plane.clone(), json!({"metadata": metadata, "spec": {"unschedulable": is_cordoned}})]);
        assert_left(&world, 5, words).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_only_the_runner_cannot_reach_is_unknown() {
    let world = World::of(LARGE).await;
    PLANES.iter().for_each(|slot| world.nodes.inner.silence(&world.instance(slot)));
    assert_left(&world, 1, "could not be checked").await;
}

#[tokio::test(start_paused = true)]
async fn successors_that_die_within_an_hour_are_given_up_after_two_attempts() {
    for (minutes, code) in [(30, 5), (70, 0)] {
        let world = World::of(SMALL).await;
        let mut instance = String::new();
        for code in [0, 0, code] {
            pass_minutes(minutes).await;
            instance = world.lose(&find_slot(&world, "nodes"), Loss::Terminated);
            let _ = world.enter(REPAIR).await.expect(code);
        }
        if code == 5 {
            pass_minutes(600).await;
            assert_left(&world, 5, "given up after two attempts").await;
            let _ = world.enter(&format!("delete instance {instance} --yes")).await.expect(0);
        }
        let _ = world.enter(REPAIR).await.expect(0).says(&["Nothing to repair"]);
        assert!(world.state().repairs.given_up.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_successor_that_never_joins_is_given_up_too() {
    let world = World::of(SMALL).await;
    world.lose(WORKERS[0], Loss::Terminated);
    for _ in 0..2 {
        for slot in [WORKERS[0], "nodes-us-east-1a-2"] {
            world.nodes.inner.fail_at(NodeTask::JoinWorker, slot, "join", "it broke");
        }
        let _ = world.enter(REPAIR).await.expect(7);
    }
    let _ = world.enter(REPAIR).await.expect(5).says(&["given up"]);
}

#[tokio::test(start_paused = true)]
async fn a_second_runner_waits_for_nothing_and_continues_a_killed_one() {
    let calm = World::of(LARGE).await;
    calm.lose(PLANES[0], Loss::Terminated);
    let retiring = calm.instance(WORKERS[0]);
    calm.cloud.edit(|account| account.retirements.insert(retiring.clone(), "instance-retirement".into()));
    let (base, stored, tasks) = (calm.fork(), calm.dump().await, calm.nodes.calls());
    let _ = calm.enter(REPAIR).await.expect(0);
    for point in sample((0..calm.nodes.calls() - tasks).flat_map(|task| [(task, false), (task, true)])) {
        let world = base.fork();
        world.restore(&stored).await;
        *world.nodes.hang.lock().unwrap() = Some(point);
        let second = async {
            world.nodes.hung.notified().await;
            world.enter(REPAIR).await
        };
        tokio::select! {
            ran = world.enter(REPAIR) => panic!("{point:?}: it was not killed\n{ran}"),
            ran = second => drop(ran.expect(0).says(&["holds the lock"])),
        }
        pass_minutes(10).await;
        let _ = world.enter(REPAIR).await.expect(0).says(&["Replaced:"]);
        assert!(!is_live(&world, &retiring), "{point:?}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_machine_without_its_node_is_reported() {
    let world = World::of(SMALL).await;
    let plane =
        json!({"metadata": {"name": world.instance(PLANES[0])}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    world.nodes.inner.show("nodes", [plane]);
    assert_left(&world, 5, "has no Node").await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_turns_not_ready_during_its_replacement_is_not_waited_for() {
    let mut world = World::of(SMALL).await;
    world.nodes.inner = world.nodes.inner.clone().with_clock(world.clock.clone());
    world.nodes.inner.take(NodeTask::JoinWorker, Duration::from_secs(120));
    let instance = world.lose(WORKERS[0], Loss::Unreachable);
    world.nodes.inner.hear(&instance);
    let _ = world.enter("repair --after 0s --yes").await.expect(0).says(&["Rebooted:"]);
    let notice = async {
        pass_minutes(1).await;
        world.nodes.inner.silence(&instance);
    };
    let (ran, ()) = tokio::join!(world.enter("repair --after 0s --yes"), notice);
    let _ = ran.expect(0).says(&["Replaced:"]).silent_about(&format!("{} to be Ready", WORKERS[0]));
}

#[tokio::test(start_paused = true)]
async fn a_refused_launch_backs_off_holds_up_no_other_machine_and_costs_no_member() {
    let world = World::of(LARGE).await;
    let plane = world.lose(PLANES[0], Loss::Unreachable);
    world
        .cloud
        .fail_with(|call| (call.action == "ec2:RunInstances").then(|| Fault::refused("InsufficientInstanceCapacity", "no")));
    for code in [0, 1, 1] {
        pass_minutes(40).await;
        let _ = world.enter(REPAIR).await.expect(code);
    }
    assert_left(&world, 5, "wait for the next attempt").await;
    world.lose(WORKERS[1], Loss::Unreachable);
    let _ = world.enter(REPAIR).await.expect(5).says(&["Rebooted: nodes", "InsufficientInstanceCapacity"]);
    assert!(is_live(&world, &plane) && world.nodes.inner.tasks().iter().all(|(task, _)| *task != NodeTask::RemoveMember));
    world.cloud.fail_with(|_| None);
    pass_minutes(30).await;
    let _ = world.enter(REPAIR).await.expect(0).says(&["Replaced: control-plane", "Replaced: nodes"]);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn the_only_control_plane_node_is_replaced_only_after_ec2_has_called_it_dead() {
    let world = World::of(&with_etcd_volume(SMALL)).await;
    world.nodes.inner.write_etcd(b"last");
    world.nodes.inner.silence(&world.instance(PLANES[0]));
    assert_left(&world, 1, "could not be checked").await;
    world.lose(PLANES[0], Loss::Unreachable);
    for step in ["Rebooted:", "Restored from etcd's volume:"] {
        let _ = world.enter(REPAIR).await.expect(0).says(&[step]);
        pass_minutes(15).await;
    }
    assert_eq!(world.nodes.inner.etcd_data(PLANES[0]), b"last");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_patch_holds_only_its_own_machine() {
    let world = World::of(LARGE).await;
    world.nodes.inner.fail_at(NodeTask::Patch, WORKERS[0], "patch", "openssl cannot be installed");
    let _ = world.enter("rolling-update --patch --instance-group nodes --yes").await.expect(7);
    for slot in [WORKERS[1], PLANES[1]] {
        world.lose(slot, Loss::Terminated);
        let _ = world.enter(REPAIR).await.expect(0).says(&["Replaced:"]);
        assert!(world.state().is_patching() && world.state().nodes[WORKERS[0]].cordoned);
    }
    world.lose(WORKERS[0], Loss::Unreachable);
    assert_left(&world, 5, "an unfinished operation works on it").await;
}

#[tokio::test(start_paused = true)]
async fn an_update_spares_an_annotated_machine_too() {
    for (slot, loss) in [(WORKERS[0], Loss::Stopped), (PLANES[1], Loss::Unreachable)] {
        let world = World::of(LARGE).await;
        let instance = world.lose(slot, loss);
        world.nodes.inner.annotate_nodes([instance.clone()], "kubewright.io/skip-repair");
        let _ = world.enter("update --yes").await.expect(0).says(&["it is not replaced while its Node has the annotation"]);
        assert!(is_live(&world, &instance));
        world.nodes.inner.annotate_nodes([], "");
        let _ = world.enter("update --yes").await.expect(0);
        assert!(!is_live(&world, &instance));
    }
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_returns_before_a_successor_can_be_launched_stays() {
    for slot in [PLANES[0], WORKERS[0]] {
        let world = World::of(&with_etcd_volume(SMALL)).await;
        let refusal = || Fault::refused("InsufficientInstanceCapacity", "There is no capacity.");
        // A dead worker is terminated while its successor is launched. It can return only if neither call went through.
        let refused: &[&str] =
            if slot == PLANES[0] { &["ec2:RunInstances"] } else { &["ec2:RunInstances", "ec2:TerminateInstances"] };
        world.cloud.fail_with(move |call| refused.iter().any(|action| call.action == *action).then(refusal));
        let instance = world.instance(slot);
        if slot == PLANES[0] {
            world.lose(slot, Loss::Unreachable);
        } else {
            world.nodes.inner.set_kubelet_faults([(instance.clone(), kubewright::bootstrap::KubeletFault::Dead)].into());
        }
        for step in [&instance, &instance, "InsufficientInstanceCapacity", "InsufficientInstanceCapacity"] {
            let _ = world.run_alone(&["repair", "--yes"]).await.says(&[step]);
            pass_minutes(15).await;
        }
        world.cloud.edit(|account| account.silent.clear());
        world.nodes.inner.hear(&instance);
        world.nodes.inner.set_kubelet_faults(Default::default());
        world.cloud.fail_with(|_| None);
        let ran = world.enter(REPAIR).await.expect(0);
        assert!(is_live(&world, &instance) && !world.state().nodes[slot].cordoned, "{ran}");
        let _ = world.enter(REPAIR).await.expect(0).says(&["Nothing to repair"]);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_lock_is_waited_for_if_that_is_asked() {
    use kubewright::cli::outside::Outside;
    let world = World::of(SMALL).await;
    world.lose("nodes-us-east-1a-1", Loss::Terminated);
    let env = world.env(&"file://state".parse().unwrap(), "update --yes").await.unwrap();
    let lock = env.store(NAME).unwrap().acquire(&env.owner()).await.unwrap();
    let _ = world.enter("repair --yes --lock-wait 30s").await.expect(0).says(&["holds the lock"]);
    let release = async {
        pass_minutes(2).await;
        lock.release().await.unwrap();
    };
    let _ = tokio::join!(world.enter("repair --yes --lock-wait 5m"), release)
        .0
        .expect(0)
        .says(&["waiting for the lock", "Replaced:"]);
}
