//! Keys that are set and can do nothing in this cluster.

use crate::cluster::{Cluster, Role, Runtime};
use crate::desired::roles;

pub(crate) fn list_warnings(cluster: &Cluster) -> Vec<String> {
    let (iam, sources) = (&cluster.iam, &cluster.runtime_sources);
    let lacks = |runtime| !cluster.groups.iter().any(|group| group.role.has_kubelet() && group.settings.runtime == runtime);
    let has_containerd = cluster.groups.iter().any(|group| group.role.has_kubelet() && group.settings.runtime.is_containerd());
    let no_upstream = (lacks(Runtime::UpstreamContainerd), "no group has runtime = \"containerd-upstream\"");
    let is_fixed = cluster.scaled().all(|(.., scaling)| scaling.min == scaling.max);
    let no_range = (is_fixed, "no group has a `scale` with `min` below `max`");
    let no_worker = (!roles::is_wanted(cluster, Role::Node), "no group of workers has the cluster's own IAM role");
    let no_plane = (!roles::is_wanted(cluster, Role::ControlPlane), "the control-plane nodes have an `instance_profile`");
    let rules = [
        ("features.cluster_autoscaler", cluster.features.cluster_autoscaler, no_range),
        ("iam.node_policies", !iam.node_policies.is_empty(), no_worker),
        ("iam.node_statements", !iam.node_statements.is_empty(), no_worker),
        ("iam.control_plane_policies", !iam.control_plane_policies.is_empty(), no_plane),
        ("iam.control_plane_statements", !iam.control_plane_statements.is_empty(), no_plane),
        ("[containerd]", !cluster.components.containerd.is_empty(), (!has_containerd, "no group runs containerd")),
        ("packages.containerd_mirror", sources.containerd_mirror.is_some(), no_upstream),
        ("releases.containerd", cluster.releases.containerd.is_some(), no_upstream),
        ("releases.runc", cluster.releases.runc.is_some(), no_upstream),
        ("packages.cri_o_mirror", sources.cri_o_mirror.is_some(), (lacks(Runtime::CriO), "no group runs CRI-O")),
        ("packages.cri_dockerd_url", sources.cri_dockerd.is_some(), (lacks(Runtime::Docker), "no group runs Docker Engine")),
    ];
    let idle = rules.into_iter().filter(|(_, is_set, (is_idle, _))| *is_set && *is_idle);
    let mut warnings: Vec<String> = idle.map(|(key, _, (_, why))| format!("{key} has no effect: {why}")).collect();
    for (group, _, scaling) in cluster.scaled() {
        if scaling.spot && (1..=scaling.on_demand_base).contains(&scaling.max) {
            warnings.push(format!("instance group {}: `spot` has no effect: `on_demand_base` is not below `max`", group.name));
        }
    }
    warnings
}
