//! What an API server reports of its version, in a trial and after it.

use serde_json::json;

use super::Asked;
use crate::task::NodeTask;

/// `installed`: the version of the machine's last join or upgrade.
pub(super) fn answer_version(tasks: &[Asked], instance: &str, installed: &str) -> String {
    let writes_manifests = |task: NodeTask| {
        task.joins()
            || task.configures()
            || [NodeTask::StartTrial, NodeTask::EndTrial, NodeTask::Upgrade, NodeTask::UpgradeFirst].contains(&task)
    };
    let last =
        tasks.iter().rfind(|asked| asked.instance == instance && asked.succeeded == Some(true) && writes_manifests(asked.task));
    let answer = match last.map(|asked| (asked.task, asked.trial, asked.kubernetes)) {
        Some((NodeTask::EndTrial, _, Some(version))) => json!({"gitVersion": format!("v{version}")}),
        Some((_, Some(trial), Some(emulated))) => {
            json!({"gitVersion": format!("v{trial}"), "emulationMinor": emulated.minor.to_string()})
        }
        _ => json!({"gitVersion": installed}),
    };
    answer.to_string()
}
