//! Instances that the spec no longer calls for, in an order that keeps the cluster working.
//!
//! A worker is drained once the worker that replaces it has joined. Control-plane nodes leave after all other work, one at a time and by
//! the steps of a rolling update.

use std::collections::{BTreeMap, BTreeSet};

use crate::change::{Change, Ref};
use crate::cluster::rolling::resolve;
use crate::cluster::{Amount, InstanceGroup, Role};
use crate::desired::dns::{DEREGISTERING, TTL};
use crate::desired::{ResourceId, Slot, tags};
use crate::diagnostic::Diagnostic;
use crate::observed::Instance;
use crate::plan::builder::{Builder, update};
use crate::plan::nodes::dead;
use crate::plan::nodes::{describe_drain, task};
use crate::plan::{Action, ActionId, ActionKind, Behind, Call, Dead, Work};
use crate::recorded::NodePhase;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// A machine that is in the cluster and has to leave it.
pub(crate) struct Departure {
    pub name: String,
    pub slot: Slot,
    pub phase: NodePhase,
    pub reason: String,
}

/// By instance, the action after which it may be terminated, and why it is.
pub(crate) type Departed = BTreeMap<ResourceId, (ActionId, String)>;

impl Departure {
    fn drain(&self, builder: &Builder<'_>, after: Vec<ActionId>) -> Action {
        Action {
            reasons: vec![self.reason.clone()],
            details: describe_drain(builder, &self.name),
            disruptive: Some("its pods move to other nodes".into()),
            ..task(NodeTask::Drain, &self.name, after)
        }
    }

    fn done(&self, last: ActionId) -> (ResourceId, (ActionId, String)) {
        (ResourceId::Instance(self.name.clone()), (last, self.reason.clone()))
    }
}

/// Workers whose replacements an interrupted roll has launched. They are the ones beyond the count, and the new ones stay.
pub(crate) fn find_superseded(input: &crate::plan::Input<'_>, taken: &BTreeSet<Slot>, closed: &BTreeSet<Slot>) -> Vec<Slot> {
    let state = input.recorded;
    let mut replaced: Vec<_> = state.nodes.iter().filter(|(_, node)| state.is_being_replaced(node)).collect();
    replaced.sort_by_key(|(_, node)| !node.cordoned);
    let replaced: Vec<Slot> = replaced.into_iter().filter_map(|(slot, _)| Slot::read(slot, &state.region)).collect();
    let mut superseded = vec![];
    for group in input.cluster.groups_of(Role::Node).filter(|_| !replaced.is_empty()) {
        let is_open = |slot: &&Slot| slot.group == group.name && group.zones().contains(&slot.zone) && !closed.contains(slot);
        let surplus = taken.iter().filter(is_open).count().saturating_sub(group.slot_count() as usize);
        superseded.extend(replaced.iter().filter(is_open).filter(|slot| taken.contains(slot)).take(surplus).cloned());
    }
    superseded
}

/// Whether a group of workers has more machines of another type than its count, and may launch new ones beside them.
pub fn shrinks_to_other_type(group: &InstanceGroup, instances: &[Instance]) -> bool {
    let Some(launch) = group.launch().filter(|_| group.role == Role::Node && group.scaling().is_none()) else { return false };
    let is_old = |one: &&Instance| {
        one.is_live() && one.tags.get(tags::GROUP) == Some(&group.name) && one.machine_type != launch.machine_type
    };
    let surges = !matches!(group.rolling_update.max_surge, Amount::Count(0) | Amount::Percent(0));
    surges && group.slot_count() > 0 && instances.iter().filter(is_old).count() > group.slot_count() as usize
}

/// Removing such a worker now would leave its group with fewer machines of the old type. Returns whether the roll removes it instead.
pub(crate) fn leave_to_roll(builder: &mut Builder<'_>, worker: &Departure) -> bool {
    let (input, name) = (builder.input, &worker.slot.group);
    let Some(group) = input.cluster.group(name).filter(|group| shrinks_to_other_type(group, &input.observed.instances)) else {
        return false;
    };
    if worker.phase != NodePhase::Joined || has_left(builder, &worker.slot) {
        return false;
    }
    if !input.options.is_stage {
        let warning = format!("{name} shrinks before it has machines of its new type; `reconcile` would launch those first");
        if !builder.plan.warnings.contains(&warning) {
            builder.plan.warnings.push(warning);
        }
        return false;
    }
    let instance = dead::first(builder.found, &ResourceId::Instance(worker.name.clone()));
    if instance.zip(group.launch()).is_some_and(|(instance, launch)| instance.machine_type != launch.machine_type) {
        builder.plan.behind.push(Behind { group: name.clone(), slot: worker.name.clone(), reasons: vec![worker.reason.clone()] });
        builder.plan.groups.iter_mut().filter(|size| size.name == *name).for_each(|size| size.behind += 1);
    }
    true
}

