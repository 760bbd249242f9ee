//! Node tasks: which machine is prepared, initialised, joined, and in which order.

pub mod addons;
pub(crate) mod authentication;
pub mod customization;
pub(crate) mod dead;
pub(crate) mod departures;
pub mod etcd_recovery;
pub(crate) mod gpu;
pub mod hosts;
pub(crate) mod leaving;
pub(crate) mod logins;
pub(crate) mod members;
pub mod migration;
pub(crate) mod peers;
pub mod pod_network;
pub(crate) mod registration;
pub(crate) mod restoration;
pub(crate) mod settings;
pub(crate) mod virtual_ip;
pub(crate) mod zoneless;

use crate::cluster::{DrainEnd, Marks, Platform, Role, TaintEffect, When};
use crate::desired::{Machine, ResourceId, Slot};
use crate::plan::ActionId;
use crate::plan::action::{Action, Verb, Work};
use crate::plan::aws::dns;
use crate::plan::builder::{Builder, await_id, create_id};
use crate::recorded::NodePhase;
use crate::task::NodeTask;
use crate::task::{UPKEEP, upkeep as upkeep_of};

/// `prepare nodes-us-east-1a-1`
pub fn task_id(task: NodeTask, slot: &str) -> ActionId {
    ActionId::of_task(task, slot)
}

pub fn task(task: NodeTask, slot: &str, after: Vec<ActionId>) -> Action {
    Action {
        id: task_id(task, slot),
        verb: Verb::Node,
        resource: ResourceId::Instance(slot.to_owned()),
        reasons: vec![],
        details: vec![],
        after,
        disruptive: None,
        work: Work::Node { task, slot: slot.to_owned(), instance: None, parts: vec![] },
    }
}

impl<'a> Builder<'a> {
    /// Phase of the machine that lives in a slot; what is recorded of an earlier machine there does not count.
    pub fn phase(&self, machine: &Machine) -> NodePhase {
        match self.input.recorded.nodes.get(&machine.name) {
            Some(node) if self.found.id(&machine.id) == Some(&node.instance) => node.phase,
            _ => NodePhase::Created,
        }
    }

    /// Whether a machine of this slot exists or is made by this plan.
    pub fn will_exist(&self, machine: &Machine) -> bool {
        let is_dead_host = match self.input.cluster.platform {
            Platform::Ec2(_) => false,
            Platform::Hosts => self.is_dead(&machine.name),
        };
        (self.exists(&machine.id) || self.has(&create_id(&machine.id))) && !is_dead_host
    }

    /// Whether the API server of an instance answers, be it one that leaves the spec.
    pub(crate) fn has_serving_instance(&self) -> bool {
        let (state, whole) = (self.input.recorded, self.input.recorded.with_leaving(self.input.cluster));
        let runs = |slot: &String| {
            super::nodes::dead::first(self.found, &ResourceId::Instance(slot.clone()))
                .is_some_and(|one| super::nodes::dead::why(one).is_none())
        };
        match whole.platform {
            Platform::Ec2(_) => state.served(&whole, Role::ControlPlane).any(|(slot, ..)| runs(slot)),
            Platform::Hosts => false,
        }
    }

    /// Whether a live cluster gets a hosted zone by this plan.
    pub(crate) fn gains_zone(&self) -> bool {
        self.input.cluster.has_zone() && self.input.previous.is_some_and(|previous| !previous.has_zone())
    }

    /// If this plan initialises the control plane, the task after which its API serves. Older workers wait for that.
    pub(crate) fn find_new_api(&self) -> Option<ActionId> {
        let first = self.control_planes().into_iter().find(|machine| self.has(&task_id(NodeTask::Init, &machine.name)))?;
        Some(task_id(NodeTask::Ready, &first.name))
    }

    pub fn control_planes(&self) -> Vec<&'a Machine> {
        let is_plane = |machine: &&Machine| machine.role.serves_api() && !self.is_dead(&machine.name);
        let all = self.desired.machines.iter().filter(is_plane);
        all.filter(|machine| self.will_exist(machine)).collect()
    }
}

