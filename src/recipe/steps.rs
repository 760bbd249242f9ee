//! What a task does, step by step: written once, in order.

mod containerd;
mod drain;
mod prepare;
mod updates;

use std::time::Duration;

use serde_json::{Value, json};

pub(crate) use self::containerd::{container_runtime, containerd_configs, containerd_sums};
pub(crate) use self::prepare::system;
use super::Machine;
use super::bundle::Bundle;
use super::certificates::{ADDRESS, encrypt, identify, rekey, renew, serving};
use super::cni;
use super::kubeadm::{self, CRI_SOCKET, Discovery, FOLDER, File, Place};
use super::packages::{PROGRAMS, apt_packages, bundled, pull};
use super::settings::{configure, network};
use super::template::render;
use super::timers::timers;
use super::upgrade::{fetch, patch, upgrade};
use super::{hosts, peers, registries};
use crate::cluster::{Cluster, Cni, KubernetesVersion, Marks, Packages, Role, policy};
use crate::digest::sha256;
use crate::pki::{self, Pki};
use crate::secret::Secret;
use crate::task::NodeTask;

/// One idempotent thing done on one node.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub name: &'static str,
    /// Hash of everything that the step's result depends on. A journal line with the same hash means: done.
    pub hash: String,
    pub limit: Duration,
    /// What a user would recognise of it, where that is one command.
    pub command: Option<&'static str>,
    pub work: Work,
}

/// How a step is carried out. Bodies are shell texts that define `main`; they may hold secrets, so they are never shown.
#[derive(Clone)]
pub(crate) enum Work {
    /// Within one call.
    Now(String),
    /// In a transient systemd unit, which outlives the connection.
    Unit(String),
    /// What the machine lacks of the bundle is sent before the body runs.
    Upload { wanted: Vec<String>, body: String },
    /// In a unit, with a token of our own that is revoked afterwards.
    Init(String),
    /// In a unit, with a token that a ready control plane makes and takes back.
    Join(String),
    /// On a ready control plane, about this machine.
    Elsewhere(String),
    /// Until the Node is registered, with this version where one is named, and Ready where a network is installed.
    Registered { ready: bool, version: Option<KubernetesVersion> },
    /// In a unit on a ready control plane.
    Drain(String),
    /// Another client certificate for the kubelet, where its own has ended.
    Identity,
    /// Repeated, over as many connections as it takes, until it prints nothing.
    Reboot(String),
    /// Takes the journal away, too; prints what is left.
    Reset(String),
}

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Work")
    }
}

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
/// How long components are watched once they answer with new settings.
pub(crate) const WATCH: Duration = Duration::from_secs(30);

