//! Recover: a state for a cluster whose own is lost, damaged or older than the cluster, from the tags of what the account holds.

mod hosts;
mod keys;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use self::keys::Keys;
use crate::apply::resume::reconcile;
use crate::apply::{Addresses, NodeInputs, Sink, fleet_of};
use crate::cloud::{Cloud, CloudError, Scope};
use crate::cluster::{Cluster, Marks, Platform, Role};
use crate::desired::machines::node_name;
use crate::desired::{ResourceId, Slot, tags};
use crate::inspect::{self, Etcd, News, Query};
use crate::observe::account::observe;
use crate::observed::{Account, Instance, Observed, meant};
use crate::operation::delete::by_tags;
use crate::plan::images;
use crate::recorded::{NodePhase, PinnedImage, Recorded, Run, State};
use crate::run::keys::restore_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::outdated::Evidence;
use crate::run::{Env, OperationError, SpecFile};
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
    /// The state that changed the cluster last.
    pub stamp: Option<Stamp>,
    keys: Option<Keys>,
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
    /// A state that stays, because only its keys are lost.
    intact: Option<State>,
    is_outdated: bool,
    cloud: Arc<dyn Cloud>,
    account: Account,
}

impl Lockable for Opened {
    const TRUSTS_STATE: bool = false;

    fn store(&self) -> &ClusterStore {
        &self.store
    }
}

/// The current state is never replaced.
async fn open(env: &Env, cluster: &Cluster) -> Result<Opened, OperationError> {
    let store = env.store(&cluster.name)?;
    let (mut intact, mut is_outdated) = (None, false);
    let damaged = match store.load().await {
        Ok(None) => None,
        Ok(Some(mut held)) => {
            let outdated = env.read_evidence(&held.state).await?.contradict(&held);
            is_outdated = outdated.is_some();
            if !is_outdated {
                if held.state.nodes.is_empty() || keys::read_stored(&store).await?.is_some() {
                    return Err(OperationError::NothingToRecover { name: cluster.name.clone(), location: store.location() });
                }
                env.locate(&store, Some(&mut held.state), None).await?;
                intact = Some(held.state);
            }
            outdated.map(|why| format!("it is older than the cluster: {why}"))
        }
        // A newer kubewright's state is not damaged, although this one cannot read it.
        Err(StoreError::State { why, .. }) if why.is_damage() => Some(why.to_string()),
        Err(error) => return Err(error.into()),
    };
    let (cloud, account) = env.account_of(&cluster.platform, cluster.region()).await?;
    Ok(Opened { store, damaged, intact, is_outdated, cloud, account })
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
}

/// The dry run: looks, and writes nothing.
pub async fn prepare_recover(env: &Env, sources: &Sources) -> Result<Recovery, OperationError> {
    let opened = open(env, &sources.spec.cluster).await?;
    look(env, &opened, sources).await
}

/// Looks under the lock, and records what was found.
pub async fn apply_recover(env: &Env, sources: &Sources) -> Result<Recovery, OperationError> {
    let (events, stop): (Sink, _) = (Arc::new(|_| {}), CancellationToken::new());
    let open = async |env: &Env| open(env, &sources.spec.cluster).await;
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
    if opened.is_outdated {
        // A restore that the copy knows as unfinished would be continued, and discard all that was written since.
        opened.store.set_restore(None).await?;
    }
    if opened.damaged.is_some() {
        recovery.set_aside = opened.store.set_aside().await?;
    }
    let revision = opened.store.register(&sources.spec.bytes).await?;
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
    Ok(env.store(name)?.earlier_states().await?)
}

/// Puts the newest whole state in the place of a damaged or missing one, without a look at the account.
pub async fn restore_previous(env: &Env, name: &str) -> Result<Earlier, OperationError> {
    let store = env.store(name)?;
    env.under_lock(&store, &CancellationToken::new(), async |_, _| Ok(store.restore_previous().await?)).await
}