/// Labels and taints of nodes that have joined, where the spec has others now.
pub fn labels(builder: &mut Builder<'_>) {
    let new_api = builder.find_new_api();
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        let after = match builder.phase(machine) {
            _ if builder.is_dead(slot) || super::nodes::gpu::awaits_roll(builder, machine) => continue,
            NodePhase::Joined if machine.role.joins() => vec![task_id(NodeTask::Configure, slot)],
            NodePhase::Serving => vec![task_id(NodeTask::Ready, slot)],
            _ => continue,
        };
        let node = builder.input.recorded.nodes.get(slot);
        let have = node.and_then(|node| node.given(builder.input.previous, &machine.group));
        let (Some(have), Some(group)) = (&have, builder.group(machine)) else { continue };
        let want = group.marks_of(node.map_or("", |node| &node.instance));
        let mut details = differences(have, &want);
        let moved = node.and_then(|node| node.moved_from.as_ref());
        details.extend(moved.map(|old| format!("~ label kubewright.io/instance-group: {old} -> {}", group.name)));
        details.extend(super::limited::describe_new_type(builder, machine));
        details.extend(builder.migration(slot).map(|_| "+ labels of its role, instance group, slot and address".to_owned()));
        if !details.is_empty() {
            let mut label = task(NodeTask::Label, slot, after);
            label.after.extend(new_api.clone());
            if builder.migration(slot).is_none() {
                label.reasons = vec![format!("labels or taints of instance group {} changed", group.name)];
            }
            label.disruptive = evicts(have, &want).then(|| "pods that do not tolerate the taint are evicted".to_owned());
            label.details = details;
            builder.add(label);
        }
    }
}

/// New machines get the same when they join. A bastion never does, so that it is maintained from the start.
pub fn upkeep(builder: &mut Builder<'_>) {
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        let recorded = builder.input.recorded.nodes.get(slot);
        let (has, wants) = (recorded.map_or(0, |node| node.upkeep), upkeep_of(machine.role));
        let is_late = || recorded.is_some() && has < wants;
        let is_due = match (machine.role, builder.phase(machine)) {
            _ if builder.is_dead(slot) => false,
            (Role::Bastion, _) if builder.has(&task_id(NodeTask::Prepare, slot)) => true,
            (Role::Bastion, phase) => phase == NodePhase::Prepared && is_late(),
            (_, phase) => phase == NodePhase::Joined && is_late(),
        };
        if is_due {
            let mut maintain = task(
                NodeTask::Maintain,
                slot,
                [NodeTask::Prepare, NodeTask::Label, NodeTask::Configure].map(|before| task_id(before, slot)).into(),
            );
            let new = UPKEEP.iter().skip(has as usize).filter(|(_, is_for)| is_for(machine.role));
            maintain.details = new.map(|(text, _)| (*text).to_owned()).collect();
            if has == 0 && recorded.is_some_and(|node| node.adopted) {
                maintain.details =
                    vec!["timers and defaults of this version, which the recovered state does not know it to have".into()];
            }
            if builder.migration(slot).is_some() {
                maintain.details = vec![
                    "timers renew certificates and the keys of apt repositories, and note on the Node when it needs a reboot"
                        .into(),
                    "new pods may open 1048576 files, swap stays off at boot, and systemd-networkd keeps pod routes".into(),
                ];
            }
            builder.add(maintain);
        }
    }
}