/// The steps of a task on a machine. `bundle` is there if the cluster's packages come from one.
pub(crate) fn steps(task: NodeTask, place: Place<'_>, pki: &Pki, bundle: Option<&Bundle>) -> Result<Vec<Step>, String> {
    let cluster = place.cluster;
    let mut list = List(Vec::new());
    match task {
        NodeTask::Prepare if !place.group.role.has_kubelet() => {}
        NodeTask::Prepare => prepare::steps(&mut list, place, pki, bundle)?,
        NodeTask::Init => {
            list.named("init", 10 * MINUTE, "kubeadm init --config /etc/kubernetes/kubewright/init.yaml", {
                Work::Init(body("init", json!({"cri_socket": CRI_SOCKET, "etcd_apart": cluster.has_etcd_apart()}))?)
            });
            list.mix(init_files(place, &redacted())?.expose());
            list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": kubeadm::own_server(place.machine)}))?));
            if let Some((command, script)) = cni::step(cluster, bundle)? {
                list.named("cni", 10 * MINUTE, command, Work::Unit(script));
                // Not every network is told the CIDR; each of them lives by it.
                list.mix(&cluster.network.pods.to_string());
            }
            // Without crictl the next control plane's join asks etcd through this kubelet.
            if bundle.is_some_and(|bundle| bundle.sum("bin/crictl").is_none()) {
                serving(&mut list, place)?;
            }
        }
        NodeTask::JoinControlPlane | NodeTask::JoinWorker => {
            let control_plane = place.group.role.serves_api();
            let server = format!("https://{}", kubeadm::control_plane_endpoint(cluster));
            let own = kubeadm::own_server(place.machine);
            let values = json!({
                "cri_socket": CRI_SOCKET, "control_plane": control_plane, "server": server, "own": own, "node": place.machine.node,
                "etcd_apart": control_plane && cluster.has_etcd_apart(),
            });
            list.named("join", 15 * MINUTE, "kubeadm join --config /etc/kubernetes/kubewright/join.yaml", {
                Work::Join(body("join", values)?)
            });
            let discovery = Discovery { token: redacted(), ca_cert_hash: pki::ca_cert_hash(&pki.ca_cert)? };
            list.mix(kubeadm::join_file(place, &discovery)?.expose());
            if control_plane {
                list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": kubeadm::own_server(place.machine)}))?));
                list.add("endpoint", MINUTE, Work::Now(body("endpoint", json!({"lines": endpoint(cluster, place.machine)}))?));
            }
            // A control plane's come with `Ready`: the next one waits for this task.
            if !control_plane {
                settled(&mut list, place)?;
            }
        }
        NodeTask::Ready => settled(&mut list, place)?,
        NodeTask::Maintain => maintain(&mut list, place)?,
        NodeTask::Point => peers::point(&mut list, place)?,
        NodeTask::Divert => peers::planes(&mut list, place, false)?,
        NodeTask::Registries => registries::write(&mut list, "registries", cluster)?,
        NodeTask::Refresh => hosts::refresh(&mut list, place)?,
        NodeTask::Reset => hosts::reset(&mut list, cluster, pki)?,
        NodeTask::InitEtcd | NodeTask::JoinEtcd => return Err("a member of etcd has to know the others".into()),
        NodeTask::Renew => renew(&mut list, place.group.role)?,
        NodeTask::Identify => identify(&mut list),
        NodeTask::Rekey => rekey(&mut list, &pki.encryption)?,
        NodeTask::Encrypt => encrypt(&mut list, &pki.encryption)?,
        NodeTask::Network => network(&mut list, cluster, bundle)?,
        NodeTask::Configure => configure(&mut list, place)?,
        NodeTask::Label => list.add("labels", MINUTE, Work::Elsewhere(labels(place, &place.machine.marks)?)),
        NodeTask::Forget => drain::forget(&mut list, place)?,
        NodeTask::Cordon => drain::mark(&mut list, place, "cordon")?,
        NodeTask::Uncordon => drain::mark(&mut list, place, "uncordon")?,
        NodeTask::Evict | NodeTask::DeletePods => drain::evict(&mut list, place, task == NodeTask::DeletePods)?,
        NodeTask::Drain => drain::leave(&mut list, place)?,
        NodeTask::Addons | NodeTask::AllAddons => return Err("add-ons are the cluster's, not a machine's".into()),
        // Its bytes go to whoever asks, piece by piece: `EtcdWork`.
        NodeTask::Snapshot => return Err("a snapshot is nothing that a machine keeps for itself".into()),
        NodeTask::MoveLeader => {
            let body = etcd("leader", json!({"address": place.machine.private_address}))?;
            list.named("leader", 2 * MINUTE, "etcdctl move-leader", Work::Elsewhere(body));
        }
        NodeTask::RemoveMember => {
            let values = json!({"instance": place.machine.node, "address": place.machine.private_address});
            list.named("member", 2 * MINUTE, "etcdctl member remove", Work::Elsewhere(etcd("member", values)?));
        }
        NodeTask::Fetch => fetch(&mut list, place, bundle)?,
        NodeTask::PatchEtcd => patch(&mut list, place, bundle)?,
        NodeTask::Upgrade => upgrade(&mut list, place, bundle, false)?,
        NodeTask::UpgradeFirst => upgrade(&mut list, place, bundle, true)?,
    }
    Ok(list.0)
}

pub(crate) struct List(pub Vec<Step>);

impl List {
    pub(crate) fn add(&mut self, name: &'static str, limit: Duration, work: Work) {
        let hash = match &work {
            Work::Now(body)
            | Work::Unit(body)
            | Work::Init(body)
            | Work::Join(body)
            | Work::Elsewhere(body)
            | Work::Reboot(body)
            | Work::Reset(body)
            | Work::Drain(body) => digest(body),
            Work::Upload { body, .. } => digest(body),
            Work::Identity => digest("identity"),
            Work::Registered { ready, version: None } => digest(&format!("ready {ready}")),
            Work::Registered { ready, version: Some(version) } => digest(&format!("ready {ready} {version}")),
        };
        self.0.push(Step { name, hash, limit, command: None, work });
    }

