//! The keys of a cluster that is recovered. The store's may be lost, damaged or older than a rotation, so the control-plane nodes decide.

use std::sync::Arc;

use super::Opened;
use super::running::reach;
use crate::apply::NodeInputs;
use crate::inspect::Query;
use crate::observe::keys::find_unknown_keys;
use crate::pki::{NodeKeys, Pki};
use crate::recorded::State;
use crate::run::keys::read_intact_pki;
use crate::run::{Env, OperationError};
use crate::secret::Secret;
use crate::store::ClusterStore;

pub(super) struct Keys {
    pub pki: Pki,
    /// The node that they were read from; `None`: the store has them.
    pub read_from: Option<String>,
}

/// Whether the store has keys, and no control-plane node contradicts them.
pub(super) async fn are_intact(env: &Env, store: &ClusterStore, state: &State) -> Result<bool, OperationError> {
    let Some(pki) = read_intact_pki(store).await? else { return Ok(false) };
    if state.stopped.is_some() {
        return Ok(true);
    }
    let mut state = state.clone();
    env.locate(store, Some(&mut state), None).await?;
    let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: true };
    Ok(find_unknown_keys(&env.reach(env.cloud_of(&state).await?, &state, &inputs, &[])).await?.is_none())
}

/// `None`: the cluster has no control-plane node, and the store no keys.
pub(super) async fn find(env: &Env, opened: &Opened, state: &State) -> Result<Option<Keys>, OperationError> {
    let are_its_own = opened.former_uid.as_ref().is_none_or(|uid| *uid == state.uid);
    let stored = read_intact_pki(&opened.store).await?.filter(|_| are_its_own);
    // A question sends no key, so any will do for it.
    let pki = stored.clone().map_or_else(|| Pki::generate(env.clock.now()), Ok).map_err(OperationError::Failed)?;
    let live = reach(env, Arc::clone(&opened.cloud), state, pki);
    let fleet = &live.fleet;
    let planes = fleet.machines.values().filter(|machine| fleet.group_of(machine).is_some_and(|group| group.role.serves_api()));
    let slots: Vec<&String> = planes.map(|machine| &machine.slot).collect();
    let answers = live.ask_all(Query::Keys, &slots).await;
    let (mut found, mut source, mut failure) = (vec![], None, None);
    for (slot, answer) in slots.into_iter().zip(answers) {
        match answer.map(|text| NodeKeys::parse(&Secret::new(text), &state.cluster)) {
            Ok(Some(keys)) => {
                found.push(keys);
                source.get_or_insert_with(|| slot.clone());
            }
            Ok(None) => failure = Some(format!("{slot} does not have them")),
            Err(error) => failure = Some(format!("{slot}: {}", error.cause)),
        }
    }
    let refuse = |why: String, or: &str| {
        let next = format!("restore {}/secrets from a backup{or}", opened.store.location());
        OperationError::UnreadKeys { why, next }
    };
    if found.is_empty() {
        return match (stored, failure) {
            (None, Some(why)) => Err(refuse(why, "; or make one of them reachable by SSH, then run the same command again")),
            (stored, _) => Ok(stored.map(|pki| Keys { pki, read_from: None })),
        };
    }
    let pki = Pki::read_back(&found, stored.as_ref()).map_err(|why| refuse(why, ""))?;
    let is_stored = stored.is_some_and(|stored| stored.to_files() == pki.to_files());
    Ok(Some(Keys { pki, read_from: source.filter(|_| !is_stored) }))
}
