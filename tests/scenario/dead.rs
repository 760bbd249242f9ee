//! Machines that are lost while nobody works on them: `update` shows what becomes of them, and does it.

use kubewright::cloud::fake::Fault;
use kubewright::observed::InstanceState;
use kubewright::observed::Unreachable;
use kubewright::recorded::NodePhase;
use kubewright::task::NodeTask;

use crate::scenario::rolling::{HA, machines};
use crate::support::sweep::sample;
use crate::support::world::*;

const WORKER: &str = "nodes-us-east-1b-1";
const PLANE: &str = "control-plane-us-east-1b-1";

/// Each kind of machine, lost in each way.
fn cases() -> impl Iterator<Item = (&'static str, Loss)> {
    [WORKER, PLANE].into_iter().flat_map(|slot| LOSSES.map(|how| (slot, how)))
}

/// Another machine is there for the lost one, and all others are those of before.
async fn assert_replaced(world: &World, before: &std::collections::BTreeMap<String, String>, lost: &str, what: &str) {
    let after = machines(world);
    let stayed = before.values().filter(|instance| after.values().any(|other| other == *instance)).count();
    assert_eq!((after.len(), stayed), (before.len(), before.len() - 1), "{what}: {before:?} {after:?}");
    assert!(!after.values().any(|instance| instance == lost), "{what}: {after:?}");
    assert!(world.state().nodes.values().all(|node| node.phase == NodePhase::Joined && !node.cordoned), "{what}");
    let nodes = world.nodes.marks.lock().unwrap().keys().cloned().collect::<std::collections::BTreeSet<_>>();
    assert_eq!(nodes, after.into_values().collect(), "{what}: Nodes without a machine, or machines without one");
    let state = world.state();
    assert_eq!((state.applied, state.intents.len()), (state.revision, 0), "{what}");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_is_lost_in_any_way_is_shown_and_replaced() {
    for (slot, how) in cases() {
        let what = format!("{slot} {how:?}");
        let world = World::of(&HA).await;
        let before = machines(&world);
        let lost = world.lose(slot, how);
        // Slow things end while they are looked at.
        let _ = world.run(&["update"]).await;
        let all = world.everything().await;
        let why = match how {
            Loss::Terminated => "is gone",
            Loss::Stopped => "is stopped",
            Loss::Unreachable => "has been unreachable since 2025-12-31T23:00:00Z",
        };
        let shown = world.run(&["update", "--detailed-exitcode"]).await.expect(2).says(&[slot, &lost, why, "update"]);
        let of_etcd = "its etcd member is removed, if the others keep the quorum, then a new node is launched";
        let _ = if slot == PLANE { shown.says(&[of_etcd, "1 to replace"]) } else { shown.says(&["1 to create"]) };
        assert_eq!(world.everything().await, all, "{what}: a dry run wrote");

        world.cloud.reset_log();
        let asked = world.nodes.inner.asked().len();
        let ran = world.run(&["update", "--yes"]).await;
        assert_eq!(ran.code, 0, "{what}\n{ran}");
        let _ = ran.says(&["Applied", "6 of 6 nodes joined"]);
        assert_replaced(&world, &before, &lost, &what).await;
        let tasks = world.nodes.inner.asked().split_off(asked);
        let removed = tasks.iter().position(|asked| asked.task == NodeTask::RemoveMember);
        let joined = tasks.iter().position(|asked| asked.task == NodeTask::JoinControlPlane);
        assert_eq!(removed.is_some(), slot == PLANE, "{what}");
        assert!(removed <= joined, "{what}: another member before the dead one was removed");
    }
}

/// Whoever cannot be reached may still run pods; with the end of its Node others take their places.
#[tokio::test(start_paused = true)]
async fn the_node_of_a_machine_is_deleted_only_after_the_machine_has_ended() {
    for (slot, how) in cases() {
        let world = World::of(&HA).await;
        let lost = world.lose(slot, how);
        world.nodes.inner.fail_at(NodeTask::Forget, slot, "forget", "no API server answers");
        let ran = world.run(&["update", "--yes"]).await;
        assert_eq!(ran.code, 7, "{slot} {how:?}\n{ran}");
        let state = world.cloud.edit(|account| account.instances[&lost].seen.state);
        assert_eq!(state, InstanceState::Terminated, "{slot} {how:?}");
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        assert!(!world.nodes.marks.lock().unwrap().contains_key(&lost), "{slot} {how:?}: its Node is left");
    }
}

#[tokio::test(start_paused = true)]
async fn an_update_that_is_killed_while_it_replaces_a_lost_machine_is_finished_by_the_next() {
    for (slot, how) in cases() {
        let calm = World::of(&HA).await;
        let before = machines(&calm);
        let lost = calm.lose(slot, how);
        let (stored, cloud, nodes) = (calm.dump().await, calm.cloud.fork(), calm.nodes.fork());
        let asked = calm.nodes.calls();
        calm.cloud.reset_log();
        let _ = calm.run(&["update", "--yes"]).await.expect(0);
        let (changed, tasks) = (changes(&calm.cloud.log()).len(), calm.nodes.calls() - asked);
        assert!(changed > 0 && tasks > 2, "{slot} {how:?}: {changed} {tasks}");
        let places = (0..changed).map(|n| (n, true)).chain((0..tasks).map(|n| (n, false)));
        for (n, of_account) in sample(places) {
            for done in [false, true] {
                let kind = if of_account { "change" } else { "task" };
                let what = format!("{slot} {how:?}, killed at {kind} {n}, done: {done}");
                let world = World { cloud: cloud.fork(), ids: calm.ids.clone(), nodes: nodes.fork(), ..World::new() };
                world.restore(&stored).await;
                if of_account {
                    let fault = if done { Fault::HangAfter } else { Fault::HangBefore };
                    let mut seen = 0;
                    world.cloud.fail_with(move |call| {
                        seen += usize::from(!call.is_read());
                        (!call.is_read() && seen == n + 1).then(|| fault.clone())
                    });
                } else {
                    *world.nodes.hang.lock().unwrap() = Some((n, done));
                }
                tokio::select! {
                    ran = world.run(&["update", "--yes"]) => panic!("{what}: it ended by itself\n{ran}"),
                    () = world.cloud.hung() => {}
                    () = world.nodes.hung.notified() => {}
                }
                world.cloud.clear_faults();
                let _ = world.run(&["lock", "break", NAME, "--yes"]).await.expect(0);
                let ran = world.run(&["update", "--yes"]).await;
                assert_eq!(ran.code, 0, "{what}\n{ran}");
                assert_replaced(&world, &before, &lost, &what).await;
            }
        }
    }
}

/// What is merely behind is no business of `update`, also where it replaces a dead machine beside it.
#[tokio::test(start_paused = true)]
async fn nothing_but_the_dead_is_replaced() {
    let world = crate::scenario::rolling::behind(&HA).await;
    let before = machines(&world);
    let lost = world.lose(PLANE, Loss::Stopped);
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    let after = machines(&world);
    assert_eq!(before.values().filter(|instance| !after.values().any(|other| other == *instance)).collect::<Vec<_>>(), [&lost]);
    let _ = world.run(&["update"]).await.expect(0).says(&["5 machines need an update"]);
}

/// Two of five: the quorum is there throughout, and neither is waited for because of the other.
#[tokio::test(start_paused = true)]
async fn several_dead_control_planes_are_replaced_one_after_the_other() {
    let five = edit(&HA, "count = 3\nmachine_type = \"t3.medium\"", "count = 5\nmachine_type = \"t3.medium\"");
    for how in LOSSES {
        let world = World::of(&five).await;
        let before = machines(&world);
        let lost = [world.lose(PLANE, how), world.lose("control-plane-us-east-1c-1", Loss::Unreachable)];
        let begun = tokio::time::Instant::now();
        let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["8 of 8 nodes joined"]);
        assert!(begun.elapsed().as_secs() < 300, "{how:?}: {:?}", begun.elapsed());
        let after = machines(&world);
        assert_eq!(after.len(), before.len(), "{how:?}: {after:?}");
        assert!(!after.values().any(|instance| lost.contains(instance)), "{how:?}: {after:?}");
        let _ = world.settled().await;
    }
}