    pub(crate) fn named(&mut self, name: &'static str, limit: Duration, command: &'static str, work: Work) {
        self.add(name, limit, work);
        if let Some(step) = self.0.last_mut() {
            step.command = Some(command);
        }
    }

    /// Makes the last step depend on something more.
    pub(crate) fn mix(&mut self, more: &str) {
        if let Some(step) = self.0.last_mut() {
            step.hash = digest(&format!("{} {more}", step.hash));
        }
    }
}

/// The Node has its labels and is Ready, and CoreDNS finds it: kubeadm starts all of CoreDNS on the first control plane, and nothing moves it from there.
fn settled(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let ready = place.cluster.network.cni != Cni::None;
    list.add("labels", MINUTE, Work::Elsewhere(labels(place, &Marks::default())?));
    list.add("ready", 10 * MINUTE, Work::Registered { ready, version: None });
    serving(list, place)?;
    // A taint of the group's own would keep CoreDNS away from here.
    if ready && place.group.taints.is_empty() {
        list.add("dns", 2 * MINUTE, Work::Elsewhere(body("dns", json!({"node": place.machine.node}))?));
    }
    maintain(list, place)
}

pub(super) fn maintain(list: &mut List, place: Place<'_>) -> Result<(), String> {
    // No user data has held back the updates of a host.
    if !place.cluster.is_on_hosts() {
        list.add("updates", MINUTE, Work::Now(updates::let_in()?));
    }
    if place.group.role.has_kubelet() { timers(list, place.group.role) } else { Ok(()) }
}

pub(crate) fn digest(text: &str) -> String {
    sha256(text).chars().take(24).collect()
}

pub(crate) fn body(name: &str, values: Value) -> Result<String, String> {
    render(&format!("steps/{name}.sh.j2"), values)
}

/// A script that may ask etcd.
pub(crate) fn etcd(name: &str, values: Value) -> Result<String, String> {
    Ok(body("etcdctl", json!({}))? + &body(name, values)?)
}

/// Tag of the oldest image of etcd 3.6 that has etcdutl: that of Kubernetes 1.34.2.
const WITH_ETCDUTL: &str = "3.6.5-0";

/// Defines `etcd_tool`.
pub(crate) fn etcd_tool() -> Result<String, String> {
    body("etcd-tool", json!({"newer": WITH_ETCDUTL}))
}

/// Name and CA of a cluster: what a prepared machine remembers.
pub(crate) fn identity(cluster: &Cluster, pki: &Pki) -> Result<String, String> {
    Ok(format!("{} {}", cluster.name, pki::ca_cert_hash(&pki.ca_cert)?))
}

/// Stands for a token where the text is hashed or shown.
pub(crate) fn redacted() -> Secret {
    Secret::new("<token>")
}

/// The `/etc/hosts` line by which the API's internal name means one control plane.
pub(crate) fn endpoint(cluster: &Cluster, control_plane: &Machine) -> String {
    format!("{} {}", control_plane.private_address, cluster.api_internal_name())
}

/// The `/etc/hosts` line by which a machine knows its own name.
pub(crate) fn own_name(machine: &Machine) -> String {
    format!("{} {}", machine.private_address, machine.node)
}

/// Kernel modules that pods need.
pub(crate) const MODULES: &str = "overlay\nbr_netfilter\n";
/// Kernel settings of each network namespace.
pub(crate) const SYSCTLS: &str =
    "net.ipv4.ip_forward = 1\nnet.bridge.bridge-nf-call-iptables = 1\nnet.bridge.bridge-nf-call-ip6tables = 1\n";
/// Kernel settings of the whole machine; a container leaves them to its host.
const MACHINE_SYSCTLS: &str = "fs.inotify.max_user_instances = 8192\nfs.inotify.max_user_watches = 1048576\n";

/// What `init` needs before it runs: the endpoint's name means this machine, and the configuration is in its place.
pub(crate) fn init_files(place: Place<'_>, token: &Secret) -> Result<Secret, String> {
    let config = kubeadm::init_file(place, token)?;
    let values = json!({"endpoint": endpoint(place.cluster, place.machine), "config": config.expose()});
    body("init-files", values).map(Secret::new)
}

