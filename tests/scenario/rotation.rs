//! The key of Secrets in generations: rotated, stopped in the middle, and older snapshots restored.

use kubewright::task::NodeTask;

use crate::support::world::*;

const ROTATE: [&str; 4] = ["certs", "rotate", "encryption-key", "--yes"];

/// What API servers were given since so many tasks, without repeats.
fn given(world: &World, since: usize) -> Vec<String> {
    let asked = world.nodes.inner.asked().into_iter().skip(since);
    let mut all: Vec<String> = asked.map(|asked| format!("{} {}", asked.task.as_str(), asked.keys.join(" "))).collect();
    all.dedup();
    all
}

#[tokio::test(start_paused = true)]
async fn a_restore_brings_older_keys_back_and_the_rotation_retires_them_again() {
    let world = World::of(LARGE).await;
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    let (before, since) = (world.everything().await, world.nodes.inner.tasks().len());
    let _ = world.run(&ROTATE[..3]).await.expect(0).says(&["Rotation to key2", "3 API servers", "Nothing was changed"]);
    assert_eq!(world.everything().await, before);
    let _ = world.run(&ROTATE).await.expect(0).says(&["key2 encrypts every Secret"]);
    assert_eq!(given(&world, since), ["rekey key1 key2", "rekey key2 key1", "encrypt key2 key1", "rekey key2"]);
    let _ = world.run(&ROTATE).await.expect(0).says(&["key3"]);

    let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(0).says(&["certs rotate encryption-key"]);
    let since = world.nodes.inner.tasks().len();
    let _ = world.run(&ROTATE).await.expect(0);
    assert_eq!(given(&world, since), ["rekey key3 key2 key1", "encrypt key3 key2 key1", "rekey key3"]);
}

#[tokio::test(start_paused = true)]
async fn no_key_is_retired_while_a_secret_has_it_and_a_new_control_plane_gets_both() {
    let world = World::of(LARGE).await;
    world.nodes.inner.fail_at(NodeTask::Encrypt, "control-plane-us-east-1a-1", "encrypt", "2 Secrets still have an older key");
    let _ = world.run(&ROTATE).await.expect(7).says(&["2 Secrets"]);
    let _ = world.run(&["certs", "status"]).await.expect(0).says(&["a rotation is not finished"]);
    world.lose("control-plane-us-east-1b-1", Loss::Terminated);
    let _ = world.run(&ROTATE).await.expect(5).says(&["2 serve, the spec has 3"]);
    let since = world.nodes.inner.tasks().len();
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    assert!(given(&world, since).contains(&"prepare key2 key1".to_owned()));
    let _ = world.run(&ROTATE).await.expect(0).says(&["key2 encrypts"]);
}
