//! The JWT authenticators by which people log in. Values enter CEL as JSON, whose strings, lists and objects are CEL too.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::authentication::{IAM_PREFIX, Oidc, RESERVED_PREFIXES, TOKEN_SECONDS, login_audience};

/// The caller's ARN without its path.
const ARN: &str = r#"(string(claims.sub).split("/")[0] + string(claims.sub).substring(string(claims.sub).lastIndexOf("/")))"#;

fn build_rule(expression: &str, message: &str) -> Value {
    json!({"expression": expression, "message": message})
}

/// The provider of the `oidc-*` flags keeps admitting all that it did.
pub(super) fn build_oidc_authenticators(cluster: &Cluster) -> Vec<Value> {
    let providers = cluster.login.iter().flat_map(|login| &login.oidc);
    let of_flags = cluster.read_oidc_flags().map(|provider| build_oidc_authenticator(&provider, &[]));
    providers.map(|provider| build_oidc_authenticator(provider, &build_user_rules(provider))).chain(of_flags).collect()
}

fn build_oidc_authenticator(provider: &Oidc, user_rules: &[Value]) -> Value {
    let required = provider.required_claims.iter().map(|(claim, value)| json!({"claim": claim, "requiredValue": value}));
    let groups = match provider.groups_claim.as_str() {
        "" => json!({}),
        claim => json!({"claim": claim, "prefix": provider.groups_prefix}),
    };
    let ca = provider.ca.as_deref().unwrap_or_default();
    json!({
        "issuer": {"url": provider.issuer, "audiences": [provider.client_id], "certificateAuthority": ca},
        "claimValidationRules": Value::from_iter(required),
        "claimMappings": {"username": {"claim": provider.username_claim, "prefix": provider.username_prefix}, "groups": groups},
        "userValidationRules": user_rules,
    })
}

fn build_user_rules(provider: &Oidc) -> Vec<Value> {
    let reserved = Value::from_iter(RESERVED_PREFIXES.into_iter().chain([IAM_PREFIX]));
    let mut rules = vec![
        build_rule(&format!("!{reserved}.exists(prefix, user.username.startsWith(prefix))"), "the user's name is reserved"),
        build_rule(
            &format!("!{reserved}.exists(prefix, user.groups.exists(group, group.startsWith(prefix)))"),
            "a group's name is reserved",
        ),
    ];
    if !provider.denied_users.is_empty() {
        // A name counts with and without its prefix, and in any case.
        let names = provider.denied_users.iter().flat_map(|user| [user.clone(), format!("{}{user}", provider.username_prefix)]);
        let denied = Value::from_iter(names.map(|name| name.to_ascii_lowercase()));
        rules.push(build_rule(&format!("!(user.username.lowerAscii() in {denied})"), "the user is in denied_users"));
    }
    rules
}

/// The one authenticator of the account's issuer: the API server takes no second one with the same URL.
pub(super) fn build_sts_authenticator(cluster: &Cluster, issuer: &str, workers: Option<Value>) -> Option<Value> {
    let Some(login) = cluster.login.as_ref().filter(|login| !login.iam.is_empty()) else { return workers };
    let audience = json!(login_audience(&cluster.name));
    let people = json!({
        "issuer": {"url": issuer, "audiences": [audience]},
        "claimValidationRules": [
            build_rule(&format!("{ARN} in {}", Value::from_iter(login.iam.keys().cloned())), "the caller is not in login.iam"),
            build_rule(&format!("claims.exp - claims.iat <= {TOKEN_SECONDS}.0"), "the token lives too long"),
        ],
        "claimMappings": {
            "username": {"expression": format!(r#""{IAM_PREFIX}" + {ARN}.split(":")[5]"#)},
            "groups": {"expression": format!("{}[{ARN}]", json!(login.iam))},
        },
    });
    Some(match workers {
        Some(workers) => merge_by_audience(issuer, &audience, &people, &workers),
        None => people,
    })
}

/// A token with the people's audience gets their rules and names, and any other those of the workers.
fn merge_by_audience(issuer: &str, audience: &Value, people: &Value, workers: &Value) -> Value {
    let is_person = format!("(dyn(claims.aud) == {audience} || dyn(claims.aud) == [{audience}])");
    let mut rules = vec![];
    for (authenticator, is_exempt) in [(people, format!("!{is_person}")), (workers, is_person.clone())] {
        for rule in authenticator.get("claimValidationRules").and_then(Value::as_array).into_iter().flatten() {
            rules.push(build_rule(&format!("{is_exempt} || ({})", read_text(rule, "/expression")), read_text(rule, "/message")));
        }
    }
    let choose = |field: &str| {
        let pointer = format!("/claimMappings/{field}/expression");
        json!({"expression": format!("{is_person} ? ({}) : ({})", read_text(people, &pointer), read_text(workers, &pointer))})
    };
    json!({
        "issuer": {"url": issuer, "audiences": [read_text(workers, "/issuer/audiences/0"), audience], "audienceMatchPolicy": "MatchAny"},
        "claimValidationRules": rules,
        "claimMappings": {"username": choose("username"), "groups": choose("groups")},
    })
}

fn read_text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}
