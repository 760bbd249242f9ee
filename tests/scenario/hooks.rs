//! Files, scripts, the proxy, Cilium's values and the virtual IP: which machines are worked on, and in which order.

use kubewright::task::NodeTask;

use crate::support::racks::rack;
use crate::support::world::*;

fn script(spec: &str, keys: &str) -> String {
    format!("{spec}\n[[scripts]]\nname = 'own'\n{keys}\n")
}

async fn update(world: &World, spec: &str) -> Ran {
    world.run(&["update", "-f", &world.spec(spec), "--yes"]).await
}

/// The slots of this task, in the order in which it began.
fn slots(world: &World, task: NodeTask) -> Vec<String> {
    world.nodes.inner.tasks().into_iter().filter(|(other, _)| *other == task).map(|(_, slot)| slot).collect()
}

#[tokio::test(start_paused = true)]
async fn a_changed_script_is_tried_on_one_worker_and_reaches_control_planes_last() {
    let world = World::of(&script(LARGE, "run = 'one'")).await;
    assert_eq!(slots(&world, NodeTask::Customize), [""; 0], "new machines get it when they are prepared");
    let changed = script(LARGE, "run = 'two'");
    world.nodes.inner.fail_at(NodeTask::Customize, "nodes-us-east-1a-1", "script:own", "script own exited with 3");
    let _ = update(&world, &changed).await.expect(7).says(&["~ script own (before-join)", "script own exited with 3"]);
    assert_eq!(slots(&world, NodeTask::Customize), ["nodes-us-east-1a-1"]);
    let _ = update(&world, &changed).await.expect(0);
    let roles: String = slots(&world, NodeTask::Customize).iter().map(|slot| &slot[..1]).collect();
    assert_eq!(roles, "nnnnccc");
    let _ = world.settled().await;
    let _ = update(&world, &script(LARGE, "run = 'two'\ngroups = ['nodes']\ntimeout = '1h'"))
        .await
        .expect(0)
        .says(&["what it has done stays"]);
    assert!(slots(&world, NodeTask::Customize)[7..].iter().all(|slot| slot.starts_with("control-plane")));
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_is_not_set_refuses_only_the_plans_that_send_it() {
    let chart = format!("chart = 'oci://r.example.com/a'\nversion = '1.0.0'\nsha256 = '{}'", "0".repeat(64));
    for keys in [
        "[[scripts]]\nname = 'a'\nrun = ''\nenv = ['NOT_SET_ANYWHERE']".to_owned(),
        "[[files]]\npath = '/etc/a'\ncontent_env = 'NOT_SET_ANYWHERE'".to_owned(),
        "[proxy]\nurl = 'http://proxy:3128'\ncredentials_env = 'NOT_SET_ANYWHERE'".to_owned(),
        format!("[[addons]]\nname = 'a'\n{chart}\nvalues_env.a = 'NOT_SET_ANYWHERE'"),
    ] {
        let world = World::of(SMALL).await;
        let before = world.nodes.inner.tasks();
        let _ = update(&world, &format!("{SMALL}\n{keys}\n")).await.expect(5).says(&["NOT_SET_ANYWHERE", "export it"]);
        assert_eq!(world.nodes.inner.tasks(), before);
    }
    let world = World::of(&script(SMALL, "run = ''\nwhen = 'before-leave'\nenv = ['NOT_SET_ANYWHERE']")).await;
    let _ = world.run(&["rolling-update", "--all", "--yes"]).await.expect(5).says(&["NOT_SET_ANYWHERE"]);
}

#[tokio::test(start_paused = true)]
async fn every_way_of_leaving_runs_the_scripts_after_the_drain_and_none_keeps_a_deleted_cluster() {
    let with = |spec: &str| script(spec, "run = ''\nwhen = 'before-leave'\ngroups = ['nodes']");
    let world = World::of(&with(LARGE)).await;
    let smaller = with(&edit(LARGE, "count = 3\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\""));
    let (last, machines) = ("nodes-us-east-1c-1", world.shape());
    world.nodes.inner.fail_at(NodeTask::BeforeLeave, last, "script:own", "no luck");
    let _ = update(&world, &smaller).await.expect(7).says(&["no luck"]);
    assert_eq!((world.shape(), slots(&world, NodeTask::Drain)), (machines, vec![last.to_owned()]));
    let _ = update(&world, &smaller).await.expect(0);
    let _ = world.run(&["rolling-update", "--all", "--yes"]).await.expect(0);
    assert_eq!(slots(&world, NodeTask::BeforeLeave).len(), 4);
    for slot in world.state().nodes.keys() {
        world.nodes.inner.fail_at(NodeTask::BeforeLeave, slot, "script:own", "no luck");
    }
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["no luck", "0 remain"]);
    assert_eq!(slots(&world, NodeTask::BeforeLeave).len(), 6);
}

