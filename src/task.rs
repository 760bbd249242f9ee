//! Tasks on nodes, as a plan names them. What they are made of is [`crate::bootstrap`]'s business.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::Role;

/// What may be asked of a node. Each task is made of steps; each is idempotent and resumes at its first unfinished step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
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
    /// Brings a control plane's etcd to the patch that its next minor wants.
    PatchEtcd,
    /// Brings this machine to the cluster's version of Kubernetes, where it stands, after the first control plane.
    Upgrade,
    /// The same of the first control plane: `kubeadm upgrade apply`.
    UpgradeFirst,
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
    /// Makes a host what it was before it was prepared.
    Reset,
    /// Claims a host that plain kubeadm has set up.
    Adopt,
    /// Gives an adopted host all that its first [`Self::Configure`] relies on. Nothing restarts.
    Migrate,
    /// Removes kubewright's timers and records from a host, which stays in its cluster.
    Unmanage,
}

/// Something that [`NodeTask::Maintain`] brings, and which roles get it.
pub type Upkeep = (&'static str, fn(Role) -> bool);

/// A machine's record counts these, so new ones go at the end. The next update maintains machines that have fewer.
pub const UPKEEP: [Upkeep; 11] = [
    ("security updates are no longer held back", |_| true),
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
];

/// How far a machine can be maintained.
pub fn upkeep(role: Role) -> u32 {
    (1..).zip(UPKEEP).filter(|(_, (_, is_for))| is_for(role)).map(|(count, _)| count).max().unwrap_or_default()
}

/// What a secret of the operator's environment is needed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    Registries,
    Customization,
    Leaving,
    Addons,
    Cilium,
}

