//! What the spec says to the components of a machine, by the keys of the spec, and names for it that are recorded.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cluster::components::lay_over;
use crate::cluster::dns::Dns;
use crate::cluster::{
    Cluster, Component, Components, Fields, HostPath, InstanceGroup, NodeSettings, Patch, PatchTarget, Runtime,
};
use crate::desired::AppliedDigest;
use crate::desired::machines::digest;

/// Digests of what the components of a machine were told.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Told {
    /// What a machine that lives can be told anew.
    pub live: AppliedDigest,
    /// What only a new machine takes. It is begun while a host changes its runtime.
    pub lasting: AppliedDigest,
    #[serde(default, skip_serializing_if = "crate::cluster::is_default")]
    pub runtime: Runtime,
    /// What `[releases]` named for that runtime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
}

impl Told {
    /// How the machine's runtime differs from that of its group, if it does.
    pub fn describe_runtime_change(&self, cluster: &Cluster, group: &InstanceGroup) -> Option<String> {
        let (runtime, release) = (group.settings.runtime, cluster.named_runtime_release(group));
        if self.runtime != runtime {
            Some(format!("runtime {} -> {}", self.runtime.as_str(), runtime.as_str()))
        } else if self.release != release {
            let [was, is] = [&self.release, &release].map(|named| named.as_deref().unwrap_or("the pinned release"));
            Some(format!("runtime: {was} -> {is}"))
        } else {
            (self.lasting == AppliedDigest::Begun).then(|| "a change of its runtime is not finished".into())
        }
    }
}

/// Fields of the kubelet's configuration with which it does not start where its state file was written with others
/// (pkg/kubelet/cm/cpumanager/state/state_checkpoint.go, and the same of memorymanager).
pub const LASTING: [&str; 4] = ["cpuManagerPolicy", "memoryManagerPolicy", "reservedMemory", "reservedSystemCPUs"];

/// A patch counts as a setting of the component that it is for.
const PATCHED: [(&str, PatchTarget); 5] = [
    ("api_server", PatchTarget::ApiServer),
    ("controller_manager", PatchTarget::ControllerManager),
    ("scheduler", PatchTarget::Scheduler),
    ("etcd", PatchTarget::Etcd),
    ("kubelet", PatchTarget::Kubelet),
];

/// Everything that the spec says to the components of a group's machines: key and value. What it leaves out is not there.
pub type Said = BTreeMap<String, String>;

pub fn said(cluster: &Cluster, group: &InstanceGroup) -> Said {
    let Components {
        api_server,
        controller_manager,
        scheduler,
        etcd,
        kubelet,
        kube_proxy,
        dns,
        containerd: _,
        patches,
        // It is about the machines to come.
        ignore_preflight_errors: _,
        signed_kubelets: _,
        serves_metrics: _,
        // It is among the API server's flags.
        events_etcd: _,
        hardening_off,
        // It is an add-on.
        reserves_control_plane: _,
        // These cannot be changed.
        image_repository: _,
        without_node_cidrs: _,
    } = &cluster.components.spelt_out();
    let NodeSettings {
        runtime,
        gpu,
        kubelet: own,
        kubelet_args,
        containerd: _,
        patches: own_patches,
        ignore_preflight_errors: _,
    } = &group.settings;
    let serves = group.role.serves_api();
    let runs = |target| match target {
        PatchTarget::Kubelet => group.role.joins(),
        PatchTarget::Etcd => group.role == cluster.etcd_role(),
        _ => serves,
    };
    let mut said = Said::new();
    let mut both = kubelet.clone();
    lay_over(&mut both, own);
    fields(&mut said, "kubelet", &both);
    said.extend((*runtime != Runtime::default()).then(|| ("runtime".to_owned(), runtime.as_str().to_owned())));
    said.extend(cluster.named_runtime_release(group).map(|release| ("runtime.release".to_owned(), release)));
    said.extend(gpu.map(|gpu| ("gpu".to_owned(), gpu.as_str().to_owned())));
    fields(&mut said, "containerd", &cluster.containerd(group));
    said.extend(kubelet_args.iter().map(|(flag, value)| (format!("kubelet_args.{flag}"), value.clone())));
    for (table, target) in PATCHED.into_iter().filter(|(_, target)| runs(*target)) {
        for part in hardening_off.iter().filter(|part| part.settings().iter().any(|(of, _)| *of == table)) {
            said.insert(format!("{table}.hardening.{}", part.as_str()), "off".into());
        }
        for (number, Patch { kind, text, .. }) in
            (1..).zip(patches.iter().chain(own_patches).filter(|patch| patch.target == target))
        {
            said.insert(format!("{table}.patches.{number}"), digest(&format!("{} {text}", kind.as_str())));
        }
    }
    if runs(PatchTarget::Etcd) {
        component(&mut said, "etcd", etcd);
    }
    if serves {
        let mut sans = cluster.api.sans.clone();
        sans.sort();
        said.extend((!sans.is_empty()).then(|| ("api.sans".to_owned(), sans.join(", "))));
        let components = [("api_server", api_server), ("controller_manager", controller_manager), ("scheduler", scheduler)];
        components.into_iter().for_each(|(name, of)| component(&mut said, name, of));
        fields(&mut said, "kube_proxy", kube_proxy);
        add_dns(&mut said, dns);
        said.extend(cluster.iam.issuer.iter().map(|issuer| ("api_server.issuer".to_owned(), issuer.url())));
        said.extend(cluster.api_server_proxy().into_iter().map(|(name, value)| (format!("api_server.{name}"), value)));
        if cluster.scales() {
            said.insert("api_server.authentication".into(), "tokens of STS, for Auto Scaling groups".into());
            let profiles = Vec::from_iter(cluster.scaled_profiles()).join(", ");
            said.extend((!profiles.is_empty()).then(|| ("scale.instance_profiles".to_owned(), profiles)));
            // The program that an earlier version has put on the node knows no proxy.
            said.extend(cluster.proxy.iter().map(|_| ("scale.admission".to_owned(), "through the proxy".to_owned())));
        } else if cluster.login.is_some() {
            said.insert("api_server.authentication".into(), "a file, for [login]".into());
        }
    }
    said
}