/// Of three members one is left: nothing is taken away, everything else of the spec is done, and the reason is said.
#[tokio::test(start_paused = true)]
async fn without_a_quorum_no_control_plane_is_touched_and_the_rest_is_done() {
    for how in [Loss::Stopped, Loss::Unreachable] {
        let world = World::of(&HA).await;
        let before = machines(&world);
        for slot in [PLANE, "control-plane-us-east-1c-1"] {
            world.lose(slot, how);
        }
        let file = world.spec(&edit(
            &HA,
            "api = { dns_zone = \"k8s.example.com\", access = [\"203.0.113.0/24\"] }",
            "api = { dns_zone = \"k8s.example.com\", access = [\"198.51.100.0/24\"] }",
        ));
        let ran = world.run(&["update", "-f", &file, "--yes"]).await;
        assert_eq!(ran.code, 1, "{how:?}\n{ran}");
        let _ = ran.says(&[
            "Blocked",
            "etcd would lose its quorum if",
            "1 of 2 etcd members healthy, 2 needed",
            "To fix it:",
            "kubewright update demo.k8s.example.com --yes",
        ]);
        assert_eq!(machines(&world), before, "{how:?}");
        let state = world.state();
        assert!(state.applied < state.revision && !state.last_run.unwrap().finished, "{how:?}: it counts as applied");
        assert!(world.cloud.snapshot().contains("198.51.100.0/24"), "{how:?}: the new rule waits for a control-plane node");
        // Whoever starts one again has a quorum.
        let back = world.instance(PLANE);
        world.nodes.inner.hear(&back);
        world.cloud.edit(|account| {
            account.silent.remove(&back);
            account.instances.get_mut(&back).unwrap().seen.state = InstanceState::Running;
        });
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        assert_eq!(world.instance(PLANE), back);
        let _ = world.settled().await;
    }
}

