//! Moving a cluster to another store. The state is copied last, then replaced by a pointer, and only then is anything deleted.

use super::cluster::{ClusterStore, Held, JOURNAL, REVISIONS, SECRETS, STATE};
use super::envelope::render_pointer;
use super::error::StoreError;
use super::foreign::is_ours;
use super::lock::{LOCK, Lock};
use super::settle::Settled;

impl ClusterStore {
    /// The names of the cluster's objects, without its state and its lock.
    pub async fn list_contents(&self) -> Result<Vec<String>, StoreError> {
        let prefix = self.key("");
        let keys = self.settler.list(&prefix).await?;
        let names = keys.iter().filter_map(|key| key.strip_prefix(&prefix));
        Ok(names.filter(|name| is_ours(name) && ![STATE, LOCK].contains(name)).map(str::to_owned).collect())
    }

    /// What the target holds that a move would destroy. An earlier copy of this state, or a pointer, may be replaced.
    pub async fn find_obstacle(&self, held: &Held, target: &Self) -> Result<Option<String>, StoreError> {
        let there = match target.load().await {
            Err(error) if error.moved_to().is_some() => None,
            Err(error) if error.is_copy() => return Ok(Some(target.place(STATE))),
            loaded => loaded?,
        };
        if let Some(there) = there {
            let is_ancestor = there.lineage == held.lineage && held.descends_from(&there.stamp("", ""));
            return Ok((!is_ancestor && there.state != held.state).then(|| target.place(STATE)));
        }
        target.refuse_foreign().await?;
        for name in target.list_contents().await? {
            let is_unique = name.starts_with(SECRETS) || name.starts_with(REVISIONS);
            if is_unique && self.read_bytes(&name).await? != target.read_bytes(&name).await? {
                return Ok(Some(target.place(&name)));
            }
        }
        Ok(None)
    }

    /// Copies everything and reads it back, with the locks of both stores held.
    pub async fn copy_to(&self, target: &Self, locks: [&Lock; 2]) -> Result<(), StoreError> {
        target.refuse_public().await?;
        let names = self.list_contents().await?;
        for name in target.list_contents().await? {
            // An earlier copy may know a restore that has finished since.
            if name.starts_with(JOURNAL) && !names.contains(&name) {
                target.settler.discard(&target.key(&name)).await?;
            }
        }
        for name in names.iter().map(String::as_str).chain([STATE]) {
            self.copy_object(name, target, &locks).await?;
        }
        Ok(())
    }

    /// Copies one object unless the target has its bytes, and reads it back.
    pub async fn copy_object(&self, name: &str, target: &Self, locks: &[&Lock]) -> Result<(), StoreError> {
        // Control-plane nodes delete their scheduled snapshots without the lock.
        let Some(bytes) = self.read_bytes(name).await? else { return Ok(()) };
        target.write_checked(name, bytes, locks).await
    }

    /// Whether this object has been read, and has to be written again to get the KMS key that is named now.
    pub fn has_former_key(&self, name: &str) -> bool {
        self.settler.objects.has_former_key(&self.key(name))
    }

    pub(super) async fn write_checked(&self, name: &str, bytes: Vec<u8>, locks: &[&Lock]) -> Result<(), StoreError> {
        let there = self.settler.read(&self.key(name)).await?;
        if there.as_ref().is_some_and(|object| object.bytes == bytes) && !self.has_former_key(name) {
            return Ok(());
        }
        for lock in locks {
            lock.hold().confirm().await?;
        }
        self.settler.write(&self.key(name), &bytes, there.as_ref().map(|object| &object.version)).await?;
        if self.read_bytes(name).await? != Some(bytes) {
            return Err(StoreError::Failed { location: self.place(name), message: "the copy differs from its original".into() });
        }
        Ok(())
    }

    /// Replaces the state by a pointer, unless somebody has written it since it was read.
    pub async fn point_to(&self, held: &Held, target: &Self) -> Result<(), StoreError> {
        let pointer = render_pointer(&target.settler.objects.location());
        match self.settler.write(&self.key(STATE), &pointer, held.version.as_ref()).await? {
            Settled::Done(_) => Ok(()),
            Settled::Other(found) => Err(self.lost_to(found)),
        }
    }

    /// Beside a pointer, deletes what the target has too, and the lock of a move that was killed.
    pub async fn remove_moved(&self, target: &Self) -> Result<(), StoreError> {
        let arrived = target.list_contents().await?;
        for name in self.list_contents().await?.iter().filter(|name| arrived.contains(name)) {
            self.settler.discard(&self.key(name)).await?;
        }
        self.settler.discard(&self.key(LOCK)).await
    }

    pub(super) async fn read_bytes(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.settler.read(&self.key(name)).await?.map(|object| object.bytes))
    }
}