fn component(said: &mut Said, name: &str, of: &Component) {
    let Component { extra_args, extra_envs, extra_volumes, files } = of;
    said.extend(files.iter().map(|(file, text)| (format!("{name}.files.{file}"), digest(text))));
    for (table, values) in [("extra_args", extra_args), ("extra_envs", extra_envs)] {
        said.extend(values.iter().map(|(key, value)| (format!("{name}.{table}.{key}"), value.clone())));
    }
    for HostPath { name: volume, host_path, mount_path, read_only, path_type } in extra_volumes {
        let mode = if *read_only { "read only" } else { "writable" };
        let value = format!("{host_path} at {mount_path}, {mode} {path_type}").trim_end().to_owned();
        said.insert(format!("{name}.extra_volumes.{volume}"), value);
    }
}

fn add_dns(said: &mut Said, dns: &Dns) {
    let Dns { replicas, nodes_per_replica, max_replicas, resources, forward } = dns;
    for (key, number) in [("replicas", replicas), ("nodes_per_replica", nodes_per_replica), ("max_replicas", max_replicas)] {
        said.extend(number.map(|number| (format!("dns.{key}"), number.to_string())));
    }
    for (table, amounts) in [("requests", &resources.requests), ("limits", &resources.limits)] {
        said.extend(amounts.iter().map(|(name, amount)| (format!("dns.resources.{table}.{name}"), amount.clone())));
    }
    said.extend(forward.iter().map(|(zone, servers)| (format!("dns.forward.\"{zone}\""), servers.join(", "))));
}

/// Nested tables by their whole path, in whatever order they are written.
fn fields(said: &mut Said, above: &str, table: &Fields) {
    for (key, value) in table {
        let key = format!("{above}.{key}");
        match value {
            Value::Object(below) if !below.is_empty() => fields(said, &key, below),
            Value::String(text) => drop(said.insert(key, text.clone())),
            other => drop(said.insert(key, other.to_string())),
        }
    }
}

pub fn told(cluster: &Cluster, group: &InstanceGroup) -> Told {
    let (lasting, live) = said(cluster, group).into_iter().partition(|(key, _)| is_lasting(key));
    let name =
        |of: Said| digest(&of.iter().map(|(key, value)| format!("{key}={}\n", Value::from(value.as_str()))).collect::<String>());
    Told {
        live: name(live).into(),
        lasting: name(lasting).into(),
        runtime: group.settings.runtime,
        release: cluster.named_runtime_release(group),
    }
}

/// What a group's machines are to be told, and what the applied spec told them.
pub type Telling = (Told, Option<Told>);

pub fn telling<'a>(cluster: &'a Cluster, applied: &Cluster) -> BTreeMap<&'a str, Telling> {
    let groups = cluster.groups.iter().filter(|group| group.role.has_kubelet());
    let before = |name: &str| applied.group(name).map(|group| told(applied, group));
    groups.map(|group| (group.name.as_str(), (told(cluster, group), before(&group.name)))).collect()
}

