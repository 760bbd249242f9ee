//! Container runtimes. Each has a file here, and a directory in `templates/` with the same shell functions.

pub(crate) mod containerd;
mod cri_o;
pub(super) mod docker;
pub(crate) mod upstream;

use serde_json::{Value, json};

use super::kubeadm::File;
use super::steps::{add_restart_values, body};
use crate::cluster::{Cluster, InstanceGroup, Runtime, policy};
use crate::secret::Secret;

/// What the steps need to know of a runtime.
pub(crate) struct Setup {
    pub socket: &'static str,
    /// The systemd unit that serves the socket.
    pub unit: &'static str,
    /// What it adds to a host, beside its packages; separated by spaces.
    pub paths: &'static str,
    /// Its minor is that of Kubernetes.
    pub follows_kubernetes: bool,
    /// Its configuration and units.
    pub files: fn(&Cluster) -> Result<Vec<File>, String>,
    /// The values of its script `*-setup.sh.j2`.
    values: fn(&Cluster, &InstanceGroup) -> Result<Value, String>,
    /// The files that name these mirrors.
    pub mirrors: fn(&[Mirrored<'_>]) -> Result<Vec<File>, String>,
}

/// A registry that has mirrors.
pub(crate) struct Mirrored<'a> {
    pub name: &'a str,
    pub urls: Vec<&'a str>,
    /// `USER:PASSWORD` of the mirrors, in base64.
    pub login: Option<Secret>,
}

pub(crate) fn setup(runtime: Runtime) -> &'static Setup {
    match runtime {
        Runtime::Containerd => &containerd::SETUP,
        Runtime::UpstreamContainerd => &upstream::SETUP,
        Runtime::CriO => &cri_o::SETUP,
        Runtime::Docker => &docker::SETUP,
    }
}

pub(crate) fn socket(group: &InstanceGroup) -> &'static str {
    setup(group.settings.runtime).socket
}

/// What happens to the release of the runtime that kubewright has installed on a machine that has joined.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum InstalledRelease {
    Kept,
    /// If it follows Kubernetes, and otherwise kept. The new minor restarts all pods, but the kubelet keeps running.
    Upgraded,
    /// By that of the spec. This stops the kubelet and all pods.
    Replaced,
}

/// The body of `cri` or `resume-kubelet`.
pub(super) fn script(name: &str, cluster: &Cluster, group: &InstanceGroup) -> Result<String, String> {
    render_script(name, cluster, group, InstalledRelease::Kept)
}

/// The body of one of those, or of `container-runtime`.
pub(super) fn render_script(
    name: &str,
    cluster: &Cluster,
    group: &InstanceGroup,
    release: InstalledRelease,
) -> Result<String, String> {
    let (runtime, socket) = (group.settings.runtime, socket(group));
    let files = (setup(runtime).files)(cluster)?;
    let is_upgraded = release == InstalledRelease::Upgraded && setup(runtime).follows_kubernetes;
    let general = json!({
        "runtime": runtime.as_str(), "socket": socket, "apt": cluster.has_apt(), "pause": policy(cluster.kubernetes).sandbox_image(),
        "crictl": format!("runtime-endpoint: {socket}\nimage-endpoint: {socket}\n"), "files": described(&files),
        "is_containerd": runtime.is_containerd(), "keeps_release": release != InstalledRelease::Replaced,
        "restarts_static_pods": is_upgraded && group.role.has_static_pods(),
    });
    let both = [add_restart_values(cluster, general)?, (setup(runtime).values)(cluster, group)?];
    body(name, both.iter().filter_map(Value::as_object).flat_map(Clone::clone).collect())
}

pub(super) fn described(files: &[File]) -> Vec<Value> {
    files.iter().map(|file| json!({"path": file.path, "mode": file.mode, "text": file.text.expose()})).collect()
}

fn file(path: impl Into<String>, mode: &'static str, text: String) -> File {
    File { path: path.into(), mode, text: Secret::new(text) }
}

/// The beginning of a drop-in of a runtime's unit. The file of the proxy exists only where the spec has one.
const DROP_IN: &str =
    "# Written by kubewright; changes are overwritten.\n[Service]\nEnvironmentFile=-/var/lib/kubewright/proxy\n";

/// The limit of open files that pods inherit, as kops and Docker's packages set it.
const OPEN_FILES: u32 = 1_048_576;
