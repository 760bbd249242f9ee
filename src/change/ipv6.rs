//! Changes that only a dual-stack network needs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Ref, Tags};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Ipv6 {
    /// An egress-only internet gateway.
    CreateGateway {
        vpc: Ref,
        token: String,
        tags: Tags,
    },
    DeleteGateway(Ref),
    /// Makes a subnet give an IPv6 address to every new instance. Karpenter does not ask for one.
    AssignAddresses(Ref),
}

impl Ipv6 {
    pub(super) fn action(&self) -> &'static str {
        match self {
            Self::CreateGateway { .. } => "CreateEgressOnlyInternetGateway",
            Self::DeleteGateway(_) => "DeleteEgressOnlyInternetGateway",
            Self::AssignAddresses(_) => "ModifySubnetAttribute",
        }
    }

    pub(super) fn refs_mut(&mut self) -> Vec<&mut Ref> {
        match self {
            Self::CreateGateway { vpc: one, .. } | Self::DeleteGateway(one) | Self::AssignAddresses(one) => vec![one],
        }
    }
}
