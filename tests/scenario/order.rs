//! Every command during every unfinished operation, by the table that the manual prints.

use kubewright::cloud::fake::Fault;
use kubewright::task::NodeTask;

use crate::support::sweep::thin;
use crate::support::world::{Loss, NAME, SMALL, World, with_etcd_volume};

const PLANE: &str = "control-plane-us-east-1a-1";
const WORKER: &str = "nodes-us-east-1a-1";

/// A cluster in the middle of an operation, and the words that name it.
async fn interrupt(operation: &str) -> (World, &'static str) {
    interrupt_in(World::of(SMALL).await, operation).await
}

async fn interrupt_in(world: World, operation: &str) -> (World, &'static str) {
    let _ = world.enter("etcd snapshot").await.expect(0);
    let (fault, command, words) = match operation {
        "deletion" => (None, &*format!("delete cluster {NAME}"), "the deletion of"),
        "stopped" => (None, "stop", "has been stopped"),
        "restore" => (None, "etcd restore latest", "a restore of etcd is not finished"),
        "CA rotation" => (None, "certs rotate ca", "a rotation of the CAs is not finished"),
        "key rotation" => (Some((NodeTask::Rekey, PLANE)), "certs rotate encryption-key", "encryption key is not finished"),
        "upgrade" => (Some((NodeTask::Upgrade, WORKER)), "upgrade --to 1.34.9", "must be finished first"),
        "rolling update" => {
            (Some((NodeTask::Evict, WORKER)), "rolling-update --all --instance-group nodes", "a rolling update is not finished")
        }
        "update" => (Some((NodeTask::JoinWorker, "nodes-us-east-1a-2")), "scale nodes --count 2", "is not fully applied"),
        "trial" => (None, "upgrade --to 1.35.4 --trial", "a trial of Kubernetes 1.35.4"),
        other => panic!("the manual names an unknown operation: {other}"),
    };
    if let Some((task, slot)) = fault {
        world.nodes.inner.fail_at(task, slot, "step", "it broke");
    }
    if operation == "restore" {
        world.nodes.inner.fail_etcd("etcd-stop", PLANE, "it broke");
    }
    if operation == "deletion" {
        world.cloud.fail_with(|call| call.change.as_ref().map(|_| Fault::refused("AccessDenied", "denied by the test")));
    }
    let _ = world.enter(&format!("{command} --yes")).await;
    world.cloud.fail_with(|_| None);
    (world, words)
}

/// A command of the manual with the arguments that make it do something.
fn complete(command: &str) -> String {
    let arguments = match command {
        "update" => " --set tags.team=red --yes",
        "scale" => " nodes --count 3 --yes",
        "upgrade" => " --to 1.34.9 --yes",
        "upgrade --trial" => " --to 1.35.4 --yes",
        "delete instance" => &format!(" {WORKER} --yes"),
        "delete cluster" => &format!(" {NAME} --yes"),
        "bake" => " nodes --yes",
        "etcd snapshot" => " --keep 1",
        "etcd restore" => " latest --yes",
        "get" => " instances",
        "validate" | "etcd status" | "history" => "",
        _ => " --yes",
    };
    format!("{command}{arguments}")
}

#[tokio::test(start_paused = true)]
async fn every_command_runs_or_is_refused_as_the_manual_says() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/unfinished.md")).unwrap();
    let rows = page.lines().skip_while(|line| !line.starts_with("| command |")).take_while(|line| line.starts_with('|'));
    let rows: Vec<Vec<&str>> = rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect()).collect();
    // The two operations that only hosts have are tested in `adoption`.
    assert_eq!(rows[0].len() - 1, kubewright::run::Operation::ALL.len() - 2);
    for (column, operation) in thin(rows[0].iter().enumerate().skip(1)) {
        let (base, words) = interrupt(operation).await;
        for row in &rows[2..] {
            for command in row[0].split(", ").map(|command| complete(command.trim_matches('`'))) {
                let world = base.duplicate().await;
                let before = (world.everything().await, world.nodes.calls());
                let ran = world.enter(&command).await;
                let is_refused = ran.code == 5 && crate::support::world::flat(&ran.err).contains(words);
                assert!(!ran.err.contains("Usage:"), "{ran}");
                assert!(row[column] == "depends" || is_refused == (row[column] != "yes"), "during {operation}:\n{ran}");
                assert!(row[column] != "no" || (world.everything().await, world.nodes.calls()) == before, "{operation}:\n{ran}");
            }
        }
        if rows[2][column] == "limited" {
            let _ = base.enter("update --set ssh.access=198.51.100.0/24 --yes").await.expect(0).says(&["198.51.100.0/24"]);
        }
        let status = base.enter("status").await.expect(0).says(&["unfinished", words]);
        let next = status.suggestions.last().unwrap();
        let _ = base.enter(next.trim_start_matches("kubewright ")).await.expect(0);
        if *operation == "trial" {
            let _ = base.enter("upgrade --finish --yes").await.expect(0);
        }
        if *operation == "deletion" {
            let _ = base.enter("status").await.says(&[words]);
            let _ = base.enter("update --yes").await.expect(0);
        }
        let _ = base.enter("status").await.silent_about(words);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_loses_its_last_member_gets_another_one_from_update() {
    let (world, _) = interrupt("restore").await;
    world.lose(PLANE, Loss::Terminated);
    let _ = world.enter("update --yes").await.expect(0).says(&["etcd is restored from the snapshot"]);
    let _ = world.settled().await;
    let _ = world.enter("etcd restore latest --yes").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn commands_without_a_plan_say_that_the_cluster_is_stopped() {
    let (world, words) = interrupt("stopped").await;
    for command in ["ssh nodes -- true", "logs nodes", "dump", "validate", "proxy"] {
        let _ = world.enter(command).await.expect(5).says(&[words, "kubewright start"]).silent_about("plan");
    }
}

#[tokio::test(start_paused = true)]
async fn a_control_plane_that_is_lost_during_an_operation_gets_its_data_back() {
    let operations = ["CA rotation", "key rotation", "upgrade", "rolling update", "update", "trial"];
    for (operation, command) in thin(
        operations
            .into_iter()
            .flat_map(|one| ["update --yes", "etcd restore latest --yes", "repair --yes"].map(|command| (one, command))),
    ) {
        let (world, _) = interrupt_in(World::of(&with_etcd_volume(SMALL)).await, operation).await;
        world.nodes.inner.write_etcd(b"last");
        world.lose(PLANE, Loss::Terminated);
        let _ = world.enter(command).await.expect(0);
        assert_eq!(world.nodes.inner.etcd_data(PLANE), b"last", "{operation}");
        assert!(world.state().etcd_recovery.is_none(), "{operation}");
    }
}
