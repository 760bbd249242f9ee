//! Settings of components: which machines that live are told them anew, in which order, and which have to be made anew for them.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::rolling::resolve;
use crate::cluster::{InstanceGroup, Platform, Role};
use crate::desired::machines::is_made_with;
use crate::desired::settings::{Difference, differences, is_lasting, said};
use crate::desired::{Machine, tags};
use crate::plan::ActionId;
use crate::plan::aws::scaling::profiles::has_other_role;
use crate::plan::builder::Builder;
use crate::plan::nodes::task;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// How a machine comes to what the spec says to its components.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Follows {
    /// It does not serve yet, or no longer.
    Untold,
    /// It has been told.
    Already,
    /// It is told while it lives.
    Live,
    /// Another machine takes its place.
    Replaced,
}

/// A machine that has not joined is told when it does.
pub fn follows(builder: &Builder<'_>, machine: &Machine) -> Follows {
    let node = builder.input.recorded.nodes.get(&machine.name).filter(|_| builder.phase(machine).serves());
    let instance = builder.found.instances.get(&machine.id).and_then(|twins| twins.first());
    let (Some(node), Some(instance), Some((want, before))) = (node, instance, builder.told.get(machine.group.as_str())) else {
        return Follows::Untold;
    };
    // A machine without a record of its settings has what the applied spec says, unless it was behind that.
    let group = builder.applied_or_begun().group(&machine.group);
    let was_made_for = |group: Option<&InstanceGroup>| {
        instance.tags.get(tags::MADE_FROM).zip(group).is_none_or(|(tag, group)| is_made_with(tag, &group.settings))
    };
    match node.settings.as_ref().or_else(|| before.as_ref().filter(|_| was_made_for(group))) {
        // Its group is newer than the applied spec.
        None if before.is_none() => Follows::Already,
        have if have != Some(want) && super::gpu::needs_new_instance(builder, machine) => Follows::Replaced,
        None if was_made_for(builder.group(machine)) => Follows::Live,
        Some(have) if have == want && machine.role.serves_api() && has_other_role(builder) => Follows::Live,
        Some(have) if have == want => Follows::Already,
        Some(have) if have.lasting == want.lasting => Follows::Live,
        _ => Follows::Replaced,
    }
}

/// Why a machine needs a rolling update for its runtime. `seen` is what a host says, which is known better than any record.
pub fn other_runtime(builder: &Builder<'_>, machine: &Machine, seen: Option<&str>) -> Option<String> {
    let group = builder.group(machine)?;
    let wanted = group.settings.runtime.as_str();
    let told = builder.input.recorded.nodes.get(&machine.name)?.settings.as_ref();
    match seen.filter(|has| *has != wanted) {
        Some(has) => Some(format!("runtime {has} -> {wanted}")),
        None => told?.describe_runtime_change(builder.input.cluster, group),
    }
}

/// The machines that take new settings while they run, and the changes of each of their groups.
fn find_due<'a>(builder: &Builder<'a>, is_for: fn(Role) -> bool) -> (Vec<&'a Machine>, BTreeMap<&'a str, Vec<Difference>>) {
    let is_due = |machine: &&Machine| !builder.is_dead(&machine.name) && follows(builder, machine) == Follows::Live;
    let due: Vec<&Machine> = builder.desired.machines.iter().filter(|machine| is_for(machine.role)).filter(is_due).collect();
    let mut changes = BTreeMap::new();
    for machine in &due {
        changes.entry(machine.group.as_str()).or_insert_with(|| changed(builder, machine));
    }
    (due, changes)
}

/// Configures control-plane nodes and etcd's machines one after the other. Returns what workers wait for.
pub fn configure_control_plane(builder: &mut Builder<'_>) -> Vec<ActionId> {
    refuse_left_out(builder);
    let (planes, changes) = find_due(builder, |role| role != Role::Node);
    let of = |machine: &Machine| changes.get(machine.group.as_str()).map(Vec::as_slice).unwrap_or_default();
    let mut before = builder.members.clone();
    before.extend(super::authentication::revoke_all(builder));
    if let Some(first) = planes.iter().find(|machine| of(machine).iter().any(|change| change.component() == "etcd")) {
        let mut save = task(NodeTask::Snapshot, &first.name, before.clone());
        save.reasons = vec!["etcd's settings change".into()];
        before.push(save.id.clone());
        // The first update of an adopted cluster begins with one.
        if !builder.has(&save.id) {
            builder.add(save);
        }
    }
    if builder.input.cluster.iam.issuer.is_some() && !planes.is_empty() {
        before.extend(crate::plan::aws::pod_roles::issuer_ready(builder));
    }
    for machine in planes.iter().filter(|_| crate::plan::aws::pod_roles::needs_two_rounds(builder)).collect::<Vec<_>>() {
        let mut accept = task(NodeTask::AcceptIssuer, &machine.name, before);
        accept.reasons = vec!["every API server accepts the new tokens before the first one signs them".into()];
        before = vec![accept.id.clone()];
        builder.add(accept);
    }
    before = sign_kubelets(builder, before);
    for machine in planes {
        let id = add(builder, machine, of(machine), before);
        before = vec![id];
    }
    before
}

