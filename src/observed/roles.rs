//! IAM roles, instance profiles and OIDC providers.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Tags;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IamRole {
    pub id: String,
    pub name: String,
    /// Who may assume it.
    pub trust: Value,
    pub boundary: Option<String>,
    /// Names of its inline policies.
    pub inline: Vec<String>,
    /// The inline policy that is kubewright's.
    pub policy: Option<Value>,
    /// ARNs of its managed policies.
    pub managed: Vec<String>,
    pub tags: Tags,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceProfile {
    pub id: String,
    pub name: String,
    /// The name of the role in it.
    pub role: Option<String>,
    pub tags: Tags,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OidcProvider {
    /// Its ARN.
    pub id: String,
    pub tags: Tags,
    /// The issuer's documents as anybody can read them.
    pub discovery: Option<String>,
    pub has_keys: bool,
}
