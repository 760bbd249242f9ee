//! The spec's proxy, files, scripts, packages and sysctls: which machines get a change, and in which order.

use std::collections::BTreeMap;

use crate::change::Change;
use crate::cluster::{Cluster, InstanceGroup, Role, When};
use crate::desired::AppliedDigest;
use crate::desired::customization::{customized, hooks, listed};
use crate::desired::{Machine, ResourceId, Slot};
use crate::plan::action::{Action, Work};
use crate::plan::builder::Builder;
use crate::plan::nodes::task;
use crate::recorded::{NodePhase, State};
use crate::task::NodeTask;

/// The first machine of each group tries a change alone, workers before the others. The other workers of its group then get it together.
/// Control-plane nodes and machines of etcd get it one at a time.
pub(crate) fn follow(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let mut groups: Vec<&InstanceGroup> = cluster.groups.iter().filter(|group| group.role.has_kubelet()).collect();
    groups.sort_by_key(|group| group.role != Role::Node);
    let wanted: BTreeMap<&str, Option<String>> =
        groups.iter().map(|group| (group.name.as_str(), customized(cluster, group))).collect();
    let mut due = BTreeMap::<&str, Vec<&Machine>>::new();
    for machine in &builder.desired.machines {
        let has = state.nodes.get(&machine.name).map(|node| &node.customized);
        let differs = has
            .zip(wanted.get(machine.group.as_str()))
            .is_some_and(|(has, wants)| !AppliedDigest::is_current(has.as_ref(), wants.as_ref()));
        if differs && builder.phase(machine).serves() && !builder.is_dead(&machine.name) {
            due.entry(&machine.group).or_default().push(machine);
        }
    }
    let mut last = vec![];
    for group in groups {
        let Some(mut machines) = due.remove(group.name.as_str()) else { continue };
        // A machine on which an earlier run failed tries the fix.
        machines.sort_by_key(|machine| {
            state.nodes.get(&machine.name).is_none_or(|node| node.customized != Some(AppliedDigest::Begun))
        });
        let details = differences(builder.applied_or_begun(), cluster, group);
        let restarts = details.iter().any(|line| line.contains(" proxy ") || line.contains("/ca-certificates/"));
        for (number, machine) in machines.into_iter().enumerate() {
            let action = Action {
                reasons: vec!["the spec changed".into()],
                details: details.clone(),
                disruptive: restarts.then(|| format!("restarts {}; pods keep running", group.settings.runtime.title())),
                ..task(NodeTask::Customize, &machine.name, last.clone())
            };
            if number == 0 || group.role != Role::Node {
                last = vec![action.id.clone()];
            }
            builder.add(action);
        }
    }
}

/// A plan shows the lines of all groups together. So what not every group gets names the group.
fn labelled(cluster: &Cluster, group: &InstanceGroup) -> Vec<(String, String)> {
    let general = listed(cluster, &InstanceGroup { name: String::new(), extras: Default::default(), ..group.emptied() });
    let label = |item: (String, String)| {
        if general.contains(&item) { item } else { (format!("{} in group {}", item.0, group.name), item.1) }
    };
    listed(cluster, group).into_iter().map(label).collect()
}

fn differences(applied: &Cluster, cluster: &Cluster, group: &InstanceGroup) -> Vec<String> {
    let was = applied.group(&group.name).map(|group| labelled(applied, group)).unwrap_or_default();
    let is = labelled(cluster, group);
    let has = |list: &[(String, String)], name: &str| list.iter().any(|(other, _)| other == name);
    let changed = is
        .iter()
        .filter(|item| !was.contains(item))
        .map(|(name, _)| format!("{} {name}", if has(&was, name) { '~' } else { '+' }));
    let gone = was.iter().filter(|(name, _)| !has(&is, name)).map(|(name, _)| match name.split(' ').next() {
        Some("script") => format!("- {name}: what it has done stays"),
        Some("package") => format!("- {name}: it stays installed"),
        _ => format!("- {name}"),
    });
    let lines: Vec<String> = gone.chain(changed).collect();
    if lines.is_empty() { vec!["as the spec says; an earlier run did not finish it".into()] } else { lines }
}

/// What a plan says of a machine that is prepared. Only the first of a group has the lines, since all of them get the same.
pub(crate) fn of_new(builder: &mut Builder<'_>, machine: &Machine) -> Vec<String> {
    let (is_first, cluster) = (builder.described.insert(machine.group.clone()), builder.input.cluster);
    let Some(group) = builder.group(machine).filter(|_| is_first) else { return vec![] };
    let last = hooks(cluster, group)
        .into_iter()
        .filter(|hook| hook.when == When::BeforeLeave)
        .map(|hook| format!("{hook} (before-leave)"));
    labelled(cluster, group).into_iter().map(|(name, _)| name).chain(last).map(|name| format!("+ {name}")).collect()
}

pub(crate) fn before_leave(builder: &mut Builder<'_>) {
    let mut actions = std::mem::take(&mut builder.plan.actions);
    insert_before_leave(&mut actions, builder.input.cluster, builder.input.recorded, |slot| !builder.is_dead(slot));
    builder.plan.actions = actions;
}

/// Lets the hooks of `before-leave` run right before a machine is terminated or reset.
pub fn insert_before_leave(actions: &mut Vec<Action>, cluster: &Cluster, state: &State, is_up: impl Fn(&str) -> bool) {
    let with_hooks = |mut action: Action| {
        let slot = removed(&action).filter(|slot| is_up(slot));
        let hooks =
            slot.and_then(|slot| leaving(cluster, state, slot)).map(|hooks| Action { after: action.after.clone(), ..hooks });
        action.after.extend(hooks.iter().map(|hooks| hooks.id.clone()));
        hooks.into_iter().chain([action])
    };
    if cluster.hooks.iter().any(|hook| hook.when == When::BeforeLeave) {
        *actions = std::mem::take(actions).into_iter().flat_map(with_hooks).collect();
    }
}

/// The slot whose machine an action terminates or resets.
pub fn removed(action: &Action) -> Option<&str> {
    let ResourceId::Instance(slot) = &action.resource else { return None };
    let terminates = action.changes().any(|change| matches!(change, Change::TerminateInstance { .. })) && action.twin().is_none();
    (terminates || matches!(action.work, Work::Node { task: NodeTask::Reset, .. })).then_some(slot)
}

/// The task of a machine that has joined, if the spec has hooks of `before-leave` for its group.
pub fn leaving(cluster: &Cluster, state: &State, slot: &str) -> Option<Action> {
    state.nodes.get(slot).filter(|node| node.phase >= NodePhase::Serving && !node.is_known_only_by_tags())?;
    let group = Slot::read(slot, cluster.region())?.group;
    let hooks = cluster.hooks.iter().filter(|hook| hook.when == When::BeforeLeave && hook.is_for(&group));
    let details: Vec<String> = hooks.map(ToString::to_string).collect();
    (!details.is_empty()).then(|| Action { details, ..task(NodeTask::BeforeLeave, slot, vec![]) })
}
