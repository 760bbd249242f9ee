//! What kubeadm keeps in the cluster: its ConfigMaps, kube-proxy and CoreDNS.

use serde_json::{Value, json};

use super::notes::Notes;
use super::settings::{Settings, is_listed};
use super::{KubeadmCluster, defaults, kubelet};
use crate::cluster::NO_QUANTITY;
use crate::cluster::dns::Dns;
use crate::import::Kind;
use crate::inspect::kubeadm::{COMPONENTS, KubeadmHost, items, parse_yaml, text};
use crate::spec::Draft;

const UNUSED: &str = "no host runs with this value, so the spec lacks it";

impl KubeadmCluster {
    /// Null if no host could read it.
    pub(super) fn config_map(&self, name: &str) -> Value {
        self.control_planes().find_map(|machine| machine.read.config_map(name)).unwrap_or_default()
    }
}

pub(super) fn carry_over(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    carry_kube_proxy(cluster, draft, notes);
    carry_dns(cluster, draft, notes);
    note_cluster_configuration(cluster, notes);
    let running = Vec::from_iter(cluster.machines.iter().map(|machine| Settings::of(machine.read.kubelet_config())));
    for (path, value) in kubelet::subtract_defaults(cluster, &cluster.config_map("kubelet-config")).0 {
        if !running.iter().any(|config| config.0.get(&path) == Some(&value)) {
            notes.add(Kind::Missing, "", &format!("kubelet-config {}", path.join(".")), UNUSED);
        }
    }
}

fn carry_kube_proxy(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    let on_disk = || cluster.machines.iter().find_map(|machine| parse_yaml(machine.read.fact("kube-proxy-file")));
    let config = Some(cluster.config_map("kube-proxy")).filter(Value::is_object).or_else(on_disk);
    if cluster.has_kube_proxy() == Some(false) {
        return draft.set("network.kube_proxy", false);
    }
    let Some(config) = config else {
        let text =
            "its configuration was not found; fill in [kube_proxy], or set network.kube_proxy = false if the cluster has none";
        return notes.add(Kind::Missing, "", "kube-proxy", text);
    };
    let zeros = [json!(0), json!(false), json!(""), json!("0"), json!("0s")];
    let mut fields = Settings::of(&config);
    fields.retain(|name, value| {
        if name == "clusterCIDR" {
            if text(value).parse().ok() != cluster.pod_range() {
                notes.add_reserved("", "kube-proxy clusterCIDR", "it follows the controller manager's range");
            }
            return false;
        }
        let is_unset =
            zeros.contains(value) && !name.starts_with("featureGates.") && !is_listed(defaults::KUBE_PROXY_POINTERS, name, value);
        !is_unset && !is_listed(defaults::KUBE_PROXY, name, value) && notes.admit("", "kube-proxy", name, value)
    });
    draft.set("kube_proxy", fields.tree());
    if is_edited(&cluster.object("kube-proxy-pods")["items"][0], POD_TEMPLATE) {
        notes.add(Kind::Missing, "", "DaemonSet kube-proxy", "its pod template was edited, and an upgrade overwrites that");
    }
}

fn carry_dns(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    let deployment = cluster.object("coredns-pods");
    if deployment["spec"]["replicas"].as_u64().is_some_and(|replicas| replicas != 2) {
        notes.add(Kind::Differs, "", "dns.replicas", "CoreDNS keeps its own number of replicas, unless you set this key");
    }
    let container = &deployment["spec"]["template"]["spec"]["containers"][0];
    let mut resources = Settings::of(&container["resources"]);
    for (path, default) in Settings::of(&json!(Dns::default().merge_resources())).0 {
        match resources.0.get(&path) {
            Some(own) if *own == default => drop(resources.0.remove(&path)),
            None if container.is_object() => drop(resources.0.insert(path, NO_QUANTITY.into())),
            _ => {}
        }
    }
    resources.retain(|name, _| {
        let has_key = name.ends_with(".cpu") || name.ends_with(".memory");
        if !has_key {
            notes.add(Kind::Missing, "", &format!("coredns {name}"), "dns.resources has no key for it");
        }
        has_key
    });
    draft.set("dns.resources", resources.tree());
    if is_edited(&deployment, POD_TEMPLATE) {
        let text = "its pod template was edited; the spec has the resources, and an upgrade overwrites the rest";
        notes.add(Kind::Missing, "", "Deployment coredns", text);
    }
    if is_edited(&cluster.object("coredns"), "/fieldsV1/f:data") {
        notes.add(Kind::Differs, "", "ConfigMap coredns", "its edits stay in the cluster, and are not in the spec");
    }
}

const POD_TEMPLATE: &str = "/fieldsV1/f:spec/f:template/f:spec";

/// Whether another manager than kubeadm owns fields below this pointer.
fn is_edited(object: &Value, pointer: &str) -> bool {
    items(&object["metadata"]["managedFields"])
        .iter()
        .any(|entry| entry["manager"] != "kubeadm" && entry.pointer(pointer).is_some())
}

fn note_cluster_configuration(cluster: &KubeadmCluster, notes: &mut Notes) {
    const SECTIONS: [&str; 4] = ["apiServer.extra", "controllerManager.extra", "scheduler.extra", "etcd.local.extra"];
    let config = cluster.config_map("kubeadm-config");
    if config.is_null() && cluster.nodes.is_some() {
        notes.add(Kind::Differs, "", "kubeadm-config", "this ConfigMap could not be read; the spec has what the hosts run with");
    }
    for (path, value) in Settings::of(&config).0 {
        let name = path.join(".");
        let field = format!("kubeadm-config {name}");
        let section =
            SECTIONS.iter().zip(COMPONENTS).find_map(|(section, component)| Some((component, name.strip_prefix(section)?)));
        let Some((component, kind)) = section else {
            if !is_listed(defaults::CLUSTER_CONFIGURATION, &name, &value) {
                notes.add(Kind::Missing, "", &field, "a spec has no key for it, so the first update removes it");
            }
            continue;
        };
        // Until v1beta3, flags are a map.
        let entries = kind.strip_prefix("Args.").map_or_else(|| value.clone(), |flag| json!([{"name": flag, "value": value}]));
        for entry in items(&entries) {
            if !cluster.control_planes().any(|machine| runs_with(&machine.read, component, kind, entry)) {
                notes.add(Kind::Missing, "", &format!("{field} {}", text(&entry["name"])), UNUSED);
            }
        }
    }
}

fn runs_with(host: &KubeadmHost, component: &str, kind: &str, entry: &Value) -> bool {
    let container = host.container(component);
    match kind {
        "Envs" => items(&container["env"]).contains(entry),
        "Volumes" => items(&container["volumeMounts"]).iter().any(|mount| mount["name"] == entry["name"]),
        _ => host.flags(component).iter().any(|(name, value)| entry["name"] == *name && entry["value"] == *value),
    }
}