/// If API servers are about to verify kubelets, every kubelet gets its certificate first. Returns what they wait for.
fn sign_kubelets(builder: &mut Builder<'_>, mut before: Vec<ActionId>) -> Vec<ActionId> {
    if !builder.input.cluster.components.signed_kubelets || builder.applied_or_begun().components.asks_for_serving_certificates()
    {
        return before;
    }
    let (mut machines, _) = find_due(builder, Role::joins);
    machines.sort_by_key(|machine| !machine.role.serves_api());
    for machine in machines {
        let mut sign = task(NodeTask::SignKubelet, &machine.name, before);
        sign.reasons = vec!["every kubelet has a signed certificate before the first API server verifies it".into()];
        before = vec![sign.id.clone()];
        builder.add(sign);
    }
    before
}

/// Configures one worker of each group, and then the rest within `max_unavailable`. So a wrong value stops only one machine.
pub fn configure_workers(builder: &mut Builder<'_>, mut before: Vec<ActionId>) {
    let (workers, changes) = find_due(builder, |role| role == Role::Node);
    let of = |machine: &Machine| changes.get(machine.group.as_str()).map(Vec::as_slice).unwrap_or_default();
    before.extend(builder.find_new_api());
    let mut groups: BTreeMap<&str, Vec<ActionId>> = BTreeMap::new();
    for machine in workers {
        // The groups of an import say nothing about where replicas run, so adopted hosts count as one group.
        let group = if builder.migration(&machine.name).is_some() { "" } else { &machine.group };
        let told = groups.entry(group).or_default();
        let after = match told.len().checked_sub(room(builder, machine)) {
            // The first is alone; those that there is room for wait for it.
            None | Some(0) => told.first().map_or_else(|| before.clone(), |first| vec![first.clone()]),
            Some(place) => told.get(place).cloned().into_iter().collect(),
        };
        told.push(add(builder, machine, of(machine), after));
    }
}

/// Machines of a group whose kubelets may be away at the same time.
fn room(builder: &Builder<'_>, machine: &Machine) -> usize {
    let amount = builder.group(machine).map(|group| {
        let (_, unavailable) = resolve(group.slot_count(), group.rolling_update.max_surge, group.rolling_update.max_unavailable);
        unavailable as usize
    });
    amount.unwrap_or_default().max(1)
}

fn add(builder: &mut Builder<'_>, machine: &Machine, changes: &[Difference], mut after: Vec<ActionId>) -> ActionId {
    // kube-proxy opens its port on all hosts at once, so each needs its firewall first.
    if machine.role.serves_api() && builder.input.cluster.components.serves_metrics {
        after.extend(builder.desired.machines.iter().map(|other| super::task_id(NodeTask::Customize, &other.name)));
    }
    let mut action = task(NodeTask::Configure, &machine.name, after);
    action.reasons = vec!["the spec changed".into()];
    action.details = changes.iter().map(line).collect();
    if changes.is_empty() && machine.role.serves_api() && has_other_role(builder) {
        action.reasons = vec!["the instance profile of a group with `scale` has another role".into()];
    } else if changes.is_empty() {
        action.details.push("as the spec says; an earlier run did not finish it".into());
    }
    action.disruptive = restarts(changes, builder.control_planes().len() == 1);
    if builder.migration(&machine.name).is_some() {
        super::migration::describe_settings(builder, &machine.name, machine.role, &mut action);
    }
    let id = action.id.clone();
    builder.add(action);
    id
}

/// What is different for the machines of a group since the applied spec.
fn changed(builder: &Builder<'_>, machine: &Machine) -> Vec<Difference> {
    let applied = builder.applied_or_begun();
    let was = applied.group(&machine.group).map(|group| said(applied, group)).unwrap_or_default();
    let is = builder.group(machine).map(|group| said(builder.input.cluster, group)).unwrap_or_default();
    differences(was, is)
}

