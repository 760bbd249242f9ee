//! What keeps a built-in controller from doing its job.

use crate::cluster::Role;
use crate::desired::addons::list_enabled;
use crate::desired::{boundary, roles};
use crate::plan::builder::Builder;

/// IAM's quota for the inline policies of a role, in characters.
const LONGEST_POLICY: usize = 10_240;

pub(crate) fn check(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    if cluster.features.load_balancer_controller && cluster.zones().len() < 2 && cluster.network.existing.is_none() {
        let warning = "an ALB needs subnets in two zones, so no Ingress gets one; add a zone to aws.zones";
        builder.plan.warnings.push(warning.into());
    }
    warn_of_unused_settings(builder);
    warn_of_boundary(builder);
    suggest_pod_roles(builder);
    refuse_long_policy(builder);
}

fn warn_of_unused_settings(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let args = cluster.features.args.keys().map(|key| ("args", key));
    for (table, key) in args.chain(cluster.features.resources.keys().map(|key| ("resources", key))) {
        let mut images = list_enabled(cluster).flat_map(|addon| addon.images);
        if !images.any(|image| image.key() == key && (image.is_wanted)(cluster)) {
            builder.plan.warnings.push(format!("features.{table}.{key} has no effect: its feature is off"));
        }
    }
}

fn warn_of_boundary(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    if let Some(owner) = boundary::find_other_owner(cluster) {
        builder.plan.warnings.push(format!(
            "iam.permissions_boundary is named after the cluster {owner}; an exported boundary allows only its own cluster's \
             resources, and this cluster's is {}",
            boundary::name(&cluster.name)
        ));
    }
}

fn suggest_pod_roles(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let gains_issuer =
        cluster.iam.issuer.is_some() && builder.input.previous.is_none_or(|previous| previous.iam.issuer.is_none());
    if gains_issuer && list_enabled(cluster).any(|addon| addon.controller.is_some() && addon.find_pod_role(cluster).is_none()) {
        let warning = "controllers share the IAM role of the control-plane nodes; features.pod_roles = true gives each its own";
        builder.plan.warnings.push(warning.into());
    }
}

fn refuse_long_policy(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let policy = roles::policy(cluster, Role::ControlPlane, builder.input.uid, &builder.input.recorded.partition);
    let size = policy.map_or(0, |policy| policy.to_string().replace(' ', "").len());
    if size > LONGEST_POLICY && roles::is_wanted(cluster, Role::ControlPlane) {
        let what = format!("the policy of the control-plane nodes has {size} characters, and IAM allows {LONGEST_POLICY}");
        builder.error_at("iam.control_plane_statements", what, "move statements into a managed policy, or set iam.issuer");
    }
}
