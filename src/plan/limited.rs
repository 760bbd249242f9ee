//! An update while the cluster is stopped, restored or upgraded. It changes who has access and machine types, since either can keep that
//! operation from finishing. It drains no machine. An upgrade may pause for days, so there it also brings [`super::limited_workers`].

use jiff::Timestamp;

use crate::change::{Change, Ref};
use crate::cluster::{Cluster, Machines, Platform, Role};
use crate::desired::{Machine, ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::observed::{InstanceState, Observed};
use crate::plan::action::{Action, Call, Plan, Until};
use crate::plan::aws::{firewall, images, machines};
use crate::plan::builder::{Builder, update};
use crate::plan::nodes::dead;
use crate::plan::{ActionKind, limited_workers};
use crate::recorded::{Node, NodePhase, State};

/// An unfinished operation that limits an update.
#[derive(Clone, Debug)]
pub struct Limit {
    /// The answer to any other change.
    pub refusal: Diagnostic,
    pub is_of_upgrade: bool,
    /// Of a restore: the instances of etcd's members.
    pub restored_members: Option<Vec<String>>,
}

impl Limit {
    /// A restore or an upgrade that has lost its machines needs a whole update, which gives it others.
    pub fn holds(&self, state: &State, observed: &Observed) -> bool {
        let Some(members) = &self.restored_members else {
            return state.stopped.is_some() || !has_lost_control_plane(state, observed);
        };
        let planes = list_live_planes(state, observed);
        let has_planes = !planes.is_empty() && planes.iter().all(|(_, node)| node.phase.serves());
        let has_dead_host = observed.hosts.values().any(|host| host.dead.is_some());
        members.iter().any(|member| is_live(observed, member)) && has_planes && !has_dead_host
    }
}

/// Whether no control-plane node lives, but for those that were launched for the registered revision and have not joined yet.
pub fn has_lost_control_plane(state: &State, observed: &Observed) -> bool {
    let registered = state.history.last().map(|origin| origin.at);
    let is_new = |slot: &String| {
        let record = state.resources.get(&ResourceId::Instance(slot.clone()));
        let created = record.and_then(|record| record.created.parse::<Timestamp>().ok());
        created.zip(registered).is_some_and(|(created, registered)| created >= registered)
    };
    list_live_planes(state, observed).into_iter().all(|(slot, node)| node.phase < NodePhase::Joined && is_new(slot))
}

fn list_live_planes<'s>(state: &'s State, observed: &Observed) -> Vec<(&'s String, &'s Node)> {
    let planes = state.nodes.iter().filter(|(slot, _)| Slot::role(slot, &state.model) == Some(Role::ControlPlane));
    planes.filter(|(_, node)| is_live(observed, &node.instance)).collect()
}

fn is_live(observed: &Observed, instance: &str) -> bool {
    observed.instances.iter().any(|one| one.id == instance && one.is_live())
}

/// `base` with the values of `edited` that a limited update may change.
pub fn with_permitted(base: &Cluster, edited: &Cluster) -> Cluster {
    let mut cluster = base.clone();
    cluster.ssh.access.clone_from(&edited.ssh.access);
    cluster.ssh.proxy_command.clone_from(&edited.ssh.proxy_command);
    cluster.api.access.clone_from(&edited.api.access);
    cluster.node_ports.clone_from(&edited.node_ports);
    for group in &mut cluster.groups {
        match (&mut group.machines, edited.group(&group.name).map(|group| &group.machines)) {
            (Machines::Instances { launch, .. }, Some(Machines::Instances { launch: new, .. })) => {
                launch.machine_type.clone_from(&new.machine_type);
            }
            (Machines::AutoScaling { launch, scaling, .. }, Some(Machines::AutoScaling { launch: new, scaling: sizes, .. })) => {
                launch.machine_type.clone_from(&new.machine_type);
                scaling.machine_types.clone_from(&sizes.machine_types);
            }
            _ => {}
        }
    }
    cluster
}

