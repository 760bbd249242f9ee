//! What the state records before and after a task on a machine, and what its failure means for the run.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{Migration, Node, NodePhase, State};
use crate::cluster::{Cluster, InstanceGroup, Marks, Peers, Role, SshKey, VirtualIp};
use crate::desired::AppliedDigest;
use crate::desired::ResourceId;
use crate::desired::settings::{Told, told};
use crate::task::{NodeTask, upkeep};

/// What a machine and its cluster have once a task has brought it.
#[derive(Clone, Debug)]
pub struct TaskTarget {
    pub slot: String,
    /// The instance that the task is about, if it is gone.
    pub gone: Option<String>,
    pub role: Option<Role>,
    pub marks: Option<Marks>,
    pub settings: Option<Told>,
    pub key: SshKey,
    pub peers: Peers,
    pub virtual_ip: Option<VirtualIp>,
    pub logins: Option<AppliedDigest>,
    pub registries: Option<AppliedDigest>,
    pub customization: Option<AppliedDigest>,
    pub cilium_values: Option<AppliedDigest>,
    pub network_release: Option<String>,
    pub addons: BTreeMap<String, AppliedDigest>,
    pub bootstrap_data: Option<AppliedDigest>,
}

/// One write before a task. Until the task is done, nobody knows what the machine has of this.
/// So a spec that is reverted after a failure still undoes what was begun.
#[derive(Clone, Copy, Debug)]
pub enum BeforeTask {
    Settings,
    Runtime,
    Peers,
    VirtualIp,
    Logins,
    /// For a task that writes the authentication file among others.
    LoginsIfOther,
    Registries,
    Customization,
    CustomizationIfAny,
    CiliumValuesIfOther,
    NetworkRelease,
    Addons,
    BootstrapData,
    ControlPlaneUpgrade,
}

/// One part of the single write after a task has succeeded.
#[derive(Clone, Copy, Debug, PartialEq)]
enum AfterTask {
    Settings,
    Peers,
    VirtualIp,
    Logins,
    Registries,
    Customization,
    Marks,
    SshKey,
    Upkeep,
    PodNetwork,
    Addons,
    BootstrapData,
    /// The cluster has no add-ons and no bootstrap data, whatever an earlier etcd had.
    EmptyEtcd,
    Snapshot,
    /// A snapshot from before the task no longer counts for a replacement.
    NoSnapshot,
    Migrated,
    MigrationEnded,
    Refreshed,
    Upgraded,
    Uncordoned,
    Forgotten,
}

/// What a failed task means for the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnFailure {
    Stop,
    /// The next update tries it again.
    Postpone,
    Skip,
}

struct Bookkeeping {
    before: &'static [BeforeTask],
    after: &'static [AfterTask],
}

fn list_writes(task: NodeTask) -> Bookkeeping {
    use {AfterTask as After, BeforeTask as Before, NodeTask as Task};
    const JOINED: &[After] =
        &[After::Peers, After::Customization, After::Logins, After::Registries, After::Settings, After::Marks, After::Upkeep];
    const SERVING: &[After] =
        &[After::Peers, After::Customization, After::Logins, After::Registries, After::Settings, After::Marks];
    const INITIALIZED: &[After] = &[
        After::EmptyEtcd,
        After::PodNetwork,
        After::Peers,
        After::Customization,
        After::Logins,
        After::Registries,
        After::Settings,
        After::Marks,
    ];
    let (before, after): (&[Before], &[After]) = match task {
        Task::Prepare => (&[Before::CustomizationIfAny], &[]),
        Task::Init => (&[], INITIALIZED),
        Task::JoinControlPlane => (&[], SERVING),
        Task::JoinWorker | Task::InitEtcd | Task::JoinEtcd => (&[], JOINED),
        Task::Ready => (&[], &[After::Upkeep]),
        Task::Maintain => (&[Before::LoginsIfOther], &[After::Upkeep]),
        Task::Configure => {
            (&[Before::LoginsIfOther, Before::Settings], &[After::NoSnapshot, After::MigrationEnded, After::Settings])
        }
        // A `Configure` or a refresh follows, and records the settings.
        Task::AcceptIssuer | Task::SignKubelet => (&[Before::LoginsIfOther, Before::Settings], &[]),
        Task::ChangeRuntime => (&[Before::Runtime], &[]),
        Task::Refresh => (&[], &[After::Refreshed, After::Settings]),
        Task::Point | Task::Divert => (&[Before::Peers], &[After::Peers]),
        Task::VirtualIp => (&[Before::VirtualIp], &[After::VirtualIp]),
        Task::Login => (&[Before::Logins], &[After::Logins]),
        Task::Registries => (&[Before::Registries], &[After::Registries]),
        Task::Customize => (&[Before::Customization], &[After::Customization]),
        Task::Network => (&[Before::CiliumValuesIfOther, Before::NetworkRelease], &[After::PodNetwork]),
        Task::Addons | Task::AllAddons => (&[Before::Addons], &[After::Addons]),
        Task::BootstrapData => (&[Before::BootstrapData], &[After::BootstrapData]),
        Task::Label => (&[], &[After::Marks]),
        Task::Authorize => (&[], &[After::SshKey]),
        Task::Snapshot => (&[], &[After::NoSnapshot, After::Snapshot]),
        Task::Migrate => (&[], &[After::Migrated]),
        Task::Uncordon => (&[], &[After::Uncordoned]),
        Task::Forget => (&[], &[After::Forgotten]),
        Task::Upgrade | Task::UpgradeFirst => (&[Before::ControlPlaneUpgrade], &[After::Upgraded]),
        // `announce` and the task's phase say all of these.
        Task::Cordon | Task::Evict | Task::DeletePods | Task::Drain | Task::Reset => (&[], &[]),
        // The cluster itself tells whether these are done.
        Task::Register | Task::MoveLeader | Task::RemoveMember | Task::Fetch => (&[], &[]),
        Task::RestoreFiles | Task::RestoreObjects => (&[], &[]),
        Task::PatchEtcd => (&[Before::ControlPlaneUpgrade], &[After::Upgraded]),
        Task::Patch | Task::Preinstall | Task::Renew | Task::Identify => (&[], &[]),
        // Their operations keep records of their own.
        Task::Rekey | Task::Encrypt | Task::RotateCa | Task::PublishCa | Task::Adopt | Task::Unmanage => (&[], &[]),
        Task::RestoreEtcd | Task::BeforeLeave | Task::FetchTrial | Task::StartTrial | Task::EndTrial => (&[], &[]),
    };
    Bookkeeping { before, after }
}

