//! Facts, steps per node, and the SSH that carries them out. [`ssh`] is the only place that names `ssh2`.

mod api;
mod connection;
pub mod console;
pub mod etcd;
pub mod facts;
mod failure;
#[cfg(any(test, feature = "stand-ins"))]
pub mod fake;
#[cfg(any(test, feature = "stand-ins"))]
mod fake_etcd;
mod host;
#[cfg(test)]
mod hostile;
mod ipv6;
mod join;
#[cfg(test)]
mod labels_tests;
mod line;
mod nodes;
mod patience;
mod registered;
mod run;
mod short;
mod spares;
pub mod ssh;
mod unit;

pub use api::Api;
pub use connection::Connection;
pub use etcd::{EtcdWork, Saved, Stage};
#[cfg(any(test, feature = "stand-ins"))]
pub use fake::{FakeNodes, KubeletFault};
pub use nodes::SshNodes;

use std::sync::Arc;

use async_trait::async_trait;
use futures::future::BoxFuture;

use crate::cluster::{Ssh, SshAddress};
use crate::inspect;
use crate::recipe::{Fleet, Machine};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// What a task tells while it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeEvent {
    /// Host keys were learnt and must be recorded before anything is sent.
    HostKeys(Vec<String>),
    StepStarted {
        step: String,
        index: usize,
        total: usize,
    },
    StepDone {
        step: String,
        skipped: bool,
    },
    /// A joining control-plane node has nothing left to change in etcd's list of members.
    MemberVotes,
    /// What is being waited for, shown beside the step.
    Waiting(String),
    Warning(String),
}

/// Why a task stopped, in the order in which it is shown.
#[derive(Clone, Debug, thiserror::Error)]
#[error("node {}: step `{step}` failed: {cause}", self.machine())]
pub struct NodeError {
    pub slot: String,
    pub address: String,
    pub step: String,
    pub command: Option<String>,
    pub exit: Option<i32>,
    /// Last lines, control characters neutralised, secrets removed.
    pub stderr: Vec<String>,
    /// Last telling lines of the kubelet or containerd log.
    pub log: Vec<String>,
    pub cause: String,
    pub left: String,
    /// Worth trying again by itself (connection trouble).
    pub retryable: bool,
    /// The key, the agent or the login of whoever asks is at fault: it says nothing of the machine.
    pub here: bool,
    pub seconds: u64,
}

/// The step at which a host without a known key is refused.
const UNPINNED: &str = "host-key";

/// The step at which a machine with another key than the pinned one is refused.
const OTHER_KEY: &str = "pinned-host-key";

/// The step at which an answer is refused for its size.
const OVERSIZED: &str = "answer";

/// What a drain ends with that has had its time, and left pods.
const OVERDUE: i32 = 75;

/// The exit code of `require_forwarding` in a step of an upgrade.
const CANNOT_FORWARD: i32 = 76;

impl NodeError {
    /// The slot, with its address where the failure has one.
    pub fn machine(&self) -> String {
        if self.address.is_empty() { self.slot.clone() } else { format!("{} ({})", self.slot, self.address) }
    }
    /// The error of a machine whose instance ended while it was worked on.
    pub fn lost(slot: &str, address: &str, step: String, cause: String, seconds: u64) -> Self {
        Self {
            slot: slot.to_owned(),
            address: address.to_owned(),
            step,
            command: None,
            exit: None,
            stderr: vec![],
            log: vec![],
            cause,
            left: "nothing; the next update shows what replaces it".into(),
            retryable: true,
            here: false,
            seconds,
        }
    }

    /// The error of a drain whose evictions were refused for all of its time.
    pub fn overdue(slot: &str, cause: String, seconds: u64) -> Self {
        let left = NodeTask::Evict.describe().left.into();
        Self { exit: Some(OVERDUE), left, retryable: false, ..Self::lost(slot, "", "evict".into(), cause, seconds) }
    }

    /// The line that pins the key which a refused host has offered.
    pub fn line_to_pin(&self) -> Option<&String> {
        self.stderr.first().filter(|_| self.step == UNPINNED)
    }

    /// The key that a machine has offered in place of the pinned one.
    pub fn changed_host_key(&self) -> Option<&String> {
        self.stderr.first().filter(|_| self.step == OTHER_KEY)
    }

    /// Whether the machine ran the command. Otherwise the error says nothing about what runs there.
    pub fn is_answer(&self) -> bool {
        self.exit.is_some()
    }

