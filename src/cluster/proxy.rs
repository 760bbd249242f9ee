//! The HTTP proxy through which machines reach what is outside of the cluster.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use super::{Cluster, Platform};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proxy {
    pub host: String,
    pub port: u16,
    /// Names, domains, addresses and CIDRs that the spec adds to [`Cluster::no_proxy`].
    pub no_proxy: Vec<String>,
    /// The environment variable that holds `USER:PASSWORD`.
    pub credentials_env: Option<String>,
    /// PEM certificates of the CA with which the proxy opens TLS.
    pub ca: Option<String>,
}

impl Proxy {
    /// Whether the spec lets requests to this host pass the proxy by.
    pub fn bypasses(&self, host: &str) -> bool {
        self.no_proxy.iter().any(|entry| match (entry.parse::<Ipv4Net>(), host.parse::<Ipv4Addr>()) {
            (Ok(range), Ok(address)) => range.contains(&address),
            _ => format!(".{host}").ends_with(&format!(".{}", entry.trim_start_matches('.'))),
        })
    }
}

impl Cluster {
    /// Whether the API server fetches the keys of issuers, and `extra_envs` gives it no proxy for that.
    pub fn api_server_lacks_proxy(&self) -> bool {
        let has_own = self.components.api_server.extra_envs.keys().any(|name| name.eq_ignore_ascii_case("https_proxy"));
        self.has_authentication_file() && !has_own
    }

    /// The variables that give it the spec's. kubeadm takes none before 1.31, and the mirror pod would show credentials.
    pub fn api_server_proxy(&self) -> Vec<(String, String)> {
        let proxy = self.proxy.as_deref().filter(|proxy| proxy.credentials_env.is_none() && self.kubernetes.minor >= 31);
        let Some(proxy) = proxy.filter(|_| self.api_server_lacks_proxy()) else { return vec![] };
        // It calls etcd, kubelets and pods by their addresses, in whatever subnet.
        let mut direct = vec!["0.0.0.0/0".to_owned()];
        direct.extend(self.network.is_dual_stack().then(|| "::/0".to_owned()));
        direct.extend(self.no_proxy());
        direct.extend(self.components.events_etcd.iter().flat_map(|etcd| etcd.hosts()).map(str::to_owned));
        direct.extend(self.components.api_server.extra_envs.get("NO_PROXY").cloned());
        vec![("HTTPS_PROXY".into(), format!("http://{}:{}", proxy.host, proxy.port)), ("NO_PROXY".into(), direct.join(","))]
    }

    /// `NO_PROXY`. Each machine adds its own address and subnet, so that a new host changes nothing on the others.
    pub fn no_proxy(&self) -> Vec<String> {
        let network = &self.network;
        let has_cidr = match self.platform {
            Platform::Ec2(_) => network.existing.as_ref().is_none_or(|existing| existing.subnets.is_empty()),
            Platform::Hosts => false,
        };
        let ranges = has_cidr.then_some(network.cidr).into_iter().chain([network.pods, network.services]);
        let fixed = ["localhost", "127.0.0.1", "127.0.0.0/8", "169.254.169.254", ".svc", ".cluster.local"].map(str::to_owned);
        let api =
            [self.api_name(), self.api_internal_name()].into_iter().chain(self.api.endpoint.iter().map(|at| at.address.clone()));
        let ipv6 =
            network.ipv6.iter().flat_map(|ranges| ["::1".to_owned(), ranges.pods.to_string(), ranges.services.to_string()]);
        let own = self.proxy.iter().flat_map(|proxy| proxy.no_proxy.clone());
        fixed.into_iter().chain(ranges.map(|range| range.to_string())).chain(ipv6).chain(api).chain(own).collect()
    }
}
