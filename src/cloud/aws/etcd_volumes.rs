//! The EBS volumes of etcd's members.

use aws_sdk_ec2::types::{Volume, VolumeAttachmentState, VolumeState};

use super::pages::{PAGE, filter, pages, scoped, seen_tags, within};
use super::send::{Repeat, send};
use super::{AwsCloud, Result, hole};
use crate::change::{Changed, Ref};
use crate::cloud::resolve::known;
use crate::cloud::{Scope, calls};
use crate::cluster::Role;
use crate::observed::{Attachment, EtcdVolume};

impl AwsCloud {
    pub(super) async fn list_etcd_volumes(&self, uid: &str) -> Result<Vec<EtcdVolume>> {
        let scope = Scope::Uid(uid.to_owned());
        let roles = filter("tag:kubewright.io/role", [Role::ControlPlane, Role::Etcd].map(Role::as_str));
        let request = self.ec2.describe_volumes().set_filters(scoped(&scope, "")).filters(roles).max_results(PAGE / 2);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_VOLUMES, fetch, |page| page.next_token()).await?;
        let volumes = pages.iter().flat_map(|page| page.volumes()).filter_map(read_volume);
        Ok(volumes.filter(|volume| within(&scope, &volume.tags)).collect())
    }

    pub(super) async fn attach_volume(&self, volume: &str, instance: &Ref, device: &str) -> Result<Changed> {
        let call = &calls::ATTACH_VOLUME;
        let request = self.ec2.attach_volume().volume_id(volume).instance_id(known(instance).map_err(hole(call))?).device(device);
        send(&self.pace, call, Repeat::Never, || request.clone().send()).await.map(|_| Changed::default())
    }

    pub(super) async fn grow_volume(&self, volume: &Ref, size_gib: u32) -> Result<Changed> {
        let call = &calls::MODIFY_VOLUME;
        let request = self.ec2.modify_volume().volume_id(known(volume).map_err(hole(call))?).set_size(size_gib.try_into().ok());
        send(&self.pace, call, Repeat::Never, || request.clone().send()).await.map(|_| Changed::default())
    }

    pub(super) async fn detach_volume(&self, volume: &str, instance: &Ref) -> Result<Changed> {
        let call = &calls::DETACH_VOLUME;
        let request = self.ec2.detach_volume().volume_id(volume).instance_id(known(instance).map_err(hole(call))?);
        send(&self.pace, call, Repeat::Never, || request.clone().send()).await.map(|_| Changed::default())
    }
}

/// Root volumes have the same tags, and so may what a backup tool has restored. Both come from a snapshot.
fn read_volume(volume: &Volume) -> Option<EtcdVolume> {
    let attachment = volume.attachments().iter().find(|one| one.state() != Some(&VolumeAttachmentState::Detached));
    let is_copy = volume.snapshot_id().is_some_and(|id| !id.is_empty());
    let is_root = attachment.is_some_and(|one| one.delete_on_termination() == Some(true));
    if is_copy || is_root || matches!(volume.state(), Some(VolumeState::Deleting | VolumeState::Deleted)) {
        return None;
    }
    Some(EtcdVolume {
        id: volume.volume_id()?.to_owned(),
        zone: volume.availability_zone()?.to_owned(),
        size_gib: volume.size().and_then(|size| size.try_into().ok()),
        attachment: attachment
            .and_then(|one| Some(Attachment { instance: one.instance_id()?.into(), device: one.device()?.into() })),
        tags: seen_tags(volume.tags()),
    })
}
