//! The API server's authentication file. It admits people, and takes a token that STS has signed for an instance as its Node.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{File, api_server, people};
use crate::cluster::authentication::OIDC_FLAGS;
use crate::cluster::scaling::AUTHENTICATION;
use crate::cluster::{Cluster, Federation};
use crate::desired::roles::PATH;
use crate::desired::scaling::audience;
use crate::digest::sha256;

/// The spec's own file and its `oidc-*` flags are part of the name, so that an old manifest still finds the old file.
/// `[login]` is not, so that the API server follows it without a restart.
fn name(cluster: &Cluster) -> String {
    let mut text = cluster.own_authentication().unwrap_or_default().to_owned();
    let flags = cluster.components.api_server.extra_args.iter().filter(|(flag, _)| flag.starts_with(OIDC_FLAGS));
    text.extend(flags.map(|(flag, value)| format!("\n{flag}={value}")));
    text.extend(cluster.read_oidc_flags().and_then(|provider| provider.ca));
    format!("authentication-{:.8}.yaml", sha256(text))
}

/// The file takes the place of the spec's own, and of the `oidc-*` flags.
pub(super) fn set_flag(cluster: &Cluster, flags: &mut BTreeMap<String, String>) {
    if cluster.has_authentication_file() {
        flags.retain(|flag, _| !flag.starts_with(OIDC_FLAGS));
        flags.insert(AUTHENTICATION.into(), format!("{}/{}", api_server::folder(), name(cluster)));
    }
}

pub fn file(cluster: &Cluster, federation: &Federation) -> Result<File, String> {
    let mut whole = match cluster.own_authentication() {
        Some(text) => {
            serde_saphyr::from_str(text).map_err(|error| format!("the file of {AUTHENTICATION} is not YAML: {error}"))?
        }
        None => json!({"apiVersion": "apiserver.config.k8s.io/v1beta1", "kind": "AuthenticationConfiguration"}),
    };
    let list = whole.as_object_mut().and_then(|fields| fields.entry("jwt").or_insert(json!([])).as_array_mut());
    let list = list.ok_or(format!("the file of {AUTHENTICATION} is no AuthenticationConfiguration"))?;
    let workers = cluster.scales().then(|| authenticator(cluster, federation));
    list.extend(people::build_sts_authenticator(cluster, &federation.issuer, workers));
    list.extend(people::build_oidc_authenticators(cluster));
    api_server::file(&name(cluster), &whole)
}

/// AWS fills these claims in; no caller chooses them. JSON strings are strings of CEL, too.
fn authenticator(cluster: &Cluster, Federation { issuer, role, vpc, own_roles }: &Federation) -> Value {
    const AWS: &str = r#"claims["https://sts.amazonaws.com/"]"#;
    // AWS does not document whether `sub` has the role's path. A role's name is unique in its account, whatever its path.
    let subjects = [role.clone(), role.replacen(PATH, "/", 1)];
    let mut is_worker = format!("claims.sub in {}", json!(subjects));
    let of_account = json!(role.split_inclusive('/').next());
    for name in own_roles.values() {
        is_worker =
            format!("({is_worker} || claims.sub.startsWith({of_account}) && claims.sub.endsWith({}))", json!(format!("/{name}")));
    }
    let rule = |expression: String, message: &str| json!({"expression": expression, "message": message});
    json!({
        "issuer": {"url": issuer, "audiences": [audience(&cluster.name)]},
        "claimValidationRules": [
            rule(is_worker, "the token is not of the workers' role"),
            rule(format!("{AWS}.ec2_instance_source_vpc == {}", json!(vpc.as_deref().unwrap_or_default())), "the instance is in another VPC"),
            rule("claims.exp - claims.iat <= 300.0".into(), "the token lives longer than five minutes"),
        ],
        "claimMappings": {
            "username": {"expression": format!(r#""system:node:" + {AWS}.ec2_source_instance_arn.split("/")[1]"#)},
            "groups": {"expression": r#"["system:nodes"]"#},
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_role_is_accepted_with_and_without_its_path() {
        let federation = Federation { role: "arn:aws:iam::1:role/kubewright/node".into(), ..Federation::default() };
        let rules = &authenticator(&crate::desired::fixture::cluster(), &federation)["claimValidationRules"];
        assert_eq!(rules[0]["expression"], r#"claims.sub in ["arn:aws:iam::1:role/kubewright/node","arn:aws:iam::1:role/node"]"#);
    }
}
