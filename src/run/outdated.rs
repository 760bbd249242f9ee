//! Refusing a state that is older than its cluster: a copy, a backup, or an earlier version in the bucket.
//!
//! The cluster carries a [`Stamp`]: on EC2 as a tag of the control plane's security group, on hosts in a file. [`super::stamp`] writes it.

use std::collections::BTreeSet;

use crate::apply::NodeInputs;
use crate::bootstrap::NodeError;
use crate::cloud::Scope;
use crate::cluster::Platform;
use crate::desired::{Slot, tags};
use crate::inspect::{Query, Write};
use crate::observed::{Observed, SecurityGroup};
use crate::plan::found::Found;
use crate::recorded::State;
use crate::run::keys::read_intact_pki;
use crate::run::{Env, OperationError};
use crate::store::{Held, Stamp};

/// Hosts that carry the stamp, control-plane nodes first. A bastion takes so many logins at once.
const STAMPED_HOSTS: usize = 8;

/// What a cluster says about the state that changed it last.
#[derive(Default)]
pub(crate) struct Evidence {
    pub stamp: Option<Stamp>,
    /// The account records `prevent_destroy = true`.
    pub is_protected: bool,
    /// The stamp is that of another cluster, which has the name now.
    is_of_successor: bool,
    /// Of a cluster that only released versions have changed, the machines have to tell.
    unstamped: Observed,
    /// Hosts that did not answer.
    pub silent: BTreeSet<String>,
}

pub(crate) fn read_tag(group: &SecurityGroup) -> Option<Stamp> {
    Stamp::parse(group.tags.get(tags::STATE)?)
}

impl Evidence {
    pub fn of_account(observed: &Observed, state: &State) -> Self {
        let named = observed.security_groups.iter().filter(|group| group.tags.get(tags::CLUSTER) == Some(&state.cluster));
        let is_recorded = |group: &SecurityGroup| state.resources.values().any(|record| record.id == group.id);
        let (own, others): (Vec<_>, Vec<_>) =
            named.partition(|group| group.tags.get(tags::CLUSTER_UID) == Some(&state.uid) || is_recorded(group));
        let is_of_successor = own.is_empty();
        let groups = if is_of_successor { others } else { own };
        let is_protected = groups.iter().any(|group| group.tags.get(tags::PREVENT_DESTROY).is_some_and(|value| value == "true"));
        let stamp = groups.into_iter().filter_map(read_tag).max_by_key(|stamp| stamp.serial);
        let instances = if stamp.is_none() { observed.instances.clone() } else { vec![] };
        Self { stamp, is_protected, is_of_successor, unstamped: Observed { instances, ..Observed::default() }, ..Self::default() }
    }

    pub fn of_hosts<'a>(stamps: impl Iterator<Item = &'a str>) -> Self {
        Self { stamp: stamps.filter_map(Stamp::parse).max_by_key(|stamp| stamp.serial), ..Self::default() }
    }

    /// Why this state is not the current one.
    pub fn contradict(&self, held: &Held) -> Option<String> {
        let Some(stamp) = &self.stamp else { return self.find_unknown_machine(&held.state) };
        let Stamp { by, serial, .. } = stamp;
        if self.is_of_successor {
            return Some(format!("its cluster was deleted, and {by} has created another one of that name"));
        }
        let why = || {
            format!(
                "{by} has changed the cluster with a state of serial {serial}, which this one (serial {}) does not include",
                held.serial()
            )
        };
        (!held.descends_from(stamp)).then(why)
    }

    fn find_unknown_machine(&self, state: &State) -> Option<String> {
        // A recovery leaves out the instances that nobody has confirmed.
        state.applied_revision()?;
        let found = Found::by_tags(&self.unstamped, &state.uid, state);
        let (resource, id, ..) = found.all().into_iter().find(|(resource, id, _, is_twin)| {
            let is_recorded = state.resources.get(*resource).is_some_and(|record| record.id == *id);
            let is_intended = state.intents.values().any(|intent| intent.resource == **resource);
            !is_recorded && !is_intended && !is_twin
        })?;
        Some(format!("the cluster has {resource} ({id}), which this state did not launch"))
    }
}

