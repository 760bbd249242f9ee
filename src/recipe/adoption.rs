//! Steps of a host that plain kubeadm has set up, and of one that is left to plain kubeadm.

use serde_json::json;

use super::kubeadm::{self, Place};
use super::runtime::containerd::{containerd_configs, containerd_limits};
use super::steps::{
    KUBELET_DROP_IN, List, MACHINE_SYSCTLS, MINUTE, SYSCTLS, Work, body, endpoint, files, identity, kubelet_order, own_name,
};
use super::system::system;
use super::{peers, registries};
use crate::cluster::is_default;
use crate::pki::Pki;

/// Writes only files that nothing reads yet.
pub(super) fn adopt(list: &mut List, place: Place<'_>, pki: &Pki) -> Result<(), String> {
    let Place { cluster, group, .. } = place;
    // A host that lacks one of these would be drained for it.
    let done: Vec<_> = system(cluster, group)?.into_iter().map(|step| json!({"name": step.name, "hash": step.hash})).collect();
    let values = json!({"done": done, "runtime": group.settings.runtime.as_str(), "identity": identity(cluster, pki)?});
    list.add("adopt", 10 * MINUTE, Work::Now(body("adopt", values)?));
    if group.role.serves_api() {
        list.add("api-server", MINUTE, Work::Now(files(None, kubeadm::api_server_files(&pki.encryption)?)?));
    }
    Ok(())
}

/// All that the host's new settings rely on. Nothing restarts.
pub(super) fn migrate(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let Place { cluster, group, machine } = place;
    install_crictl(list, place)?;
    list.add("hosts", MINUTE, Work::Now(body("hosts", json!({"lines": own_name(machine)}))?));
    list.0.extend(system(cluster, group)?.into_iter().filter(|step| ["kernel", "unit-order"].contains(&step.name.as_str())));
    if group.role.serves_api() {
        let values = json!({"name": cluster.api_internal_name(), "lines": endpoint(cluster, machine)});
        list.add("endpoint", MINUTE, Work::Now(body("endpoint", values)?));
    } else {
        peers::planes(list, place, false)?;
    }
    // Mirrors may stand in the config.toml that is about to be replaced.
    if !cluster.registries.is_empty() {
        registries::write(list, "mirrors", cluster, None)?;
    }
    let values = json!({
        "config": kubeadm::machine_file(place)?, "control_plane": group.role.serves_api(), "own": kubeadm::own_server(machine),
        "server": format!("https://{}", kubeadm::control_plane_endpoint(cluster)),
    });
    list.add("migrate", 10 * MINUTE, Work::Now(body("migrate", values)?));
    Ok(())
}

/// Restarts of the control plane need it.
pub(super) fn install_crictl(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let values = json!({"apt": place.cluster.has_apt(), "socket": super::runtime::socket(place.group)});
    let values = super::packages::add_repository_values(place.cluster, &[], values)?;
    list.add("crictl", 15 * MINUTE, Work::Unit(body("crictl", values)?));
    Ok(())
}

pub(super) fn unmanage(list: &mut List, place: Place<'_>, pki: &Pki) -> Result<(), String> {
    list.add("unmanage", 15 * MINUTE, Work::Reset(body("unmanage", json!({"identity": identity(place.cluster, pki)?}))?));
    Ok(())
}

/// The script of [`crate::inspect::Query::Differences`].
pub(crate) fn compare(place: Place<'_>) -> Result<String, String> {
    let Place { cluster, group, machine } = place;
    let units = cluster.network.underlay.after.join(" ");
    // An empty drop-in only hides one of that name.
    let drop_ins = [
        ("kubelet.service.d/10-kubeadm.conf", KUBELET_DROP_IN.into()),
        ("kubelet.service.d/20-kubewright.conf", kubelet_order(group.settings.runtime)),
        ("kubelet.service.d/25-network.conf", if units.is_empty() { units } else { format!("Wants={units}\nAfter={units}\n") }),
        ("kubelet.service.d/30-resolver.conf", String::new()),
        ("containerd.service.d/20-kubewright.conf", containerd_limits()),
    ];
    let mut files = Vec::from(drop_ins.map(|(name, text)| (format!("/etc/systemd/system/{name}"), text)));
    files.extend(kubeadm::patch_files(place)?.into_iter().map(|file| (file.path, file.text.expose().to_owned())));
    let registry_files = Vec::from_iter(registries::files(cluster, group.settings.runtime)?.into_iter().map(|file| file.path));
    let dns = &cluster.components.dns;
    let api_addresses =
        if group.role.serves_api() { std::slice::from_ref(&machine.private_address) } else { &machine.peers.planes };
    let values = json!({
        "config": kubeadm::machine_file(place)?, "files": files, "registry_files": registry_files,
        "control_plane": group.role.serves_api(), "api_addresses": api_addresses, "sysctls": SYSCTLS, "machine_sysctls": MACHINE_SYSCTLS,
        "dns_resources": (!is_default(&dns.resources)).then(|| json!(dns.merge_resources()).to_string()),
        "runtime": group.settings.runtime.as_str(),
        "configs": containerd_configs(cluster, &cluster.containerd(group), group.settings.gpu)?,
    });
    body("differences", values)
}
