//! Steps that point a machine at control planes, or at members of etcd.

use serde_json::json;

use super::kubeadm::{Place, etcd_urls};
use super::members::with_manifests;
use super::steps::{List, MINUTE, Work, body};
use crate::cluster::Platform;

pub(super) fn point(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if !place.group.role.serves_api() && place.cluster.has_zone() {
        list.add("endpoint", MINUTE, Work::Now(body("resolved", json!({"name": place.cluster.api_internal_name()}))?));
        return Ok(());
    }
    if !place.group.role.serves_api() {
        return planes(list, place, true);
    }
    match place.cluster.platform {
        Platform::Ec2(_) => {}
        Platform::Hosts => loopback(list, place)?,
    }
    if place.cluster.has_etcd_apart() {
        let servers = etcd_urls(&place.machine.peers.etcd).join(",");
        if servers.is_empty() {
            return Err("the API server would have no etcd member left".into());
        }
        list.add("etcd-servers", 20 * MINUTE, Work::Unit(with_manifests(place, "etcd-servers", json!({"servers": servers}))?));
    }
    Ok(())
}

/// Go's programs try the addresses of a name one after the other. Workers begin with different ones.
pub(super) fn planes(list: &mut List, place: Place<'_>, restarts: bool) -> Result<(), String> {
    let name = place.cluster.api_internal_name();
    let mut lines: Vec<String> = place.machine.peers.planes.iter().map(|address| format!("{address} {name}")).collect();
    let first = place.machine.node.bytes().map(usize::from).sum::<usize>().checked_rem(lines.len());
    lines.rotate_left(first.ok_or("the API would have no address left")?);
    let network = &place.cluster.network;
    let values = json!({
        "name": name,
        "lines": lines.join("\n"),
        "updates_pods": place.cluster.bypasses_api_service(),
        "restarts_kube_proxy": restarts && network.kube_proxy,
    });
    list.add("endpoint", MINUTE, Work::Now(body("planes", values)?));
    Ok(())
}

pub(super) fn loopback(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let address = place.machine.peers.loopback.as_deref().unwrap_or_default();
    list.add("loopback", MINUTE, Work::Now(body("loopback", json!({"address": address}))?));
    Ok(())
}
