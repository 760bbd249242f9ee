//! Other settings for the components of a machine that lives: rendered by kubeadm, one component after the other, watched, and set back where one does
//! not work.

use std::time::Duration;

use serde_json::{Value, json};

use super::certificates::serving;
use super::kubeadm::{self, FOLDER, Place};
use super::secrets::Secrets;
use super::steps::{List, MINUTE, SHORT_WATCH, WATCH, Work, add_restart_values, body, files, kubelet, merge_values};
use super::upgrade::has_others;
use super::{Bundle, cni, members};
use crate::cluster::{Cluster, Cni, Role};

pub(crate) fn configure(list: &mut List, place: Place<'_>) -> Result<(), String> {
    // Only once: a driver that waits for a reboot must not hold up other settings, or that reboot.
    if !place.machine.marks.has_gpu() {
        super::gpu::check_driver(list, place.group)?;
    }
    let control_plane = place.group.role.serves_api();
    let mut read = kubeadm::patch_files(place)?;
    read.extend(kubeadm::component_files(place.cluster).into_iter().filter(|_| control_plane));
    let read = files(Some(&format!("{FOLDER}/patches")), read)?;
    list.add("patches", MINUTE, Work::Now(read.clone()));
    if place.group.settings.runtime.is_containerd() {
        let containerd = super::runtime::containerd::containerd_settings(place.cluster, place.group)?;
        list.named("containerd", 5 * MINUTE, "systemctl restart containerd", Work::Now(containerd));
    }
    if place.group.role == Role::Etcd {
        return members::configure(list, place, false);
    }
    super::ecr::provider(list, place.cluster)?;
    super::authentication::write_file(list, place)?;
    super::scaling::programs::admission(list, place)?;
    // The unit's flag for name servers would win over a new `resolvConf`.
    list.add("kubelet", MINUTE, Work::Now(kubelet(place, false)?));
    list.add("settings", 45 * MINUTE + rollout(place.cluster), Work::Unit(script(place, control_plane)?));
    // A unit that still runs for other patches is not this one.
    list.mix(&read);
    list.add("ready", 10 * MINUTE, Work::Registered { ready: place.cluster.network.cni != Cni::None, version: None });
    serving(list, place)?;
    if control_plane {
        super::coredns::configure(list, place)?;
    }
    Ok(())
}

fn script(place: Place<'_>, control_plane: bool) -> Result<String, String> {
    let values = json!({"config": kubeadm::machine_file(place)?, "control_plane": control_plane});
    if !control_plane {
        return body("settings", add_restart_values(place.cluster, values)?);
    }
    let of_cluster = json!({
        "cluster": kubeadm::cluster_file(place)?, "patience": rollout(place.cluster).as_secs(),
        "address": place.machine.private_address,
    });
    body("settings", add_static_pod_values(place, merge_values(values, of_cluster)?)?)
}

/// Adds the values of `lib/settings-plane` and `lib/restart`, by which static pods get other manifests and are rolled back.
pub(super) fn add_static_pod_values(Place { cluster, group, machine }: Place<'_>, own: Value) -> Result<Value, String> {
    let trial = machine.trial.as_ref().map(|trial| format!("-{}", trial.kubernetes)).unwrap_or_default();
    let values = json!({
        "has_others": has_others(cluster), "watch": WATCH.as_secs(), "short_watch": SHORT_WATCH.as_secs(),
        "settings": String::from(crate::desired::settings::told(cluster, group).live) + &trial,
        "sets_watch_grace": cluster.components.api_server.extra_args.contains_key(kubeadm::WATCH_GRACE_FLAG),
    });
    add_restart_values(cluster, merge_values(own, values)?)
}

/// Installs the release of the pod network that the spec names, or a pinned one, in a live cluster.
pub(crate) fn network(list: &mut List, cluster: &Cluster, bundle: Option<&Bundle>) -> Result<(), String> {
    const UNSUPPORTED: &str = "kubewright upgrades only Flannel and Cilium";
    let (command, install) = cni::describe_step(cluster, bundle, Secrets::Read)?.ok_or(UNSUPPORTED)?;
    let is_named = cluster.releases.pod_network.is_some();
    // Another minor of Cilium or Calico may need steps of its upgrade guide, so the user has to name it.
    let (name, namespace, daemon_set, minors_apart) = match cluster.network.cni {
        Cni::Flannel => ("Flannel", "kube-flannel", "kube-flannel-ds", None),
        Cni::Cilium => ("Cilium", "kube-system", "cilium", Some(u32::from(is_named))),
        Cni::Calico if is_named => ("Calico", "kube-system", "calico-node", Some(2)),
        Cni::Calico | Cni::None => return Err(UNSUPPORTED.into()),
    };
    let values = json!({
        "name": name, "namespace": namespace, "daemon_set": daemon_set, "patience": rollout(cluster).as_secs(),
        "version": cluster.network_release().ok_or(UNSUPPORTED)?.version, "releases": cluster.network_updates(),
        "is_named": is_named, "minors_apart": minors_apart, "chart": cluster.network.cni == Cni::Cilium,
        "bundled": cni::release::bundled_file(cluster.network.cni).filter(|_| !cluster.has_apt()),
    });
    let script = body("network", merge_values(values, install)?)?;
    list.named("network", 10 * MINUTE + rollout(cluster), command, Work::Unit(script));
    list.known_by(&cni::step(cluster, bundle, Secrets::Redacted)?.unwrap_or_default().1);
    Ok(())
}

/// The time that a DaemonSet has to replace its pods, one after the other.
pub(super) fn rollout(cluster: &Cluster) -> Duration {
    MINUTE + MINUTE / 2 * cluster.groups.iter().map(|group| group.most()).sum::<u32>()
}