/// `is_down`: the machine could not be reached.
pub fn judge_failure(task: NodeTask, role: Option<Role>, is_down: bool) -> OnFailure {
    match (task, role, is_down) {
        // Whoever only changes a tag need not reach a machine for it.
        (NodeTask::Maintain, ..) => OnFailure::Postpone,
        // A worker that is down holds no control-plane node up.
        (NodeTask::Point | NodeTask::Divert | NodeTask::Register | NodeTask::RestoreFiles, Some(Role::Node), true) => {
            OnFailure::Postpone
        }
        // A machine that is down must not keep costing money.
        (NodeTask::BeforeLeave, _, true) => OnFailure::Skip,
        _ => OnFailure::Stop,
    }
}

impl State {
    /// The first write of a task that cordons a Node or takes it out. A cordon that nobody has recorded would be taken for somebody
    /// else's, and a machine whose Node is gone for one that has joined.
    pub fn announce(&mut self, task: NodeTask, slot: &str) {
        let Some(node) = self.nodes.get_mut(slot) else { return };
        if task.takes_out() {
            node.phase = NodePhase::Leaving;
        }
        node.cordoned |= task.cordons();
    }

    /// What a machine of this group has as its record of settings if it runs with those of `cluster`.
    /// One without a record, as after `recover`, has what the applied spec says.
    pub fn expect_settings(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<Option<Told>> {
        let wanted = told(cluster, group);
        let applied = self.applied_model.as_ref().unwrap_or(&self.model);
        let is_applied = applied.group(&group.name).is_some_and(|own| told(applied, own) == wanted);
        [Some(wanted)].into_iter().chain(is_applied.then_some(None)).collect()
    }

    /// The writes that the task needs first, in their order.
    pub fn list_writes_before(&self, task: NodeTask, target: &TaskTarget) -> Vec<BeforeTask> {
        let has_other_logins = || self.nodes.get(&target.slot).is_some_and(|node| node.authentication != target.logins);
        let is_needed = |write: &&BeforeTask| match write {
            BeforeTask::LoginsIfOther => target.role.is_some_and(Role::serves_api) && has_other_logins(),
            BeforeTask::CustomizationIfAny => target.customization.is_some(),
            BeforeTask::CiliumValuesIfOther => self.cilium_values != target.cilium_values,
            BeforeTask::NetworkRelease => self.network_release.is_some(),
            BeforeTask::ControlPlaneUpgrade => target.role.is_some_and(Role::serves_api),
            _ => true,
        };
        list_writes(task).before.iter().filter(is_needed).copied().collect()
    }

    pub fn record_begin(&mut self, write: BeforeTask, target: &TaskTarget) {
        let begun = target.settings.clone().map(|told| Told { live: AppliedDigest::Begun, ..told });
        match (write, self.nodes.get_mut(&target.slot)) {
            (BeforeTask::CiliumValuesIfOther, _) => self.cilium_values = Some(AppliedDigest::Begun),
            (BeforeTask::NetworkRelease, _) => self.network_release = None,
            (BeforeTask::BootstrapData, _) => self.bootstrap_data = Some(AppliedDigest::Begun),
            (BeforeTask::Addons, _) => {
                let differs = |name: &&String| target.addons.get(*name) != self.addons.get(*name);
                let changing = Vec::from_iter(target.addons.keys().chain(self.addons.keys()).filter(differs).cloned());
                self.addons.extend(changing.into_iter().map(|name| (name, AppliedDigest::Begun)));
                self.domains.extend(self.model.features.external_dns.clone());
            }
            (_, None) => {}
            (BeforeTask::Settings, Some(node)) => node.settings = begun,
            (BeforeTask::Runtime, Some(node)) => node.settings = begun.map(|told| Told { lasting: AppliedDigest::Begun, ..told }),
            (BeforeTask::ControlPlaneUpgrade, Some(node)) => node.upgrade_begun = true,
            (BeforeTask::Peers, Some(node)) => node.unpointed = true,
            (BeforeTask::VirtualIp, Some(node)) => node.virtual_ip = Some(VirtualIp::default()),
            (BeforeTask::Logins | BeforeTask::LoginsIfOther, Some(node)) => node.authentication = Some(AppliedDigest::Begun),
            (BeforeTask::Registries, Some(node)) => node.registries = Some(AppliedDigest::Begun),
            (BeforeTask::Customization | BeforeTask::CustomizationIfAny, Some(node)) => {
                node.customized = Some(AppliedDigest::Begun)
            }
        }
    }

    pub fn records_success_of(task: NodeTask) -> bool {
        task.describe().phase_after.is_some() || !list_writes(task).after.is_empty()
    }

    pub fn record_success(&mut self, task: NodeTask, target: &TaskTarget, now: Timestamp) {
        let starts_etcd = task == NodeTask::starting_etcd(&self.model);
        // Restored data brings its own pod network and add-ons.
        let kept: &[_] = if starts_etcd && self.restores_etcd() { &[AfterTask::EmptyEtcd, AfterTask::PodNetwork] } else { &[] };
        for part in list_writes(task).after.iter().filter(|part| !kept.contains(*part)) {
            self.record_part(*part, target, now);
        }
        if starts_etcd {
            self.start_recovered_etcd();
        }
        if let (Some(node), Some(phase)) = (self.nodes.get_mut(&target.slot), task.describe().phase_after) {
            node.phase = phase;
        }
    }

    fn record_part(&mut self, part: AfterTask, target: &TaskTarget, now: Timestamp) {
        match (part, self.nodes.get_mut(&target.slot)) {
            (AfterTask::Addons, _) => self.addons.clone_from(&target.addons),
            (AfterTask::BootstrapData, _) => self.bootstrap_data.clone_from(&target.bootstrap_data),
            (AfterTask::EmptyEtcd, _) => (self.addons, self.bootstrap_data) = Default::default(),
            (AfterTask::PodNetwork, _) => {
                self.cilium_values.clone_from(&target.cilium_values);
                self.network_release.clone_from(&target.network_release);
            }
            // The last one counts, and two may be of the same moment.
            (AfterTask::NoSnapshot, _) => self.nodes.values_mut().for_each(|node| node.snapshot = None),
            (_, None) => {}
            (AfterTask::Forgotten, Some(Node { instance, .. })) => {
                // Another machine may live in its slot by now.
                let is_vacant = !self.resources.contains_key(&ResourceId::Instance(target.slot.clone()));
                if is_vacant && target.gone.as_ref() == Some(instance) {
                    self.nodes.remove(&target.slot);
                }
            }
            (AfterTask::Refreshed, Some(node)) => {
                self.replacing.values_mut().for_each(|instances| instances.retain(|instance| *instance != node.instance));
            }
            (AfterTask::Settings, Some(node)) => {
                node.settings.clone_from(&target.settings);
                node.told_at = target.role.is_some_and(Role::serves_api).then_some(now);
            }
            (AfterTask::Migrated, Some(node)) => {
                node.migration = Some(Migration::Settings);
                node.peers.planes.clone_from(&target.peers.planes);
            }
            (AfterTask::MigrationEnded, Some(node)) => node.migration = None,
            (AfterTask::Peers, Some(node)) => (node.peers, node.unpointed) = (target.peers.clone(), false),
            (AfterTask::VirtualIp, Some(node)) => node.virtual_ip.clone_from(&target.virtual_ip),
            (AfterTask::Logins, Some(node)) => node.authentication.clone_from(&target.logins),
            (AfterTask::Registries, Some(node)) => node.registries.clone_from(&target.registries),
            (AfterTask::Customization, Some(node)) => node.customized.clone_from(&target.customization),
            (AfterTask::Marks, Some(node)) => node.give(target.marks.clone(), now),
            (AfterTask::SshKey, Some(node)) => node.authorize(target.key.clone()),
            (AfterTask::Upkeep, Some(node)) => node.upkeep = target.role.map_or(0, upkeep),
            (AfterTask::Snapshot, Some(node)) => node.snapshot = Some(now.to_string()),
            (AfterTask::Upgraded, Some(node)) => node.upgrade_begun = false,
            (AfterTask::Uncordoned, Some(node)) => node.cordoned = false,
        }
    }
}
