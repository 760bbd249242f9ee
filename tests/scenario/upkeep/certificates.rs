//! Certificates that kubeadm makes for a year: their end is shown, and an ended one is told as that.

use jiff::{SignedDuration, Timestamp};
use kubewright::clock::Clock as _;
use kubewright::inspect::Query;
use kubewright::pki::Pki;
use kubewright::pki::expiry;
use kubewright::task::NodeTask;

use crate::support::world::*;

const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1b-1", "control-plane-us-east-1c-1"];

/// What a control plane answers whose certificates end so many days from now, the API server's first; and that day.
fn files(world: &World, days: i64) -> (String, String) {
    let made = |at: Timestamp| Pki::generate(at).unwrap().signers.ca_cert;
    let now = world.clock.now();
    let life = expiry(&made(now)).unwrap().duration_since(now);
    let one = |days: i64| made(now + SignedDuration::from_hours(24 * days) - life);
    let (first, later) = (one(days), one(days + 1));
    let day = expiry(&first).unwrap().strftime("%F").to_string();
    (format!("== scheduler.conf\n{later}== apiserver\n{first}"), day)
}

fn tell(world: &World, days: i64) -> String {
    let (text, day) = files(world, days);
    PLANES.iter().for_each(|slot| world.nodes.inner.answer(Query::Look, slot, Ok(&text)));
    day
}

