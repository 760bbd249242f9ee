//! `state copy`: a backup in another store, from which the cluster can be built again.
//!
//! It takes only the target's lock, so it needs only read access to the original, and no long run holds a timer up.

use std::collections::BTreeSet;

use futures::{TryStreamExt, stream};
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::move_state::{Transfer, refuse};
use crate::diagnostic::Diagnostic;
use crate::operation::etcd::verify::{describe_missing_keys, read_whole};
use crate::run::OperationError;
use crate::run::keys::{read_intact_pki, require_pki};
use crate::store::{ClusterStore, Held, Lock, Snapshot, StoreError};
use crate::suggestion::Suggest;

/// What a copy would hold, or holds.
#[derive(Debug, Default, Serialize)]
pub struct Backup {
    pub cluster: String,
    pub from: String,
    pub to: String,
    pub creates_bucket: bool,
    /// Ids, the oldest first.
    pub snapshots: Vec<String>,
    /// The keys with which Secrets of the newest snapshot were decrypted in the copy.
    pub verified_keys: Vec<String>,
    pub warnings: Vec<String>,
    /// Why the copy's newest snapshot cannot bring the cluster back.
    pub problem: Option<Diagnostic>,
}

/// The oldest first.
pub(crate) async fn list_snapshots(store: &ClusterStore, uid: &str) -> Result<Vec<Snapshot>, OperationError> {
    Ok(store.snapshots().await?.into_iter().filter_map(|listed| listed.snapshot.ok()).filter(|one| one.uid == uid).collect())
}

impl Transfer {
    /// The dry run.
    pub async fn prepare_copy(&self) -> Result<Backup, OperationError> {
        let (source, held) = self.from.held(&self.name).await?;
        require_pki(&source, &held.state).await?;
        let exists = self.check_target(&held.state).await?;
        if exists {
            self.protect_target(&source, &held).await?;
        }
        let [from, to] = [&self.from, &self.to].map(|env| env.objects.location());
        let mut backup = Backup { cluster: self.name.clone(), from, to, creates_bucket: !exists, ..Backup::default() };
        for listed in source.snapshots().await? {
            match listed.snapshot {
                Ok(snapshot) => backup.snapshots.extend((snapshot.uid == held.state.uid).then_some(snapshot.id)),
                Err(why) => backup.warnings.push(format!("the snapshot {} is not copied: {why}", listed.id)),
            }
        }
        backup.warnings.extend(self.warn_of_encryption());
        Ok(backup)
    }

    pub async fn apply_copy(&self) -> Result<Backup, OperationError> {
        let mut backup = self.prepare_copy().await?;
        self.create_target().await?;
        let target = self.to.store(&self.name)?;
        let copy = async |_: &_, lock: &Lock| {
            let (source, held) = self.from.held(&self.name).await?;
            // The keys are read after this listing and written before its snapshots, so the copy never has a snapshot without its key.
            let snapshots = list_snapshots(&source, &held.state.uid).await?;
            self.protect_target(&source, &held).await?;
            source.back_up(&held, &target, lock).await?;
            self.copy_snapshots(&held, &snapshots, lock, &mut backup).await
        };
        self.to.under_lock(&target, &CancellationToken::new(), copy).await?;
        backup.warnings.extend(self.to.objects.describe(&self.name).warnings);
        Ok(backup)
    }

