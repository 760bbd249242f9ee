//! What a rolling update knows of its cluster: which machines need an update, and the plan that launches others.

use std::collections::{BTreeMap, BTreeSet};

use super::RollRequest;
use super::refusals::{check, refuse_new_instances};
use crate::cluster::policy::EtcdVersion;
use crate::cluster::{Cluster, KubernetesVersion, Platform, Role, Runtime};
use crate::desired::{ResourceId, Slot};
use crate::observe::updates::outdated;
use crate::observed::Observed;
use crate::operation::update::planning::user_data_of;
use crate::plan::{Action, ActionKind, Input, Options, Plan, Work as Does, found::Found, plan_with, slot_of};
use crate::recipe::runtime::upstream;
use crate::recorded::{Deleting, State};
use crate::run::{Env, OperationError};
use crate::task::NodeTask;

/// A cluster on which a roll works: what does not change while it runs.
#[derive(Clone)]
pub(crate) struct Rollout {
    pub cluster: Cluster,
    pub request: RollRequest,
    /// An upgrade: the version that machines are brought to.
    pub to: Option<KubernetesVersion>,
    /// And the one after that.
    pub then: Option<KubernetesVersion>,
    /// What etcd's members need before it.
    pub etcd: Option<EtcdVersion>,
    /// As [`crate::rolling::View::restarts_once`].
    pub restarts_once: bool,
    /// By instance, why a machine needs an update. A new machine may have the same slot.
    pub behind: BTreeMap<String, Vec<String>>,
    /// Instances that were stopped when this began: somebody may start them meanwhile.
    pub stopped: BTreeSet<String>,
    /// The instances that an unfinished patch or upgrade has cordoned, if this roll leaves them so.
    pub held: BTreeSet<String>,
    /// Bastions that need an update. A rolling update does not replace them.
    pub bastions: Vec<String>,
    /// The end of [`RollRequest::window`].
    pub deadline: Option<crate::rolling::Time>,
    /// The machine of [`RollRequest::instance`].
    pub deleting: Option<Deleting>,
    /// As it was seen last.
    pub observed: Observed,
    pub user_data: BTreeMap<String, String>,
}

impl Rollout {
    /// A rollout in which no machine needs anything yet.
    pub fn idle(cluster: &Cluster, request: RollRequest, observed: Observed) -> Result<Self, OperationError> {
        Ok(Self {
            cluster: cluster.clone(),
            request,
            to: None,
            then: None,
            etcd: None,
            restarts_once: false,
            behind: BTreeMap::new(),
            stopped: BTreeSet::new(),
            held: BTreeSet::new(),
            bastions: vec![],
            deleting: None,
            deadline: None,
            observed,
            user_data: user_data_of(cluster)?,
        })
    }

    pub fn new(cluster: &Cluster, request: &RollRequest, state: &State, observed: Observed) -> Result<Self, OperationError> {
        check(cluster, request)?;
        super::refusals::refuse_lost_control_plane(state, &observed)?;
        let patch = request.patch || (request.abort && state.is_patching());
        let mut rollout = Self::idle(cluster, RollRequest { patch, ..request.clone() }, observed)?;
        let plan = rollout.plan(state, &BTreeSet::new());
        if !plan.errors.is_empty() {
            return Err(OperationError::Refused(plan.errors));
        }
        // New machines would get what the cluster keeps, which is the old until a control plane has proven the new.
        // They would also get the old key pair, and machines that leave the spec are an update's to remove.
        let is_untold = |action: &Action| match action.work {
            _ if super::scaled::is_about_templates(action) => state.applied != state.revision,
            Does::Node { task, .. } => {
                matches!(task, NodeTask::Configure | NodeTask::Reset | NodeTask::Authorize)
                    || (task == NodeTask::Drain && state.applied != state.revision)
            }
            Does::Calls(_) => action.id == ActionKind::Replace.of(&ResourceId::KeyPair) && state.applied != state.revision,
        };
        let gains_zone = state.applied_model.as_ref().is_some_and(|applied| applied.has_zone() != cluster.has_zone());
        if (gains_zone || plan.actions.iter().any(is_untold)) && !request.dead && !request.abort && !state.is_upgrading() {
            return Err(OperationError::NotApplied { cluster: cluster.name.clone(), revision: state.revision });
        }
        let found = Found::new(&rollout.observed, &state.uid, state);
        let id = |slot: &String| found.id(&ResourceId::Instance(slot.clone())).map(str::to_owned);
        let behind = plan.behind.iter().filter(|_| !request.dead);
        // A machine of an Auto Scaling group goes by its id.
        let behind = behind.map(|behind| (id(&behind.slot).unwrap_or_else(|| behind.slot.clone()), behind.reasons.clone()));
        let dead = plan.dead.iter().map(|dead| (dead.instance.clone(), vec![dead.why.clone()]));
        let behind = behind.chain(dead).collect();
        let replaces = !plan.behind.is_empty() || !plan.dead.is_empty() || request.all || request.instance.is_some();
        if replaces && !request.abort && !rollout.refreshes() {
            refuse_new_instances(cluster)?;
        }
        if rollout.refreshes()
            && !rollout.request.patch
            && plan.behind.iter().any(|behind| rollout.changes_runtime(state, &behind.slot))
        {
            super::refusals::refuse_runtime_change(cluster)?;
        }
        let of_bastions = |group: &String| cluster.groups_of(Role::Bastion).any(|bastion| bastion.name == *group);
        let bastions = plan.behind.iter().filter(|behind| of_bastions(&behind.group)).map(|behind| behind.slot.clone()).collect();
        let stopped = rollout.observed.instances.iter().filter(|one| one.is_stopped()).map(|one| one.id.clone()).collect();
        (rollout.behind, rollout.stopped, rollout.bastions) = (behind, stopped, bastions);
        Ok(rollout)
    }

