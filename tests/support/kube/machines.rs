//! Connects the stand-in with the machines of a world.

use std::time::Duration;

use kubewright::bootstrap::NodeError;
use kubewright::inspect::Write;
use kubewright::recipe::Fleet;
use kubewright::task::NodeTask;

use super::{App, Kind, Kube};
use crate::support::world::{NAME, Ran, Strict, World};

impl Strict {
    fn with_kube<T>(&self, work: impl FnOnce(&mut Kube) -> T) -> Option<T> {
        self.kube.lock().unwrap().as_mut().map(|kube| {
            kube.catch_up();
            work(kube)
        })
    }

    /// `None`: no pods run, or the write is not about them.
    pub async fn edit_kube(&self, write: &Write, slot: &str, fleet: &Fleet) -> Option<Result<String, NodeError>> {
        let Write::Edit { slot: edited, edits } = write else { return None };
        let node = fleet.machines.get(edited).map_or("", |machine| &machine.node);
        self.call_kube(slot, true, |kube| kube.make_edits(edits, node)).await
    }

    /// `None`: no pods run.
    pub async fn call_kube(
        &self,
        slot: &str,
        is_of_drain: bool,
        call: impl FnOnce(&mut Kube) -> String,
    ) -> Option<Result<String, NodeError>> {
        let latency = self.with_kube(|kube| kube.latency)?;
        let travel = async || {
            if !latency.is_zero() {
                tokio::time::sleep(latency / 2).await;
            }
        };
        travel().await;
        let answer = self.with_kube(|kube| {
            if is_of_drain && kube.now < kube.silent_until { Err("connection refused".into()) } else { Ok(call(kube)) }
        })?;
        travel().await;
        let hangs = self.with_kube(|kube| {
            kube.calls += 1;
            let left = kube.hang.take();
            kube.hang = left.and_then(|left| left.checked_sub(1));
            left == Some(0)
        });
        if hangs == Some(true) {
            self.hung.notify_one();
            std::future::pending::<()>().await;
        }
        Some(answer.map_err(|why| NodeError { exit: Some(1), ..NodeError::lost(slot, "", "ask".into(), why, 1) }))
    }

    /// What a task does to Nodes and pods.
    pub async fn run_on_kube(&self, task: NodeTask, slot: &str, fleet: &Fleet) -> Result<(), NodeError> {
        let machine = &fleet.machines[slot];
        let (name, group) = (machine.node.as_str(), fleet.group_of(machine).unwrap());
        let is_drain = matches!(task, NodeTask::Evict | NodeTask::DeletePods | NodeTask::Drain);
        let is_boot = matches!(task, NodeTask::JoinWorker | NodeTask::Upgrade | NodeTask::Patch);
        if let Some(seconds @ 1..) = self.with_kube(|kube| kube.boot).filter(|_| is_boot) {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
        }
        let Some(uids) = self.with_kube(|kube| {
            match (task, kube.nodes.get_mut(name)) {
                (NodeTask::JoinWorker | NodeTask::JoinControlPlane, _) => {
                    kube.add_node(name, &group.name, &machine.zone, task == NodeTask::JoinWorker);
                    kube.nodes.get_mut(name).unwrap().labels.extend(group.labels.clone());
                }
                (NodeTask::Upgrade | NodeTask::Patch | NodeTask::Refresh, Some(node)) => node.is_new = true,
                (NodeTask::Uncordon, Some(node)) => node.is_cordoned = false,
                (_, Some(node)) => node.is_cordoned |= is_drain || task == NodeTask::Cordon,
                (_, None) => {}
            }
            if is_drain { kube.list_evictable(name) } else { vec![] }
        }) else {
            return Ok(());
        };
        let timeout = u64::from(group.rolling_update.drain_timeout);
        for second in 0.. {
            let evict = |kube: &mut Kube| {
                Vec::from_iter(uids.iter().filter_map(|uid| kube.evict(*uid, task == NodeTask::DeletePods).err()))
            };
            let refusals = self.with_kube(evict).unwrap();
            if self.with_kube(|kube| !uids.iter().any(|uid| kube.has(*uid))).unwrap() {
                break;
            }
            if second >= timeout {
                return Err(NodeError::overdue(slot, refusals.join("; "), timeout));
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        if matches!(task, NodeTask::Drain | NodeTask::Forget) {
            self.with_kube(|kube| kube.remove_node(name));
        }
        Ok(())
    }
}

impl World {
    /// From now on these workloads run on the cluster. It returns when all that can start have been Ready for a while.
    pub async fn deploy(&self, apps: &[App]) {
        self.deploy_with(apps, |_| {}).await;
    }

    pub async fn deploy_with(&self, apps: &[App], prepare: impl FnOnce(&mut Kube)) {
        let (state, mut kube) = (self.state(), Kube::new(self.cloud.clone()));
        for (slot, node) in &state.nodes {
            let slot = kubewright::desired::Slot::read(slot, &state.region).unwrap();
            let is_worker = !state.model.group(&slot.group).unwrap().role.serves_api();
            kube.add_node(kubewright::desired::machines::node_name(&node.instance), &slot.group, &slot.zone, is_worker);
        }
        kube.catch_up();
        kube.apps = apps.iter().map(|app| (app.name.clone(), app.clone())).collect();
        prepare(&mut kube);
        *self.nodes.kube.lock().unwrap() = Some(kube);
        let longest = apps.iter().map(|app| (app.start + 2) * app.replicas as u64).max().unwrap_or_default();
        tokio::time::sleep(Duration::from_secs(longest + 60)).await;
        self.kube(|kube| {
            kube.least.clear();
            kube.apps.values_mut().for_each(|app| app.is_idle |= app.kind == Kind::Bare);
        });
    }

    pub fn kube<T>(&self, work: impl FnOnce(&mut Kube) -> T) -> T {
        self.nodes.with_kube(work).unwrap()
    }

    /// Kills the command after so many calls of the Kubernetes API. `Some`: it has finished before.
    pub async fn enter_until_killed(&self, line: &str, calls: usize) -> Option<Ran> {
        self.kube(|kube| kube.hang = Some(calls));
        let ran = tokio::select! {
            ran = self.enter(line) => Some(ran),
            () = self.nodes.hung.notified() => None,
        };
        self.kube(|kube| kube.hang = None);
        if ran.is_none() {
            let _ = self
                .run_alone(&["lock", "break", &self.state_if_any().map_or(NAME.into(), |state| state.cluster), "--yes"])
                .await;
        }
        ran
    }

    /// No Node has a cordon or a mark, no receipt is open, and every pod has its owner.
    #[track_caller]
    pub fn assert_no_trace(&self, what: &str) {
        self.kube(|kube| {
            assert!(kube.nodes.values().all(|node| node.marks.is_empty() && !node.is_cordoned), "{what}: {:?}", kube.nodes);
            assert!(kube.receipts.is_empty(), "{what}: {:?}", kube.receipts);
            assert!(kube.pods.iter().all(|pod| !pod.is_released), "{what}: {:?}", kube.pods);
        });
    }
}
