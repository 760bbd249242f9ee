//! The state of a cluster on EC2, from the tags in its account.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::running::{Running, reach};
use super::{Findings, Opened, keys, missing};
use crate::apply::resume::reconcile;
use crate::cloud::{Cloud, CloudError, Scope};
use crate::cluster::{Cluster, Role};
use crate::desired::machines::node_name;
use crate::desired::scaling::FIRST_SLOT;
use crate::desired::{ResourceId, Slot, tags};
use crate::observe::account::observe;
use crate::observed::{Instance, Observed, meant};
use crate::operation::delete::by_tags;
use crate::plan::aws::images;
use crate::recorded::{NodePhase, PinnedImage, Recorded, State};
use crate::run::outdated::Evidence;
use crate::run::{Env, OperationError};

/// `trusted`: the instances that a person has confirmed.
pub(super) async fn from_tags(
    env: &Env,
    opened: &Opened,
    trusted: &[String],
    state: &mut State,
) -> Result<Findings, OperationError> {
    let (cloud, empty) = (opened.cloud.as_ref(), state.clone());
    let mut observed = settled(env, cloud, &empty.model).await?;
    let uid = by_tags(env, cloud, &empty.cluster).await?.uid;
    let now = env.clock.now().to_string();
    let rebuild = |observed: &Observed| {
        let mut state = State { uid: uid.clone(), ..empty.clone() };
        reconcile(&mut state, observed, &uid, &now);
        state
    };
    *state = rebuild(&without_copies(&observed, trusted));
    missing::refuse_untagged(opened, state, &observed).await?;
    let keys = keys::find(env, opened, state).await?;
    let running = match &keys {
        Some(keys) => Running::ask(&reach(env, Arc::clone(&opened.cloud), state, keys.pki.clone())).await,
        None => Running::default(),
    };
    let mut left_out = BTreeMap::new();
    // A cluster that knows none of its instances cannot vouch for any.
    if observed.instances.iter().any(|instance| running.find_node(&instance.id).is_some()) {
        let is_foreign = |one: &mut Instance| {
            one.is_live() && gets_secrets(one, &empty) && !running.knows(&one.id) && !trusted.contains(&one.id)
        };
        left_out.extend(observed.instances.extract_if(.., is_foreign).filter_map(|one| Some((one.id.clone(), find_slot(&one)?))));
        *state = rebuild(&observed);
    }
    state.stopped = is_stopped(state, &observed).then(|| env.clock.now());
    association(state, &observed, &now);
    state.images = pinned(cloud, &empty.model, &observed.instances).await?;
    // Machines are launched only into a VPC that is complete.
    if let Some(vpc) = state.resources.get_mut(&ResourceId::Vpc) {
        vpc.complete = !state.nodes.is_empty();
    }
    record_phases(state, &running);
    missing::record_lost_etcd(opened, state, keys.is_some()).await?;
    let has_planes = state.nodes.keys().any(|slot| Slot::role(slot, &state.model).is_some_and(Role::serves_api));
    let is_unknown = has_planes && keys.is_some() && running.nodes.is_none();
    if has_planes {
        state.trust = keys.as_ref().and_then(|keys| keys.pki.trust());
    }
    let unknown = state.nodes.iter().filter(|(_, node)| is_unknown && node.phase != NodePhase::Joined);
    let unknown = unknown.map(|(slot, _)| slot.clone()).collect();
    let own_vpc = state.resources.get(&ResourceId::Vpc).filter(|_| state.model.network.existing.is_none());
    let cidr = observed.vpcs.iter().find(|vpc| own_vpc.is_some_and(|own| own.id == vpc.id)).map(|vpc| vpc.cidr);
    Ok(Findings { evidence: Evidence::of_account(&observed, state), keys, running, unknown, left_out, cidr })
}

fn find_slot(instance: &Instance) -> Option<String> {
    match instance.tags.get(tags::RESOURCE)?.parse() {
        Ok(ResourceId::Instance(slot)) => Some(slot),
        _ => None,
    }
}

/// Nothing secret goes to a bastion, or to a worker that has left its Auto Scaling group.
fn gets_secrets(instance: &Instance, state: &State) -> bool {
    let Some(slot) = find_slot(instance).and_then(|slot| Slot::read(&slot, &state.region)) else { return false };
    slot.n < FIRST_SLOT - 1 && state.model.group(&slot.group).is_none_or(|group| group.role != Role::Bastion)
}

/// Of the instances in one slot only one is asked: the one that a person has confirmed, or else the oldest.
fn without_copies(observed: &Observed, trusted: &[String]) -> Observed {
    let mut instances = observed.instances.clone();
    instances.sort_by_key(|one| (!trusted.contains(&one.id), one.launched.clone(), one.id.clone()));
    let mut taken = BTreeSet::new();
    instances.retain(|one| !one.is_live() || find_slot(one).is_none_or(|slot| taken.insert(slot)));
    Observed { instances, ..observed.clone() }
}

fn record_phases(state: &mut State, running: &Running) {
    // What Nodes were given, as far as revisions tell: without it no change of it would ever be planned.
    let applied = state.applied_model.as_ref().unwrap_or(&state.model);
    for (slot, node) in &mut state.nodes {
        if running.members.contains(node_name(&node.instance)) {
            node.phase = NodePhase::Joined;
        }
        if running.find_node(&node.instance).is_some_and(|seen| seen.ready) || running.joined.contains(slot) {
            let group =
                Slot::read(slot, &state.region).and_then(|slot| applied.group(&slot.group).or(state.model.group(&slot.group)));
            (node.phase, node.marks) = (NodePhase::Joined, group.map(|group| group.marks()));
        }
    }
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
        observed
            .scaling_groups
            .iter_mut()
            .chain(&mut observed.runners)
            .for_each(|group| (group.desired, group.members) = Default::default());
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
