//! What a machine has to know of other machines, and of image registries.

use serde::{Deserialize, Serialize};

/// Addresses that a machine is pointed at. With a hosted zone, and etcd on the control planes, there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peers {
    /// For a worker of a cluster without a hosted zone: those of the control planes.
    pub planes: Vec<String>,
    /// For a control plane: those of etcd's own machines.
    pub etcd: Vec<String>,
    /// For a control plane: the address of the API on its loopback interface.
    pub loopback: Option<String>,
}

impl Peers {
    pub fn addresses(&self) -> impl Iterator<Item = &String> {
        self.planes.iter().chain(&self.etcd).chain(&self.loopback)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registry {
    /// As images name it: `docker.io`.
    pub name: String,
    /// URLs that are asked before it, in this order.
    pub mirrors: Vec<String>,
    /// The environment variable that holds `USER:PASSWORD` of the mirrors, or of the registry where it has none.
    pub credentials_env: Option<String>,
}

/// The address of the API that keepalived moves between control-plane nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualIp {
    pub address: String,
    /// The private addresses of all that may hold it.
    pub holders: std::collections::BTreeSet<String>,
    /// Its health check leaves out the etcd for Events, which fails for all nodes at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_events: bool,
}
