//! containerd's configuration and its mirrors.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::notes::{Notes, ONLY_THERE};
use super::settings::{Settings, is_listed};
use super::{KubeadmCluster, KubeadmMachine};
use crate::cluster::Runtime;
use crate::import::Kind;
use crate::inspect::kubeadm::{KubeadmHost, items, text};
use crate::inspect::secrets::is_secret;

const CONFIG: &str = "/etc/containerd/config.toml";
const DROP_INS: &str = "/etc/containerd/conf.d/";
const REGISTRIES: &str = "/etc/containerd/certs.d/";
const CRI_PLUGINS: [&str; 3] =
    ["plugins.io.containerd.grpc.v1.cri.", "plugins.io.containerd.cri.v1.images.", "plugins.io.containerd.cri.v1.runtime."];
/// What kubewright's own file sets in those plugins.
const OURS: &str = "cni.bin_dir=/opt/cni/bin cni.conf_dir=/etc/cni/net.d containerd.default_runtime_name=runc \
    containerd.runtimes.runc.runtime_type=io.containerd.runc.v2 containerd.runtimes.runc.options.SystemdCgroup=true \
    registry.config_path=/etc/containerd/certs.d";

/// What the host's file has beyond the defaults of its containerd and kubewright's file.
pub(super) fn read_settings(machine: &KubeadmMachine, notes: &mut Notes) -> Settings {
    let (host, read) = (&machine.name, &machine.read);
    let Some(content) = read.file(CONFIG).filter(|_| read.runtime() == Some(Runtime::Containerd)) else {
        return Settings::default();
    };
    let Ok(mut config) = toml::from_str::<Value>(content) else {
        notes.add(Kind::Missing, host, CONFIG, "it is not TOML, and the first update replaces it");
        return Settings::default();
    };
    // `containerd config dump` lists the file itself.
    if let Some(imports) = config.get_mut("imports").and_then(Value::as_array_mut) {
        imports.retain(|path| path != CONFIG);
    }
    let defaults = Settings::of(&toml::from_str(read.fact("containerd_defaults")).unwrap_or_default());
    let mut settings = Settings::of(&config);
    settings.0.retain(|path, value| defaults.0.get(path) != Some(value) || is_unusual_default(path, value));
    settings.retain(|name, value| {
        let field = CRI_PLUGINS.iter().find_map(|plugin| name.strip_prefix(plugin)).unwrap_or(name);
        let is_sandbox = ["sandbox_image", "pinned_images.sandbox"].contains(&field);
        // That image follows the version of Kubernetes.
        if name == "version" || is_listed(OURS, field, value) || (is_sandbox && text(value).starts_with("registry.k8s.io/pause:")) {
            return false;
        }
        // The default of containerd 1, in a file that containerd 2 reads. Old mirrors get it back below.
        if field == "registry.config_path" && value == "" {
            return false;
        }
        if field == "cni.bin_dir" && value != "" {
            let text = "new hosts get their CNI plugins in /opt/cni/bin; link this directory to it there";
            notes.add(Kind::Differs, host, "containerd cni.bin_dir", text);
        }
        if name.starts_with("plugins.") && !name.starts_with("plugins.io.containerd.") {
            let text = "it has a name of the file's version 1, so the first update removes it; add it to [containerd] by its present name";
            notes.add(Kind::Missing, host, &format!("containerd {name}"), text);
            return false;
        }
        notes.admit(host, "containerd", name, value)
    });
    // containerd refuses these beside a setting of kubewright's file.
    for path in Vec::from_iter(settings.0.keys().cloned()) {
        match Vec::from_iter(path.iter().map(String::as_str))[..] {
            ["plugins", plugin, "registry", "mirrors", ..] | ["plugins", plugin, "registry", "configs", _, "tls", ..] => {
                settings.set(&["plugins", plugin, "registry", "config_path"], "");
                let text = "[containerd] keeps the deprecated form, with which mirrors in [[registries]] have no effect";
                notes.add(Kind::Differs, host, "containerd registry", text);
            }
            ["plugins", plugin, "cni", "bin_dirs"] => settings.set(&["plugins", plugin, "cni", "bin_dir"], ""),
            _ => {}
        }
    }
    settings
}