/// A network that is cut in two makes many machines look dead: from 55 % of a zone's workers on, and from three, none is replaced.
#[tokio::test(start_paused = true)]
async fn workers_of_a_zone_that_is_cut_off_are_left_alone() {
    for (silent, all, replaced) in [(1, 1, true), (2, 2, true), (3, 3, false), (3, 5, false), (3, 6, true), (4, 7, false)] {
        let spec = edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", &format!("count = {all}\nmachine_type = \"t3.large\""));
        let world = World::of(&spec).await;
        let before = machines(&world);
        for n in 1..=silent {
            world.lose(&format!("nodes-us-east-1a-{n}"), Loss::Unreachable);
        }
        let ran = world.run(&["update", "--yes"]).await.expect(0);
        let ran = if replaced {
            ran.silent_about("more likely a network fault")
        } else {
            ran.says(&[&format!("{silent} of {all} workers in us-east-1a answer nothing"), "more likely a network fault"])
        };
        let after = machines(&world);
        let gone = before.values().filter(|instance| !after.values().any(|other| other == *instance)).count();
        assert_eq!(gone, if replaced { silent } else { 0 }, "{silent} of {all}\n{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_is_silent_for_a_moment_is_waited_for() {
    for slot in [WORKER, PLANE] {
        let world = World::of(&HA).await;
        let instance = world.instance(slot);
        let now = kubewright::clock::Clock::now(world.clock.as_ref()).to_string();
        world.cloud.edit(|account| drop(account.silent.insert(instance.clone(), now.clone())));
        let _ = world.settled().await.says(&[slot, &instance, &format!("has been unreachable since {now}"), "if that lasts"]);
        tokio::time::sleep(std::time::Duration::from_secs(300)).await;
        let _ = world.run(&["update", "--detailed-exitcode"]).await.expect(2);
    }
}

/// Somebody changes a machine's type, or AWS moves it to other hardware: it is started again in a minute.
#[tokio::test(start_paused = true)]
async fn a_machine_that_was_stopped_just_now_is_waited_for() {
    for (slot, state) in
        [WORKER, PLANE].into_iter().flat_map(|slot| [InstanceState::Stopping, InstanceState::Stopped].map(|state| (slot, state)))
    {
        let world = World::of(&HA).await;
        let instance = world.lose(slot, Loss::Stopped);
        let since = kubewright::clock::Clock::now(world.clock.as_ref()).to_string();
        world.cloud.edit(|account| {
            let seen = &mut account.instances.get_mut(&instance).unwrap().seen;
            seen.state = state;
            seen.unreachable = Some(Unreachable { since: since.clone(), lost: false });
        });
        let told = format!("is {state} since {since}; start it; it is replaced if that lasts");
        let _ = world.settled().await.says(&[slot, &instance, &told]);
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        assert_eq!(world.instance(slot), instance, "{state}");
        tokio::time::sleep(std::time::Duration::from_secs(300)).await;
        let _ = world.run(&["update", "--detailed-exitcode"]).await.expect(2).says(&[&format!("is {state}")]);
    }
}

/// With one worker in each zone no zone has enough of them to be suspected.
#[tokio::test(start_paused = true)]
async fn workers_that_are_away_in_all_zones_together_are_left_alone() {
    for (how, why) in [(Loss::Unreachable, "more likely a network fault"), (Loss::Stopped, "a deliberate stop")] {
        let world = World::of(&HA).await;
        let before = machines(&world);
        for slot in before.keys().filter(|slot| slot.starts_with("nodes-")) {
            world.lose(slot, how);
        }
        let _ =
            world.run(&["update", "--yes"]).await.expect(0).says(&["3 of 3 workers in us-east-1a, us-east-1b, us-east-1c", why]);
        assert_eq!(machines(&world), before, "{how:?}");
    }
}

/// Its disk may be all that there is of etcd, or of its quorum.
#[tokio::test(start_paused = true)]
async fn nobody_is_told_to_terminate_a_control_plane() {
    for (spec, silent) in [(SMALL, 1), (&*HA, 1), (&*HA, 2), (&*HA, 3)] {
        let world = World::of(spec).await;
        let slots: Vec<String> =
            machines(&world).into_keys().filter(|slot| slot.starts_with("control-plane")).take(silent).collect();
        let now = kubewright::clock::Clock::now(world.clock.as_ref()).to_string();
        for slot in &slots {
            let instance = world.instance(slot);
            world.cloud.edit(|account| drop(account.silent.insert(instance, now.clone())));
        }
        let all = slots.len() == if spec == SMALL { 1 } else { 3 };
        let ran = world.settled().await.silent_about("terminate");
        let _ = if all {
            ran.silent_about("it is replaced").says(&["no machine is replaced"])
        } else {
            ran.says(&["it is replaced if"])
        };
    }
}

