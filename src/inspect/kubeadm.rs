//! What a host of somebody else's kubeadm cluster has: an answer to [`super::Query::Kubeadm`].

#![allow(clippy::indexing_slicing, reason = "a JSON value that lacks a key or an index reads as null")]

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use serde_json::Value;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::parse_x509_pem;

use crate::address::UrlParts;
use crate::cluster::{KubernetesVersion, Runtime};

pub const API_SERVER: &str = "kube-apiserver";
pub const CONTROLLER_MANAGER: &str = "kube-controller-manager";
pub const COMPONENTS: [&str; 4] = [API_SERVER, CONTROLLER_MANAGER, "kube-scheduler", "etcd"];
pub const MANIFESTS: &str = "/etc/kubernetes/manifests/";
pub const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";

/// It has no `Debug`, because configuration files may hold passwords. Its texts are not cleaned for a terminal.
#[derive(Clone, Default)]
pub struct KubeadmHost {
    facts: BTreeMap<String, String>,
    files: BTreeMap<String, String>,
    manifests: BTreeMap<&'static str, Value>,
    kubelet_config: Value,
}

impl KubeadmHost {
    /// Of two sections with one name, the later one counts.
    pub fn parse(text: &str) -> Self {
        let mut host = Self::default();
        for section in format!("\n{text}").split("\n== ") {
            let mut lines = section.lines();
            let header = lines.next().and_then(|line| line.split_once(' '));
            let content = lines.filter_map(|line| line.strip_prefix('|')).flat_map(|line| [line, "\n"]).collect();
            match header {
                Some(("fact", name)) => host.facts.insert(name.into(), content),
                Some(("file", path)) => host.files.insert(path.into(), content),
                _ => None,
            };
        }
        for component in COMPONENTS {
            let manifest = host.file(&format!("{MANIFESTS}{component}.yaml")).and_then(parse_yaml);
            host.manifests.extend(manifest.map(|manifest| (component, manifest)));
        }
        host.kubelet_config = host.file(KUBELET_CONFIG).and_then(parse_yaml).unwrap_or_default();
        host
    }

    /// Empty if the host did not report it.
    pub fn fact(&self, name: &str) -> &str {
        self.facts.get(name).map_or("", |text| text.trim())
    }

    pub fn file(&self, path: &str) -> Option<&str> {
        self.files.get(path).map(String::as_str)
    }

