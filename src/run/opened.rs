//! A cluster that a command has opened: its store, its state and its account, which belong together.

use std::sync::Arc;

use crate::cloud::Cloud;
use crate::cluster::Cluster;
use crate::diagnostic::Diagnostic;
use crate::observed::Account;
use crate::plan::limited::Limit;
use crate::recorded::State;
use crate::run::SpecFile;
use crate::run::files::Given;
use crate::run::{Env, OperationError, same_account};
use crate::store::{ClusterStore, Held};
use std::mem::discriminant;

/// What a command reads of a cluster before it does something.
pub(crate) trait Lockable {
    /// Whether the command acts on what the state says, so that an old copy must be refused.
    const TRUSTS_STATE: bool = true;
    /// Whether it outdates the copies of the state without changing the cluster.
    const TAKES_OVER: bool = false;

    fn store(&self) -> &ClusterStore;

    /// The state, if the command works on its machines.
    fn state(&self) -> Option<&State> {
        None
    }

    /// The account, where the command changes something in it.
    fn cloud(&mut self) -> Option<&mut Arc<dyn Cloud>> {
        None
    }
}

pub(crate) struct Opened {
    pub store: ClusterStore,
    pub held: Option<Held>,
    pub cluster: Cluster,
    pub state: State,
    pub cloud: Arc<dyn Cloud>,
    pub account: Account,
    pub new_revision: bool,
    /// It has no state, and the store has the revisions of an earlier cluster of its name.
    pub has_predecessor: bool,
    /// That the plan leads to.
    pub revision: u32,
    /// What was found of the spec that was given, if one was.
    pub given: Given,
    /// The unfinished operation that limits an update.
    pub limit: Option<Limit>,
}

/// The cluster that a command is about.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    /// `None`: the cluster of `spec`, or the only one in the store.
    pub name: Option<&'a str>,
    /// A spec to use in place of the stored one.
    pub spec: Option<&'a SpecFile>,
    /// The cluster must be new, or its creation unfinished.
    pub create: bool,
}

pub(crate) async fn open(env: &Env, request: Target<'_>) -> Result<Opened, OperationError> {
    let name = match (request.name, request.spec) {
        (Some(name), Some(spec)) if name != spec.cluster.name => {
            return Err(OperationError::OtherName { expected: name.to_owned(), found: spec.cluster.name.clone() });
        }
        (_, Some(spec)) => spec.cluster.name.clone(),
        (name, None) => env.name(name).await?,
    };
    let store = env.store(&name)?;
    let mut held = store.load().await?;
    if let (Some(held), true) = (&held, request.create)
        && held.state.has_run()
    {
        return Err(OperationError::Exists { name, location: env.objects.location() });
    }
    let limit = match &held {
        Some(held) => env.check_order(&store, &held.state).await?,
        None => None,
    };
    let given = env.locate(&store, held.as_mut().map(|held| &mut held.state), request.spec).await?;
    let cluster = match (&given.cluster, &held) {
        (Some(cluster), Some(_)) => cluster.clone(),
        (Some(cluster), None) if request.create => cluster.clone(),
        (None, Some(held)) => held.state.model.clone(),
        (_, None) => return Err(env.unknown(&name).await?),
    };
    if held.as_ref().is_some_and(|held| discriminant(&held.state.model.platform) != discriminant(&cluster.platform)) {
        let what = "a cluster cannot move between EC2 and hosts";
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next("revert it, or create another cluster")]));
    }
    let revisions = if held.is_none() { Some(store.refuse_foreign().await?) } else { None };
    let has_predecessor = revisions.as_ref().is_some_and(|revisions| !revisions.is_empty());
    let region = held.as_ref().map_or(cluster.region(), |held| &held.state.region);
    let (cloud, account) = env.account_of(&cluster.platform, region).await?;
    let state = match &held {
        Some(held) => {
            same_account(&held.state, &account)?;
            held.state.clone()
        }
        None => State::new(cluster.clone(), &env.ids.fresh(), &account.id, &account.partition),
    };
    // What is typed otherwise may mean something else to others.
    let mut new_revision = state.revision == 0 || state.model != cluster || !given.retyped.is_empty();
    // A file also brings back a revision that the store has lost.
    if !new_revision && request.spec.is_some() {
        new_revision = !store.revisions().await?.contains(&state.revision);
    }
    let revision = match &request.spec {
        // Not one more than the state's: revisions outlive a cluster, and a run that was killed may have registered one.
        Some(spec) if new_revision => match revisions {
            Some(revisions) => store.number_among(&revisions, &spec.bytes).await?.0,
            None => store.number_of(&spec.bytes).await?.0,
        },
        _ => state.revision,
    };
    Ok(Opened { store, held, cluster, state, cloud, account, new_revision, has_predecessor, revision, given, limit })
}

impl Lockable for Opened {
    fn state(&self) -> Option<&State> {
        Some(&self.state)
    }

    fn store(&self) -> &ClusterStore {
        &self.store
    }

    fn cloud(&mut self) -> Option<&mut Arc<dyn Cloud>> {
        Some(&mut self.cloud)
    }
}