/// Two of five are stopped; while the first is replaced somebody starts the second.
#[tokio::test(start_paused = true)]
async fn a_control_plane_that_comes_back_in_the_middle_stays() {
    let five = edit(&HA, "count = 3\nmachine_type = \"t3.medium\"", "count = 5\nmachine_type = \"t3.medium\"");
    // It answers at once, or boots while its turn comes.
    for answers in [true, false] {
        let world = World::of(&five).await;
        let slots = [PLANE, "control-plane-us-east-1c-1"];
        let lost = slots.map(|slot| world.lose(slot, Loss::Stopped));
        world.cloud.edit(|account| account.options.reads_until_running = 5);
        let starts = async {
            let stopped = |id: &&String| world.cloud.edit(|account| account.instances[*id].seen.state == InstanceState::Stopped);
            while lost.iter().filter(stopped).count() == 2 {
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            }
            let back = lost.iter().find(stopped).expect("both are gone already").clone();
            world.cloud.edit(|account| account.instances.get_mut(&back).unwrap().seen.state = InstanceState::Running);
            if answers {
                world.nodes.inner.hear(&back);
            }
            back
        };
        let (ran, back) = tokio::join!(world.run(&["update", "--yes"]), starts);
        let _ = ran.expect(0);
        assert!(machines(&world).values().any(|instance| *instance == back), "{answers}: {:?}", machines(&world));
        world.nodes.inner.hear(&back);
        // Of one that boots the address comes back with the next run.
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        let _ = world.settled().await;
    }
}

/// Somebody stops a whole cluster for the night: its disks are all that there is of it.
#[tokio::test(start_paused = true)]
async fn a_cluster_that_is_stopped_as_a_whole_is_to_be_started_and_not_replaced() {
    for how in [Loss::Stopped, Loss::Unreachable] {
        let world = World::of(&HA).await;
        let before = machines(&world);
        for slot in before.keys() {
            world.lose(slot, how);
        }
        let ran = world.settled().await;
        let _ = ran.says(&[if how == Loss::Stopped { "start it" } else { "reboot it" }]).silent_about("terminate it");
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        assert_eq!(machines(&world), before);
        // One that was ended besides cannot be made before another one runs.
        world.lose(PLANE, Loss::Terminated);
        let _ = world.run(&["update", "--yes"]).await.expect(5).says(&[
            PLANE,
            "is gone, and none of the others runs",
            "start or reboot",
        ]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_replaces_what_it_shows_or_is_refused() {
    let world = World::of(&HA).await;
    let before = machines(&world);
    let file = world.home.path().join("plan.json");
    let file = file.to_str().unwrap();
    let lost = world.lose(PLANE, Loss::Stopped);
    let _ = world.run(&["update", "--plan-out", file, "--detailed-exitcode"]).await.expect(2);
    let shown = world.run(&["update", "-o", "json"]).await.expect(0).out;
    let shown: serde_json::Value = serde_json::from_str(&shown).unwrap();
    assert_eq!(shown["plan"]["dead"][0]["instance"], lost.as_str());
    assert_eq!(shown["totals"]["replace"], 1);
    let other = world.lose(WORKER, Loss::Stopped);
    let _ = world.run(&["update", "--plan", file, "--yes"]).await.expect(5).says(&[&format!("instance {other} was changed")]);
    world.cloud.edit(|account| account.instances.get_mut(&other).unwrap().seen.state = InstanceState::Running);
    world.nodes.inner.hear(&other);
    let _ = world.run(&["update", "--plan", file, "--yes"]).await.expect(0);
    assert_replaced(&world, &before, &lost, "a saved plan").await;
}

/// `rolling-update` sees them as well, with its own list of steps.
#[tokio::test(start_paused = true)]
async fn a_roll_replaces_a_dead_control_plane_too() {
    for how in [Loss::Stopped, Loss::Unreachable] {
        let world = World::of(&HA).await;
        let before = machines(&world);
        let lost = world.lose(PLANE, how);
        let why = if how == Loss::Stopped { "is stopped" } else { "has been unreachable since" };
        let _ = world.run(&["rolling-update"]).await.expect(0).says(&[
            "1 of 6 machines needs an update",
            &lost,
            why,
            "remove etcd member",
        ]);
        let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
        assert_replaced(&world, &before, &lost, &format!("{how:?}")).await;
    }
}
