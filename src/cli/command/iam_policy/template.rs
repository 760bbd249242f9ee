//! The CloudFormation template of `export iam-policy`.

use serde_json::{Map, Value, json};

use super::{BOUNDARY, RUNNER_BOUNDARY};
use crate::cli::args::{IamPolicyArgs, StackPart};
use crate::cli::session::{Refusal, Session};
use crate::cloud::permissions::packing::pack;
use crate::cloud::permissions::reads::{deny_keys, keep_reads, keep_repairs};
use crate::cloud::permissions::stack::{Stack, allow_assuming, list_administrators, name_role};
use crate::cloud::permissions::tailored::Needs;

pub(super) fn build(
    session: &Session<'_>,
    needs: &Needs<'_>,
    owner: &str,
    policies: &[(&str, Value)],
    args: &IamPolicyArgs,
) -> Result<Value, Refusal> {
    let mut resources = if args.prepare_account { prepare_account(session, needs, args)? } else { Map::new() };
    let created =
        ["operators", "apply"].into_iter().filter(|role| resources.contains_key(*role)).map(|role| json!({"Ref": role}));
    // IAM lets nobody change the role of a permission set, which assumes that of the operators instead.
    let named = args.role.iter().filter(|name| !(args.prepare_account && name.starts_with("AWSReservedSSO_")));
    let roles = Vec::from_iter(named.map(|name| json!(name)).chain(created));
    let repair = [json!({"Ref": "repair"})];
    for (kind, policy) in policies {
        let (users, roles) = match *kind {
            RUNNER_BOUNDARY if args.prepare_account => (&[][..], &repair[..]),
            BOUNDARY | RUNNER_BOUNDARY => Default::default(),
            _ => (args.user.as_slice(), roles.as_slice()),
        };
        // A logical id has only letters and digits.
        resources.insert(kind.replace('-', ""), build_policy(&format!("{owner}-{kind}"), policy, users, roles));
    }
    if args.prepare_account {
        // The roles trust the account, which leaves the decision to the caller's own policies.
        let policy = build_policy(&format!("{owner}-assume"), &allow_assuming(needs.cluster), &args.user, &roles);
        resources.insert("assume".into(), policy);
    }
    Ok(
        json!({"AWSTemplateFormatVersion": "2010-09-09", "Description": format!("kubewright for {owner}"), "Resources": resources}),
    )
}

fn build_policy(name: &str, document: &Value, users: &[String], roles: &[Value]) -> Value {
    let properties = [
        ("ManagedPolicyName", json!(format!("kubewright-{name}"))),
        ("Users", json!(users)),
        ("Roles", json!(roles)),
        ("PolicyDocument", document.clone()),
    ];
    let properties = Value::from_iter(properties.into_iter().filter(|(_, value)| *value != json!([])));
    json!({"Type": "AWS::IAM::ManagedPolicy", "Properties": properties})
}

fn prepare_account(session: &Session<'_>, needs: &Needs<'_>, args: &IamPolicyArgs) -> Result<Map<String, Value>, Refusal> {
    let cluster = needs.cluster;
    let bucket = needs.state.ok_or_else(|| Refusal::Usage("--prepare-account needs --state s3://BUCKET".into()))?;
    let mut people = list_administrators(cluster);
    people.extend(args.user.iter().map(|name| format!("user/{name}")).chain(args.role.iter().map(|name| format!("role/{name}"))));
    if people.is_empty() {
        return Err(Refusal::Usage(
            "--prepare-account needs somebody who may read the cluster's keys; add --user or --role".into(),
        ));
    }
    let mut stack = Stack::new(cluster, &people);
    // The runner's boundary serves that role too. With both, CloudFormation would take the template only from a bucket.
    let mut limited = Vec::from_iter(needs.build_runner_boundary().is_none().then(|| ("repair", keep_repairs(needs.policies()))));
    if let Some(repository) = &args.github {
        stack.add_pipeline(repository, args.existing.contains(&StackPart::GithubProvider));
        limited.push(("plan", [keep_reads(needs.policies()), vec![deny_keys(bucket, &cluster.name)]].concat()));
    }
    for (role, policies) in limited {
        for (number, (_, policy)) in (1..).zip(pack(policies)) {
            let policy = build_policy(&format!("{}-{role}-{number}", cluster.name), &policy, &[], &[json!({"Ref": role})]);
            stack.resources.insert(format!("{role}{number}"), policy);
        }
    }
    if !args.existing.contains(&StackPart::StateBucket) {
        stack.add_state_bucket(bucket);
        session.say(&format!(
            "The stack creates the bucket {}. If something else has created it, add --existing state-bucket.",
            bucket.name
        ));
    }
    // A private bucket belongs to whatever serves it.
    if let Some(issuer) = &cluster.iam.issuer
        && !issuer.is_private()
        && !args.existing.contains(&StackPart::IssuerBucket)
    {
        stack.add_issuer_bucket(issuer);
        session.say(&format!("It creates the bucket {} too. If that exists, add --existing issuer-bucket.", issuer.bucket()));
    }
    let operators = name_role(&cluster.name, "operators");
    let keys = if args.existing.contains(&StackPart::StateBucket) { "" } else { ", and read the cluster's keys" };
    session.say(&format!("These may assume the role {operators}{keys}: {}.", people.join(", ")));
    session.say(&format!("Whoever of them is no administrator also needs the policy kubewright-{}-assume.", cluster.name));
    if keys.is_empty() {
        session.say("Your bucket's own policy decides who reads the cluster's keys; docs/state.md has one.");
    }
    Ok(stack.finish(args.role_boundary.as_deref()))
}
