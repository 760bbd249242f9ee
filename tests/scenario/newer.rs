//! What a newer release has stored beside the state is called newer too, and stays.

use kubewright::digest::sha256;
use serde_json::Value;

use crate::support::world::*;

#[tokio::test(start_paused = true)]
async fn no_recovery_replaces_the_last_copy_of_a_newer_state() {
    let world = World::on_disk();
    world.create(SMALL).await;
    write(&world.folder().join(NAME).join("state.json.previous"), br#"{"format": 99}"#);
    write(&world.folder().join(NAME).join("state.json"), b"{");
    let before = world.dump().await;
    for flags in ["--previous --yes", "--yes"] {
        let _ = world.enter(&format!("recover {NAME} {flags}")).await.expect(1).says(&["newer kubewright"]);
        assert!(world.dump().await == before, "{flags}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unknown_key_is_never_dropped() {
    let (world, path) = (World::of(SMALL).await, format!("{NAME}/secrets/pki.json"));
    let mut keys: Value = serde_json::from_slice(&world.dump().await[&path]).unwrap();
    keys["future.key"] = serde_json::json!({"a": 1});
    world.restore(&[(path.clone(), keys.to_string().into_bytes())].into()).await;
    for command in ["certs rotate encryption-key --yes", "certs rotate ca --yes", "recover --yes"] {
        let _ = world.enter(command).await.expect(5).says(&["newer kubewright", "future.key"]);
        assert!(world.dump().await[&path] == keys.to_string().into_bytes(), "{command}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_with_an_unknown_field_is_not_damaged() {
    let world = World::of(SMALL).await;
    let _ = world.enter("etcd snapshot").await.expect(0);
    let (path, bytes) =
        world.dump().await.into_iter().find(|(path, _)| path.contains("/etcd/") && path.ends_with(".json")).unwrap();
    let mut described: Value = serde_json::from_slice(&bytes).unwrap();
    described["snapshot"]["future"] = 1.into();
    described["checksum"] = "".into();
    described["checksum"] = sha256(format!("{described:#}")).into();
    world.restore(&[(path, format!("{described:#}").into_bytes())].into()).await;
    let _ = world.enter("etcd list").await.says(&["newer kubewright"]).silent_about("metadata is damaged");
}
