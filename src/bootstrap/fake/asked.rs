//! What the fake machines remember of each task.

use super::*;

/// One task that was asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Asked {
    pub task: NodeTask,
    pub slot: String,
    pub instance: String,
    pub ready_control_planes: Vec<String>,
    /// Version of Kubernetes that the cluster was to have.
    pub kubernetes: Option<KubernetesVersion>,
    /// The version of the trial that the machine was to run.
    pub trial: Option<KubernetesVersion>,
    /// Names of the encryption keys that an API server would get; it writes with the first.
    pub keys: Vec<String>,
    /// The CAs that the machine would trust, and those that would sign for it.
    pub cas: (Vec<String>, [String; 2]),
    pub address: String,
    pub peers: Peers,
    /// `None` while it works, and for ever if its caller went away.
    pub succeeded: Option<bool>,
}

impl Asked {
    pub(super) fn of(task: NodeTask, slot: &str, fleet: &Fleet) -> Self {
        let machine = fleet.machines.get(slot);
        Self {
            task,
            slot: slot.into(),
            instance: machine.map(|machine| machine.instance.clone()).unwrap_or_default(),
            ready_control_planes: fleet.ready_control_planes.clone(),
            kubernetes: Some(fleet.cluster.kubernetes),
            trial: machine.and_then(|machine| Some(machine.trial.as_ref()?.kubernetes)),
            keys: fleet.pki.encryption.in_use().into_iter().map(|(name, _)| name).collect(),
            cas: (
                fleet.pki.trusted().map(|one| sha256(&one.ca_cert)).collect(),
                [&fleet.pki.signers, fleet.pki.for_clients()].map(|one| sha256(&one.ca_cert)),
            ),
            address: machine.map(|machine| machine.private_address.clone()).unwrap_or_default(),
            peers: machine.map(|machine| machine.peers.clone()).unwrap_or_default(),
            succeeded: None,
        }
    }
}
