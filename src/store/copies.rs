//! A backup of a cluster in another store. Its `state.json` wraps the state, so that no release takes it for the current one.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::cluster::{ClusterStore, Held, REVISIONS, SECRETS, SPEC, STATE};
use super::descent::Descent;
use super::envelope::{Document, POINTER_FORMAT, Unreadable};
use super::error::StoreError;
use super::lock::Lock;
use crate::clean::marked;

#[derive(Serialize, Deserialize)]
struct Wrapper {
    format: u64,
    copy_of: String,
    copied: Timestamp,
    /// The text of the original, with its checksum.
    document: String,
}

pub struct StateCopy {
    /// The store of the original.
    pub of: String,
    pub copied: Timestamp,
    /// Saving it activates the copy.
    pub held: Held,
}

impl ClusterStore {
    /// `None`: the store has something else, or nothing.
    pub async fn load_copy(&self) -> Result<Option<StateCopy>, StoreError> {
        let object = self.settler.read(&self.key(STATE)).await?;
        let Some(object) = object.filter(|object| self.read(object).is_err_and(|error| error.is_copy())) else { return Ok(None) };
        let Wrapper { copy_of, copied, document, .. } =
            serde_json::from_slice(&object.bytes).map_err(|error| self.unreadable(Unreadable::Shape(error.to_string())))?;
        let Document { state, lineage, serial, .. } =
            Document::read(document.as_bytes(), &self.cluster).map_err(|why| self.unreadable(why))?;
        let held = state.map(|state| Held { version: Some(object.version), lineage, serial, ..Held::unsaved(state) });
        Ok(held.map(|held| StateCopy { of: marked(&copy_of), copied, held }))
    }

    /// Copies the state, the keys and the specs. The state comes first, because it marks the directory as a copy.
    pub async fn back_up(&self, held: &Held, target: &Self, lock: &Lock) -> Result<(), StoreError> {
        target.refuse_public().await?;
        let document = self.render(&held.lineage, held.serial, Some(&held.state), &mut Descent::default(), &mut vec![])?;
        let wrapper = Wrapper {
            format: POINTER_FORMAT,
            copy_of: self.settler.objects.location(),
            copied: self.settler.clock.now(),
            document: String::from_utf8_lossy(&document).into_owned(),
        };
        let bytes = serde_json::to_vec_pretty(&wrapper)
            .map_err(|error| StoreError::Failed { location: target.place(STATE), message: error.to_string() })?;
        target.write_checked(STATE, bytes, &[lock]).await?;
        target.read_bytes(SPEC).await?;
        let there = if target.has_former_key(SPEC) { vec![] } else { Vec::from_iter(target.list_contents().await?) };
        let current = format!("{REVISIONS}/{:04}.toml", held.state.revision);
        for name in self.list_contents().await?.iter().rev() {
            if *name == current {
                target.write_checked(name, self.current_revision(&held.state).await?, &[lock]).await?;
            } else if name.starts_with(SECRETS) || name == SPEC || (name.starts_with(REVISIONS) && !there.contains(name)) {
                self.copy_object(name, target, &[lock]).await?;
            }
        }
        Ok(())
    }
}
