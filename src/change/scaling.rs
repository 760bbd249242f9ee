//! Changes of Auto Scaling groups and of their launch templates.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Ref, Tags};
use crate::cluster::{Scaling, Tuning, is_default};

/// How a group's machines are launched. The group chooses subnet and machine type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TemplateRequest {
    pub image: String,
    pub machine_type: String,
    pub security_groups: Vec<Ref>,
    pub public_address: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ipv6_address: bool,
    pub key_name: String,
    /// Plain text, in which the text of [`Ref::Ca`] stands for `ca`. Never a secret.
    pub user_data: String,
    pub ca: Ref,
    pub root_device: String,
    pub volume_gib: u32,
    pub volume_kind: String,
    pub volume_tuning: Tuning,
    pub instance_profile: String,
    pub metadata_hop_limit: u8,
    /// Of the instances, their root volumes and their network interfaces.
    pub tags: Tags,
}

impl TemplateRequest {
    /// Stands for what the client adds to every template, such as its metadata options. A test of the client computes it.
    pub const REVISION: &str = "e7474c9b4092";
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GroupRequest {
    /// Always its first version.
    pub template: Ref,
    pub subnets: Vec<Ref>,
    pub scaling: Scaling,
    /// The runner neither joins nor drains, so its group has no lifecycle hooks.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_without_hooks: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Asg {
    CreateTemplate {
        data: Box<TemplateRequest>,
        tags: Tags,
    },
    DeleteTemplate(Ref),
    /// With its lifecycle hooks, so that no machine starts without them.
    Create {
        data: GroupRequest,
        desired: u32,
        tags: Tags,
    },
    /// AWS moves the desired capacity only as far as the new limits ask.
    Update(GroupRequest),
    Limit {
        min: u32,
        max: u32,
    },
    SetDesired(u32),
    /// Terminates the machines that it still has, without their hooks.
    Delete,
    Suspend(String),
    Resume(String),
    /// The machine keeps running. Unless the group shrinks by it, it launches another.
    Detach {
        instance: String,
        shrinks: bool,
    },
    Tag(Tags),
    Untag(Vec<String>),
}

impl Asg {
    pub(super) fn action(&self) -> &'static str {
        match self {
            Self::CreateTemplate { .. } => "CreateLaunchTemplate",
            Self::DeleteTemplate(_) => "DeleteLaunchTemplate",
            Self::Create { .. } => "CreateAutoScalingGroup",
            Self::Update(_) | Self::Limit { .. } => "UpdateAutoScalingGroup",
            Self::SetDesired(_) => "SetDesiredCapacity",
            Self::Delete => "DeleteAutoScalingGroup",
            Self::Suspend(_) => "SuspendProcesses",
            Self::Resume(_) => "ResumeProcesses",
            Self::Detach { .. } => "DetachInstances",
            Self::Tag(_) => "CreateOrUpdateTags",
            Self::Untag(_) => "DeleteTags",
        }
    }

    pub(super) fn refs_mut(&mut self) -> Vec<&mut Ref> {
        match self {
            Self::CreateTemplate { data, .. } => data.security_groups.iter_mut().chain([&mut data.ca]).collect(),
            Self::DeleteTemplate(template) => vec![template],
            Self::Create { data, .. } | Self::Update(data) => [&mut data.template].into_iter().chain(&mut data.subnets).collect(),
            Self::Limit { .. } | Self::SetDesired(_) | Self::Delete | Self::Suspend(_) | Self::Resume(_) => vec![],
            Self::Detach { .. } | Self::Tag(_) | Self::Untag(_) => vec![],
        }
    }
}
