//! [`Nodes`] that remember what they were asked, for tests of what calls them.

pub mod api;
mod applied;
mod asked;
mod hosts;
mod keys;
mod kubeadm;
mod kubelets;
mod members;
mod questions;
mod resumed;
mod trial;

pub use asked::Asked;
pub use kubelets::KubeletFault;
pub use resumed::ResumedNodes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;

use super::fake_etcd::FakeEtcd;
use super::{EtcdWork, Events, NodeError, NodeEvent, NodeReader, Nodes, OVERDUE};
use crate::clock::Clock;
use crate::cluster::policy::{etcd::bridge, etcd_version};
use crate::cluster::{KubernetesVersion, Peers, policy};
use crate::digest::sha256;
use crate::inspect::{Query, Write};
use crate::recipe::Fleet;
use crate::task::NodeTask;

/// Remembers tasks, fails on demand, takes time on a clock. Clones share what they remember.
#[derive(Clone, Default)]
pub struct FakeNodes {
    inner: Arc<Mutex<Inner>>,
    clock: Option<Arc<dyn Clock>>,
}

#[derive(Default)]
struct Inner {
    tasks: Vec<Asked>,
    faults: BTreeMap<(NodeTask, String), Vec<NodeError>>,
    durations: BTreeMap<NodeTask, Duration>,
    answers: Vec<(Query, String, Result<String, String>)>,
    /// To [`Write::NewService`].
    new_service: String,
    shown: api::Shown,
    /// Instances that nobody reaches.
    silent: BTreeSet<String>,
    kubelets: kubelets::Kubelets,
    /// Why whoever asks gets into no machine.
    barred: Option<String>,
    etcd: FakeEtcd,
    /// By name.
    hosts: BTreeMap<String, hosts::Disk>,
    keys: keys::KeyFiles,
    journals: applied::Journals,
    /// Answers to `Query::Kubeadm`, by address.
    kubeadm: BTreeMap<String, String>,
    queries: usize,
    works: Vec<(String, String)>,
    etcd_faults: Vec<(String, String, String)>,
    working: usize,
    most_at_once: usize,
}

impl FakeNodes {
    pub fn new() -> Self {
        Self::default()
    }

    /// Nodes of their own, which start equal.
    pub fn fork(&self) -> Self {
        let Inner { tasks, faults, durations, answers, silent, etcd, hosts, keys, journals, kubeadm, kubelets, shown, .. } =
            &*self.lock();
        let inner = Inner {
            tasks: tasks.clone(),
            faults: faults.clone(),
            durations: durations.clone(),
            answers: answers.clone(),
            shown: shown.clone(),
            silent: silent.clone(),
            kubelets: kubelets.clone(),
            etcd: etcd.clone(),
            hosts: hosts.clone(),
            keys: keys.clone(),
            journals: journals.clone(),
            kubeadm: kubeadm.clone(),
            ..Inner::default()
        };
        Self { inner: Arc::new(Mutex::new(inner)), clock: self.clock.clone() }
    }

    /// Tasks with a duration wait on this clock.
    pub fn with_clock(self, clock: Arc<dyn Clock>) -> Self {
        Self { clock: Some(clock), ..self }
    }

    /// The next run of this task on this slot fails with this error; several add up, one run each.
    pub fn fail(&self, task: NodeTask, slot: &str, error: NodeError) {
        self.lock().faults.entry((task, slot.to_string())).or_default().push(error);
    }

    /// The next drain of this slot finds pods left when its time is over.
    pub fn keep_pods(&self, slot: &str, cause: &str) {
        self.fail(NodeTask::Evict, slot, NodeError { exit: Some(OVERDUE), ..made_up(slot, "evict", cause) });
    }

    /// As [`FakeNodes::fail`], with an error made up.
    pub fn fail_at(&self, task: NodeTask, slot: &str, step: &str, cause: &str) {
        self.fail(task, slot, made_up(slot, step, cause));
    }

    /// What a slot answers to a question from now on; an error is why it does not.
    pub fn answer(&self, query: Query, slot: &str, said: Result<&str, &str>) {
        let mut inner = self.lock();
        inner.answers.retain(|(other, of, _)| (other, of.as_str()) != (&query, slot));
        inner.answers.push((query, slot.into(), said.map(Into::into).map_err(Into::into)));
    }

    /// What a new Service shows from now on.
    pub fn answer_new_service(&self, said: &str) {
        self.lock().new_service = said.into();
    }

    /// Every question gets its usual answer again.
    pub fn forget_answers(&self) {
        let mut inner = self.lock();
        (inner.answers, inner.shown) = Default::default();
    }

    /// A machine is off, or its network is: it answers nothing, and the others see that.
    pub fn silence(&self, instance: &str) {
        self.lock().silent.insert(instance.into());
    }

    /// Machines work, and let nobody in: the key or the login is at fault. `None`: they do again.
    pub fn bar(&self, cause: Option<&str>) {
        self.lock().barred = cause.map(str::to_owned);
    }

    /// It answers again.
    pub fn hear(&self, instance: &str) {
        self.lock().silent.remove(instance);
    }

    /// How long each task of this kind takes.
    pub fn take(&self, task: NodeTask, duration: Duration) {
        self.lock().durations.insert(task, duration);
    }

    /// Everything that was asked, in the order of the starts.
    pub fn asked(&self) -> Vec<Asked> {
        self.lock().tasks.clone()
    }

    /// Tasks in the order of their starts, in short.
    pub fn tasks(&self) -> Vec<(NodeTask, String)> {
        self.lock().tasks.iter().map(|asked| (asked.task, asked.slot.clone())).collect()
    }

