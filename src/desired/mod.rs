//! Resources that the cluster calls for: computed, never fetched.

pub mod addons;
mod applied;
pub mod authentication;
pub mod balancer;
pub mod boundary;
pub mod customization;
pub mod dns;
pub mod firewall;
#[cfg(test)]
pub mod fixture;
mod frozen;
pub mod id;
mod letters;
pub mod machines;
pub mod network;
pub mod pod_roles;
pub mod roles;
pub mod rule;
pub mod runner;
pub mod scaling;
pub mod settings;
mod slot;
pub mod tags;

pub use applied::AppliedDigest;
pub use id::{Audience, Leftover, ResourceId};
pub use machines::Machine;
pub use rule::{Peer, Protocol, Rule};
pub use slot::Slot;

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Cluster;

/// Everything that a cluster calls for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    pub network: network::Network,
    pub security_groups: Vec<firewall::SecurityGroup>,
    pub machines: Vec<Machine>,
    pub names: dns::Names,
}

/// `taken` are the slots that exist, `closed` those whose machines are about to end and which nobody gets; `user_data` is by group.
pub fn desired(
    cluster: &Cluster,
    taken: &BTreeSet<Slot>,
    closed: &BTreeSet<Slot>,
    user_data: &BTreeMap<String, String>,
) -> Desired {
    Desired {
        network: network::network(cluster),
        security_groups: firewall::security_groups(cluster),
        machines: machines::machines(cluster, taken, closed, user_data),
        names: dns::names(cluster),
    }
}
