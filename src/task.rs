//! Tasks on nodes, as a plan names them. What they are made of is [`crate::bootstrap`]'s business.

mod description;
mod hosts;
mod joining;
mod keys;
mod leaving;
mod settings;
mod upgrading;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::Role;
pub use description::{Description, Needs, NodePhase, Tense};
use description::{Effect, Journal, Runs};

/// What may be asked of a node. Each task is made of steps; each is idempotent and resumes at its first unfinished step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema, strum::VariantArray)]
#[serde(rename_all = "kebab-case")]
pub enum NodeTask {
    /// Host keys, facts, packages, container runtime, kubelet: all that needs no API server.
    Prepare,
    /// Mirrors and credentials of image registries, on a machine that has joined.
    Registries,
    /// The proxy, files, scripts, packages and sysctls that have changed, on a machine that has joined.
    Customize,
    /// Gives a running API server the spec's logins, without a restart.
    Login,
    /// The files and scripts of `before-leave`, on a machine that is drained.
    BeforeLeave,
    /// Starts keepalived on a control-plane node, gives it other peers, or stops it.
    VirtualIp,
    /// Puts the data of a lost etcd on the disk of its first new member.
    RestoreEtcd,
    /// Starts the first member of etcd on a machine of its own.
    InitEtcd,
    /// Adds another one as a learner, and promotes it.
    JoinEtcd,
    /// `kubeadm init` and the CNI.
    Init,
    JoinControlPlane,
    JoinWorker,
    /// Waits until the Node of a control plane is Ready. Nobody else waits for it: its API server and its etcd member serve before.
    Ready,
    /// Labels and taints of a node that has joined.
    Label,
    /// Registers the deleted Node of a running machine again, and gives a Node the labels that it has lost.
    Register,
    /// Gives a machine back the files that were deleted, and reverts the edits that keep its components from working.
    RestoreFiles,
    /// The same of the objects of kube-proxy, the pod network and CoreDNS. It also deletes Nodes that have no machine.
    RestoreObjects,
    /// What a machine that was made by an earlier version lacks of what new ones get; all that a bastion gets.
    Maintain,
    /// Brings `authorized_keys` of a machine to the spec's keys. A new key has to log in before the old one is removed.
    Authorize,
    /// Other settings of components on a machine that has joined: what differs is restarted, watched, and set back where it does not work.
    Configure,
    /// The same, with a new issuer accepted but not yet used. All API servers get this before the first one signs with it.
    AcceptIssuer,
    /// The same, with a signed kubelet that is not verified yet. All machines get this before the first API server verifies.
    SignKubelet,
    /// New certificates for all that kubeadm has signed on a control plane, and for a kubelet whose own has ended.
    Renew,
    /// The last part of that alone, which needs nobody else.
    Identify,
    /// Restarts an API server with the encryption keys of a rotation's phase.
    Rekey,
    /// Writes every Secret with the newest key, and checks that in etcd.
    Encrypt,
    /// Brings a machine to the phase of a rotation of the CAs.
    RotateCa,
    /// Writes the CAs into the ConfigMaps from which joins and pods read them.
    PublishCa,
    /// Brings the pod network to the release that a new cluster gets.
    Network,
    /// Gives a machine the addresses of its [`crate::cluster::Peers`].
    Point,
    /// The same of a worker, without the control planes that a roll has withdrawn.
    Divert,
    /// Cordon and drain, then delete the Node object.
    Drain,
    /// Delete the Node object of a machine that no longer exists.
    Forget,
    /// Mark a Node as unschedulable.
    Cordon,
    Uncordon,
    /// Cordon, and evict the pods; the Node object stays.
    Evict,
    /// Delete the pods that an eviction has left, whatever budgets say; the Node object stays.
    DeletePods,
    /// An etcd snapshot, kept in the state store.
    Snapshot,
    /// Give the leadership of etcd from this machine to another one.
    MoveLeader,
    /// Take this machine's member out of etcd, if the others keep the quorum.
    RemoveMember,
    /// Brings a bundle's programs and images to a machine that runs an older version; the kubelet goes on with its own.
    Fetch,
    /// Installs kubeadm and pulls images before the machine's turn in an upgrade.
    Preinstall,
    /// Brings a control plane's etcd to the patch that its next minor wants.
    PatchEtcd,
    /// Brings this machine to the cluster's version of Kubernetes, where it stands, after the first control plane.
    Upgrade,
    /// The same of the first control plane: `kubeadm upgrade apply`.
    UpgradeFirst,
    /// Brings the images of a trial to a control-plane node, and checks that it can run them.
    FetchTrial,
    /// Restarts the API server, the controller manager and the scheduler with the trial's images, which emulate the spec's minor.
    StartTrial,
    /// Restarts them with the spec's version, without emulation.
    EndTrial,
    /// Applies the add-ons that changed, and removes what left the spec.
    Addons,
    /// The same of all add-ons, changed or not.
    AllAddons,
    /// Stores in the cluster what the machines of Auto Scaling groups run to join it.
    BootstrapData,
    /// Moves a drained host to the container runtime of its group. A refresh follows.
    ChangeRuntime,
    /// Gives a drained host the steps and settings that it lacks, and reboots it where it wants that.
    Refresh,
    /// Installs the updates of a drained machine's packages, and reboots it if it needs that.
    Patch,
    /// Makes a host what it was before it was prepared.
    Reset,
    /// Claims a host that plain kubeadm has set up.
    Adopt,
    /// Gives an adopted host all that its first [`Self::Configure`] relies on. Nothing restarts.
    Migrate,
    /// Removes kubewright's timers and records from a host, which stays in its cluster.
    Unmanage,
}

