//! Changes of an IAM role, of the instance profile of the same name, and of an OIDC provider, whose name is its ARN.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Tags;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Iam {
    CreateRole {
        trust: Value,
        boundary: Option<String>,
        tags: Tags,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        path: Option<String>,
    },
    DeleteRole,
    SetTrust(Value),
    SetBoundary(String),
    /// kubewright's own inline policy.
    PutPolicy(Value),
    /// An inline policy, by its name.
    DeletePolicy(String),
    /// A managed policy, by its ARN.
    Attach(String),
    Detach(String),
    TagRole(Tags),
    UntagRole(Vec<String>),
    CreateProfile {
        tags: Tags,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        path: Option<String>,
    },
    DeleteProfile,
    /// Puts the role into the profile.
    AddRole,
    /// Takes the role of this name out of the profile.
    RemoveRole(String),
    TagProfile(Tags),
    UntagProfile(Vec<String>),
    CreateProvider {
        url: String,
        tags: Tags,
    },
    DeleteProvider,
    TagProvider(Tags),
    UntagProvider(Vec<String>),
}

impl Iam {
    pub(super) fn action(&self) -> &'static str {
        match self {
            Self::CreateRole { .. } => "CreateRole",
            Self::DeleteRole => "DeleteRole",
            Self::SetTrust(_) => "UpdateAssumeRolePolicy",
            Self::SetBoundary(_) => "PutRolePermissionsBoundary",
            Self::PutPolicy(_) => "PutRolePolicy",
            Self::DeletePolicy(_) => "DeleteRolePolicy",
            Self::Attach(_) => "AttachRolePolicy",
            Self::Detach(_) => "DetachRolePolicy",
            Self::TagRole(_) => "TagRole",
            Self::UntagRole(_) => "UntagRole",
            Self::CreateProfile { .. } => "CreateInstanceProfile",
            Self::DeleteProfile => "DeleteInstanceProfile",
            Self::AddRole => "AddRoleToInstanceProfile",
            Self::RemoveRole(_) => "RemoveRoleFromInstanceProfile",
            Self::TagProfile(_) => "TagInstanceProfile",
            Self::UntagProfile(_) => "UntagInstanceProfile",
            Self::CreateProvider { .. } => "CreateOpenIDConnectProvider",
            Self::DeleteProvider => "DeleteOpenIDConnectProvider",
            Self::TagProvider(_) => "TagOpenIDConnectProvider",
            Self::UntagProvider(_) => "UntagOpenIDConnectProvider",
        }
    }
}
