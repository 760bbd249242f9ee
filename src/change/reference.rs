//! Values of a change that a plan does not know yet.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::desired::ResourceId;

/// A value that may only be known once another action is done.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Ref {
    Known(String),
    /// The AWS id of a resource of this cluster.
    Id(ResourceId),
    PrivateAddress(ResourceId),
    PublicAddress(ResourceId),
    /// The /64 of this number in the IPv6 range that AWS gives the cluster's VPC.
    Ipv6Block(u8),
    /// AWS's name for the API's load balancer, and the hosted zone of that name.
    BalancerName,
    BalancerZone,
    /// The certificate of the cluster's CA in base64. A new cluster has none before its plan is applied.
    Ca,
    /// The public key of service-account tokens, as a JWK set.
    Keys,
    /// The runner's public SSH key, which the first update with a runner generates.
    RunnerKey,
}

impl Ref {
    /// The value, once resolved. An unresolved reference that reaches a call is a defect; the call must refuse it.
    pub fn known(&self) -> Option<&str> {
        if let Self::Known(value) = self { Some(value) } else { None }
    }
}

impl fmt::Display for Ref {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Known(value) => f.write_str(value),
            Self::Id(id) => write!(f, "<{id}>"),
            Self::PrivateAddress(id) => write!(f, "<private address of {id}>"),
            Self::PublicAddress(id) => write!(f, "<public address of {id}>"),
            Self::Ipv6Block(number) => write!(f, "<IPv6 block {number}>"),
            Self::Ca => f.write_str(crate::desired::scaling::CA),
            Self::Keys => f.write_str("<public key of service accounts>"),
            Self::RunnerKey => f.write_str("<public key of the runner>"),
            Self::BalancerName => f.write_str("<name of the load balancer>"),
            Self::BalancerZone => f.write_str("<zone of the load balancer>"),
        }
    }
}