    /// The largest number of tasks that were in work at the same time.
    pub fn most_at_once(&self) -> usize {
        self.lock().most_at_once
    }

    async fn pass(&self, duration: Duration) {
        match &self.clock {
            Some(clock) => clock.wait(duration).await,
            None => tokio::task::yield_now().await,
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a task has restored what an answer has reported.
fn is_outdated_by(query: &Query, task: NodeTask) -> bool {
    match task {
        NodeTask::RestoreFiles => matches!(query, Query::Touched | Query::ComparedFiles),
        NodeTask::RestoreObjects | NodeTask::Addons => *query == Query::OwnedObjects,
        _ => false,
    }
}

fn made_up(slot: &str, step: &str, cause: &str) -> NodeError {
    NodeError {
        slot: slot.into(),
        address: String::new(),
        step: step.into(),
        command: Some(format!("{step} --fake")),
        exit: Some(1),
        stderr: vec![format!("error: {cause}")],
        log: Vec::new(),
        cause: cause.into(),
        left: "the machine is up".into(),
        retryable: false,
        here: false,
        seconds: 1,
    }
}

#[async_trait]
impl Nodes for FakeNodes {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, _: Events) -> Result<Vec<u8>, NodeError> {
        tokio::task::yield_now().await;
        let mut inner = self.lock();
        inner.works.push((work.as_str().into(), slot.into()));
        let of = |fault: &(String, String, String)| fault.0 == work.as_str() && fault.1 == slot;
        if let Some(at) = inner.etcd_faults.iter().position(of) {
            let (.., cause) = inner.etcd_faults.remove(at);
            return Err(made_up(slot, work.as_str(), &cause));
        }
        let members = fleet.members().iter().filter_map(|slot| fleet.machines.get(slot));
        let planes: Vec<(String, String)> = members.map(|machine| (machine.slot.clone(), machine.instance.clone())).collect();
        if matches!(work, EtcdWork::Swap { .. })
            && planes.iter().any(|(member, _)| member == slot)
            && fleet.ready_control_planes.iter().any(|plane| !inner.etcd.stopped.contains(plane))
        {
            inner.etcd.violations.push(format!("{slot} gets other data while an API server runs"));
        }
        inner.etcd.work(work, slot, &planes).map_err(|cause| made_up(slot, work.as_str(), &cause))
    }

    async fn write(&self, write: Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        let mut inner = self.lock();
        let instance = inner.enter(slot, &fleet, !matches!(write, Write::Stamp(_)))?;
        Ok(match write {
            Write::Stamp(new) => inner.hosts.entry(instance).or_default().exchange_stamp(&fleet.uid, Some(&new)),
            Write::NewService => inner.new_service.clone(),
            Write::Edit { .. } | Write::Probes(_) => api::accept_write(&write),
        })
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        let machine = fleet.machines.get(slot);
        let (number, duration) = {
            let mut inner = self.lock();
            inner.tasks.push(Asked::of(task, slot, &fleet));
            // A restore has stopped the slot's earlier machine.
            inner.etcd.stopped.retain(|stopped| stopped != slot || task != NodeTask::JoinControlPlane);
            inner.working += 1;
            inner.most_at_once = inner.most_at_once.max(inner.working);
            (inner.tasks.len() - 1, inner.durations.get(&task).copied().unwrap_or_default())
        };
        if let Some(machine) = machine.filter(|machine| machine.host_keys.is_empty() && task != NodeTask::Drain) {
            events(NodeEvent::HostKeys(vec![format!("ssh-ed25519 FAKE{}", machine.instance)]));
        }
        let step = format!("{task:?}").to_lowercase();
        events(NodeEvent::StepStarted { step: step.clone(), index: 0, total: 1 });
        // The etcd member votes halfway through a join. Only a fault of the step `api` comes later.
        let failing_step = self.lock().faults.get(&(task, slot.to_string())).and_then(|all| Some(all.first()?.step.clone()));
        if task == NodeTask::JoinControlPlane && failing_step.is_none_or(|step| step == "api") {
            self.pass(duration / 2).await;
            events(NodeEvent::MemberVotes);
            self.pass(duration / 2).await;
        } else {
            self.pass(duration).await;
        }
        let mut inner = self.lock();
        inner.working -= 1;
        let faults = inner.faults.get_mut(&(task, slot.to_string()));
        let fault = faults.filter(|faults| !faults.is_empty()).map(|faults| faults.remove(0));
        if let Some(machine) = machine.filter(|_| task == NodeTask::starting_etcd(&fleet.cluster) && fault.is_none())
            && !inner
                .tasks
                .iter()
                .rev()
                .filter(|asked| asked.instance == machine.instance && asked.succeeded == Some(true))
                .take_while(|asked| asked.task != NodeTask::Reset)
                .any(|asked| asked.task.joins())
        {
            inner.etcd.start_first(slot, &machine.node);
        }
        if let Some(asked) = inner.tasks.get_mut(number) {
            asked.succeeded = Some(fault.is_none());
        }
        if let Some(machine) = machine.filter(|machine| machine.host.is_some() && fault.is_none()) {
            inner.hosts.entry(machine.instance.clone()).or_default().write(task, &fleet, machine);
        }
        if fault.is_none() {
            inner.answers.retain(|(query, of, _)| !is_outdated_by(query, task) || (task == NodeTask::RestoreFiles && of != slot));
            inner.keys.write(task, &fleet, slot);
            machine.into_iter().for_each(|machine| inner.journals.write(task, &fleet, machine));
        }
        drop(inner);
        match fault {
            Some(error) => Err(error),
            None => {
                events(NodeEvent::StepDone { step, skipped: false });
                Ok(())
            }
        }
    }
}
