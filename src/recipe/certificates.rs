//! Steps on certificates and keys: renewal, the serving certificates of kubelets, the keys of Secrets.

#[cfg(test)]
mod tests;

use std::time::Duration;

use jiff::Timestamp;
use serde_json::json;

use super::kubeadm::{Place, encryption_file};
use super::steps::{List, MINUTE, Work, add_restart_values, body, files};
use super::timers::{ADDRESS, PROGRAMS, timers};
use crate::cluster::Role;
use crate::cluster::serving::can_sign_kubelets;
use crate::pki::{Holder, Keyring, Pki, client_pair};
use crate::secret::Secret;

/// The life of a kubelet's client certificate.
const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// All certificates of a machine, now.
pub(super) fn renew(list: &mut List, cluster: &crate::cluster::Cluster, role: Role) -> Result<(), String> {
    if role.has_static_pods() {
        timers(list, cluster, role)?;
        let script = body("renew", json!({"path": format!("{PROGRAMS}/certificates")}))?;
        list.named("renew", 30 * MINUTE, "kubeadm certs renew all", Work::Unit(script));
    }
    if role.joins() {
        identify(list);
    }
    Ok(())
}

pub(super) fn identify(list: &mut List) {
    list.add("kubelet-certificate", MINUTE, Work::Identity);
}

/// The script of [`Work::Identity`]; it holds a key.
pub(crate) fn identity(place: Place<'_>, pki: &Pki, now: Timestamp) -> Result<Secret, String> {
    let user = format!("system:node:{}", place.machine.node);
    let (cert, key) = client_pair(pki, now, &Holder { user, group: Some("system:nodes".into()), validity: YEAR })?;
    let ca = if pki.ca_phase().is_some() { pki.for_clients().ca_cert.as_str() } else { "" };
    body("identity", json!({"pair": cert + key.expose(), "ca": ca})).map(Secret::new)
}

/// Approves the first serving certificate of a kubelet that asks for one.
pub(super) fn serving(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let Place { cluster, machine, .. } = place;
    super::ipv6::label_node(list, place);
    if cluster.components.asks_for_serving_certificates() && can_sign_kubelets(&cluster.components, &cluster.groups) {
        let values = json!({"node": machine.node, "label": format!("{ADDRESS}={}", machine.private_address)});
        list.add("serving", 2 * MINUTE, Work::Elsewhere(body("serving", values)?));
    }
    Ok(())
}

pub(super) fn rekey(list: &mut List, cluster: &crate::cluster::Cluster, keys: &Keyring) -> Result<(), String> {
    let file = encryption_file(keys)?;
    let restart = body("rekey", add_restart_values(cluster, json!({"file": file.path}))?)?;
    let write = files(None, vec![file])?;
    list.add("keys", MINUTE, Work::Now(write.clone()));
    list.add("restart", 20 * MINUTE, Work::Unit(restart));
    // A unit that still runs for other keys is not this one.
    list.mix(&write);
    Ok(())
}

pub(super) fn encrypt(list: &mut List, keys: &Keyring) -> Result<(), String> {
    list.add("encrypt", 120 * MINUTE, Work::Unit(body("encrypt", json!({"key": keys.newest()}))?));
    Ok(())
}
