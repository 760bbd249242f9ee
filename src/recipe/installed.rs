//! The files and objects that kubewright owns on machines that have joined: the queries that compare them, and the steps that restore them.

use serde::Serialize;
use serde_json::{Value, json};

use super::kubeadm::{self, Place};
use super::runtime::containerd::containerd_configs;
use super::steps::{KUBELET_DROP_IN, List, MINUTE, Work, body, merge_values};
use crate::cluster::{Cluster, Cni, InstanceGroup, Role};
use crate::inspect::installed::list_system_objects;
use crate::task::OwnedPart;

#[derive(Clone, Debug, Serialize)]
pub struct OwnedFile {
    pub path: String,
    /// `runtime`, `kubelet`, `forwarding`, or the name of a static pod.
    pub component: &'static str,
    mode: &'static str,
    /// The steps that write all of it.
    steps: &'static str,
    /// `None`: the machine renders it.
    text: Option<String>,
}

/// Each component comes after those that it needs.
pub fn list_owned_files(cluster: &Cluster, group: &InstanceGroup) -> Result<Vec<OwnedFile>, String> {
    const KUBEADM: &str = "init join settings upgrade";
    const RUNTIME: &str = "container-runtime";
    let file = |component, path: &str, steps, text| OwnedFile { path: path.into(), component, mode: "0600", steps, text };
    let runtime = group.settings.runtime;
    let mut files =
        Vec::from_iter(runtime.is_containerd().then(|| file("runtime", "/etc/containerd/config.toml", RUNTIME, None)));
    let of_runtime = (super::runtime::setup(runtime).files)(cluster)?.into_iter();
    files.extend(
        of_runtime.map(|own| OwnedFile { mode: own.mode, ..file("runtime", &own.path, RUNTIME, Some(own.text.expose().into())) }),
    );
    files.push(file("kubelet", "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", "kubelet", Some(KUBELET_DROP_IN.into())));
    if group.role == Role::Etcd {
        let config = super::members::render_kubelet_config(cluster, group)?;
        files.push(file("kubelet", "/var/lib/kubelet/config.yaml", "etcd-kubelet", Some(config)));
    } else {
        files.extend(
            ["/var/lib/kubelet/config.yaml", "/var/lib/kubelet/kubeadm-flags.env"]
                .map(|path| file("kubelet", path, KUBEADM, None)),
        );
        files.push(file("kubelet", "/etc/kubernetes/kubelet.conf", "init join", None));
    }
    let etcd = (group.role == cluster.etcd_role()).then_some("etcd");
    let others: &[&str] =
        if group.role.serves_api() { &["kube-apiserver", "kube-controller-manager", "kube-scheduler"] } else { &[] };
    let pods = etcd.into_iter().chain(others.iter().copied());
    files.extend(
        pods.map(|pod| file(pod, &format!("/etc/kubernetes/manifests/{pod}.yaml"), "init join member settings upgrade", None)),
    );
    files.extend(
        (group.role != Role::Etcd).then(|| file("forwarding", "/proc/sys/net/ipv4/ip_forward", "kernel", Some("1\n".into()))),
    );
    Ok(files)
}

/// The script of [`crate::inspect::Query::Touched`].
pub(crate) fn query_touched(place: Place<'_>) -> Result<String, String> {
    body("touched", json!({"files": list_owned_files(place.cluster, place.group)?}))
}

/// The script of [`crate::inspect::Query::ComparedFiles`].
pub(crate) fn query_files(place: Place<'_>) -> Result<String, String> {
    body("compared-files", add_file_values(place, json!({"own_server": kubeadm::own_server(place.machine)}))?)
}

/// The script of [`crate::inspect::Query::OwnedObjects`].
pub(crate) fn query_objects(cluster: &Cluster) -> Result<String, String> {
    let objects = list_system_objects(cluster).into_iter();
    let objects =
        objects.map(|one| json!({"owner": one.owner.as_str(), "kind": one.kind, "namespace": one.namespace, "name": one.name}));
    let has_addons = !crate::desired::addons::wanted(cluster, "").is_empty();
    body("owned-objects", json!({"objects": Vec::from_iter(objects), "has_addons": has_addons}))
}

