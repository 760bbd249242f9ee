//! cluster-autoscaler, which sets the capacity of Auto Scaling groups.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Controller, Image, Policy};
use crate::cluster::{Cluster, pins};
use crate::desired::roles::{actions, allow};
use crate::desired::tags;

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.cluster_autoscaler",
    is_wanted: |cluster| cluster.features.cluster_autoscaler,
    template: "cluster-autoscaler",
    values: |cluster, _| {
        json!({
            "cluster": cluster.name, "region": cluster.region(), "ignored_labels": LABELS_THAT_DIFFER,
            "startup_taint": CILIUM_TAINT, "status_taint": FAILED_PODS_TAINT,
        })
    },
    images: &[Image::always("autoscaler", &pins::AUTOSCALER).reserving("address cloud-provider leader-elect")],
    downloads: None,
    policy: Some(Policy { managed: None, position: 4, statements: build_statements }),
    controller: Some(Controller { account: "cluster-autoscaler", wants_pod_role: |cluster| cluster.features.pod_roles }),
    precondition: None,
    users: None,
};

/// A new Node can be Ready before Cilium removes this taint. Unless cluster-autoscaler expects it, it launches another machine for the
/// same pod. Every cluster gets the flag, because one with `cni = "none"` may run Cilium too.
const CILIUM_TAINT: &str = "node.cilium.io/agent-not-ready";

/// cluster-autoscaler expects a group's new Nodes to look like a running one. With this taint, it would launch none.
const FAILED_PODS_TAINT: &str = "kubewright.io/failed-pods";

/// cluster-autoscaler balances only groups whose Nodes have the same labels, apart from these and a list of its own.
const LABELS_THAT_DIFFER: [&str; 5] = [
    "kubewright.io/instance-group",
    "node-restriction.kubernetes.io/kubewright-address",
    "node-restriction.kubernetes.io/kubewright-ipv6",
    "node-restriction.kubernetes.io/kubewright-scaled",
    "topology.k8s.aws/zone-id",
];

fn build_statements(_: &Cluster, uid: &str, _partition: &str) -> Vec<Value> {
    let of_groups = "DescribeAutoScalingGroups DescribeAutoScalingInstances DescribeLaunchConfigurations \
                         DescribeScalingActivities DescribeTags";
    let of_ec2 = "DescribeImages DescribeInstanceTypes DescribeLaunchTemplateVersions GetInstanceTypesFromInstanceRequirements";
    let reads = [actions("autoscaling", of_groups), actions("ec2", of_ec2)].concat();
    let changes = actions("autoscaling", "SetDesiredCapacity TerminateInstanceInAutoScalingGroup");
    let is_own = json!({"StringEquals": {format!("aws:ResourceTag/{}", tags::CLUSTER_UID): uid}});
    vec![allow("AutoscalerReads", reads, json!("*"), None), allow("AutoscalerScales", changes, json!("*"), Some(is_own))]
}
