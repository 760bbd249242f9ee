//! The IAM policies of whoever runs kubewright, made from the list of its calls. The first is for every cluster, the others for features.

pub mod denial;
mod isolation;
pub mod packing;
pub mod reads;
mod runner;
pub mod stack;
pub mod tailored;

use serde_json::{Value, json};

use super::calls::{self, CALLS, Grant, Part, advisory};
use crate::desired::roles::{PATH, allow, document, elb_calls};
use crate::desired::tags;

/// For the cost and the checks of a plan, and the default machine type. They only inform and never fail a command, so [`CALLS`] does not list them.
pub const ADVISORY: [&str; 4] = [
    "pricing:GetProducts",
    "freetier:GetAccountPlanState",
    "servicequotas:GetServiceQuota",
    "ec2:DescribeVpcBlockPublicAccessOptions",
];

/// The least that kubewright needs: one hosted zone, one state bucket (`None`: the state is in a folder), and EC2 objects that
/// carry [`tags::CLUSTER_UID`]. A group with an instance profile needs `iam:PassRole` for that profile's role besides; which
/// role that is, only the user knows.
pub fn iam_policy(bucket: Option<&str>, hosted_zone: &str) -> Value {
    let mut statements = [ec2_statements(), zone_statements(hosted_zone, None)].concat();
    if let Some(bucket) = bucket {
        let arn = format!("arn:*:s3:::{bucket}");
        statements.push(allow("Bucket", names(|grant| grant == Grant::Bucket), json!(arn), None));
        statements.push(allow("Objects", names(|grant| grant == Grant::Objects), json!(format!("{arn}/*")), None));
    }
    document(statements)
}

fn ec2_statements() -> Vec<Value> {
    let mut statements = vec![allow("Everywhere", names(|grant| matches!(grant, Grant::Everywhere(_))), json!("*"), None)];
    statements.push(allow("Prices", ADVISORY.map(String::from).into(), json!("*"), None));
    let mut creating = Vec::new();
    for call in CALLS {
        let Grant::Creates { made, from } = call.grant else { continue };
        creating.push(call.action);
        let action = || vec![call.name()];
        statements.push(allow(&format!("{}Made", call.action), action(), arns(made), Some(is_requested())));
        if !from.is_empty() {
            statements.push(allow(&format!("{}From", call.action), action(), arns(from), None));
        }
    }
    let tagging = || names(|grant| grant == Grant::Tagging);
    let in_create = json!({ "StringEquals": { "ec2:CreateAction": creating } });
    statements.push(allow("TagWhenCreating", tagging(), json!("*"), Some(in_create)));
    let on_owned = names(|grant| matches!(grant, Grant::Owned | Grant::Tagging));
    statements.push(allow("Owned", on_owned, json!("*"), has(tags::CLUSTER_UID)));
    statements
}

fn zone_statements(hosted_zone: &str, condition: Option<Value>) -> Vec<Value> {
    let zone = json!(format!("arn:*:route53:::hostedzone/{hosted_zone}"));
    vec![
        allow("HostedZone", names(|grant| grant == Grant::HostedZone), zone, condition),
        allow("RecordChange", names(|grant| grant == Grant::RecordChange), json!("arn:*:route53:::change/*"), None),
    ]
}

/// For clusters whose machines have roles. Whoever may give a role permissions can become an administrator, unless it has a boundary.
pub fn roles_policy(boundary: &str) -> Value {
    let own = json!(["role", "instance-profile"].map(|kind| format!("arn:*:iam::*:{kind}{PATH}*")));
    document(role_statements(&own, own.clone(), json!({"StringEquals": {"iam:PermissionsBoundary": boundary}})))
}

fn role_statements(own: &Value, passed: Value, bounded: Value) -> Vec<Value> {
    vec![
        // A role that does not exist has no path: IAM would refuse to say so.
        allow("ReadRoles", of(Part::ReadRoles), json!("*"), None),
        allow("Roles", of(Part::Roles), own.clone(), None),
        allow("WithinBoundary", of(Part::Bounded), own.clone(), Some(bounded)),
        allow_passing(passed),
        allow("Machines", of(Part::Machines), json!("*"), has(tags::CLUSTER_UID)),
    ]
}

fn allow_passing(roles: Value) -> Value {
    let to_ec2 = json!({"StringLike": {"iam:PassedToService": "ec2.amazonaws.com*"}});
    allow("PassRoles", vec!["iam:PassRole".into()], roles, Some(to_ec2))
}

/// For the delete of a cluster in which Kubernetes has made load balancers or volumes.
pub fn leftovers_policy(cluster: &str) -> Value {
    let deletes = || [of(Part::Balancers), vec![calls::DELETE_SECURITY_GROUP.name()]].concat();
    let is = |key: &str, value: &str| Some(json!({"StringEquals": {format!("aws:ResourceTag/{key}"): value}}));
    document(vec![
        allow("ReadLeftovers", of(Part::ReadLeftovers), json!("*"), None),
        allow("OfCloudController", deletes(), json!("*"), is(&tags::of_kubernetes(cluster), "owned")),
        allow("OfLoadBalancerController", deletes(), json!("*"), is("elbv2.k8s.aws/cluster", cluster)),
        allow("Volumes", of(Part::Volumes), json!("*"), has(tags::CLAIMED_IN)),
    ])
}

