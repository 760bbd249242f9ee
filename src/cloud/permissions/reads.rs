//! The parts of the operator's policies that a dry run needs, and that `repair` needs.

use serde_json::{Value, json};

use crate::cluster::Bucket;
use crate::desired::roles::document;

fn is_read(action: &Value) -> bool {
    let name = action.as_str().and_then(|action| action.split_once(':')).map_or("", |(_, name)| name);
    // The last is for a state that KMS encrypts.
    ["Describe", "Get", "List", "Decrypt"].iter().any(|verb| name.starts_with(verb))
}

/// It replaces machines, publishes their addresses and writes the state. It changes no network, security group or role.
fn is_for_repair(action: &Value) -> bool {
    const CHANGES: [&str; 13] = [
        "ec2:RunInstances",
        "ec2:RebootInstances",
        "ec2:StartInstances",
        "ec2:TerminateInstances",
        "ec2:ModifyInstanceAttribute",
        "ec2:CreateTags",
        "iam:PassRole",
        "route53:ChangeResourceRecordSets",
        "elasticloadbalancing:RegisterTargets",
        "elasticloadbalancing:DeregisterTargets",
        "autoscaling:DetachInstances",
        "s3:PutObject",
        "s3:DeleteObject",
    ];
    is_read(action) || action.as_str().is_some_and(|action| CHANGES.contains(&action) || action.starts_with("kms:"))
}

type Policies = Vec<(&'static str, Value)>;

pub fn keep_reads(policies: Policies) -> Policies {
    keep(policies, is_read)
}

pub fn keep_repairs(policies: Policies) -> Policies {
    // It deletes etcd's volumes, but none of a PVC.
    let (of_etcd, others) = policies.into_iter().partition(|(name, _)| *name == "etcd");
    [keep(others, is_for_repair), of_etcd].concat()
}

/// Statements and policies without such an action are dropped.
fn keep(mut policies: Policies, is_kept: fn(&Value) -> bool) -> Policies {
    policies.retain_mut(|(_, policy)| {
        let Some(statements) = policy.get_mut("Statement").and_then(Value::as_array_mut) else { return false };
        statements.retain_mut(|statement| match statement.get_mut("Action") {
            Some(Value::Array(actions)) => {
                actions.retain(is_kept);
                !actions.is_empty()
            }
            other => other.is_some_and(|action| is_kept(action)),
        });
        !statements.is_empty()
    });
    policies
}

/// A denial of the CAs' keys, and of the snapshots, which hold every Secret.
pub fn deny_keys(bucket: &Bucket, cluster: &str) -> (&'static str, Value) {
    let objects =
        ["secrets", "etcd"].map(|directory| format!("arn:*:s3:::{}/{}{cluster}/{directory}/*", bucket.name, bucket.prefix));
    let statements = vec![
        json!({"Sid": "Keys", "Effect": "Deny", "Action": ["s3:GetObject*"], "Resource": objects}),
        json!({"Sid": "Login", "Effect": "Deny", "Action": ["sts:GetWebIdentityToken"], "Resource": "*"}),
    ];
    ("deny", document(statements))
}
