//! Machines in memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use kubewright::bootstrap::{EtcdWork, Events, FakeNodes, NodeError, NodeReader, Nodes};
use kubewright::cluster::Marks;
use kubewright::inspect::Query;
use kubewright::recipe::Fleet;
use kubewright::task::NodeTask;

/// Nodes that insist on what the real ones need, and know what the API knows of each Node.
#[derive(Clone, Default)]
pub struct Strict {
    pub inner: FakeNodes,
    pub marks: Arc<Mutex<BTreeMap<String, Marks>>>,
    /// So many tasks from now, one never ends: the place to kill a run, before or after the task is done.
    pub hang: Arc<Mutex<Option<(usize, bool)>>>,
    pub hung: Arc<tokio::sync::Notify>,
    /// How long work on etcd takes.
    pub etcd_takes: Arc<Mutex<Duration>>,
    /// How long a machine takes to say which of its files were touched.
    pub comparison_takes: Arc<Mutex<Duration>>,
    /// Task, slot and instance of the one that never ends.
    pub victim: Arc<Mutex<Option<(NodeTask, String, String)>>>,
    /// The workloads, if a test has deployed some. A fork has none.
    pub kube: Arc<Mutex<Option<super::kube::Kube>>>,
}

impl Strict {
    /// Nodes of their own, which start equal.
    pub fn fork(&self) -> Self {
        let marks = Arc::new(Mutex::new(self.marks.lock().unwrap().clone()));
        Self { inner: self.inner.fork(), marks, ..Self::default() }
    }

    /// How often machines were asked to do something.
    pub fn calls(&self) -> usize {
        self.inner.asked().len() + self.inner.etcd_works().len()
    }

    /// Whether the task that begins now never ends, and is done nevertheless.
    fn hangs(&self) -> Option<bool> {
        let mut hang = self.hang.lock().unwrap();
        match hang.take() {
            Some((0, done)) => Some(done),
            Some((n, done)) => {
                *hang = Some((n - 1, done));
                None
            }
            None => None,
        }
    }
}

#[async_trait]
impl Nodes for Strict {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        match self.edit_kube(&write, slot, &fleet).await {
            Some(answer) => answer,
            None => self.inner.write(write, slot, fleet).await,
        }
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        let machine = fleet.machines.get(slot).unwrap_or_else(|| panic!("{task:?}: {slot} is not in the fleet")).clone();
        let group = fleet.group_of(&machine).unwrap_or_else(|| panic!("{task:?} {slot}: no group {}", machine.group)).marks();
        // Of a machine that is gone others are asked.
        let of_gone = matches!(task, NodeTask::Forget | NodeTask::RemoveMember);
        assert!(of_gone || !machine.private_address.is_empty(), "{task:?} {slot} has no address");
        if !matches!(task.as_str(), "prepare" | "init" | "maintain" | "renew" | "init-etcd" | "join-etcd" | "reset" | "unmanage")
        {
            assert!(!fleet.ready_control_planes.is_empty(), "{task:?} {slot} without an API server");
        }
        let hangs = self.hangs();
        if hangs.is_some() {
            *self.victim.lock().unwrap() = Some((task, slot.to_owned(), machine.instance.clone()));
        }
        if hangs == Some(false) {
            self.hung.notify_one();
            std::future::pending::<()>().await;
        }
        self.run_on_kube(task, slot, &fleet).await?;
        self.inner.run(task, slot, Arc::clone(&fleet), events).await?;
        self.mark(task, &machine, group);
        if hangs == Some(true) {
            self.hung.notify_one();
            std::future::pending::<()>().await;
        }
        Ok(())
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        let hangs = self.hangs();
        if hangs == Some(false) {
            self.hung.notify_one();
            std::future::pending::<()>().await;
        }
        let answer = self.inner.etcd(work, slot, fleet, events).await?;
        let takes = *self.etcd_takes.lock().unwrap();
        tokio::time::sleep(takes).await;
        if hangs == Some(true) {
            self.hung.notify_one();
            std::future::pending::<()>().await;
        }
        Ok(answer)
    }
}

#[async_trait]
impl NodeReader for Strict {
    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        let takes = *self.comparison_takes.lock().unwrap();
        if query == Query::Touched && !takes.is_zero() {
            tokio::time::sleep(takes).await;
        }
        let answer = self.inner.ask(query.clone(), slot, fleet).await?;
        let Query::Objects(requests) = query else { return Ok(answer) };
        let is_of_drain = requests.iter().any(|request| request.page.is_none() && request.path != "/version");
        self.call_kube(slot, is_of_drain, |kube| kube.answer(&requests, &answer)).await.unwrap_or(Ok(answer))
    }
}

impl Strict {
    fn mark(&self, task: NodeTask, machine: &kubewright::recipe::Machine, group: Marks) {
        let mut all = self.marks.lock().unwrap();
        match task {
            NodeTask::Init | NodeTask::JoinControlPlane | NodeTask::JoinWorker | NodeTask::Adopt => {
                drop(all.insert(machine.instance.clone(), group))
            }
            NodeTask::Label => {
                // As `kubectl` does it: what is lost is what the machine was known to have.
                let have = all.get_mut(&machine.instance).expect("only what has joined is labelled");
                let (labels, taints) = machine.marks.lost(&group);
                have.labels.retain(|key, _| !labels.contains(&key.as_str()));
                have.taints.retain(|taint| !taints.contains(&(taint.key.as_str(), taint.effect)));
                have.labels.extend(group.labels.into_iter().filter(|(key, value)| machine.marks.labels.get(key) != Some(value)));
                for taint in group.taints.into_iter().filter(|taint| !machine.marks.taints.contains(taint)) {
                    have.taints.retain(|old| (&old.key, old.effect) != (&taint.key, taint.effect));
                    have.taints.push(taint);
                }
            }
            NodeTask::Drain | NodeTask::Forget => drop(all.remove(&machine.instance)),
            _ => {}
        }
    }
}
