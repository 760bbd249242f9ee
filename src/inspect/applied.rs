//! What a machine has been given, for a state that no longer knows it.

use std::collections::{BTreeMap, BTreeSet};

use crate::clean;
use crate::task::NodeTask;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Applied {
    tasks: BTreeSet<String>,
    /// Its Node has been Ready once.
    pub has_joined: bool,
    /// The addresses of control-plane nodes or etcd members that it is pointed at.
    pub peers: BTreeSet<String>,
    /// The cluster's add-ons with their digests, if it is a control-plane node. An empty digest: it was not finished.
    pub addons: BTreeMap<String, String>,
}

impl Applied {
    /// The tasks that a machine is asked about.
    pub const TASKS: [NodeTask; 4] = [NodeTask::Maintain, NodeTask::Customize, NodeTask::Registries, NodeTask::Login];

    pub fn parse(text: &str) -> Self {
        let mut applied = Self::default();
        for line in text.lines().map(clean::line) {
            match line.split(' ').collect::<Vec<_>>().as_slice() {
                ["done", task] => drop(applied.tasks.insert((*task).into())),
                ["joined"] => applied.has_joined = true,
                ["peer", address] => drop(applied.peers.insert((*address).into())),
                ["addon", name] => drop(applied.addons.entry((*name).into()).or_default()),
                ["addon", name, digest] => drop(applied.addons.insert((*name).into(), (*digest).into())),
                _ => {}
            }
        }
        applied
    }

    /// Whether its journal has all steps of this task, as the spec asks for them.
    pub fn has_done(&self, task: NodeTask) -> bool {
        self.tasks.contains(task.as_str())
    }
}
