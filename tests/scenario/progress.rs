//! Rolls of workers whose Nodes somebody has deleted, cordoned, or keeps uncordoning.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use kubewright::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes};
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::inspect::Query;
use kubewright::inspect::objects::Replies;
use kubewright::recipe::Fleet;
use kubewright::run::{Env, OperationError};
use kubewright::store::Location;
use kubewright::task::NodeTask;
use serde_json::Value;

use crate::support::world::{Ran, SMALL, Strict, World, edit};

const WORKER: &str = "nodes-us-east-1a-1";

/// Machines of which some have another Node than kubewright has left them with.
#[derive(Clone)]
struct Meddled {
    inner: Strict,
    instances: Vec<String>,
    /// `None`: their Nodes are deleted.
    unschedulable: Option<bool>,
}

#[async_trait]
impl Nodes for Meddled {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.inner.write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        tokio::time::sleep(Duration::from_secs(10)).await;
        self.inner.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.inner.etcd(work, slot, fleet, events).await
    }
}

#[async_trait]
impl NodeReader for Meddled {
    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        let answer = self.inner.ask(query.clone(), slot, fleet).await?;
        let Query::Objects(requests) = query else { return Ok(answer) };
        let Replies { time, replies } = Replies::parse(&answer, requests.len()).unwrap();
        let mut responses = Vec::from_iter(replies.iter().map(|reply| (reply.status, reply.body.parse::<Value>().unwrap())));
        let is_meant = |node: &Value| self.instances.iter().any(|id| node["metadata"]["name"] == **id);
        for nodes in responses.iter_mut().filter_map(|(_, list)| list.get_mut("items")?.as_array_mut()) {
            match self.unschedulable {
                None => nodes.retain(|node| !is_meant(node)),
                Some(value) => {
                    nodes.iter_mut().filter(|node| is_meant(node)).for_each(|node| node["spec"]["unschedulable"] = value.into())
                }
            }
        }
        Ok(kubewright::bootstrap::fake::api::print_responses(time, &responses))
    }
}

struct WithNodes<'a>(&'a World, Meddled);

#[async_trait]
impl Outside for WithNodes<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let nodes = self.1.clone();
        Ok(Env { make_nodes: Arc::new(move |_, _| Arc::new(nodes.clone())), ..self.0.env(state, command).await? })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.0.clock()
    }

    fn home(&self) -> Option<std::path::PathBuf> {
        self.0.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.0.variable(name)
    }

    async fn interrupted(&self) {
        self.0.interrupted().await;
    }
}

fn list_workers(world: &World) -> Vec<String> {
    let all = world.cloud.edit(|account| Vec::from_iter(account.instances.values().map(|one| one.seen.clone())));
    all.into_iter().filter(|one| one.is_live() && one.machine_type == "t3.large").map(|one| one.id).collect()
}

/// Runs a command while the Nodes of all present workers are so.
async fn run_meddled(world: &World, unschedulable: Option<bool>, line: &str) -> Ran {
    let outside = WithNodes(world, Meddled { inner: world.nodes.clone(), instances: list_workers(world), unschedulable });
    let (streams, captured) = Streams::captured();
    let command = kubewright::cli::run(&Vec::from_iter(line.split(' ')), streams, &outside);
    let code = tokio::time::timeout(Duration::from_secs(3600), command).await.expect("the command does not end");
    Ran::of(line.into(), code, &captured)
}

#[tokio::test(start_paused = true)]
async fn a_worker_without_a_node_is_replaced() {
    for spec in [SMALL.to_owned(), crate::support::beside::scaled(1, 2)] {
        let world = World::of(&spec).await;
        let old = list_workers(&world).remove(0);
        let _ = run_meddled(&world, None, &format!("delete instance {old} --yes")).await.expect(0);
        assert!(matches!(&list_workers(&world)[..], [new] if *new != old));
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_step_without_effect_stops_the_roll_and_update_keeps_the_replacement() {
    let world = World::of(SMALL).await;
    let old = world.instance(WORKER);
    let ran = run_meddled(&world, Some(false), &format!("delete instance {old} --yes")).await;
    let _ = ran.expect(1).says(&["no progress", &format!("cordon {WORKER}")]);
    let _ = world.enter("update --yes").await.expect(0);
    assert!(matches!(&list_workers(&world)[..], [new] if *new != old));
    let _ = world.enter("status").await.silent_about("unfinished");
}

#[tokio::test(start_paused = true)]
async fn each_cordoned_worker_is_drained_after_a_new_one_has_joined() {
    for count in 1..=3 {
        let sized = format!("count = {count}\nmachine_type = \"t3.large\"");
        let world = World::of(&edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", &sized)).await;
        let before = world.nodes.inner.tasks().len();
        let _ = run_meddled(&world, Some(true), "rolling-update --all --instance-group nodes --yes").await.expect(0);
        let pair = [NodeTask::JoinWorker, NodeTask::Evict];
        let tasks = world.nodes.inner.tasks().into_iter().skip(before).map(|(task, _)| task);
        assert_eq!(Vec::from_iter(tasks.filter(|task| pair.contains(task))), pair.repeat(count));
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_in_place_drains_cordoned_workers_one_at_a_time() {
    let world = World::of(&edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"")).await;
    let _ = run_meddled(&world, Some(true), "upgrade --to 1.34.9 --force --yes").await.expect(0);
    let pair = [NodeTask::Evict, NodeTask::Uncordon];
    let tasks = world.nodes.inner.tasks().into_iter().filter(|(task, slot)| slot.starts_with("nodes") && pair.contains(task));
    assert_eq!(Vec::from_iter(tasks.map(|(task, _)| task)), pair.repeat(2));
}
