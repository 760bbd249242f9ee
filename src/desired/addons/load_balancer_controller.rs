//! The AWS Load Balancer Controller, which gives Ingresses an ALB.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Controller, Image, Policy, Users};
use crate::cluster::{Cluster, Manifest, pins};
use crate::desired::roles::{actions, allow};
use crate::desired::tags;

const NAME: &str = "aws-load-balancer-controller";
const REPOSITORY: &str = "https://raw.githubusercontent.com/kubernetes-sigs/aws-load-balancer-controller";
const RESERVED_FLAGS: &str =
    "cluster-name default-tags enable-leader-election health-probe-bind-addr webhook-bind-port webhook-cert-dir";

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.load_balancer_controller",
    is_wanted: |cluster| cluster.features.load_balancer_controller,
    template: "load-balancer-controller",
    values: build_values,
    images: &[Image::always("controller", &pins::LOAD_BALANCER_CONTROLLER).reserving(RESERVED_FLAGS)],
    downloads: Some(list_crds),
    policy: Some(Policy {
        managed: None,
        position: 5,
        statements: |cluster, _, partition| build_statements(&cluster.name, partition),
    }),
    controller: Some(Controller { account: NAME, wants_pod_role: |_| true }),
    precondition: None,
    users: Some(Users {
        kind: "ingress service",
        field: ".metadata.finalizers[*]",
        value: "ingress.k8s.aws/resources group.ingress.k8s.aws/ service.k8s.aws/resources",
    }),
};

fn build_values(cluster: &Cluster, uid: &str) -> Value {
    let mut tags = tags::plain(&cluster.tags);
    // The controller does not start with a tag of its own among these.
    tags.retain(|key, _| !key.contains('=') && !key.contains(".k8s.aws"));
    tags.insert(tags::CLAIMED_IN.into(), uid.into());
    let tags: Vec<String> = tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
    json!({"cluster": cluster.name, "region": cluster.region(), "tags": tags.join(","), "webhook": format!("{NAME}-webhook")})
}

fn list_crds(cluster: &Cluster) -> Vec<Manifest> {
    let version = pins::LOAD_BALANCER_CONTROLLER.for_minor(cluster.kubernetes.minor).version;
    let url = format!("{REPOSITORY}/refs/tags/{version}/helm/{NAME}/crds/crds.yaml");
    vec![Manifest::Url { url, sha256: pins::LOAD_BALANCER_CRDS.into() }]
}

fn list_actions(ec2: &str, balancing: &str) -> Vec<String> {
    [actions("ec2", ec2), actions("elasticloadbalancing", balancing)].concat()
}

fn require(key: &str, value: &str) -> Option<Value> {
    Some(json!({"StringEquals": {key: value}}))
}

/// Unlike the project's own policy, it changes only what has this cluster's tags.
fn build_statements(cluster: &str, partition: &str) -> Vec<Value> {
    let of_ec2 =
        "DescribeAccountAttributes DescribeAddresses DescribeAvailabilityZones DescribeInstances DescribeInternetGateways
        DescribeRouteTables DescribeSecurityGroups DescribeSubnets DescribeVpcs GetSecurityGroupsForVpc";
    let rules = actions("ec2", "AuthorizeSecurityGroupIngress RevokeSecurityGroupIngress");
    let of_nodes = require(&format!("aws:ResourceTag/{}", tags::of_kubernetes(cluster)), "owned");
    let in_create = Some(json!({"Null": {"elasticloadbalancing:CreateAction": "false"}}));
    let linked = require("iam:AWSServiceName", "elasticloadbalancing.amazonaws.com");
    let mut statements = vec![
        allow("IngressReads", list_actions(of_ec2, "Describe*"), json!("*"), None),
        allow("IngressOpensNodes", rules, json!("*"), of_nodes),
        allow(
            "IngressCreatesInVpc",
            actions("ec2", "CreateSecurityGroup"),
            json!(format!("arn:{partition}:ec2:*:*:vpc/*")),
            None,
        ),
        allow("IngressTagsGroups", actions("ec2", "CreateTags"), json!("*"), require("ec2:CreateAction", "CreateSecurityGroup")),
        allow("IngressTagsBalancers", list_actions("", "AddTags"), json!("*"), in_create),
        allow("IngressLinksRole", actions("iam", "CreateServiceLinkedRole"), json!("*"), linked),
    ];
    statements.extend(build_further_statements(cluster, "ValidateSecurityGroupQuotasForInterface"));
    statements
}

/// What it needs beyond the permissions boundary of the cloud controller.
pub fn build_boundary_statements(cluster: &str) -> [Value; 3] {
    build_further_statements(cluster, "")
}

fn build_further_statements(cluster: &str, more_reads: &str) -> [Value; 3] {
    let tagged = |by: &str| require(&format!("aws:{by}/elbv2.k8s.aws/cluster"), cluster);
    let of_ec2 = format!("DescribeNetworkInterfaces DescribeTags DescribeVpcPeeringConnections {more_reads}");
    let reads = [actions("ec2", &of_ec2), actions("acm", "DescribeCertificate ListCertificates")].concat();
    let creates = list_actions("CreateSecurityGroup", "CreateLoadBalancer CreateTargetGroup");
    let changes = "AuthorizeSecurityGroupIngress CreateTags DeleteSecurityGroup DeleteTags RevokeSecurityGroupIngress";
    [
        allow("IngressDiscovers", reads, json!("*"), None),
        allow("IngressCreates", creates, json!("*"), tagged("RequestTag")),
        allow("IngressChanges", list_actions(changes, "*"), json!("*"), tagged("ResourceTag")),
    ]
}
