//! What the steps of a plan are built with.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::change::{Ref, Tags};
use crate::cluster::{Cluster, InstanceGroup, Platform, Role};
use crate::desired::settings::{Telling, telling};
use crate::desired::{Desired, Machine, ResourceId, Rule, Slot, tags};
use crate::diagnostic::Diagnostic;
use crate::observed::{Catalogue, Observed};
use crate::plan::action::{Action, Call, Plan, Verb, Work};
use crate::plan::drift::Drift;
use crate::plan::found::Found;
use crate::plan::request::{Findings, Options};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::State;
use crate::task::NodeTask;

/// All that a plan is made from.
#[derive(Clone, Copy)]
pub struct Input<'a> {
    pub cluster: &'a Cluster,
    /// The spec revision that was applied before; for reasons, and for changes that are not possible.
    pub previous: Option<&'a Cluster>,
    pub uid: &'a str,
    pub revision: u32,
    pub recorded: &'a State,
    pub observed: &'a Observed,
    /// What the region sells, where [`super::aws::images::needs_catalogue`] asked for it.
    pub catalogue: Option<&'a Catalogue>,
    /// User-data by instance group.
    pub user_data: &'a BTreeMap<String, String>,
    pub options: Options<'a>,
    pub findings: &'a Findings,
}

/// Where machines are, may not be, and are asked for.
#[derive(Clone, Copy, Debug)]
pub struct Slots<'a> {
    /// Those of live instances.
    pub taken: &'a BTreeSet<Slot>,
    /// Those of machines that are about to end.
    pub closed: &'a BTreeSet<Slot>,
    /// Those that machines are asked for beside the spec.
    pub asked: &'a BTreeSet<Slot>,
}

pub struct Builder<'a> {
    pub input: Input<'a>,
    pub desired: &'a Desired,
    /// The groups of the spec, by name.
    groups: BTreeMap<&'a str, &'a InstanceGroup>,
    /// Those that are wanted, by name.
    machines: BTreeMap<&'a str, &'a Machine>,
    /// What is said to components, by group.
    pub told: BTreeMap<&'a str, Telling>,
    /// The tags of each group's instances.
    pub live_tags: BTreeMap<&'a str, Tags>,
    pub slots: Slots<'a>,
    pub found: &'a Found<'a>,
    /// The ids of a VPC and of subnets that are somebody else's.
    pub borrowed: BTreeMap<ResourceId, String>,
    /// Ids of the security groups of others, by instance group.
    pub their_groups: BTreeMap<&'a str, Vec<String>>,
    /// By instance group and zone, the subnets that groups name for themselves.
    pub group_subnets: BTreeMap<(String, String), String>,
    ids: BTreeSet<ActionId>,
    /// Dependencies that were left out, because the plan had no such action. None of them may be added later.
    dropped: RefCell<BTreeSet<ActionId>>,
    /// Access that was given by hand: taken away before anything else is done.
    pub revoked: Vec<Action>,
    /// Changes of etcd's members and of the control planes: settings and joins wait for them.
    pub members: Vec<ActionId>,
    /// Waits for Auto Scaling groups: no worker is drained before them.
    pub capacity: Vec<ActionId>,
    /// What opens the way to the machines: work on them waits for it.
    pub way_in: Vec<ActionId>,
    /// What restores the control plane and the system's objects: all other work on machines waits for it.
    pub restores: Vec<ActionId>,
    /// Groups whose files and scripts the plan already lists for a new machine.
    pub described: BTreeSet<String>,
    pub plan: Plan,
}

impl<'a> Builder<'a> {
    pub fn new(input: Input<'a>, found: &'a Found<'a>, desired: &'a Desired, slots: Slots<'a>) -> Self {
        let Input { cluster, uid, revision, recorded, .. } = input;
        let plan = Plan {
            cluster: cluster.name.clone(),
            uid: uid.to_owned(),
            region: cluster.region().to_owned(),
            on_hosts: match cluster.platform {
                Platform::Ec2(_) => false,
                Platform::Hosts => true,
            },
            kubernetes: cluster.kubernetes.to_string(),
            revision,
            unanswered: u32::try_from(recorded.intents.len()).unwrap_or(u32::MAX),
            ..Plan::default()
        };
        Self {
            groups: cluster.groups.iter().map(|group| (group.name.as_str(), group)).collect(),
            machines: desired.machines.iter().map(|machine| (machine.name.as_str(), machine)).collect(),
            told: telling(cluster, input.previous.unwrap_or(&recorded.model)),
            live_tags: BTreeMap::new(),
            ids: BTreeSet::new(),
            dropped: RefCell::default(),
            revoked: vec![],
            members: vec![],
            way_in: vec![],
            restores: vec![],
            capacity: vec![],
            described: BTreeSet::new(),
            borrowed: BTreeMap::new(),
            their_groups: BTreeMap::new(),
            group_subnets: BTreeMap::new(),
            input,
            desired,
            slots,
            found,
            plan,
        }
    }