fn differences(have: &Marks, want: &Marks) -> Vec<String> {
    let mut lines = vec![];
    for (key, value) in &want.labels {
        match have.labels.get(key) {
            None => lines.push(format!("+ label {key}={value}")),
            Some(old) if old != value => lines.push(format!("~ label {key}: {old} -> {value}")),
            Some(_) => {}
        }
    }
    for taint in &want.taints {
        let effect = taint.effect.as_str();
        match have.taints.iter().find(|old| (&old.key, old.effect) == (&taint.key, taint.effect)) {
            None => lines.push(format!("+ taint {}={}:{effect}", taint.key, taint.value)),
            Some(old) if old.value != taint.value => {
                lines.push(format!("~ taint {}:{effect}: {} -> {}", taint.key, old.value, taint.value));
            }
            Some(_) => {}
        }
    }
    if have.runs_workloads != want.runs_workloads {
        lines.push(format!(
            "{} taint {}:NoSchedule",
            if want.runs_workloads { '-' } else { '+' },
            crate::cluster::Taint::control_plane().key
        ));
    }
    let (labels, taints) = have.lost(want);
    lines.extend(labels.into_iter().map(|key| format!("- label {key}")));
    lines.extend(taints.into_iter().map(|(key, effect)| format!("- taint {key}:{}", effect.as_str())));
    lines
}

fn evicts(have: &Marks, want: &Marks) -> bool {
    want.taints.iter().any(|taint| taint.effect == TaintEffect::NoExecute && !have.taints.contains(taint))
}

/// Other rules of the firewall, or a new bastion, may be what lets the operator in.
pub fn way_in(builder: &mut Builder<'_>) {
    builder.way_in =
        builder.planned(builder.desired.security_groups.iter().map(|group| super::aws::firewall::rules_id(group.role)).collect());
    prepare(builder, |role| role == Role::Bastion);
    let bastions = builder.desired.machines.iter().filter(|machine| machine.role == Role::Bastion);
    builder.way_in.extend(bastions.map(|machine| task_id(NodeTask::Prepare, &machine.name)));
}

/// Prepares the machines of these roles that have not joined.
pub(crate) fn prepare(builder: &mut Builder<'_>, is_for: fn(Role) -> bool) {
    let machines: Vec<&Machine> =
        builder.desired.machines.iter().filter(|machine| is_for(machine.role) && builder.will_exist(machine)).collect();
    for machine in machines {
        // A machine that has not joined is prepared again, although it may have been before: the packages' source may hold something
        // else by now, which a join needs. Where nothing differs this is one question to the machine.
        let enough = match machine.role {
            Role::Bastion | Role::Runner => NodePhase::Prepared,
            Role::ControlPlane => NodePhase::Serving,
            Role::Node | Role::Etcd => NodePhase::Joined,
        };
        if builder.phase(machine) < enough && !builder.has(&task_id(NodeTask::Prepare, &machine.name)) {
            let mut after = vec![create_id(&machine.id), await_id(&machine.id)];
            // Its way out.
            after.extend(builder.desired.network.nat_zones.iter().map(|zone| await_id(&ResourceId::NatGateway(zone.clone()))));
            let details = super::nodes::customization::of_new(builder, machine);
            builder.add(Action { details, ..task(NodeTask::Prepare, &machine.name, after) });
        }
    }
}