    /// The answer was too large, so a smaller question may succeed.
    pub fn is_oversized(&self) -> bool {
        self.step == OVERSIZED
    }

    /// A drain had all of its time, and pods are left.
    pub fn is_overdue(&self) -> bool {
        self.exit == Some(OVERDUE)
    }

    /// A control-plane node was not restarted, because the clients that it forwards do not get through.
    pub fn cannot_forward(&self) -> bool {
        self.exit == Some(CANNOT_FORWARD)
    }
}

/// Looks up console output, for host keys; implemented over [`crate::cloud::Cloud`].
#[async_trait]
pub trait Consoles: Send + Sync {
    async fn console(&self, instance: &str) -> Result<Option<String>, String>;

    /// Whether AWS posts the consoles of a machine type only some time after the boot, instead of showing what is on them.
    async fn is_late(&self, _: &str) -> bool {
        false
    }
}

/// Receives events of one task.
pub type Events = Arc<dyn Fn(NodeEvent) + Send + Sync>;

/// Asked right before each script that may change a machine, once the connection to it is open: to wait for a machine takes minutes,
/// in which the run may have lost its lock. An error is the answer to the task.
pub type Permission = Arc<dyn Fn() -> BoxFuture<'static, Result<(), Refusal>> + Send + Sync>;

/// Why a script must not begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub cause: String,
    /// Whether it may be allowed later.
    pub retryable: bool,
}

/// Why whoever runs this gets into no machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Barred {
    pub cause: String,
    /// Only into none that lets nothing but `ssh.public_key` in, as those that are made from official images: others may know the key that is
    /// here.
    pub only_new: bool,
}

/// Carries tasks out: over SSH, or in memory for tests. Guards wrap only these changes, and pass the reader through.
#[async_trait]
pub trait Nodes: Send + Sync {
    fn reader(&self) -> &(dyn NodeReader + 'static);

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError>;

    /// Saves or restores a control plane's etcd, one piece of work at a time; the answer is what its script printed.
    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError>;

    /// The answer is the script's output as it came.
    async fn write(&self, write: inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError>;
}

impl std::ops::Deref for dyn Nodes + '_ {
    type Target = dyn NodeReader;

    fn deref(&self) -> &Self::Target {
        self.reader()
    }
}

/// Asks machines, and knows the way to them.
#[async_trait]
pub trait NodeReader: Send + Sync {
    /// What keeps whoever runs this from logging in, as far as it is known before there is a machine.
    async fn barred(&self, _: &Ssh) -> Option<Barred> {
        None
    }

    /// Whether its last connection has failed. Such a machine is asked last, because each attempt takes a whole timeout.
    fn was_unreachable(&self, _: &Machine) -> bool {
        false
    }

    /// What a person types to get to a node: `ssh admin@198.51.100.7`, through the bastion where there is one, at the address at which
    /// it answered.
    fn way_to(&self, fleet: &Fleet, machine: &Machine) -> String {
        if let Some(host) = &machine.host {
            return host.way();
        }
        let ssh = &fleet.cluster.ssh;
        if ssh.proxy_command.is_some() {
            return format!("{} --", Suggest::Ssh.of(&fleet.cluster.name).operand(&machine.instance));
        }
        let user = |machine: &Machine| fleet.users(machine).into_iter().next().unwrap_or_default();
        let (port, colon_port) = match ssh.port {
            22 => (String::new(), String::new()),
            port => (format!("-p {port} "), format!(":{port}")),
        };
        let bastion = fleet.bastion_of(machine);
        let through = bastion.map(|bastion| format!("-J {}@{}{colon_port} ", user(bastion), self.reached_at(bastion)));
        let address = match &machine.public_address {
            Some(address) if bastion.is_none() && ssh.address == SshAddress::Public => address,
            _ => &machine.private_address,
        };
        format!("ssh {port}{}{}@{address}", through.unwrap_or_default(), user(machine))
    }

    /// The user, keys and bastion with which a machine is logged in to, for OpenSSH's client.
    async fn login_to(&self, _slot: &str, _: Arc<Fleet>) -> Result<ssh::Target, String> {
        Err("it has no SSH server".into())
    }

    /// The address at which a bastion answered; before that, the one that is tried first.
    fn reached_at(&self, bastion: &Machine) -> String {
        bastion.public_address.as_ref().unwrap_or(&bastion.private_address).clone()
    }

    /// The answer is the script's output as it came. Commands ask through a [`Connection`].
    async fn ask(&self, query: inspect::Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError>;
}
