//! Volumes that outlive their instances.

use super::world::{Answer, Refusal, World, not_found};
use crate::change::{Changed, Ref};
use crate::cloud::resolve::known;
use crate::cluster::Volume;
use crate::desired::tags;
use crate::observed::{Attachment, EtcdVolume, Instance, InstanceState};

/// EC2 lists the old size until the modification is `optimizing` (EBS user guide, "Monitor the progress of volume modifications").
const MODIFYING: std::time::Duration = std::time::Duration::from_secs(20);

impl World {
    pub(super) fn launch_etcd_volume(&mut self, instance: &Instance, size_gib: u32) {
        // The root volume has the digits of its instance.
        let id = instance.id.replacen("i-0", "vol-e", 1);
        let attachment = Some(Attachment { instance: instance.id.clone(), device: Volume::ETCD_DEVICE.into() });
        self.etcd_volumes.insert(
            id.clone(),
            EtcdVolume { id, zone: instance.zone.clone(), size_gib: Some(size_gib), attachment, tags: instance.tags.clone() },
        );
    }

    /// A volume stays attached until its instance has shut down.
    fn release_volumes(&mut self) {
        let holders = Vec::from_iter(self.etcd_volumes.values().filter_map(|volume| volume.instance().map(str::to_owned)));
        holders.iter().for_each(|instance| self.age_instance(instance));
        for volume in self.etcd_volumes.values_mut() {
            let is_gone = |id: &String| self.instances.get(id).is_none_or(|one| one.seen.state == InstanceState::Terminated);
            volume.attachment.take_if(|attachment| is_gone(&attachment.instance));
        }
    }

    pub(super) fn list_etcd_volumes(&mut self, uid: &str) -> Vec<EtcdVolume> {
        self.release_volumes();
        for (id, (size_gib, _)) in self.growing.extract_if(.., |_, (_, due)| *due <= self.time) {
            self.etcd_volumes.entry(id).and_modify(|volume| volume.size_gib = Some(size_gib));
        }
        self.etcd_volumes.values().filter(|one| one.tags.get(tags::CLUSTER_UID).is_some_and(|of| of == uid)).cloned().collect()
    }

    fn find_available(&mut self, id: &str) -> Answer<&mut EtcdVolume> {
        self.release_volumes();
        let volume = self.etcd_volumes.get_mut(id).ok_or_else(|| not_found(id))?;
        match volume.attachment {
            Some(_) => Err(Refusal::new("VolumeInUse", format!("{id} is already attached to an instance"))),
            None => Ok(volume),
        }
    }

    pub(super) fn attach_volume(&mut self, id: &str, instance: &Ref, device: &str) -> Answer<Changed> {
        let instance = known(instance)?;
        let zone = self.instances.get(instance).ok_or_else(|| not_found(instance))?.seen.zone.clone();
        let attachment = Some(Attachment { instance: instance.to_owned(), device: device.to_owned() });
        let is_taken = self.etcd_volumes.values().any(|other| other.attachment == attachment);
        let volume = self.find_available(id)?;
        if volume.zone != zone {
            return Err(Refusal::new(
                "InvalidVolume.ZoneMismatch",
                format!("The volume '{id}' is not in the zone of '{instance}'"),
            ));
        }
        if is_taken {
            return Err(Refusal::new("InvalidParameterValue", format!("Attachment point {device} is already in use")));
        }
        volume.attachment = attachment;
        Ok(Changed::default())
    }

    pub(super) fn grow_volume(&mut self, volume: &Ref, size_gib: u32) -> Answer<Changed> {
        let id = known(volume)?;
        let volume = self.etcd_volumes.get(id).ok_or_else(|| not_found(id))?;
        if volume.size_gib > Some(size_gib) {
            return Err(Refusal::new("InvalidParameterValue", "New size cannot be smaller than existing size"));
        }
        if self.growing.contains_key(id) {
            let message = format!("Volume {id} cannot be modified in modification state MODIFYING");
            return Err(Refusal::new("IncorrectModificationState", message));
        }
        self.growing.insert(id.to_owned(), (size_gib, self.time + MODIFYING));
        Ok(Changed::default())
    }

    pub(super) fn detach_volume(&mut self, id: &str, instance: &Ref) -> Answer<Changed> {
        let volume = self.etcd_volumes.get_mut(id).ok_or_else(|| not_found(id))?;
        let detached = volume.attachment.take_if(|attachment| instance.known() == Some(&attachment.instance));
        detached.ok_or_else(|| Refusal::new("IncorrectState", format!("Volume '{id}' is in the 'available' state.")))?;
        Ok(Changed::default())
    }

    pub(super) fn delete_etcd_volume(&mut self, id: &str) -> Answer<Changed> {
        self.find_available(id)?;
        self.etcd_volumes.remove(id);
        Ok(Changed::default())
    }
}
