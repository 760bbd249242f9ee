//! `state move`: a cluster's state, keys, revisions and snapshots go to another store, and a pointer stays.

use std::sync::Arc;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::Sink;
use crate::diagnostic::Diagnostic;
use crate::recorded::State;
use crate::run::keys::outdate_copies;
use crate::run::opened::Lockable;
use crate::run::{Env, OperationError};
use crate::store::{CheckedByListing, ClusterStore, Held, ObjectError, StoreError};
use crate::suggestion::Suggest;

/// The two stores of a move or a copy.
pub struct Transfer {
    pub(crate) name: String,
    pub(crate) from: Env,
    pub(crate) to: Env,
    create_bucket: bool,
}

/// What a move does, or did.
#[derive(Debug, Serialize)]
pub struct Move {
    pub cluster: String,
    pub from: String,
    pub to: String,
    pub objects: usize,
    pub creates_bucket: bool,
    /// Scheduled snapshots and the runner use the old bucket until the next update.
    pub needs_update: bool,
    pub warnings: Vec<String>,
}

struct Stored {
    store: ClusterStore,
    held: Held,
}

impl Lockable for Stored {
    const TAKES_OVER: bool = true;

    fn store(&self) -> &ClusterStore {
        &self.store
    }
}

pub(crate) fn refuse<T>(what: impl Into<String>, next: impl Into<String>) -> Result<T, OperationError> {
    Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]))
}

impl Transfer {
    pub fn new(name: String, from: Env, mut to: Env, create_bucket: bool) -> Self {
        // The bucket may be new, whoever created it.
        to.objects = Arc::new(CheckedByListing(to.objects));
        Self { name, from, to, create_bucket }
    }

    /// Refuses a target that must not get this state. Returns whether its bucket exists.
    pub(crate) async fn check_target(&self, state: &State) -> Result<bool, OperationError> {
        let Self { name, from, to, create_bucket } = self;
        let [old, new] = [from, to].map(|env| env.objects.location());
        if old == new || format!("{new}/").starts_with(&format!("{old}/{name}/")) {
            return refuse(format!("the state of {name} is in {old} already"), "name another directory or bucket with --to");
        }
        if state.model.iam.issuer.as_ref().zip(to.objects.bucket()).is_some_and(|(issuer, bucket)| issuer.bucket() == bucket.name)
        {
            return refuse(format!("{new} is in the public bucket of iam.issuer"), "name another bucket with --to");
        }
        let exists = to.objects.exists().await.map_err(|error| self.explain(error))?;
        if !exists && !create_bucket {
            return refuse(format!("the bucket of {new} does not exist"), "run the same command with --create-bucket");
        }
        Ok(exists)
    }

    pub(crate) async fn create_target(&self) -> Result<(), StoreError> {
        if self.create_bucket { self.to.objects.create().await.map_err(|error| self.explain(error)) } else { Ok(()) }
    }

    /// A KMS key belongs to one account and region, so it does not travel with the objects.
    pub(crate) fn warn_of_encryption(&self) -> Option<String> {
        let [old, new] = [&self.from, &self.to].map(|env| env.objects.describe(&self.name).kms_key);
        let target = self.to.objects.location();
        let [from, to] = [&self.from, &self.to].map(|env| env.objects.bucket().map(|bucket| bucket.name));
        let key = old?;
        match new {
            None => Some(format!("the state has the KMS key {key}; in {target} it gets only that store's default encryption, unless KUBEWRIGHT_TARGET_KMS_KEY names a key")),
            Some(new) => (new == key && from != to).then(|| {
                format!("{target} uses the original's KMS key {key}, and is unreadable without it; KUBEWRIGHT_TARGET_KMS_KEY names another")
            }),
        }
    }

