//! The permissions boundary that `export iam-policy` prints: the most that a role of one cluster may ever do.
//!
//! Whoever may write a role's policy gets whatever its boundary allows. So this one allows what kubewright's features need, and
//! what the spec adds. It covers features that are off too, so that switching one on needs no administrator.
//! The exceptions are the domains of external-dns, which cannot be known beforehand, and ECR, which has the images of the whole account.

use serde_json::{Value, json};

use crate::cluster::{Bucket, Cluster};
use crate::desired::addons::{external_dns, load_balancer_controller};
use crate::desired::roles::{actions, allow, document};
use crate::desired::{ResourceId, scaling, tags};

/// IAM's quota for a managed policy, in characters without white space.
pub const MAX_SIZE: usize = 6144;

pub fn name(cluster: &str) -> String {
    format!("kubewright-{cluster}-boundary")
}

pub fn arn(cluster: &str, partition: &str, account: &str) -> String {
    format!("arn:{partition}:iam::{account}:policy/{}", name(cluster))
}

/// The runner needs far more than any other role, and both together would not fit into one policy.
pub const OF_RUNNER: &str = "-runner";

/// The ARN of the boundary that a role gets. A boundary of the user's own is that of all roles.
pub fn choose(cluster: &Cluster, role: &ResourceId) -> Option<String> {
    let ending = if role.is_of_runner() && is_named_by(cluster) { OF_RUNNER } else { "" };
    cluster.iam.permissions_boundary.as_ref().map(|arn| format!("{arn}{ending}"))
}

/// Whether the spec names this boundary, rather than none or one of the user's own.
pub fn is_named_by(cluster: &Cluster) -> bool {
    let ending = format!(":policy/{}", name(&cluster.name));
    cluster.iam.permissions_boundary.as_ref().is_some_and(|arn| arn.ends_with(&ending))
}

/// The cluster for which the spec's boundary was exported, if that is another one.
pub fn find_other_owner(cluster: &Cluster) -> Option<&str> {
    let (_, policy) = cluster.iam.permissions_boundary.as_ref()?.split_once(":policy/kubewright-")?;
    policy.strip_suffix("-boundary").filter(|owner| *owner != cluster.name)
}

/// The managed policies that the spec attaches. Their content is unknown, so this boundary cannot cover them.
pub fn uncovered_policies(cluster: &Cluster) -> Vec<&str> {
    let iam = &cluster.iam;
    let of_pods = iam.pod_roles.iter().flat_map(|role| &role.policies);
    iam.control_plane_policies.iter().chain(&iam.node_policies).chain(of_pods).map(String::as_str).collect()
}

/// What the spec itself allows its roles. A `Deny` is for one role only, and a `Sid` may occur in several.
pub fn spec_statements(cluster: &Cluster) -> Vec<Value> {
    let iam = &cluster.iam;
    let of_pods = iam.pod_roles.iter().flat_map(|role| &role.statements);
    let all = iam.control_plane_statements.iter().chain(&iam.node_statements).chain(of_pods);
    let mut allowed = vec![];
    for mut statement in all.filter(|statement| statement.get("Effect") == Some(&json!("Allow"))).cloned() {
        if let Some(fields) = statement.as_object_mut() {
            fields.shift_remove("Sid");
        }
        if !allowed.contains(&statement) {
            allowed.push(statement);
        }
    }
    allowed
}

/// `state` is the state store, if that is a bucket.
pub fn policy(cluster: &Cluster, state: Option<&Bucket>) -> Value {
    let mut statements = vec![reads(cluster.features.ecr)];
    statements.extend(controllers(&cluster.name));
    statements.extend(groups(&cluster.name));
    statements.extend(state.into_iter().flat_map(|bucket| snapshots(bucket, &cluster.name)));
    statements.extend(spec_statements(cluster));
    statements.extend(external_dns::build_statements(&cluster.features.external_dns));
    let of_ingress = load_balancer_controller::build_boundary_statements(&cluster.name);
    let whole = document([statements.as_slice(), &of_ingress].concat());
    // A feature that is off does not take the room of the spec's statements.
    if cluster.features.load_balancer_controller || whole.to_string().len() <= MAX_SIZE { whole } else { document(statements) }
}

