//! Recover: a state for a cluster whose own is lost, damaged or older than the cluster, from the tags of what the account holds.

mod hosts;
mod instances;
mod keys;
mod missing;
mod next_update;
mod running;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use self::keys::Keys;
use self::running::Running;
use crate::apply::Sink;
use crate::cloud::Cloud;
use crate::cluster::{Cluster, Platform};
use crate::desired::Slot;
use crate::observed::Account;
use crate::recorded::{Run, State};
use crate::run::keys::restore_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::outdated::Evidence;
use crate::run::{Env, OperationError, SpecFile};
use crate::spec::{Assignment, assign};
use crate::store::{ClusterStore, Earlier, Stamp, StoreError};

/// What would be, or was, recorded.
pub struct Recovery {
    pub cluster: String,
    pub uid: String,
    pub account: Account,
    /// Where the state is.
    pub location: String,
    pub state: State,
    /// Why the state that is there cannot be used; `None`: there is none.
    pub damaged: Option<String>,
    /// Where the damaged state was put.
    pub set_aside: Option<String>,
    /// Machines of which nobody could be asked whether they had joined: `update` looks at each.
    pub unknown: Vec<String>,
    /// Instances with the cluster's tags that have not joined it and that nobody has confirmed, with the slots that they claim.
    pub left_out: BTreeMap<String, String>,
    /// What is recorded in place of the spec's values, as `KEY=VALUE`.
    pub corrections: Vec<String>,
    /// What the next update would remove or refuse.
    pub next_update: Vec<String>,
    /// The state that changed the cluster last.
    pub stamp: Option<Stamp>,
    keys: Option<Keys>,
    /// With the corrections.
    spec: Vec<u8>,
}

impl Recovery {
    /// The node that the keys were read from; `None`: the store has them.
    pub fn keys_from(&self) -> Option<&String> {
        self.keys.as_ref()?.read_from.as_ref()
    }

    /// Instance groups that have more machines than the spec says, with their numbers.
    pub fn larger_groups(&self) -> BTreeMap<String, u32> {
        let mut counts = BTreeMap::<String, u32>::new();
        for slot in self.state.nodes.keys().filter_map(|slot| Slot::read(slot, &self.state.region)) {
            *counts.entry(slot.group).or_default() += 1;
        }
        counts.retain(|name, count| self.state.model.group(name).is_none_or(|group| group.slot_count() < *count));
        counts
    }

    /// Objects by kind, sorted.
    pub fn kinds(&self) -> BTreeMap<String, usize> {
        let mut kinds = BTreeMap::new();
        for resource in self.state.resources.keys() {
            *kinds.entry(resource.parts().0.to_owned()).or_default() += 1;
        }
        kinds
    }
}

struct Opened {
    store: ClusterStore,
    damaged: Option<String>,
    /// A state that stays, because only its keys are lost or wrong.
    intact: Option<State>,
    is_outdated: bool,
    /// The revision that an earlier recovery has stored. It was never applied.
    recovered: Option<u32>,
    /// Of the state that is replaced. It may be that of a deleted cluster of the same name.
    former_uid: Option<String>,
    cloud: Arc<dyn Cloud>,
    account: Account,
}

impl Lockable for Opened {
    const TRUSTS_STATE: bool = false;

    fn store(&self) -> &ClusterStore {
        &self.store
    }
}