/// For clusters with `etcd.volume`.
pub fn etcd_volume_policy() -> Value {
    let changes = [of(Part::EtcdVolumes), vec![calls::DELETE_VOLUME.name()]].concat();
    document(vec![
        allow("Read", vec![calls::DESCRIBE_VOLUMES.name()], json!("*"), None),
        allow("Owned", changes, json!("*"), has(tags::CLUSTER_UID)),
    ])
}

/// For clusters whose API has a load balancer. A listener has no tags, so its name alone limits who deletes it.
pub fn balancer_policy() -> Value {
    let kinds = ["loadbalancer/net", "listener/net", "targetgroup"];
    let own = || json!(kinds.map(|kind| format!("arn:*:elasticloadbalancing:*:*:{kind}/api-*")));
    let shared =
        [&calls::DESCRIBE_LOAD_BALANCERS, &calls::DESCRIBE_TAGS, &calls::DESCRIBE_TARGET_GROUPS, &calls::DESCRIBE_TARGET_HEALTH];
    let reads = shared
        .map(calls::Call::name)
        .into_iter()
        .chain([calls::DESCRIBE_LOAD_BALANCER_ATTRIBUTES.name()])
        .chain(of(Part::ReadApi))
        .chain(elb_calls());
    // ELB creates its own role with an account's first load balancer, in the caller's name.
    let of_service = json!({"StringEquals": {"iam:AWSServiceName": "elasticloadbalancing.amazonaws.com"}});
    let in_create = json!({"Null": {"elasticloadbalancing:CreateAction": "false"}});
    document(vec![
        allow("Read", reads.collect(), json!("*"), None),
        allow("ServiceRole", vec!["iam:CreateServiceLinkedRole".into()], json!("*"), Some(of_service)),
        allow("Make", of(Part::MakeApi), own(), Some(is_requested())),
        allow("TagWhenCreating", vec![calls::ADD_TAGS.name()], own(), Some(in_create)),
        allow("Owned", [of(Part::Api), of(Part::Balancers)].concat(), own(), has(tags::CLUSTER_UID)),
        allow("Listeners", vec![calls::DELETE_LISTENER.name()], own(), None),
    ])
}

/// For dual-stack clusters.
pub fn ipv6_policy() -> Value {
    let in_create = json!({"StringEquals": {"ec2:CreateAction": calls::CREATE_EGRESS_ONLY_GATEWAY.action}});
    document(vec![
        allow("Read", vec![calls::DESCRIBE_EGRESS_ONLY_GATEWAYS.name()], json!("*"), None),
        allow("RangeFrom", vec![calls::CREATE_VPC.name()], arns(&["ipv6pool-ec2"]), None),
        allow("Make", of(Part::MakeIpv6), arns(&["egress-only-internet-gateway"]), Some(is_requested())),
        allow("MakeIn", of(Part::MakeIpv6), arns(&["vpc"]), has(tags::CLUSTER_UID)),
        allow("TagWhenCreating", vec![calls::CREATE_TAGS.name()], json!("*"), Some(in_create)),
        allow("Owned", of(Part::Ipv6), json!("*"), has(tags::CLUSTER_UID)),
    ])
}

/// For clusters with Auto Scaling groups, besides [`roles_policy`]. AWS checks that whoever makes or changes a group could launch its machines.
pub fn scaling_policy(cluster: &str) -> Value {
    let groups = json!(format!("arn:*:autoscaling:*:*:autoScalingGroup:*:autoScalingGroupName/*.{cluster}"));
    let launched = arns(&["instance", "network-interface", "snapshot", "spot-instances-request", "volume"]);
    let in_create =
        json!({"StringEquals": {"ec2:CreateAction": [calls::CREATE_LAUNCH_TEMPLATE.action, calls::CREATE_IMAGE.action]}});
    let from_template = json!({"ArnLike": {"ec2:LaunchTemplate": "arn:*:ec2:*:*:launch-template/*"}});
    let of_service = json!({"StringEquals": {"iam:AWSServiceName": "autoscaling.amazonaws.com"}});
    let on_members =
        [&calls::CREATE_TAGS, &calls::GET_CONSOLE_OUTPUT, &calls::TERMINATE_INSTANCES, &calls::DELETE_LAUNCH_TEMPLATE]
            .map(calls::Call::name);
    document(vec![
        allow("Read", of(Part::ReadScaling), json!("*"), None),
        allow("ServiceRole", vec!["iam:CreateServiceLinkedRole".into()], json!("*"), Some(of_service)),
        allow("Make", of(Part::MakeScaling), json!("*"), Some(is_requested())),
        // Auto Scaling has no key for "while creating". Without the name, any group could be tagged and then changed.
        allow("TagNewGroups", vec![calls::TAG_SCALING_GROUP.name()], groups, Some(is_requested())),
        allow("TagWhenCreating", vec![calls::CREATE_TAGS.name()], json!("*"), Some(in_create)),
        allow("Launch", vec![calls::RUN_INSTANCES.name()], launched, Some(from_template)),
        allow("LaunchFrom", vec![calls::RUN_INSTANCES.name()], arns(&["launch-template"]), has(tags::CLUSTER_UID)),
        allow("Owned", of(Part::Scaling), json!("*"), has(tags::CLUSTER_UID)),
        allow("BakeFrom", of(Part::Images), arns(&["instance"]), has(tags::CLUSTER_UID)),
        allow("Bake", of(Part::Images), arns(&["image", "snapshot"]), None),
        allow("Machines", on_members.into(), json!("*"), has(tags::SCALED_IN)),
    ])
}