/// `ec2:Describe*` would include the user data of every instance.
fn reads(pulls_from_ecr: bool) -> Value {
    let of_ec2 = "DescribeAvailabilityZones DescribeImages DescribeInstances DescribeInstanceTypes DescribeLaunchTemplateVersions
        DescribeRegions DescribeRouteTables DescribeSecurityGroups DescribeSnapshots DescribeSubnets DescribeVolume* DescribeVpcs
        GetInstanceTypesFromInstanceRequirements";
    let all = [
        actions("ec2", of_ec2),
        super::roles::elb_calls(),
        actions("autoscaling", "Describe*"),
        actions("elasticloadbalancing", "Describe*"),
        if pulls_from_ecr { super::roles::ecr_calls() } else { vec![] },
    ];
    allow("Read", all.concat(), json!("*"), None)
}

/// The cloud controller and the EBS CSI driver put Kubernetes' tag of the cluster on what they create.
fn controllers(cluster: &str) -> Vec<Value> {
    let both = |ec2, balancing| [actions("ec2", ec2), actions("elasticloadbalancing", balancing)].concat();
    let tagged = |by: &str| Some(json!({"StringEquals": {format!("aws:{by}/{}", tags::of_kubernetes(cluster)): "owned"}}));
    let creates = "CopyVolumes CreateSecurityGroup CreateSnapshot CreateVolume";
    let changes = "AttachVolume AuthorizeSecurityGroupIngress CopyVolumes CreateSnapshot CreateTags CreateVolume
        DeleteSecurityGroup DeleteSnapshot DeleteTags DeleteVolume DetachVolume EnableFastSnapshotRestores LockSnapshot
        ModifyVolume RevokeSecurityGroupIngress";
    let in_create = |service: &str| Some(json!({"Null": {format!("{service}:CreateAction"): "false"}}));
    let of_service = json!({"StringEquals": {"iam:AWSServiceName": "elasticloadbalancing.amazonaws.com"}});
    let through_ec2 = json!({"StringLike": {"kms:ViaService": "ec2.*"}});
    vec![
        allow("Create", both(creates, "CreateListener CreateLoadBalancer CreateTargetGroup"), json!("*"), tagged("RequestTag")),
        allow("CreateInVpc", both("CreateSecurityGroup", ""), json!("arn:*:ec2:*:*:vpc/*"), None),
        allow("Change", both(changes, "*"), json!("*"), tagged("ResourceTag")),
        allow("TagWhenCreating", both("CreateTags", ""), json!("*"), in_create("ec2")),
        allow("TagLoadBalancers", both("", "AddTags"), json!("*"), in_create("elasticloadbalancing")),
        allow("ServiceRole", actions("iam", "CreateServiceLinkedRole"), json!("*"), Some(of_service)),
        allow("EncryptVolumes", volume_key_actions(), json!("*"), Some(through_ec2)),
    ]
}

/// What EBS asks of a customer managed key, in the name of whoever creates or attaches a volume.
pub fn volume_key_actions() -> Vec<String> {
    actions("kms", "CreateGrant Decrypt DescribeKey GenerateDataKeyWithoutPlaintext ReEncrypt*")
}

fn groups(cluster: &str) -> [Value; 2] {
    let changes = "CompleteLifecycleAction RecordLifecycleActionHeartbeat SetDesiredCapacity SetInstanceHealth
        TerminateInstanceInAutoScalingGroup";
    let own = json!({"StringEquals": {format!("aws:ResourceTag/{}", tags::CLUSTER): cluster}});
    let audience = json!({"ForAllValues:StringEquals": {"sts:IdentityTokenAudience": scaling::audience(cluster)}});
    [
        allow("Scale", actions("autoscaling", changes), json!("*"), Some(own)),
        allow("Join", actions("sts", "GetWebIdentityToken"), json!("*"), Some(audience)),
    ]
}

fn snapshots(bucket: &Bucket, cluster: &str) -> [Value; 2] {
    let arn = format!("arn:*:s3:::{}", bucket.name);
    let places = json!([arn, format!("{arn}/{}/*", bucket.snapshots(cluster))]);
    [
        allow("Snapshots", actions("s3", "DeleteObject ListBucket PutObject"), places.clone(), None),
        allow_keys_of("EncryptSnapshots", &places),
    ]
}

/// Any KMS key, for these objects of S3. Under an S3 Bucket Key, the bucket itself has to be among them.
pub fn allow_keys_of(sid: &str, places: &Value) -> Value {
    let of_bucket = json!({"StringLike": {"kms:EncryptionContext:aws:s3:arn": places}});
    allow(sid, actions("kms", "Decrypt GenerateDataKey"), json!("*"), Some(of_bucket))
}
