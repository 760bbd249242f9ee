//! Groups with an upstream containerd, CRI-O or Docker Engine, and groups that change their runtime.

use kubewright::task::NodeTask;

use crate::scenario::members::killed_anywhere;
use crate::support::racks::rack;
use crate::support::world::*;

const UPSTREAM: &str = "containerd-upstream";

/// The spec with this runtime in every group.
pub fn with(spec: &str, runtime: &str) -> String {
    spec.replace("debian-12", "debian-13")
        .replace("[[instance_group]]\n", &format!("[[instance_group]]\nruntime = '{runtime}'\n"))
}

fn changed_hosts(world: &World) -> usize {
    world.nodes.inner.tasks().iter().filter(|(task, _)| *task == NodeTask::ChangeRuntime).count()
}

#[tokio::test(start_paused = true)]
async fn hosts_change_from_every_runtime_to_every_other_wherever_the_roll_is_killed() {
    let spec = rack("containerd.oom_score = -500", &[], &[1], &[4]);
    let world = World::of(&spec).await;
    ["h1", "h4"].into_iter().for_each(|host| world.nodes.inner.tell(host, "fact os_version 13"));
    let way = ["containerd", UPSTREAM, "containerd", "cri-o", "docker", "containerd", "docker", UPSTREAM, "cri-o", "containerd"];
    for (from, to) in way.iter().zip(&way[1..]) {
        let before = changed_hosts(&world);
        let _ = world.update(&with(&spec, to)).await.says(&[&format!("runtime {from} -> {to}")]);
        assert_eq!(changed_hosts(&world), before, "an update drains nobody");
        let _ = killed_anywhere(&world, &["rolling-update"], &[], 1).await.says(&["2 hosts refreshed"]);
        assert_eq!(changed_hosts(&world), before + 2);
        let _ = world.settled().await.silent_about("runtime");
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_was_begun_is_finished_also_if_the_spec_is_reverted() {
    let spec = rack("", &[], &[1], &[4]);
    let world = World::of(&spec).await;
    let _ = world.update(&format!("{spec}runtime = 'cri-o'\n")).await;
    let (base, stored, start) = (world.fork(), world.dump().await, world.nodes.calls());
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    let mut begun = 0;
    for point in (0..world.nodes.calls() - start).flat_map(|n| [(n, false), (n, true)]) {
        let world = base.fork();
        world.restore(&stored).await;
        *world.nodes.hang.lock().unwrap() = Some(point);
        tokio::select! {
            ran = world.run(&["rolling-update", "--yes"]) => panic!("{point:?}: it ended by itself\n{ran}"),
            () = world.nodes.hung.notified() => {}
        }
        let _ = world.run(&["lock", "break", NAME, "--yes"]).await.expect(0);
        let before = changed_hosts(&world);
        let _ = world.update(&spec).await;
        let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
        assert!(before == 0 || changed_hosts(&world) == before + 1, "{point:?}");
        begun += before;
        let _ = world.settled().await.silent_about("runtime");
    }
    assert!(begun > 0);
}

#[tokio::test(start_paused = true)]
async fn instances_are_replaced_and_no_upgrade_begins_before_that() {
    for runtime in [UPSTREAM, "cri-o", "docker"] {
        let world = World::of(&with(SMALL, "containerd")).await;
        let file = world.spec(&with(SMALL, runtime));
        let reason = format!("runtime containerd -> {runtime}");
        let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0).says(&[&reason]).silent_about("settings none");
        let upgrade = ["upgrade", "--to", "1.35.4", "--yes"];
        let _ = world.run(&upgrade).await.expect(5).says(&["does not have the container runtime", "rolling-update"]);
        let _ = world.run(&["rolling-update", "--yes"]).await.expect(0).says(&["2 created, 2 deleted"]);
        let _ = world.run(&upgrade).await.expect(0);
        let _ = world.settled().await.silent_about("runtime");
    }
}

fn name_release(program: &str, version: &str) -> String {
    let sum = "1".repeat(64);
    format!("[releases.{program}]\nversion = '{version}'\nsha256_amd64 = '{sum}'\nsha256_arm64 = '{sum}'\n")
}

#[tokio::test(start_paused = true)]
async fn a_named_release_reaches_every_kind_of_machine_by_a_roll_and_a_mirror_needs_none() {
    let scaled = edit(SMALL, "role = \"node\"\ncount = 1", "role = \"node\"\nscale = { min = 1, max = 2 }");
    for base in [SMALL.to_owned(), scaled, rack("", &[], &[1], &[4])] {
        let (world, spec) = (World::of(&base).await, with(&base, UPSTREAM));
        let _ = world.update(&spec).await.says(&["schema 1", "io_uring"]);
        let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
        let mirrored = format!("{spec}[packages]\ncontainerd_mirror = 'https://files.example.com'\n");
        let _ = world.update(&mirrored).await.silent_about("io_uring");
        let _ = world.run(&["rolling-update", "--detailed-exitcode"]).await.expect(0);
        for (named, says) in [
            (name_release("containerd", "2.4.3"), "the pinned release -> containerd 2.4.3"),
            (name_release("runc", "1.5.4"), "containerd 2.4.3 -> runc 1.5.4"),
            (String::new(), "runc 1.5.4 -> the pinned release"),
        ] {
            let list_machines = || Vec::from_iter(world.state().nodes.into_values().map(|node| (node.instance, node.phase)));
            let (hosts, machines) = (changed_hosts(&world), list_machines());
            let _ = world.update(&format!("{spec}{named}")).await.says(&[says]);
            assert_eq!((changed_hosts(&world), list_machines()), (hosts, machines), "an update drains nobody");
            let _ = world.run(&["rolling-update", "--detailed-exitcode"]).await.expect(2);
            let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
            assert_eq!(changed_hosts(&world) - hosts, if base.contains("hosts = ") { 2 } else { 0 });
            let _ = world.run(&["rolling-update", "--detailed-exitcode"]).await.expect(0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_bundle_without_the_release_is_refused_before_a_machine_is_launched() {
    let world = World::new();
    let bundle = world.home.path().join("bundle");
    std::fs::create_dir(&bundle).unwrap();
    std::fs::write(bundle.join("VERSION"), "1.34.2").unwrap();
    let spec = format!("{}[packages]\nsource = 'bundle'\nbundle = {bundle:?}\n", with(SMALL, UPSTREAM));
    let (archive, runc) = ("runtime/containerd.tar.gz", "runtime/runc");
    for (files, named, says) in [
        (&[runc][..], String::new(), Some("has no containerd")),
        (&[archive], String::new(), Some("has no runc")),
        (&[archive, runc], name_release("containerd", "2.4.3"), Some("has another containerd than 2.4.3")),
        (&[archive, runc], String::new(), None),
    ] {
        let sums: String = files.iter().map(|path| format!("{}  {path}\n", "2".repeat(64))).collect();
        std::fs::write(bundle.join("SHA256SUMS"), sums).unwrap();
        let ran = world.run(&["create", "-f", &world.spec(&format!("{spec}{named}"))]).await;
        let _ = ran.expect(if says.is_some() { 5 } else { 0 }).says(says.as_slice());
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_whose_kubelet_may_not_use_the_runtime_is_refused_with_a_way_that_works() {
    let scaled = edit(SMALL, "role = \"node\"\ncount = 1", "role = \"node\"\nscale = { min = 1, max = 2 }");
    let replaced = format!("{SMALL}rolling_update.upgrade = 'replace'\n");
    for spec in [SMALL.to_owned(), scaled, replaced, rack("", &[], &[1], &[4])] {
        let world = World::of(&spec.replace("1.34.2", "1.36.3")).await;
        let before = world.nodes.calls();
        let upgrade = ["upgrade", "--to", "1.38.0", "--yes"];
        let _ = world.run(&upgrade[..3]).await.expect(5).says(&["lacks the CRI call RuntimeConfig"]);
        let said = flat(&world.run(&upgrade).await.expect(1).to_string());
        assert_eq!(world.nodes.calls(), before, "not even the hop to 1.37 is begun");
        let _ = world.run(&["upgrade", "--to", "1.38.0", "--force"]).await.expect(0);
        for command in said.split('`').filter_map(|text| text.strip_prefix("kubewright ")) {
            let _ = world.run(&Vec::from_iter(command.split(' '))).await.expect(0);
        }
        let _ = world.run(&upgrade).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn the_runtime_is_asked_and_one_that_does_not_say_is_not_refused() {
    let world = World::of(&SMALL.replace("1.34.2", "1.37.4")).await;
    for (answer, is_unknown) in
        [(Ok("cgroup driver:  SYSTEMD"), false), (Ok("sh: crictl: not found"), true), (Err("no answer"), true)]
    {
        for slot in world.state().nodes.keys() {
            world.nodes.inner.answer(kubewright::inspect::Query::RuntimeConfig, slot, answer);
        }
        let said = flat(&world.run(&["upgrade", "--to", "1.38.0"]).await.expect(0).to_string());
        assert_eq!(said.contains("not known whether the machines of control-plane, nodes"), is_unknown, "{said}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_cannot_have_the_runtime_is_refused_before_it_joins_or_is_drained() {
    for (runtime, facts, says) in [
        ("docker", "fact os_version 12", "sets up Docker Engine on Debian 13 only"),
        ("docker", "fact os_version 13\nfact other_containers jellyfin", "would stop its containers jellyfin"),
        ("cri-o", "fact os_id rocky\nfact os_version 9.6", "sets up CRI-O on Debian or Ubuntu only"),
    ] {
        let spec = rack("", &[], &[1], &[4]);
        for (world, verb) in [(World::new(), "create"), (World::of(&spec).await, "update")] {
            world.nodes.inner.tell("h4", facts);
            let (file, before) = (world.spec(&format!("{spec}runtime = '{runtime}'\n")), world.nodes.calls());
            let _ = world.run(&[verb, "-f", &file, "--yes"]).await.expect(5).says(&[says]);
            assert_eq!(world.nodes.calls(), before);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_mirror_that_the_runtime_cannot_use_is_refused() {
    for (runtime, registry, says) in [
        ("docker", "name = 'ghcr.io', mirrors = ['https://m.test']", Some("for docker.io only")),
        ("docker", "name = 'docker.io', mirrors = ['https://m.test/v2/hub']", Some("no mirror with a path")),
        ("docker", "name = 'docker.io', mirrors = ['https://m.test'], credentials_env = 'A'", Some("no credentials")),
        ("docker", "name = 'docker.io', mirrors = ['https://m.test']", None),
        ("cri-o", "name = 'ghcr.io', mirrors = ['https://m.test/cache']", Some("a path before /v2")),
        ("cri-o", "name = 'ghcr.io', mirrors = ['https://m.test/v2/ghcr']", None),
    ] {
        let world = World::new();
        let file = world.spec(&format!("registries = [{{ {registry} }}]\n{}", with(SMALL, runtime)));
        let ran = world.run(&["create", "-f", &file]).await;
        assert_eq!(ran.code == 0, says.is_none(), "{ran}");
        let _ = ran.says(says.as_slice());
    }
}

#[tokio::test(start_paused = true)]
async fn a_control_plane_group_takes_a_setting_that_only_new_machines_get() {
    let world = World::of(SMALL).await;
    let spec = SMALL.replace("role = \"control-plane\"", "role = \"control-plane\"\nkubelet.cpuManagerPolicy = 'static'");
    let _ = world.run(&["update", "-f", &world.spec(&spec), "--yes"]).await.expect(0).says(&["rolling-update"]);
}
