//! What the region sells, and what of it the account may launch.

use serde::{Deserialize, Serialize};

use super::Image;

/// What the region sells: facts of AWS rather than of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalogue {
    /// Zones of the region whose state is `available`.
    pub zones: Vec<String>,
    pub machine_types: Vec<MachineType>,
    pub images: Vec<Image>,
    /// Read only before a cluster's first run.
    #[serde(default)]
    pub account_plan: AccountPlan,
}

/// An account on AWS's free plan launches only a few machine types.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountPlan {
    #[default]
    Unknown,
    Free,
    Paid,
}

impl AccountPlan {
    /// The default: the cheapest x86 type with 4 GiB that the account can launch.
    pub fn machine_type(self) -> &'static str {
        match self {
            Self::Free => "c7i-flex.large",
            Self::Unknown | Self::Paid => "t3.medium",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineType {
    pub name: String,
    pub architectures: Vec<String>,
    pub vcpus: u32,
    pub memory_mib: u64,
    #[serde(default)]
    pub nvidia_gpus: u32,
    /// Zones of the region that offer it.
    pub zones: Vec<String>,
    /// Accounts on AWS's free plan may run it, where AWS says so or not.
    pub free_plan: Option<bool>,
    /// `nitro` or `xen`; none of a bare machine.
    pub hypervisor: Option<String>,
}
