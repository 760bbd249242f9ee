//! AWS's cloud controller, which creates the load balancers of Services.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Controller, Image, Policy, Users};
use crate::cluster::{Cluster, pins};
use crate::desired::roles::{actions, allow, elb_calls};
use crate::desired::tags;

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.cloud_controller",
    is_wanted: |cluster| cluster.features.cloud_controller,
    template: "cloud-controller",
    values: build_values,
    images: &[Image::always("controller", &pins::CLOUD_CONTROLLER)
        .reserving("bind-address cloud-config cloud-provider cluster-name leader-elect secure-port")],
    downloads: None,
    policy: Some(Policy { managed: None, position: 1, statements: build_statements }),
    controller: Some(Controller {
        account: "aws-cloud-controller-manager",
        wants_pod_role: |cluster| cluster.features.pod_roles,
    }),
    precondition: None,
    users: Some(Users {
        kind: "service",
        field: ".metadata.finalizers[*]",
        value: "service.kubernetes.io/load-balancer-cleanup",
    }),
};

fn build_values(cluster: &Cluster, _uid: &str) -> Value {
    let have_groups = cluster.kubernetes.minor >= 35;
    json!({"cluster": cluster.name, "region": cluster.region(), "balancers_have_groups": have_groups})
}

/// It changes only what has the cluster's tag.
fn build_statements(cluster: &Cluster, _uid: &str, partition: &str) -> Vec<Value> {
    let both = |ec2, balancing| [actions("ec2", ec2), actions("elasticloadbalancing", balancing)].concat();
    let equals = |key: &str, value: &str| Some(json!({"StringEquals": {key: value}}));
    let tagged = |by: &str| equals(&format!("aws:{by}/{}", tags::of_kubernetes(&cluster.name)), "owned");
    let mut reads = both(
        "DescribeAvailabilityZones DescribeInstances DescribeRegions DescribeRouteTables DescribeSecurityGroups DescribeSubnets
         DescribeVpcs",
        "DescribeListeners DescribeLoadBalancerAttributes DescribeLoadBalancerPolicies DescribeLoadBalancers
         DescribeTargetGroupAttributes DescribeTargetGroups DescribeTargetHealth",
    );
    reads.extend(elb_calls());
    let changes = both(
        "AuthorizeSecurityGroupIngress CreateTags DeleteSecurityGroup RevokeSecurityGroupIngress",
        "AddTags ApplySecurityGroupsToLoadBalancer AttachLoadBalancerToSubnets ConfigureHealthCheck CreateListener
         CreateLoadBalancerListeners CreateLoadBalancerPolicy DeleteListener DeleteLoadBalancer DeleteLoadBalancerListeners
         DeleteTargetGroup DeregisterInstancesFromLoadBalancer DeregisterTargets DetachLoadBalancerFromSubnets ModifyListener
         ModifyLoadBalancerAttributes ModifyTargetGroup ModifyTargetGroupAttributes RegisterInstancesWithLoadBalancer
         RegisterTargets SetLoadBalancerPoliciesForBackendServer SetLoadBalancerPoliciesOfListener SetSecurityGroups",
    );
    let creates = both("CreateSecurityGroup", "CreateListener CreateLoadBalancer CreateTargetGroup");
    let in_create = Some(json!({"Null": {"elasticloadbalancing:CreateAction": "false"}}));
    let linked = equals("iam:AWSServiceName", "elasticloadbalancing.amazonaws.com");
    vec![
        allow("ControllerReads", reads, json!("*"), None),
        allow("ControllerChanges", changes, json!("*"), tagged("ResourceTag")),
        allow("ControllerCreates", creates, json!("*"), tagged("RequestTag")),
        allow("ControllerCreatesInVpc", both("CreateSecurityGroup", ""), json!(format!("arn:{partition}:ec2:*:*:vpc/*")), None),
        allow("ControllerTagsGroups", both("CreateTags", ""), json!("*"), equals("ec2:CreateAction", "CreateSecurityGroup")),
        allow("ControllerTagsBalancers", both("", "AddTags"), json!("*"), in_create),
        allow("ControllerLinksRole", actions("iam", "CreateServiceLinkedRole"), json!("*"), linked),
    ]
}