#[tokio::test(start_paused = true)]
async fn keepalived_stops_on_a_host_that_leaves_before_the_others_forget_it_and_starts_last_on_a_new_one() {
    let keys = "api = { endpoint = '10.1.0.100', virtual_ip = true }";
    let world = World::of(&rack(keys, &[], &[2, 3, 4], &[7])).await;
    assert_eq!(slots(&world, NodeTask::VirtualIp), ["planes.h2", "planes.h3", "planes.h4"]);
    let _ = update(&world, &rack(keys, &[], &[1, 2, 3], &[7])).await.expect(0);
    assert_eq!(slots(&world, NodeTask::VirtualIp)[3..], ["planes.h4", "planes.h2", "planes.h3", "planes.h1"]);
    let _ = world.settled().await;
    for n in [1, 3] {
        world.nodes.inner.tell(&format!("h{n}"), &format!("address 10.1.0.{n} eth0 1500\naddress 10.1.0.100 eth0 1500"));
    }
    let _ = world.run(&["update"]).await.expect(0).says(&["planes.h1, planes.h3 all have the virtual IP"]);
    world.nodes.inner.tell("h2", "fact virtual_ip_links wg0 -");
    let _ = world.run(&["update"]).await.expect(5).says(&["10.1.0.100 is not in the subnet of eth0"]);
}

#[tokio::test(start_paused = true)]
async fn somebody_without_the_local_files_edits_the_stored_spec_and_changes_nothing_else() {
    let world = World::new();
    let files: [(&str, &[u8]); 5] = [
        ("a", b"a"),
        ("b.sh", b"b"),
        ("ca.crt", b"-----BEGIN CERTIFICATE-----"),
        ("c.tgz", &[0x1f, 0x8b, 0xff]),
        ("c.yaml", b"c: 1"),
    ];
    let path = |name: &str| world.home.path().join("clusters").join(name);
    files.iter().for_each(|(name, bytes)| write(&path(name), bytes));
    let keys = "files = [{ path = '/etc/a', source = 'a' }]\nscripts = [{ name = 'b', file = 'b.sh' }]\n\
                proxy = { url = 'http://proxy:3128', ca = 'ca.crt' }\naddons = [{ name = 'c', chart = 'c.tgz', values_file = 'c.yaml' }]";
    world.create(&format!("{keys}\n{SMALL}")).await;
    files.iter().for_each(|(name, _)| std::fs::remove_file(path(name)).unwrap());
    let before = world.state().model;
    let _ = world.run(&["scale", "nodes", "--count", "2", "--yes"]).await.expect(0).says(&["+ script b (before-join)"]);
    let after = world.state().model;
    assert_eq!((after.hooks, after.proxy, after.addons), (before.hooks, before.proxy, before.addons));
}

#[tokio::test(start_paused = true)]
async fn values_of_cilium_are_applied_once_and_again_after_a_failure() {
    let with = |values: &str| rack(&format!("network.cni = 'cilium'\n{values}"), &[], &[1], &[7]);
    let world = World::of(&with("cilium.values.a = 1")).await;
    world.nodes.inner.fail_at(NodeTask::Network, "planes.h1", "network", "rolled back");
    let _ = update(&world, &with("cilium.values.a = 2")).await.expect(7).says(&["values of Cilium"]);
    for values in ["cilium.values.a = 1", ""] {
        let _ = update(&world, &with(values)).await.expect(0);
        let _ = world.settled().await;
    }
    assert_eq!(slots(&world, NodeTask::Network).len(), 3);
}
