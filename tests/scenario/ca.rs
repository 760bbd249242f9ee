//! The CAs: brought by the user, rotated in two halves, and followed by pods and Auto Scaling groups.

use kubewright::inspect::Query;
use kubewright::task::NodeTask;

use crate::support::beside::{scaled, with_pod_roles};
use crate::support::racks::rack;
use crate::support::world::*;

const BEGIN: [&str; 4] = ["certs", "rotate", "ca", "--yes"];
const FINISH: [&str; 5] = ["certs", "rotate", "ca", "--finish", "--yes"];
const PLANE: &str = "control-plane-us-east-1a-1";

/// A directory with a CA that expires so many days from the world's now.
fn own(world: &World, name: &str, days: i64) -> String {
    padded(world, name, days, 0)
}

/// The same with a certificate that is longer by so many random bytes. With 1,100 it has the size of one for RSA-4096.
fn padded(world: &World, name: &str, days: i64, bytes: usize) -> String {
    let (directory, key) = (world.home.path().join(name), rcgen::KeyPair::generate().unwrap());
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let mut padding = vec![0; bytes];
    aws_lc_rs::rand::fill(&mut padding).unwrap();
    params.custom_extensions.push(rcgen::CustomExtension::from_oid_content(&[1, 3, 6, 1, 4, 1, 32473], padding));
    let now = kubewright::clock::Clock::now(world.clock.as_ref()).as_second();
    params.not_after = time::OffsetDateTime::from_unix_timestamp(now + days * 86_400).unwrap();
    std::fs::create_dir(&directory).unwrap();
    write(&directory.join("ca.crt"), params.self_signed(&key).unwrap().pem().as_bytes());
    write(&directory.join("ca.key"), key.serialize_pem().as_bytes());
    directory.display().to_string()
}