#[tokio::test(start_paused = true)]
async fn status_and_validate_show_which_certificate_ends_first() {
    let world = World::of(LARGE).await;
    let day = tell(&world, 364);
    let _ = world.run(&["status"]).await.expect(0).says(&[&format!("certs valid until {day}")]);
    let _ = world
        .run(&["validate"])
        .await
        .expect(0)
        .says(&[&format!("Certificates of its control-plane nodes are valid until {day}.")]);
    // One control plane was upgraded a year later than the others.
    let (text, day) = files(&world, 12);
    world.nodes.inner.answer(Query::Look, PLANES[1], Ok(&text));
    let soon = format!("apiserver of {} expires in 12 days ({day}); `kubewright certs renew` renews it", PLANES[1]);
    let _ = world.run(&["status"]).await.expect(0).says(&[&soon]);
    let soon = format!("certificates of {} expire soon, the first (apiserver) on {day}, and nothing has renewed them", PLANES[1]);
    let _ = world.run(&["validate"]).await.expect(1).says(&[&soon, "kubewright certs renew"]);
    let json = world.run(&["status", "-o", "json"]).await.expect(0).out;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(
        (&json["certificates"][0]["slot"], &json["certificates"][0]["certificate"]),
        (&PLANES[1].into(), &"apiserver".into())
    );
    assert_eq!(json["certificates"].as_array().unwrap().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn ended_certificates_are_told_with_the_machine_the_day_and_what_renews_them() {
    let world = World::of(LARGE).await;
    let day = tell(&world, -1);
    // As kubectl says it on the machine.
    let said =
        format!("x509: certificate has expired or is not yet valid: current time 2026-01-01T00:00:00Z is after {day}T00:00:00Z");
    PLANES.iter().for_each(|slot| world.nodes.inner.answer(Query::Readyz, slot, Err(&said)));
    let ran = world.run(&["validate"]).await.expect(1).silent_about("clocks");
    let ran = ran.says(&[&format!("does not work: certificates of {} have expired, the first (apiserver) on {day}", PLANES[0])]);
    let ran = ran.says(&[&format!("kubewright certs renew {NAME} --yes")]);
    assert!(PLANES.iter().all(|slot| flat(&ran.err).contains(&format!("certificates of {slot} have expired"))), "{ran}");
    let _ = world.run(&["status"]).await.expect(0).says(&[&format!("apiserver of {} has expired ({day})", PLANES[0])]);
}

#[tokio::test(start_paused = true)]
async fn a_kubelet_that_crashes_on_its_ended_certificate_is_told_with_what_renews_it() {
    let world = World::of(LARGE).await;
    world.nodes.inner.answer(Query::Readyz, PLANES[1], Err("connection refused"));
    world.nodes.inner.answer(Query::Look, PLANES[1], Ok("fact kubelet failed\nfact certificate expired\n"));
    let ran = world.run(&["validate"]).await.expect(1).silent_about("journalctl");
    let _ = ran.says(&["the kubelet's certificate has expired", &format!("kubewright certs renew {NAME} --yes")]);
}

#[tokio::test(start_paused = true)]
async fn control_planes_that_do_not_tell_keep_nothing_else_from_being_shown() {
    let world = World::of(LARGE).await;
    PLANES.iter().for_each(|slot| world.nodes.inner.answer(Query::Look, slot, Err("no route to host")));
    let ran = world.run(&["status"]).await.expect(0);
    let _ = ran.says(&[
        "control-plane nodes do not report when theirs expire: no route to host",
        "nodes: 3 of 3 joined",
        "no changes pending",
    ]);
    let _ = world.run(&["validate"]).await.expect(0).silent_about("ertificates");
}

#[tokio::test(start_paused = true)]
async fn somebody_who_is_no_administrator_gets_a_way_in_of_his_own() {
    let world = World::of(SMALL).await;
    let file = world.home.path().join("alice.yaml").display().to_string();
    let export = ["export", "kubeconfig", "--kubeconfig", &file];
    let alice = ["--user", "alice", "--group", "developers", "--valid", "12h"];
    let context = format!("alice@{NAME}");
    let _ = world.run(&[&export[..], &alice].concat()).await.expect(0).says(&[&context, "valid until", "auth can-i --list"]);
    let config: serde_json::Value = serde_saphyr::from_str(&std::fs::read_to_string(&file).unwrap()).unwrap();
    assert_eq!((&config["current-context"], &config["users"][0]["name"]), (&context.clone().into(), &context.into()));

    // Both ways stand side by side.
    let _ = world.run(&export).await.expect(0).says(&["get nodes"]);
    let config: serde_json::Value = serde_saphyr::from_str(&std::fs::read_to_string(&file).unwrap()).unwrap();
    assert_eq!((config["users"].as_array().unwrap().len(), &config["current-context"]), (2, &NAME.into()));

    for (args, says) in [
        (&["--group", "developers"][..], "--user"),
        (&["--user", "system:admin"], "system:"),
        (&["--user", "alice", "--group", "system:masters"], "system:"),
        (&["--user", ""], "1 to 64 characters"),
        (&["--valid", "5s"], "shorter than a minute"),
    ] {
        let _ = world.run(&[&export[..], args].concat()).await.expect(64).says(&[says]);
    }
    let _ = world.run(&[&export[..], &["--valid", "100000h"]].concat()).await.expect(1).says(&["cannot outlive"]);
}

#[tokio::test(start_paused = true)]
async fn certificates_are_shown_machine_by_machine_and_renewed_one_control_plane_after_the_other() {
    let world = World::of(LARGE).await;
    let (text, day) = files(&world, 3);
    PLANES.iter().for_each(|slot| world.nodes.inner.answer(Query::Certificates, slot, Ok(&text)));
    // Its machine was off for a year.
    let (ended, _) = files(&world, -2);
    let worker = "nodes-us-east-1b-1";
    let kubelet = ended
        .replace("== scheduler.conf", "== kubelet.crt")
        .replace("== apiserver", "== kubelet-client-current.pem")
        .replace("== scheduler.conf", "== kubelet.crt");
    world.nodes.inner.answer(Query::Certificates, worker, Ok(&kubelet));
    world.nodes.inner.answer(Query::Certificates, "nodes-us-east-1a-1", Err("no route to host"));
    let ran = world.run(&["certs", "status"]).await.expect(0);
    let ran = ran.says(&["apiserver", &day, "3 days", "does not answer: no route to host", "expired"]);
    let _ = ran.says(&[&format!("kubewright certs renew {NAME} --yes")]).silent_about("scheduler.conf");
    let _ = world.run(&["certs", "status", "-o", "wide"]).await.expect(0).says(&["scheduler.conf"]);

    let before = world.everything().await;
    let _ = world.run(&["certs", "renew"]).await.expect(0).says(&["4 machines, one at a time", worker, "Nothing was changed"]);
    assert_eq!(world.everything().await, before);
    let since = world.nodes.inner.tasks().len();
    let _ = world.run(&["certs", "renew", "--yes"]).await.expect(0).says(&["Renewed the certificates of 4 machines"]);
    let done = world.nodes.inner.tasks().split_off(since);
    let wanted: Vec<_> = [(NodeTask::Identify, worker.to_owned())]
        .into_iter()
        .chain(PLANES.map(|slot| (NodeTask::Renew, slot.to_owned())))
        .collect();
    assert_eq!(done, wanted);

    // One that fails keeps those after it as they are.
    let since = world.nodes.inner.tasks().len();
    world.nodes.inner.fail_at(
        NodeTask::Renew,
        PLANES[1],
        "certificates",
        "control-plane node i-9 does not work: nothing is renewed here meanwhile",
    );
    let _ = world.run(&["certs", "renew", "--yes"]).await.expect(7).says(&["i-9 does not work"]);
    assert_eq!(world.nodes.inner.tasks().len(), since + 3);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn what_has_ended_is_renewed_first_and_a_silent_control_plane_holds_nobody_up() {
    let world = World::of(LARGE).await;
    let ended = files(&world, -2).0;
    let kubelet = ended.replace("== scheduler.conf", "== kubelet.crt").replace("== apiserver", "== kubelet-client-current.pem");
    for (slot, answer) in PLANES.into_iter().zip([Err("no route to host"), Ok(kubelet.as_str()), Ok(ended.as_str())]) {
        world.nodes.inner.answer(Query::Certificates, slot, answer);
    }
    world.nodes.inner.fail_at(NodeTask::Renew, PLANES[0], "ssh", "no route to host");
    let since = world.nodes.inner.tasks().len();
    let _ = world.run(&["certs", "renew", "--yes"]).await.expect(7).says(&[PLANES[0], "no route to host"]);
    let order = [(NodeTask::Identify, 1), (NodeTask::Renew, 2), (NodeTask::Renew, 1), (NodeTask::Renew, 0)];
    assert_eq!(world.nodes.inner.tasks().split_off(since), order.map(|(task, n)| (task, PLANES[n].to_owned())));
}
