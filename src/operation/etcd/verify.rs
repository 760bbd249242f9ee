//! Whether a stored snapshot can be restored: all of its bytes are there, and so are the keys of its Secrets.

use jiff::Timestamp;

use super::Reader;
use super::restore::{LATEST, find_snapshot, minor, refused};
use crate::diagnostic::Diagnostic;
use crate::pki::{Keyring, SnapshotKeys};
use crate::recorded::State;
use crate::run::OperationError;
use crate::run::keys::require_pki;
use crate::store::error::span;
use crate::store::{ClusterStore, Snapshot};
use crate::suggestion::Suggest;

/// Reads all of it. The inner error says how it is damaged.
pub(in crate::operation) async fn read_whole(
    store: &ClusterStore,
    snapshot: &Snapshot,
    ring: &Keyring,
) -> Result<Result<SnapshotKeys, String>, OperationError> {
    let (mut reader, mut keys) = (Reader::new(store, snapshot), SnapshotKeys::default());
    loop {
        match reader.next().await {
            Ok(Some((_, bytes))) => keys.scan(&bytes, ring),
            Ok(None) => return Ok(Ok(keys)),
            Err(trouble) => return trouble.map(Err),
        }
    }
}

/// The refusal of a damaged snapshot names the newest whole one.
pub(super) async fn require_whole(
    store: &ClusterStore,
    snapshot: &Snapshot,
    ring: &Keyring,
) -> Result<SnapshotKeys, OperationError> {
    match read_whole(store, snapshot, ring).await? {
        Ok(keys) => Ok(keys),
        Err(why) => {
            let next = suggest_whole(store, &snapshot.uid, ring).await?;
            let next = next
                .unwrap_or_else(|| format!("no other snapshot is whole; {} lists them", Suggest::EtcdList.of(store.cluster())));
            Err(refused(&snapshot.id, why, next))
        }
    }
}

async fn suggest_whole(store: &ClusterStore, uid: &str, ring: &Keyring) -> Result<Option<String>, OperationError> {
    for other in store.snapshots().await?.into_iter().rev().filter_map(|listed| listed.snapshot.ok()) {
        if other.uid == uid && read_whole(store, &other, ring).await?.is_ok() {
            let restore = Suggest::EtcdRestore.of(store.cluster()).operand(&other.id);
            return Ok(Some(format!("take the newest whole snapshot:  {restore}")));
        }
    }
    Ok(None)
}

pub(in crate::operation) fn describe_missing_keys(snapshot: &Snapshot, keys: &SnapshotKeys) -> Option<String> {
    let missing = keys.list_missing().join(", ");
    (!missing.is_empty()).then(|| format!("the snapshot {} has Secrets that no stored key decrypts ({missing})", snapshot.id))
}

/// For a plan that starts a lost etcd from this snapshot: its warnings, or its refusal.
pub(super) async fn judge_source(
    store: &ClusterStore,
    state: &State,
    id: &str,
    now: Timestamp,
) -> Result<Result<Vec<String>, Diagnostic>, OperationError> {
    let ring = require_pki(store, state).await?.encryption;
    let give_up = format!("give all data up:  {}", Suggest::Update.of(&state.cluster).flag("--empty-etcd"));
    // `latest` would pass over a snapshot whose description is damaged.
    let last = store.snapshot_ids().await?.pop_last();
    let newest = store.snapshots_where(|other| id == LATEST && Some(other) == last.as_deref()).await?.pop();
    let unread = newest.filter(|newest| newest.snapshot.is_err());
    let (id, why) = match find_snapshot(store, state, unread.as_ref().map_or(id, |newest| &newest.id)).await {
        Ok(snapshot) if minor(&snapshot.kubernetes) > minor(&state.model.kubernetes.to_string()) => {
            let what = format!(
                "Kubernetes {} wrote the snapshot {}, and the spec has {}",
                snapshot.kubernetes, snapshot.id, state.model.kubernetes
            );
            return Ok(
                Err(Diagnostic::new(what).next(format!("choose an older one:  {}", Suggest::EtcdList.of(&state.cluster)))),
            );
        }
        Ok(snapshot) => match read_whole(store, &snapshot, &ring).await? {
            Ok(keys) => {
                return Ok(Ok([describe_loss(&snapshot, now)]
                    .into_iter()
                    .chain(describe_missing_keys(&snapshot, &keys))
                    .collect()));
            }
            Err(why) => (snapshot.id, why),
        },
        Err(OperationError::UnknownSnapshot { .. }) if id == LATEST => {
            if state.model.schedule.as_ref().is_none_or(|schedule| schedule.fills_store()) {
                return Ok(Ok(vec![]));
            }
            let import = Suggest::EtcdImport.of(&state.cluster).operand("file://DIR");
            let what = Diagnostic::new("etcd is lost, and its snapshots are in etcd.snapshot_to, not in the state store");
            return Ok(Err(what.next(format!("{import}; or {give_up}"))));
        }
        Err(OperationError::UnknownSnapshot { id, .. }) => (id, "it is gone".into()),
        Err(OperationError::SnapshotRefused { id, why, .. }) => (id, why),
        Err(error) => return Err(error),
    };
    let next = suggest_whole(store, &state.uid, &ring).await?;
    let next =
        next.unwrap_or_else(|| format!("no snapshot is whole: restore {}/etcd from a backup, or {give_up}", store.location()));
    Ok(Err(Diagnostic::new(format!("etcd cannot start from the snapshot {id}: {why}")).next(next)))
}

fn describe_loss(snapshot: &Snapshot, now: Timestamp) -> String {
    let Snapshot { id, revision, keys, kubernetes, taken, .. } = snapshot;
    let age = span(now.duration_since(*taken).as_secs().try_into().unwrap_or_default());
    format!(
        "the snapshot {id} is whole, with revision {revision} and {keys} keys of Kubernetes {kubernetes}; it is {age} old: \
         everything that was written after {} is lost, and kubelets stop the pods that it lacks",
        taken.strftime("%F %H:%M UTC")
    )
}
