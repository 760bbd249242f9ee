//! IAM roles of pods: their names, who may assume them, and what STS reads to check a token.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::pod_roles::{Issuer, PodRole};
use crate::desired::machines::digest;
use crate::desired::roles::{PATH, Permissions, document};

/// At most 64 characters. `account` is `NAMESPACE/NAME`.
pub fn name(cluster: &str, region: &str, account: &str) -> String {
    format!("{:.34}.{cluster:.20}-{:.8}", account.replace('/', "."), digest(&format!("{cluster} {region} {account}")))
}

/// What the ARNs of an account's IAM objects begin with.
pub fn arns(partition: &str, account: &str) -> String {
    format!("arn:{partition}:iam::{account}:")
}

pub fn provider_arn(arns: &str, issuer: &Issuer) -> String {
    format!("{arns}oidc-provider/{}", issuer.0)
}

/// By service account, what follows [`arns`] in the ARN of its role.
pub fn paths(cluster: &Cluster) -> Value {
    let path = |role: &PodRole| format!("role{PATH}{}", name(&cluster.name, cluster.region(), &role.account));
    cluster.iam.pod_roles.iter().map(|role| (role.account.clone(), path(role))).collect()
}

/// `None`: the spec has no role for this service account.
pub fn permissions(cluster: &Cluster, account: &str, arns: &str) -> Option<Permissions> {
    let (issuer, role) = (cluster.iam.issuer.as_ref()?, cluster.iam.pod_roles.iter().find(|role| role.account == account)?);
    let subject = format!("system:serviceaccount:{}", account.replace('/', ":"));
    let trust = json!({
        "Effect": "Allow", "Principal": {"Federated": provider_arn(arns, issuer)}, "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringEquals": {format!("{}:aud", issuer.0): Issuer::AUDIENCE, format!("{}:sub", issuer.0): subject}},
    });
    let policy = (!role.statements.is_empty()).then(|| document(role.statements.clone()));
    Some(Permissions { trust: document(vec![trust]), policy, managed: role.policies.clone() })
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