    /// Paths with their texts.
    pub fn files_below<'a>(&'a self, directory: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.files.iter().filter(move |(path, _)| path.starts_with(directory)).map(|(path, text)| (path.as_str(), text.as_str()))
    }

    /// Paths with their texts, from all of systemd's directories and in its order.
    pub fn list_drop_ins(&self, unit: &str) -> Vec<(&str, &str)> {
        let directory = format!("/{unit}.service.d/");
        let mut drop_ins = Vec::from_iter(self.files_below("/").filter(|(path, _)| path.contains(&directory)));
        drop_ins.sort_by_key(|(path, _)| path.rsplit('/').next());
        drop_ins
    }

    /// Only for the paths that the query looks for.
    pub fn has_path(&self, path: &str) -> bool {
        self.fact("paths").lines().any(|line| line == path)
    }

    /// The identity of the kubewright cluster that has this host, or nothing.
    pub fn owner(&self) -> &str {
        self.fact("owner")
    }

    pub fn ca_cert(&self) -> &str {
        self.file("/etc/kubernetes/pki/ca.crt").unwrap_or_default()
    }

    pub fn is_control_plane(&self) -> bool {
        self.file(&format!("{MANIFESTS}{API_SERVER}.yaml")).is_some()
    }

    pub fn node_name(&self) -> String {
        let embedded = self.find_login("client-certificate-data:").and_then(|data| STANDARD.decode(data).ok());
        let certificate = embedded.unwrap_or_else(|| self.fact("kubelet_certificate").into());
        let name = read_node_name(&certificate).or_else(|| self.kubelet_flags().remove("hostname-override"));
        name.unwrap_or_else(|| self.fact("hostname").into()).to_ascii_lowercase()
    }

    /// The URL at which its kubelet reaches the API.
    pub fn server(&self) -> &str {
        self.find_login("server:").unwrap_or_default()
    }

    fn find_login(&self, key: &str) -> Option<&str> {
        self.fact("kubelet_login").lines().find_map(|line| Some(line.trim().strip_prefix(key)?.trim_matches([' ', '"'])))
    }

    /// The interface that has this address, and its network.
    pub fn find_link(&self, address: &str) -> Option<(&str, Ipv4Net)> {
        self.fact("addresses").lines().find_map(|line| {
            let [_, interface, _, own, ..] = Vec::from_iter(line.split_whitespace())[..] else { return None };
            // A point-to-point link has no prefix length.
            let network = own.parse().or_else(|_| own.parse::<Ipv4Addr>().map(Ipv4Net::from)).ok()?;
            (network.addr().to_string() == address).then_some((interface, network.trunc()))
        })
    }

    /// `field` is `dev` or `src`.
    pub fn default_route(&self, field: &str) -> Option<&str> {
        self.fact("route").split_whitespace().skip_while(|word| *word != field).nth(1)
    }

    pub fn manifest(&self, component: &str) -> Option<&Value> {
        self.manifests.get(component)
    }

    pub fn container(&self, component: &str) -> &Value {
        let containers = self.manifest(component).map(|pod| items(&pod["spec"]["containers"])).unwrap_or_default();
        containers.iter().find(|container| container["name"] == component).unwrap_or(&Value::Null)
    }

    /// In their order; a flag may be repeated.
    pub fn flags(&self, component: &str) -> Vec<(String, String)> {
        let container = self.container(component);
        parse_flags(items(&container["command"]).iter().chain(items(&container["args"])).map(text))
    }

    pub fn flag(&self, component: &str, name: &str) -> Option<String> {
        self.flags(component).into_iter().rev().find_map(|(flag, value)| (flag == name).then_some(value))
    }

    /// Where the host has what a component sees at this path.
    pub fn host_path(&self, component: &str, path: &str) -> Option<String> {
        let mounts = items(&self.container(component)["volumeMounts"]).iter();
        let above = mounts.filter_map(|mount| Some((mount, Path::new(path).strip_prefix(mount["mountPath"].as_str()?).ok()?)));
        let (mount, rest) = above.min_by_key(|(_, rest)| rest.as_os_str().len())?;
        let volume =
            items(&self.manifest(component)?["spec"]["volumes"]).iter().find(|volume| volume["name"] == mount["name"])?;
        let whole = Path::new(volume["hostPath"]["path"].as_str()?).join(text(&mount["subPath"])).join(rest);
        Some(whole.to_str()?.trim_end_matches('/').into())
    }

    pub fn encryption_path(&self) -> Option<String> {
        self.host_path(API_SERVER, &self.flag(API_SERVER, "encryption-provider-config")?)
    }

    /// The version in the tag of a component's image.
    pub fn version(&self, component: &str) -> Option<KubernetesVersion> {
        let image = text(&self.container(component)["image"]).split('@').next()?;
        image.rsplit_once(":v")?.1.parse().ok()
    }

    pub fn kubelet_version(&self) -> Option<KubernetesVersion> {
        self.fact("kubelet_version").strip_prefix("Kubernetes v")?.parse().ok()
    }

    pub fn kubelet_config(&self) -> &Value {
        &self.kubelet_config
    }

    /// Those of the running kubelet, or those of its files if it does not run.
    pub fn kubelet_flags(&self) -> BTreeMap<String, String> {
        let running = parse_flags(self.fact("kubelet_command").lines());
        if running.is_empty() { self.stored_kubelet_flags() } else { merge_flags(running) }
    }

    /// What the files of the kubelet's unit give it at its next start.
    pub fn stored_kubelet_flags(&self) -> BTreeMap<String, String> {
        let defaults = self.files_below("/etc/default/kubelet").chain(self.files_below("/etc/sysconfig/kubelet"));
        let files = self.files_below("/var/lib/kubelet/kubeadm-flags.env").chain(self.list_drop_ins("kubelet")).chain(defaults);
        let lines = files.flat_map(|(_, text)| text.lines());
        let mut flags = vec![];
        for line in lines.map(str::trim).filter(|line| !line.starts_with(['#', ';']) && !line.starts_with("ExecStartP")) {
            let words = line.find("--").and_then(|start| line.get(start..)).unwrap_or_default().replace(['"', '\'', '\\'], "");
            flags.extend(parse_flags(words.split_whitespace().filter(|word| !word.starts_with('$'))));
        }
        merge_flags(flags)
    }

    /// A flag wins over the field.
    pub fn kubelet_setting(&self, flag: &str, field: &str) -> String {
        self.kubelet_flags().remove(flag).unwrap_or_else(|| text(&self.kubelet_config[field]).into())
    }

    pub fn runtime(&self) -> Option<Runtime> {
        let endpoint = self.kubelet_setting("container-runtime-endpoint", "containerRuntimeEndpoint");
        match UrlParts::strip_scheme("unix", &endpoint).trim_start_matches("/var") {
            "" | "/run/containerd/containerd.sock" => Some(Runtime::Containerd),
            "/run/crio/crio.sock" => Some(Runtime::CriO),
            "/run/cri-dockerd.sock" => Some(Runtime::Docker),
            _ => None,
        }
    }

    /// The names and addresses in the API server's certificate.
    pub fn sans(&self) -> Vec<String> {
        self.file("/etc/kubernetes/pki/apiserver.crt").and_then(read_sans).unwrap_or_default()
    }

    /// An object of the API; null if it was not read.
    pub fn object(&self, name: &str) -> Value {
        serde_json::from_str(self.fact(name)).unwrap_or_default()
    }

    /// Whether its API server has answered, so that the long lists can be read through it.
    pub fn reaches_api(&self) -> bool {
        self.is_control_plane() && self.fact("api_error").is_empty()
    }

    /// Makes a list known as [`Self::object`].
    pub fn add_list(&mut self, name: &str, items: &[Value]) {
        self.facts.insert(name.into(), serde_json::json!({"items": items}).to_string());
    }

    /// `None`: they were not listed through this host.
    pub fn nodes(&self) -> Option<Vec<Value>> {
        self.object("nodes")["items"].as_array().cloned()
    }

    /// The configuration in one of kubeadm's ConfigMaps.
    pub fn config_map(&self, name: &str) -> Option<Value> {
        let map = self.object(name);
        ["ClusterConfiguration", "kubelet", "config.conf"].iter().find_map(|key| parse_yaml(map["data"][key].as_str()?))
    }
}