pub(super) fn plan(builder: &mut Builder<'_>, Limit { refusal, is_of_upgrade, .. }: &Limit) {
    if builder.input.options.is_stage {
        // A later stage applies the rest of the file, so its warnings belong to this plan.
        builder.plan.warnings.extend(builder.input.findings.warnings.iter().cloned());
    }
    let admits_workers = builder.input.options.admits_workers;
    let workers = if admits_workers { limited_workers::plan(builder) } else { None };
    let is_on_hosts = match builder.input.cluster.platform {
        Platform::Ec2(_) => false,
        Platform::Hosts => true,
    };
    let possible = match (is_on_hosts, admits_workers) {
        (false, true) => "; meanwhile only access rules and machine types can change, and workers can be added",
        (false, false) if *is_of_upgrade => {
            "; meanwhile only access rules and machine types can change, and workers can be added once the control plane is upgraded"
        }
        (false, false) => "; meanwhile only access rules and machine types can change",
        (true, true) => "; meanwhile only workers can be added",
        (true, false) => return builder.block(refusal.clone()),
    };
    let what = format!("{}{possible}", refusal.what);
    if !is_permitted(builder, workers.as_ref()) {
        return builder.block(Diagnostic::new(what).next(refusal.advice()));
    }
    if !builder.input.options.is_stage {
        builder.plan.warnings.push(what);
    }
    builder.plan.federation.clone_from(&builder.input.recorded.federation);
    if !is_on_hosts {
        images::resolve(builder);
        firewall::rules(builder);
        for machine in &builder.desired.machines {
            resize(builder, machine);
        }
    }
    machines::summarise(builder);
    builder.revoke_first();
    if let Some(workers) = workers.filter(|workers| !workers.actions.is_empty()) {
        // The new rules may be what lets the operator in.
        let rules = Vec::from_iter(builder.plan.actions.iter().map(|action| action.id.clone()));
        let after_rules = |action: Action| Action { after: [action.after, rules.clone()].concat(), ..action };
        builder.plan.actions.extend(workers.actions.into_iter().map(after_rules));
        (builder.plan.errors, builder.plan.groups) = (workers.errors, workers.groups);
    }
}

/// Whether something permitted changes, or has changed since the last whole update, and nothing else does.
fn is_permitted(builder: &Builder<'_>, workers: Option<&Plan>) -> bool {
    let (cluster, registered, options) = (builder.input.cluster, &builder.input.recorded.model, builder.input.options);
    let edit = |base: &Cluster| match workers {
        Some(_) => limited_workers::with_worker_counts(&with_permitted(base, cluster), cluster),
        None => with_permitted(base, cluster),
    };
    let asks_for_more = options.new_network || options.all_addons || (options.capacity.is_some() && workers.is_none());
    let changes = [registered, builder.applied_or_begun()].into_iter().any(|base| edit(base) != *base);
    let brings_workers = workers.is_some_and(|workers| !workers.actions.is_empty());
    (changes || brings_workers) && !asks_for_more && edit(registered) == *cluster
}

/// A stopped instance gets its new type in place, and keeps its disk.
fn resize(builder: &mut Builder<'_>, machine: &Machine) {
    let state = builder.input.recorded;
    let Some(launch) = builder.group(machine).and_then(|group| group.launch()) else { return };
    let Some(instance) = dead::first(builder.found, &machine.id) else { return };
    let (was, is) = (&instance.machine_type, &launch.machine_type);
    if state.stopped.is_none() || !instance.is_stopped() || was == is {
        return;
    }
    let old_image = state.images.values().find(|image| image.id == instance.image);
    let new_image = builder.plan.images.get(&images::key(launch));
    if old_image.zip(new_image).is_some_and(|(old, new)| old.architecture != new.architecture) {
        let warning = format!("{} stays a {was} until a rolling update: {is} has another architecture", machine.name);
        return builder.plan.warnings.push(warning);
    }
    let this = || Ref::Known(instance.id.clone());
    let mut calls =
        Vec::from_iter((instance.state == InstanceState::Stopping).then(|| Call::Wait(Until::InstanceStopped, this())));
    calls.push(Call::Change(Change::SetMachineType { instance: this(), machine_type: is.clone() }));
    let action = update(ActionKind::Update, machine.id.clone(), calls, "it is stopped, and keeps its disk".into());
    builder.add(Action { details: vec![format!("~ machine type {was} -> {is}")], ..action });
}

/// The change of a Node's label after [`resize`], in the first whole update.
pub(super) fn describe_new_type(builder: &Builder<'_>, machine: &Machine) -> Option<String> {
    let was = &builder.input.previous?.group(&machine.group)?.launch()?.machine_type;
    let is = &builder.group(machine)?.launch()?.machine_type;
    let instance = dead::first(builder.found, &machine.id)?;
    // If the spec was reverted before a roll, the Node has never had the other type.
    let labels = builder.input.findings.node_labels.as_ref().and_then(|seen| seen.0.get(&instance.id));
    let has_label = labels.and_then(|labels| labels.get("node.kubernetes.io/instance-type")) == Some(is);
    let is_resized = was != is && instance.machine_type == *is && !has_label;
    is_resized.then(|| format!("~ label node.kubernetes.io/instance-type: {was} -> {is}"))
}
