//! The patch that etcd's members need before their next minor: seen in the plan, given to all of them first, whoever dies meanwhile.

use std::collections::BTreeMap;
use std::path::Path;

use kubewright::bootstrap::fake::Asked;
use kubewright::cluster::policy;
use kubewright::cluster::policy::{EtcdVersion, etcd_version};
use kubewright::task::NodeTask;

use crate::scenario::upgrade::{HA, assert_upgraded};
use crate::support::sweep::sample;
use crate::support::world::*;

/// Hops that bring the next minor of etcd, with the oldest patch that they may be begun from, as etcd's own pages name it.
const CROSSINGS: [(&str, &str, EtcdVersion); 2] = [("1.33.13", "1.34.13", (3, 5, 32)), ("1.36.8", "1.37.4", (3, 6, 11))];

fn ha(version: &str) -> String {
    HA.replace("1.34.2", version).replace("count = 4", "count = 1")
}

/// Slots whose etcd was patched. No member may get the next minor while another one is older than `least`.
/// The patch of the slot `killed` may be repeated once, because the kill may have left its API server stopped.
fn patched(tasks: &[Asked], least: EtcdVersion, mut killed: Option<String>) -> Vec<String> {
    let (mut runs, mut slots) = (BTreeMap::<&str, EtcdVersion>::new(), vec![]);
    for asked in tasks.iter().filter(|asked| asked.slot.starts_with("control-plane")) {
        let brings = etcd_version(policy(asked.kubernetes.unwrap()).etcd).unwrap();
        let done = asked.succeeded == Some(true);
        match asked.task {
            NodeTask::Init | NodeTask::JoinControlPlane => drop(runs.insert(&asked.slot, brings)),
            NodeTask::PatchEtcd => {
                let is_due = runs[asked.slot.as_str()] < least || killed.take_if(|slot| *slot == asked.slot).is_some();
                assert!(is_due, "{asked:?} was new enough");
                if done {
                    runs.insert(&asked.slot, least);
                    slots.push(asked.slot.clone());
                }
            }
            NodeTask::Upgrade | NodeTask::UpgradeFirst => {
                assert!(brings < (least.0, least.1 + 1, 0) || runs.values().all(|has| *has >= least), "{asked:?}: {runs:?}");
                if done {
                    runs.insert(&asked.slot, brings);
                }
            }
            _ => {}
        }
    }
    slots
}