/// Nothing, unless it is a list.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Nothing, unless it is a string.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The first document, if it is a map. As in Kubernetes, the last of two equal keys counts.
pub fn parse_yaml(text: &str) -> Option<Value> {
    let options = serde_saphyr::options! { duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins, with_snippet: false };
    serde_saphyr::from_multiple_with_options::<Value>(text, options).ok()?.into_iter().next().filter(Value::is_object)
}

/// Reads `--name=value`, `--name value` and `--name`.
fn parse_flags<'a>(words: impl Iterator<Item = &'a str>) -> Vec<(String, String)> {
    let mut words = words.peekable();
    let mut flags = vec![];
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--").or_else(|| word.strip_prefix('-')) else { continue };
        let (name, value) =
            flag.split_once('=').unwrap_or_else(|| (flag, words.next_if(|next| !next.starts_with('-')).unwrap_or("true")));
        flags.push((name.replace('_', "-"), value.to_owned()));
    }
    flags
}

/// The kubelet adds up repeated lists and maps. Of other flags the last one counts.
fn merge_flags(flags: Vec<(String, String)>) -> BTreeMap<String, String> {
    const LISTS: [&str; 4] = ["cluster-dns", "allowed-unsafe-sysctls", "tls-cipher-suites", "enforce-node-allocatable"];
    let mut merged = BTreeMap::new();
    for (name, value) in flags {
        let adds_up = value.contains(['=', '<']) || LISTS.contains(&name.as_str());
        let value = match merged.get(&name) {
            Some(earlier) if adds_up => format!("{earlier},{value}"),
            _ => value,
        };
        merged.insert(name, value);
    }
    merged
}

fn read_node_name(certificate: &[u8]) -> Option<String> {
    let (_, pem) = parse_x509_pem(certificate).ok()?;
    let certificate = pem.parse_x509().ok()?;
    let name = certificate.subject().iter_common_name().next()?.as_str().ok()?;
    name.strip_prefix("system:node:").map(str::to_owned)
}

fn read_sans(certificate: &str) -> Option<Vec<String>> {
    let (_, pem) = parse_x509_pem(certificate.as_bytes()).ok()?;
    let certificate = pem.parse_x509().ok()?;
    let show = |name: &GeneralName<'_>| match *name {
        GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
        GeneralName::IPAddress(bytes) => {
            let address = <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    };
    Some(certificate.subject_alternative_name().ok()??.value.general_names.iter().filter_map(show).collect())
}