/// The script of [`crate::inspect::Query::Symptoms`].
pub(crate) fn query_symptoms(place: Place<'_>) -> Result<String, String> {
    let accounts =
        list_system_objects(place.cluster).into_iter().filter(|object| object.kind == "ServiceAccount").map(|account| {
            let user = format!("system:serviceaccount:{}:{}", account.namespace, account.name);
            let resource = if account.owner.as_str() == OwnedPart::POD_NETWORK { "nodes" } else { "services" };
            json!({"owner": account.owner.as_str(), "user": user, "resource": resource})
        });
    body("symptoms", add_workspace_values(place, json!({"accounts": Vec::from_iter(accounts)}))?)
}

pub(super) fn restore_files(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let find_part = |file: &OwnedFile| place.machine.parts.iter().find(|part| part.name == file.path);
    let (mut lost, mut restored) = (vec![], indexmap::IndexMap::<&str, Vec<String>>::new());
    for file in list_owned_files(place.cluster, place.group)? {
        let Some(part) = find_part(&file) else { continue };
        let edited = restored.entry(file.component).or_default();
        if part.is_edited { edited } else { &mut lost }.push(file.path);
    }
    let values = add_file_values(place, json!({"lost": lost, "restored": Vec::from_iter(restored)}))?;
    list.add("restore-files", 30 * MINUTE, Work::Unit(body("restore-files", values)?));
    Ok(())
}

pub(super) fn restore_objects(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let Place { cluster, machine, .. } = place;
    // First, because a rollout would wait for their pods.
    let nodes = Vec::from_iter(machine.parts.iter().filter(|part| part.owner == OwnedPart::NODES).map(|part| &part.name));
    if !nodes.is_empty() {
        list.named(
            "delete-nodes",
            10 * MINUTE,
            "kubectl delete node",
            Work::Unit(body("delete-nodes", json!({"nodes": nodes}))?),
        );
    }
    let mut workloads = list_system_objects(cluster);
    workloads.dedup_by(|later, first| later.owner == first.owner);
    for workload in workloads.iter().filter(|one| machine.parts.iter().any(|part| part.owner == one.owner.as_str())) {
        let owner = workload.owner.as_str();
        let source = match cluster.network.cni {
            _ if owner != OwnedPart::POD_NETWORK => json!({"addon": workload.name}),
            Cni::Cilium => json!({"release": "cilium"}),
            Cni::Calico | Cni::Flannel | Cni::None => super::cni::describe_reinstall(cluster)?,
        };
        let patience = super::settings::rollout(cluster);
        let values = json!({
            "namespace": workload.namespace, "workload": format!("{}/{}", workload.kind.to_lowercase(), workload.name),
            "edited": list_edited(machine.parts.iter().filter(|part| part.owner == owner)), "patience": patience.as_secs(),
        });
        let script = body("restore-objects", add_workspace_values(place, merge_values(values, source)?)?)?;
        list.add(format!("restore-{}", workload.name), 10 * MINUTE + patience, Work::Unit(script));
        if owner == OwnedPart::CORE_DNS {
            super::coredns::follow_kubeadm(list, place)?;
        }
    }
    Ok(())
}

/// The objects among these that have to be set aside.
pub(super) fn list_edited<'a>(parts: impl Iterator<Item = &'a OwnedPart>) -> Vec<Value> {
    let describe = |part: &OwnedPart| {
        let (namespace, name) = part.name.split_once('/')?;
        Some(json!({"owner": part.owner, "namespace": namespace, "name": name}))
    };
    parts.filter(|part| part.is_edited).filter_map(describe).collect()
}

/// Adds the values of `lib/workspace`.
fn add_workspace_values(place: Place<'_>, values: Value) -> Result<Value, String> {
    let patches = Vec::from_iter(kubeadm::patch_files(place)?.into_iter().map(|file| (file.path, file.text.expose().to_owned())));
    merge_values(values, json!({"config": kubeadm::machine_file(place)?, "patches": patches}))
}

/// Adds the values of `lib/owned-files` and `lib/component-state`.
fn add_file_values(place: Place<'_>, values: Value) -> Result<Value, String> {
    let Place { cluster, group, machine } = place;
    let files = list_owned_files(cluster, group)?;
    let mut components = Vec::from_iter(files.iter().map(|file| file.component));
    components.dedup();
    let own = json!({
        "files": files, "components": components, "node": machine.node, "minor": cluster.kubernetes.minor_line(),
        "server": format!("https://{}", kubeadm::control_plane_endpoint(cluster)),
        "configs": containerd_configs(cluster, &cluster.containerd(group), group.settings.gpu)?,
    });
    add_workspace_values(place, merge_values(values, own)?)
}
