//! IAM roles of machines: which there are, what they are called, and what they may do.

use serde_json::{Value, json};

use crate::cluster::{Bucket, Cluster, InstanceGroup, Role, Schedule};
use crate::desired::machines::digest;
use crate::desired::tags;

/// The path of roles and instance profiles, to which the operator's policy is limited.
pub const PATH: &str = "/kubewright/";
/// The name of a role's inline policy.
pub const POLICY: &str = "kubewright";
/// Bastions never have one.
pub const ROLES: [Role; 2] = [Role::ControlPlane, Role::Node];

/// Who may assume a role, and what it may do.
#[derive(Default)]
pub struct Permissions {
    pub trust: Value,
    /// The inline policy.
    pub policy: Option<Value>,
    /// ARNs of managed policies.
    pub managed: Vec<String>,
}

/// The name of a role and of its instance profile. IAM has no regions, and at most 64 characters.
pub fn name(cluster: &str, region: &str, role: Role) -> String {
    format!("{}.{cluster:.41}-{:.8}", role.as_str(), digest(&format!("{cluster} {region}")))
}

/// Whether machines of a role ask something of AWS.
pub fn asks(cluster: &Cluster, role: Role) -> bool {
    let has_policy = role.serves_api() && (cluster.features.cloud_controller || cluster.schedule.is_some());
    let scales = !super::scaling::statements(cluster, role, "").is_empty();
    has_policy || scales || !own_statements(cluster, role).is_empty() || !managed(cluster, role, "").is_empty()
}

/// Whether a group's machines get the cluster's own instance profile.
pub fn is_for(cluster: &Cluster, group: &InstanceGroup) -> bool {
    group.launch().is_some_and(|launch| launch.instance_profile.is_none()) && asks(cluster, group.role)
}

pub fn is_wanted(cluster: &Cluster, role: Role) -> bool {
    cluster.groups_of(role).any(|group| is_for(cluster, group))
}

/// EC2 alone may assume it.
pub fn trust(partition: &str) -> Value {
    let service = if partition == "aws-cn" { "ec2.amazonaws.com.cn" } else { "ec2.amazonaws.com" };
    document(vec![json!({"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"})])
}

/// ARNs of the policies that are attached. The driver's is AWS's own, since copies of it go stale (eksctl-io/eksctl#8422).
/// Unlike its first version, it is not under the path `service-role`.
pub fn managed(cluster: &Cluster, role: Role, partition: &str) -> Vec<String> {
    let mut all = match role {
        Role::ControlPlane => cluster.iam.control_plane_policies.clone(),
        Role::Node => cluster.iam.node_policies.clone(),
        Role::Bastion | Role::Etcd => vec![],
    };
    if role.serves_api() && cluster.features.volumes {
        all.push(format!("arn:{partition}:iam::aws:policy/AmazonEBSCSIDriverPolicyV2"));
    }
    all
}

/// The inline policy; `None`: it has none.
pub fn policy(cluster: &Cluster, role: Role, uid: &str, partition: &str) -> Option<Value> {
    let mut statements = vec![];
    if cluster.features.cloud_controller {
        statements.extend(cloud_controller(&cluster.name, partition));
    }
    if let Some(bucket) = cluster.schedule.as_ref().and_then(|schedule| schedule.bucket.as_ref()) {
        statements.extend(snapshots(bucket, &cluster.name, uid, partition));
    }
    statements.retain(|_| role.serves_api());
    statements.extend(super::scaling::statements(cluster, role, uid));
    statements.extend(own_statements(cluster, role));
    (!statements.is_empty()).then(|| document(statements))
}