/// The current state is never replaced, unless a recovery has made it and this one knows better.
async fn open(env: &Env, sources: &Sources) -> Result<Opened, OperationError> {
    let cluster = &sources.spec.cluster;
    let store = env.store(&cluster.name)?;
    let (mut intact, mut is_outdated, mut recovered, mut former_uid) = (None, false, None, None);
    let damaged = match store.load().await {
        Ok(None) => None,
        Ok(Some(mut held)) => {
            let outdated = env.read_evidence(&held.state).await?.contradict(&held);
            is_outdated = outdated.is_some();
            former_uid = Some(held.state.uid.clone());
            let is_recovered =
                held.state.last_run.as_ref().is_some_and(|run| run.command.split(' ').any(|word| word == "recover"));
            let is_repeated = is_recovered
                && (!sources.trusted.is_empty() || store.number_of(&sources.spec.bytes).await?.0 != held.state.revision);
            recovered = is_repeated.then_some(held.state.revision);
            if !is_outdated && !is_repeated {
                if held.state.nodes.is_empty() || Box::pin(keys::are_intact(env, &store, &held.state)).await? {
                    return Err(OperationError::NothingToRecover { name: cluster.name.clone(), location: store.location() });
                }
                env.locate(&store, Some(&mut held.state), None).await?;
                intact = Some(held.state);
            }
            let earlier = is_repeated.then(|| "it is that of an earlier `recover`".to_owned());
            outdated.map(|why| format!("it is older than the cluster: {why}")).or(earlier)
        }
        // A newer kubewright's state is not damaged, although this one cannot read it.
        Err(StoreError::State { why, .. }) if why.is_damage() => Some(why.to_string()),
        Err(error) => return Err(error.into()),
    };
    // A rebuilt state would push the last copy of a newer release's state out of the store. Policies may deny reading the copies.
    if former_uid.is_none()
        && let Err(error @ StoreError::State { .. }) = store.earlier_states().await
    {
        return Err(error.into());
    }
    let (cloud, account) = env.account_of(&cluster.platform, cluster.region()).await?;
    Ok(Opened { store, damaged, intact, is_outdated, recovered, former_uid, cloud, account })
}

/// The specs that the store has registered, the newest first, for those who have no file.
pub async fn registered_specs(env: &Env, name: &str) -> Result<Vec<(u32, Vec<u8>)>, OperationError> {
    let store = env.store(name)?;
    let mut specs = vec![];
    for number in store.revisions().await?.into_iter().rev().take(2) {
        specs.push((number, store.revision(number).await?));
    }
    Ok(specs)
}

/// What to recover from.
pub struct Sources {
    pub spec: SpecFile,
    /// The revision before it: what it had set and the newer one no longer names is still ours to take away.
    pub before: Option<(u32, Cluster)>,
    /// Ids of instances that a person has confirmed.
    pub trusted: Vec<String>,
}

/// The dry run: looks, and writes nothing.
pub async fn prepare_recover(env: &Env, sources: &Sources) -> Result<Recovery, OperationError> {
    let opened = open(env, sources).await?;
    let mut recovery = look(env, &opened, sources).await?;
    Box::pin(next_update::describe(env, &opened, &mut recovery)).await;
    Ok(recovery)
}

/// Looks under the lock, and records what was found.
pub async fn apply_recover(env: &Env, sources: &Sources) -> Result<Recovery, OperationError> {
    let (events, stop): (Sink, _) = (Arc::new(|_| {}), CancellationToken::new());
    let open = async |env: &Env| open(env, sources).await;
    env.locked(&events, &stop, open, async |run, opened| locked(run, &opened, sources).await).await
}

async fn locked(run: LockedRun<'_>, opened: &Opened, sources: &Sources) -> Result<Recovery, OperationError> {
    let mut recovery = look(&run.env, opened, sources).await?;
    if let Some(keys) = recovery.keys.as_ref().filter(|keys| keys.read_from.is_some()) {
        restore_pki(&run.env, &opened.store, run.lock, &keys.pki).await?;
    }
    if opened.intact.is_some() {
        return Ok(recovery);
    }
    // Hosts are surveyed with the keys, so this comes after their restore.
    Box::pin(next_update::describe(&run.env, opened, &mut recovery)).await;
    if opened.is_outdated {
        // A restore that the copy knows as unfinished would be continued, and discard all that was written since.
        opened.store.set_restore(None).await?;
    }
    if opened.damaged.is_some() {
        recovery.set_aside = opened.store.set_aside().await?;
    }
    let revision = opened.store.register(&recovery.spec).await?;
    recovery.state.revision = revision;
    let mut held = opened.store.first(recovery.state.clone()).await?;
    if let Some(stamp) = &recovery.stamp {
        held.succeed(stamp);
    }
    run.lock.check().await?;
    opened.store.save(&mut held).await?;
    Ok(recovery)
}

/// Whole states of this cluster that the store still has, the newest first.
pub async fn earlier_states(env: &Env, name: &str) -> Result<Vec<Earlier>, OperationError> {
    let store = env.store(name)?;
    refuse_intact(&store, name).await?;
    Ok(store.earlier_states().await?)
}

