//! The steps that upgrade a machine in place: kubeadm first, then what it manages, then the kubelet.
//!
//! Where [`restarts_once`] allows it, a control-plane node gets its static pods and its kubelet together, and kubeadm does the rest.

mod etcd;
#[cfg(test)]
mod tests;

pub(crate) use etcd::patch;

use serde_json::{Value, json};

use super::bundle::Bundle;
use super::kubeadm::{self, FOLDER, Place};
use super::members;
use super::packages::{add_repository_values, apt_packages, bundled, pull};
use super::runtime::InstalledRelease;
use super::steps::{List, MINUTE, Work, body, kubelet};
use crate::cluster::policy::names::list_removed_flags;
use crate::cluster::{Cluster, Cni, Hardening, KubernetesVersion, Packages, Role, policy};

/// Programs that follow kubeadm.
const LATER: [&str; 2] = ["kubelet", "kubectl"];

/// What a machine gets of a bundle before anything of its cluster is upgraded: the last control plane's `kubeadm upgrade` has kube-proxy and
/// CoreDNS replaced on all machines, and those of a bundle have an image from nowhere else.
pub(crate) fn fetch(list: &mut List, place: Place<'_>, bundle: Option<&Bundle>) -> Result<(), String> {
    let Some(bundle) = bundle else { return Ok(()) };
    let [packages, images] = bundled(bundle, place.cluster, place.group.role, &LATER)?;
    list.add("packages", 15 * MINUTE, packages);
    list.add("images", 15 * MINUTE, images);
    Ok(())
}

/// Clients of a control plane may go to another one.
pub(crate) fn has_others(cluster: &Cluster) -> bool {
    cluster.groups_of(Role::ControlPlane).map(|group| group.slot_count()).sum::<u32>() > 1
}

/// Whether an upgrade to this cluster's version restarts each control-plane node once. Without crictl, nothing could be rolled back.
pub(crate) fn restarts_once(cluster: &Cluster) -> bool {
    let has_crictl = match &cluster.packages {
        Packages::Apt { .. } => true,
        Packages::Bundle(root) => Bundle::has(root, "bin/crictl") == Some(true),
    };
    policy(cluster.kubernetes).restarts_once && has_crictl
}

/// What a machine takes from a repository while it still runs its pods: kubeadm and the images of its static pods.
pub(crate) fn preinstall(list: &mut List, place: Place<'_>) -> Result<(), String> {
    list.add("packages", 15 * MINUTE, Work::Unit(apt_packages(place.cluster, &["kubeadm"])?));
    if place.group.role.has_static_pods() {
        list.add("images", 15 * MINUTE, Work::Unit(pull(place)?));
    }
    Ok(())
}

/// The values of all scripts of an upgrade.
fn list_values(place: Place<'_>, bundle: Option<&Bundle>, first: bool, restarts_once: bool) -> Result<Value, String> {
    let cluster = place.cluster;
    let patches = match kubeadm::patch_files(place)?.is_empty() {
        true => String::new(),
        false => format!("{FOLDER}/patches"),
    };
    let mut ignored = cluster.components.ignore_preflight_errors.clone();
    ignored.extend(place.group.settings.ignore_preflight_errors.clone());
    if !cluster.has_apt() {
        // Its pod runs the new pause image on any machine, and those that are not there yet have it from nowhere.
        ignored.push("createjob".into());
    }
    let previous = KubernetesVersion { minor: cluster.kubernetes.minor.saturating_sub(1), ..cluster.kubernetes };
    let removed = list_removed_flags(previous, cluster.kubernetes);
    let (_, removed_flags) = removed.into_iter().find(|(component, _)| *component == "kubelet").unwrap_or_default();
    let values = json!({
        "removed_flags": removed_flags.join("|"),
        "version": format!("v{}", cluster.kubernetes), "apt": cluster.has_apt(), "first": first, "restarts_once": restarts_once,
        "config": kubeadm::upgrade_file(cluster, &patches)?, "patches": patches, "ignored": ignored.join(","),
        "init": kubeadm::init_document(place, vec![])?, "etcd_patch": etcd::describe_available_patch(cluster, bundle),
    });
    add_repository_values(cluster, &LATER, values)
}

pub(crate) fn upgrade(list: &mut List, place: Place<'_>, bundle: Option<&Bundle>, first: bool) -> Result<(), String> {
    let cluster = place.cluster;
    let control_plane = place.group.role.serves_api();
    let restarts_once = control_plane && restarts_once(cluster);
    let version = format!("v{}", cluster.kubernetes);
    let values = list_values(place, bundle, first, restarts_once)?;
    super::system::runtime(list, cluster, place.group, InstalledRelease::Upgraded)?;
    match (&cluster.packages, bundle) {
        (Packages::Apt { .. }, _) => preinstall(list, place)?,
        (Packages::Bundle(_), Some(_)) => fetch(list, place, bundle)?,
        (Packages::Bundle(path), None) => return Err(format!("the bundle {} is not loaded", path.display())),
    }
    list.add("cri", 2 * MINUTE, Work::Now(super::runtime::script("cri", cluster, place.group)?));
    list.add("kubelet", MINUTE, Work::Now(kubelet(place, true)?));
    if first || restarts_once {
        list.add("preflight", 15 * MINUTE, Work::Unit(body("upgrade-preflight", values.clone())?));
        list.mix(&version);
    }
    etcd::write_raft_snapshot(list, place)?;
    let programs = Work::Unit(body("upgrade-kubelet", values.clone())?);
    if place.group.role == Role::Etcd {
        members::configure(list, place, true)?;
        list.add("programs", 15 * MINUTE, programs);
        return members::ready(list, place);
    }
    if kubeadm::patches_follow_version(place) {
        list.add("patches", MINUTE, Work::Now(super::steps::files(None, kubeadm::patch_files(place)?)?));
    }
    if control_plane {
        let script = members::with_manifests(place, "upgrade-static-pods", values.clone())?;
        list.add("static-pods", 45 * MINUTE, Work::Unit(script));
    }
    let command = if first { "kubeadm upgrade apply" } else { "kubeadm upgrade node" };
    list.named("upgrade", 30 * MINUTE, command, Work::Unit(body("upgrade", values)?));
    // `upgrade node` reads it from the cluster: without this the next hop would be taken for done.
    list.mix(&version);
    if control_plane {
        // The version is part of what is waited for: another one was ready before.
        list.add(
            "api",
            5 * MINUTE,
            Work::Now(format!("{}# {version}\n", body("api", json!({"own": kubeadm::own_server(place.machine)}))?)),
        );
        super::coredns::follow_kubeadm(list, place)?;
        if cluster.kubernetes.minor == Hardening::POLICIES_SINCE {
            super::confinement::add_step(list, cluster)?;
        }
    }
    if !restarts_once {
        list.add("programs", 15 * MINUTE, programs);
    }
    let ready = cluster.network.cni != Cni::None;
    list.add("ready", 10 * MINUTE, Work::Registered { ready, version: Some(cluster.kubernetes) });
    Ok(())
}