fn restarts(changes: &[Difference], alone: bool) -> Option<String> {
    let programs: BTreeSet<&str> = changes.iter().filter_map(program).collect();
    let serves = ["kube-apiserver", "etcd"].iter().any(|program| programs.contains(program));
    let names = programs.iter().copied().collect::<Vec<_>>().join(", ");
    let then = match (alone && serves, programs.contains("the kubelet") || programs.contains("containerd")) {
        (true, _) => "the API does not answer meanwhile, as there is one control-plane node",
        (false, true) => "one machine first, then the others; pods keep running",
        (false, false) if names == "CoreDNS" => "its Deployment rolls",
        (false, false) => "one machine at a time",
    };
    (!programs.is_empty()).then(|| format!("restarts {names}: {then}"))
}

/// The program that reads a key of the spec when it starts.
fn program(change: &Difference) -> Option<&'static str> {
    Some(match change.component() {
        "api_server" => "kube-apiserver",
        "controller_manager" => "kube-controller-manager",
        "scheduler" => "kube-scheduler",
        "etcd" => "etcd",
        "kubelet" | "kubelet_args" => "the kubelet",
        "kube_proxy" => "kube-proxy",
        "dns" if change.key.starts_with("dns.resources.") || change.key.starts_with("dns.forward.") => "CoreDNS",
        "containerd" | "gpu" => "containerd",
        _ => return None,
    })
}

/// Keys whose change does not hold everywhere at once, and what the plan says of them.
const CAVEATS: [(&[&str], &str); 3] = [
    (
        &[
            "kubelet.seccompDefault",
            "kubelet.podPidsLimit",
            "kubelet.hardening.seccomp",
            "kubelet.hardening.kubelet_limits",
            "api_server.hardening.pod_security",
            "kubelet.resolvConf",
            "kubelet.topologyManagerPolicy",
            "api_server.extra_args.default-not-ready-toleration-seconds",
            "api_server.extra_args.default-unreachable-toleration-seconds",
        ],
        "only for pods that are created afterwards",
    ),
    (
        &[
            "api_server.extra_args.runtime-config",
            "api_server.extra_args.feature-gates",
            "api_server.extra_args.enable-admission-plugins",
            "api_server.extra_args.disable-admission-plugins",
        ],
        "API servers answer differently until all have it",
    ),
    (&["kube_proxy.mode"], "Services are briefly interrupted on one machine at a time"),
];

fn line(change: &Difference) -> String {
    match CAVEATS.iter().find(|(keys, _)| keys.contains(&change.key.as_str())) {
        Some((_, caveat)) => format!("{change} ({caveat})"),
        None => change.to_string(),
    }
}

/// New machines get the settings that the control planes have handed in, so all of those have to take a change.
fn refuse_left_out(builder: &mut Builder<'_>) {
    let (cluster, applied) = (builder.input.cluster, builder.applied_or_begun());
    let is_handed_in = |change: &Difference| !is_lasting(&change.key) && !["containerd", "gpu"].contains(&change.component());
    let changes = |group| differences(said(applied, group), said(cluster, group));
    if !cluster.groups_of(Role::ControlPlane).flat_map(changes).any(|change| is_handed_in(&change)) {
        return;
    }
    let is_dead = |machine: &&Machine| machine.role.serves_api() && builder.is_dead(&machine.name);
    let dead_host = match builder.input.cluster.platform {
        Platform::Ec2(_) => None,
        Platform::Hosts => builder.desired.machines.iter().find(is_dead),
    };
    if let Some(host) = dead_host {
        let what = format!("settings of the whole cluster cannot be changed while control-plane node {} is dead", host.name);
        return builder.error(what, "bring it back, or remove it from the spec");
    }
    let dead = builder.plan.dead.first().map(|dead| (dead.slot.clone(), "update"));
    let behind = builder.control_planes().into_iter().find(|machine| follows(builder, machine) == Follows::Replaced);
    if let Some((slot, command)) = dead.or(behind.map(|machine| (machine.name.clone(), "rolling-update"))) {
        let state = builder.input.recorded;
        let is_stored = state.model == *cluster && state.applied_revision().is_some();
        let rollback = if is_stored {
            format!(":  {}", Suggest::Rollback.of(&cluster.name).option("--to", state.applied).yes())
        } else {
            String::new()
        };
        builder.error(
            format!("settings of the whole cluster cannot be changed while control-plane node {slot} has to be replaced"),
            format!("revert them, let {command} replace it, and then change them{rollback}"),
        );
    }
}
