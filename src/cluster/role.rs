//! What the machines of a group do.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Cluster;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    ControlPlane,
    Node,
    Bastion,
    Etcd,
    /// The machine of `repair.runner`. No instance group of a spec has this role.
    Runner,
}

impl Role {
    /// Whether kubeadm makes its machines Nodes of the cluster.
    pub fn joins(self) -> bool {
        matches!(self, Self::ControlPlane | Self::Node)
    }

    /// Whether its machines have an API server.
    pub fn serves_api(self) -> bool {
        self == Self::ControlPlane
    }

    /// Whether its machines run pods. Those of etcd run one static pod, and are no Nodes.
    pub fn has_kubelet(self) -> bool {
        !matches!(self, Self::Bastion | Self::Runner)
    }

    /// Whether its machines run kubeadm's static pods, with certificates that they sign themselves. Which of them runs etcd, says
    /// [`Cluster::etcd_role`].
    pub fn has_static_pods(self) -> bool {
        matches!(self, Self::ControlPlane | Self::Etcd)
    }

    /// The size of the root volume, unless the spec sets one.
    pub fn default_volume_gib(self) -> u32 {
        match self {
            Self::ControlPlane | Self::Etcd => 40,
            Self::Node => 60,
            Self::Bastion | Self::Runner => 10,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::ControlPlane => "control-plane",
            Self::Node => "node",
            Self::Bastion => "bastion",
            Self::Etcd => "etcd",
            Self::Runner => "runner",
        }
    }
}

impl Cluster {
    /// Whether etcd has machines of its own.
    pub fn has_etcd_apart(&self) -> bool {
        self.groups_of(Role::Etcd).next().is_some()
    }

    /// The role whose machines are members of etcd.
    pub fn etcd_role(&self) -> Role {
        if self.has_etcd_apart() { Role::Etcd } else { Role::ControlPlane }
    }
}