    /// The AWS id of a resource: known, or a reference to what an earlier action makes.
    pub fn id_of(&self, resource: &ResourceId) -> Ref {
        let id = self.borrowed.get(resource).map(String::as_str).or_else(|| self.found.id(resource));
        id.map_or_else(|| Ref::Id(resource.clone()), |id| Ref::Known(id.to_owned()))
    }

    /// The existing subnet that a machine belongs in.
    pub fn their_subnet(&self, machine: &crate::desired::Machine) -> Option<&String> {
        self.group_subnets.get(&(machine.group.clone(), machine.slot.zone.clone())).or_else(|| self.borrowed.get(&machine.subnet))
    }

    pub fn exists(&self, resource: &ResourceId) -> bool {
        self.found.id(resource).is_some()
    }

    /// Adds an action; of `after`, what is not in the plan is already so and is left out.
    pub fn add(&mut self, mut action: Action) {
        if action.verb == Verb::Node {
            action.after.extend(self.way_in.iter().chain(&self.restores).cloned());
        }
        // Settings may name a new file, and a long script holds the machine's lock.
        if let Work::Node { slot, .. } = &action.work {
            action.after.extend([NodeTask::Customize, NodeTask::RestoreFiles].map(|task| super::nodes::task_id(task, slot)));
        }
        action.after.retain(|id| *id != action.id);
        action.after = self.planned(action.after);
        self.push(action);
    }

    /// Those that are in the plan, in order.
    pub fn planned(&self, mut ids: Vec<ActionId>) -> Vec<ActionId> {
        self.dropped.borrow_mut().extend(ids.extract_if(.., |id| !self.ids.contains(id)));
        ids.sort();
        ids.dedup();
        ids
    }

    /// Adds an action whose `after` is from [`Self::planned`].
    pub fn push(&mut self, mut action: Action) {
        match self.input.cluster.platform {
            Platform::Ec2(_) if action.verb == Verb::Create => self.deleted_by_hand(&mut action),
            Platform::Ec2(_) | Platform::Hosts => {}
        }
        if self.dropped.borrow().contains(&action.id) {
            self.plan.added_too_late.push(action.id.clone());
        }
        self.ids.insert(action.id.clone());
        self.plan.actions.push(action);
    }

    /// What was revoked stands first, and everything waits for it: who came in by a rule made by hand is to be out before
    /// anything else happens.
    pub fn revoke_first(&mut self) {
        let mut first = std::mem::take(&mut self.revoked);
        let ids: Vec<ActionId> = first.iter().map(|action| action.id.clone()).collect();
        for action in self.plan.actions.iter_mut().filter(|action| action.after.is_empty()) {
            action.after.clone_from(&ids);
        }
        first.append(&mut self.plan.actions);
        self.plan.actions = first;
    }

    /// Objects with the cluster's tags that kubewright did not make.
    pub fn strangers(&mut self) {
        for id in &self.found.strangers {
            self.plan.warnings.push(format!(
                "{id} has tags of this cluster, but kubewright did not create it (tags that were copied?); it is left \
                    alone: remove its tags {}*, or delete it",
                tags::RESERVED_PREFIX
            ));
        }
    }

    pub fn has(&self, id: &ActionId) -> bool {
        self.ids.contains(id)
    }

    pub fn error(&mut self, what: impl Into<String>, next: impl Into<String>) {
        self.plan.errors.push(Diagnostic::new(what).next(next));
    }

    /// An error that lasts only until an unfinished operation ends.
    pub fn block(&mut self, error: Diagnostic) {
        if !self.input.options.is_stage {
            self.plan.errors.push(error.clone());
        }
        self.plan.blocked_by = Some(error);
    }

    /// An error about one key of the spec.
    pub fn error_at(&mut self, key: &str, what: impl Into<String>, next: impl Into<String>) {
        let place = self.input.options.locate_key.and_then(|locate| locate(key));
        self.error(what.into() + &place.map(|place| format!(" ({place})")).unwrap_or_default(), next);
    }

    /// Tags of a resource: the spec's, ours, and those of its kind.
    pub fn tags(&self, resource: &ResourceId, extra: &[(&str, &str)]) -> Tags {
        let mut all = self.shared_tags(extra);
        all.extend(self.own_tags(resource).map(|(key, value)| (key.to_owned(), value)));
        all
    }

    /// Those that other resources of its kind have as well.
    pub fn shared_tags(&self, extra: &[(&str, &str)]) -> Tags {
        let cluster = self.input.cluster;
        let mut all = cluster.tags.clone();
        let ours = [(tags::CLUSTER, cluster.name.as_str()), (tags::CLUSTER_UID, self.input.uid)];
        all.extend(ours.iter().chain(extra).map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        all
    }

    /// Those that no other resource has.
    pub fn own_tags(&self, resource: &ResourceId) -> [(&'static str, String); 2] {
        let name = match resource {
            ResourceId::Instance(slot) => slot.clone(),
            other => format!("{other}.{}", self.input.cluster.name),
        };
        [("Name", name), (tags::RESOURCE, resource.to_string())]
    }

    /// What the live instance of a slot shares with others of its group.
    pub fn live_tags(&self, slot: &str) -> Cow<'_, Tags> {
        let group = self.machines.get(slot).and_then(|machine| self.live_tags.get(machine.group.as_str()));
        group.map_or_else(|| Cow::Owned(self.shared_tags(&[])), Cow::Borrowed)
    }

    pub fn is_wanted(&self, slot: &str) -> bool {
        self.machines.contains_key(slot)
    }

    pub fn group(&self, machine: &Machine) -> Option<&'a InstanceGroup> {
        self.groups.get(machine.group.as_str()).copied()
    }
}

