//! etcd on a machine of its own: kubeadm's static pod, under a kubelet that belongs to no cluster.

use serde_json::{Value, json};

use super::Fleet;
use super::kubeadm::{Place, document, etcd_urls, machine_file};
use super::steps::{List, MINUTE, WATCH, Work, add_restart_values, body};
use super::timers::maintain;
use crate::cluster::components::lay_over;
use crate::cluster::{Cluster, InstanceGroup};

/// A script that may render, try and set back static pods.
pub(super) fn with_manifests(place: Place<'_>, name: &str, values: Value) -> Result<String, String> {
    body(name, super::settings::add_static_pod_values(place, values)?)
}

pub(super) fn join(list: &mut List, fleet: &Fleet, place: Place<'_>, is_first: bool) -> Result<(), String> {
    let others =
        fleet.etcd_machines.iter().filter(|slot| **slot != place.machine.slot).filter_map(|slot| fleet.machines.get(slot));
    let others: Vec<String> = others.map(|machine| machine.private_address.clone()).collect();
    if is_first != others.is_empty() {
        return Err("etcd's members have changed since the plan was made; run the same command again".into());
    }
    kubelet(list, place)?;
    let values = json!({
        "address": place.machine.private_address, "others": etcd_urls(&others).join(" "), "config": machine_file(place)?,
        "is_restored": place.machine.restores_etcd,
    });
    list.named("member", 20 * MINUTE, "kubeadm init phase etcd local", Work::Unit(with_manifests(place, "etcd-join", values)?));
    maintain(list, place)
}

/// With `upgrades` the member gets kubeadm's image, unless it has a newer one.
pub(super) fn configure(list: &mut List, place: Place<'_>, upgrades: bool) -> Result<(), String> {
    kubelet(list, place)?;
    let values = json!({"config": machine_file(place)?, "upgrades": upgrades, "watch": WATCH.as_secs()});
    list.named(
        "settings",
        20 * MINUTE,
        "kubeadm init phase etcd local",
        Work::Unit(with_manifests(place, "etcd-settings", values)?),
    );
    Ok(())
}

pub(super) fn ready(list: &mut List, place: Place<'_>) -> Result<(), String> {
    list.add("ready", 10 * MINUTE, Work::Now(body("etcd-ready", add_restart_values(place.cluster, json!({}))?)?));
    list.mix(&place.cluster.kubernetes.to_string());
    Ok(())
}

fn kubelet(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let values = json!({"config": render_kubelet_config(place.cluster, place.group)?});
    list.add("etcd-kubelet", 3 * MINUTE, Work::Now(body("etcd-kubelet", add_restart_values(place.cluster, values)?)?));
    Ok(())
}

/// The spec's fields, under those that keep the kubelet to itself.
pub(super) fn render_kubelet_config(cluster: &Cluster, group: &InstanceGroup) -> Result<String, String> {
    let mut fields = cluster.components.kubelet.clone();
    lay_over(&mut fields, &group.settings.kubelet);
    let own = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "systemd",
        "containerRuntimeEndpoint": super::runtime::socket(group), "staticPodPath": "/etc/kubernetes/manifests", "healthzPort": 10248,
        "enableServer": false, "readOnlyPort": 0, "serverTLSBootstrap": false, "rotateCertificates": false,
        "authentication": {"anonymous": {"enabled": false}, "webhook": {"enabled": false}}, "authorization": {"mode": "AlwaysAllow"},
    });
    fields.extend(own.as_object().cloned().unwrap_or_default());
    document("kubeadm/fields.yaml.j2", &fields)
}
