//! Machines that AWS ended before they ran, because of something in the account: a key that may not be used, a quota. Another one would end in
//! the same way, at each run; so it is made when somebody says that the cause is mended.

use std::collections::BTreeMap;

use crate::apply::is_for_the_owner;
use crate::change::Change;
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::observed::{Instance, Observed};
use crate::operation::planning::Prepared;
use crate::operation::request::UpdateRequest;
use crate::plan::Plan;

/// Reasons of machines that ran, and were ended on purpose.
const ON_PURPOSE: [&str; 3] = ["Client.UserInitiated", "Client.InstanceInitiated", "Client.InstanceTerminated"];

/// Keeps a plan from making such machines again, until that is asked for.
pub(super) fn check(prepared: &mut Prepared, request: &UpdateRequest) {
    if !request.retry && request.saved.is_none() {
        let problems = problems(&prepared.plan, &prepared.observed);
        prepared.plan.errors.extend(problems);
    }
}

/// EBS user guide, "Requirements for Amazon EBS encryption".
const KMS: &str = "if volumes have a KMS key of yours, enable it and allow these credentials kms:CreateGrant, kms:Decrypt, \
    kms:DescribeKey, kms:GenerateDataKeyWithoutPlaintext and kms:ReEncrypt* on it";

/// One for each reason. AWS lists what was ended for about an hour.
fn problems(plan: &Plan, observed: &Observed) -> Vec<Diagnostic> {
    let made = plan.actions.iter().flat_map(|action| action.changes()).filter_map(|change| match change {
        Change::RunInstance { request, .. } => request.tags.get(tags::GROUP).map(String::as_str),
        _ => None,
    });
    let mut groups: Vec<&str> = made.collect();
    groups.sort_unstable();
    groups.dedup();
    let mut by_reason: BTreeMap<&str, Vec<&Instance>> = BTreeMap::new();
    for instance in groups.into_iter().filter_map(|group| last_ended(group, &plan.uid, observed)) {
        by_reason.entry(instance.reason.as_deref().unwrap_or_default()).or_default().push(instance);
    }
    let one = |(reason, instances): (&str, Vec<&Instance>)| {
        let name = |instance: &&Instance| format!("{} ({})", instance.tags.get("Name").unwrap_or(&instance.id), instance.id);
        let names = instances.iter().map(name).collect::<Vec<_>>().join(" and ");
        let is_of_key = ["Client.InvalidKMSKey", "Client.InternalError"].iter().any(|code| reason.contains(code));
        let fix = if is_of_key { KMS } else { "mend that" };
        let (they, them) = if instances.len() == 1 { ("it", "it") } else { ("they", "them") };
        Diagnostic::new(format!("AWS ended {names} before {they} ran: {reason}"))
            .next(format!("{fix}, then have {them} made again:  kubewright update {} --retry --yes", plan.cluster))
    };
    by_reason.into_iter().map(one).collect()
}

/// The machine of a group that was made last, if it ended before it ran; a later one that runs proves that the cause is gone.
fn last_ended<'a>(group: &str, uid: &str, observed: &'a Observed) -> Option<&'a Instance> {
    let of_group = observed.instances.iter().filter(|instance| {
        instance.tags.get(tags::GROUP).is_some_and(|name| name == group)
            && instance.tags.get(tags::CLUSTER_UID).is_some_and(|of| of == uid)
    });
    // The one that ended counts among those that were made in the same second.
    let last = of_group.max_by_key(|instance| (&instance.launched, ended_before_it_ran(instance)))?;
    ended_before_it_ran(last).then_some(last)
}

fn ended_before_it_ran(instance: &Instance) -> bool {
    let reason = instance.reason.as_deref().unwrap_or_default();
    !instance.is_live() && is_for_the_owner(reason) && !ON_PURPOSE.iter().any(|other| reason.starts_with(other))
}