/// For clusters with roles for pods, besides [`roles_policy`].
/// `provider` is the issuer's URL without its scheme, and `keys` a pattern of its objects.
pub fn issuer_policy(provider: &str, bucket: &str, keys: &str) -> Value {
    let objects = [&calls::S3_GET_OBJECT, &calls::S3_PUT_OBJECT, &calls::S3_DELETE_OBJECT].map(calls::Call::name);
    let checks = [&advisory::GET_POLICY_STATUS, &advisory::GET_PUBLIC_ACCESS_BLOCK].map(calls::Call::name);
    document(vec![
        allow("Provider", of(Part::Provider), json!(format!("arn:*:iam::*:oidc-provider/{provider}")), None),
        allow("Check", checks.into(), json!(format!("arn:*:s3:::{bucket}")), None),
        allow("Documents", objects.into(), json!(format!("arn:*:s3:::{bucket}/{keys}")), None),
    ])
}

/// The condition of a create.
fn is_requested() -> Value {
    json!({"Null": {format!("aws:RequestTag/{}", tags::CLUSTER_UID): "false"}})
}

fn has(tag: &str) -> Option<Value> {
    Some(json!({"Null": {format!("aws:ResourceTag/{tag}"): "false"}}))
}

fn of(part: Part) -> Vec<String> {
    names(|grant| grant == Grant::Apart(part))
}

/// All actions without resources and conditions, for emulators that know neither.
pub fn iam_policy_of_actions() -> Value {
    let actions = names(|_| true);
    document(vec![allow("Actions", actions, json!("*"), None)])
}

fn names(wanted: impl Fn(Grant) -> bool) -> Vec<String> {
    CALLS.iter().filter(|call| wanted(call.grant)).map(|call| call.name()).collect()
}

fn arns(kinds: &[&str]) -> Value {
    kinds.iter().map(|kind| format!("arn:*:ec2:*:*:{kind}/*")).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_policy_has_every_action_and_fits_into_a_managed_policy() {
        let policy =
            iam_policy(Some("a-bucket-with-quite-a-long-name-of-sixty-three-characters-in-all"), "Z0123456789ABCDEFGHIJ");
        let text = policy.to_string();
        // Quota of IAM: 6,144 characters without white space.
        assert!(text.len() <= 6144, "{}", text.len());
        let statements = policy["Statement"].as_array().unwrap();
        let mut allowed = BTreeSet::new();
        let mut sids = BTreeSet::new();
        for statement in statements {
            let sid = statement["Sid"].as_str().unwrap();
            assert!(sids.insert(sid) && sid.chars().all(|c| c.is_ascii_alphanumeric()), "{sid}");
            let unlimited = statement["Resource"] == "*" && statement.get("Condition").is_none();
            for action in
                statement["Action"].as_array().unwrap().iter().filter(|action| ADVISORY.iter().all(|name| *action != name))
            {
                let action = action.as_str().unwrap().to_owned();
                let call = CALLS.iter().find(|call| call.name() == action).unwrap();
                assert!(!unlimited || matches!(call.grant, Grant::Everywhere(_)), "{action} has no limit");
                allowed.insert(action);
            }
        }
        let all: BTreeSet<String> = CALLS.iter().map(|call| call.name()).collect();
        assert_eq!(all.len(), CALLS.len(), "an action twice");
        let others = format!(
            "{}{}{}{}",
            roles_policy("boundary"),
            leftovers_policy("cluster"),
            balancer_policy(),
            scaling_policy("cluster")
        ) + &issuer_policy("provider", "bucket", "*").to_string()
            + &ipv6_policy().to_string()
            + &etcd_volume_policy().to_string();
        for call in CALLS {
            let is_apart = matches!(call.grant, Grant::Apart(_));
            assert_eq!(allowed.contains(&call.name()), !is_apart, "{}", call.name());
            assert!(!is_apart || others.contains(&format!("{:?}", call.name())), "{}", call.name());
        }
    }

    #[test]
    fn without_a_bucket_the_policy_has_no_s3() {
        assert!(!iam_policy(None, "Z1").to_string().contains("s3:"));
        let actions = iam_policy_of_actions();
        assert_eq!(actions["Statement"][0]["Action"].as_array().unwrap().len(), CALLS.len());
    }
}