/// Puts the newest whole state in the place of a damaged or missing one, without a look at the account.
pub async fn restore_previous(env: &Env, name: &str) -> Result<Earlier, OperationError> {
    let store = env.store(name)?;
    refuse_intact(&store, name).await?;
    env.under_lock(&store, &CancellationToken::new(), async |_, _| Ok(store.restore_previous().await?)).await
}

async fn refuse_intact(store: &ClusterStore, name: &str) -> Result<(), OperationError> {
    match store.load().await {
        Ok(Some(_)) => Err(OperationError::NothingToRecover { name: name.to_owned(), location: store.location() }),
        Ok(None) | Err(_) => Ok(()),
    }
}

/// What the account or the hosts have told.
#[derive(Default)]
struct Findings {
    evidence: Evidence,
    keys: Option<Keys>,
    running: Running,
    unknown: Vec<String>,
    left_out: BTreeMap<String, String>,
    /// Of the cluster's own VPC.
    cidr: Option<ipnet::Ipv4Net>,
}

async fn look(env: &Env, opened: &Opened, sources: &Sources) -> Result<Recovery, OperationError> {
    let Opened { store, account, .. } = opened;
    let mut spec = sources.spec.clone();
    spec.cluster.schedule = env.locate(store, None, Some(&spec)).await?.cluster.and_then(|located| located.schedule);
    let mut state = State::new(spec.cluster.clone(), "", &account.id, &account.partition);
    if let Some((number, model)) = sources.before.as_ref().filter(|(number, _)| opened.recovered != Some(*number)) {
        state.applied = *number;
        state.applied_model = Some(model.clone());
    }
    state.last_run = Some(Run { finished: true, ..env.begin(0) });
    let findings = match (&opened.intact, &spec.cluster.platform) {
        (Some(intact), _) => {
            state.clone_from(intact);
            Findings { keys: keys::find(env, opened, intact).await?, ..Findings::default() }
        }
        (None, Platform::Hosts) => Box::pin(hosts::from_hosts(env, opened, &mut state)).await?,
        (None, Platform::Ec2(_)) => Box::pin(instances::from_tags(env, opened, &sources.trusted, &mut state)).await?,
    };
    let corrections = correct_spec(&mut state, &findings);
    let edits: Result<Vec<_>, _> = corrections.iter().map(|edit| Assignment::set(edit)).collect();
    if !corrections.is_empty() {
        spec.bytes = edits.and_then(|edits| assign(&spec.bytes, &edits)).map_err(OperationError::Failed)?.0;
    }
    if opened.intact.is_none() {
        state.revision = store.number_of(&spec.bytes).await?.0;
        if let Some(keys) = &findings.keys {
            let live = running::reach(env, Arc::clone(&opened.cloud), &state, keys.pki.clone());
            Box::pin(running::record_applied(&live, &mut state)).await;
        }
    }
    let next_update = next_update::list_unmanaged_nodes(&state, &findings.running);
    Ok(Recovery {
        cluster: spec.cluster.name.clone(),
        uid: state.uid.clone(),
        account: account.clone(),
        location: store.location(),
        state,
        damaged: opened.damaged.clone(),
        set_aside: None,
        unknown: findings.unknown,
        left_out: findings.left_out,
        corrections,
        next_update,
        stamp: findings.evidence.stamp,
        keys: findings.keys,
        spec: spec.bytes,
    })
}

/// Takes from the cluster what no update could put right afterwards. Returns the edits of the spec, as `--set` takes them.
fn correct_spec(state: &mut State, findings: &Findings) -> Vec<String> {
    let version = findings.running.version.filter(|running| *running != state.model.kubernetes);
    let protects = findings.evidence.is_protected && !state.model.prevent_destroy;
    let cidr = findings.cidr.filter(|cidr| *cidr != state.model.network.cidr);
    for model in state.applied_model.iter_mut().chain([&mut state.model]) {
        model.network.cidr = findings.cidr.unwrap_or(model.network.cidr);
        model.kubernetes = findings.running.version.unwrap_or(model.kubernetes);
        model.prevent_destroy |= protects;
        model.components.signed_kubelets &= !findings.running.is_self_signed;
    }
    version
        .map(|version| format!("kubernetes={version}"))
        .into_iter()
        .chain(cidr.map(|cidr| format!("network.cidr={cidr}")))
        .chain(protects.then(|| "prevent_destroy=true".into()))
        .collect()
}
