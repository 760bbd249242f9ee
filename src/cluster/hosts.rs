//! Machines that exist, and what a cluster on them has in place of a VPC and of Route 53.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub const API_PORT: u16 = 6443;

/// A machine that kubewright neither makes nor ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// The name of its Node. The machine keeps its hostname.
    pub name: String,
    pub ssh: SshServer,
    pub bastion: Option<SshServer>,
    /// `None`: the host is asked for it.
    pub private_address: Option<String>,
    /// The interface that had that address when the host was last asked. No spec has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interface: Option<String>,
    /// Beside those of its group. Its zone is one of them.
    pub labels: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshServer {
    /// A name or an IPv4 address.
    pub address: String,
    pub port: u16,
    pub user: String,
    /// OpenSSH lines; empty: the spec pins none.
    pub host_keys: Vec<String>,
    #[serde(default, skip_serializing_if = "Explicit::is_empty")]
    pub explicit: Explicit,
}

impl SshServer {
    /// Whether user and address are safe in a shell: `%r` and `%h` of a `ProxyCommand` are not quoted.
    pub fn has_plain_names(&self) -> bool {
        let is_plain =
            |name: &str| !name.starts_with('-') && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        is_plain(&self.user) && is_plain(&self.address)
    }
}

/// Whether the spec itself says `root` and port 22. Only a default gives way to `~/.ssh/config`.
#[derive(Clone, Copy, Debug, Default, Eq, Serialize, Deserialize)]
pub struct Explicit {
    pub user: bool,
    pub port: bool,
}

impl Explicit {
    fn is_empty(&self) -> bool {
        !self.user && !self.port
    }
}

/// Released states lack it, and their specs must not count as changed for that.
impl PartialEq for Explicit {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// Where clients reach the API. Machines of the cluster do not depend on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub address: String,
    pub port: u16,
    /// Each control plane has the address on its loopback interface.
    pub on_loopback: bool,
    /// keepalived keeps the address on one of the control-plane nodes.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub is_virtual: bool,
}

impl super::Cluster {
    pub fn virtual_ip(&self) -> Option<&str> {
        self.api.endpoint.as_ref().filter(|endpoint| endpoint.is_virtual).map(|endpoint| endpoint.address.as_str())
    }
}

/// The network between hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Underlay {
    pub interface: Option<String>,
    /// The interfaces with the hosts' private addresses. They are filled in for the work on machines.
    #[serde(skip)]
    pub found: std::collections::BTreeSet<String>,
    pub mtu: Option<u32>,
    /// Units of systemd that start before the kubelet.
    pub after: Vec<String>,
}

impl Underlay {
    pub fn is_tailscale(&self) -> bool {
        self.interface.iter().chain(&self.found).any(|name| name.starts_with("tailscale"))
    }
}

impl SshServer {
    /// The user, unless it is left to the default.
    pub fn given_user(&self) -> Option<&str> {
        (self.user != "root" || self.explicit.user).then_some(&self.user)
    }

    /// The port, unless it is left to the default.
    pub fn given_port(&self) -> Option<u16> {
        (self.port != 22 || self.explicit.port).then_some(self.port)
    }
}

impl Host {
    pub const ZONE: &str = "topology.kubernetes.io/zone";

    pub fn zone(&self) -> &str {
        self.labels.get(Self::ZONE).map_or("", String::as_str)
    }

    /// What a person types to get there.
    pub fn way(&self) -> String {
        let SshServer { address, user, .. } = &self.ssh;
        let port = self.ssh.given_port().filter(|port| *port != 22).map(|port| format!("-p {port} ")).unwrap_or_default();
        let through = self.bastion.as_ref().map(|jump| format!("-J {}@{}:{} ", jump.user, jump.address, jump.port));
        // The default gives way to `User` of ~/.ssh/config, which an IP address seldom has.
        let is_alias = self.ssh.given_user().is_none() && address.parse::<std::net::Ipv4Addr>().is_err();
        let user = if is_alias { String::new() } else { format!("{user}@") };
        format!("ssh {port}{}{user}{address}", through.unwrap_or_default())
    }
}
