//! The API servers' authentication file: what it cannot hold, and which control-plane nodes get other logins.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::cluster::Federation;
use crate::cluster::authentication::OIDC_FLAGS;
use crate::cluster::scaling::AUTHENTICATION;
use crate::desired::AppliedDigest;
use crate::desired::authentication::{describe_logins, digest_logins};
use crate::desired::settings::differences;
use crate::plan::ActionId;
use crate::plan::action::Action;
use crate::plan::builder::Builder;
use crate::plan::nodes::{task, task_id};
use crate::task::NodeTask;

/// The API server's limit.
const MOST_ISSUERS: usize = 64;

/// Comes after the settings, which give the API servers the flag for the file.
pub(crate) fn follow(builder: &mut Builder<'_>) {
    if !builder.input.cluster.has_authentication_file() {
        return;
    }
    check_flags(builder);
    check_issuers(builder);
    trust_account(builder);
    reload(builder, |slot| vec![task_id(NodeTask::Configure, slot)]);
}

/// Where the file goes, the logins end before the API servers restart one after the other.
pub(crate) fn revoke_all(builder: &mut Builder<'_>) -> Vec<ActionId> {
    if builder.input.cluster.has_authentication_file() { vec![] } else { reload(builder, |_| vec![]) }
}

/// Nothing restarts, so all control-plane nodes get the file at once.
fn reload(builder: &mut Builder<'_>, list_earlier: fn(&str) -> Vec<ActionId>) -> Vec<ActionId> {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let wanted = digest_logins(cluster);
    let changes = differences(describe_logins(builder.applied_or_begun()), describe_logins(cluster));
    let mut details: Vec<String> = changes.iter().map(ToString::to_string).collect();
    if details.is_empty() {
        details.push("as the spec says; an earlier run did not finish it".into());
    }
    let mut ids = vec![];
    for plane in builder.control_planes() {
        let differs = state
            .nodes
            .get(&plane.name)
            .is_some_and(|node| !AppliedDigest::is_current(node.authentication.as_ref(), wanted.as_ref()));
        if differs && builder.phase(plane).serves() && !builder.is_dead(&plane.name) {
            let action = task(NodeTask::Login, &plane.name, list_earlier(&plane.name));
            ids.push(action.id.clone());
            builder.add(Action { details: details.clone(), reasons: vec!["the spec changed".into()], ..action });
        }
    }
    ids
}

/// Empty: outbound identity federation is off.
fn find_account_issuer(builder: &Builder<'_>) -> Option<String> {
    let recorded = builder.input.recorded.federation.as_ref().map(|known| &known.issuer);
    builder.input.findings.token_issuer.as_ref().or(recorded).cloned()
}

fn trust_account(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let own = format!("arn:{}:iam::{}:", state.partition, state.account);
    for arn in cluster.login.iter().flat_map(|login| login.iam.keys()).filter(|arn| !arn.starts_with(&own)) {
        let what = format!("{arn} cannot log in: it is not in the cluster's account {}", state.account);
        builder.error_at("login.iam", what, "list a role of this account, and let the person assume it");
    }
    // Groups with `scale` check and record the issuer themselves.
    if !cluster.has_iam_login() || cluster.scales() {
        return;
    }
    let issuer = find_account_issuer(builder);
    if issuer.as_deref() == Some("") {
        let what = "login.iam needs tokens of STS, and outbound identity federation is off in this account";
        builder.error_at("login.iam", what, "enable it for the whole account:  aws iam enable-outbound-web-identity-federation");
    }
    builder.plan.federation = issuer.map(|issuer| Federation { issuer, ..Federation::default() });
}

/// The file takes the place of these flags, so kubewright must know all that they say.
fn check_flags(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let flags = &cluster.components.api_server.extra_args;
    let provider = cluster.read_oidc_flags();
    let has_ca = provider.as_ref().is_none_or(|provider| provider.ca.is_some());
    for (flag, is_known) in [(AUTHENTICATION, cluster.own_authentication().is_some()), ("oidc-ca-file", has_ca)] {
        if !is_known && flags.get(flag).is_some_and(|path| !path.is_empty()) {
            builder.error_at(
                &format!("api_server.extra_args.{flag}"),
                format!("with `scale` or [login], kubewright has to read the file of {flag}"),
                "put that file into api_server.files, and name it as /etc/kubernetes/files/NAME",
            );
        }
    }
    if let Some(flag) = flags.keys().find(|flag| flag.starts_with(OIDC_FLAGS) && provider.is_none()) {
        let what = "the oidc-* flags need both oidc-issuer-url and oidc-client-id";
        builder.error_at(&format!("api_server.extra_args.{flag}"), what, "add what is missing, or remove these flags");
    }
}

/// An API server does not start with an issuer that it has twice.
fn check_issuers(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let own_file: Value = cluster.own_authentication().and_then(|text| serde_saphyr::from_str(text).ok()).unwrap_or_default();
    let own = own_file.get("jwt").and_then(Value::as_array).into_iter().flatten();
    let mut issuers: Vec<String> = own.filter_map(|entry| entry.pointer("/issuer/url")?.as_str()).map(str::to_owned).collect();
    issuers.extend(cluster.list_oidc_providers().into_iter().map(|provider| provider.issuer));
    issuers.extend(find_account_issuer(builder).filter(|_| cluster.trusts_sts()));
    if issuers.len() > MOST_ISSUERS {
        builder.error_at("login.oidc", format!("the API server takes at most {MOST_ISSUERS} issuers"), "remove some");
    }
    let mut seen = BTreeSet::from([cluster.first_issuer().to_owned()]);
    seen.extend(cluster.iam.issuer.iter().map(|issuer| issuer.url()));
    for issuer in issuers.into_iter().filter(|issuer| !seen.insert(issuer.clone())) {
        let next = format!("name it in only one of [[login.oidc]], oidc-issuer-url and the file of {AUTHENTICATION}");
        builder.error_at("login.oidc", format!("the API server would have the issuer {issuer} twice"), next);
    }
}