async fn look(env: &Env, opened: &Opened, sources: &Sources) -> Result<Recovery, OperationError> {
    let spec = &sources.spec;
    let Opened { store, cloud, account, .. } = opened;
    let cluster = &spec.cluster;
    let (number, _) = store.number_of(&spec.bytes).await?;
    let mut state = State::new(cluster.clone(), "", &account.id, &account.partition);
    state.revision = number;
    if let Some((number, model)) = &sources.before {
        state.applied = *number;
        state.applied_model = Some(model.clone());
    }
    state.last_run = Some(Run { finished: true, ..env.begin(0) });
    let (unknown, stamp, keys) = match (&opened.intact, &cluster.platform) {
        (Some(intact), _) => {
            state.clone_from(intact);
            (vec![], None, keys::find(env, opened, intact).await?)
        }
        (None, Platform::Hosts) => {
            Box::pin(hosts::from_hosts(env, opened, &mut state)).await.map(|(stamp, keys)| (vec![], stamp, keys))?
        }
        (None, Platform::Ec2(_)) => {
            let observed = settled(env, cloud.as_ref(), cluster).await?;
            let uid = by_tags(env, cloud.as_ref(), &cluster.name).await?.uid;
            let now = env.clock.now().to_string();
            state.uid.clone_from(&uid);
            reconcile(&mut state, &observed, &uid, &now);
            state.stopped = is_stopped(&state, &observed).then(|| env.clock.now());
            association(&mut state, &observed, &now);
            state.images = pinned(cloud.as_ref(), cluster, &observed.instances).await?;
            let keys = keys::find(env, opened, &state).await?;
            let unknown = phases(env, opened, &mut state, &observed, keys.as_ref()).await?;
            (unknown, Evidence::of_account(&observed, &state).stamp, keys)
        }
    };
    Ok(Recovery {
        cluster: cluster.name.clone(),
        uid: state.uid.clone(),
        account: account.clone(),
        location: store.location(),
        state,
        damaged: opened.damaged.clone(),
        set_aside: None,
        unknown,
        stamp,
        keys,
    })
}

/// A listing by tag may lag behind: what counts is the second of two that agree, a settle window apart.
async fn settled(env: &Env, cloud: &dyn Cloud, cluster: &Cluster) -> Result<Observed, CloudError> {
    let scope = Scope::Name(cluster.name.clone());
    let zone = &cluster.api.dns_zone;
    let mut last = observe(cloud, &scope, zone, &cluster.name, None).await?;
    // The machines of Auto Scaling groups come and go, and are not recorded.
    let recordable = |observed: &Observed| {
        let mut observed = observed.clone();
        observed.instances.retain(|one| one.tags.contains_key(tags::CLUSTER_UID));
        observed.scaling_groups.iter_mut().for_each(|group| (group.desired, group.members) = Default::default());
        observed
    };
    // An account that keeps changing is taken as it was last. The next update adopts what is missing.
    for _ in 0..20 {
        env.clock.wait(env.settle).await;
        let again = observe(cloud, &scope, zone, &cluster.name, None).await?;
        if recordable(&again) == recordable(&last) {
            return Ok(again);
        }
        last = again;
    }
    Ok(last)
}

/// Whether `stop` has parked the cluster. Otherwise its machines would count as dead.
fn is_stopped(state: &State, observed: &Observed) -> bool {
    let is_stopped = |id: &String| observed.instances.iter().any(|instance| instance.id == *id && instance.is_stopped());
    !state.nodes.is_empty() && state.nodes.values().all(|node| is_stopped(&node.instance))
}

/// Nobody knows after a lost state who associated the VPC with a private zone. The association counts as the cluster's, and ends with it.
fn association(state: &mut State, observed: &Observed, now: &str) {
    let private = meant(&observed.hosted_zones).filter(|zone| zone.private);
    if let (true, Some(zone)) = (state.resources.contains_key(&ResourceId::Vpc), private) {
        let record = Recorded { id: zone.id.clone(), created: now.to_owned(), ..Recorded::default() };
        state.resources.insert(ResourceId::ZoneAssociation, record);
    }
}