/// Each worker that joins stands for one that leaves, first within a group. So a launch or a join that fails costs no capacity.
pub(crate) fn workers(builder: &mut Builder<'_>, leaving: &[Departure]) -> Departed {
    let region = builder.input.cluster.region();
    let mut joins = BTreeMap::<String, Vec<ActionId>>::new();
    for action in builder.plan.actions.iter().rev() {
        if let Work::Node { task: NodeTask::JoinWorker, slot, .. } = &action.work {
            joins.entry(Slot::read(slot, region).map(|slot| slot.group).unwrap_or_default()).or_default().push(action.id.clone());
        }
    }
    // A drain that has begun is finished at once.
    let waits = |worker: &Departure| worker.phase != NodePhase::Leaving;
    let within: Vec<Option<ActionId>> =
        leaving.iter().map(|worker| joins.get_mut(&worker.slot.group).filter(|_| waits(worker))?.pop()).collect();
    let mut others = joins.into_values().flat_map(|ids| ids.into_iter().rev());
    let whole = builder.input.recorded.with_leaving(builder.input.cluster);
    let mut drains = BTreeMap::<&str, Vec<ActionId>>::new();
    // After the loss of the control plane, only the new one can drain.
    let init = builder.plan.actions.iter().filter(|action| matches!(action.work, Work::Node { task: NodeTask::Init, .. }));
    let init: Vec<_> = init.map(|action| action.id.clone()).collect();
    let mut departed = Departed::new();
    for (worker, join) in leaving.iter().zip(within) {
        let mut drain = worker.drain(builder, [builder.members.as_slice(), &builder.capacity, &init].concat());
        if worker.phase < NodePhase::Joined {
            // After a recovery, no API server may be known yet.
            let inits =
                builder.plan.actions.iter().filter(|action| matches!(action.work, Work::Node { task: NodeTask::Init, .. }));
            drain.after.extend(inits.map(|action| action.id.clone()));
        }
        if let Some(join) = join.or_else(|| waits(worker).then(|| others.next()).flatten()) {
            // As many at once as a rolling update of the group would drain.
            let earlier = drains.entry(&worker.slot.group).or_default();
            let group = builder.applied_or_begun().group(&worker.slot.group).or(whole.group(&worker.slot.group));
            let amounts = group
                .map(|group| resolve(group.slot_count(), group.rolling_update.max_surge, group.rolling_update.max_unavailable));
            let at_once = amounts.map_or(1, |(surge, unavailable)| surge.saturating_add(unavailable) as usize);
            drain.after.extend(earlier.len().checked_sub(at_once).and_then(|place| earlier.get(place)).cloned());
            drain.after.push(join);
            drain.details.push("each after the node that replaces it has joined".into());
            earlier.push(drain.id.clone());
        }
        departed.extend([worker.done(drain.id.clone())]);
        builder.add(drain);
    }
    departed
}

pub(crate) fn control_planes(builder: &mut Builder<'_>, leaving: &[Departure]) -> Departed {
    if leaving.is_empty() || refuse(builder, leaving) {
        return Departed::new();
    }
    let cluster = builder.input.cluster;
    let mut last: Vec<ActionId> = builder.plan.actions.iter().map(|action| action.id.clone()).collect();
    let mut serving = leaving.iter().filter(|plane| (NodePhase::Serving..NodePhase::Leaving).contains(&plane.phase));
    if !cluster.has_zone() {
        for plane in serving.clone() {
            builder.then(&mut last, super::leaving::retire(&plane.name, &plane.reason));
        }
        super::peers::point(builder, &mut last, Role::Node, true);
    }
    if serving.next().is_some() {
        let seconds = if builder.input.observed.behind_balancer().is_some() { DEREGISTERING } else { TTL };
        let why = format!("clients get {seconds} s to stop using the control-plane nodes that leave");
        builder.then(&mut last, update(ActionKind::Await, ResourceId::Records, vec![Call::Pause(seconds)], why));
    }
    let mut departed = Departed::new();
    for plane in leaving {
        let mut drain = plane.drain(builder, vec![]);
        drain.details.push("control-plane nodes leave last, one at a time".into());
        builder.then(&mut last, drain);
        if !cluster.has_etcd_apart() {
            // One that was only prepared may be in the middle of its join: it may have a member, and it leads nobody.
            let leads = plane.phase.serves().then_some(NodeTask::MoveLeader);
            for kind in [NodeTask::Snapshot].into_iter().chain(leads).chain([NodeTask::RemoveMember]) {
                builder.then(&mut last, task(kind, &plane.name, vec![]));
            }
        }
        departed.extend(last.first().cloned().map(|id| plane.done(id)));
    }
    departed
}