/// Everything on its own as far as it can; barriers only where Kubernetes has them: the first control plane before all joins,
/// control planes one at a time (etcd takes one new member at a time), the published name before workers look it up.
/// Tells whether addresses are published.
pub fn bootstrap(builder: &mut Builder<'_>) -> bool {
    prepare(builder, |_| true);
    let is_new = |machine: &&Machine| {
        machine.role == Role::Node && builder.will_exist(machine) && builder.phase(machine) < NodePhase::Joined
    };
    let to_join: Vec<&Machine> = builder.desired.machines.iter().filter(is_new).collect();
    let control_planes = builder.control_planes();
    let serves = |builder: &Builder<'_>, machine: &Machine| builder.phase(machine) >= NodePhase::Serving;
    let mut ready: Vec<&Machine> = control_planes.iter().copied().filter(|machine| serves(builder, machine)).collect();
    // Nobody joins through a name: a control plane joins by the address of one that serves, so that only the publications wait for each
    // other, each naming those before it as well.
    let (mut previous, mut published): (Option<ActionId>, Option<ActionId>) = (None, None);
    // Machines that join get what the cluster keeps, which is the old until a control plane has proven the new.
    let told = builder.planned(
        control_planes.iter().map(|machine| task_id(NodeTask::Configure, &machine.name)).chain(builder.members.clone()).collect(),
    );
    // The first publication is enough for workers; later control planes join beside them.
    let mut there = told.clone();
    // A zone that is added to a live cluster.
    there.extend([dns::refresh_id()].into_iter().chain(super::aws::zone::association_ids()).filter(|_| builder.gains_zone()));
    for machine in control_planes {
        let slot = &machine.name;
        if serves(builder, machine) {
            if builder.phase(machine) == NodePhase::Serving {
                builder.add(task(NodeTask::Ready, slot, vec![]));
            }
            continue;
        }
        if builder.waits_for_roll(&machine.slot) {
            continue;
        }
        let kind = if ready.is_empty() && !builder.has_serving_host() && !builder.has_serving_instance() {
            NodeTask::Init
        } else {
            NodeTask::JoinControlPlane
        };
        let mut after = vec![task_id(NodeTask::Prepare, slot)];
        after.extend(previous.take().into_iter().chain(told.clone()));
        if kind == NodeTask::starting_etcd(builder.input.cluster) {
            after.extend(super::nodes::etcd_recovery::restore_first(builder, machine));
        }
        builder.add(task(kind, slot, after));
        if kind == NodeTask::Init {
            super::nodes::etcd_recovery::point_workers(builder, machine);
        }
        // The first address is published while the cluster is started: nobody is sent away from a server that answers, and the name
        // servers take up to a minute to know it.
        let (after, why) = match kind {
            NodeTask::Init => (vec![create_id(&machine.id), await_id(&machine.id)], format!("{slot} will serve the API")),
            _ => (vec![task_id(kind, slot)], format!("{slot} serves the API")),
        };
        ready.push(machine);
        previous = Some(task_id(kind, slot));
        match builder.input.cluster.has_zone() {
            true => {
                let publication = dns::publish(builder, &ready, after.into_iter().chain(published.clone()).collect(), why);
                if published.replace(publication.clone()).is_none() {
                    there.extend([task_id(NodeTask::Init, slot), publication]);
                }
            }
            // Workers get the addresses of all control-plane nodes.
            false => there.push(task_id(kind, slot)),
        }
        builder.add(task(NodeTask::Ready, slot, vec![task_id(kind, slot)]));
    }
    for machine in to_join {
        let slot = &machine.name;
        let mut after = vec![task_id(NodeTask::Prepare, slot)];
        after.extend(there.clone());
        builder.add(task(NodeTask::JoinWorker, slot, after));
    }
    published.is_some()
}

/// What the drain of this machine waits for, and what it ends with.
pub(crate) fn describe_drain(builder: &Builder<'_>, slot: &str) -> Vec<String> {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let group = Slot::read(slot, cluster.region()).map(|slot| slot.group).unwrap_or_default();
    let whole = cluster.hooks.iter().any(|hook| hook.when == When::BeforeDrain).then(|| state.with_leaving(cluster));
    let checks = whole.iter().flat_map(|whole| whole.list_drain_checks(&group));
    checks.map(|(hook, _)| format!("one at a time, each after {hook} has passed")).chain(forced_drain(builder, slot)).collect()
}

/// What the drain of this machine ends with, where its group does not stop at budgets.
fn forced_drain(builder: &Builder<'_>, slot: &str) -> Option<String> {
    let group = Slot::read(slot, builder.input.cluster.region())?.group;
    let clusters = [Some(builder.input.cluster), builder.input.previous].into_iter().flatten();
    let mut groups = clusters.flat_map(|cluster| &cluster.groups).chain(&builder.input.recorded.former_groups);
    let rolling = groups.find(|known| known.name == group)?.rolling_update;
    let forces = rolling.on_drain_timeout == DrainEnd::Force;
    forces.then(|| {
        format!("pods that PodDisruptionBudgets block for {} s are deleted (on_drain_timeout = \"force\")", rolling.drain_timeout)
    })
}
