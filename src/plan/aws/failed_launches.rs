//! Instances that AWS terminated before they ran, because of something in the account, such as a KMS key or a quota.
//!
//! Every further launch would fail in the same way, so the plan refuses it until `--retry` says that the cause is fixed.

use std::collections::BTreeMap;

use crate::change::Change;
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::observed::{Instance, Observed};
use crate::plan::Plan;
use crate::plan::builder::Builder;
use crate::suggestion::Suggest;

/// State reasons of instances that ran, and were terminated on purpose.
const ON_PURPOSE: [&str; 3] = ["Client.UserInitiated", "Client.InstanceInitiated", "Client.InstanceTerminated"];

/// Whether a state reason names something that the account's owner must fix. AWS's own faults begin with `Server.`
/// (EC2 API reference, `StateReason`).
pub fn is_client_reason(reason: &str) -> bool {
    reason.starts_with("Client.")
}

pub(crate) fn refuse(builder: &mut Builder<'_>) {
    if builder.input.options.refuse_failed_launches {
        let problems = problems(&builder.plan, builder.input.observed);
        builder.plan.errors.extend(problems);
    }
}

/// EBS user guide, "Requirements for Amazon EBS encryption".
const KMS: &str = "if volumes use a customer managed KMS key, enable it and allow these credentials kms:CreateGrant, kms:Decrypt, \
    kms:DescribeKey, kms:GenerateDataKeyWithoutPlaintext and kms:ReEncrypt* on it";

/// One for each reason. AWS lists terminated instances for about an hour.
fn problems(plan: &Plan, observed: &Observed) -> Vec<Diagnostic> {
    let made = plan.actions.iter().flat_map(|action| action.changes()).filter_map(|change| match change {
        Change::RunInstance { request, .. } => request.tags.get(tags::GROUP).map(String::as_str),
        _ => None,
    });
    let mut groups: Vec<&str> = made.collect();
    groups.sort_unstable();
    groups.dedup();
    let mut by_reason: BTreeMap<&str, Vec<&Instance>> = BTreeMap::new();
    for instance in groups.into_iter().filter_map(|group| last_failed(group, &plan.uid, observed)) {
        by_reason.entry(instance.reason.as_deref().unwrap_or_default()).or_default().push(instance);
    }
    let one = |(reason, instances): (&str, Vec<&Instance>)| {
        let name = |instance: &&Instance| format!("{} ({})", instance.tags.get("Name").unwrap_or(&instance.id), instance.id);
        let names = instances.iter().map(name).collect::<Vec<_>>().join(" and ");
        let is_of_key = ["Client.InvalidKMSKey", "Client.InternalError"].iter().any(|code| reason.contains(code));
        let fix = if is_of_key { KMS } else { "fix that" };
        let (they, them) = if instances.len() == 1 { ("it", "it") } else { ("they", "them") };
        Diagnostic::new(format!("AWS terminated {names} before {they} ran: {reason}"))
            .next(format!("{fix}, then launch {them} again:  {}", Suggest::Update.of(&plan.cluster).flag("--retry").yes()))
    };
    by_reason.into_iter().map(one).collect()
}

/// The group's newest instance, if its launch failed. A later one that runs proves that the cause is gone.
fn last_failed<'a>(group: &str, uid: &str, observed: &'a Observed) -> Option<&'a Instance> {
    let of_group = observed.instances.iter().filter(|instance| {
        instance.tags.get(tags::GROUP).is_some_and(|name| name == group)
            && instance.tags.get(tags::CLUSTER_UID).is_some_and(|of| of == uid)
    });
    // Among launches of the same second, a failed one counts as the newest.
    let last = of_group.max_by_key(|instance| (&instance.launched, has_failed_to_launch(instance)))?;
    has_failed_to_launch(last).then_some(last)
}

fn has_failed_to_launch(instance: &Instance) -> bool {
    let reason = instance.reason.as_deref().unwrap_or_default();
    !instance.is_live() && is_client_reason(reason) && !ON_PURPOSE.iter().any(|other| reason.starts_with(other))
}