/// Whether no control-plane node may leave now. The plan says why.
fn refuse(builder: &mut Builder<'_>, leaving: &[Departure]) -> bool {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let is_explained = |plane: &Departure| {
        let counts = |spec: &&crate::cluster::Cluster| spec.group(&plane.slot.group).map(|group| group.slot_count());
        let has_shrunk = [builder.applied_or_begun(), &state.model].iter().map(counts).any(|count| count != counts(&cluster));
        has_left(builder, &plane.slot) || has_shrunk || plane.phase == NodePhase::Leaving
    };
    // A roll may have removed the member of another node than the one that the count leaves over.
    let is_rolling = state
        .nodes
        .iter()
        .any(|(slot, node)| Slot::role(slot, cluster) == Some(Role::ControlPlane) && (node.cordoned || node.withdrawn.is_some()));
    let surplus = leaving.iter().find(|plane| is_rolling || !is_explained(plane)).filter(|_| !cluster.has_etcd_apart());
    let name = &cluster.name;
    if let Some(plane) = surplus {
        let what = format!("a rolling update was interrupted, and has left the extra control-plane node {}", plane.name);
        let next = format!(
            "finish it:  {}; or:  {}",
            Suggest::RollingUpdate.of(name).yes(),
            Suggest::RollingUpdate.of(name).flag("--abort").yes()
        );
        builder.block(Diagnostic::new(what).next(next));
    } else if let Some(dead) = builder.plan.dead.first() {
        let what = format!("no control-plane node can leave while {} {}", dead.slot, dead.why);
        builder.error(what, format!("replace it with the stored spec first:  {}", Suggest::Update.of(name).yes()));
    } else {
        return false;
    }
    true
}

/// Whether the spec no longer has the group or the zone of a slot.
pub(crate) fn has_left(builder: &Builder<'_>, slot: &Slot) -> bool {
    builder.input.cluster.group(&slot.group).is_none_or(|group| !group.zones().contains(&slot.zone))
}

/// Dead control-plane nodes whose group or zone has left the spec, as after the loss of a zone. They go before others join: etcd takes
/// no member while one is missing.
pub(crate) fn dead_control_planes(builder: &mut Builder<'_>) {
    let region = builder.input.cluster.region();
    let is_unwanted = |dead: &Dead| Slot::read(&dead.slot, region).is_some_and(|slot| has_left(builder, &slot));
    let (unwanted, replaced): (Vec<Dead>, Vec<Dead>) = builder.plan.dead.iter().cloned().partition(is_unwanted);
    builder.plan.dead = replaced;
    let mut last = vec![];
    for Dead { slot, instance, why, .. } in unwanted {
        if !builder.input.cluster.has_etcd_apart() {
            builder.remove_member(&mut last, &slot);
        }
        // EC2 may be unable to terminate anything in a lost zone. New members wait only for the removal from etcd.
        let mut last = last.clone();
        let resource = ResourceId::Instance(slot.clone());
        if builder.exists(&resource) {
            let terminate = Call::Change(Change::TerminateInstance { instance: Ref::Known(instance.clone()) });
            builder.then(&mut last, Action { reasons: vec![why], ..dead::end(&resource, &instance, vec![terminate]) });
        }
        let work = Work::Node { task: NodeTask::Forget, slot: slot.clone(), instance: Some(instance), parts: vec![] };
        builder.then(&mut last, Action { work, ..task(NodeTask::Forget, &slot, vec![]) });
    }
    builder.members = last;
}
