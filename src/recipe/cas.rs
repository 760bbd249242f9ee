//! The files of the CAs on a machine, and the steps of their rotation.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::certificates::{identify, serving};
use super::kubeadm::{File, Place};
use super::steps::{List, MINUTE, Work, add_restart_values, body, files};
use crate::cluster::{Cluster, Role};
use crate::pki::{CaKeys, CaPhase, Pki};
use crate::secret::Secret;

/// A worker gets the CA's certificate alone, and a machine of etcd gets etcd's CA alone.
pub(crate) fn files_of(pki: &Pki, role: Role) -> Vec<File> {
    let file = |path: &str, mode, text: Secret| File { path: format!("/etc/kubernetes/pki/{path}"), mode, text };
    if !role.has_static_pods() {
        return vec![file("ca.crt", "0644", Secret::new(pki.ca_bundle()))];
    }
    let public = |path: &str, of: fn(&CaKeys) -> &str| file(path, "0644", Secret::new(pki.trusted().map(of).collect::<String>()));
    let private = |path: &str, text: &Secret| file(path, "0600", text.clone());
    let (signers, for_clients) = (&pki.signers, pki.for_clients());
    let mut all = vec![
        public("ca.crt", |of| &of.ca_cert),
        private("ca.key", &signers.ca_key),
        public("etcd/ca.crt", |of| &of.etcd_ca_cert),
        private("etcd/ca.key", &signers.etcd_ca_key),
        public("front-proxy-ca.crt", |of| &of.front_proxy_ca_cert),
        private("front-proxy-ca.key", &signers.front_proxy_ca_key),
        public("sa.pub", |of| &of.sa_public),
        private("sa.key", &for_clients.sa_key),
    ];
    if pki.trusts_two() {
        all.push(file("signing-ca.crt", "0644", Secret::new(&for_clients.ca_cert)));
        all.push(private("signing-ca.key", &for_clients.ca_key));
    }
    all.retain(|file| role.serves_api() || file.path.contains("/etcd/"));
    all
}

/// Brings a machine to the phase of `pki`, from whichever it has.
pub(super) fn rotate(list: &mut List, place: Place<'_>, pki: &Pki) -> Result<(), String> {
    let role = place.group.role;
    let (phase, bundle) = (pki.ca_phase(), STANDARD.encode(pki.ca_bundle()));
    // The tokens of pods are as old as the kubelet's last start, at most.
    let signer = super::steps::digest(&pki.for_clients().sa_public);
    list.add("ca-files", MINUTE, Work::Now(files(None, files_of(pki, role))?));
    list.known_by(&format!("{} {phase:?}", pki.generation()));
    list.add("ca-kubeconfigs", MINUTE, Work::Now(body("ca-kubeconfigs", json!({"bundle": bundle}))?));
    if role.has_static_pods() {
        let values = json!({"bundle": bundle, "serves": role.serves_api(), "two": pki.trusts_two()});
        list.add("ca-components", 45 * MINUTE, Work::Unit(body("ca-components", add_restart_values(place.cluster, values)?)?));
        list.mix(&format!("{phase:?}"));
    }
    if role.joins() {
        identify(list);
        let serving_ca = if phase >= Some(CaPhase::Serve) { pki.signers.ca_cert.as_str() } else { "" };
        list.add("ca-kubelet", 3 * MINUTE, Work::Now(body("ca-kubelet", json!({"signer": signer, "serving_ca": serving_ca}))?));
        list.add("ready", 10 * MINUTE, Work::Registered { ready: false, version: None });
        serving(list, place)?;
    }
    Ok(())
}

/// Brings the copies of the CAs in the cluster up to date. Once the new ones sign, it also restarts the cluster's own pods that are older.
pub(super) fn publish(list: &mut List, cluster: &Cluster, pki: &Pki) -> Result<(), String> {
    let front_proxy: String = pki.trusted().map(|one| one.front_proxy_ca_cert.as_str()).collect();
    let patch = json!({"data": {"client-ca-file": pki.ca_bundle(), "requestheader-client-ca-file": front_proxy}});
    let patience = 5 * MINUTE + super::settings::rollout(cluster);
    let values = json!({
        "bundle": STANDARD.encode(pki.ca_bundle()), "patch": patch.to_string(), "generation": pki.generation(),
        "restarts": pki.ca_phase() != Some(CaPhase::Add), "patience": patience.as_secs(),
    });
    list.add("ca-publish", 10 * MINUTE + patience * 4, Work::Unit(body("ca-publish", add_restart_values(cluster, values)?)?));
    Ok(())
}
