//! The EBS volumes of etcd's members.

use serde::{Deserialize, Serialize};

use super::{Instance, Tags};
use crate::desired::machines::is_etcd_device;
use crate::desired::tags;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdVolume {
    pub id: String,
    pub zone: String,
    pub size_gib: Option<u32>,
    pub attachment: Option<Attachment>,
    /// Those of the instance that it was launched with.
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    pub instance: String,
    pub device: String,
}

impl EtcdVolume {
    pub fn instance(&self) -> Option<&str> {
        self.attachment.as_ref().map(|attachment| attachment.instance.as_str())
    }

    /// Whether it was launched with this instance. Each sign is enough: tags can be edited, and an attachment is listed late.
    pub fn belongs_to(&self, instance: &Instance) -> bool {
        // A recovery attaches the volumes of others at other devices.
        let is_at_own_device =
            self.attachment.as_ref().is_some_and(|at| at.instance == instance.id && is_etcd_device(&at.device));
        is_at_own_device
            || instance.attached.contains(&self.id)
            || self.tags.get(tags::ATTEMPT) == instance.tags.get(tags::ATTEMPT)
    }
}
