//! Secrets that a spec names by variables of the operator's environment. They are stored nowhere but on the machines.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::cluster::{Cluster, Destination, Manifest, Proxy, Registry, Values, When};
use crate::secret::Secret;
use crate::task::Needs;

/// A variable that no environment can have. Its value is fixed, for texts that are only hashed.
pub(super) const PLACEHOLDER: &str = "=placeholder";

fn read(name: &str) -> Option<String> {
    if name == PLACEHOLDER { Some("USER:PASSWORD".into()) } else { std::env::var(name).ok() }
}

/// Whether a text is for a machine, or for people and digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Secrets {
    Read,
    /// `<$NAME>` stands for each.
    Redacted,
}

impl Secrets {
    /// `user` completes "which ... needs".
    pub(crate) fn variable(self, name: &str, user: impl std::fmt::Display) -> Result<Secret, String> {
        let found = match self {
            Self::Read => read(name).filter(|text| !text.is_empty()),
            Self::Redacted => Some(format!("<${name}>")),
        };
        found.map(Secret::new).ok_or_else(|| format!("the variable {name} is not set, which {user} needs"))
    }

    /// The proxy's URL with its credentials, which have only letters, digits and `%` in it.
    pub(crate) fn proxy_url(self, proxy: &Proxy) -> Result<Secret, String> {
        let login = match (&proxy.credentials_env, self) {
            (None, _) => String::new(),
            (Some(name), Self::Redacted) => format!("<${name}>@"),
            (Some(name), Self::Read) => {
                let login = pair(name, "USER:PASSWORD of the proxy")?;
                let parts = login.expose().splitn(2, ':').map(|part| utf8_percent_encode(part, NON_ALPHANUMERIC).to_string());
                parts.collect::<Vec<_>>().join(":") + "@"
            }
        };
        Ok(Secret::new(format!("http://{login}{}:{}", proxy.host, proxy.port)))
    }
}

fn pair(name: &str, what: &str) -> Result<Secret, String> {
    let found = read(name).filter(|text| text.contains(':')).map(Secret::new);
    found.ok_or_else(|| format!("the variable {name} does not hold {what}"))
}

/// `USER:PASSWORD`
pub(super) fn credentials(registry: &Registry) -> Result<Option<Secret>, String> {
    registry.credentials_env.as_ref().map(|name| pair(name, &format!("USER:PASSWORD of registry {}", registry.name))).transpose()
}

/// Every secret of a spec, or why it cannot be read, with the work that needs it and its variable.
fn all(cluster: &Cluster) -> Vec<(Needs, &str, Result<Secret, String>)> {
    let logins = cluster.registries.iter().filter_map(|one| one.credentials_env.as_deref().zip(credentials(one).transpose()));
    let mut all: Vec<_> = logins.map(|(name, login)| (Needs::Registries, name, login)).collect();
    if let Some(name) = cluster.proxy.as_ref().and_then(|proxy| proxy.credentials_env.as_ref()) {
        let has_controller = crate::desired::addons::list_enabled(cluster).any(|addon| addon.controller.is_some());
        let needs = [Needs::Customization].into_iter().chain(has_controller.then_some(Needs::Addons));
        all.extend(needs.map(|needs| (needs, name.as_str(), pair(name, "USER:PASSWORD of the proxy"))));
    }
    if let Some(Destination::S3 { credentials_env, .. }) = cluster.schedule.as_ref().and_then(|schedule| schedule.to.as_ref()) {
        all.push((
            Needs::Customization,
            credentials_env,
            pair(credentials_env, "ACCESS_KEY_ID:SECRET_ACCESS_KEY of the snapshots' bucket"),
        ));
    }
    for hook in &cluster.hooks {
        let needs = if hook.when >= When::BeforeDrain { Needs::Leaving } else { Needs::Customization };
        all.extend(hook.variables().iter().map(|name| (needs, name.as_str(), Secrets::Read.variable(name, hook))));
    }
    let mut charts: Vec<(Needs, &Values, String)> = vec![(Needs::Cilium, &cluster.cilium, "Cilium".into())];
    for addon in &cluster.addons {
        if let Manifest::Chart(chart) = &addon.manifest {
            charts.push((Needs::Addons, &chart.values, format!("add-on {}", addon.name)));
        }
    }
    for (needs, values, user) in charts {
        all.extend(values.env.values().map(|name| (needs, name.as_str(), Secrets::Read.variable(name, &user))));
    }
    all
}

/// The names of the variables that a spec reads, with the work that sends them.
pub fn list_variables(cluster: &Cluster) -> Vec<(Needs, String)> {
    all(cluster).into_iter().map(|(needs, name, _)| (needs, name.to_owned())).collect()
}

/// What is wrong with the variables that cannot be read.
pub fn unset(cluster: &Cluster) -> Vec<(Needs, String)> {
    all(cluster).into_iter().filter_map(|(needs, _, secret)| Some((needs, secret.err()?))).collect()
}

/// What no output may show: each secret, and a password also by itself and as a URL has it.
pub fn hidden(cluster: &Cluster) -> Vec<Secret> {
    let forms = |secret: Secret| {
        let password = secret.expose().split_once(':').map(|(_, password)| password.to_owned());
        let encoded = password.as_ref().map(|password| utf8_percent_encode(password, NON_ALPHANUMERIC).to_string());
        [Some(secret), password.map(Secret::new), encoded.map(Secret::new)]
    };
    all(cluster).into_iter().filter_map(|(.., secret)| secret.ok()).flat_map(forms).flatten().collect()
}