impl Env {
    /// For dry runs. A run that takes the lock is checked there.
    pub(crate) async fn refuse_outdated(&self, name: &str) -> Result<(), OperationError> {
        let Some(held) = self.store(name)?.load().await? else { return Ok(()) };
        let evidence = self.read_evidence(&held.state).await?;
        self.refuse_contradicted(&held, &evidence).await
    }

    pub(crate) async fn refuse_contradicted(&self, held: &Held, evidence: &Evidence) -> Result<(), OperationError> {
        if evidence.contradict(held).is_none() {
            return Ok(());
        }
        // A run may have written both state and stamp since `held` was read.
        let (store, held) = self.held(&held.state.cluster).await?;
        let Some(why) = evidence.contradict(&held) else { return Ok(()) };
        let current = evidence.stamp.as_ref().map(|stamp| stamp.location.clone());
        let current = current.filter(|location| !location.is_empty() && *location != self.objects.location());
        Err(OperationError::Outdated { cluster: held.state.cluster, location: store.location(), why, current })
    }

    pub(crate) async fn read_evidence(&self, state: &State) -> Result<Evidence, OperationError> {
        match state.model.platform {
            Platform::Ec2(_) => {
                let cloud = self.cloud_of(state).await?;
                let security_groups = cloud.security_groups(&Scope::Name(state.cluster.clone())).await?;
                let mut evidence = Evidence::of_account(&Observed { security_groups, ..Observed::default() }, state);
                if evidence.stamp.is_none() && state.applied_revision().is_some() {
                    evidence.unstamped.instances = cloud.instances(&Scope::Uid(state.uid.clone())).await?;
                }
                Ok(evidence)
            }
            Platform::Hosts => {
                let answers = Box::pin(self.exchange_stamps(state, None, &BTreeSet::new())).await?;
                let stamps = answers.iter().filter_map(|(_, answer)| answer.as_deref().ok());
                let silent = answers.iter().filter(|(_, answer)| answer.as_ref().is_err_and(|error| error.retryable));
                Ok(Evidence { silent: silent.map(|(slot, _)| slot.clone()).collect(), ..Evidence::of_hosts(stamps) })
            }
        }
    }

    /// Gives hosts a new stamp, if there is one, and returns by slot what they have then.
    pub(crate) async fn exchange_stamps(
        &self,
        state: &State,
        new: Option<&Stamp>,
        skipped: &BTreeSet<String>,
    ) -> Result<Vec<(String, Result<String, NodeError>)>, OperationError> {
        let mut hosts: Vec<_> =
            state.hosts.iter().filter(|(slot, _)| !Slot::is_former(slot) && !skipped.contains(*slot)).collect();
        hosts.sort_by_key(|(_, known)| !known.role.serves_api());
        let slots: Vec<String> = hosts.into_iter().take(STAMPED_HOSTS).map(|(slot, _)| slot.clone()).collect();
        if slots.is_empty() {
            return Ok(vec![]);
        }
        let store = self.store(&state.cluster)?;
        let Some(pki) = read_intact_pki(&store).await? else { return Ok(vec![]) };
        // Only the SSH key is needed: `--bundle` may name that of another version.
        let (mut env, mut state) = (self.clone(), state.clone());
        (env.here.bundle, env.here.insists) = (None, false);
        env.locate(&store, Some(&mut state), None).await?;
        let inputs = NodeInputs { cluster: state.with_leaving(&state.model), pki, in_place: true };
        let live = self.reach_hosts(&state, &inputs);
        let Some(new) = new else { return Ok(live.ask_many(Query::Stamp, slots, STAMPED_HOSTS).await) };
        let writes: Vec<_> = slots.iter().map(|slot| live.write(Write::Stamp(new.to_string()), slot)).collect();
        let answers = futures::future::join_all(writes).await;
        Ok(slots.into_iter().zip(answers).collect())
    }
}
