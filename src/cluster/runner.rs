//! The runner: one machine in an Auto Scaling group, which is no Node and runs `repair`.

use super::{Clients, Cluster, Image, ImageAlias, InstanceGroup, Launch, Machines, Role};

/// The name of its instance group. No group of a spec has an underscore.
pub const GROUP: &str = "repair_runner";
/// The systemd unit that runs `repair`.
pub const UNIT: &str = "kubewright-runner";
/// The user in the locks and records of its runs.
pub const USER: &str = "runner";
/// The path of its SSH key on the machine. A `repair` with this variable acts as the runner.
pub const KEY_VARIABLE: &str = "KUBEWRIGHT_RUNNER_KEY";
/// The comment of its public key.
pub const KEY_COMMENT: &str = "kubewright-runner";
/// The operator's variable that names a build of kubewright for the runner.
pub const PROGRAM_VARIABLE: &str = "KUBEWRIGHT_RUNNER_PROGRAM";
pub const IMAGE: ImageAlias = ImageAlias::Debian13;
/// The minor version of that image's glibc 2.
pub const GLIBC: u32 = 41;

pub fn build_group(machine_type: String, zones: Vec<String>) -> InstanceGroup {
    let launch = Launch { zones, machine_type, image: Image::Alias(IMAGE), ..super::stored::placeholder(Role::Runner) };
    InstanceGroup {
        name: GROUP.into(),
        role: Role::Runner,
        machines: Machines::Instances { launch: Box::new(launch), count: 1 },
        ssh_user: None,
        labels: Default::default(),
        taints: vec![],
        run_workloads: false,
        rolling_update: Default::default(),
        settings: Default::default(),
        extras: Default::default(),
    }
}

impl Cluster {
    /// Who may reach the runner's SSH port from outside. The runner is an administrator, so that is never everybody.
    pub fn list_runner_clients(&self) -> impl Iterator<Item = &Clients> {
        self.ssh.access.iter().filter(|clients| !clients.is_everybody() && !self.has_bastion())
    }

    /// The role of the machines through which people reach the runner; `None`: they connect to it directly.
    pub fn find_runner_jump(&self) -> Option<Role> {
        if self.has_bastion() {
            return Some(Role::Bastion);
        }
        (self.ssh.access.is_empty() || self.ssh.access.iter().any(Clients::is_everybody)).then_some(Role::ControlPlane)
    }
}