    /// A timer must not carry a mishap of the original into its only backup.
    async fn protect_target(&self, source: &ClusterStore, held: &Held) -> Result<(), OperationError> {
        let (target, next) = (self.to.store(&self.name)?, "keep it, and name another directory or prefix with --to");
        let place = target.location();
        let earlier = match target.load_copy().await {
            Ok(None) => target.load().await.map(|active| active.map(Err)),
            loaded => loaded.map(|copy| copy.map(Ok)),
        };
        // A copy whose state is lost or damaged is still known by its keys.
        let earlier = match earlier {
            Err(StoreError::State { why, .. }) if why.is_damage() && read_intact_pki(&target).await?.is_some() => None,
            earlier => earlier?,
        };
        let (keys, earlier_keys) = (require_pki(source, &held.state).await?.encryption, read_intact_pki(&target).await?);
        let what = match earlier {
            Some(Err(_)) => "holds a state that is not a copy",
            Some(Ok(copy)) if copy.held.state.uid != held.state.uid => "is the backup of another cluster of this name",
            Some(Ok(copy)) if copy.held.lineage() == held.lineage() && copy.held.serial() > held.serial() => {
                "has a newer state than its original"
            }
            None if earlier_keys.is_none() && !target.refuse_foreign().await?.is_empty() => {
                "holds the history of another cluster"
            }
            _ if earlier_keys.is_some_and(|earlier| !keys.has_keys_of(&earlier.encryption)) => {
                "has an encryption key that the original lacks"
            }
            _ => return Ok(()),
        };
        refuse(format!("{place} {what}"), next)
    }

    /// The newest snapshot is compared and verified by each run. An older one is verified when it is copied.
    async fn copy_snapshots(
        &self,
        held: &Held,
        snapshots: &[Snapshot],
        lock: &Lock,
        backup: &mut Backup,
    ) -> Result<(), OperationError> {
        let (source, target) = (self.from.store(&self.name)?, self.to.store(&self.name)?);
        let ring = require_pki(&target, &held.state).await?.encryption;
        let (objects, copied) =
            (BTreeSet::from_iter(target.list_contents().await?), list_snapshots(&target, &held.state.uid).await?);
        let take_one = format!("take a snapshot, then copy again:  {}", Suggest::EtcdSnapshot.of(&self.name));
        backup.problem = snapshots.is_empty().then(|| Diagnostic::new("the state store has no snapshot of etcd").next(&take_one));
        for (age, snapshot) in snapshots.iter().rev().enumerate() {
            let is_there = copied.contains(snapshot)
                && snapshot.list_objects().all(|name| objects.contains(&name) && !target.has_former_key(&name));
            if is_there && age > 0 {
                continue;
            }
            let mut read = if is_there { read_whole(&target, snapshot, &ring).await? } else { Err(String::new()) };
            if read.is_err() {
                let names = stream::iter(snapshot.list_objects().map(Ok));
                read = match names.try_for_each(async |name| source.copy_object(&name, &target, &[lock]).await).await {
                    Ok(()) => read_whole(&target, snapshot, &ring).await?,
                    // An old one may be archived.
                    Err(StoreError::Failed { message, .. }) if age > 0 => Err(message),
                    Err(error) => return Err(error.into()),
                };
            }
            let (fault, next) = match read {
                Ok(keys) => {
                    if age == 0 {
                        backup.verified_keys.extend(keys.list_decrypted());
                    }
                    let recover = format!("read the keys back from the cluster:  {}", Suggest::Recover.of(&self.name));
                    (describe_missing_keys(snapshot, &keys), keys.lacks_newest().then_some(recover))
                }
                Err(why) => {
                    target.drop_snapshot(&snapshot.id).await?;
                    (Some(format!("the snapshot {} is not copied: {why}", snapshot.id)), Some(take_one.clone()))
                }
            };
            match (fault, next) {
                (Some(fault), Some(next)) if age == 0 => backup.problem = Some(Diagnostic::new(fault).next(next)),
                (fault, _) => backup.warnings.extend(fault),
            }
        }
        // A snapshot leaves the copy only when the original has dropped it and enough newer ones have come.
        let kept = if backup.problem.is_some() { usize::MAX } else { held.state.model.snapshots_kept as usize };
        backup.snapshots.clear();
        for (age, snapshot) in list_snapshots(&target, &held.state.uid).await?.into_iter().rev().enumerate() {
            if age >= kept && !snapshots.contains(&snapshot) {
                target.drop_snapshot(&snapshot.id).await?;
            } else {
                backup.snapshots.insert(0, snapshot.id);
            }
        }
        Ok(target.sweep_parts().await.map(drop)?)
    }
}
