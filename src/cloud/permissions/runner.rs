//! The policy of the runner's role, and its permissions boundary.

use serde_json::{Value, json};

use super::packing::merge;
use super::reads::keep_repairs;
use super::tailored::Needs;
use crate::cluster::{Bucket, Role};
use crate::desired::boundary::allow_keys_of;
use crate::desired::roles::{self, document};

/// The `Sid`s of statements that only other commands than `repair` use.
const UNUSED: [&str; 7] = ["Prices", "Check", "Launch", "LaunchFrom", "OfExternalDns", "LogIn", "FindBoundary"];
/// No action that begins with one of these returns a secret.
const READS: [&str; 7] = [
    "ec2:DescribeVpc",
    "ec2:DescribeInstanceType",
    "ec2:DescribeNetwork",
    "elasticloadbalancing:Describe",
    "iam:GetRole",
    "iam:ListRole",
    "route53:ListHostedZones",
];
/// Parts of the actions and ARNs that `repair` does not use.
const UNUSED_VALUES: &str = ":elastic-ip/ :internet-gateway/ :natgateway/ :route-table/ :vpc/ :listener/ :loadbalancer/ \
    ec2:DescribeAccountAttributes ec2:GetSecurityGroupsForVpc iam:ListOpenIDConnectProviders";

impl Needs<'_> {
    /// What `export iam-policy --repair` allows, as one policy.
    pub fn build_runner_policy(&self) -> Value {
        merge(self.list_runner_statements())
    }

    /// `None`: the runner's boundary is not kubewright's. It is shortened, because it has to fit into one managed policy.
    pub fn build_runner_boundary(&self) -> Option<Value> {
        if !self.has_runner() || self.boundary().is_none() {
            return None;
        }
        let own_role = format!("/{}", roles::name(&self.cluster.name, self.cluster.region(), Role::Runner));
        let is_used = |statement: &Value| !statement.get("Sid").is_some_and(|sid| UNUSED.iter().any(|unused| sid == unused));
        Some(merge(self.list_runner_statements().into_iter().filter(is_used).filter_map(|one| shorten(one, &own_role)).collect()))
    }

    /// They name no KMS key, so they hold whichever key the state has.
    fn list_runner_statements(&self) -> Vec<Value> {
        let bucket = self.state.map(|bucket| Bucket { kms_key: None, ..bucket.clone() });
        let (existing, state) = (self.existing.clone(), bucket.as_ref());
        let needs = Needs { state, existing, domains: vec![], lists_clusters: false, ..*self };
        let mut policies = Vec::from_iter(keep_repairs(needs.policies()).into_iter().map(|(_, policy)| policy));
        policies.extend(state.map(|Bucket { name, prefix, .. }| {
            let places = json!([format!("arn:*:s3:::{name}"), format!("arn:*:s3:::{name}/{prefix}{}/*", self.cluster.name)]);
            document(vec![allow_keys_of("Key", &places)])
        }));
        policies.iter().filter_map(|policy| policy.get("Statement")?.as_array()).flatten().cloned().collect()
    }
}

/// `None`: nothing of it is used.
fn shorten(mut statement: Value, own_role: &str) -> Option<Value> {
    if let Some(created) = statement.pointer_mut("/Condition/StringEquals/ec2:CreateAction") {
        *created = created.as_array()?.iter().find(|action| *action == "RunInstances")?.clone();
    }
    let is_unused = |text: &str| text.ends_with(own_role) || UNUSED_VALUES.split_whitespace().any(|part| text.contains(part));
    for field in ["Action", "Resource"] {
        if let Some(Value::Array(values)) = statement.get_mut(field) {
            values.retain(|value| !value.as_str().is_some_and(is_unused));
            values.first()?;
        }
    }
    let mut sends_tags = false;
    for action in statement.get_mut("Action").and_then(Value::as_array_mut).into_iter().flatten() {
        sends_tags |= *action == "ec2:CreateTags" || *action == "ec2:RunInstances";
        if let Some(start) = READS.iter().find(|start| action.as_str().is_some_and(|name| name.starts_with(*start))) {
            *action = format!("{start}*").into();
        }
    }
    if !sends_tags && let Some(Value::Object(keys)) = statement.pointer_mut("/Condition/StringEqualsIfExists") {
        keys.retain(|key, _| !key.starts_with("aws:RequestTag/"));
    }
    Some(statement)
}
