//! Nodes that were deleted, or have lost labels, while their machines run.

use super::{task, task_id};
use crate::desired::machines::node_name;
use crate::plan::action::Work;
use crate::plan::builder::Builder;
use crate::recorded::NodePhase;
use crate::task::NodeTask;

pub(crate) fn register_again(builder: &mut Builder<'_>) {
    let Some(seen) = &builder.input.findings.node_labels else { return };
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        let runs = super::dead::first(builder.found, &machine.id).is_some_and(|instance| instance.runs());
        if !machine.role.joins() || builder.phase(machine) != NodePhase::Joined || builder.is_dead(slot) || !runs {
            continue;
        }
        let (Some(record), Some(group)) = (builder.input.recorded.nodes.get(slot), builder.group(machine)) else { continue };
        let node = node_name(&record.instance);
        // An adopted Node has never had kubewright's labels.
        if record.migration.is_some() {
            continue;
        }
        let given = record.given(builder.input.previous, &machine.group).unwrap_or_default();
        let lost = seen.lost_labels(node, group, &given.labels);
        let mut action = task(NodeTask::Register, slot, vec![]);
        if seen.was_deleted(node) {
            action.details = vec![format!(
                "the Node {node} was deleted or lost all its labels: it gets them and its taints again; pods may restart"
            )];
        } else {
            action.details = lost.iter().map(|key| format!("+ label {key}, which was removed or changed by hand")).collect();
        }
        if !action.details.is_empty() {
            action.reasons = vec!["its Node is missing or lacks labels".into()];
            builder.add(action);
        }
    }
}

/// Tasks that need the Node wait for it.
pub(crate) fn order_after(builder: &mut Builder<'_>) {
    let mut actions = std::mem::take(&mut builder.plan.actions);
    for action in &mut actions {
        if let Work::Node {
            task: NodeTask::Label | NodeTask::Configure | NodeTask::AcceptIssuer | NodeTask::SignKubelet,
            slot,
            ..
        } = &action.work
        {
            action.after.extend(builder.planned(vec![task_id(NodeTask::Register, slot)]));
        }
    }
    builder.plan.actions = actions;
}