    /// The dry run.
    pub async fn prepare_move(&self) -> Result<Move, OperationError> {
        let Self { name, from, to, create_bucket } = self;
        let [old, new] = [from, to].map(|env| env.objects.location());
        let is_copied = self.is_copied().await?;
        let current = if is_copied { to } else { from };
        let (store, held) = current.held(name).await?;
        current.refuse_outdated(name).await?;
        let (model, bucket) = (&held.state.model, to.objects.bucket());
        let exists = self.check_target(&held.state).await?;
        let has_snapshots = model.schedule.as_ref().is_some_and(|schedule| schedule.to.is_none());
        let keys = [has_snapshots.then_some("etcd.snapshot_every"), model.runner.as_ref().map(|_| "repair.runner")];
        let keys = Vec::from_iter(keys.into_iter().flatten());
        let needs_update = !keys.is_empty();
        if let Some(key) = keys.first().filter(|_| bucket.is_none()) {
            let next = format!("name a bucket with --to; or first:  {}", Suggest::Update.of(name).each("--unset", &keys).yes());
            return refuse(format!("{key} needs the state in a bucket"), next);
        }
        if exists && !is_copied {
            self.refuse_obstacle(&store, &held).await?;
        }
        let mut warnings = Vec::from_iter(self.warn_of_encryption());
        if exists && to.objects.keeps_history().await == Some(false) && !create_bucket {
            warnings.push(format!("{new} keeps no versions: a damaged state could not be restored from it"));
        }
        if model.runner.is_some() {
            warnings.push("the runner repairs nothing from the move until the next update has replaced it".into());
        }
        if !exists {
            warnings.push("S3 may miss objects of a new versioned bucket for 15 minutes; wait that long after the move".into());
        }
        if from.objects.bucket().is_some() && from.objects.keeps_history().await != Some(false) {
            warnings.push(format!("earlier versions of the keys stay in {old} until you delete them"));
        }
        let objects = store.list_contents().await?.len() + 1;
        Ok(Move { cluster: name.clone(), from: old, to: new, objects, creates_bucket: !exists, needs_update, warnings })
    }

    /// Moves the state. Running it again continues a move that was killed.
    pub async fn apply_move(&self) -> Result<Move, OperationError> {
        let moved = self.prepare_move().await?;
        let (events, stop): (Sink, _) = (Arc::new(|_| {}), CancellationToken::new());
        let open = async |env: &Env| env.held(&self.name).await.map(|(store, held)| Stored { store, held });
        let (source, target) = (self.from.store(&self.name)?, self.to.store(&self.name)?);
        if !self.is_copied().await? {
            self.create_target().await?;
            // Two names for one store end here: its lock cannot be taken twice.
            let copied = self.from.locked(&events, &stop, &open, async |run, stored: Stored| {
                let copied = self.to.under_lock(&target, &stop, async |_, lock| {
                    self.refuse_obstacle(&source, &stored.held).await?;
                    source.copy_to(&target, [run.lock, lock]).await?;
                    Ok(source.point_to(&stored.held, &target).await?)
                });
                copied.await
            });
            Box::pin(copied).await?;
        }
        let finished = self.to.locked(&events, &stop, &open, async |run, stored: Stored| {
            source.remove_moved(&target).await?;
            // The end of the run stamps the cluster with the new location.
            outdate_copies(&stored.store, run.lock).await
        });
        Box::pin(finished).await.map(|()| moved)
    }

    /// Whether the old store points to the new one already.
    async fn is_copied(&self) -> Result<bool, OperationError> {
        match self.from.store(&self.name)?.load().await {
            Err(error) if error.moved_to() == Some(self.to.objects.location().as_str()) => Ok(true),
            loaded => Ok(loaded.map(|_| false)?),
        }
    }

    async fn refuse_obstacle(&self, source: &ClusterStore, held: &Held) -> Result<(), OperationError> {
        match source.find_obstacle(held, &self.to.store(&self.name)?).await? {
            Some(place) => refuse(
                format!("{place} exists, and is not an earlier copy from this store"),
                "name another directory or prefix with --to",
            ),
            None => Ok(()),
        }
    }

    fn explain(&self, error: ObjectError) -> StoreError {
        StoreError::of_object(&self.to.objects.location(), error)
    }
}