/// What `join` needs before it runs. A control plane reaches the API through `through` until its own server answers.
pub(crate) fn join_files(place: Place<'_>, discovery: &Discovery, through: &Machine) -> Result<Secret, String> {
    let config = kubeadm::join_file(place, discovery)?;
    let endpoint = match place.group.role {
        Role::ControlPlane => endpoint(place.cluster, through),
        Role::Node | Role::Bastion | Role::Etcd => String::new(),
    };
    body("join-files", json!({"endpoint": endpoint, "config": config.expose()})).map(Secret::new)
}

/// The kubelet's systemd drop-ins: kubeadm's, and the order after containerd that it lacks.
pub(crate) const KUBELET_DROP_IN: &str = r#"# Written by kubewright; changes are overwritten.
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_RESOLVER_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
"#;
pub(crate) const KUBELET_ORDER: &str = "[Unit]\nWants=containerd.service\nAfter=containerd.service\n";

/// `held`: the program of this version is put in place by a later step.
pub(crate) fn kubelet(place: Place<'_>, held: bool) -> Result<String, String> {
    let version = format!("v{}", place.cluster.kubernetes);
    // A flag would win over the spec's own field.
    let resolver =
        ![&place.cluster.components.kubelet, &place.group.settings.kubelet].iter().any(|of| of.contains_key("resolvConf"));
    let values =
        json!({"drop_in": KUBELET_DROP_IN, "order": KUBELET_ORDER, "version": version, "held": held, "resolver": resolver});
    body("kubelet", values)
}

/// Files of a machine; all that is in the folder `only_in` and not among them goes away.
pub(crate) fn files(only_in: Option<&str>, files: Vec<File>) -> Result<String, String> {
    let one = |file: File| json!({"path": file.path, "mode": file.mode, "content": file.text.expose()});
    let mut values = json!({"files": files.into_iter().map(one).collect::<Vec<_>>()});
    if let (Some(folder), Some(values)) = (only_in, values.as_object_mut()) {
        values.insert("only_in".into(), folder.into());
    }
    body("files", values)
}

/// Labels and taints, as `kubectl` takes them. A kubelet may not give itself most of them, so a control plane does. What the Node `has` from its
/// group is not sent again: a taint that a driver has taken away since must not come back.
pub(crate) fn labels(place: Place<'_>, has: &Marks) -> Result<String, String> {
    let (cluster, group, machine) = (place.cluster, place.group, place.machine);
    let role = match group.role {
        Role::ControlPlane => "control-plane",
        Role::Node | Role::Bastion | Role::Etcd => "node",
    };
    let own = [
        (format!("node-role.kubernetes.io/{role}"), String::new()),
        ("kubewright.io/instance-group".into(), group.name.clone()),
        ("kubewright.io/slot".into(), machine.slot.clone()),
        (ADDRESS.into(), machine.private_address.clone()),
    ];
    let of_ec2 = [
        ("topology.kubernetes.io/region".into(), cluster.region.clone()),
        ("topology.kubernetes.io/zone".into(), machine.zone.clone()),
        ("node.kubernetes.io/instance-type".into(), group.machine_type.clone()),
    ];
    let own = own.into_iter().chain(of_ec2.into_iter().filter(|_| !cluster.is_on_hosts()));
    let marks = group.marks_of(&machine.node);
    let wanted = marks.labels.iter().filter(|(key, value)| has.labels.get(*key) != Some(*value));
    let wanted = wanted.map(|(key, value)| (key.clone(), value.clone()));
    let (lost_labels, lost_taints) = machine.marks.lost(&marks);
    let mut labels: Vec<String> = own.chain(wanted).map(|(key, value)| format!("{key}={value}")).collect();
    labels.extend(lost_labels.into_iter().map(|key| format!("{key}-")));
    let lost_taints: Vec<String> = lost_taints.into_iter().map(|(key, effect)| format!("{key}:{}-", effect.as_str())).collect();
    let new = group.taints.iter().filter(|taint| !has.taints.contains(taint));
    let taints: Vec<String> = new.map(|taint| format!("{}={}:{}", taint.key, taint.value, taint.effect.as_str())).collect();
    body("labels", json!({"node": machine.node, "labels": labels, "taints": taints, "lost_taints": lost_taints}))
}
