//! Labels and taints of Nodes where more than an update is at work: restores of etcd, and states that were made anew.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use kubewright::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes};
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::cluster::Marks;
use kubewright::recipe::Fleet;
use kubewright::run::{Env, OperationError};
use kubewright::store::{Condition, Location, Objects as _};
use kubewright::task::NodeTask;

use crate::support::world::*;

/// The same world, whose restores put on Nodes what `kubectl` would.
struct Labelled<'a>(&'a World);

#[async_trait]
impl Outside for Labelled<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let (env, nodes) = (self.0.env(state, command).await?, self.0.nodes.clone());
        Ok(Env { make_nodes: Arc::new(move |_, _| Arc::new(Labelling(nodes.clone()))), ..env })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.0.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.0.variable(name)
    }

    async fn interrupted(&self) {
        self.0.interrupted().await;
    }
}

struct Labelling(Strict);

#[async_trait]
impl Nodes for Labelling {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self.0.reader()
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.0.write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        self.0.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        let answer = self.0.etcd(work, slot, Arc::clone(&fleet), events).await?;
        if let EtcdWork::Labels { of } = work {
            let machine = &fleet.machines[of];
            let wanted = fleet.group_of(machine).unwrap().marks();
            let (labels, taints) = machine.marks.lost(&wanted);
            let mut all = self.0.marks.lock().unwrap();
            let have = all.entry(machine.instance.clone()).or_default();
            have.labels.retain(|key, _| !labels.contains(&key.as_str()));
            have.taints.retain(|taint| !taints.contains(&(taint.key.as_str(), taint.effect)));
            have.labels.extend(wanted.labels);
            have.taints.extend(wanted.taints.into_iter().filter(|taint| !machine.marks.taints.contains(taint)));
        }
        Ok(answer)
    }
}

/// Workers whose driver takes a taint away once it is ready.
fn spec(tier: &str, count: u32, taints: &str) -> String {
    let nodes = |count: u32| format!("name = \"nodes\"\nrole = \"node\"\ncount = {count}");
    let text = edit(SMALL, &nodes(1), &nodes(count));
    format!("{text}labels = {{ tier = \"{tier}\" }}\ntaints = [\"example.com/starting=true:NoExecute\"{taints}]\n")
}

/// The label, and the keys of the taints, that a worker's Node has.
fn of(world: &World, slot: &str) -> (String, Vec<String>) {
    let marks: Marks = world.nodes.marks.lock().unwrap()[&world.instance(slot)].clone();
    let mut taints: Vec<String> = marks.taints.into_iter().map(|taint| taint.key).collect();
    taints.sort();
    (marks.labels.get("tier").cloned().unwrap_or_default(), taints)
}

fn driver_is_ready(world: &World) {
    for marks in world.nodes.marks.lock().unwrap().values_mut() {
        marks.taints.retain(|taint| taint.key != "example.com/starting");
    }
}

const OLD: &str = "nodes-us-east-1a-1";
const NEW: &str = "nodes-us-east-1a-2";
const DEDICATED: &str = ", \"dedicated=web:NoSchedule\"";

#[tokio::test(start_paused = true)]
async fn a_restore_gives_a_node_what_changed_since_the_snapshot_and_one_that_registers_anew_everything() {
    let world = World::of(&spec("a", 1, "")).await;
    driver_is_ready(&world);
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    let then = world.nodes.marks.lock().unwrap().clone();
    tokio::time::sleep(Duration::from_secs(3600)).await;
    let _ = world.run(&["update", "-f", &world.spec(&spec("b", 2, DEDICATED)), "--yes"]).await.expect(0);

    // The API knows what it knew at the time of the snapshot: one worker, with its old label.
    for (instance, marks) in world.nodes.marks.lock().unwrap().iter_mut() {
        *marks = then.get(instance).cloned().unwrap_or_default();
    }
    let plane = "control-plane-us-east-1a-1";
    let node = |slot: &str| {
        let ready = serde_json::json!({"conditions": [{"type": "Ready", "status": "True"}]});
        serde_json::json!({"metadata": {"name": world.instance(slot)}, "status": ready})
    };
    let known = serde_json::json!({"items": [node(plane), node(OLD)]}).to_string();
    crate::support::recorded::show_list(&world.nodes.inner, "nodes", &known);
    let (streams, captured) = Streams::captured();
    let args = ["etcd", "restore", "latest", "--yes"];
    let code = kubewright::cli::run(&args, streams, &Labelled(&world)).await;
    assert_eq!(code, 0, "{}{}", captured.out.text(), captured.err.text());
    assert_eq!(of(&world, OLD), ("b".into(), vec!["dedicated".into()]), "the driver's taint stays away");
    assert_eq!(of(&world, NEW), ("b".into(), vec!["dedicated".into(), "example.com/starting".into()]));
}

#[tokio::test(start_paused = true)]
async fn labels_and_taints_that_change_after_a_state_was_made_anew_are_planned() {
    let world = World::of(&spec("a", 1, "")).await;
    driver_is_ready(&world);
    world.memory().delete(&format!("{NAME}/state.json"), Condition::Always).await.unwrap();
    let _ = world.run(&["recover", NAME, "--yes"]).await.expect(0);
    let changed = world.spec(&spec("b", 1, DEDICATED));
    let ran = world.run(&["update", "-f", &changed]).await.expect(0);
    let ran = ran.says(&["~ label tier: a -> b", "+ taint dedicated=web:NoSchedule"]);
    let _ = ran.silent_about("example.com/starting");
    let _ = world.run(&["update", "-f", &changed, "--yes"]).await.expect(0);
    assert_eq!(of(&world, OLD), ("b".into(), vec!["dedicated".into()]));
    let _ = world.settled().await;
}
