//! What machines of the stand-in have been given.

use std::collections::BTreeMap;

use super::Asked;
use crate::desired::authentication::digest_logins;
use crate::desired::customization::customized;
use crate::desired::{addons, settings};
use crate::inspect::Applied;
use crate::recipe::{Fleet, Machine};
use crate::task::NodeTask;

#[derive(Clone, Default)]
pub(super) struct Journals {
    /// By instance and task, a digest of what it was last given.
    digests: BTreeMap<(String, NodeTask), Option<String>>,
    addons: BTreeMap<String, String>,
}

fn digest(task: NodeTask, fleet: &Fleet, machine: &Machine) -> Option<String> {
    match task {
        NodeTask::Customize => customized(&fleet.cluster, fleet.group_of(machine)?),
        NodeTask::Registries => settings::registries(&fleet.cluster),
        NodeTask::Login => digest_logins(&fleet.cluster),
        _ => None,
    }
}

impl Journals {
    pub(super) fn write(&mut self, done: NodeTask, fleet: &Fleet, machine: &Machine) {
        for task in Applied::TASKS.into_iter().filter(|task| *task == done || done.joins()) {
            self.digests.insert((machine.instance.clone(), task), digest(task, fleet, machine));
        }
        if done.applies_addons() {
            self.addons = addons::digests(&fleet.cluster, &fleet.uid);
        }
    }

    pub(super) fn answer(&self, tasks: &[Asked], fleet: &Fleet, machine: &Machine) -> String {
        let is_done =
            |task: &NodeTask| self.digests.get(&(machine.instance.clone(), *task)) == Some(&digest(*task, fleet, machine));
        let done = Applied::TASKS.into_iter().filter(is_done).map(|task| format!("done {}\n", task.as_str()));
        let pointed = tasks.iter().rfind(|asked| {
            asked.instance == machine.instance && asked.succeeded == Some(true) && (asked.task.joins() || asked.task.points())
        });
        let peers = pointed.iter().flat_map(|asked| asked.peers.addresses()).map(|address| format!("peer {address}\n"));
        done.chain(peers).chain(self.addons.iter().map(|(name, digest)| format!("addon {name} {digest}\n"))).collect()
    }
}
