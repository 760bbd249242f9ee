//! Who may reach a port from outside of the cluster.

use std::fmt;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Clients {
    Range(IpNet),
    /// A managed prefix list or a security group.
    Id(String),
}

impl Clients {
    pub fn range(&self) -> Option<IpNet> {
        match self {
            Self::Range(range) => Some(*range),
            Self::Id(_) => None,
        }
    }

    pub fn is_ipv6(&self) -> bool {
        matches!(self, Self::Range(IpNet::V6(_)))
    }

    pub fn is_everybody(&self) -> bool {
        self.range().is_some_and(|range| range.prefix_len() == 0)
    }
}

impl FromStr for Clients {
    type Err = ipnet::AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once('-') {
            Some(("pl" | "sg", id)) if (8..=17).contains(&id.len()) && id.chars().all(|c| matches!(c, '0'..='9' | 'a'..='f')) => {
                Ok(Self::Id(text.into()))
            }
            _ => text.parse().map(Self::Range),
        }
    }
}

impl fmt::Display for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Id(id) => id.fmt(f),
        }
    }
}