async fn keys(world: &World) -> String {
    String::from_utf8(world.dump().await.remove(&format!("{NAME}/secrets/pki.json")).unwrap()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_second_half_waits_for_pods_and_nothing_is_replaced() {
    let world = World::of(LARGE).await;
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    let pods = [
        ("ReplicaSet", "web-7d", 2020),
        ("ReplicaSet", "web-7d", 2021),
        ("Job", "a;b", 2020),
        ("Job", "newer", 2030),
        ("Job", "queued", 2020),
    ];
    let volumes = serde_json::json!([{"projected": {"sources": [{"configMap": {"name": "kube-root-ca.crt"}}]}}]);
    let build_pod = |(kind, name, year)| {
        let metadata = serde_json::json!({
            "namespace": "shop", "labels": {"pod-template-hash": "7d"}, "ownerReferences": [{"kind": kind, "name": name}],
            "creationTimestamp": format!("{year}-01-01T00:00:00Z"),
        });
        serde_json::json!({"metadata": metadata, "spec": {"volumes": volumes, "nodeName": (name != "queued").then_some("i-1")}})
    };
    world.nodes.inner.show("pods", pods.map(build_pod));
    world.nodes.inner.answer(Query::OldCa(2), PLANE, Ok("since 2025-01-01T00:00:00Z\nsecret ci token\n"));
    let (before, first) = (world.everything().await, keys(&world).await);
    let told = ["kubectl -n shop rollout restart deployment/web", "job/a_b in shop", "token in ci", "export kubeconfig"];
    let _ = world
        .run(&BEGIN[..3])
        .await
        .expect(0)
        .says(&told)
        .says(&["generation 2", "Nothing was changed"])
        .silent_about("job/newer")
        .silent_about("job/queued");
    let _ = world.run(&FINISH).await.expect(5).says(&["has begun"]);
    assert_eq!(world.everything().await, before);

    let _ = world.run(&BEGIN).await.expect(0).says(&told).says(&["--finish --yes"]);
    let tasks = world.nodes.inner.tasks().len();
    let _ = world.run(&BEGIN).await.expect(0).says(&["generation 2"]);
    let _ = world.run(&FINISH).await.expect(5).says(&["deployment/web in shop", "--force"]);
    let _ = world.run(&["upgrade", "--to", "1.34.3"]).await.expect(5).says(&["rotation of the CAs"]);
    let _ = world.run(&["validate"]).await.says(&["still trusted"]);
    assert_eq!(world.nodes.inner.tasks().len(), tasks);

    let _ = world.run(&[&FINISH[..], &["--force"]].concat()).await.expect(0).says(&["no longer trusted"]);
    let _ = world.run(&FINISH[..4]).await.expect(0).says(&["is finished"]);
    assert_eq!(world.everything().await.0, before.0);
    let (first, last): (serde_json::Value, _) = (serde_json::from_str(&first).unwrap(), keys(&world).await);
    for name in ["ca.key", "etcd-ca.key", "front-proxy-ca.key", "sa.key"] {
        assert!(!last.contains(&first[name].to_string()), "{name}");
    }
    let _ = world.settled().await;
    let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(0).says(&["an old CA: deployment/web in shop"]);
    assert_eq!(world.nodes.inner.tasks().last().unwrap().0, NodeTask::PublishCa);
}

#[tokio::test(start_paused = true)]
async fn auto_scaling_groups_are_rolled_before_the_servers_change_and_the_issuer_has_both_keys() {
    let world = World::of(&with_pod_roles(&scaled(1, 3), &["a"])).await;
    let published =
        || world.cloud.edit(|account| account.public_objects.values().map(|text| text.matches("\"kid\"").count()).sum::<usize>());
    let forced = [&FINISH[..], &["--force"]].concat();
    let _ = world.run(&BEGIN).await.expect(0).says(&["rolling-update"]);
    assert_eq!(published(), 2);
    for command in ["update", "rolling-update"] {
        let _ = world.run(&forced).await.expect(5).says(&[&format!("kubewright {command} {NAME} --yes")]);
        let _ = world.run(&[command, "--yes"]).await.expect(0);
    }
    let _ = world.run(&FINISH).await.expect(0).says(&["kubewright update"]);
    assert_eq!(published(), 1);
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["rolling-update"]);
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn hosts_stay_the_clusters_own_through_two_rotations() {
    let world = World::of(&rack("", &[5], &[1, 2], &[4])).await;
    for command in [&BEGIN[..], &FINISH, &BEGIN, &FINISH] {
        let _ = world.run(command).await.expect(0);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_spec_cannot_hold_an_own_ca_so_the_command_after_a_dry_run_names_it() {
    let desk = crate::scenario::desk::Desk::new();
    let flag = format!("--ca-dir {}", own(&desk.world, "own", 900));
    let ran = desk.run(&format!("create cluster dev --zones us-east-1a {flag} --dry-run")).await;
    let _ = ran.expect(0).says(&[&format!("create cluster -f FILE {flag}")]);
}

#[tokio::test(start_paused = true)]
async fn an_own_ca_is_taken_at_create_or_by_a_rotation_and_validate_tells_when_it_expires() {
    let world = World::new();
    let (spec, short, long) = (world.spec(SMALL), own(&world, "short", 40), own(&world, "long", 900));
    let create = async |directory: &str| world.run(&["create", "cluster", "-f", &spec, "--ca-dir", directory, "--yes"]).await;
    let _ = create("nowhere").await.expect(1).says(&["none of ca.crt"]);
    let _ = create(&own(&world, "ending", 9)).await.expect(1).says(&["valid only until"]);
    assert!(world.dump().await.is_empty());
    world.nodes.inner.fail_at(NodeTask::Init, PLANE, "init", "no");
    let _ = create(&short).await.expect(7);
    let _ = create(&long).await.expect(5).says(&["other CAs"]);
    let _ = create(&short).await.expect(0);
    let _ = world.run(&["validate"]).await.expect(0).says(&["the CA `ca` expires on", "certs rotate ca"]);
    tokio::time::advance(std::time::Duration::from_secs(20 * 86_400)).await;
    let _ = world.run(&["validate"]).await.expect(1).says(&["the CA `ca` expires on"]);

    let to = async |directory: &str| world.run(&[&BEGIN[..], &["--ca-dir", directory]].concat()).await;
    let _ = to(&own(&world, "next", 900)).await.expect(0);
    let _ = to(&long).await.expect(5).says(&["other CAs is in progress"]);
    let _ = world.run(&FINISH).await.expect(0);
    let next = world.home.path().join("next");
    let _ = to(next.to_str().unwrap()).await.expect(5).says(&["uses the key"]);
    assert!(keys(&world).await.contains(&serde_json::json!(std::fs::read_to_string(next.join("ca.key")).unwrap()).to_string()));
    let _ = world.run(&["validate"]).await.expect(0).silent_about("the CA `ca`");
}

#[tokio::test(start_paused = true)]
async fn the_commands_of_kops_name_the_rotation() {
    for verb in ["promote", "distrust"] {
        let _ = World::new().run(&[verb, "keypair", "all"]).await.expect(64).says(&["kubewright certs rotate ca"]);
    }
}

#[tokio::test(start_paused = true)]
async fn two_large_cas_fit_into_user_data() {
    let world = World::new();
    let (spec, first, second) =
        (world.spec(&scaled(1, 3)), padded(&world, "first", 900, 1100), padded(&world, "second", 900, 1100));
    let _ = world.run(&["create", "cluster", "-f", &spec, "--ca-dir", &first, "--yes"]).await.expect(0);
    let _ = world.run(&[&BEGIN[..], &["--ca-dir", &second]].concat()).await.expect(0);
    for command in [&["update", "--yes"][..], &["rolling-update", "--yes"], &FINISH] {
        let _ = world.run(command).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_ca_that_does_not_fit_into_user_data_is_refused_before_anything_changes() {
    let is_refused = async |world: &World, command: &[&str]| {
        let before = world.everything().await;
        let _ = world.run(command).await.expect(5).says(&["user data", "16384"]);
        assert!(world.everything().await == before, "{command:?}");
    };
    let world = World::new();
    let huge = padded(&world, "huge", 900, 6000);
    is_refused(&world, &["create", "cluster", "-f", &world.spec(&scaled(1, 3)), "--ca-dir", &huge, "--yes"]).await;
    let _ = world.run(&["create", "cluster", "-f", &world.spec(SMALL), "--ca-dir", &huge, "--yes"]).await.expect(0);
    is_refused(&world, &["update", "-f", &world.spec(&scaled(1, 3)), "--yes"]).await;
    is_refused(&World::of(&scaled(1, 3)).await, &[&BEGIN[..], &["--ca-dir", &huge]].concat()).await;
}
