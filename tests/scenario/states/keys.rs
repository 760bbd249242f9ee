//! Keys that are lost, old or public.

use std::collections::BTreeMap;

use kubewright::store::{Condition, Objects};

use super::Team;
use crate::support::racks::rack;
use crate::support::world::{NAME, SMALL, World};

const ROTATIONS: [&str; 3] = ["certs rotate ca", "certs rotate ca --finish", "certs rotate encryption-key"];

/// Without what no node has any more: the first CA, and earlier encryption keys.
fn read_keys(team: &Team, bucket: &str) -> BTreeMap<String, String> {
    let mut keys: BTreeMap<String, String> =
        serde_json::from_slice(&team.bucket(bucket).dump()[&format!("{NAME}/secrets/pki.json")]).unwrap();
    keys.remove("first-ca.crt");
    keys.entry("encryption.keys".into()).and_modify(|ring| *ring = format!("{:?}", ring.lines().enumerate().last()));
    keys
}

#[tokio::test(start_paused = true)]
async fn lost_and_old_keys_are_read_from_a_control_plane_node() {
    for spec in [SMALL.into(), rack("", &[], &[1], &[2])] {
        for rotations in [0, 2] {
            let team = Team::of(&spec).await;
            team.copy("one", "old").await;
            team.apply("one", "update --set prevent_destroy=true").await;
            for line in ROTATIONS.repeat(rotations) {
                team.apply("one", line).await;
            }
            team.copy("one", "keyless").await;
            team.bucket("keyless").delete(&format!("{NAME}/secrets/pki.json"), Condition::Always).await.unwrap();
            let recover = format!("recover -f {}", team.world.spec(&spec));
            let _ = team.run("empty", &recover).await.expect(0).says(&["read from"]);
            assert!(team.bucket("empty").dump().is_empty());
            for bucket in ["empty", "old", "keyless"] {
                team.apply(bucket, &recover).await;
                assert!(read_keys(&team, bucket) == read_keys(&team, "one"), "{bucket} after {rotations} rotations");
            }
            team.apply("empty", "update").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn keys_that_cannot_be_read_are_not_made_up() {
    let team = Team::of(SMALL).await;
    let recover = format!("recover -f {} --yes", team.world.spec(SMALL));
    team.world.nodes.inner.bar(Some("the key is refused"));
    let _ = team.run("empty", &recover).await.says(&["the key is refused", "from a backup"]);
    team.world.nodes.inner.bar(None);
    team.apply("one", "certs rotate ca").await;
    let _ = team.run("empty", &recover).await.says(&["a rotation of the CAs is in progress"]);
    assert!(team.bucket("empty").dump().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_new_issuer_and_the_state_never_share_a_bucket() {
    let team = Team::of(SMALL).await;
    let _ = team.run("one", "update --set iam.issuer=s3://one/issuer --yes").await.expect(5).says(&["the state's bucket"]);
    team.apply("one", "update --set iam.issuer=s3://two/issuer").await;
    let _ = team.run("one", "state move --to s3://two --yes").await.expect(5).says(&["iam.issuer"]);
    // As a released version may have left it.
    team.copy("one", "two").await;
    team.apply("two", "scale nodes --count 2").await;
}

#[tokio::test(start_paused = true)]
async fn a_public_store_gets_no_secret_and_fails_validate() {
    let team = Team::new(World::new());
    let create = format!("create cluster -f {}", team.world.spec(SMALL));
    team.bucket("open").set_public(true);
    let _ = team.run("open", &format!("{create} --yes")).await.expect(1).says(&["anyone can read"]);
    team.apply("one", &create).await;
    let _ = team.run("one", "state move --to s3://open --yes").await.expect(1).says(&["anyone can read"]);
    assert!(team.bucket("open").dump().is_empty());

    team.bucket("one").set_public(true);
    let before = team.bucket("one").dump();
    for line in ["certs rotate ca --yes", "certs rotate encryption-key --yes", "etcd snapshot"] {
        let _ = team.run("one", line).await.expect(1).says(&["anyone can read"]);
    }
    assert!(team.bucket("one").dump() == before);
    let _ = team.run("one", "validate").await.expect(1).says(&["pki.json is public", "state move", "certs rotate ca"]);
    team.apply("one", "state move --to s3://two").await;
    for line in ROTATIONS {
        team.apply("two", line).await;
    }
    let _ = team.run("two", "validate").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn the_backup_of_a_deleted_namesake_lends_neither_keys_nor_network() {
    let team = Team::of(SMALL).await;
    team.copy("one", "backup").await;
    team.apply("one", &format!("delete cluster {NAME}")).await;
    team.apply("two", &format!("create cluster -f {} --set network.cidr=10.152.0.0/16", team.world.spec(SMALL))).await;
    team.world.nodes.inner.bar(Some("the key is refused"));
    let _ = team.run("backup", "recover --yes").await.expect(1).says(&["current keys are not in the store"]);
    team.world.nodes.inner.bar(None);
    let _ = team.run("backup", "recover --yes").await.expect(0).says(&["10.152.0.0/16"]);
    assert!(read_keys(&team, "backup") == read_keys(&team, "two"));
}

#[tokio::test(start_paused = true)]
async fn missing_foreign_and_old_keys_reach_no_node_and_are_read_back() {
    let path = format!("{NAME}/secrets/pki.json");
    let foreign = World::of(SMALL).await.dump().await.remove(&path);
    for case in ["missing", "foreign", "old"] {
        let team = Team::of(SMALL).await;
        let (bucket, old) = (team.bucket("one"), team.bucket("one").dump().remove(&path));
        team.apply("one", "certs rotate encryption-key").await;
        let own = read_keys(&team, "one");
        let mut lines = vec!["certs rotate ca --yes", "certs rotate encryption-key --yes"];
        lines.extend([
            "validate",
            "scale nodes --count 2 --yes",
            "rolling-update --all --yes",
            "upgrade --to 1.34.9 --yes",
            "certs renew --yes",
        ]);
        if case == "missing" {
            bucket.delete(&path, Condition::Always).await.unwrap();
            lines.extend(["update", "update --yes", "repair --yes", "etcd snapshot", "export kubeconfig"]);
        } else {
            bucket.put(&path, if case == "old" { old } else { foreign.clone() }.unwrap(), Condition::Always).await.unwrap();
        }
        let before = (bucket.dump().remove(&path), team.world.nodes.calls());
        for line in lines {
            let ran = team.run("one", line).await.says(&["kubewright recover"]);
            assert!(ran.code != 0 && (bucket.dump().remove(&path), team.world.nodes.calls()) == before, "{case}: {ran}");
        }
        team.apply("one", "recover").await;
        assert!(read_keys(&team, "one") == own, "{case}");
        team.apply("one", "certs rotate encryption-key").await;
    }
}
