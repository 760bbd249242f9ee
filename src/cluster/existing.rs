//! A network that exists already and is somebody else's: the cluster lives in it and changes nothing that it has not created.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Existing {
    pub vpc: Selector,
    /// Together they name one subnet in each of the cluster's zones. Empty: the cluster creates its own in `network.cidr`.
    pub subnets: Vec<Selector>,
    /// Together they name one subnet in each zone of a private topology's bastions and of its public load balancer.
    pub utility_subnets: Vec<Selector>,
}

/// How a spec names objects of the account.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Selector {
    Id(String),
    /// Key and value.
    Tag(String, String),
}

impl Selector {
    pub fn selects(&self, id: &str, tags: &BTreeMap<String, String>) -> bool {
        match self {
            Self::Id(wanted) => wanted == id,
            Self::Tag(key, value) => tags.get(key) == Some(value),
        }
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => f.write_str(id),
            Self::Tag(key, value) => write!(f, "tag:{key}={value}"),
        }
    }
}
