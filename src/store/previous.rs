//! Earlier versions of the state, which can replace a damaged one.

use super::cluster::{ClusterStore, STATE};
use super::descent::Descent;
use super::envelope::Document;
use super::error::StoreError;
use super::settle::Settled;
use super::status::Earlier;

/// How many replaced states are read.
const HISTORY_LIMIT: usize = 10;

impl ClusterStore {
    /// Lists the intact earlier states, newest first. A directory keeps one. A bucket with versioning keeps all, of which the
    /// newest ten are read. Writes nothing.
    pub async fn earlier_states(&self) -> Result<Vec<Earlier>, StoreError> {
        Ok(self.list_intact().await?.into_iter().map(|(_, document)| Earlier::of(&document)).collect())
    }

    /// Replaces a damaged or missing state by the newest intact one, and returns that one. A state that is readable, or belongs to
    /// a newer kubewright or to another cluster, is kept. Resources that were recorded after the restored state are found again by
    /// their tags. The caller must hold the lock.
    pub async fn restore_previous(&self) -> Result<Earlier, StoreError> {
        let current = self.settler.read(&self.key(STATE)).await?;
        match current.as_ref().map(|object| self.read(object)) {
            Some(Ok(Document { state: Some(_), serial, .. })) => {
                let message = format!("it is intact (serial {serial}): there is nothing to restore");
                return Err(StoreError::Failed { location: self.place(STATE), message });
            }
            Some(Err(error)) if matches!(&error, StoreError::State { why, .. } if !why.is_damage()) => return Err(error),
            Some(_) | None => {}
        }
        let Some((newer, document)) = self.list_intact().await?.into_iter().next() else {
            let message = "no earlier state is kept here; restore one from a backup".into();
            return Err(StoreError::Failed { location: self.place(STATE), message });
        };
        let earlier = Earlier::of(&document);
        // The serial must exceed those of the `newer` skipped states and that of the damaged one.
        let serial = document.serial.saturating_add(2 + newer);
        let bytes = self.render(&document.lineage, serial, document.state.as_ref(), &mut Descent::default(), &mut Vec::new())?;
        let base = current.map(|object| object.version);
        match self.settler.write(&self.key(STATE), &bytes, base.as_ref()).await? {
            Settled::Done(_) => Ok(earlier),
            Settled::Other(found) => Err(self.lost_to(found)),
        }
    }

    /// The newest intact earlier state, for an error message to offer. A failure to read it gives `None`.
    pub(super) async fn find_newest_intact(&self) -> Option<Box<Earlier>> {
        self.earlier_states().await.ok()?.into_iter().next().map(Box::new)
    }

    /// Lists the intact earlier states, each with the number of earlier states that are newer. Fails if the newest undamaged one
    /// is from a newer release, because then the damaged state was too.
    async fn list_intact(&self) -> Result<Vec<(u64, Document)>, StoreError> {
        let replaced = self.settler.history(&self.key(STATE), HISTORY_LIMIT).await?;
        let mut reads = replaced.iter().map(|object| self.read(object));
        reads.find(|read| !matches!(read, Err(StoreError::State { why, .. }) if !why.is_newer())).transpose()?;
        let read = (0..).zip(&replaced).filter_map(|(newer, object)| Some((newer, self.read(object).ok()?)));
        Ok(read.filter(|(_, document)| document.state.is_some()).collect())
    }
}

impl Earlier {
    fn of(document: &Document) -> Self {
        Self { serial: document.serial, written: document.written, writer: document.writer.clone() }
    }
}
