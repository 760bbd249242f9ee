//! An etcd at its quota is no lost etcd.

use std::time::Duration;

use kubewright::clock::Clock;
use kubewright::inspect::{EtcdStatus, Query};
use serde_json::Value;

use crate::support::world::*;

const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1b-1", "control-plane-us-east-1c-1"];
const FULL: &str = include_str!("../recorded/etcd-full.txt");
const QUOTA: u64 = 2 << 30;

fn list_work(world: &World, name: &str) -> Vec<String> {
    world.nodes.inner.etcd_works().into_iter().filter(|(work, _)| work == name).map(|(_, slot)| slot).collect()
}

#[test]
fn an_alarm_costs_no_vote() {
    for (text, expected) in [
        (include_str!("../recorded/etcd-healthy.txt"), (3, true, false)),
        (FULL, (3, true, true)),
        (include_str!("../recorded/etcd-full-one-down.txt"), (2, true, true)),
        (include_str!("../recorded/etcd-no-quorum.txt"), (0, false, false)),
    ] {
        let status = EtcdStatus::parse(&[("a".into(), text.into())], &Default::default());
        assert_eq!((status.healthy, status.has_quorum(), status.space().is_full), expected, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_command_advises_a_defragmentation_and_none_a_restore() {
    let world = World::of(LARGE).await;
    let recorded = (1..)
        .zip(PLANES)
        .fold(FULL.to_owned(), |text, (n, slot)| text.replace(&format!("\"i-{n}\""), &format!("{:?}", world.instance(slot))));
    for query in [Query::Etcd, Query::EtcdStatus, Query::Vitals] {
        PLANES.iter().for_each(|slot| world.nodes.inner.answer(query.clone(), slot, Ok(&recorded)));
    }
    for (command, code) in [("etcd status", 1), ("validate", 1), ("upgrade --to 1.34.3", 5), ("rolling-update --all --yes", 5)] {
        let ran = world.run(&Vec::from_iter(command.split(' '))).await.expect(code).says(&["NOSPACE", "kubewright etcd defrag"]);
        let _ = ["no quorum", "etcd restore", "--wait", "not healthy"].into_iter().fold(ran, Ran::silent_about);
    }
}

#[tokio::test(start_paused = true)]
async fn a_defragmentation_takes_the_leader_last_and_can_be_repeated_after_any_failure() {
    let failures = [("etcd-compact", 1), ("etcd-defrag", 0), ("etcd-defrag", 1), ("etcd-defrag", 2), ("etcd-disarm", 1)];
    for (work, plane) in failures {
        let world = World::of(LARGE).await;
        world.nodes.inner.fill_etcd(QUOTA, 1 << 20, true);
        let before = world.everything().await;
        let _ = world.run(&["etcd", "defrag"]).await.expect(0).says(&["2.0 GiB", "Nothing was changed"]);
        assert!(before == world.everything().await && world.nodes.inner.etcd_works().is_empty());
        world.nodes.inner.fail_etcd(work, PLANES[plane], "no space left on device");
        let _ = world.run(&["etcd", "defrag", "--yes"]).await.expect(7);
        assert_eq!(world.nodes.inner.etcd_works().last(), Some(&(work.into(), PLANES[plane].into())));
        let _ = world.run(&["etcd", "list", "-o", "json"]).await.says(&["before etcd was defragmented"]);
        let _ = world.run(&["etcd", "defrag", "--yes"]).await.expect(0).says(&["1.0 MiB"]);
        assert!(list_work(&world, "etcd-defrag").ends_with(&[1, 2, 0].map(|plane| PLANES[plane].to_owned())));
        let _ = world.run(&["etcd", "status"]).await.expect(0).silent_about("warning");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_full_etcd_is_defragmented_while_a_member_is_down() {
    for (down, is_full, code, defragmented) in [(1, false, 5, 0), (1, true, 0, 2), (2, true, 5, 0)] {
        let world = World::of(LARGE).await;
        world.nodes.inner.fill_etcd(QUOTA, 1 << 20, is_full);
        PLANES.iter().take(down).for_each(|slot| world.nodes.inner.silence(&world.instance(slot)));
        let _ = world.run(&["etcd", "defrag", "--yes"]).await.expect(code);
        assert_eq!(list_work(&world, "etcd-defrag").len(), defragmented);
    }
}

#[tokio::test(start_paused = true)]
async fn objects_that_fill_the_quota_lead_to_a_higher_one() {
    let world = World::of(SMALL).await;
    world.nodes.inner.fill_etcd(QUOTA, QUOTA, true);
    let raise = format!("update {NAME} --set etcd.extra_args.quota-backend-bytes=4294967296 --yes");
    let _ = world.run(&["etcd", "defrag", "--yes"]).await.expect(1).says(&["still full", &raise]);
    assert!(list_work(&world, "etcd-disarm").is_empty());
    let _ = world.run(&Vec::from_iter(raise.split(' '))).await.expect(0);
    let _ = world.run(&["etcd", "defrag", "--yes"]).await.expect(0).silent_about("warning");
}

#[tokio::test(start_paused = true)]
async fn the_warning_begins_at_80_percent_of_the_quota_of_the_spec() {
    let world = World::of(&format!("{SMALL}[etcd]\nextra_args = {{ quota-backend-bytes = \"1000000000\" }}\n")).await;
    world.nodes.inner.fill_etcd(799_999_999, 0, false);
    let _ = world.run(&["etcd", "status"]).await.expect(0).silent_about("warning");
    for (live, advice) in [(100_000_000, "about 10 %"), (800_000_000, "quota-backend-bytes=")] {
        world.nodes.inner.fill_etcd(800_000_000, live, false);
        let _ = world.run(&["etcd", "status"]).await.expect(0).says(&["at 80 %", advice]);
    }
}

#[tokio::test(start_paused = true)]
async fn older_snapshots_are_thinned_to_the_last_of_each_day() {
    let world = World::of(&format!("{SMALL}[etcd]\nsnapshots_kept = 2\nsnapshots_kept_for = \"3d\"\n")).await;
    let until_midnight = 86_400 - world.clock.now().as_second().unsigned_abs() % 86_400;
    world.clock.wait(Duration::from_secs(until_midnight + 3600)).await;
    let mut taken = vec![];
    // Three a day, until the morning of the sixth day.
    for _ in 0..17 {
        let report: Value = serde_json::from_str(&world.run(&["etcd", "snapshot", "-o", "json"]).await.expect(0).out).unwrap();
        taken.push(report["snapshot"]["id"].as_str().unwrap().to_owned());
        world.clock.wait(Duration::from_secs(8 * 3600)).await;
    }
    let listed = world.run(&["etcd", "list", "-o", "json"]).await.out;
    assert_eq!(Vec::from_iter((0..17).filter(|n| listed.contains(&taken[*n]))), [8, 11, 14, 15, 16]);
}
