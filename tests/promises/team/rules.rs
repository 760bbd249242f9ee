//! What holds of every command, whatever came before it.

use std::collections::BTreeSet;

use kubewright::bootstrap::FakeNodes;
use kubewright::observed::Instance;
use kubewright::task::NodeTask;

use super::{Checked, Team};
use crate::promises::gate::Script;
use crate::support::world::{changes, flat};

impl Team {
    /// Runs the dry run and then the command, and holds both to the rules.
    pub async fn run_checked(&mut self, command: &str, script: Script) -> Checked {
        let shown = self.run_dry(command).await?;
        self.is_warned |= ["empty etcd", "start empty", "etcd is restored from"].iter().any(|words| shown.contains(words));
        let (instances, founder, had_quorum, changes) =
            (self.list_instances(), self.find_founder(), self.has_quorum(), self.count_changes());
        self.last = self.run(command, script).await?;
        // It records nothing, so it outdates no copy. The state's serial still rises if it takes over a lock.
        if self.count_changes() != changes && !command.starts_with("certs renew") {
            self.copy.iter_mut().for_each(|(_, is_old)| *is_old = true);
        }
        let broken = if self.find_founder() != founder && !std::mem::take(&mut self.is_warned) {
            "etcd begins empty, and no dry run said so"
        } else if had_quorum && !self.has_quorum() {
            "a command costs etcd its quorum"
        } else if instances.iter().any(|one| self.was_cut_off(one)) {
            "a working node is terminated without a drain"
        } else if self.lacks_restored_snapshot().await {
            "the snapshot that is being restored is deleted"
        } else {
            return Ok(());
        };
        Err(format!("{broken}\n{}", self.show_last()))
    }

    async fn run_dry(&self, command: &str) -> Checked<String> {
        if !command.contains(" --yes") {
            return Ok(String::new());
        }
        let before = (self.count_changes(), self.rig.world.dump().await);
        let ran = self.run(&command.replace(" --yes", ""), Script::default()).await?.expect("nothing kills a dry run");
        if (self.count_changes(), self.rig.world.dump().await) != before {
            return Err(format!("a dry run changes something\n{ran}"));
        }
        Ok(flat(&ran.to_string()))
    }

    pub fn show_last(&self) -> String {
        self.last.as_ref().map_or_else(|| "it was killed".into(), ToString::to_string)
    }

    /// Calls to AWS and tasks on machines, but for tags and snapshots, which leave the cluster as it is.
    pub fn count_changes(&self) -> usize {
        let world = &self.rig.world;
        let calls = changes(&world.cloud.log()).into_iter().filter(|action| action != "ec2:CreateTags");
        calls.count() + world.nodes.inner.asked().len()
    }

    /// The instance on which the current etcd was initialised.
    fn find_founder(&self) -> Option<String> {
        replay_etcd(&self.rig.world.nodes.inner).0
    }

    /// All members, and those whose disks exist.
    pub fn count_members(&self) -> (usize, usize) {
        let (_, members) = replay_etcd(&self.rig.world.nodes.inner);
        (members.len(), self.list_instances().iter().filter(|one| members.contains(&one.id)).count())
    }

    pub fn has_quorum(&self) -> bool {
        let (members, alive) = self.count_members();
        alive * 2 > members
    }

    /// Whether a node that lived before the command is gone, and was not drained.
    fn was_cut_off(&self, instance: &Instance) -> bool {
        if self.list_instances().iter().any(|one| one.id == instance.id) {
            return false;
        }
        let asked = self.rig.world.nodes.inner.asked().into_iter();
        let tasks = asked.filter(|asked| asked.instance == instance.id && asked.succeeded == Some(true)).map(|asked| asked.task);
        let gets_pods = [NodeTask::JoinWorker, NodeTask::Ready, NodeTask::Uncordon];
        let loses_pods = [NodeTask::Drain, NodeTask::Evict, NodeTask::DeletePods];
        let last = tasks.rev().find(|task| gets_pods.contains(task) || loses_pods.contains(task));
        last.is_some_and(|task| gets_pods.contains(&task))
    }

    async fn lacks_restored_snapshot(&self) -> bool {
        let stored = self.rig.world.dump().await;
        let Some((_, journal)) = stored.iter().find(|(key, _)| key.ends_with("etcd-restore.json")) else { return false };
        let journal: serde_json::Value = serde_json::from_slice(journal).unwrap();
        !stored.keys().any(|key| key.contains(journal["snapshot"].as_str().unwrap()))
    }
}

/// The founder and the members.
pub fn replay_etcd(nodes: &FakeNodes) -> (Option<String>, BTreeSet<String>) {
    let (mut founder, mut members) = (None, BTreeSet::new());
    for asked in nodes.asked().into_iter().filter(|asked| asked.succeeded == Some(true)) {
        match (asked.task, asked.peers.etcd.is_empty()) {
            // A member's journal skips a second init.
            (NodeTask::InitEtcd, _) | (NodeTask::Init, true) if !members.contains(&asked.instance) => {
                (founder, members) = (Some(asked.instance.clone()), [asked.instance].into());
            }
            (NodeTask::JoinEtcd, _) | (NodeTask::JoinControlPlane, true) => drop(members.insert(asked.instance)),
            (NodeTask::RemoveMember, _) => drop(members.remove(&asked.instance)),
            _ => {}
        }
    }
    (founder, members)
}
