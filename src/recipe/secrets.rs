//! Secrets that a spec takes from the operator's environment variables. They are stored nowhere but on the machines.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

pub use self::{list_for_redaction as hidden, list_unreadable as unset};
use crate::cluster::{Cluster, Destination, Manifest, Proxy, Registry, Values, When};
use crate::secret::Secret;
use crate::task::Needs;

/// A variable that no environment can have. Its value is fixed, for texts that are only hashed.
pub(super) const PLACEHOLDER: &str = "=placeholder";

fn read_variable(name: &str) -> Option<String> {
    if name == PLACEHOLDER { Some("USER:PASSWORD".into()) } else { std::env::var(name).ok() }
}

/// Whether secrets are read, for a machine, or redacted, for people and digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Secrets {
    Read,
    /// Each secret is replaced by `<$NAME>`.
    Redacted,
}

impl Secrets {
    /// Reads a variable, which must not be empty. The error names `user` as what needs it.
    pub(crate) fn variable(self, name: &str, user: impl std::fmt::Display) -> Result<Secret, String> {
        let found = match self {
            Self::Read => read_variable(name).filter(|text| !text.is_empty()),
            Self::Redacted => Some(format!("<${name}>")),
        };
        found.map(Secret::new).ok_or_else(|| format!("the variable {name} is not set, which {user} needs"))
    }

    /// The proxy's URL with its credentials, which are percent-encoded.
    pub(crate) fn proxy_url(self, proxy: &Proxy) -> Result<Secret, String> {
        let login = match (&proxy.credentials_env, self) {
            (None, _) => String::new(),
            (Some(name), Self::Redacted) => format!("<${name}>@"),
            (Some(name), Self::Read) => {
                let login = read_credentials(name, "USER:PASSWORD of the proxy")?;
                let parts = login.expose().splitn(2, ':').map(|part| utf8_percent_encode(part, NON_ALPHANUMERIC).to_string());
                parts.collect::<Vec<_>>().join(":") + "@"
            }
        };
        Ok(Secret::new(format!("http://{login}{}:{}", proxy.host, proxy.port)))
    }
}

/// Reads a variable that holds two values with a colon between them. The error names `what` as the expected form.
fn read_credentials(name: &str, what: &str) -> Result<Secret, String> {
    let found = read_variable(name).filter(|text| text.contains(':')).map(Secret::new);
    found.ok_or_else(|| format!("the variable {name} does not hold {what}"))
}

/// Reads `USER:PASSWORD` of a registry, if the spec names a variable for it.
pub(super) fn credentials(registry: &Registry) -> Result<Option<Secret>, String> {
    let what = format!("USER:PASSWORD of registry {}", registry.name);
    registry.credentials_env.as_ref().map(|name| read_credentials(name, &what)).transpose()
}

/// Reads every secret of a spec. Each entry has the work that needs it, its variable, and its value or the error.
fn read_secrets(cluster: &Cluster) -> Vec<(Needs, &str, Result<Secret, String>)> {
    let logins = cluster.registries.iter().filter_map(|one| one.credentials_env.as_deref().zip(credentials(one).transpose()));
    let mut secrets: Vec<_> = logins.map(|(name, login)| (Needs::Registries, name, login)).collect();
    if let Some(name) = cluster.proxy.as_ref().and_then(|proxy| proxy.credentials_env.as_ref()) {
        let has_controller = crate::desired::addons::list_enabled(cluster).any(|addon| addon.controller.is_some());
        let needs = [Needs::Customization].into_iter().chain(has_controller.then_some(Needs::Addons));
        secrets.extend(needs.map(|needs| (needs, name.as_str(), read_credentials(name, "USER:PASSWORD of the proxy"))));
    }
    if let Some(Destination::S3 { credentials_env, .. }) = cluster.schedule.as_ref().and_then(|schedule| schedule.to.as_ref()) {
        let keys = read_credentials(credentials_env, "ACCESS_KEY_ID:SECRET_ACCESS_KEY of the snapshots' bucket");
        secrets.push((Needs::Customization, credentials_env, keys));
    }
    for hook in &cluster.hooks {
        let needs = if hook.when >= When::BeforeDrain { Needs::Leaving } else { Needs::Customization };
        secrets.extend(hook.variables().iter().map(|name| (needs, name.as_str(), Secrets::Read.variable(name, hook))));
    }
    let mut charts: Vec<(Needs, &Values, String)> = vec![(Needs::Cilium, &cluster.cilium, "Cilium".into())];
    for addon in &cluster.addons {
        if let Manifest::Chart(chart) = &addon.manifest {
            charts.push((Needs::Addons, &chart.values, format!("add-on {}", addon.name)));
        }
    }
    for (needs, values, user) in charts {
        secrets.extend(values.env.values().map(|name| (needs, name.as_str(), Secrets::Read.variable(name, &user))));
    }
    secrets
}

/// The names of the variables that a spec reads, with the work that sends them.
pub fn list_variables(cluster: &Cluster) -> Vec<(Needs, String)> {
    read_secrets(cluster).into_iter().map(|(needs, name, _)| (needs, name.to_owned())).collect()
}

/// The error of each variable that is not set or is malformed, with the work that needs it.
pub fn list_unreadable(cluster: &Cluster) -> Vec<(Needs, String)> {
    read_secrets(cluster).into_iter().filter_map(|(needs, _, secret)| Some((needs, secret.err()?))).collect()
}

/// The texts that no output may show: each secret, and its password alone, both plain and percent-encoded.
pub fn list_for_redaction(cluster: &Cluster) -> Vec<Secret> {
    let forms = |secret: Secret| {
        let password = secret.expose().split_once(':').map(|(_, password)| password.to_owned());
        let encoded = password.as_ref().map(|password| utf8_percent_encode(password, NON_ALPHANUMERIC).to_string());
        [Some(secret), password.map(Secret::new), encoded.map(Secret::new)]
    };
    read_secrets(cluster).into_iter().filter_map(|(.., secret)| secret.ok()).flat_map(forms).flatten().collect()
}
