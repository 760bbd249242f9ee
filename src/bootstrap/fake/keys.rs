//! The key files on the stand-in's control-plane nodes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::cluster::Role;
use crate::pki::Pki;
use crate::recipe::Fleet;
use crate::recipe::cas::files_of;
use crate::recipe::kubeadm::encryption_file;
use crate::recipe::steps::identity;
use crate::task::NodeTask;

/// By instance.
#[derive(Clone, Default)]
pub(super) struct KeyFiles(BTreeMap<String, Pki>);

impl KeyFiles {
    pub fn write(&mut self, task: NodeTask, fleet: &Fleet, slot: &str) {
        let writes = matches!(task, NodeTask::Init | NodeTask::JoinControlPlane | NodeTask::Rekey | NodeTask::RotateCa);
        if let Some(machine) = fleet.machines.get(slot).filter(|_| writes || task == NodeTask::Adopt) {
            self.0.insert(machine.instance.clone(), fleet.pki.clone());
        }
    }

    /// Plain kubeadm's keys are those that the first query comes with.
    pub fn read_kubeadm(&mut self, fleet: &Fleet, instance: &str) -> String {
        let pki = self.0.values().next().unwrap_or(&fleet.pki).clone();
        self.0.entry(instance.into()).or_insert(pki);
        self.read(fleet, instance)
    }

    pub fn read(&self, fleet: &Fleet, instance: &str) -> String {
        let Some(pki) = self.0.get(instance) else { return String::new() };
        let line = |path: &str, text: &str| format!("{path} {}\n", STANDARD.encode(text));
        let files = files_of(pki, Role::ControlPlane).into_iter().chain(encryption_file(&pki.encryption));
        let owner = line("/var/lib/kubewright/cluster", &identity(&fleet.cluster, pki).unwrap_or_default());
        files.map(|file| line(&file.path, file.text.expose())).chain([owner]).collect()
    }
}
