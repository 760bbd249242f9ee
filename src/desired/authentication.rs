//! What of `[login]` the API servers read from their authentication file.

use serde_json::json;

use super::machines::digest;
use super::settings::Said;
use crate::cluster::Cluster;
use crate::cluster::authentication::Oidc;

/// One entry for each thing that a plan shows.
pub fn describe_logins(cluster: &Cluster) -> Said {
    let Some(login) = &cluster.login else { return Said::new() };
    let mut said: Said = login.iam.iter().map(|(arn, groups)| (arn.clone(), json!(groups).to_string())).collect();
    for provider in &login.oidc {
        let Oidc {
            issuer,
            client_id,
            username_claim,
            username_prefix,
            groups_claim,
            groups_prefix,
            required_claims,
            denied_users,
            ca,
            scopes: _,
        } = provider;
        said.insert(issuer.clone(), format!("client {client_id}"));
        said.insert(format!("{issuer} users"), format!("{username_prefix}<{username_claim}>"));
        said.insert(format!("{issuer} groups"), format!("{groups_prefix}<{groups_claim}>"));
        said.extend(required_claims.iter().map(|(claim, value)| (format!("{issuer} claim {claim}"), value.clone())));
        said.extend(denied_users.iter().map(|user| (format!("{issuer} user {user}"), "denied".to_owned())));
        said.extend(ca.iter().map(|ca| (format!("{issuer} CA"), digest(ca))));
    }
    said
}

/// What the state records of a control-plane node; `None`: nobody logs in.
pub fn digest_logins(cluster: &Cluster) -> Option<String> {
    let said = describe_logins(cluster);
    (!said.is_empty()).then(|| digest(&json!(said).to_string()))
}
