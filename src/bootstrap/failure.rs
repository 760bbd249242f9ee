//! Why a task stopped, before it is known of which machine.

use super::NodeError;
use crate::task::NodeTask;

/// Why a task stopped; what only the caller knows is added by [`Failure::into_error`].
#[derive(Clone, Debug, Default)]
pub(super) struct Failure {
    pub step: Box<str>,
    pub command: Option<&'static str>,
    pub exit: Option<i32>,
    pub stderr: Vec<String>,
    pub log: Vec<String>,
    pub cause: String,
    pub retryable: bool,
    /// As in [`NodeError`].
    pub here: bool,
}

impl Failure {
    pub fn plain(cause: String) -> Self {
        Self::at("plan", cause)
    }

    pub fn at(step: &str, cause: String) -> Self {
        Self { step: step.into(), cause, ..Self::default() }
    }

    pub fn within(self, step: &str) -> Self {
        Self { step: step.into(), ..self }
    }

    pub fn into_error(self, task: NodeTask, slot: &str, address: String, seconds: u64) -> NodeError {
        let left = match task {
            NodeTask::Prepare => "the machine is up, not joined",
            NodeTask::Init => "the machine is up; the cluster has no API server yet",
            NodeTask::JoinControlPlane | NodeTask::JoinWorker => "the machine is up, not fully joined",
            NodeTask::InitEtcd | NodeTask::JoinEtcd => "the machine is up; its etcd member may still be a learner",
            NodeTask::Point | NodeTask::Divert => "it has the old addresses or the new ones; no member has been removed yet",
            NodeTask::Login => "the API server keeps running; whoever you removed may still log in",
            NodeTask::Registries => "the node keeps running; it may still use the old registry settings",
            NodeTask::Customize => {
                "the node keeps running with the steps before this one; machines that wait for it are unchanged"
            }
            NodeTask::BeforeLeave => "the machine is drained and still runs; the same command continues with it",
            NodeTask::VirtualIp => "the cluster runs, since its nodes do not use the virtual IP",
            NodeTask::ChangeRuntime | NodeTask::Refresh => "the host stays out of service; the same command continues with it",
            NodeTask::Reset => "the host is out of the cluster and partly reset; the same command continues with it",
            NodeTask::Ready => "it serves the API and is an etcd member; its Node is not Ready",
            NodeTask::Register => "the machine runs; its Node may still be missing or lack labels",
            NodeTask::Label => "the node keeps running with its old labels and taints",
            NodeTask::Authorize => "the machine still accepts the old key, unless a login with the new one has succeeded",
            NodeTask::Adopt | NodeTask::Migrate | NodeTask::Unmanage => {
                "the host keeps running; the same command continues with it"
            }
            NodeTask::Maintain => "the machine keeps running unchanged",
            NodeTask::Configure | NodeTask::AcceptIssuer | NodeTask::SignKubelet => {
                "it has the last settings that worked; later machines were not touched"
            }
            NodeTask::Renew => "what was renewed works, and the old certificates are in /var/lib/kubewright/certificates",
            NodeTask::Identify => "its kubelet may still have the expired certificate",
            NodeTask::RotateCa | NodeTask::PublishCa => {
                "all machines trust each other; the same command continues with the rotation"
            }
            NodeTask::Rekey | NodeTask::Encrypt => "every Secret can be read; the same command continues with the rotation",
            NodeTask::Addons | NodeTask::AllAddons => {
                "the cluster runs; add-ons before this one are applied, later ones are unchanged"
            }
            NodeTask::BootstrapData => "the cluster runs; new machines of Auto Scaling groups may still get the old settings",
            NodeTask::Network => "pods keep their addresses and routes",
            NodeTask::Forget => "the Node object of a machine that is gone is still there",
            NodeTask::Cordon | NodeTask::Uncordon => "the Node is unchanged",
            NodeTask::Evict | NodeTask::DeletePods => {
                "the node is cordoned, some of its pods are still there; --abort uncordons it"
            }
            NodeTask::Snapshot | NodeTask::MoveLeader | NodeTask::RemoveMember => "etcd and its members are unchanged",
            NodeTask::Fetch => "the node keeps running with its old kubelet",
            NodeTask::PatchEtcd => "its etcd has the old image or the new one; the same command continues with it",
            NodeTask::Upgrade | NodeTask::UpgradeFirst => "the node is cordoned; the same command continues with it",
            NodeTask::Drain => "the node is still in the cluster, cordoned if the drain had begun",
        };
        NodeError {
            slot: slot.into(),
            address,
            step: self.step.into(),
            command: self.command.map(Into::into),
            exit: self.exit,
            stderr: self.stderr,
            log: self.log,
            cause: self.cause,
            left: left.into(),
            retryable: self.retryable,
            here: self.here,
            seconds,
        }
    }
}
