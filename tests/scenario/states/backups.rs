//! `state copy` and `state activate`.

use std::time::Duration;

use base64::Engine as _;
use crypto_secretbox::XSalsa20Poly1305;
use crypto_secretbox::aead::{AeadInPlace, KeyInit};
use kubewright::store::memory::Fault;
use kubewright::store::{Condition, Objects};

use super::Team;
use crate::scenario::released::{files, folder, released};
use crate::support::beside::{everything, scaled};
use crate::support::racks::{apart, rack};
use crate::support::world::{Loss, NAME, SMALL, World, with_etcd_volume};

const COPY: &str = "state copy --to s3://two";
const KEYS: &str = "demo.k8s.example.com/secrets/pki.json";

async fn take_snapshot(team: &Team, data: &[u8]) {
    tokio::time::sleep(Duration::from_secs(3600)).await;
    team.world.nodes.inner.write_etcd(data);
    let _ = team.run("one", "etcd snapshot").await.expect(0);
}

async fn assert_comes_back(team: &Team) {
    team.world.nodes.inner.write_etcd(b"later");
    team.apply("two", "state activate").await;
    let _ = team.run("two", "update --abandon").await.expect(0).says(&["is whole"]);
    team.apply("two", "update --abandon").await;
    assert_eq!(team.world.nodes.inner.etcd_data("any member"), b"orders");
    let _ = team.run("two", "update --detailed-exitcode").await.expect(0);
    let _ = team.run("two", "validate").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_cluster_comes_back_from_its_copy_alone() {
    for (spec, before) in [
        (everything(), "certs rotate encryption-key"),
        (with_etcd_volume(SMALL), "rolling-update --all"),
        (SMALL.into(), "stop"),
        (scaled(1, 3), "update"),
        (apart(3, "t3.medium"), "update"),
        (rack("", &[], &[1], &[2]), "update"),
    ] {
        let team = Team::of(&spec).await;
        take_snapshot(&team, b"orders").await;
        team.apply("one", before).await;
        let _ = team.run("one", &format!("delete cluster {NAME}")).await.says(&["become unusable", "state copy"]);
        let writes = team.bucket("one").writes();
        team.apply("one", COPY).await;
        assert_eq!(team.bucket("one").writes(), writes);
        team.apply("one", &format!("delete cluster {NAME} --purge")).await;
        assert_comes_back(&team).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_changes_nothing_until_the_state_and_the_control_plane_are_lost() {
    let team = Team::of(SMALL).await;
    take_snapshot(&team, b"orders").await;
    team.apply("one", COPY).await;
    let before = (team.bucket("two").dump(), team.world.cloud.snapshot());
    let (create, delete) = (format!("create cluster -f {}", team.world.spec(SMALL)), format!("delete cluster {NAME} --purge"));
    for line in ["update", "repair", "recover", "recover --previous", "etcd restore latest", &create, &delete] {
        let _ = team.run("two", &format!("{line} --yes")).await.expect(1).says(&["state activate"]);
    }
    let _ = team.run("two", "state activate --yes").await.expect(5).says(&["still has the state"]);
    team.buckets.lock().unwrap().remove("one");
    let _ = team.run("two", "state activate --yes").await.expect(5).says(&["still runs"]);
    assert!((team.bucket("two").dump(), team.world.cloud.snapshot()) == before);
    let copy: serde_json::Value = serde_json::from_slice(&before.0[&format!("{NAME}/state.json")]).unwrap();
    team.world.restore(&[(format!("{NAME}/state.json"), copy["document"].as_str().unwrap().into())].into()).await;
    team.world.lose("control-plane-us-east-1a-1", Loss::Terminated);
    assert_comes_back(&team).await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_is_killed_at_any_write_is_continued() {
    let team = Team::of(SMALL).await;
    take_snapshot(&team, b"orders").await;
    for (write, done) in (1..).flat_map(|write| [(write, false), (write, true)]) {
        team.buckets.lock().unwrap().remove("two");
        team.bucket("two").fault(write, Fault::Hang { done });
        if tokio::time::timeout(Duration::from_secs(5), team.apply("one", COPY)).await.is_ok() {
            assert!(write > 6);
            break;
        }
        team.apply("one", COPY).await;
        let copy = team.bucket("two").dump();
        assert!(
            team.bucket("one")
                .dump()
                .iter()
                .all(|(key, bytes)| key.ends_with("state.json") || key.contains("/journal/") || copy[key] == *bytes)
        );
    }
}

/// A value as the API server encrypts it and etcd frames it. `lab::workloads::copied` checks the real format.
fn seal_secret(team: &Team) -> Vec<u8> {
    let keys: serde_json::Value = serde_json::from_slice(&team.bucket("one").dump()[KEYS]).unwrap();
    let key = base64::engine::general_purpose::STANDARD.decode(keys["encryption.key"].as_str().unwrap()).unwrap();
    let (nonce, mut text) = ([7; 24], [1; 200]);
    let tag = XSalsa20Poly1305::new_from_slice(&key).unwrap().encrypt_in_place_detached(&nonce.into(), b"", &mut text).unwrap();
    let value = [&b"k8s:enc:secretbox:v1:key1:"[..], &nonce, &tag, &text].concat();
    [vec![0x2a, value.len() as u8 | 0x80, (value.len() >> 7) as u8], value].concat()
}

#[tokio::test(start_paused = true)]
async fn a_timer_carries_no_loss_into_the_copy() {
    let (team, copy) = (Team::of(SMALL).await, format!("{COPY} --yes"));
    let _ = team.run("one", &copy).await.expect(1).says(&["no snapshot"]);
    take_snapshot(&team, &seal_secret(&team)).await;
    let _ = team.run("one", &copy).await.expect(0).says(&["decrypts the Secrets of the newest snapshot (key1)"]);
    let (original, foreign) = (team.bucket("one").dump(), World::of(SMALL).await.dump().await.remove(KEYS).unwrap());
    for (key, bytes) in original.iter().filter(|(key, _)| key.contains("/etcd/") || *key == KEYS) {
        for damage in [None, Some(bytes[..9].to_vec()), Some(foreign.clone())] {
            team.bucket("one").delete(key, Condition::Always).await.unwrap();
            team.fill("one", damage.map(|bytes| (key.clone(), bytes)).into_iter().collect()).await;
            let ran = team.run("one", &copy).await;
            assert!(team.bucket("two").dump()[key] == *bytes, "{key}\n{ran}");
            assert_ne!(team.run("one", "state copy --to s3://new --yes").await.code, 0, "{key}");
            team.buckets.lock().unwrap().remove("new");
            team.fill("one", original.clone()).await;
        }
    }
    for key in original.keys().filter(|key| !key.contains("/journal/")) {
        team.fill("two", [(key.clone(), vec![])].into()).await;
        team.apply("one", COPY).await;
        assert!(!team.bucket("two").dump()[key].is_empty(), "{key} stays damaged in the copy");
    }
    team.apply("one", &format!("delete cluster {NAME} --purge")).await;
    team.apply("one", &format!("create cluster -f {}", team.world.spec(SMALL))).await;
    let _ = team.run("one", &copy).await.expect(5).says(&["another cluster"]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_a_release_has_made_brings_its_cluster_back() {
    let team = Team::new(released("0.3.0/reconciling").await);
    let mut copy = files(&folder("0.3.0/copy/store"));
    copy.extend(team.world.dump().await.remove_entry(KEYS));
    team.fill("two", copy).await;
    let _ = team.world.enter(&format!("delete cluster {NAME} --purge --yes")).await.expect(0);

    let _ = team.run("two", "update --yes").await.expect(1).says(&["state activate"]);
    team.apply("two", "state activate").await;
    let _ = team.run("two", "update").await.expect(0).says(&["is whole"]);
    team.apply("two", "update").await;
    let _ = team.run("two", "validate").await.expect(0);
}
