//! Kubeconfigs for people, which hold no secret, and the credential plugin for IAM. The plugin never opens the state store.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::credential::API;
use crate::cli::args::LoginMethod;
use crate::cli::session::{Refusal, Session};
use crate::cloud::CloudError;
use crate::cluster::Cluster;
use crate::cluster::authentication::{Oidc, TOKEN_SECONDS, login_audience};
use crate::diagnostic::Diagnostic;
use crate::report::exit;
use crate::run::OperationError;
use crate::suggestion::Suggest;

/// kubectl asks again this many seconds before a token expires.
const MARGIN: i32 = 60;

/// The `exec` entry of a kubeconfig. It is for other people, so it has no path and no profile of this machine.
pub(super) fn build_entry(cluster: &Cluster, method: LoginMethod, issuer: Option<&str>) -> Result<Value, Refusal> {
    match method {
        LoginMethod::Iam if issuer.is_some() => Err(Refusal::Usage("--issuer is only for --login oidc".into())),
        LoginMethod::Iam if !cluster.has_iam_login() => Err(refuse_missing(cluster, method)),
        LoginMethod::Iam => Ok(json!({
            "apiVersion": API, "command": "kubewright", "interactiveMode": "IfAvailable",
            "args": ["export", "credential", cluster.name, "--iam", format!("--region={}", cluster.region())],
            "installHint": "Install kubewright in a directory of your PATH.",
        })),
        LoginMethod::Oidc => Ok(build_kubelogin_entry(&choose_provider(cluster, issuer)?)),
    }
}

fn refuse_missing(cluster: &Cluster, method: LoginMethod) -> Refusal {
    let what = format!("the spec of {} has no [[login.{}]]; nothing was written", cluster.name, method.as_str());
    Diagnostic::new(what).next(Suggest::Edit.of(&cluster.name)).into()
}

fn choose_provider(cluster: &Cluster, issuer: Option<&str>) -> Result<Oidc, Refusal> {
    let providers = cluster.list_oidc_providers();
    let chosen: Vec<&Oidc> = providers.iter().filter(|provider| issuer.is_none_or(|url| url == provider.issuer)).collect();
    match chosen.as_slice() {
        [provider] => Ok((*provider).clone()),
        _ if providers.is_empty() => Err(refuse_missing(cluster, LoginMethod::Oidc)),
        _ => {
            let issuers: Vec<&str> = providers.iter().map(|provider| provider.issuer.as_str()).collect();
            Err(Refusal::Usage(format!("--issuer must name one of these: {}", issuers.join(", "))))
        }
    }
}

fn build_kubelogin_entry(provider: &Oidc) -> Value {
    let mut args = vec!["get-token".to_owned()];
    args.push(format!("--oidc-issuer-url={}", provider.issuer));
    args.push(format!("--oidc-client-id={}", provider.client_id));
    args.extend(provider.scopes.iter().map(|scope| format!("--oidc-extra-scope={scope}")));
    args.extend(provider.ca.iter().map(|ca| format!("--certificate-authority-data={}", STANDARD.encode(ca))));
    json!({
        "apiVersion": API, "command": "kubectl-oidc_login", "args": args, "interactiveMode": "IfAvailable",
        "installHint": "Install kubelogin (https://github.com/int128/kubelogin): kubectl krew install oidc-login",
    })
}

/// Tokens are not cached, so that another AWS profile is another user at once.
pub(super) async fn print_token(session: &Session<'_>, cluster: &str, region: Option<&str>) -> Result<u8, Refusal> {
    let life = SignedDuration::from_secs((TOKEN_SECONDS - MARGIN).into());
    let until = session.outside.clock().now().checked_add(life).unwrap_or(Timestamp::MAX);
    let audience = login_audience(cluster);
    let token =
        session.outside.request_login_token(region, &audience).await.map_err(|error| explain_refusal(error, &audience))?;
    let token = token.ok_or_else(|| Diagnostic::new("STS has answered without a token"))?;
    let status = json!({"token": token.expose(), "expirationTimestamp": until.strftime("%FT%TZ").to_string()});
    session.ui.data(&format!("{}\n", json!({"apiVersion": API, "kind": "ExecCredential", "status": status})));
    Ok(exit::DONE)
}

/// The usual advice is for operators, who have the spec and the state.
fn explain_refusal(error: CloudError, audience: &str) -> Refusal {
    let next = match error.code.trim_end_matches("Exception") {
        "AccessDenied" => format!("ask an administrator to allow you sts:GetWebIdentityToken for the audience {audience}"),
        "OutboundWebIdentityFederationDisabled" => {
            "check that you are in the cluster's account:  aws sts get-caller-identity".into()
        }
        "SessionDurationEscalation" => "log in to AWS again: your session ends within five minutes".into(),
        _ => return OperationError::from(error).into(),
    };
    Diagnostic::new("STS refuses a token for the login").row("why", error.message).next(next).into()
}
