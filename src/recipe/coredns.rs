//! `[dns]` on a control-plane node: the step that edits kubeadm's CoreDNS, and the patch that keeps its resources in an upgrade.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::kubeadm::Place;
use super::steps::{List, MINUTE, Work, body};
use crate::cluster::dns::{Dns, ROOT_ZONE};
use crate::cluster::{Resources, is_default};

/// The first kubeadm with the patch target `corednsdeployment`.
const PATCHES_FROM_MINOR: u32 = 31;

/// After kubeadm has written CoreDNS. Nothing waits for its pods, which may have no Node to run on yet.
pub(super) fn follow_kubeadm(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let dns = &place.cluster.components.dns;
    if !is_default(dns) {
        list.add("coredns", 5 * MINUTE, Work::Now(render_script(dns, false)?));
        list.mix(&place.cluster.kubernetes.to_string());
    }
    Ok(())
}

/// In a live cluster. Without `[dns]` the step undoes what an earlier spec has set.
pub(super) fn configure(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let dns = &place.cluster.components.dns;
    list.add("coredns", 10 * MINUTE, Work::Unit(render_script(dns, true)?));
    if let Some(timer) = super::timers::build_dns_timer(place.cluster)? {
        list.add("dns-timer", MINUTE, Work::Now(body("timers", json!({"timers": [timer]}))?));
    }
    Ok(())
}

/// Without it, `kubeadm upgrade` starts pods with its own memory limit.
pub(super) fn build_patch(place: Place<'_>) -> Option<String> {
    let dns = &place.cluster.components.dns;
    let is_read = place.group.role.serves_api() && place.cluster.kubernetes.minor >= PATCHES_FROM_MINOR;
    if !is_read || is_default(&dns.resources) {
        return None;
    }
    // In a strategic merge patch, null removes what kubeadm has set.
    let with_removals = |written: &BTreeMap<String, String>, merged: BTreeMap<String, String>| {
        Value::from_iter(merged.keys().chain(written.keys()).map(|name| (name, json!(merged.get(name)))))
    };
    let Resources { requests, limits } = dns.merge_resources();
    let resources = json!({
        "requests": with_removals(&dns.resources.requests, requests), "limits": with_removals(&dns.resources.limits, limits),
    });
    let container = json!({"name": "coredns", "resources": resources});
    Some(json!({"spec": {"template": {"spec": {"containers": [container]}}}}).to_string())
}

fn render_script(dns: &Dns, waits: bool) -> Result<String, String> {
    let (min, max) = dns.replica_range().into_inner();
    let values = json!({
        "rule": format!("{min} {max} {}", dns.nodes_per_replica.unwrap_or(1)),
        "has_replicas": dns.replicas.or(dns.nodes_per_replica).is_some(),
        "scales": dns.nodes_per_replica.is_some(),
        "resources": json!(dns.merge_resources()).to_string(),
        "has_resources": !is_default(&dns.resources),
        "forward": dns.forward,
        "upstream": dns.forward.get(ROOT_ZONE).map_or_else(|| "/etc/resolv.conf".into(), |servers| servers.join(" ")),
        "waits": waits,
    });
    body("coredns", values)
}
