//! Rules of a security group.

use ipnet::IpNet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::{Clients, Role};

/// `IpProtocol` of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    /// -1: everything.
    All,
    Tcp,
    Udp,
    Icmp,
    Icmpv6,
    /// IP-in-IP, protocol number 4.
    IpInIp,
    /// Another protocol number; only seen in the account, never desired.
    Other(u8),
}

impl Protocol {
    /// Its rules have a type and a code instead of ports.
    pub fn is_icmp(self) -> bool {
        matches!(self, Self::Icmp | Self::Icmpv6)
    }

    /// `IpProtocol`
    pub fn as_aws(self) -> String {
        match self {
            Self::All => "-1".into(),
            Self::Tcp => "tcp".into(),
            Self::Udp => "udp".into(),
            Self::Icmp => "icmp".into(),
            Self::Icmpv6 => "icmpv6".into(),
            Self::IpInIp => "4".into(),
            Self::Other(number) => number.to_string(),
        }
    }
}

/// The other end of a rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Peer {
    Cidr(#[schemars(with = "String")] IpNet),
    /// The group of a role of this cluster.
    Group(Role),
    /// A security group or a prefix list, by its id.
    Foreign(String),
}

impl From<&Clients> for Peer {
    fn from(clients: &Clients) -> Self {
        match clients {
            Clients::Range(range) => Self::Cidr(*range),
            Clients::Id(id) => Self::Foreign(id.clone()),
        }
    }
}

/// One ingress or egress rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Rule {
    pub egress: bool,
    pub protocol: Protocol,
    /// First and last port; `None` for protocols without ports (all, IP-in-IP) and for every ICMP type. A rule for one ICMP type
    /// has type and code here, with 65535 for every code.
    pub ports: Option<(u16, u16)>,
    pub peer: Peer,
    /// Shown in the AWS console; AWS allows `a-zA-Z0-9. _-:/()#,@[]+=&;{}!$*`.
    pub description: String,
}

impl Rule {
    /// Whether this lets all of that through which the other one does, between the same two.
    pub fn covers(&self, other: &Self) -> bool {
        let ports = match (self.ports, other.ports) {
            (None, _) => true,
            // Type and code are no range.
            (mine, theirs) if self.protocol.is_icmp() => mine == theirs,
            (Some((first, last)), Some((from, to))) => first <= from && to <= last,
            (Some(_), None) => false,
        };
        let protocol = self.protocol == Protocol::All || self.protocol == other.protocol && ports;
        protocol && self.egress == other.egress && self.peer == other.peer
    }
}
