//! The cluster's keys in the store.

use std::collections::BTreeMap;

use crate::diagnostic::Diagnostic;
use crate::pki::{Keyring, OwnCas, Pki};
use crate::recorded::{Node, NodePhase, State};
use crate::run::{Env, OperationError};
use crate::secret::Secret;
use crate::store::{ClusterStore, Lock};
use crate::suggestion::Suggest;

/// Shows that no machine and no snapshot depends on the cluster's keys yet. Only then may keys be made outside of a rotation.
pub struct NewCluster(());

impl NewCluster {
    pub fn of(state: &State) -> Option<Self> {
        let is_prepared = |node: &Node| node.phase > NodePhase::Created && node.phase != NodePhase::Leaving;
        (!state.has_run() && state.etcd_recovery.is_none() && !state.nodes.values().any(is_prepared)).then_some(Self(()))
    }
}

/// The cluster's keys. They are one object of the store, so that a crash cannot leave half of them.
pub async fn require_pki(store: &ClusterStore, state: &State) -> Result<Pki, OperationError> {
    stored_pki(store).await?.ok_or_else(|| explain_missing_keys(store, state))
}

/// Keys that are lost are not keys that never existed.
pub fn explain_missing_keys(store: &ClusterStore, state: &State) -> OperationError {
    match NewCluster::of(state) {
        Some(_) => OperationError::NoKeys { cluster: state.cluster.clone() },
        None => OperationError::LostKeys { name: state.cluster.clone(), location: store.location() },
    }
}

/// Refuses CAs for a cluster that has others already.
pub async fn refuse_other_cas(store: &ClusterStore, name: &str, own: &OwnCas) -> Result<(), OperationError> {
    if stored_pki(store).await?.is_none_or(|stored| own.are_in(&stored.signers)) {
        return Ok(());
    }
    let next = format!("create it without --ca-dir, then use `{}` with --ca-dir", Suggest::RotateCa.of(name));
    Err(OperationError::Refused(vec![Diagnostic::new(format!("an earlier run has stored other CAs for {name}")).next(next)]))
}

/// Makes the keys with these CAs, unless an earlier run has made some.
pub async fn create_pki(
    env: &Env,
    store: &ClusterStore,
    lock: &Lock,
    own: &OwnCas,
    _: NewCluster,
) -> Result<Pki, OperationError> {
    if let Some(stored) = stored_pki(store).await? {
        return Ok(stored);
    }
    let failed = |error: String| damaged(store, error);
    let made = Pki::with(own, env.clock.now()).map_err(failed)?;
    // Keys have no condition on the state: a run that was paused must not leave some behind in the place of a deleted cluster.
    lock.check().await?;
    read_pki(store, &store.put_secret(KEYS, &text_of(&made)).await?)
}

pub async fn set_keyring(store: &ClusterStore, lock: &Lock, pki: &Pki, encryption: Keyring) -> Result<Pki, OperationError> {
    set_pki(store, lock, pki, Pki { encryption, ..pki.clone() }).await
}

/// This also writes the state, which a run that holds the state would take for somebody else's write.
pub async fn set_pki(store: &ClusterStore, lock: &Lock, pki: &Pki, next: Pki) -> Result<Pki, OperationError> {
    replace_pki(store, lock, pki, &next).await?;
    outdate_copies(store, lock).await.map(|()| next)
}

/// Stores other keys, unless somebody else has done that since `pki` was read.
pub async fn replace_pki(store: &ClusterStore, lock: &Lock, pki: &Pki, next: &Pki) -> Result<(), OperationError> {
    lock.check().await?;
    let is_known = |stored: &Secret| read_pki(store, stored).is_ok_and(|stored| stored.to_files() == pki.to_files());
    match store.replace_secret(KEYS, is_known, &text_of(next)).await? {
        true => Ok(()),
        false => Err(damaged(store, "another run has changed them meanwhile; run the same command again".into())),
    }
}

/// Writes the state as it is, so that copies from before a change beside it count as older.
pub async fn outdate_copies(store: &ClusterStore, lock: &Lock) -> Result<(), OperationError> {
    let Some(mut held) = store.load().await? else { return Ok(()) };
    lock.check().await?;
    Ok(store.save(&mut held).await?)
}

/// Stores keys that were read from a control-plane node. What they replace is kept beside them.
pub async fn restore_pki(env: &Env, store: &ClusterStore, lock: &Lock, pki: &Pki) -> Result<(), OperationError> {
    lock.check().await?;
    let text = text_of(pki);
    let stored = store.put_secret(KEYS, &text).await?;
    if stored == text {
        return Ok(());
    }
    store.put_secret(&format!("replaced-{}.json", env.ids.fresh()), &stored).await?;
    match store.replace_secret(KEYS, |there| *there == stored, &text).await? {
        true => Ok(()),
        false => Err(damaged(store, "another run has changed them meanwhile; run the same command again".into())),
    }
}

fn text_of(pki: &Pki) -> Secret {
    let files = pki.to_files();
    let texts: BTreeMap<&str, &str> = files.iter().map(|(name, secret)| (name.as_str(), secret.expose())).collect();
    Secret::new(serde_json::json!(texts).to_string())
}

pub const KEYS: &str = "pki.json";

/// The cluster's keys, where they were made already: for those who only look.
pub async fn stored_pki(store: &ClusterStore) -> Result<Option<Pki>, OperationError> {
    store.secret(KEYS).await?.map(|stored| read_pki(store, &stored)).transpose()
}

/// `None`: they are lost or damaged.
pub async fn read_intact_pki(store: &ClusterStore) -> Result<Option<Pki>, OperationError> {
    match stored_pki(store).await {
        Err(OperationError::Failed(_)) => Ok(None),
        read => read,
    }
}

fn read_pki(store: &ClusterStore, stored: &Secret) -> Result<Pki, OperationError> {
    let damaged = |store: &ClusterStore, why: String| {
        damaged(store, format!("{why}; read them back from a control-plane node:  {}", Suggest::Recover.of(store.cluster())))
    };
    let mut files: BTreeMap<String, serde_json::Value> = serde_json::from_str(stored.expose())
        .map_err(|_| damaged(store, "damaged: it is not the JSON that kubewright wrote".into()))?;
    let pki = Pki::from_files(|name| files.remove(name)?.as_str().map(Secret::new)).map_err(|error| damaged(store, error))?;
    // The next rotation would drop it.
    let Some(unknown) = files.keys().next() else { return Ok(pki) };
    let what = format!(
        "{}/secrets/{KEYS} was written by a newer kubewright; this one does not know {}",
        store.location(),
        crate::clean::line(unknown)
    );
    Err(OperationError::Refused(vec![Diagnostic::new(what).next("use that newer kubewright")]))
}

fn damaged(store: &ClusterStore, error: String) -> OperationError {
    OperationError::Failed(format!("the cluster's keys ({}/secrets/{KEYS}): {error}", store.location()))
}
