//! Who may log in to the API, and with which roles: the spec's `[login]`, and the API server's `oidc-*` flags.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Cluster;

/// The life of a person's token of STS.
pub const TOKEN_SECONDS: i32 = 300;
/// The user names of IAM users and roles begin with this.
pub const IAM_PREFIX: &str = "iam:";
/// Users and groups with these prefixes have rights that the spec has not given them.
pub const RESERVED_PREFIXES: [&str; 2] = ["system:", "kubeadm:"];
/// The API server does not take flags with this prefix beside an authentication file.
pub const OIDC_FLAGS: &str = "oidc-";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Authentication {
    /// Groups by the ARN of an IAM user or role, without its path.
    pub iam: BTreeMap<String, BTreeSet<String>>,
    pub oidc: Vec<Oidc>,
    pub bindings: Vec<Binding>,
}

/// An OpenID Connect provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Oidc {
    pub issuer: String,
    pub client_id: String,
    pub username_claim: String,
    pub username_prefix: String,
    /// Empty: its users have no groups.
    pub groups_claim: String,
    pub groups_prefix: String,
    pub required_claims: BTreeMap<String, String>,
    pub denied_users: BTreeSet<String>,
    /// PEM; `None`: the system's CAs.
    pub ca: Option<String>,
    /// Only kubeconfigs have them.
    pub scopes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    pub subject: Subject,
    pub cluster_role: String,
    /// Empty: the whole cluster.
    pub namespaces: Vec<String>,
}

/// It is serialized as RBAC has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", content = "name")]
pub enum Subject {
    Group(String),
    User(String),
}

/// The audience of people's tokens. Workers have another one.
pub fn login_audience(cluster: &str) -> String {
    format!("kubewright:login:{cluster}")
}

impl Cluster {
    /// Whether kubewright writes the API server's authentication file. An empty `[login]` keeps it, so that nothing restarts.
    pub fn has_authentication_file(&self) -> bool {
        self.scales() || self.login.is_some()
    }

    pub fn has_iam_login(&self) -> bool {
        self.login.as_ref().is_some_and(|login| !login.iam.is_empty())
    }

    /// Whether the API server takes tokens that STS has signed.
    pub fn trusts_sts(&self) -> bool {
        self.scales() || self.has_iam_login()
    }

    /// The providers of `[login]`, and that of the flags.
    pub fn list_oidc_providers(&self) -> Vec<Oidc> {
        self.login.iter().flat_map(|login| login.oidc.clone()).chain(self.read_oidc_flags()).collect()
    }

    /// The provider of the `oidc-*` flags, with the API server's defaults. It has a CA only if `api_server.files` has that.
    pub fn read_oidc_flags(&self) -> Option<Oidc> {
        let server = &self.components.api_server;
        let flag = |name: &str| server.extra_args.get(name).map(String::as_str).filter(|value| !value.is_empty());
        let issuer = flag("oidc-issuer-url")?;
        let username_claim = flag("oidc-username-claim").unwrap_or("sub");
        let username_prefix = match flag("oidc-username-prefix") {
            None if username_claim != "email" => format!("{issuer}#"),
            None | Some("-") => String::new(),
            Some(prefix) => prefix.to_owned(),
        };
        let required = flag("oidc-required-claim").map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let ca_file = flag("oidc-ca-file").and_then(|path| path.strip_prefix("/etc/kubernetes/files/"));
        Some(Oidc {
            issuer: issuer.to_owned(),
            client_id: flag("oidc-client-id")?.to_owned(),
            username_claim: username_claim.to_owned(),
            username_prefix,
            groups_claim: flag("oidc-groups-claim").unwrap_or_default().to_owned(),
            groups_prefix: flag("oidc-groups-prefix").unwrap_or_default().to_owned(),
            required_claims: required.iter().map(|(claim, value)| (claim.trim().to_owned(), value.trim().to_owned())).collect(),
            denied_users: BTreeSet::new(),
            ca: ca_file.and_then(|name| server.files.get(name)).cloned(),
            scopes: vec!["email".into()],
        })
    }
}
