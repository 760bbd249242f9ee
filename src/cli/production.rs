//! `create cluster --production`: the recommended spec, filled in for the caller's account.

use serde_json::{Value, json};

use crate::cli::args::SpecFlags;
use crate::cli::starter::{self, Found};
use crate::cloud::permissions::stack::name_role;
use crate::desired::boundary;
use crate::digest::sha256;
use crate::observed::Account;
use crate::spec::{Assignment, assign};

const EXAMPLE: &str = include_str!("../../clusters/production.toml");
pub const MACHINE_TYPE: &str = "m5.large";
/// What the flags and the account decide, as they do for any first spec.
const FROM_FLAGS: &str = "name kubernetes aws.region aws.zones api.dns_zone api.access ssh.access ssh.public_key ssh.private_key";

/// Refuses flags that would be ignored.
pub fn check(flags: &SpecFlags) -> Result<(), String> {
    let others = SpecFlags {
        production: false,
        dry_run: false,
        zones: vec![],
        dns_zone: None,
        admin_access: vec![],
        ssh_access: vec![],
        ssh_public_key: None,
        kubernetes_version: None,
        cloud_labels: vec![],
        ..flags.clone()
    };
    if flags.production && others != SpecFlags::default() {
        return Err("--production goes with --zones, --dns-zone, --admin-access, --ssh-access, --ssh-public-key, \
                    --kubernetes-version and --cloud-labels; change anything else with --set KEY=VALUE"
            .into());
    }
    Ok(())
}

/// The IAM user or role behind a caller's identity.
fn find_principal(account: &Account) -> Result<String, String> {
    match account.arn.split_once(":assumed-role/").and_then(|(_, rest)| rest.split('/').next()) {
        Some(role) => Ok(format!("arn:{}:iam::{}:role/{role}", account.partition, account.id)),
        None if account.arn.contains(":user/") => Ok(account.arn.clone()),
        None => Err(format!(
            "--production makes you the cluster's administrator, so log in as an IAM user or role, not as {}",
            account.arn
        )),
    }
}

pub fn write_spec(name: &str, flags: &SpecFlags, found: Found, account: &Account) -> Result<Vec<u8>, String> {
    if !found.state_is_bucket {
        return Err("--production keeps its state and snapshots in S3; add --state s3://BUCKET, which need not exist yet".into());
    }
    if found.dns_zone.is_none() {
        return Err(format!(
            "--production needs a public hosted zone, and none fits {name}; name the cluster like prod.YOUR-ZONE"
        ));
    }
    let region = found.zones.first().map_or("", |zone| starter::region(zone)).to_owned();
    let draft = starter::draft(name, flags, found)?;
    let set = |key: &str, value: &Value| match value {
        Value::Null => Assignment::unset(key),
        Value::String(text) => Assignment::set(&format!("{key}={text}")),
        other => Assignment::set(&format!("{key}={other}")),
    };
    let mut edits = Vec::from_iter(FROM_FLAGS.split(' ').map(|key| set(key, draft.get(key).unwrap_or(&Value::Null))));
    let tags = draft.get("tags").and_then(Value::as_object).into_iter().flatten();
    edits.extend(tags.map(|(key, value)| set(&format!("tags.{}", json!(key)), value)));
    // Names of buckets are global.
    let issuer = format!("s3://kubewright-issuer-{:.16}", sha256(format!("{} {region} {name}", account.id)));
    edits.extend([
        set("features.external_dns", &json!([format!("apps.{name}")])),
        set("iam.permissions_boundary", &json!(boundary::arn(name, &account.partition, &account.id))),
        set("iam.issuer", &json!(issuer)),
    ]);
    let mut text = format!(
        "# kubewright's production spec. docs/production.md explains it.\n\nschema{}",
        EXAMPLE.split_once("\nschema").map_or("", |(_, rest)| rest)
    );
    let caller = find_principal(account)?;
    let operators = format!("arn:{}:iam::{}:role/{}", account.partition, account.id, name_role(name, "operators"));
    let admit = |arn: &String| format!("[[login.iam]]\narn = {}\ngroups = [\"platform\"]\n\n", json!(arn));
    let logins = String::from_iter(std::collections::BTreeSet::from([caller, operators]).iter().map(admit));
    // The example's roles may belong to other people in this account.
    if let Some((first, end)) = text.find("[[login.iam]]").zip(text.find("[[login.bindings]]")) {
        text.replace_range(first..end, &logins);
    }
    Ok(assign(text.as_bytes(), &edits.into_iter().collect::<Result<Vec<_>, _>>()?)?.0)
}
