//! Events in an etcd of the user's. `tests/lab/events_etcd.rs` has a real one.

use kubewright::inspect::Query;

use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";
const WORKS: &str = "ok https://a:2379 7\n";
const DEAD: &str = "failed https://b:2379 it refuses the connection\n";
const FULL: &str = "full https://b:2379 its database is full\n";

async fn set_events(world: &World) {
    let spec =
        world.spec(&format!("{SMALL}\n[etcd.events]\nendpoints = ['https://a:2379', 'https://b:2379']\nca = 'events.crt'\n"));
    let ca = std::path::Path::new(&spec).with_file_name("events.crt");
    std::fs::write(&ca, include_str!("../spec/ca.crt")).unwrap();
    let _ = world.run(&["update", "-f", &spec]).await.expect(0).says(&["/events#https://a:2379", "restarts kube-apiserver"]);
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0);
    std::fs::remove_file(ca).unwrap();
}

fn answer(world: &World, with_new_ca: bool, text: &str) {
    world.nodes.inner.answer(Query::EventsEtcd { with_new_ca }, PLANE, Ok(text));
}

#[tokio::test(start_paused = true)]
async fn validate_fails_while_no_member_stores_events_and_until_the_table_is_removed() {
    let world = World::of(SMALL).await;
    set_events(&world).await;
    // The state has the CA.
    let _ = world.run(&["update", "--set", "kubelet.maxPods=50"]).await.expect(0);
    for (text, code) in [(format!("{DEAD}{WORKS}").as_str(), 0), (FULL, 1), (DEAD, 1)] {
        answer(&world, false, text);
        let _ = world.run(&["validate"]).await.expect(code).says(&["etcd.events fails", "https://b:2379"]);
    }
    let _ = world.run(&["update", "-f", &world.spec(SMALL), "--yes"]).await.expect(0);
    let _ = world.run(&["validate"]).await.expect(0).silent_about("etcd.events");
}

#[tokio::test(start_paused = true)]
async fn a_restore_and_a_new_ca_wait_for_it() {
    let world = World::of(SMALL).await;
    set_events(&world).await;
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    for (text, code) in [(DEAD, 5), (format!("{DEAD}{WORKS}").as_str(), 0), (FULL, 0)] {
        answer(&world, false, text);
        let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(code);
    }
    let _ = world.run(&["certs", "rotate", "ca", "--yes"]).await.expect(0);
    for (text, code) in [(format!("{DEAD}{WORKS}").as_str(), 5), (WORKS, 0)] {
        answer(&world, true, text);
        let _ = world.run(&["certs", "rotate", "ca", "--finish", "--force", "--yes"]).await.expect(code);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_cannot_tell_is_a_warning_and_holds_only_a_new_ca_back() {
    let world = World::of(SMALL).await;
    set_events(&world).await;
    for with_new_ca in [false, true] {
        world.nodes.inner.answer(Query::EventsEtcd { with_new_ca }, PLANE, Err("no route to host"));
    }
    let _ = world.run(&["validate"]).await.expect(0).says(&["etcd.events could not be checked", "no route to host"]);
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(0);
    let _ = world.run(&["certs", "rotate", "ca", "--yes"]).await.expect(0);
    let _ = world.run(&["certs", "rotate", "ca", "--finish", "--force", "--yes"]).await.expect(7).says(&["no route to host"]);
}