/// A name for the registries of a spec; `None`: it has none.
pub fn registries(cluster: &Cluster) -> Option<String> {
    // Earlier versions wrote such mirrors without `override_path`, so that containerd passed them by.
    let has_path = cluster.registries.iter().flat_map(|registry| &registry.mirrors).any(|mirror| mirror.contains("/v2/"));
    let text = Value::from_iter(cluster.registries.iter().map(super::frozen::registry)).to_string()
        + if has_path { " override_path" } else { "" };
    (!cluster.registries.is_empty()).then(|| digest(&text))
}

/// Only a new machine takes it.
pub fn is_lasting(key: &str) -> bool {
    let flags = ["cpu-manager-policy", "memory-manager-policy", "reserved-memory", "reserved-cpus", "root-dir"];
    ["runtime", "runtime.release"].contains(&key)
        || key.strip_prefix("kubelet_args.").is_some_and(|flag| flags.contains(&flag))
        || key.strip_prefix("kubelet.").and_then(|key| key.split('.').next()).is_some_and(|field| LASTING.contains(&field))
}

/// A key of which the spec says something else now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub key: String,
    pub was: Option<String>,
    pub is: Option<String>,
}

impl Difference {
    /// The table of the spec that it is in.
    pub fn component(&self) -> &str {
        self.key.split('.').next().unwrap_or_default()
    }
}

/// `~ api_server.extra_args.v: 2 -> 4`
impl std::fmt::Display for Difference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { key, was, is } = self;
        match (was, is) {
            (Some(was), Some(is)) => write!(f, "~ {key}: {was} -> {is}"),
            (None, Some(is)) => write!(f, "+ {key}: {is}"),
            (was, None) => write!(f, "- {key}: {}", was.as_deref().unwrap_or_default()),
        }
    }
}

pub fn differences(mut was: Said, is: Said) -> Vec<Difference> {
    let mut all: Vec<Difference> = is
        .into_iter()
        .map(|(key, value)| Difference { was: was.remove(&key), key, is: Some(value) })
        .filter(|difference| difference.was != difference.is)
        .collect();
    all.extend(was.into_iter().map(|(key, value)| Difference { key, was: Some(value), is: None }));
    all.sort_by(|one, other| one.key.cmp(&other.key));
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::Role;

    #[test]
    fn the_order_of_the_file_and_defaults_are_nothing_that_a_machine_is_told() {
        let mut cluster = crate::desired::fixture::cluster();
        let group = cluster.groups_of(Role::ControlPlane).next().unwrap().clone();
        assert_eq!(said(&cluster, &group), Said::new());
        let fields = |value: Value| value.as_object().cloned().unwrap();
        cluster.components.kubelet = fields(json!({"maxPods": 60, "evictionHard": {"a": "1", "b": "2"}}));
        let one = told(&cluster, &group);
        cluster.components.kubelet = fields(json!({"evictionHard": {"b": "2", "a": "1"}, "maxPods": 60}));
        assert_eq!(told(&cluster, &group), one);
        cluster.components.ignore_preflight_errors = vec!["numcpu".into()];
        assert_eq!(told(&cluster, &group), one);
    }

    #[test]
    fn a_group_wins_field_by_field_and_workers_hear_nothing_of_the_control_plane() {
        let mut cluster = crate::desired::fixture::cluster();
        let worker = cluster.groups_of(Role::Node).next().unwrap().clone();
        let before = told(&cluster, &worker);
        cluster.components.api_server.extra_args.insert("v".into(), "4".into());
        cluster.api.sans = vec!["other.example.com".into()];
        assert_eq!(told(&cluster, &worker), before);
        cluster.components.kubelet.insert("maxPods".into(), 60.into());
        let mut own = worker.clone();
        own.settings.kubelet.insert("maxPods".into(), 50.into());
        own.settings.kubelet.insert("cpuManagerPolicy".into(), "static".into());
        let (was, is) = (said(&cluster, &worker), said(&cluster, &own));
        let lines: Vec<String> = differences(was, is).iter().map(ToString::to_string).collect();
        assert_eq!(lines, ["+ kubelet.cpuManagerPolicy: static", "~ kubelet.maxPods: 60 -> 50"]);
        assert_ne!(told(&cluster, &own).lasting, told(&cluster, &worker).lasting);
    }
}
