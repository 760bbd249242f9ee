//! The script that gathers facts.

use serde_json::json;

use crate::address::UrlParts;
use crate::cluster::{Cluster, InstanceGroup, Packages, Proxy};
use crate::recipe::packages::repository;
use crate::recipe::runtime::containerd::containerd_configs;
use crate::recipe::template::render;

/// With the address of another host, it gathers those of a host as well.
pub fn script(cluster: &Cluster, group: &InstanceGroup, other_host: Option<&str>) -> Result<String, String> {
    let ((source, port), bundle) = match &cluster.packages {
        Packages::Apt { mirror, .. } => (source_of(&repository(cluster, mirror.as_deref())), "no"),
        Packages::Bundle(_) => (Default::default(), "yes"),
    };
    let (source, port) = way_out(cluster).map_or((source, port), |proxy| (proxy.host.clone(), proxy.port.to_string()));
    let configs = other_host.map(|_| containerd_configs(cluster, &cluster.containerd(group), group.settings.gpu)).transpose()?;
    let host = other_host.map(|other| {
        json!({
            "other": other, "after": cluster.network.underlay.after, "virtual_ip": cluster.virtual_ip(),
            "is_dual_stack": cluster.network.is_dual_stack(),
        })
    });
    let values = json!({
        "source_host": source, "source_port": port, "bundle": bundle, "host": host, "configs": configs,
        "runtime": group.settings.runtime.as_str(),
    });
    render("queries/facts.sh.j2", values)
}

/// The spec's proxy, if packages come through it.
pub(super) fn way_out(cluster: &Cluster) -> Option<&Proxy> {
    let Packages::Apt { mirror, .. } = &cluster.packages else { return None };
    cluster.proxy.as_deref().filter(|proxy| !proxy.bypasses(&source_of(&repository(cluster, mirror.as_deref())).0))
}

/// Host and port of a URL, for the question whether it can be reached.
fn source_of(url: &str) -> (String, String) {
    let UrlParts { scheme, authority, .. } = UrlParts::split(url);
    match authority.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit())) {
        Some((host, port)) => (host.into(), port.into()),
        None => (authority.into(), if scheme == Some("http") { "80" } else { "443" }.into()),
    }
}
