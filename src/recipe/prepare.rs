//! All that a machine needs before it joins.

use serde_json::json;

use super::bundle::Bundle;
use super::kubeadm::{self, FOLDER, Place};
use super::packages::{PROGRAMS, apt_packages, bundled, pull};
use super::runtime::{self, containerd::defaults};
use super::steps::{List, MINUTE, Work, body, files, identity, kubelet, own_name};
use super::system::system;
use crate::cluster::{Machines, Packages};
use crate::pki::Pki;

pub(super) fn steps(list: &mut List, place: Place<'_>, pki: &Pki, bundle: Option<&Bundle>) -> Result<(), String> {
    let cluster = place.cluster;
    let apt = cluster.has_apt();
    list.add("cloud-init", 16 * MINUTE, Work::Unit(body("cloud-init", json!({}))?));
    match place.group.machines {
        Machines::Instances { .. } | Machines::AutoScaling { .. } => {
            let values = json!({"instance": place.machine.node, "identity": identity(cluster, pki)?});
            list.add("hostname", MINUTE, Work::Now(body("hostname", values)?));
        }
        Machines::Hosts(_) => {}
    }
    list.add("hosts", MINUTE, Work::Now(body("hosts", json!({"lines": own_name(place.machine)}))?));
    super::customization::before_packages(list, place)?;
    super::ipv6::prepare_machine(list, place)?;
    super::etcd_recovery::mount_volume(list, place)?;
    list.add("time", 10 * MINUTE, Work::Now(body("time", json!({"apt": apt}))?));
    // Before containerd restarts.
    list.add("defaults", 2 * MINUTE, Work::Now(defaults(place)?));
    runtime::upstream::upload_archives(list, cluster, place.group, bundle)?;
    list.0.extend(system(cluster, place.group)?);
    if apt {
        list.add("packages", 15 * MINUTE, Work::Unit(apt_packages(cluster, &PROGRAMS)?));
    }
    kubelet_and_images(list, place, bundle)?;
    if place.group.role.has_static_pods() {
        list.add("certificates", MINUTE, Work::Now(files(None, super::cas::files_of(pki, place.group.role))?));
    }
    if place.group.role.serves_api() {
        let mut read = kubeadm::api_server_files(&pki.encryption)?;
        read.extend(kubeadm::component_files(cluster));
        list.add("api-server", MINUTE, Work::Now(files(None, read)?));
    }
    super::scaling::programs::admission(list, place)?;
    let patches = kubeadm::patch_files(place)?;
    if !patches.is_empty() {
        list.add("patches", MINUTE, Work::Now(files(Some(&format!("{FOLDER}/patches")), patches)?));
    }
    super::customization::before_join(list, place)?;
    // The spec's packages and scripts may have installed the driver.
    super::gpu::check_driver(list, place.group)
}

/// What follows the container runtime.
pub(super) fn kubelet_and_images(list: &mut List, place: Place<'_>, bundle: Option<&Bundle>) -> Result<(), String> {
    let Place { cluster, group, .. } = place;
    if let Packages::Bundle(path) = &cluster.packages {
        let bundle = bundle.ok_or_else(|| format!("the bundle {} is not loaded", path.display()))?;
        let [packages, images] = bundled(bundle, cluster, group.role, &[])?;
        list.add("packages", 15 * MINUTE, packages);
        list.add("images", 15 * MINUTE, images);
    }
    list.add("cri", 2 * MINUTE, Work::Now(runtime::script("cri", cluster, group)?));
    super::ecr::provider(list, cluster)?;
    list.add("kubelet", 3 * MINUTE, Work::Now(kubelet(place, false)?));
    list.mix(bundle.and_then(|bundle| bundle.sum("bin/kubelet")).unwrap_or_default());
    if cluster.has_apt() && group.role.has_static_pods() {
        list.add("images", 15 * MINUTE, Work::Unit(pull(place)?));
    }
    Ok(())
}
