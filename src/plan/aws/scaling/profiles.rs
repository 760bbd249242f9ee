//! Instance profiles of the user's own. The API servers have to know their roles, and kubewright does not change these.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::cluster::{Cluster, InstanceGroup, Role};
use crate::desired::scaling::statements;
use crate::plan::builder::Builder;

fn recorded_role<'a>(builder: &Builder<'a>, profile: &str) -> Option<&'a String> {
    builder.input.recorded.federation.as_ref()?.own_roles.get(profile)
}

/// The role of each profile. One that has lost its role does not hold up the rest of the cluster.
pub(super) fn resolve_roles(builder: &mut Builder<'_>) -> BTreeMap<String, String> {
    let mut roles = BTreeMap::new();
    for profile in builder.input.cluster.scaled_profiles() {
        let seen = builder.input.findings.profile_roles.get(profile);
        let recorded = recorded_role(builder, profile);
        if seen == Some(&None) {
            let what = format!("instance profile {profile} does not exist or has no role, so no new machine with it can join");
            let next = format!("check it:  aws iam get-instance-profile --instance-profile-name {profile}");
            match recorded {
                Some(_) => builder.plan.warnings.push(format!("{what}; {next}")),
                None => builder.error(what, next),
            }
        }
        let role = seen.and_then(Option::as_ref).or(recorded);
        roles.extend(role.map(|role| (profile.to_owned(), role.clone())));
    }
    roles
}

/// Whether somebody has put another role into a profile that the API servers know.
pub(in crate::plan) fn has_other_role(builder: &Builder<'_>) -> bool {
    let mut seen = builder.input.findings.profile_roles.iter();
    seen.any(|(profile, role)| role.as_ref().zip(recorded_role(builder, profile)).is_some_and(|(is, was)| is != was))
}

/// Says what such a role has to allow, in the plan that first depends on it.
pub(super) fn warn_of_permissions(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    for group in &cluster.groups {
        let before = builder.input.previous.and_then(|previous| describe_needs(previous, previous.group(&group.name)?));
        let needs = describe_needs(cluster, group).filter(|needs| Some(needs) != before.as_ref());
        builder.plan.warnings.extend(needs);
    }
}

fn describe_needs(cluster: &Cluster, group: &InstanceGroup) -> Option<String> {
    let profile = group.launch()?.instance_profile.as_ref()?;
    if group.scaling().is_none() && group.role != Role::ControlPlane {
        return None;
    }
    let statements = statements(cluster, group.role, "");
    let actions = statements.iter().filter_map(|statement| statement.get("Action")?.as_array()).flatten();
    let actions = actions.filter_map(Value::as_str).collect::<Vec<_>>().join(", ");
    Some(format!("instance group {}: for `scale`, the role of instance profile {profile} has to allow {actions}", group.name))
}
