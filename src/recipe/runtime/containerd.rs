//! containerd and its configuration.

use serde_json::{Value, json};

use super::{Mirrored, OPEN_FILES, Setup, file};
use crate::cluster::components::lay_over;
use crate::cluster::{Cluster, Fields, Gpu, InstanceGroup, policy};
use crate::digest::sha256;
use crate::recipe::kubeadm::{File, Place};
use crate::recipe::steps::body;
use crate::recipe::template::render;

/// Every host may have its paths, so they are among the general ones.
pub(super) const SETUP: Setup = Setup {
    socket: "unix:///run/containerd/containerd.sock",
    unit: "containerd.service",
    paths: "",
    follows_kubernetes: false,
    // The machine chooses among the versions of config.toml.
    files: |_| Ok(vec![]),
    values,
    mirrors,
};

fn mirrors(registries: &[Mirrored<'_>]) -> Result<Vec<File>, String> {
    let one = |Mirrored { name, urls, login }: &Mirrored<'_>| {
        let values = json!({"mirrors": urls, "authorization": login.as_ref().map(|login| format!("Basic {}", login.expose()))});
        Ok(file(format!("/etc/containerd/certs.d/{name}/hosts.toml"), "0600", render("containerd/hosts.toml.j2", values)?))
    };
    registries.iter().map(one).collect()
}

/// `/etc/containerd/config.toml` for containerd 1.x and 2.x, with these settings of the spec.
pub(crate) fn containerd_configs(cluster: &Cluster, settings: &Fields, gpu: Option<Gpu>) -> Result<[String; 2], String> {
    let values = json!({"pause": policy(cluster.kubernetes).sandbox_image(), "gpu_runtime": gpu.map(Gpu::runtime_path)});
    let [v2, v3] = [render("containerd/v2.toml.j2", &values)?, render("containerd/v3.toml.j2", &values)?];
    if settings.is_empty() {
        return Ok([v2, v3]);
    }
    // containerd 2 reads both versions of the file, so the settings choose one.
    let mut plugins = settings.get("plugins").and_then(Value::as_object).into_iter().flat_map(Fields::keys);
    let is_v3 = settings.get("version").is_some_and(|version| version == 3) || plugins.any(|name| name.contains(".cri.v1."));
    let mut fields: Fields = toml::from_str(if is_v3 { &v3 } else { &v2 }).map_err(|error| error.to_string())?;
    lay_over(&mut fields, settings);
    let text = toml::to_string(&fields).map_err(|error| format!("[containerd] of the spec cannot be written: {error}"))?;
    let text = format!("# Written by kubewright; changes are overwritten.\n{text}");
    Ok([text.clone(), text])
}

fn values(cluster: &Cluster, group: &InstanceGroup) -> Result<Value, String> {
    let (settings, gpu) = (cluster.containerd(group), group.settings.gpu);
    let has_settings = !settings.is_empty() || gpu.is_some();
    let (major, minor, _) = policy(cluster.kubernetes).containerd_minimum;
    Ok(json!({
        "configs": containerd_configs(cluster, &settings, gpu)?, "has_settings": has_settings, "minimum": [major, minor],
    }))
}

/// For a machine that has joined.
pub(crate) fn containerd_settings(cluster: &Cluster, group: &InstanceGroup) -> Result<String, String> {
    body("containerd-settings", values(cluster, group)?)
}

/// Checksums of the configurations that containerd may have.
pub(crate) fn containerd_sums(cluster: &Cluster, settings: &Fields, gpu: Option<Gpu>) -> Result<[String; 2], String> {
    Ok(containerd_configs(cluster, settings, gpu)?.map(sha256))
}

/// The drop-in of containerd's unit.
pub(crate) fn containerd_limits() -> String {
    format!("# Written by kubewright; changes are overwritten.\n[Service]\nLimitNOFILE={OPEN_FILES}\n")
}

/// The step that replaces harmful defaults of distributions.
pub(crate) fn defaults(place: Place<'_>) -> Result<String, String> {
    let Place { cluster, group, machine } = place;
    let hosts: Vec<_> = cluster.hosts().map(|(_, host)| host.private_address.as_ref().unwrap_or(&host.ssh.address)).collect();
    let firewall = json!({
        "ports": cluster.ports_between_machines(), "pods": cluster.network.pods, "serves_api": group.role.serves_api(),
        "address": if hosts.is_empty() { "" } else { &machine.private_address }, "hosts": hosts,
        "ipv6_pods": cluster.network.ipv6.as_ref().map(|ranges| ranges.pods),
    });
    body("defaults", json!({"limits": containerd_limits(), "open_files": OPEN_FILES, "firewall": firewall}))
}
