//! `dump`: what a support archive holds, and what it never holds.

use std::collections::BTreeMap;
use std::io::Read;

use base64::Engine;
use kubewright::inspect::{DUMP_MARK, Query};

use crate::support::world::{LARGE, NAME, World};

fn texts(value: &serde_json::Value) -> Vec<String> {
    match value {
        serde_json::Value::String(text) => vec![text.clone()],
        serde_json::Value::Array(list) => list.iter().flat_map(texts).collect(),
        serde_json::Value::Object(fields) => fields.values().flat_map(texts).collect(),
        _ => vec![],
    }
}

#[tokio::test(start_paused = true)]
async fn no_secret_that_a_machine_logs_is_in_the_archive() {
    let world = World::of(LARGE).await;
    let _ = world.run(&["certs", "rotate", "encryption-key", "--yes"]).await.expect(0);
    let stored = serde_json::from_slice(&world.dump().await[&format!("{NAME}/secrets/pki.json")]).unwrap();
    let is_secret = |text: &String| text.contains("PRIVATE KEY") || text.len() == 44;
    let lines = texts(&stored).into_iter().flat_map(|text| match text.contains("-----") {
        true => vec![text],
        false => text.split_whitespace().map(String::from).collect(),
    });
    let mut secrets: Vec<String> = lines.filter(is_secret).collect();
    assert!(secrets.len() >= 6, "four private keys, and two generations of the key of Secrets");
    secrets.extend(secrets.clone().iter().map(|secret| base64::engine::general_purpose::STANDARD.encode(secret)));
    secrets.extend(["abcdef.0123456789abcdef", "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJzYSJ9.c2lnbmF0dXJl"].map(String::from));
    secrets.push("-----BEGIN EC PRIVATE KEY-----\nMHcCAQEEIKubeletsOwnKeyThatNoStoreHas\n-----END EC PRIVATE KEY-----".into());
    let log: String = secrets.iter().map(|secret| format!("level=info value={secret} done\n")).collect();
    let said = format!("\n{DUMP_MARK}kubelet.log\nstarted\n{log}stopped\n{DUMP_MARK}../../etc/passwd\nx");
    world.nodes.inner.answer(Query::Dump, "nodes-us-east-1a-1", Ok(&said));
    world.nodes.inner.silence(&world.instance("nodes-us-east-1b-1"));

    let (file, before) = (world.home.path().join("a.tar.zst"), world.everything().await);
    let _ = world
        .run(&["dump", "--out", file.to_str().unwrap()])
        .await
        .expect(0)
        .says(&["5 machines", "nodes-us-east-1b-1 is missing"]);
    assert_eq!(world.everything().await, before);
    let mut files = BTreeMap::new();
    for entry in tar::Archive::new(zstd::Decoder::new(std::fs::File::open(file).unwrap()).unwrap()).entries().unwrap() {
        let (mut entry, mut text) = (entry.unwrap(), String::new());
        entry.read_to_string(&mut text).unwrap();
        files.insert(entry.path().unwrap().to_str().unwrap().split_once('/').unwrap().1.to_owned(), text);
    }
    let kubelet = &files["nodes-us-east-1a-1/kubelet.log"];
    assert!(kubelet.starts_with("started") && kubelet.ends_with("stopped") && files["spec.toml"] == LARGE, "{kubelet}");
    assert!(files.keys().all(|path| path.matches('/').count() <= 1), "{:?}", files.keys());
    for line in secrets.iter().flat_map(|secret| secret.lines()).filter(|line| !line.starts_with("-----")) {
        assert!(files.values().all(|text| !text.contains(line)), "{line}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_machines_of_auto_scaling_groups_are_in_the_archive() {
    let world = World::of(&crate::support::beside::scaled(9, 9)).await;
    super::scaling::serving(&world).iter().take(7).for_each(|member| world.nodes.inner.silence(member));
    let file = world.home.path().join("a.tar.zst");
    let ran = world.run(&["dump", "--out", file.to_str().unwrap()]).await.expect(0);
    let _ = ran.says(&["settings of 3 machines", "2 other machines did not answer"]);
    let mut archive = tar::Archive::new(zstd::Decoder::new(std::fs::File::open(file).unwrap()).unwrap());
    assert_eq!(
        archive.entries().unwrap().filter(|entry| entry.as_ref().unwrap().path().unwrap().ends_with("console.txt")).count(),
        7
    );
}