impl NodeTask {
    pub const ALL: [Self; 50] = [
        Self::SignKubelet,
        Self::Adopt,
        Self::Migrate,
        Self::Unmanage,
        Self::Login,
        Self::RotateCa,
        Self::PublishCa,
        Self::AcceptIssuer,
        Self::BootstrapData,
        Self::Customize,
        Self::BeforeLeave,
        Self::VirtualIp,
        Self::Authorize,
        Self::Prepare,
        Self::Init,
        Self::JoinControlPlane,
        Self::JoinWorker,
        Self::Ready,
        Self::Label,
        Self::Register,
        Self::Maintain,
        Self::Configure,
        Self::Renew,
        Self::Identify,
        Self::Rekey,
        Self::Encrypt,
        Self::Network,
        Self::Drain,
        Self::Forget,
        Self::Cordon,
        Self::Uncordon,
        Self::Evict,
        Self::DeletePods,
        Self::Snapshot,
        Self::MoveLeader,
        Self::RemoveMember,
        Self::Fetch,
        Self::PatchEtcd,
        Self::UpgradeFirst,
        Self::Upgrade,
        Self::Addons,
        Self::AllAddons,
        Self::Registries,
        Self::InitEtcd,
        Self::JoinEtcd,
        Self::Point,
        Self::Divert,
        Self::ChangeRuntime,
        Self::Refresh,
        Self::Reset,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Prepare => "prepare",
            Self::Init => "init",
            Self::JoinControlPlane => "join-control-plane",
            Self::JoinWorker => "join",
            Self::Ready => "ready",
            Self::Label => "label",
            Self::Register => "register",
            Self::Maintain => "maintain",
            Self::Authorize => "authorize",
            Self::Configure => "configure",
            Self::AcceptIssuer => "accept-issuer",
            Self::SignKubelet => "sign-kubelet",
            Self::Renew => "renew",
            Self::Identify => "identify",
            Self::Rekey => "rekey",
            Self::Encrypt => "encrypt",
            Self::RotateCa => "rotate-ca",
            Self::PublishCa => "publish-ca",
            Self::Network => "network",
            Self::Addons => "add-ons",
            Self::AllAddons => "all-add-ons",
            Self::BootstrapData => "bootstrap-data",
            Self::Drain => "drain",
            Self::Forget => "forget",
            Self::Cordon => "cordon",
            Self::Uncordon => "uncordon",
            Self::Evict => "evict",
            Self::DeletePods => "delete-pods",
            Self::Snapshot => "snapshot",
            Self::MoveLeader => "move-leader",
            Self::RemoveMember => "remove-member",
            Self::Fetch => "fetch",
            Self::PatchEtcd => "patch-etcd",
            Self::Upgrade => "upgrade",
            Self::UpgradeFirst => "upgrade-first",
            Self::Registries => "registries",
            Self::Login => "login",
            Self::Customize => "customize",
            Self::BeforeLeave => "before-leave",
            Self::VirtualIp => "virtual-ip",
            Self::InitEtcd => "init-etcd",
            Self::JoinEtcd => "join-etcd",
            Self::Point => "point",
            Self::Divert => "divert",
            Self::ChangeRuntime => "change-runtime",
            Self::Refresh => "refresh",
            Self::Reset => "reset",
            Self::Adopt => "adopt",
            Self::Migrate => "migrate",
            Self::Unmanage => "unmanage",
        }
    }

    /// Whether it may need programs and images, which a bundle has.
    pub fn installs(self) -> bool {
        matches!(
            self,
            Self::Prepare | Self::Init | Self::Network | Self::Fetch | Self::PatchEtcd | Self::Upgrade | Self::UpgradeFirst
        ) || self == Self::ChangeRuntime
    }

    /// Whether its steps find out by themselves what is left to do, whatever the journal says.
    pub fn looks_itself(self) -> bool {
        matches!(
            self,
            Self::PatchEtcd | Self::Configure | Self::Renew | Self::Identify | Self::Rekey | Self::Encrypt | Self::Network
        ) || matches!(self, Self::Point | Self::Divert | Self::Registries | Self::Refresh | Self::Reset | Self::Authorize)
            || matches!(self, Self::VirtualIp | Self::BootstrapData | Self::AcceptIssuer | Self::RotateCa | Self::PublishCa)
            || matches!(self, Self::ChangeRuntime | Self::Register | Self::Login | Self::Adopt | Self::Migrate | Self::Unmanage)
            || self.configures()
            || self.applies_addons()
    }

    /// Whether its steps hold such secrets.
    pub fn needs(self, secrets: Needs) -> bool {
        match secrets {
            Needs::Registries | Needs::Customization | Needs::Leaving if self == Self::BootstrapData => true,
            Needs::Registries => matches!(self, Self::Prepare | Self::Registries | Self::ChangeRuntime | Self::Migrate),
            Needs::Customization => matches!(self, Self::Prepare | Self::Customize) || self.ends_join(),
            Needs::Leaving => self == Self::BeforeLeave,
            Needs::Addons => self.applies_addons(),
            Needs::Cilium => matches!(self, Self::Init | Self::Network),
        }
    }

    /// Whether it is the last task of a new machine.
    pub fn ends_join(self) -> bool {
        matches!(self, Self::JoinWorker | Self::Ready | Self::InitEtcd | Self::JoinEtcd)
    }

    /// Whether it makes a machine part of the cluster.
    pub fn joins(self) -> bool {
        matches!(self, Self::Init | Self::JoinControlPlane | Self::JoinWorker | Self::InitEtcd | Self::JoinEtcd)
    }

    pub fn applies_addons(self) -> bool {
        matches!(self, Self::Addons | Self::AllAddons)
    }

    /// Whether it works on the machine itself, step by step. Of others the machine may be dead.
    pub fn is_on_machine(self) -> bool {
        !self.is_about_machine() && self != Self::Snapshot
    }

    /// Whether a control plane is asked to do something about the machine, instead of the machine itself.
    pub fn is_about_machine(self) -> bool {
        matches!(
            self,
            Self::Drain
                | Self::Forget
                | Self::Cordon
                | Self::Uncordon
                | Self::Evict
                | Self::DeletePods
                | Self::MoveLeader
                | Self::RemoveMember
        )
    }

    /// Whether all its steps run on the machine itself, so that no control plane has to answer.
    pub fn asks_nobody(self) -> bool {
        match self {
            Self::Prepare | Self::Init | Self::Fetch | Self::Maintain | Self::Renew | Self::Identify | Self::Rekey => true,
            Self::Encrypt | Self::Network | Self::Addons | Self::AllAddons | Self::Registries | Self::Reset => true,
            Self::Point | Self::Divert | Self::Authorize | Self::Customize | Self::BeforeLeave | Self::VirtualIp => true,
            Self::BootstrapData | Self::PublishCa | Self::ChangeRuntime | Self::Login => true,
            Self::Adopt | Self::Migrate | Self::Unmanage => true,
            Self::InitEtcd | Self::JoinEtcd | Self::JoinControlPlane | Self::JoinWorker | Self::Ready | Self::Label => false,
            Self::Configure | Self::Drain | Self::Forget | Self::Cordon | Self::Uncordon | Self::Evict | Self::Register => false,
            Self::DeletePods | Self::Snapshot | Self::MoveLeader | Self::RemoveMember | Self::PatchEtcd => false,
            Self::Upgrade | Self::UpgradeFirst | Self::Refresh | Self::AcceptIssuer | Self::RotateCa => false,
            Self::SignKubelet => false,
        }
    }

    /// Whether a control-plane node answers for itself in it.
    pub fn asks_own_api_server(self) -> bool {
        self.configures() || matches!(self, Self::Label | Self::Register | Self::Ready | Self::RotateCa)
    }

    /// Whether it restarts components with other settings.
    pub fn configures(self) -> bool {
        matches!(self, Self::Configure | Self::AcceptIssuer | Self::SignKubelet)
    }

    /// Whether it sets up a machine that has joined for the runtime of its group, and would break one that has another.
    pub fn assumes_runtime(self) -> bool {
        self.configures() || matches!(self, Self::Refresh | Self::Upgrade | Self::UpgradeFirst)
    }

    /// Whether it gives a machine that has joined the addresses of its peers.
    pub fn points(self) -> bool {
        matches!(self, Self::Point | Self::Divert)
    }

    /// Whether the machine never serves again once it has begun.
    pub fn takes_out(self) -> bool {
        matches!(self, Self::Drain | Self::Reset)
    }

    /// Whether it leaves the Node cordoned.
    pub fn cordons(self) -> bool {
        matches!(self, Self::Cordon | Self::Evict | Self::DeletePods)
    }

    /// Whether the machine has all of [`UPKEEP`] afterwards.
    pub fn maintains(self) -> bool {
        self.ends_join() || self == Self::Maintain
    }

    /// Whether the machine is afterwards what it was before.
    pub fn comes_back(self) -> bool {
        let upgrades = matches!(self, Self::Refresh | Self::PatchEtcd | Self::Upgrade | Self::UpgradeFirst);
        upgrades || self.cordons() || matches!(self, Self::Uncordon | Self::ChangeRuntime)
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
