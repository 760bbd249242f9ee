//! IAM roles of machines: which there are, what they are called, and what they may do.

use serde_json::{Value, json};

use crate::cluster::{Cluster, InstanceGroup, Role};
use crate::desired::addons::{Policy, list_enabled};
use crate::desired::machines::digest;

/// The path of roles and instance profiles, to which the operator's policy is limited.
pub const PATH: &str = "/kubewright/";

pub fn path(cluster: &Cluster) -> &str {
    cluster.iam.role_path.as_deref().unwrap_or(PATH)
}

/// The name of a role's inline policy.
pub const POLICY: &str = "kubewright";
/// Bastions never have one.
pub const ROLES: [Role; 3] = [Role::ControlPlane, Role::Node, Role::Runner];

/// The beginning of the `Sid` of those statements that keep the EBS driver from the volumes of others.
pub const DENIES_OTHER_VOLUMES: &str = "OtherVolumes";

/// Where the statements for Auto Scaling groups stand among those of add-ons.
const POSITION_OF_SCALING: u8 = 3;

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
    let has_policy = list_addon_policies(cluster, role).next().is_some();
    let scales = !super::scaling::statements(cluster, role, "").is_empty();
    has_policy || scales || !own_statements(cluster, role).is_empty() || !managed(cluster, role, "").is_empty()
}

/// Whether a group's machines get the cluster's own instance profile.
pub fn is_for(cluster: &Cluster, group: &InstanceGroup) -> bool {
    group.launch().is_some_and(|launch| launch.instance_profile.is_none()) && asks(cluster, group.role)
}

pub fn is_wanted(cluster: &Cluster, role: Role) -> bool {
    (role == Role::Runner && cluster.runner.is_some()) || cluster.groups_of(role).any(|group| is_for(cluster, group))
}

/// EC2 alone may assume it.
pub fn trust(partition: &str) -> Value {
    let service = if partition == "aws-cn" { "ec2.amazonaws.com.cn" } else { "ec2.amazonaws.com" };
    document(vec![json!({"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"})])
}

/// ARNs of the policies that are attached.
pub fn managed(cluster: &Cluster, role: Role, partition: &str) -> Vec<String> {
    let mut all = match role {
        Role::ControlPlane => cluster.iam.control_plane_policies.clone(),
        Role::Node => cluster.iam.node_policies.clone(),
        Role::Bastion | Role::Etcd | Role::Runner => vec![],
    };
    let of_addons = list_addon_policies(cluster, role).filter_map(|policy| policy.managed);
    all.extend(of_addons.map(|name| format!("arn:{partition}:iam::aws:policy/{name}")));
    all
}

/// The inline policy; `None`: it has none.
pub fn policy(cluster: &Cluster, role: Role, uid: &str, partition: &str) -> Option<Value> {
    let mut parts = vec![(POSITION_OF_SCALING, super::scaling::statements(cluster, role, uid))];
    parts
        .extend(list_addon_policies(cluster, role).map(|policy| (policy.position, (policy.statements)(cluster, uid, partition))));
    parts.sort_by_key(|(position, _)| *position);
    let mut statements: Vec<Value> = parts.into_iter().flat_map(|(_, part)| part).collect();
    statements.extend(own_statements(cluster, role));
    (!statements.is_empty()).then(|| document(statements))
}

/// Add-ons without a pod role use that of the control-plane nodes.
fn list_addon_policies(cluster: &Cluster, role: Role) -> impl Iterator<Item = Policy> {
    list_enabled(cluster)
        .filter(move |addon| role.serves_api() && addon.find_pod_role(cluster).is_none())
        .filter_map(|addon| addon.policy)
}

/// Those that workers may have too: for pulls from ECR, and the spec's.
fn own_statements(cluster: &Cluster, role: Role) -> Vec<Value> {
    let of_spec = match role {
        Role::ControlPlane => &cluster.iam.control_plane_statements,
        Role::Node => &cluster.iam.node_statements,
        Role::Bastion | Role::Etcd | Role::Runner => return vec![],
    };
    cluster
        .features
        .ecr
        .then(|| allow("PullsFromEcr", ecr_calls(), json!("*"), None))
        .into_iter()
        .chain(of_spec.clone())
        .collect()
}

pub fn ecr_calls() -> Vec<String> {
    actions("ecr", "BatchCheckLayerAvailability BatchGetImage GetAuthorizationToken GetDownloadUrlForLayer")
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

/// What ELB calls in EC2 with the credentials of whoever creates a load balancer. Every policy that creates one needs them all.
pub fn elb_calls() -> Vec<String> {
    let names = "DescribeAccountAttributes DescribeAddresses DescribeInternetGateways GetSecurityGroupsForVpc
        ValidateSecurityGroupQuotasForInterface";
    actions("ec2", names)
}

/// Whether a released version wrote `have` in place of `wanted`, which is no drift. Those lacked some of [`elb_calls`], and all [`DENIES_OTHER_VOLUMES`].
pub fn is_as_released(have: Option<&Value>, wanted: &Value) -> bool {
    let list_released = |policy: Option<&Value>| {
        let mut statements = policy.and_then(|policy| policy.get("Statement")?.as_array().cloned()).unwrap_or_default();
        statements.retain(|statement| !denies_other_volumes(statement));
        for list in statements.iter_mut().filter_map(|statement| statement.get_mut("Action")?.as_array_mut()) {
            list.retain(|action| elb_calls().iter().all(|call| action != call));
        }
        statements
    };
    list_released(have) == list_released(Some(wanted))
}

fn denies_other_volumes(statement: &Value) -> bool {
    statement.get("Sid").and_then(Value::as_str).is_some_and(|sid| sid.starts_with(DENIES_OTHER_VOLUMES))
}

/// Whether this inline policy keeps the EBS driver from the volumes of others.
pub fn has_volume_denial(policy: Option<&Value>) -> bool {
    policy.and_then(|policy| policy.get("Statement")?.as_array()).is_some_and(|all| all.iter().any(denies_other_volumes))
}
