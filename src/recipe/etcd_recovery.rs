//! etcd's own volume, and the start of a control plane on data that outlived its machines.

use serde_json::json;

use super::kubeadm::{Place, own_server};
use super::steps::{List, MINUTE, Work, body, init_files, redacted};
use crate::cluster::Volume;

pub(super) fn mount_volume(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if let Some(volume) = place.cluster.etcd_volume_of(place.group.role) {
        let values = json!({"device": Volume::ETCD_DEVICE, "size_gib": volume.size_gib});
        list.add("etcd-volume", 5 * MINUTE, Work::Now(body("etcd-volume", values)?));
    }
    Ok(())
}

/// The data has the pod network, CoreDNS and kube-proxy. They are not installed again.
pub(super) fn init(list: &mut List, place: Place<'_>) -> Result<(), String> {
    super::authentication::write_file(list, place)?;
    let command = "kubeadm init --config /etc/kubernetes/kubewright/init.yaml";
    list.named("init", 15 * MINUTE, command, Work::Init(body("init-restored", json!({}))?));
    list.mix(init_files(place, &redacted())?.expose());
    list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": own_server(place.machine)}))?));
    Ok(())
}

/// A script that reads a surviving volume. With a name it makes a snapshot of it, and otherwise it prints the end of its log.
pub(crate) fn read_volume(volume: &str, device: &str, name: Option<&str>) -> Result<String, String> {
    let values =
        json!({"volume": volume, "device": device, "name": name, "program": include_str!("../../templates/etcd_wal.py")});
    body("etcd-salvage", values)
}
