//! Finding a cluster by its tags, and what stops a delete that has no state.

use std::collections::BTreeSet;

use crate::cloud::{Cloud, ErrorClass, Scope};
use crate::cluster::Cluster;
use crate::desired::dns::owner_uid;
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::observe::account::observe;
use crate::observed::{Observed, meant};
use crate::plan::found::objects;
use crate::recorded::State;
use crate::run::outdated::Evidence;
use crate::run::{Env, OperationError};
use crate::store::{ClusterStore, Location, Stamp};
use crate::suggestion::Suggest;

/// Pointers of moved states that are followed.
const MOVES: usize = 8;

/// Opens another state store.
pub trait OpenStore: AsyncFn(&Location) -> Result<Env, OperationError> {}

impl<F: AsyncFn(&Location) -> Result<Env, OperationError>> OpenStore for F {}

/// The one cluster of a name in the account.
pub(in crate::operation) struct TaggedCluster {
    pub uid: String,
    /// The hosted zone that may hold its records.
    pub zone: String,
    pub evidence: Evidence,
    pub has_machines: bool,
}

pub(in crate::operation) async fn by_tags(env: &Env, cloud: &dyn Cloud, name: &str) -> Result<TaggedCluster, OperationError> {
    let observed = observe(cloud, &Scope::Name(name.to_owned()), "", name, None).await?;
    let (zone, marks) = find_records(cloud, name).await?;
    let mut uids = list_uids(&observed);
    uids.extend(marks);
    let mut uids = uids.into_iter();
    match (uids.next(), uids.next()) {
        (Some(uid), None) => Ok(TaggedCluster {
            evidence: Evidence::of_account(&observed, &State::new(Cluster::unknown(name), &uid, "", "")),
            has_machines: observed.instances.iter().any(|instance| instance.is_live()),
            uid,
            zone,
        }),
        (None, _) => Err(env.nowhere(name).await?),
        (Some(one), Some(two)) => Err(OperationError::Failed(format!(
            "the account holds two clusters named {name} (uids {one} and {two}); restore the state of one of them first"
        ))),
    }
}

/// The hosted zone of a name, and the uids in its ownership records.
async fn find_records(cloud: &dyn Cloud, name: &str) -> Result<(String, BTreeSet<String>), OperationError> {
    let (mut zone, mut marks) = (String::new(), BTreeSet::new());
    let labels: Vec<&str> = name.split('.').collect();
    for from in 0..labels.len().saturating_sub(1) {
        let suffix = labels.get(from..).unwrap_or_default().join(".");
        let zones = cloud.hosted_zones(&suffix).await?;
        // Zones of one name each hold their own records.
        for found in &zones {
            let records = match cloud.records(&found.id, name).await {
                // A policy for one zone shows no other one.
                Err(error) if error.class == ErrorClass::Denied && zones.len() > 1 => continue,
                answer => answer?,
            };
            // The mark of the records is the first thing that a create makes, and has no tags.
            let before = marks.len();
            marks.extend(records.iter().flat_map(|record| &record.values).filter_map(|value| owner_uid(name, value)));
            if marks.len() > before {
                zone = if meant(&zones) == Some(found) { suffix.clone() } else { found.id.clone() };
            }
        }
        if !zones.is_empty() {
            if marks.is_empty() {
                zone = suffix;
            }
            break;
        }
    }
    Ok((zone, marks))
}

fn list_uids(observed: &Observed) -> BTreeSet<String> {
    objects(observed)
        .into_iter()
        .filter(|object| object.live())
        .filter_map(|object| object.tags().get(tags::CLUSTER_UID).cloned())
        .collect()
}

/// What has become of the state that a stamp names.
enum StampedState {
    Lost,
    ExistsIn(String),
    /// Why it cannot be checked.
    Unknown(String),
}

impl TaggedCluster {
    /// Whether this store holds only the history of an earlier cluster, whose name this one has taken.
    pub(super) async fn is_successor(&self, env: &Env, store: &ClusterStore) -> Result<bool, OperationError> {
        let is_of_another_store = match &self.evidence.stamp {
            Some(stamp) => stamp.location != env.objects.location(),
            None => self.has_machines,
        };
        Ok(is_of_another_store && !store.revisions().await?.is_empty() && !store.has_lost_state().await?)
    }

    /// `is_lost`: a person says so of a state that cannot be checked.
    pub(super) async fn refuse_guarded(
        &self,
        env: &Env,
        store: &ClusterStore,
        is_lost: bool,
        open_store: &impl OpenStore,
    ) -> Result<(), OperationError> {
        let name = store.cluster();
        let state = match &self.evidence.stamp {
            Some(stamp) => self.find_state(env, store, stamp, open_store).await?,
            None => StampedState::Lost,
        };
        let refusal = match state {
            StampedState::ExistsIn(location) => Diagnostic::new(format!("cluster {name} has its state in {location}"))
                .next(Suggest::DeleteCluster.of(name).option("--state", &location)),
            StampedState::Lost | StampedState::Unknown(_) if self.evidence.is_protected => {
                let next =
                    format!("name its state with --state; if that is lost:  {}", Suggest::Recover.of(name).option("-f", "FILE"));
                Diagnostic::new(format!("cluster {name} is protected: prevent_destroy = true")).next(next)
            }
            StampedState::Unknown(why) if !is_lost => {
                let next = format!(
                    "name it with --state; if it is really lost:  {}",
                    Suggest::DeleteCluster.of(name).flag("--state-lost")
                );
                Diagnostic::new(format!("cluster {name} may still have a state: {why}")).next(next)
            }
            StampedState::Lost | StampedState::Unknown(_) => return Ok(()),
        };
        Err(OperationError::Refused(vec![refusal]))
    }

    async fn find_state(
        &self,
        env: &Env,
        store: &ClusterStore,
        Stamp { by, location, .. }: &Stamp,
        open_store: &impl OpenStore,
    ) -> Result<StampedState, OperationError> {
        // A stamp has only the beginning of a long host name.
        let is_this_host =
            by.rsplit_once('@').is_some_and(|(_, host)| host == env.host || env.by.starts_with(by) && by.len() >= 48);
        let is_visible = |location: &str| is_this_host || !location.starts_with("file://");
        let unknown = |location: &str, why: &str| StampedState::Unknown(format!("{by} has used the state in {location}, {why}"));
        let mut location = location.clone();
        for _ in 0..MOVES {
            let loaded = match location.parse::<Location>() {
                _ if location == env.objects.location() && store.has_lost_state().await? => return Ok(StampedState::Lost),
                _ if location == env.objects.location() => Ok(None),
                Ok(other) => async { Ok(open_store(&other).await?.store(store.cluster())?.load().await?) }.await,
                Err(_) => return Ok(StampedState::Unknown(format!("{by} has used a state whose location is not recorded"))),
            };
            match loaded {
                Ok(Some(held)) if held.state.uid == self.uid => return Ok(StampedState::ExistsIn(location)),
                Ok(_) if is_visible(&location) => return Ok(StampedState::Lost),
                Ok(_) => return Ok(unknown(&location, "on another machine")),
                Err(OperationError::Store(error)) if error.moved_to().is_some() => {
                    location = error.moved_to().unwrap_or_default().to_owned();
                }
                Err(error) => return Ok(unknown(&location, &format!("which cannot be read: {error}"))),
            }
        }
        Ok(unknown(&location, "which has been moved in a circle"))
    }
}