/// A file or an object that a task restores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OwnedPart {
    /// The component or the add-on that it belongs to.
    pub owner: String,
    /// A path, `NAMESPACE/KIND/NAME`, or the name of a Node.
    pub name: String,
    /// Otherwise it is missing, or cannot be read.
    pub is_edited: bool,
}

/// Owners whose names no add-on can have.
impl OwnedPart {
    pub const KUBE_PROXY: &str = "system/kube-proxy";
    pub const POD_NETWORK: &str = "system/pod-network";
    pub const CORE_DNS: &str = "system/coredns";
    pub const NODES: &str = "system/nodes";
}

/// Something that [`NodeTask::Maintain`] brings, and which roles get it.
pub type Upkeep = (&'static str, fn(Role) -> bool);

/// A machine's record counts these, so new ones go at the end. The next update maintains machines that have fewer.
pub const UPKEEP: [Upkeep; 17] = [
    ("security updates install unattended", |_| true),
    ("control-plane nodes renew their certificates by themselves", Role::serves_api),
    ("machines annotate their Nodes when they need a reboot", Role::joins),
    ("new pods may open 1048576 files, and swap stays off at boot", Role::has_kubelet),
    ("scheduled snapshots no longer need a recent curl", Role::serves_api),
    ("machines that install from apt renew the keys of their repositories", Role::has_kubelet),
    ("systemd-networkd keeps pod routes, and cloud-init keeps the lines in /etc/hosts", Role::has_kubelet),
    ("machines of Auto Scaling groups join whether or not STS names their role's path", Role::serves_api),
    ("scheduled snapshots can be kept by age", Role::serves_api),
    ("NetworkManager leaves the pod network alone on Debian and Ubuntu too", Role::has_kubelet),
    (
        "service accounts cannot change the labels that kubewright trusts, and only the spec says where snapshots go",
        Role::serves_api,
    ),
    ("machines report a new kernel also without unattended-upgrades", Role::joins),
    ("Auto Scaling groups keep machines whose Nodes are cordoned or annotated with skip-repair", Role::serves_api),
    ("scheduled snapshots work in a bucket with Object Lock", Role::serves_api),
    ("etcd's file system grows with its volume", Role::has_static_pods),
    ("scheduled snapshots get the bucket's default encryption", Role::serves_api),
    ("on Ubuntu 26.04, processes of new containers may signal each other", Role::has_kubelet),
];

/// How far a machine can be maintained.
pub fn upkeep(role: Role) -> u32 {
    (1..).zip(UPKEEP).filter(|(_, (_, is_for))| is_for(role)).map(|(count, _)| count).max().unwrap_or_default()
}

impl NodeTask {
    pub const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    pub fn describe(self) -> &'static Description {
        match self {
            Self::Prepare => &joining::PREPARE,
            Self::RestoreEtcd => &joining::RESTORE_ETCD,
            Self::InitEtcd => &joining::INIT_ETCD,
            Self::JoinEtcd => &joining::JOIN_ETCD,
            Self::Init => &joining::INIT,
            Self::JoinControlPlane => &joining::JOIN_CONTROL_PLANE,
            Self::JoinWorker => &joining::JOIN_WORKER,
            Self::Ready => &joining::READY,
            Self::Register => &joining::REGISTER,
            Self::BootstrapData => &joining::BOOTSTRAP_DATA,
            Self::Registries => &settings::REGISTRIES,
            Self::Customize => &settings::CUSTOMIZE,
            Self::Login => &settings::LOGIN,
            Self::VirtualIp => &settings::VIRTUAL_IP,
            Self::Label => &settings::LABEL,
            Self::RestoreFiles => &settings::RESTORE_FILES,
            Self::RestoreObjects => &settings::RESTORE_OBJECTS,
            Self::Maintain => &settings::MAINTAIN,
            Self::Authorize => &settings::AUTHORIZE,
            Self::Configure => &settings::CONFIGURE,
            Self::AcceptIssuer => &settings::ACCEPT_ISSUER,
            Self::SignKubelet => &settings::SIGN_KUBELET,
            Self::Network => &settings::NETWORK,
            Self::Point => &settings::POINT,
            Self::Divert => &settings::DIVERT,
            Self::Addons => &settings::ADDONS,
            Self::AllAddons => &settings::ALL_ADDONS,
            Self::Renew => &keys::RENEW,
            Self::Identify => &keys::IDENTIFY,
            Self::Rekey => &keys::REKEY,
            Self::Encrypt => &keys::ENCRYPT,
            Self::RotateCa => &keys::ROTATE_CA,
            Self::PublishCa => &keys::PUBLISH_CA,
            Self::BeforeLeave => &leaving::BEFORE_LEAVE,
            Self::Drain => &leaving::DRAIN,
            Self::Forget => &leaving::FORGET,
            Self::Cordon => &leaving::CORDON,
            Self::Uncordon => &leaving::UNCORDON,
            Self::Evict => &leaving::EVICT,
            Self::DeletePods => &leaving::DELETE_PODS,
            Self::Snapshot => &leaving::SNAPSHOT,
            Self::MoveLeader => &leaving::MOVE_LEADER,
            Self::RemoveMember => &leaving::REMOVE_MEMBER,
            Self::Fetch => &upgrading::FETCH,
            Self::Preinstall => &upgrading::PREINSTALL,
            Self::PatchEtcd => &upgrading::PATCH_ETCD,
            Self::Upgrade => &upgrading::UPGRADE,
            Self::UpgradeFirst => &upgrading::UPGRADE_FIRST,
            Self::FetchTrial => &upgrading::FETCH_TRIAL,
            Self::StartTrial => &upgrading::START_TRIAL,
            Self::EndTrial => &upgrading::END_TRIAL,
            Self::ChangeRuntime => &hosts::CHANGE_RUNTIME,
            Self::Refresh => &hosts::REFRESH,
            Self::Patch => &upgrading::PATCH,
            Self::Reset => &hosts::RESET,
            Self::Adopt => &hosts::ADOPT,
            Self::Migrate => &hosts::MIGRATE,
            Self::Unmanage => &hosts::UNMANAGE,
        }
    }

    /// The task that starts the first member of a cluster's etcd.
    pub fn starting_etcd(cluster: &crate::cluster::Cluster) -> Self {
        if cluster.has_etcd_apart() { Self::InitEtcd } else { Self::Init }
    }

    pub fn as_str(self) -> &'static str {
        self.describe().name
    }

    pub fn needs(self, secrets: Needs) -> bool {
        self.describe().secrets.contains(&secrets)
    }

    pub fn looks_itself(self) -> bool {
        self.describe().journal == Journal::Ignored
    }

    pub fn is_on_machine(self) -> bool {
        match self.describe().runs {
            Runs::Alone | Runs::WithOwnApiServer | Runs::WithControlPlane => true,
            Runs::OnAnotherMachine | Runs::OnEtcdMember => false,
        }
    }

    pub fn is_about_machine(self) -> bool {
        self.describe().runs == Runs::OnAnotherMachine
    }

    pub fn asks_nobody(self) -> bool {
        self.describe().runs == Runs::Alone
    }

    pub fn asks_own_api_server(self) -> bool {
        self.describe().runs == Runs::WithOwnApiServer
    }

    fn has(self, effect: Effect) -> bool {
        self.describe().effects.contains(&effect)
    }

    pub fn installs(self) -> bool {
        self.has(Effect::Installs)
    }

    pub fn joins(self) -> bool {
        self.has(Effect::Joins)
    }

    pub fn ends_join(self) -> bool {
        self.has(Effect::EndsJoin)
    }

    pub fn applies_addons(self) -> bool {
        self.has(Effect::AppliesAddons)
    }

    pub fn configures(self) -> bool {
        self.has(Effect::Configures)
    }

    pub fn assumes_runtime(self) -> bool {
        self.has(Effect::SetsUpForRuntime)
    }

    pub fn points(self) -> bool {
        self.has(Effect::SetsPeers)
    }

    pub fn cordons(self) -> bool {
        self.has(Effect::Cordons)
    }

    pub fn takes_out(self) -> bool {
        self.has(Effect::TakesOut)
    }

    pub fn comes_back(self) -> bool {
        self.has(Effect::ReturnsToService)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_task_on_a_joined_machine_needs_a_second_control_plane_node() {
        for task in NodeTask::ALL.iter().filter(|task| task.is_on_machine() && !task.joins()) {
            assert!(task.asks_nobody() || task.asks_own_api_server() || task.comes_back(), "{task:?}");
        }
    }
}