/// `create subnet/us-east-1a`
pub fn create_id(resource: &ResourceId) -> ActionId {
    ActionKind::Create.of(resource)
}

/// `await instance/nodes-us-east-1a-1`: what an earlier run made and did not see ready.
pub fn await_id(resource: &ResourceId) -> ActionId {
    ActionKind::Await.of(resource)
}

/// An action that makes a resource with these calls.
pub fn create(resource: ResourceId, calls: Vec<Call>, after: Vec<ActionId>) -> Action {
    Action {
        id: create_id(&resource),
        verb: Verb::Create,
        resource,
        reasons: vec![],
        details: vec![],
        after,
        disruptive: None,
        work: Work::Calls(calls),
    }
}

/// An action that changes a resource in place; `kind` makes the id unique.
pub fn update(kind: ActionKind, resource: ResourceId, calls: Vec<Call>, reason: String) -> Action {
    Action {
        id: kind.of(&resource),
        verb: Verb::Update,
        resource,
        reasons: vec![reason],
        details: vec![],
        after: vec![],
        disruptive: None,
        work: Work::Calls(calls),
    }
}

/// What was changed by hand.
impl<'a> Builder<'a> {
    /// Specs that may have been applied: the last one that was to its end, and one whose run was interrupted.
    pub fn applied(&self) -> Vec<&Cluster> {
        self.input.previous.into_iter().chain(self.input.previous.map(|_| &self.input.recorded.model)).collect()
    }

    /// The last one that was applied to its end, or one whose first run has begun.
    pub fn applied_or_begun(&self) -> &'a Cluster {
        self.input.previous.unwrap_or(&self.input.recorded.model)
    }

    /// Whether a difference of a resource can be anybody's doing but ours: it was finished once.
    pub fn was_finished(&self, resource: &ResourceId) -> bool {
        let unfinished = self.input.recorded.last_run.as_ref().filter(|run| !run.finished);
        let Some(record) = self.input.recorded.resources.get(resource) else { return false };
        // Both are RFC 3339 in UTC, but their fractions may differ in length.
        let second = |text: &str| text.get(..19).unwrap_or_default().to_owned();
        self.input.previous.is_some() && unfinished.is_none_or(|run| second(&record.created) < second(&run.started))
    }

    /// Notes drift that an action of the plan sets right, and says so in the action.
    pub fn drifted(&mut self, action: &mut Action, drift: Vec<Drift>) {
        for mut drift in drift {
            action.details.push(drift.words());
            drift.action = Some(action.id.to_string());
            self.plan.drift.push(drift);
        }
    }

    /// Notes drift that is left alone, with what a person can do.
    pub fn left_alone(&mut self, mut drift: Drift, next: String) {
        let what = format!("{} ({}): {}", drift.resource, drift.id, drift.words());
        self.plan.warnings.push(format!("{what}; left alone; to revert it: {next}"));
        drift.next = Some(next);
        self.plan.drift.push(drift);
    }

    /// Notes a resource that is recorded and is not there any more, on the action that makes it again.
    pub fn deleted_by_hand(&mut self, action: &mut Action) {
        let Some(record) = self.input.recorded.resources.get(&action.resource) else { return };
        let is_renewed = self.found.launch_templates.contains_key(&action.resource);
        if is_renewed || self.ends(&action.resource, &record.id) {
            return;
        }
        // A copy of the state outlives `delete cluster`, so nobody's hand is blamed for a cluster that is gone whole.
        if self.found.instances.is_empty() && self.input.observed.security_groups.is_empty() {
            return action.reasons.push("gone with the whole cluster".into());
        }
        // The record that marks the others as the cluster's stands for all.
        let of_names = || self.desired.names.owner.clone();
        let was = if action.resource == ResourceId::Records { of_names() } else { record.id.clone() };
        let mut drift = Drift::new(&action.resource, &was, "", "gone", &was);
        drift.action = Some(action.id.to_string());
        // A machine may have ended in many ways.
        if !matches!(action.resource, ResourceId::Instance(_)) {
            action.reasons.push(drift.words());
        }
        self.plan.drift.push(drift);
    }

    /// Whether an applied spec had this rule in the group of a role.
    pub fn had_rule(&self, role: Role, rule: &Rule) -> bool {
        self.applied().into_iter().any(|cluster| {
            let groups = crate::desired::firewall::security_groups(cluster);
            groups.iter().any(|group| group.role == role && group.rules.contains(rule))
        })
    }
}
