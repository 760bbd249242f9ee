//! The plan as a value, and its parts.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::change::{Change, Ref};
use crate::desired::ResourceId;
use crate::diagnostic::Diagnostic;
use crate::plan::{ActionId, ActionKind, Blocker, Drift};
use crate::recorded::PinnedImage;
use crate::task::NodeTask;

/// A complete, inert plan: actions in an order in which each stands behind all that it waits for.
///
/// Invariants, checked by [`Plan::check`]: ids are unique, `after` names earlier actions only, and a reference to a resource
/// that does not exist yet is made by an action that comes before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Plan {
    pub cluster: String,
    pub uid: String,
    pub region: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_hosts: bool,
    pub kubernetes: String,
    /// Revision of the spec that this plan leads to.
    pub revision: u32,
    pub actions: Vec<Action>,
    /// Per instance group, in the order of the spec.
    pub groups: Vec<GroupSummary>,
    /// Live machines that differ from what the spec asks; `update` leaves them alone.
    pub behind: Vec<Behind>,
    /// Control planes that are as good as gone; `update` replaces them once all actions are done, if etcd keeps its quorum.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dead: Vec<Dead>,
    /// What was changed by hand in the account since it was last applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drift: Vec<Drift>,
    /// What others have in the VPC of a cluster that is deleted. The VPC stays until that is gone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blockers: Vec<Blocker>,
    /// What Kubernetes made and a delete leaves, each with what takes it away.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<Blocker>,
    /// Reasons why this plan may not be applied at all.
    pub errors: Vec<Diagnostic>,
    pub warnings: Vec<String>,
    /// What was asked beforehand, for a plan that adds something. A failed check is also among the warnings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<super::checks::Check>,
    /// Images to be pinned when the plan is applied, as in [`crate::recorded::State::images`].
    pub images: BTreeMap<String, PinnedImage>,
    /// To be recorded when the plan is applied, as in [`crate::recorded::State::federation`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub federation: Option<crate::cluster::Federation>,
    /// All members of etcd are lost, and the new ones start from this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_source: Option<crate::recorded::EtcdSource>,
    /// By instance group, what an Auto Scaling group launches and into which subnets.
    #[serde(skip)]
    pub launches: BTreeMap<String, (crate::change::TemplateRequest, Vec<Ref>)>,
    /// What refuses it until an unfinished operation ends. It is among `errors`, unless the plan is a stage of `reconcile`.
    #[serde(skip)]
    pub blocked_by: Option<Diagnostic>,
    /// Subnets of others that give an IPv6 address only to an instance that asks for one.
    #[serde(skip)]
    pub ipv6_on_request: Vec<Ref>,
    /// Actions that were added after a dependency on them had been dropped.
    #[serde(skip)]
    pub added_too_late: Vec<ActionId>,
    /// Calls of an earlier run that had no answer.
    pub unanswered: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GroupSummary {
    pub name: String,
    pub role: String,
    pub machine_type: String,
    pub have: u32,
    pub want: u32,
    pub behind: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Behind {
    pub group: String,
    pub slot: String,
    /// `image ami-0a -> ami-0b`
    pub reasons: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Dead {
    pub group: String,
    pub slot: String,
    /// AWS id.
    pub instance: String,
    /// `is gone`, `is stopped`, `has answered nothing since 2026-01-01T00:00:00Z`
    pub why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    Create,
    Update,
    Delete,
    /// Work on a node over SSH.
    Node,
}

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Action {
    /// Unique in the plan and readable: `create subnet/us-east-1a`.
    pub id: ActionId,
    pub verb: Verb,
    pub resource: ResourceId,
    /// Field-level reasons, shown beside the action; they never steer apply.
    pub reasons: Vec<String>,
    /// Lines that show what changes inside, each with its sign: `+ tcp 6443 from 198.51.100.0/24`.
    pub details: Vec<String>,
    /// Ids of actions that must have succeeded before.
    pub after: Vec<ActionId>,
    /// What a user of the cluster may notice; `None`: nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disruptive: Option<String>,
    pub work: Work,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Work {
    /// One after the other.
    Calls(Vec<Call>),
    Node {
        task: NodeTask,
        slot: String,
        /// Instance of a [`NodeTask::Forget`]: the machine is gone, only its Node object is left.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        instance: Option<String>,
        /// The files or objects that it restores.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        parts: Vec<crate::task::OwnedPart>,
    },
}

/// Part of an action's work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Call {
    Change(Change),
    /// Poll until the object is so.
    Wait(Until, Ref),
    /// Revoke every rule of the VPC's default group; AWS makes that group with the VPC, so its id is not known before.
    EmptyDefaultGroup(Ref),
    /// Poll until the VPC has no network interface of this description: those of a load balancer outlive it.
    AwaitInterfaces {
        vpc: String,
        description: String,
    },
    /// Poll until the target group says of one of these instances that it is healthy.
    AwaitTarget {
        group: Ref,
        instances: Vec<Ref>,
    },
    /// Poll until the new load balancer of the API is listed, and note its names for the alias.
    AwaitBalancer,
    /// Waits until this VPC has its IPv6 range.
    AwaitIpv6Range(Ref),
    /// Poll until the Auto Scaling group of this name is so.
    AwaitGroup {
        name: String,
        until: Capacity,
    },
    /// Record a machine of an Auto Scaling group in the action's slot. From then on it is surplus: whatever runs next drains and terminates it.
    Adopt(String),
    /// Wait so many seconds.
    Pause(u32),
    /// Note that a resource without an AWS object of its own is there: the records of the cluster, by their hosted zone.
    Record(String),
    /// Note that all calls of the resource's creation are done.
    Complete,
    /// Note that a machine leaves, whatever the spec says from now on: nobody is pointed at it any more.
    Retire,
    /// Forget a host, or a machine of etcd that has ended.
    Release,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Until {
    InstanceRunning,
    InstanceTerminated,
    /// The same of a machine whose Node is deleted afterwards: until then it stays recorded.
    InstanceTerminatedFirst,
    NatAvailable,
    NatDeleted,
    InstanceStopped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Capacity {
    /// Its desired capacity is in service, but for so many machines.
    Serving {
        missing: u32,
    },
    Empty,
    Gone,
}

/// How many resources a plan touches, each counted once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Totals {
    pub create: usize,
    pub change: usize,
    pub replace: usize,
    pub delete: usize,
    /// Machines with node work only.
    pub nodes: usize,
}

impl Plan {
    /// The actions of one step of a roll, with the dependencies among them. The roll orders its steps itself.
    pub fn select_actions(&self, is_wanted: impl Fn(&Action) -> bool) -> Vec<Action> {
        let mut actions: Vec<Action> = self.actions.iter().filter(|action| is_wanted(action)).cloned().collect();
        // One call publishes the API and the bastions, and an instance that is not launched now has no address.
        let unlaunched = self.actions.iter().filter(|action| action.verb == Verb::Create && !is_wanted(action));
        let unlaunched = BTreeSet::from_iter(unlaunched.map(|action| &action.resource));
        actions.iter_mut().for_each(|action| action.drop_addresses(&unlaunched));
        let ids: BTreeSet<ActionId> = actions.iter().map(|action| action.id.clone()).collect();
        for action in &mut actions {
            action.after.retain(|id| ids.contains(id));
        }
        actions
    }

    pub fn totals(&self) -> Totals {
        let of = |verb: Verb| -> BTreeSet<String> {
            self.actions.iter().filter(|action| action.verb == verb).map(Action::subject).collect()
        };
        let (create, delete) = (of(Verb::Create), of(Verb::Delete));
        let change = of(Verb::Update).difference(&create).count();
        let nodes = of(Verb::Node).iter().filter(|subject| !create.contains(*subject) && !delete.contains(*subject)).count();
        Totals { create: create.len(), change, replace: self.dead.len(), delete: delete.len(), nodes }
    }

    /// The drains of the machines that it removes, each with its slot.
    pub fn list_drains(&self) -> impl Iterator<Item = (&str, &Action)> {
        self.actions.iter().filter_map(|action| match &action.work {
            Work::Node { task: NodeTask::Drain, slot, .. } => Some((slot.as_str(), action)),
            _ => None,
        })
    }

    /// Whether a rolling update has machines to replace. It replaces no bastion.
    pub fn needs_roll(&self) -> bool {
        let is_bastion = |name: &String| self.groups.iter().any(|group| group.name == *name && group.role == "bastion");
        self.behind.iter().any(|machine| !is_bastion(&machine.group))
    }

    /// Nothing to do and nothing wrong.
    pub fn is_empty(&self) -> bool {
        self.actions.is_empty() && self.dead.is_empty()
    }

    /// The lint of a finished plan; what it returns are defects of the planner, not of the user.
    pub fn check(&self) -> Vec<String> {
        let mut defects = vec![];
        let mut done: BTreeSet<&str> = BTreeSet::new();
        let mut made: BTreeSet<ResourceId> = BTreeSet::new();
        for action in &self.actions {
            if done.contains(action.id.as_str()) {
                defects.push(format!("`{}` stands twice", action.id));
            }
            for before in &action.after {
                if !done.contains(before.as_str()) {
                    defects.push(format!("`{}` waits for `{before}`, which does not come before", action.id));
                }
            }
            for mut change in action.changes().cloned() {
                for reference in change.refs_mut() {
                    let (Ref::Id(resource) | Ref::PrivateAddress(resource) | Ref::PublicAddress(resource)) = reference else {
                        continue;
                    };
                    if !made.contains(resource) && *resource != action.resource {
                        defects.push(format!("`{}` refers to {resource}, which nothing before it creates", action.id));
                    }
                }
            }
            let waits = matches!(&action.work, Work::Calls(calls) if calls.iter().any(|call| matches!(call, Call::Wait(Until::InstanceRunning, _))));
            if action.verb == Verb::Create || waits {
                made.insert(action.resource.clone());
            }
            done.insert(&action.id);
        }
        defects
    }
}

/// Parts of a run, in the order in which people read them.
pub const PHASES: [&str; 9] = [
    "network and firewall",
    "instances",
    "prepare machines",
    "settings",
    "control-plane node",
    "join nodes",
    "labels",
    "add-ons",
    "drain nodes",
];

impl Action {
    /// The one of [`PHASES`] that this belongs to.
    pub fn phase(&self) -> &'static str {
        match (&self.work, &self.resource) {
            (Work::Node { task, .. }, _) => task.describe().timeline.as_str(),
            (Work::Calls(_), ResourceId::Instance(_) | ResourceId::Runner | ResourceId::RunnerTemplate(_)) => "instances",
            (Work::Calls(_), ResourceId::ScalingGroup(_) | ResourceId::LaunchTemplate(_)) => "join nodes",
            (Work::Calls(_), ResourceId::Records | ResourceId::TargetGroup) if self.verb == Verb::Update => "control-plane node",
            (Work::Calls(_), _) => "network and firewall",
        }
    }

    pub fn changes(&self) -> impl Iterator<Item = &Change> {
        let calls = match &self.work {
            Work::Calls(calls) => calls.as_slice(),
            Work::Node { .. } => &[],
        };
        calls.iter().filter_map(|call| match call {
            Call::Change(change) => Some(change),
            Call::Pause(_) | Call::AwaitInterfaces { .. } | Call::Wait(..) | Call::EmptyDefaultGroup(_) | Call::Record(_) => None,
            Call::AwaitGroup { .. } | Call::Adopt(_) => None,
            Call::AwaitTarget { .. }
            | Call::AwaitBalancer
            | Call::AwaitIpv6Range(_)
            | Call::Complete
            | Call::Retire
            | Call::Release => None,
        })
    }

    fn drop_addresses(&mut self, instances: &BTreeSet<&ResourceId>) {
        let Work::Calls(calls) = &mut self.work else { return };
        let is_dropped =
            |value: &Ref| matches!(value, Ref::PrivateAddress(of) | Ref::PublicAddress(of) if instances.contains(of));
        calls.retain_mut(|call| {
            let Call::Change(Change::ChangeRecords { changes, .. }) = call else { return true };
            changes.retain(|record| record.values.is_empty() || !record.values.iter().all(is_dropped));
            changes.iter_mut().for_each(|record| record.values.retain(|value| !is_dropped(value)));
            !changes.is_empty()
        });
    }

    /// AWS id of the duplicate that it takes away, which an interrupted run left.
    pub fn twin(&self) -> Option<&str> {
        self.id.twin()
    }

    /// Whether it only takes the rules out of a security group, so that groups that refer to each other can be deleted.
    pub fn empties_group(&self) -> bool {
        let mut changes = self.changes().map(|change| matches!(change, Change::RevokeRules { .. })).peekable();
        self.verb == Verb::Delete && changes.peek().is_some() && changes.all(|revokes| revokes)
    }

    /// What is counted: a resource, but duplicates that are cleared away count each.
    pub fn subject(&self) -> String {
        self.twin().map_or_else(|| self.resource.to_string(), str::to_owned)
    }
}

/// `delete instance/nodes-us-east-1a-1`, and of a duplicate its own id as well.
pub fn delete_id(resource: &ResourceId, twin: Option<&str>) -> ActionId {
    let id = ActionKind::Delete.of(resource);
    match twin {
        Some(twin) => id.for_twin(twin),
        None => id,
    }
}
