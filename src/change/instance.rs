//! The request that launches an instance.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Ref, Tags};
use crate::cluster::{Tuning, Volume, is_default};

/// `RunInstances` for one machine (`MinCount` = `MaxCount` = 1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunInstance {
    pub image: String,
    pub machine_type: String,
    pub subnet: Ref,
    pub security_groups: Vec<Ref>,
    pub public_address: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ipv6_address: bool,
    pub key_name: String,
    /// Plain text; the call encodes it in base64. Never a secret.
    pub user_data: String,
    /// It is apart from `user_data`, so that adding a runner marks no machine for replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runner_key: Option<Ref>,
    pub root_device: String,
    pub volume_gib: u32,
    pub volume_kind: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub volume_tuning: Tuning,
    /// It is not deleted with the instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_volume: Option<Volume>,
    pub instance_profile: Option<String>,
    pub metadata_hop_limit: u8,
    pub source_dest_check: bool,
    /// A one-time Spot request, at no more than the On-Demand price.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spot: bool,
    /// Also put on the volumes and the network interface.
    pub tags: Tags,
}

impl RunInstance {
    /// The user data with the runner's key, without which the runner could not log in to a machine that it has launched.
    pub fn join_user_data(&self) -> String {
        match self.runner_key.as_ref().and_then(Ref::known).filter(|key| !key.is_empty()) {
            Some(key) => format!("{}ssh_authorized_keys: {}\n", self.user_data, serde_json::json!([key])),
            None => self.user_data.clone(),
        }
    }
}

/// A launch that EC2 only authorizes.
#[derive(Clone, Debug)]
pub enum DryLaunch {
    Instance(Box<RunInstance>),
    /// What an Auto Scaling group launches. AWS asks the same of whoever creates the group.
    Template {
        id: Ref,
        subnet: Ref,
        data: Box<super::TemplateRequest>,
    },
}

impl DryLaunch {
    pub fn refs_mut(&mut self) -> Vec<&mut Ref> {
        match self {
            Self::Instance(request) => request.security_groups.iter_mut().chain([&mut request.subnet]).collect(),
            Self::Template { id, subnet, data } => data.security_groups.iter_mut().chain([id, subnet]).collect(),
        }
    }
}
