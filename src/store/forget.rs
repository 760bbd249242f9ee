//! The end of a cluster's record.

use super::aside::DAMAGED;
use super::cluster::{ClusterStore, Held, JOURNAL, REVISIONS, SECRETS, SPEC, STATE};
use super::descent::Descent;
use super::envelope::Document;
use super::error::StoreError;
use super::lock::LOCK;
use super::objects::Version;
use super::runner::RUNNER;
use super::settle::Settled;
use super::snapshots::ETCD;

impl ClusterStore {
    /// Ends the record of a cluster whose resources are gone: state, secrets, journal and spec; with `keep_history` the
    /// revisions and the snapshots of etcd stay, and how many of these there are is returned. `held` is the state that this run has loaded or
    /// saved; one that somebody else wrote is not removed, nor anything else then. The lock stays until it is released. What an interruption
    /// leaves is taken away by the next call.
    ///
    /// A run that is paused in the middle, and whose lock is taken over, deletes nothing of the next cluster of that name:
    /// each object goes only as it was while the empty state of this call was still there.
    pub async fn forget(&self, held: Option<&Held>, keep_history: bool) -> Result<usize, StoreError> {
        let grave = self.bury(held).await?;
        let listed = self.settler.list(self.cluster()).await?;
        let folders =
            if keep_history { &[SECRETS, JOURNAL, RUNNER][..] } else { &[SECRETS, JOURNAL, RUNNER, REVISIONS, DAMAGED, ETCD] };
        let inside = |key: &str| folders.iter().any(|folder| key.starts_with(&format!("{}/", self.key(folder))));
        let mut doomed = Vec::new();
        for key in listed.iter().filter(|key| **key == self.key(SPEC) || inside(key)) {
            doomed.extend(self.settler.read(key).await?.map(|object| (key, object.version)));
        }
        let mut looked = false;
        for (key, version) in doomed {
            // After all were read: what a later holder of the lock makes has another version. Only a spec can be there again with the very
            // same content, and thereby the same version: a look is good for one of them, and for all that goes before it.
            if !looked {
                self.check(&grave).await?;
            }
            looked = !key.ends_with(".toml");
            if let Settled::Other(Some(_)) = self.settler.remove(key, &version).await? {
                self.check(&grave).await?;
                self.settler.discard(key).await?;
            }
        }
        // Last: until then the cluster is listed, and an interrupted delete can be run again.
        match self.settler.remove(&self.key(STATE), &grave).await? {
            Settled::Done(()) => Ok(if keep_history { self.described_in(&listed).len() } else { 0 }),
            Settled::Other(found) => Err(self.lost_to(found)),
        }
    }

    /// Whether more than the history of its spec is left of a cluster that has no state: a delete that died as its last deeds leaves its lock.
    pub async fn has_remains(&self) -> Result<bool, StoreError> {
        for key in [STATE, SPEC, LOCK] {
            if self.settler.read(&self.key(key)).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(!self.settler.list(&self.key(SECRETS)).await?.is_empty())
    }

    /// Whether there are keys and no state, not even the empty one that a delete leaves until its end.
    pub async fn has_lost_state(&self) -> Result<bool, StoreError> {
        Ok(self.settler.read(&self.key(STATE)).await?.is_none() && !self.settler.list(&self.key(SECRETS)).await?.is_empty())
    }

    /// Replaces the state by one that records nothing: from then on a run that held it can save nothing.
    async fn bury(&self, held: Option<&Held>) -> Result<Version, StoreError> {
        let Some(held) = held else {
            let (lineage, serial, base) = match self.document().await? {
                None => (self.ids.fresh(), 0, None),
                Some((Document { state: None, lineage, serial, .. }, version)) => (lineage, serial, Some(version)),
                Some((document, _)) => return Err(self.lost(document)),
            };
            let bytes = self.render(&lineage, serial + 1, None, &mut Descent::default(), &mut Vec::new())?;
            return match self.settler.write(&self.key(STATE), &bytes, base.as_ref()).await? {
                Settled::Done(version) => Ok(version),
                Settled::Other(found) => Err(self.lost_to(found)),
            };
        };
        let mut held = held.clone();
        loop {
            let bytes = self.render(&held.lineage, held.serial + 1, None, &mut held.descent, &mut held.unanswered)?;
            match self.settler.write(&self.key(STATE), &bytes, held.version.as_ref()).await? {
                Settled::Done(version) => return Ok(version),
                Settled::Other(found) => self.adopt(&mut held, found)?,
            }
        }
    }

    async fn check(&self, grave: &Version) -> Result<(), StoreError> {
        match self.settler.read(&self.key(STATE)).await? {
            Some(object) if object.version == *grave => Ok(()),
            found => Err(self.lost_to(found)),
        }
    }
}