#[tokio::test(start_paused = true)]
async fn all_members_get_their_patch_before_the_next_minor_and_where_they_have_it_nothing_is_touched() {
    for (from, to, least) in CROSSINGS {
        let world = World::of(&ha(from)).await;
        let (major, minor, patch) = least;
        let shown = world.run(&["upgrade", "--to", to]).await.expect(0).says(&[
            "first, one member at a time",
            &format!("without {major}.{minor}.{patch} or newer"),
            "control-plane-us-east-1a-1: patch etcd meanwhile 2 of 3 etcd members healthy, 2 needed",
        ]);
        assert_eq!(shown.out.matches(": patch etcd").count(), 3, "{shown}");
        let _ = world.run(&["upgrade", "--to", to, "--yes"]).await.expect(0).says(&["first, one member at a time"]);
        assert_upgraded(&world, to, to).await;
        assert_eq!(patched(&world.nodes.inner.asked(), least, None).len(), 3);
    }
    for (from, to) in [("1.33.6", "1.33.13"), ("1.34.2", "1.36.8")] {
        let world = World::of(&ha(from)).await;
        let _ = world.run(&["upgrade", "--to", to]).await.expect(0).silent_about("patch etcd");
        let _ = world.run(&["upgrade", "--to", to, "--yes"]).await.expect(0);
        assert!(world.nodes.inner.asked().iter().all(|asked| asked.task != NodeTask::PatchEtcd), "{from} -> {to}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_that_dies_around_a_patch_is_finished_by_the_next_run() {
    let (from, to, least) = CROSSINGS[0];
    let calm = World::of(&ha(from)).await;
    let (stored, start) = (calm.dump().await, calm.nodes.calls());
    let base = calm.fork();
    let args = ["upgrade", "--to", to, "--yes"];
    let _ = calm.run(&args).await.expect(0);
    let tasks = calm.nodes.calls() - start;
    assert!(tasks >= 20, "{tasks}");
    for n in sample(0..tasks) {
        for done in [false, true] {
            let what = format!("killed at task {n}, done: {done}");
            let world = base.fork();
            world.restore(&stored).await;
            *world.nodes.hang.lock().unwrap() = Some((n, done));
            tokio::select! {
                ran = world.run(&args) => panic!("{what}: it ended by itself\n{ran}"),
                () = world.nodes.hung.notified() => {}
            }
            let victim = world.nodes.victim.lock().unwrap().take();
            if let Some((NodeTask::PatchEtcd | NodeTask::UpgradeFirst, slot, _)) = &victim {
                assert!(world.state().nodes[slot].upgrade_begun, "{what}: the store does not know of the step");
            }
            let _ = world.run(&["lock", "break", NAME, "--yes"]).await.expect(0);
            let ran = world.run(&args).await;
            assert_eq!(ran.code, 0, "{what}\n{ran}");
            assert_upgraded(&world, to, &what).await;
            let killed = victim.filter(|(task, ..)| *task == NodeTask::PatchEtcd).map(|(_, slot, _)| slot);
            patched(&world.nodes.inner.asked(), least, killed);
        }
    }
}

/// A bundle as far as it is read here: its version, and an archive with these tags of etcd.
fn bundle(root: &Path, version: &str, tags: &[&str]) -> String {
    std::fs::create_dir_all(root.join("images")).unwrap();
    let names: Vec<String> = tags.iter().map(|tag| format!("registry.k8s.io/etcd:{tag}")).collect();
    let digest = "ab".repeat(32);
    let manifest = serde_json::json!([{ "Config": format!("{digest}.json"), "RepoTags": names }]).to_string();
    let mut header = tar::Header::new_ustar();
    header.set_size(manifest.len() as u64);
    let mut archive = tar::Builder::new(vec![]);
    archive.append_data(&mut header, "manifest.json", manifest.as_bytes()).unwrap();
    std::fs::write(root.join("images/etcd.tar"), archive.into_inner().unwrap()).unwrap();
    std::fs::write(root.join("VERSION"), format!("v{version}\n")).unwrap();
    std::fs::write(root.join("SHA256SUMS"), format!("{digest}  images/etcd.tar\n")).unwrap();
    root.to_str().unwrap().to_owned()
}

#[tokio::test(start_paused = true)]
async fn a_bundle_without_the_image_stops_the_hop_and_force_goes_on_without_it() {
    let (from, to, least) = CROSSINGS[0];
    let world = World::new();
    let root = world.home.path().to_owned();
    let old = bundle(&root.join("old"), from, &["3.5.24-0"]);
    let text = ha(from) + &format!("\n[packages]\nsource = \"bundle\"\nbundle = \"{old}\"\n");
    world.create(&text).await;
    let new = bundle(&root.join("new"), to, &["3.6.5-0"]);
    let args = ["upgrade", "--to", to, "--bundle", &new];
    let begun = world.nodes.inner.asked().len();
    let says =
        ["etcd 3.5.24 needs 3.5.32 or newer", "has no image of that", "add an archive of registry.k8s.io/etcd:3.5.", "--force"];
    let _ = world.run(&args).await.expect(5).says(&says);
    let _ = world.run(&[&args[..], &["--yes"]].concat()).await.expect(1).says(&says);
    assert_eq!(world.nodes.inner.asked().len(), begun, "nothing was begun");
    assert_eq!(world.state().model.kubernetes.to_string(), from);
    let forced = [&args[..], &["--force"]].concat();
    let says = ["so its members upgrade from 3.5.24: members that were removed may come back"];
    let _ = world.run(&forced).await.expect(0).says(&says).silent_about("patch etcd");

    // What it names is enough, and so is another patch that will do.
    bundle(&root.join("new"), to, &["3.6.5-0", "3.5.33-0"]);
    let _ = world.run(&args).await.expect(0).says(&["etcd: 3.5.24 -> 3.5.33-0 first", "etcd: 3.5.33 -> 3.6.5-0"]);
    let _ = world.run(&[&args[..], &["--yes"]].concat()).await.expect(0);
    assert_eq!(patched(&world.nodes.inner.asked(), least, None).len(), 3);
}

#[test]
fn the_dry_run_starts_from_the_etcd_that_runs() {
    for (running, line) in [
        (None, Some("etcd: 3.6.5-0 -> 3.6.6-0")),
        (Some((3, 6, 4)), Some("etcd: 3.6.4 -> 3.6.6-0")),
        (Some((3, 6, 6)), None),
        (Some((3, 6, 13)), None),
    ] {
        let lines = kubewright::rolling::upgrade::changes("1.34.0".parse().unwrap(), "1.35.4".parse().unwrap(), running);
        assert_eq!(lines.iter().map(String::as_str).find(|line| line.starts_with("etcd:")), line, "{running:?}");
    }
}