/// That is containerd's default. False if it is not known, because another file may choose the driver.
pub(super) fn uses_cgroupfs(host: &KubeadmHost) -> bool {
    let Some(config) = host.file(CONFIG).and_then(|content| toml::from_str::<Value>(content).ok()) else { return false };
    let has_other_files =
        host.fact("paths").contains(DROP_INS) || items(&config["imports"]).iter().any(|path| !text(path).starts_with(DROP_INS));
    let mut drivers = Settings::of(&config);
    drivers.retain(|name, value| name.ends_with(".SystemdCgroup") && value == true);
    host.runtime() == Some(Runtime::Containerd) && !has_other_files && drivers.0.is_empty()
}

/// A distribution may build containerd with another directory of CNI plugins than kubewright's file names.
fn is_unusual_default(path: &[String], value: &Value) -> bool {
    path.last().is_some_and(|name| name == "bin_dir") && value != ""
}

/// `[[registries]]`, for the files that all hosts use, and that kubewright would write with the same meaning.
pub(super) fn list_registries(cluster: &KubeadmCluster, notes: &mut Notes) -> Vec<Value> {
    let mut files = BTreeMap::<&str, Vec<(&str, Option<Vec<String>>)>>::new();
    for KubeadmMachine { name: host, read, .. } in &cluster.machines {
        let configs = [read.file(CONFIG).unwrap_or_default(), read.fact("containerd_defaults")];
        let is_read = configs.iter().any(|config| config.contains(REGISTRIES.trim_end_matches('/')));
        for (path, content) in read.files_below(REGISTRIES) {
            let registry = path.trim_start_matches(REGISTRIES).trim_end_matches("/hosts.toml");
            files.entry(registry).or_default().push((host, read_mirrors(registry, content)));
            if !is_read {
                notes.add(
                    Kind::Differs,
                    host,
                    path,
                    "config.toml does not name its directory; after the first update it takes effect",
                );
            }
        }
    }
    let mut registries = vec![];
    for (registry, hosts) in files {
        let mirrors = hosts.first().and_then(|(_, mirrors)| mirrors.clone());
        let is_shared = hosts.len() == cluster.machines.len() && hosts.iter().all(|(_, own)| *own == mirrors);
        if is_shared && mirrors.is_some() {
            registries.push(json!({"name": registry, "mirrors": mirrors}));
            continue;
        }
        let why = if is_shared { "[[registries]] cannot express it" } else { "the hosts differ in it" };
        for (host, _) in hosts {
            notes.add(Kind::Differs, host, &format!("{REGISTRIES}{registry}/hosts.toml"), &format!("{why}; {ONLY_THERE}"));
        }
    }
    registries
}

/// In the order of the file. `None`: it says more than that.
fn read_mirrors(registry: &str, content: &str) -> Option<Vec<String>> {
    let file: Value = toml::from_str(content).ok()?;
    let upstream = if registry == "docker.io" { "registry-1.docker.io" } else { registry };
    let plain_keys = format!("host server=https://{registry} server=https://{upstream}");
    let is_plain_mirror = |(url, fields): (&String, &Value)| {
        let mut rest = Settings::of(fields);
        rest.retain(|name, value| !is_listed(r#"capabilities=["pull","resolve"] skip_verify=false override_path"#, name, value));
        rest.0.is_empty()
            && (fields["override_path"] == true) == url.contains("/v2/")
            && url.contains("://")
            && !is_secret("", url)
    };
    let mirrors = file["host"].as_object()?;
    let is_plain = crate::spec::is_address(registry.split(':').next()?)
        && file.as_object()?.iter().all(|(key, value)| is_listed(&plain_keys, key, value))
        && mirrors.iter().all(is_plain_mirror);
    let document: toml_edit::DocumentMut = content.parse().ok().filter(|_| is_plain)?;
    Some(document.get("host")?.as_table_like()?.iter().map(|(url, _)| url.to_owned()).collect())
}
