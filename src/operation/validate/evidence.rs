//! All that AWS, the API and the machines have said in one look. The diagnosis reads nothing else.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{CertificateEnd, NodeRow};
use crate::cluster::{Cni, NodeLabels};
use crate::inspect::{Flapping, LocalVolume, Look, Manifests, Member, SandboxFailure, SeenNode, SeenPod, Stuck, Vitals};
use crate::observed::{Installed, Observed};
use crate::recipe::Fleet;
use crate::recorded::State;
use crate::remedy::Fact;

pub(super) struct Evidence<'a> {
    pub state: &'a State,
    pub observed: &'a Observed,
    pub fleet: &'a Fleet,
    pub now: Timestamp,
    /// By slot, `ssh ...` without a command.
    pub ssh: BTreeMap<String, String>,
    /// The instances that fail EC2's status check. It is asked for only if a machine does not answer.
    pub impaired: Fact<BTreeMap<String, String>>,
    pub apis: ApiServers,
    pub certificates: Vec<CertificateEnd>,
    pub installed: Installed,
    /// The members of an etcd that has machines of its own.
    pub members: Option<Vec<Member>>,
    /// The machine from which `api.endpoint` does not lead to the API, and its error.
    pub endpoint_error: Option<(String, String)>,
    pub cluster: Answers,
    /// By slot, what the machines of Nodes in doubt say of themselves, or why they do not answer.
    pub looks: BTreeMap<String, Result<Look, String>>,
    /// The machines with their Nodes and causes, which follow from the above.
    pub rows: Vec<NodeRow>,
}

/// What each control-plane node says of its own API server, by slot.
#[derive(Default)]
pub(super) struct ApiServers {
    pub answering: Vec<String>,
    /// The others, with their errors.
    pub silent: Vec<(String, String)>,
    /// Those of them that SSH has not reached.
    pub unasked: BTreeMap<String, String>,
}

/// What the API has said. It is empty if no API server answers.
#[derive(Default)]
pub(super) struct Answers {
    pub nodes: Option<Vec<SeenNode>>,
    /// Those of the system, and the user's that are Pending on a Node.
    pub pods: Vec<SeenPod>,
    /// Why the Nodes or the pods were not listed.
    pub errors: Vec<String>,
    pub vitals: Vitals,
    pub stuck: Stuck,
    /// As [`crate::inspect::Query::Refusals`] has answered.
    pub refusals: String,
    pub sandboxes: Vec<SandboxFailure>,
    pub labels: Option<NodeLabels>,
    pub volumes: Vec<LocalVolume>,
    pub manifests: Vec<(String, Manifests)>,
    pub flapping: BTreeMap<String, Flapping>,
    /// A query that has failed proves no fault, so these are warnings.
    pub unchecked: Vec<String>,
}

impl Answers {
    pub fn read<T: Default>(&mut self, answer: Result<T, String>, subject: &str) -> T {
        answer.inspect_err(|cause| self.note_unchecked(subject, cause)).unwrap_or_default()
    }

    pub fn note_unchecked(&mut self, subject: &str, cause: &str) {
        self.unchecked.push(format!("{subject} could not be checked: {}", crate::clean::line(cause)));
    }
}

impl Evidence<'_> {
    pub fn has_api(&self) -> bool {
        !self.apis.answering.is_empty()
    }

    pub fn is_silent(&self, slot: &str) -> bool {
        self.apis.silent.iter().any(|(silent, _)| silent == slot)
    }

    pub fn runs(&self, slot: &str) -> bool {
        let instance = self.fleet.machines.get(slot).map(|machine| &machine.instance);
        self.observed.instances.iter().any(|one| Some(&one.id) == instance && one.runs())
    }

    pub fn fails_status_check(&self, instance: &str) -> Fact<bool> {
        match &self.impaired {
            Fact::Known(impaired) => Fact::Known(impaired.contains_key(instance)),
            Fact::Unknown(why) => Fact::Unknown(why.clone()),
        }
    }

    /// A node that has nothing against it but the network that its owner is to install.
    pub fn waits_for_network(&self, row: &NodeRow) -> bool {
        let words = row.message.to_lowercase();
        self.state.model.network.cni == Cni::None && !row.ready && (words.contains("network") || words.contains("cni"))
    }

    /// The rows without their causes.
    pub fn list_rows(&self) -> Vec<NodeRow> {
        let seen = self.cluster.nodes.as_ref();
        let mut rows = vec![];
        for (slot, machine) in &self.fleet.machines {
            let Some(group) = self.fleet.group_of(machine).filter(|group| group.role.joins()) else { continue };
            let node = seen.into_iter().flatten().find(|node| node.name == machine.node);
            let message = |node: &SeenNode| match node.pressure.as_slice() {
                [] => node.message.clone(),
                pressure => format!("{}: {}", pressure.join(", "), node.message),
            };
            rows.push(NodeRow {
                slot: slot.clone(),
                instance: machine.instance.clone(),
                role: group.role,
                address: machine.private_address.clone(),
                ready: node.is_some_and(|node| node.ready),
                version: node.map(|node| node.version.clone()).unwrap_or_default(),
                message: node
                    .map_or_else(|| if seen.is_some() { NodeRow::UNREGISTERED } else { NodeRow::UNKNOWN }.into(), message),
                pressure: node.map(|node| node.pressure.clone()).unwrap_or_default(),
                cause: None,
                cure: None,
                look: None,
                ssh: self.ssh.get(slot).cloned().unwrap_or_default(),
            });
        }
        rows
    }
}
