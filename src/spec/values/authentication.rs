//! The values of `[login]`. An API server does not start with a file that it finds invalid, so these are strict.

use super::names::is_label;
use super::{is_of, not, texts};
use crate::address::UrlParts;
use crate::cluster::authentication::{IAM_PREFIX, RESERVED_PREFIXES};
use crate::spec::problem::{Code, Fault};
use crate::spec::read::Text;

texts! {
    Code::Login;
    IssuerUrl, "an issuer's https URL, without credentials, a query or /.well-known/", is_issuer;
    ClaimText, "a text of 1 to 255 bytes without spaces at its ends", is_name;
    SubjectName, "a name outside of `system:` and `kubeadm:`; [[login.bindings]] gives your own names their rights", |text: &str| is_name(text) && !is_reserved(text);
    NamePrefix, "a prefix other than `-`, `system:`, `kubeadm:` and `iam:`; it may be empty", is_prefix;
    RoleName, "the name of a ClusterRole", |text: &str| text.len() <= 200 && is_of(text, ":._-") && !text.starts_with('.');
    Scope, "one OAuth scope", |text: &str| is_of(text, ":._-/");
}

fn is_name(text: &str) -> bool {
    (1..=255).contains(&text.len()) && text.trim() == text && !text.contains(char::is_control)
}

fn is_reserved(text: &str) -> bool {
    RESERVED_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
}

/// The API server's flag takes `-` for no prefix, and its file does not.
fn is_prefix(text: &str) -> bool {
    text.is_empty() || is_name(text) && !is_reserved(text) && !text.starts_with(IAM_PREFIX) && text != "-"
}

fn is_issuer(text: &str) -> bool {
    let Some(UrlParts { host, port, path, .. }) = UrlParts::split_as("https", text) else { return false };
    let is_host = host.to_ascii_lowercase().split('.').all(is_label);
    let is_port = port.is_none_or(|port| is_of(port, "") && port.parse::<u16>().is_ok_and(|port| port > 0));
    let is_path = path.is_empty() || is_of(path, "/._~:@+=-") && !path.contains(".well-known/");
    is_name(text) && is_host && is_port && is_path
}

/// It is kept without its path: a name is unique in its account.
#[derive(Clone, Debug)]
pub(crate) struct PrincipalArn(pub String);

impl Text for PrincipalArn {
    const WHAT: &'static str = "the ARN of one IAM user or role, such as arn:aws:iam::111122223333:role/developers";

    fn parse(text: &str) -> Result<Self, Fault> {
        let (kind, path) = text.split_once('/').unwrap_or_default();
        let name = path.rsplit('/').next().unwrap_or_default();
        let is_account = |account: &str| account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
        let is_plain = is_of(text, "+=,.@_-/:") && is_of(name, "+=,.@_-") && name.len() <= 64;
        match kind.split(':').collect::<Vec<_>>().as_slice() {
            ["arn", _, "iam", "", account, "user" | "role"] if is_plain && is_account(account) => {
                Ok(Self(format!("{kind}/{name}")))
            }
            ["arn", partition, "sts", "", account, "assumed-role"] if is_plain => {
                let role = path.split('/').next().unwrap_or_default();
                Err(Fault::new(Code::Login, format!("this is a session; its role is arn:{partition}:iam::{account}:role/{role}")))
            }
            _ => Err(not::<Self>(Code::Login, text)),
        }
    }
}
