//! containerd and its configuration.

use serde_json::{Value, json};

use super::{Mirrored, OPEN_FILES, Setup, file};
use crate::cluster::components::lay_over;
use crate::cluster::containerd::file_version;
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

/// `/etc/containerd/config.toml` for containerd 1, for 2.0 to 2.2, and for later ones, with these settings of the spec.
pub(crate) fn containerd_configs(cluster: &Cluster, settings: &Fields, gpu: Option<Gpu>) -> Result<[String; 3], String> {
    let render_version = |version: u64| {
        let (pause, gpu_runtime) = (policy(cluster.kubernetes).sandbox_image(), gpu.map(Gpu::runtime_path));
        let template = if version < 3 { "containerd/v2.toml.j2" } else { "containerd/v3.toml.j2" };
        render(template, json!({"version": version, "pause": pause, "gpu_runtime": gpu_runtime}))
    };
    // Each gets its newest version, because containerd refuses a drop-in of a higher version than this file's.
    if settings.is_empty() {
        return Ok([render_version(2)?, render_version(3)?, render_version(4)?]);
    }
    // containerd reads the older versions too, so the settings choose one.
    let mut fields: Fields = toml::from_str(&render_version(file_version(settings))?).map_err(|error| error.to_string())?;
    lay_over(&mut fields, settings);
    let text = toml::to_string(&fields).map_err(|error| format!("[containerd] of the spec cannot be written: {error}"))?;
    let text = format!("# Written by kubewright; changes are overwritten.\n{text}");
    Ok([text.clone(), text.clone(), text])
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
pub(crate) fn containerd_sums(cluster: &Cluster, settings: &Fields, gpu: Option<Gpu>) -> Result<[String; 3], String> {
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
