//! The manifests of the control plane. What all nodes share goes into the component's table, and the rest into patches of groups.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};

use super::defaults::{self, STATIC_PODS, StaticPod};
use super::groups::Member;
use super::notes::{Notes, ONLY_THERE};
use super::pod_patch::build_pod_patch;
use super::settings::{Settings, is_listed};
use super::{KubeadmCluster, KubeadmMachine};
use crate::import::Kind;
use crate::inspect::kubeadm::{API_SERVER, items, parse_yaml, text};
use crate::inspect::secrets::{has_secret, is_secret};
use crate::spec::{Draft, why_reserved};

/// How one manifest differs from kubeadm's.
#[derive(Default)]
struct Edits {
    /// In the shape of the component's table, but with volumes by their names.
    table: Settings,
    /// Flags that the table cannot hold.
    appended: Vec<String>,
    /// Paths in the pod of the files that the spec or the state store now holds.
    moved: Vec<String>,
    /// All flags and files that may name a path in the pod.
    references: String,
    /// Volumes that are kubeadm's, or no longer needed.
    dropped_volumes: Vec<String>,
}

pub(super) fn carry_over(cluster: &KubeadmCluster, members: &mut [Member<'_>], draft: &mut Draft, notes: &mut Notes) {
    let mut planes = Vec::from_iter(members.iter_mut().filter(|member| member.machine.read.is_control_plane()));
    for pod in &STATIC_PODS {
        let mut all = vec![];
        for member in &planes {
            let mut edits = Edits::default();
            edits.read_flags(cluster, member, pod, notes);
            edits.read_variables(cluster, member.machine, pod);
            edits.read_volumes(member.machine, pod);
            all.push(edits);
        }
        let mut table = Settings::take_common(all.iter_mut().map(|edits| &mut edits.table)).tree();
        for (member, edits) in planes.iter_mut().zip(all) {
            let machine = member.machine;
            for name in edits.table.names() {
                let text = "the control-plane nodes differ in it, so a patch of this host's group sets it";
                notes.add(Kind::Differs, &machine.name, &format!("{}.{name}", pod.table), text);
            }
            member.patches.extend(edits.build_flag_patch(pod));
            member.patches.extend(build_pod_patch(machine, pod, &table, &edits.dropped_volumes, notes));
        }
        if let Some(volumes) = table.get_mut("extra_volumes") {
            *volumes = volumes.as_object().into_iter().flat_map(|volumes| volumes.values().cloned()).collect();
        }
        draft.set(pod.table, table);
    }
}

impl Edits {
    fn read_flags(&mut self, cluster: &KubeadmCluster, member: &Member<'_>, pod: &StaticPod, notes: &mut Notes) {
        let machine = member.machine;
        let defaults = defaults::fill_in(&format!("{} {}", pod.flags, pod.optional_flags), &member.address);
        let services = cluster.flag(API_SERVER, "service-cluster-ip-range").unwrap_or_default();
        let defaults = format!("{defaults} service-cluster-ip-range={services}");
        let mut seen = BTreeSet::new();
        for (name, value) in machine.read.flags(pod.name) {
            let is_first = seen.insert(name.clone());
            let (field, json) = (format!("{} --{name}", pod.name), Value::from(value.as_str()));
            if name.starts_with("encryption-provider-config") {
                let text = "adopt stores the keys, and the first update names kubewright's copy of the file instead";
                notes.add(Kind::Differs, "", &field, text);
                self.moved.push(value);
                continue;
            }
            if (is_first && is_listed(&defaults, &name, &json)) || !notes.admit(&machine.name, pod.name, &name, &json) {
                continue;
            }
            if let Some(content) = find_shared_file(cluster, pod, &name).filter(|_| is_first) {
                self.inline_file(&name, value, content);
                notes.add(
                    Kind::Differs,
                    "",
                    &field,
                    &format!("the spec has its file in {}.inline_files; edit it there", pod.table),
                );
                continue;
            }
            self.refer_to_host(machine, pod, &name, &value, notes);
            let listens_on_own_address =
                (name == "bind-address" || name.starts_with("listen-")) && value.contains(&member.address);
            match why_reserved(pod.name, &name) {
                // kubewright reads this one from the manifest to tell whether etcd is external.
                Some(reason) if name == "etcd-servers" => notes.add_reserved(&machine.name, &field, reason),
                None if is_first && !listens_on_own_address => self.table.set(&["extra_args", &name], json),
                _ => {
                    let text = "a patch of this host's group sets it; check that before you add a host to the group";
                    notes.add(Kind::Differs, &machine.name, &field, text);
                    self.appended.push(format!("--{name}={value}"));
                }
            }
        }
        let expected = pod.flags.split_whitespace().filter_map(|word| word.split('=').next());
        for name in expected.filter(|name| !seen.contains(*name)) {
            let text = "it was removed from the manifest, and the first update adds kubeadm's default again";
            notes.add(Kind::Missing, &machine.name, &format!("{} --{name}", pod.name), text);
        }
    }

    fn inline_file(&mut self, flag: &str, path: String, content: &str) {
        let ending = if content.starts_with("-----BEGIN") { "crt" } else { "yaml" };
        let name = format!("{}.{ending}", flag.trim_end_matches("-file"));
        self.table.set(&["extra_args", flag], format!("/etc/kubernetes/files/{name}"));
        self.table.set(&["inline_files", &name], content);
        self.references += content;
        self.moved.push(path);
    }

    fn refer_to_host(&mut self, machine: &KubeadmMachine, pod: &StaticPod, flag: &str, value: &str, notes: &mut Notes) {
        self.references += value;
        let Some(path) = machine.read.host_path(pod.name, value) else { return };
        self.references += machine.read.file(&path).unwrap_or_default();
        if flag != "audit-log-path" && path != crate::cluster::serving::CA_FILE {
            notes.add(Kind::Differs, &machine.name, &path, &format!("{} reads it by --{flag}; {ONLY_THERE}", pod.name));
        }
    }

    /// What is not taken here is left to the patch of the pod.
    fn read_variables(&mut self, cluster: &KubeadmCluster, machine: &KubeadmMachine, pod: &StaticPod) {
        let has_extra_envs = cluster.version().is_some_and(|version| version.minor >= 31);
        for variable in items(&machine.read.container(pod.name)["env"]) {
            let (name, value) = (text(&variable["name"]), &variable["value"]);
            self.references += text(value);
            if has_extra_envs && value.is_string() && !has_secret(name, value) && !name.contains(['.', '-']) {
                self.table.set(&["extra_envs", name], value.clone());
            }
        }
    }

    /// Takes each hostPath that is mounted once and plainly.
    fn read_volumes(&mut self, machine: &KubeadmMachine, pod: &StaticPod) {
        let Some(spec) = machine.read.manifest(pod.name).map(|manifest| &manifest["spec"]) else { return };
        let has_sidecars = items(&spec["containers"]).len() + items(&spec["initContainers"]).len() > 1;
        for volume in items(&spec["volumes"]) {
            let (name, source) = (text(&volume["name"]), &volume["hostPath"]["path"]);
            let mounts = items(&machine.read.container(pod.name)["volumeMounts"]);
            let [mount] = Vec::from_iter(mounts.iter().filter(|mount| mount["name"] == name))[..] else { continue };
            let target = text(&mount["mountPath"]);
            let plain_keys = ["name", "mountPath", "readOnly", "hostPath.path", "hostPath.type"];
            let is_plain =
                [mount, volume].iter().all(|part| Settings::of(part).names().all(|key| plain_keys.contains(&key.as_str())));
            let is_writable = pod.name == "etcd" || name == "flexvolume-dir";
            let path_type = if name == "kubeconfig" { "FileOrCreate" } else { "DirectoryOrCreate" };
            let has_default_options = (mount["readOnly"] != true) == is_writable && volume["hostPath"]["type"] == path_type;
            let is_default = is_plain && has_default_options && source == target && is_listed(defaults::VOLUMES, name, source);
            let is_spent = self.moved.iter().any(|path| Path::new(path).starts_with(target)) && !self.references.contains(target);
            if is_default || (is_spent && !has_sidecars) {
                self.dropped_volumes.push(name.into());
            } else if is_plain && source.is_string() && pod.name != "etcd" {
                let entry = json!({
                    "name": name, "host_path": source, "mount_path": (source != target).then_some(target),
                    "read_only": mount["readOnly"] == true, "path_type": volume["hostPath"]["type"],
                });
                self.table.set(&["extra_volumes", name], entry);
            }
        }
    }

    fn build_flag_patch(&self, pod: &StaticPod) -> Option<Value> {
        let table = self.table.tree();
        let own = table["extra_args"].as_object().into_iter().flatten().map(|(name, value)| format!("--{name}={}", text(value)));
        let append = |flag: String| json!({"op": "add", "path": "/spec/containers/0/command/-", "value": flag});
        let operations = Vec::from_iter(own.chain(self.appended.clone()).map(append));
        (!operations.is_empty()).then(|| json!({"target": pod.name, "kind": "json", "content": json!(operations).to_string()}))
    }
}

/// The text of the file that a flag names, if all control-plane nodes have the same, and it holds no secret and names no other file.
fn find_shared_file<'a>(cluster: &'a KubeadmCluster, pod: &StaticPod, flag: &str) -> Option<&'a str> {
    let read = |machine: &'a KubeadmMachine| {
        let path = machine.read.host_path(pod.name, &machine.read.flag(pod.name, flag)?)?;
        // This one changes when the CA is rotated.
        machine.read.file(&path).filter(|_| path != crate::cluster::serving::CA_FILE)
    };
    let content = read(cluster.control_planes().next()?)?;
    let is_public = match parse_yaml(content) {
        Some(tree) => !has_secret("", &tree) && !content.lines().filter_map(|line| line.split_once('#')).any(is_secret_comment),
        None => content.starts_with("-----BEGIN CERTIFICATE") && !is_secret("", content),
    };
    let names_files = ["path:", "\"path\"", "kubeConfigFile", "clientKey"].iter().any(|key| content.contains(key));
    let is_shared = cluster.control_planes().all(|machine| read(machine) == Some(content));
    (is_public && is_shared && !names_files && content.len() <= 64 * 1024).then_some(content)
}

fn is_secret_comment((_, comment): (&str, &str)) -> bool {
    is_secret("", &comment.replace(": ", "="))
}
