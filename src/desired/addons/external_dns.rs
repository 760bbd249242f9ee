//! external-dns, which gives Ingresses and Services their names in Route 53.

use serde_json::{Value, json};

use super::built_in::{BuiltIn, Controller, Image, Policy};
use crate::cluster::{Cluster, Role, pins};
use crate::desired::dns::owned_names;
use crate::desired::roles::{actions, allow};

/// The TXT record `external-dns-TYPE.NAME` names the owner of a record. A label of its own works at a zone's apex too.
pub const OWNER_PREFIX: &str = "external-dns-";
/// It stands for `*` in the name of such a record.
pub const WILDCARD: &str = "external-dns-wildcard";

const CHANGES: &str = "DnsChanges";
const NAMES: &str = "route53:ChangeResourceRecordSetsNormalizedRecordNames";
/// `delete cluster` finds the records by these.
const RESERVED_FLAGS: &str = "domain-filter exclude-domains metrics-address provider regex-domain-exclusion regex-domain-filter
    registry txt-encrypt-enabled txt-owner-id txt-prefix txt-suffix txt-wildcard-replacement";

pub const ADDON: BuiltIn = BuiltIn {
    name: "features.external_dns",
    is_wanted: |cluster| !cluster.features.external_dns.is_empty(),
    template: "external-dns",
    values: build_values,
    images: &[Image::always("external-dns", &pins::EXTERNAL_DNS).reserving(RESERVED_FLAGS)],
    downloads: None,
    policy: Some(Policy {
        managed: None,
        position: 6,
        statements: |cluster, _, _| build_statements(&cluster.features.external_dns),
    }),
    controller: Some(Controller { account: "external-dns", wants_pod_role: |_| true }),
    precondition: None,
    users: None,
};

fn build_values(cluster: &Cluster, uid: &str) -> Value {
    let mut flags = vec![
        format!("--txt-owner-id={uid}"),
        format!("--txt-prefix={OWNER_PREFIX}%{{record_type}}."),
        format!("--txt-wildcard-replacement={WILDCARD}"),
    ];
    flags.extend(cluster.features.external_dns.iter().map(|domain| format!("--domain-filter={domain}")));
    flags.extend(owned_names(&cluster.name).map(|name| format!("--exclude-domains={name}")));
    let taints: Vec<_> = cluster.groups_of(Role::ControlPlane).flat_map(|group| &group.taints).map(|taint| &taint.key).collect();
    json!({"region": cluster.region(), "flags": flags, "taints": taints})
}

/// Allows changes of records in these domains, in whichever hosted zone they are.
pub fn build_statements(domains: &[String]) -> Vec<Value> {
    if domains.is_empty() {
        return vec![];
    }
    let reads = actions("route53", "ListHostedZones ListResourceRecordSets ListTagsForResources");
    let within = json!({"ForAllValues:StringLike": match_names(domains)});
    vec![
        allow("DnsReads", reads, json!("*"), None),
        allow(CHANGES, actions("route53", "ChangeResourceRecordSets"), json!("*"), Some(within)),
    ]
}

/// The condition key and the patterns for records in these domains.
pub fn match_names(domains: &[String]) -> Value {
    let patterns: Vec<String> = domains.iter().flat_map(|domain| [domain.clone(), format!("*.{domain}")]).collect();
    json!({NAMES: patterns})
}

/// The domains that a role's policy was built from.
pub fn read_domains(policy: &Value) -> impl Iterator<Item = String> {
    let statements = policy.get("Statement").and_then(Value::as_array).into_iter().flatten();
    let own = statements.filter(|statement| statement.get("Sid").is_some_and(|sid| sid == CHANGES));
    let patterns = own.filter_map(|statement| statement.pointer("/Condition/ForAllValues:StringLike")?.get(NAMES)?.as_array());
    patterns.flatten().filter_map(|pattern| Some(pattern.as_str()?.strip_prefix("*.")?.to_owned()))
}
