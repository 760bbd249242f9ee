//! Narrows the policies that serve any cluster to one. It adds no `Deny`, because one identity may have the policies of several clusters.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::cloud::calls::{self, CALLS, Call, Grant, Service};
use crate::cluster::{Cluster, Image};
use crate::desired::roles::allow;
use crate::desired::{balancer, tags};

/// EC2's statements, with the images and snapshots that the cluster may launch from. Fewer statements leave room for its name in them.
pub(super) fn ec2_statements(cluster: &Cluster) -> Vec<Value> {
    let (mut creating, mut kinds, mut sources) = (vec![], BTreeSet::new(), Vec::<(Vec<&str>, Vec<String>)>::new());
    for call in CALLS {
        let Grant::Creates { made, from } = call.grant else { continue };
        creating.push(call.name());
        kinds.extend(made);
        let from: Vec<&str> = from.iter().copied().filter(|kind| *kind != "image").collect();
        match sources.iter_mut().find(|(known, _)| *known == from) {
            Some((_, actions)) => actions.push(call.name()),
            None => sources.extend((!from.is_empty()).then(|| (from, vec![call.name()]))),
        }
    }
    let revokes = [&calls::REVOKE_INGRESS, &calls::REVOKE_EGRESS].map(Call::name);
    let mut statements = super::ec2_statements();
    statements.retain(|statement| !["Made", "From"].iter().any(|end| sid(statement).ends_with(end)));
    statements
        .iter_mut()
        .for_each(|statement| remove_entries(statement, "Action", |action| revokes.iter().any(|one| one == action)));
    statements.push(allow("Revoke", revokes.into(), json!("*"), None));
    statements.push(allow("Make", creating, super::arns(&Vec::from_iter(kinds)), Some(super::is_requested())));
    for (number, (kinds, actions)) in sources.into_iter().enumerate() {
        statements.push(allow(&format!("{MAKE_WITH}{number}"), actions, super::arns(&kinds), None));
    }
    statements.extend(allow_images(cluster));
    statements
}

/// The beginning of the `Sid` of statements for what a create only uses.
const MAKE_WITH: &str = "MakeWith";

/// Whoever launches from an image or a snapshot reads it. Of the account's own, those that the spec names and those with the cluster's tag.
fn allow_images(cluster: &Cluster) -> Vec<Value> {
    let (launch, both) = (|| vec![calls::RUN_INSTANCES.name()], || super::arns(&["image", "snapshot"]));
    let named = cluster.launches().filter_map(|(_, launch)| match &launch.image {
        Image::Ami(id) => Some(format!("arn:*:ec2:*:*:image/{id}")),
        Image::Alias(_) => None,
    });
    let named: BTreeSet<String> = named.collect();
    let of_others = json!({"StringNotEquals": {"ec2:Owner": "${aws:PrincipalAccount}"}});
    let tagged = json!({"StringEquals": {format!("aws:ResourceTag/{}", tags::CLUSTER): cluster.name}});
    let mut statements =
        vec![allow("ImagesOfOthers", launch(), both(), Some(of_others)), allow("ImagesTagged", launch(), both(), Some(tagged))];
    statements.extend((!named.is_empty()).then(|| allow("ImagesNamed", launch(), json!(named), None)));
    statements
}

/// Every statement that changes something gets the cluster's name. `IfExists` lets `update` restore a name tag that somebody removed.
pub(super) fn exclude_other_clusters(policy: &mut Value, cluster: &Cluster) {
    // Such a spec may name the subnets or security groups of another cluster.
    let borrows = cluster.network.existing.is_some() || cluster.launches().any(|(_, launch)| !launch.security_groups.is_empty());
    let [of_resource, of_request] = ["ResourceTag", "RequestTag"].map(|key| format!("aws:{key}/{}", tags::CLUSTER));
    for statement in policy.get_mut("Statement").and_then(Value::as_array_mut).into_iter().flatten() {
        narrow_resources(statement, &cluster.name);
        let calls = list_changes(statement);
        let has_key = |operator: &str, prefix: &str| {
            let keys = statement.get("Condition").and_then(|condition| condition.get(operator)?.as_object());
            keys.is_some_and(|keys| keys.keys().any(|key| key.starts_with(prefix)))
        };
        let (creates, is_exact) = (has_key("Null", "aws:RequestTag/"), has_key("StringEquals", "aws:ResourceTag/"));
        let is_tagged_new = has_key("StringEquals", "ec2:CreateAction") || has_key("Null", "elasticloadbalancing:CreateAction");
        let is_shared = sid(statement).starts_with("Images") || borrows && sid(statement).starts_with(MAKE_WITH);
        let sets_tags = calls.iter().any(|call| call.action.starts_with("Tag") || call.action.ends_with("Tags"));
        if creates {
            add_condition(statement, "StringEquals", &of_request, &cluster.name);
        } else if sets_tags {
            add_condition(statement, "StringEqualsIfExists", &of_request, &cluster.name);
        }
        if !calls.is_empty() && !is_exact && !is_shared && !is_tagged_new && (sets_tags || !creates) {
            add_condition(statement, "StringEqualsIfExists", &of_resource, &cluster.name);
        }
    }
}

/// For what lacks the cluster's name as a tag.
fn narrow_resources(statement: &mut Value, cluster: &str) {
    match sid(statement) {
        "Volumes" => {
            add_condition(statement, "StringEquals", &format!("aws:ResourceTag/{}", tags::of_kubernetes(cluster)), "owned")
        }
        "Launch" => remove_entries(statement, "Resource", |arn| arn.ends_with(":snapshot/*")),
        _ => {}
    }
    for arn in statement.get_mut("Resource").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(kind) = arn.as_str().and_then(|arn| arn.strip_suffix("/api-*")) {
            *arn = format!("{kind}/{}/*", balancer::name(cluster)).into();
        }
    }
}

/// Its actions that change an object with tags.
fn list_changes(statement: &Value) -> Vec<&'static Call> {
    let actions = statement.get("Action").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    let has_tags = |call: &&Call| !matches!(call.service, Service::Route53 | Service::S3);
    CALLS.iter().copied().filter(has_tags).filter(|call| call.is_change() && actions.contains(&call.name().into())).collect()
}

fn sid(statement: &Value) -> &str {
    statement.get("Sid").and_then(Value::as_str).unwrap_or_default()
}

fn remove_entries(statement: &mut Value, list: &str, is_removed: impl Fn(&str) -> bool) {
    if let Some(entries) = statement.get_mut(list).and_then(Value::as_array_mut) {
        entries.retain(|entry| !entry.as_str().is_some_and(&is_removed));
    }
}

fn add_condition(statement: &mut Value, operator: &str, key: &str, value: &str) {
    let operators = statement.as_object_mut().and_then(|fields| fields.entry("Condition").or_insert(json!({})).as_object_mut());
    if let Some(keys) = operators.and_then(|operators| operators.entry(operator).or_insert(json!({})).as_object_mut()) {
        keys.insert(key.into(), value.into());
    }
}
