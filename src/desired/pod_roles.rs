//! IAM roles of pods: their names, who may assume them, and what STS reads to check a token.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::pod_roles::{Issuer, PodRole};
use crate::desired::addons::{BuiltIn, list_enabled};
use crate::desired::machines::digest;
use crate::desired::roles::{self, Permissions, document};

/// At most 64 characters. `account` is `NAMESPACE/NAME`.
pub fn name(cluster: &str, region: &str, account: &str) -> String {
    format!("{:.34}.{cluster:.20}-{:.8}", account.replace('/', "."), digest(&format!("{cluster} {region} {account}")))
}

/// What the ARNs of an account's IAM objects begin with.
pub fn arns(partition: &str, account: &str) -> String {
    format!("arn:{partition}:iam::{account}:")
}

pub fn provider_arn(arns: &str, issuer: &Issuer) -> String {
    format!("{arns}oidc-provider/{}", issuer.provider())
}

/// What follows [`arns`] in the ARN of a service account's role.
pub fn path(cluster: &Cluster, account: &str) -> String {
    format!("role{}{}", roles::path(cluster), name(&cluster.name, cluster.region(), account))
}

/// The [`path`] of each of the spec's `[[pod_roles]]`, by service account. An existing role has its whole ARN.
pub fn paths(cluster: &Cluster) -> Value {
    let locate = |role: &PodRole| role.role_arn.clone().unwrap_or_else(|| path(cluster, &role.account));
    cluster.iam.pod_roles.iter().map(|role| (role.account.clone(), locate(role))).collect()
}

/// The service accounts whose roles the cluster creates: those of the spec, and those of controllers.
pub fn list_accounts(cluster: &Cluster) -> BTreeSet<String> {
    let of_controllers = list_enabled(cluster).filter_map(|addon| addon.find_pod_role(cluster));
    cluster
        .iam
        .pod_roles
        .iter()
        .filter(|role| role.role_arn.is_none())
        .map(|role| role.account.clone())
        .chain(of_controllers)
        .collect()
}

/// The feature whose controller has the role of this service account.
pub fn find_controller(cluster: &Cluster, account: &str) -> Option<&'static BuiltIn> {
    list_enabled(cluster).find(|addon| addon.find_pod_role(cluster).is_some_and(|own| own == account))
}

/// The spec may add to a controller's role.
fn build_role(cluster: &Cluster, account: &str, uid: &str, partition: &str) -> Option<PodRole> {
    let of_spec = cluster.iam.pod_roles.iter().find(|role| role.account == account).cloned();
    let Some(policy) = find_controller(cluster, account).and_then(|addon| addon.policy) else { return of_spec };
    let mut role = of_spec.unwrap_or_default();
    role.policies.extend(policy.managed.map(|name| format!("arn:{partition}:iam::aws:policy/{name}")));
    role.statements.extend((policy.statements)(cluster, uid, partition));
    role.policies.sort();
    role.policies.dedup();
    Some(role)
}

/// `None`: this service account has no role.
pub fn permissions(cluster: &Cluster, account: &str, uid: &str, partition: &str, arns: &str) -> Option<Permissions> {
    let (issuer, role) = (cluster.iam.issuer.as_ref()?, build_role(cluster, account, uid, partition)?);
    let policy = (!role.statements.is_empty()).then(|| document(role.statements.clone()));
    Some(Permissions { trust: document(vec![build_trust(issuer, arns, account)]), policy, managed: role.policies })
}

/// The statement of a trust policy that lets the pods of a service account assume a role.
fn build_trust(issuer: &Issuer, arns: &str, account: &str) -> Value {
    let subject = format!("system:serviceaccount:{}", account.replace('/', ":"));
    json!({
        "Effect": "Allow", "Principal": {"Federated": provider_arn(arns, issuer)}, "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringEquals": {format!("{}:aud", issuer.provider()): Issuer::AUDIENCE, format!("{}:sub", issuer.provider()): subject}},
    })
}

/// It names the cluster, so that a plan can tell it from what an earlier cluster left in the same place.
pub fn discovery(issuer: &Issuer, uid: &str) -> String {
    let fields = json!({
        "issuer": issuer.url(), "jwks_uri": format!("{}/{}", issuer.url(), Issuer::KEYS),
        "authorization_endpoint": "urn:kubernetes:programmatic_authorization", "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"], "id_token_signing_alg_values_supported": ["ES256"],
        "claims_supported": ["aud", "iat", "iss", "sub"], "kubewright_cluster_uid": uid,
    });
    fields.to_string()
}
