//! Hosts that were reinstalled, have moved to another group, or have another address.

use kubewright::task::NodeTask;

use crate::scenario::members::killed_anywhere;
use crate::support::racks::rack;
use crate::support::world::*;

#[tokio::test(start_paused = true)]
async fn a_reinstalled_host_of_any_role_joins_again_by_one_update() {
    let specs = [
        (rack("", &[], &[1, 2, 3], &[4]), &["planes.h2", "nodes.h4"][..]),
        (rack("", &[5, 6, 7], &[1], &[4]), &["etcd.h6", "planes.h1"]),
    ];
    for (spec, slot) in specs.iter().flat_map(|(spec, slots)| slots.iter().map(move |slot| (spec, *slot))) {
        let world = World::of(spec).await;
        let host = slot.split_once('.').unwrap().1;
        world.nodes.inner.reinstall(host);
        let _ = world.run(&["rolling-update", "--yes"]).await.expect(5).says(&["reset or reinstalled", "kubewright update"]);
        let before = world.nodes.inner.tasks().len();
        let _ = world.update(spec).await.says(&["joins again"]).silent_about("kubewright/reset");
        let tasks = world.nodes.inner.tasks().split_off(before);
        let joined = tasks.iter().position(|(task, of)| task.joins() && of == slot).unwrap();
        assert!(tasks[joined..].iter().all(|(_, of)| !of.ends_with("~former")), "{tasks:?}");
        assert_eq!(tasks.iter().any(|(task, _)| *task == NodeTask::RemoveMember), ["planes.h2", "etcd.h6"].contains(&slot));
        assert!(world.nodes.inner.claimed().contains(&host.to_owned()));
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_control_plane_node_begins_anew_only_when_its_data_is_given_up() {
    let spec = rack("", &[], &[1], &[]);
    let world = World::of(&spec).await;
    world.nodes.inner.reinstall("h1");
    let _ = world.run(&["update", "--yes"]).await.expect(5).says(&["would start with an empty etcd", "--abandon"]);
    let _ =
        world.run(&["update", "--abandon", "--yes"]).await.expect(0).says(&["has no snapshot"]).silent_about("kubewright/reset");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn no_reset_is_advised_at_the_address_of_a_member() {
    let spec = rack("", &[], &[1], &[4]);
    let world = World::of(&spec).await;
    world.nodes.inner.silence("h4");
    let _ = world.update(&edit(&spec, "name = 'h4'", "name = 'again'")).await.silent_about("kubewright/reset");
}

#[tokio::test(start_paused = true)]
async fn hosts_move_to_another_group_where_they_stand() {
    let spec = rack("", &[], &[1], &[4]);
    let world = World::of(&spec).await;
    let moved =
        edit(&edit(&spec, "name = 'nodes'", "name = 'nodes2'\nkubelet.maxPods = 9"), "name = 'planes'", "name = 'planes2'");
    let before = world.nodes.inner.tasks().len();
    let _ = world.update(&moved).await.says(&["instance-group: nodes -> nodes2", "kubelet.maxPods"]);
    let mut tasks: Vec<NodeTask> = world.nodes.inner.tasks()[before..].iter().map(|(task, _)| *task).collect();
    tasks.sort();
    assert_eq!(tasks, [NodeTask::Label, NodeTask::Label, NodeTask::Configure]);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_host_with_another_address_is_told_to_reset_only_where_etcd_can_do_without_it() {
    for (planes, host, resets) in [(&[1, 2, 3][..], "h2", true), (&[1], "h4", true), (&[1], "h1", false)] {
        let spec = rack("", &[], planes, &[4]);
        let world = World::of(&spec).await;
        let moved = edit(&spec, &format!("10.1.0.{}", &host[1..]), "10.1.0.99");
        let ran =
            world.run(&["update", "-f", &world.spec(&moved), "--yes"]).await.expect(5).says(&["give it that address again"]);
        if !resets {
            let _ = ran.silent_about("kubewright/reset");
            continue;
        }
        let _ = ran.says(&[&format!("ssh root@10.1.0.99 sudo sh /var/lib/kubewright/reset {host}")]);
        world.nodes.inner.reinstall(host);
        let slot = format!("{}.{host}~former", if host == "h4" { "nodes" } else { "planes" });
        let _ = killed_anywhere(&world, &["update", "-f", &world.spec(&moved)], &[&slot], planes.len()).await;
    }
}
