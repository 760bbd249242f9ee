//! Requests that cannot take the spec's proxy. Its credentials belong neither in user data nor in a static pod.

use crate::address::UrlParts;
use crate::cluster::Proxy;
use crate::plan::builder::Builder;

/// Comes after the planning of the federation.
pub(crate) fn warn_of_direct_requests(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let Some(proxy) = cluster.proxy.as_deref() else { return };
    if cluster.scales() && proxy.credentials_env.is_some() {
        let what = "user data cannot hold the proxy's credentials, so new machines of groups with `scale` first call";
        builder.plan.warnings.extend(describe(proxy, what, cluster.hosts_for_joining()));
    }
    if cluster.api_server_lacks_proxy() && cluster.api_server_proxy().is_empty() {
        let what = match proxy.credentials_env {
            Some(_) => "a static pod cannot hide the proxy's credentials, so the API server calls",
            None => "before Kubernetes 1.31 the API server gets no proxy, and calls",
        };
        let of_account = builder.plan.federation.iter().map(|federation| federation.issuer.clone());
        let issuers = cluster.list_oidc_providers().into_iter().map(|provider| provider.issuer).chain(of_account);
        let hosts = issuers.filter_map(|url| Some(UrlParts::split_as("https", &url)?.host.to_owned())).collect();
        builder.plan.warnings.extend(describe(proxy, what, hosts));
    }
}

fn describe(proxy: &Proxy, what: &str, mut hosts: Vec<String>) -> Option<String> {
    hosts.retain(|host| !proxy.bypasses(host));
    let advice = "make sure that the network allows it, and list each name in proxy.no_proxy";
    (!hosts.is_empty()).then(|| format!("{what} {} directly; {advice}", hosts.join(", ")))
}
