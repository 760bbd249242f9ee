//! What machines of the stand-in have been given.

use std::collections::BTreeMap;

use super::Asked;
use crate::inspect::Applied;
use crate::recipe::{Fleet, Machine, addons};
use crate::task::NodeTask;

#[derive(Clone, Default)]
pub(super) struct Journals {
    /// By instance and task, what it was last given.
    given: BTreeMap<(String, NodeTask), Option<String>>,
    addons: BTreeMap<String, String>,
}

fn describe(task: NodeTask, fleet: &Fleet, machine: &Machine) -> Option<String> {
    let cluster = &fleet.cluster;
    match task {
        NodeTask::Customize => Some(format!(
            "{:?}",
            (&cluster.hooks, &cluster.extras, &cluster.proxy, &cluster.schedule, &fleet.group_of(machine)?.extras)
        )),
        NodeTask::Registries => Some(format!("{:?}", cluster.registries)),
        NodeTask::Login => Some(format!("{:?}", cluster.login)),
        _ => None,
    }
}

impl Journals {
    pub(super) fn write(&mut self, done: NodeTask, fleet: &Fleet, machine: &Machine) {
        for task in Applied::TASKS.into_iter().filter(|task| *task == done || done.joins()) {
            self.given.insert((machine.instance.clone(), task), describe(task, fleet, machine));
        }
        if done.applies_addons() {
            self.addons = addons::list_digests(fleet);
        }
    }

    pub(super) fn answer(&self, tasks: &[Asked], fleet: &Fleet, machine: &Machine) -> String {
        let is_done =
            |task: &NodeTask| self.given.get(&(machine.instance.clone(), *task)) == Some(&describe(*task, fleet, machine));
        let done = Applied::TASKS.into_iter().filter(is_done).map(|task| format!("done {}\n", task.as_str()));
        let pointed = tasks.iter().rfind(|asked| {
            asked.instance == machine.instance && asked.succeeded == Some(true) && (asked.task.joins() || asked.task.points())
        });
        let peers = pointed.iter().flat_map(|asked| asked.peers.addresses()).map(|address| format!("peer {address}\n"));
        let joined = pointed.map(|_| "joined\n".to_owned());
        done.chain(joined)
            .chain(peers)
            .chain(self.addons.iter().map(|(name, digest)| format!("addon {name} {digest}\n")))
            .collect()
    }
}
