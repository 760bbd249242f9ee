//! etcd on machines of its own, with a kill before and after each task.

use kubewright::task::NodeTask;

use crate::support::racks::{apart, rack, replay};
use crate::support::sweep::sample;
use crate::support::world::*;

/// Runs a command, and on copies of the world kills it at each task and repeats it. All end alike: in order, with so many members, and at rest.
pub async fn killed_anywhere(calm: &World, words: &[&str], dead: &[&str], members: usize) -> Ran {
    let words = &[words, &["--yes"]].concat();
    let (base, stored, start) = (calm.fork(), calm.dump().await, calm.nodes.calls());
    let ran = calm.run(words).await.expect(0);
    assert!(calm.nodes.calls() > start, "{ran}");
    for point in sample((0..calm.nodes.calls() - start).flat_map(|n| [(n, false), (n, true)])) {
        let world = base.fork();
        world.restore(&stored).await;
        *world.nodes.hang.lock().unwrap() = Some(point);
        tokio::select! {
            ran = world.run(words) => panic!("{point:?}: it ended by itself\n{ran}"),
            () = world.nodes.hung.notified() => {}
        }
        let what = format!("{words:?} killed at {point:?}, {:?}", world.nodes.victim.lock().unwrap());
        let _ = world.run(&["lock", "break", NAME, "--yes"]).await.expect(0);
        let again = world.run(words).await;
        assert_eq!(again.code, 0, "{what}\n{again}");
        assert_eq!(replay(&world.nodes.inner.asked(), dead).map(|all| all.len()), Ok(members), "{what}\n{again}");
        let ends = [&world, calm].map(|world| (world.shape(), world.nodes.inner.claimed(), world.state().nodes.len()));
        assert_eq!(ends[0], ends[1], "{what}");
        assert_eq!(world.nodes.inner.etcd_violations(), Vec::<String>::new(), "{what}");
        let rest = world.run(&["update", "--detailed-exitcode"]).await;
        assert!(rest.code == 0 && !rest.out.contains("behind"), "{what}\n{rest}");
    }
    ran
}

#[tokio::test(start_paused = true)]
async fn members_are_made_added_and_removed_one_by_one() {
    let on_ec2 = [1, 3, 1].map(|count| apart(count, "t3.medium"));
    for specs in [on_ec2, [&[5][..], &[5, 6, 7], &[8]].map(|etcd| rack("", etcd, &[1, 2], &[4]))] {
        let world = World::new();
        for (spec, (verb, members)) in specs.iter().zip([("create", 1), ("update", 3), ("update", 1)]) {
            let _ = killed_anywhere(&world, &[verb, "-f", &world.spec(spec)], &[], members).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn they_are_upgraded_first_in_each_hop_and_restored() {
    let world = World::of(&rack("", &[5, 6, 7], &[1, 2], &[4])).await;
    let _ = world.run(&["upgrade", "--to", "1.35.12"]).await.expect(0).says(&["etcd.h6: upgrade etcd meanwhile 2 of 3"]);
    let _ = killed_anywhere(&world, &["upgrade", "--to", "1.35.12"], &[], 3).await;
    let _ = world.run(&["upgrade", "--to", "1.37.0", "--yes"]).await.expect(0);
    let letter = |(task, slot): (NodeTask, String)| match task {
        NodeTask::PatchEtcd => Some('+'),
        NodeTask::Upgrade | NodeTask::UpgradeFirst => slot.chars().next(),
        _ => None,
    };
    assert_eq!(world.nodes.inner.tasks().into_iter().filter_map(letter).collect::<String>(), "eeeppneeeppn+++eeeppn");
    world.nodes.inner.write_etcd(b"before");
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    world.nodes.inner.write_etcd(b"after");
    let _ = killed_anywhere(&world, &["etcd", "restore", "latest"], &[], 3).await.says(&["3 members"]);
    assert_eq!(world.nodes.inner.etcd_data("etcd.h7"), b"before");
}

#[tokio::test(start_paused = true)]
async fn a_roll_replaces_members_and_control_planes() {
    let world = World::of(&apart(1, "t3.medium")).await;
    let _ = world.update(&apart(1, "t3.medium").replace("t3.medium", "t3.xlarge")).await;
    let _ = world.run(&["rolling-update"]).await.expect(0).says(&["etcd-us-east-1a-1: replace"]);
    let _ = killed_anywhere(&world, &["rolling-update"], &[], 1).await.says(&["2 created, 2 deleted"]);
}

#[tokio::test(start_paused = true)]
async fn a_dead_member_goes_before_its_successor_comes() {
    let slot = "etcd-us-east-1a-2";
    for loss in LOSSES {
        let world = World::of(&apart(3, "t3.medium")).await;
        tokio::time::sleep(std::time::Duration::from_secs(120)).await;
        world.lose(slot, loss);
        let _ = world.run(&["validate"]).await.expect(1).says(&["etcd of etcd-us-east-1a-2 is not healthy"]);
        let _ = world.run(&["upgrade", "--to", "1.35.12"]).await.says(&["Blocked", slot]);
        let _ = killed_anywhere(&world, &["update"], &[slot], 3).await;
        let tasks = world.nodes.inner.tasks();
        let last = |wanted| tasks.iter().rposition(|(task, _)| *task == wanted).unwrap();
        assert!(last(NodeTask::RemoveMember) < last(NodeTask::JoinEtcd));
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_etcd_is_begun_only_when_no_disk_of_the_old_one_is_left() {
    let world = World::of(&apart(1, "t3.medium")).await;
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    world.lose("etcd-us-east-1a-1", Loss::Stopped);
    let _ = world.run(&["update", "--yes"]).await.expect(5).says(&["no quorum without etcd-us-east-1a-1"]);
    world.lose("etcd-us-east-1a-1", Loss::Terminated);
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["all etcd machines are gone"]);
    let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(0);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn the_example_loses_and_drops_control_planes_without_touching_etcd() {
    let example = &include_str!("../../clusters/external-etcd.toml").replace("apart.k8s.example.com", NAME);
    let world = World::new();
    let before = world.account();
    world.create(example).await;
    world.lose("control-plane-us-east-1b-1", Loss::Unreachable);
    let _ = world.update(example).await.says(&["4 of 4 nodes joined"]);
    let _ = world.update(&edit(example, "count = 2  ", "count = 1  ")).await.says(&["1 deleted"]);
    let _ = world.run(&["validate", "--network"]).await.expect(0).says(&["27 paths tested"]);
    assert!(world.nodes.inner.tasks().iter().all(|(task, _)| *task != NodeTask::RemoveMember));
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
    assert_eq!(world.account(), before);
}
