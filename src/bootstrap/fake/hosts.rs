//! What hosts of the stand-in say of themselves: a fresh Debian, with what tasks and tests have written on it.

use super::FakeNodes;
use crate::cluster::Runtime;
use crate::recipe::runtime::containerd::containerd_sums;
use crate::recipe::steps::identity;
use crate::recipe::system::system;
use crate::recipe::{Fleet, Machine};
use crate::task::NodeTask;

/// Lines of facts; later ones count.
#[derive(Clone, Default)]
pub(super) struct Disk(String);

impl Disk {
    pub(super) fn exchange_stamp(&mut self, uid: &str, new: Option<&String>) -> String {
        if !self.0.contains(&format!("fact uid {uid}\n")) {
            return String::new();
        }
        self.0.extend(new.map(|stamp| format!("fact stamp {stamp}\n")));
        self.0.lines().rev().find_map(|line| line.strip_prefix("fact stamp ")).unwrap_or_default().to_owned()
    }

    pub(super) fn write(&mut self, task: NodeTask, fleet: &Fleet, machine: &Machine) {
        let Some(group) = fleet.group_of(machine) else { return };
        if matches!(task, NodeTask::Prepare | NodeTask::ChangeRuntime) {
            self.0 += &format!("fact runtime {}\n", group.settings.runtime.as_str());
        }
        if task == NodeTask::Adopt {
            self.0 += "journal adopt - -\njournal join - -\n";
        }
        match task {
            NodeTask::Adopt | NodeTask::Prepare | NodeTask::Refresh | NodeTask::Upgrade | NodeTask::UpgradeFirst => {
                let [config, ..] = containerd_sums(&fleet.cluster, &Default::default(), None).unwrap_or_default();
                let owner = identity(&fleet.cluster, &fleet.pki).unwrap_or_default();
                self.0 += &format!(
                    "fact cluster {owner}\nfact uid {}\nfact node {}\nfact containerd_config {config}\nfact reboot no\nfact swap 0\n",
                    fleet.uid, machine.node
                );
                self.0.extend(
                    system(&fleet.cluster, group)
                        .into_iter()
                        .flatten()
                        .map(|step| format!("journal {} {} -\n", step.name, step.hash)),
                );
            }
            NodeTask::Reset | NodeTask::Unmanage => self.0.clear(),
            NodeTask::Maintain if self.0.contains("journal adopt") => self.0 += "journal timers - -\njournal defaults - -\n",
            NodeTask::Ready | NodeTask::JoinWorker | NodeTask::InitEtcd | NodeTask::JoinEtcd => {
                self.0 += "journal join - -\njournal timers - -\njournal defaults - -\n"
            }
            _ => {}
        }
    }
}

pub(super) fn facts(disk: Option<&Disk>, machine: &Machine) -> String {
    let (name, address) = (&machine.node, machine.public_address.as_deref().unwrap_or_default());
    format!(
        "{}fact root yes\nfact systemd yes\nfact os_id debian\nfact os_name Debian 12\nfact arch x86_64\nfact cpus 4\nfact cgroup 2\n\
         fact memory_kib 8000000\nfact disk_free_kib 30000000\nfact apt apt-get\nfact hostname {name}\nfact machine_id {name}\n{}",
        if disk.is_some_and(|disk| disk.0.contains("address ")) {
            String::new()
        } else {
            format!("address {address} eth0 1500\nipv6 eth0 fd00:1::{address}\n")
        },
        disk.map_or("", |disk| &disk.0)
    )
}

/// What crictl prints. The distribution's containerd is that of Debian.
pub(super) fn answer_runtime_config(fleet: &Fleet, slot: &str) -> &'static str {
    let group = fleet.machines.get(slot).and_then(|machine| fleet.group_of(machine));
    match group.is_some_and(|group| group.settings.runtime == Runtime::Containerd) {
        true => "rpc error: code = Unimplemented desc = unknown method RuntimeConfig for service runtime.v1.RuntimeService",
        false => "cgroup driver:  SYSTEMD",
    }
}

impl FakeNodes {
    /// A host says these lines as well.
    pub fn tell(&self, host: &str, lines: &str) {
        self.lock().hosts.entry(host.into()).or_default().0 += &format!("{lines}\n");
    }

    /// A host has nothing of a cluster any more.
    pub fn reinstall(&self, host: &str) {
        self.lock().hosts.remove(host);
    }

    /// Hosts that have something of a cluster on them.
    pub fn claimed(&self) -> Vec<String> {
        self.lock().hosts.iter().filter(|(_, disk)| disk.0.contains("fact uid")).map(|(name, _)| name.clone()).collect()
    }
}