/// Those that workers may have too: for pulls from ECR, and the spec's.
fn own_statements(cluster: &Cluster, role: Role) -> Vec<Value> {
    let of_spec = match role {
        Role::ControlPlane => &cluster.iam.control_plane_statements,
        Role::Node => &cluster.iam.node_statements,
        Role::Bastion | Role::Etcd => return vec![],
    };
    let pulls = actions("ecr", "BatchCheckLayerAvailability BatchGetImage GetAuthorizationToken GetDownloadUrlForLayer");
    cluster.features.ecr.then(|| allow("PullsFromEcr", pulls, json!("*"), None)).into_iter().chain(of_spec.clone()).collect()
}

pub fn document(statements: Vec<Value>) -> Value {
    json!({"Version": "2012-10-17", "Statement": statements})
}

pub fn allow(sid: &str, actions: Vec<String>, resource: Value, condition: Option<Value>) -> Value {
    let mut statement = json!({"Sid": sid, "Effect": "Allow", "Action": actions, "Resource": resource});
    if let (Some(condition), Some(fields)) = (condition, statement.as_object_mut()) {
        fields.insert("Condition".to_owned(), condition);
    }
    statement
}

pub fn actions(service: &str, names: &str) -> Vec<String> {
    names.split_whitespace().map(|name| format!("{service}:{name}")).collect()
}

/// A policy as released versions wrote it, so that a role which still has that is not taken for changed by hand.
pub fn as_released(policy: &Value) -> Value {
    let added = actions("ec2", "DescribeAccountAttributes DescribeAddresses DescribeInternetGateways GetSecurityGroupsForVpc");
    let mut policy = policy.clone();
    let statements = policy.get_mut("Statement").and_then(Value::as_array_mut).into_iter().flatten();
    for list in statements.filter_map(|statement| statement.get_mut("Action")?.as_array_mut()) {
        list.retain(|action| added.iter().all(|new| action != new));
    }
    policy
}

/// It changes only what has the cluster's tag.
fn cloud_controller(cluster: &str, partition: &str) -> Vec<Value> {
    let both = |ec2, balancing| [actions("ec2", ec2), actions("elasticloadbalancing", balancing)].concat();
    let equals = |key: &str, value: &str| Some(json!({"StringEquals": {key: value}}));
    let tagged = |by: &str| equals(&format!("aws:{by}/{}", tags::of_kubernetes(cluster)), "owned");
    // Until an account has had a load balancer, ELB reads EC2 in the caller's name (kubernetes/cloud-provider-aws#59).
    let reads = both(
        "DescribeAccountAttributes DescribeAddresses DescribeAvailabilityZones DescribeInstances DescribeInternetGateways
         DescribeRegions DescribeRouteTables DescribeSecurityGroups DescribeSubnets DescribeVpcs GetSecurityGroupsForVpc",
        "DescribeListeners DescribeLoadBalancerAttributes DescribeLoadBalancerPolicies DescribeLoadBalancers
         DescribeTargetGroupAttributes DescribeTargetGroups DescribeTargetHealth",
    );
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

/// Control planes write and drop their own snapshots. They read no object, and touch neither other snapshots nor the state.
fn snapshots(bucket: &Bucket, cluster: &str, uid: &str, partition: &str) -> Vec<Value> {
    let (arn, folder) = (format!("arn:{partition}:s3:::{}", bucket.name), bucket.snapshots(cluster));
    let own = format!("{arn}/{folder}/*{}.*", Schedule::mark(uid));
    let inside = json!({"StringEquals": {"s3:prefix": format!("{folder}/")}});
    let mut all = vec![
        allow("SnapshotsWrite", actions("s3", "DeleteObject PutObject"), json!(own), None),
        allow("SnapshotsList", actions("s3", "ListBucket"), json!(arn), Some(inside)),
    ];
    if bucket.kms_key.is_some() {
        // The key may be named by an alias, which is no resource of a policy.
        let of_bucket = json!({"StringLike": {"kms:EncryptionContext:aws:s3:arn": [arn, own]}});
        all.push(allow("SnapshotsEncrypt", actions("kms", "GenerateDataKey"), json!("*"), Some(of_bucket)));
    }
    all
}