    /// Whether a machine has another runtime than its group, has begun to change it, or is to get its newest release.
    pub fn changes_runtime(&self, state: &State, slot: &str) -> bool {
        let group = Slot::read(slot, self.cluster.region()).and_then(|slot| self.cluster.group(&slot.group));
        let Some(group) = group else { return false };
        let (seen, told) = (self.observed.hosts.get(slot), state.nodes.get(slot).and_then(|node| node.settings.as_ref()));
        seen.and_then(|seen| seen.runtime).is_some_and(|has| has != group.settings.runtime.as_str())
            || told.is_some_and(|told| told.describe_runtime_change(&self.cluster, group).is_some())
            || (self.request.outdated && group.settings.runtime == Runtime::UpstreamContainerd)
    }

    /// Machines stay where they are, and come back.
    pub fn is_in_place(&self) -> bool {
        self.to.is_some() || self.refreshes()
    }

    /// Whether machines that need an update are refreshed in place instead of being replaced.
    pub fn refreshes(&self) -> bool {
        match self.cluster.platform {
            Platform::Ec2(_) => self.request.patch,
            Platform::Hosts => true,
        }
    }

    pub async fn add_outdated(&mut self, env: &Env, state: &State) -> Result<(), OperationError> {
        // Only a pinned containerd makes a host outdated.
        if self.request.outdated && (!self.refreshes() || upstream::is_used(&self.cluster)) {
            for (instance, reasons) in outdated(env, state, &self.observed).await? {
                self.behind.entry(instance).or_default().extend(reasons);
            }
        }
        Ok(())
    }

    /// The plan of a cluster that calls for every machine that there is, and for these as well.
    pub fn plan(&self, state: &State, slots: &BTreeSet<Slot>) -> Plan {
        let found = Found::new(&self.observed, &state.uid, state);
        let there = found.instances.iter().filter_map(|(resource, twins)| slot_of(resource, twins.first()?));
        let mut counts = BTreeMap::<String, u32>::new();
        for slot in there.chain(slots.iter().cloned()).collect::<BTreeSet<_>>() {
            *counts.entry(slot.group).or_default() += 1;
        }
        let mut cluster = self.cluster.clone();
        for group in cluster.groups.iter_mut().filter(|group| group.role != Role::Etcd) {
            group.set_slot_count(group.slot_count().max(counts.get(&group.name).copied().unwrap_or(0)));
        }
        // Machines that are gone are the roll's own business, but for those of etcd.
        let mut recorded = state.clone();
        let live: BTreeSet<&str> =
            self.observed.instances.iter().filter(|one| one.is_live()).map(|one| one.id.as_str()).collect();
        recorded
            .nodes
            .retain(|slot, node| live.contains(node.instance.as_str()) || Slot::role(slot, &cluster) == Some(Role::Etcd));
        let input = Input {
            cluster: &cluster,
            previous: state.applied_model.as_ref(),
            uid: &state.uid,
            revision: state.revision,
            recorded: &recorded,
            observed: &self.observed,
            catalogue: None,
            user_data: &self.user_data,
            // Whoever has made this rollout during an upgrade has checked the control plane.
            options: Options { admits_workers: true, ..Options::default() },
            findings: &Default::default(),
        };
        plan_with(input, slots)
    }
}