/// The images that machines run on stay those of their groups: an alias must not be looked up again because a state was lost.
async fn pinned(
    cloud: &dyn Cloud,
    cluster: &Cluster,
    instances: &[Instance],
) -> Result<BTreeMap<String, PinnedImage>, CloudError> {
    let mut used = BTreeMap::new();
    for (group, launch) in cluster.launches() {
        let of_group = |instance: &&Instance| {
            instance.is_live()
                && instance.tags.get(tags::GROUP) == Some(&group.name)
                && (instance.machine_type == launch.machine_type || group.scaling().is_some())
        };
        if let Some(instance) = instances.iter().find(of_group) {
            used.insert(images::key(launch), instance.image.clone());
        }
    }
    let mut ids: Vec<String> = used.values().cloned().collect();
    ids.dedup();
    let known = if ids.is_empty() { vec![] } else { cloud.images_by_id(&ids).await? };
    let pin = |id: &String| {
        let image = known.iter().find(|image| image.id == *id)?;
        Some(PinnedImage {
            id: image.id.clone(),
            name: image.name.clone(),
            architecture: image.architecture.clone(),
            root_device: image.root_device.clone(),
            gpus: None,
        })
    };
    Ok(used.into_iter().filter_map(|(key, id)| Some((key, pin(&id)?))).collect())
}

/// Which machines have joined, as the first control plane that answers tells it. Gives those of which nothing is known.
async fn phases(
    env: &Env,
    opened: &Opened,
    state: &mut State,
    observed: &Observed,
    keys: Option<&Keys>,
) -> Result<Vec<String>, OperationError> {
    let planes: Vec<String> =
        state.nodes.keys().filter(|slot| role(state, observed, slot).is_some_and(Role::serves_api)).cloned().collect();
    let Some(pki) = keys.map(|keys| keys.pki.clone()).filter(|_| !planes.is_empty()) else { return Ok(vec![]) };
    state.trust = pki.trust();
    let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: false };
    let fleet = Arc::new(fleet_of(state, &inputs, &Addresses::new()));
    let nodes = env.nodes(Arc::clone(&opened.cloud));
    for machine in fleet.machines.values().filter(|machine| fleet.group_of(machine).is_some_and(|group| group.role == Role::Etcd))
    {
        let members =
            nodes.ask(Query::Etcd, &machine.slot, Arc::clone(&fleet)).await.ok().and_then(|said| Etcd::parse(&said).members);
        for member in members.into_iter().flatten().filter(|member| !member.learner) {
            state
                .nodes
                .values_mut()
                .filter(|node| node_name(&node.instance) == member.name)
                .for_each(|node| node.phase = NodePhase::Joined);
        }
    }
    // What Nodes were given, as far as revisions tell: without it no change of it would ever be planned.
    let applied = state.applied_model.as_ref().unwrap_or(&state.model);
    let given = |instance: &Instance| {
        let group = instance.tags.get(tags::GROUP)?;
        Some((instance.id.clone(), applied.group(group).or(state.model.group(group))?.marks()))
    };
    let mut given: BTreeMap<String, Marks> = observed.instances.iter().filter_map(given).collect();
    for plane in &planes {
        let Ok(said) = nodes.ask(Query::Nodes, plane, Arc::clone(&fleet)).await else { continue };
        let Ok(seen) = inspect::nodes(&said) else { continue };
        for node in state.nodes.values_mut() {
            if seen.iter().any(|seen| seen.ready && seen.name == node_name(&node.instance)) {
                node.phase = NodePhase::Joined;
                node.marks = given.remove(&node.instance);
            }
        }
        // No spec tells that a cluster was made with kubelets that sign for themselves.
        if nodes.ask(Query::News, plane, Arc::clone(&fleet)).await.is_ok_and(|said| News::parse(&said).self_signed) {
            state.applied_model.iter_mut().chain([&mut state.model]).for_each(|model| model.components.signed_kubelets = false);
        }
        return Ok(vec![]);
    }
    Ok(state.nodes.keys().cloned().collect())
}

fn role(state: &State, observed: &Observed, slot: &str) -> Option<Role> {
    let id = &state.nodes.get(slot)?.instance;
    let group = observed.instances.iter().find(|instance| instance.id == *id)?.tags.get(tags::GROUP)?;
    Some(state.model.group(group)?.role)
}
