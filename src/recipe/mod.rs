//! What a machine gets: steps, packages, files of kubeadm and the kubelet, a pod network. How that gets there is [`crate::bootstrap`]'s business.

pub(crate) mod addons;
pub(crate) mod adoption;
mod archive;
mod authentication;
pub mod bundle;
pub(crate) mod cas;
pub(crate) mod certificates;
pub mod cni;
pub(crate) mod confinement;
mod coredns;
mod customization;
#[cfg(test)]
mod dns_tests;
pub mod downloads;
#[cfg(test)]
mod drain_tests;
mod ecr;
mod edits;
pub(crate) mod etcd_recovery;
#[cfg(test)]
mod etcd_tests;
pub(crate) mod events_etcd;
mod gpu;
mod helm;
pub(crate) mod hosts;
pub mod installed;
pub(crate) mod ipv6;
pub mod kubeadm;
mod logins;
mod members;
mod metrics_firewall;
pub(crate) mod node;
pub mod packages;
mod peers;
mod prepare;
mod registries;
mod render;
#[cfg(test)]
mod restart_tests;
pub mod runner;
pub(crate) mod runtime;
mod scaling;
#[cfg(test)]
pub(crate) mod scripts_tests;
pub mod secrets;
mod settings;
#[cfg(test)]
mod settings_tests;
pub mod steps;
pub(crate) mod system;
mod task;
pub(crate) mod template;
pub mod terraform;
mod timers;
mod trial;
pub mod upgrade;
mod user_data;
mod virtual_ip;

pub(crate) use archive::copy_summed;
pub use bundle::Bundle;
pub(crate) use customization::render_drain_check;
pub(crate) use edits::render_edits;
pub use packages::locate_repository;
pub use render::{render, render_fleet};
pub use scaling::programs::{Launcher, pack_cas};
pub use scaling::revision::bootstrap_revision;
#[cfg(feature = "stand-ins")]
pub use task::{manifests_of, script_of};
pub(crate) use task::{query_applied, steps_of};
pub use user_data::{user_data, user_data_for};

use std::collections::BTreeMap;

use crate::cluster::{Cluster, Host, InstanceGroup, Marks, Peers, Role};
use crate::pki::Pki;

/// A machine to work on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    pub slot: String,
    pub group: String,
    /// What Kubernetes calls it: its Node, its member of etcd, and on EC2 its hostname.
    pub node: String,
    /// What its provider calls it: the EC2 instance id, or the name of a host.
    pub instance: String,
    pub zone: String,
    pub private_address: String,
    pub public_address: Option<String>,
    /// Pinned public host keys; empty: not known yet.
    pub host_keys: Vec<String>,
    /// Labels and taints that its Node object has for its group; those that the group no longer has are taken away.
    pub marks: Marks,
    /// `None`: it is an instance.
    pub host: Option<Host>,
    pub peers: Peers,
    /// The user and the keys that it is known to let in. The spec may say others by now.
    pub login: crate::cluster::Login,
    /// The runner's public key, which it is to let in.
    pub runner_key: Option<String>,
    /// It may have a proxy, files or sysctls of an earlier spec.
    pub is_customized: bool,
    /// `None`: it is not to run keepalived.
    pub virtual_ip: Option<crate::cluster::VirtualIp>,
    /// Whose tokens its API server is to take, with the id of the VPC.
    pub federation: Option<crate::cluster::Federation>,
    /// A rotation is under way, during which its `ca.crt` has two certificates.
    pub trusts_two_cas: bool,
    /// All members of etcd were lost, and the first new one starts from restored data.
    pub restores_etcd: bool,
    /// The trial that its control plane is to run.
    pub trial: Option<crate::cluster::trial::Trial>,
    /// Whether EC2 listed it as a Spot Instance. `None`: it is taken to be as its group says.
    pub spot: Option<bool>,
    /// What its task is to restore.
    pub parts: Vec<crate::task::OwnedPart>,
}

/// All that a task may use beside its machine.
#[derive(Clone)]
pub struct Fleet {
    pub uid: String,
    /// What the ARNs of the account's IAM roles begin with.
    pub iam_arns: String,
    pub cluster: Cluster,
    pub pki: Pki,
    /// Machines by slot, the bastion included; grows while instances are created.
    pub machines: BTreeMap<String, Machine>,
    /// Slots whose API server answers, for tokens, labels and drain; the first is asked first.
    pub ready_control_planes: Vec<String>,
    /// Slots of etcd's own machines that have joined it; those that leave are last.
    pub etcd_machines: Vec<String>,
}

impl Fleet {
    /// Slots whose machines run a member of etcd.
    pub fn members(&self) -> &[String] {
        if self.cluster.has_etcd_apart() { &self.etcd_machines } else { &self.ready_control_planes }
    }

    pub fn group_of(&self, machine: &Machine) -> Option<&InstanceGroup> {
        self.cluster.group(&machine.group)
    }

    /// The users that are tried on an instance: the one that is recorded, then the spec's, then that of its image's alias.
    pub fn users(&self, machine: &Machine) -> Vec<String> {
        let group = self.group_of(machine);
        let of_alias = group.and_then(|group| Some(group.image_alias()?.user()));
        let mut users: Vec<String> = vec![];
        for user in
            [Some(machine.login.user.as_str()), group.map(|group| self.cluster.login_user(group)), of_alias].into_iter().flatten()
        {
            if !user.is_empty() && users.iter().all(|known| known != user) {
                users.push(user.to_owned());
            }
        }
        users
    }

    /// The bastions through which a machine can be reached. For the runner, control-plane nodes may serve as such.
    pub fn list_bastions(&self, machine: &Machine) -> impl Iterator<Item = &Machine> + use<'_> {
        let role_of = |machine: &Machine| self.group_of(machine).map(|group| group.role);
        let jump = match role_of(machine) {
            Some(Role::Bastion) => None,
            Some(Role::Runner) => self.cluster.find_runner_jump(),
            _ => Some(Role::Bastion),
        };
        self.machines.values().filter(move |other| jump.is_some() && role_of(other) == jump)
    }

    /// The bastion that is tried first.
    pub fn bastion_of(&self, machine: &Machine) -> Option<&Machine> {
        // One that replaces another may still boot.
        self.list_bastions(machine).min_by_key(|bastion| bastion.host_keys.is_empty())
    }
}
