//! What a step is, and the scripts that several tasks are made of.

pub(super) mod drain;
pub(super) mod updates;

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use super::Machine;
use super::kubeadm::{self, Discovery, File, Place};
use super::template::render;
use crate::cluster::{Cluster, KubernetesVersion, Role, Runtime};
use crate::digest::sha256;
use crate::pki::Pki;
use crate::secret::Secret;

/// One idempotent thing done on one node.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub name: String,
    /// Hash of everything that the step's result depends on. A journal line with the same hash means: done.
    pub hash: String,
    /// Hashes that released versions wrote for the same result.
    pub released: Vec<String>,
    pub limit: Duration,
    /// What a user would recognise of it, where that is one command.
    pub command: Option<&'static str>,
    pub work: Work,
}

impl Step {
    /// Whether a machine's journal says that it is done.
    pub fn is_in(&self, journal: &BTreeMap<String, String>) -> bool {
        journal.get(&self.name).is_some_and(|hash| *hash == self.hash || self.released.contains(hash))
    }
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
    /// A new connection logs in with this public key, and with no other.
    Login(String),
    /// Another client certificate for the kubelet, where its own has ended.
    Identity,
    /// Reads the machine's IPv6 address, which a control-plane node then writes into a label of its Node.
    LabelIpv6,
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
/// How long components are watched on the only control-plane node, or once another one has been watched with these settings.
pub(crate) const SHORT_WATCH: Duration = Duration::from_secs(10);

pub(crate) struct List(pub Vec<Step>);

impl List {
    pub(crate) fn add(&mut self, name: impl Into<String>, limit: Duration, work: Work) {
        let hash = match &work {
            Work::Now(body)
            | Work::Unit(body)
            | Work::Init(body)
            | Work::Join(body)
            | Work::Elsewhere(body)
            | Work::Reboot(body)
            | Work::Login(body)
            | Work::Reset(body)
            | Work::Drain(body) => digest(body),
            Work::Upload { body, .. } => digest(body),
            Work::Identity => digest("identity"),
            Work::LabelIpv6 => digest("ipv6-label"),
            Work::Registered { ready, version: None } => digest(&format!("ready {ready}")),
            Work::Registered { ready, version: Some(version) } => digest(&format!("ready {ready} {version}")),
        };
        self.0.push(Step { name: name.into(), hash, released: vec![], limit, command: None, work });
    }

    pub(crate) fn named(&mut self, name: &'static str, limit: Duration, command: &'static str, work: Work) {
        self.add(name, limit, work);
        if let Some(step) = self.0.last_mut() {
            step.command = Some(command);
        }
    }

    /// Makes the last step depend on this instead of its text. A text with a secret must not be hashed: unit names and messages show the hash.
    pub(crate) fn known_by(&mut self, text: &str) {
        if let Some(step) = self.0.last_mut() {
            step.hash = digest(text);
        }
    }

    /// Makes the last step depend on something more.
    pub(crate) fn mix(&mut self, more: &str) {
        if let Some(step) = self.0.last_mut() {
            step.hash = digest(&format!("{} {more}", step.hash));
        }
    }
}

pub(crate) fn digest(text: &str) -> String {
    sha256(text).chars().take(24).collect()
}

/// Renders the shell template of this name, which is unique among steps, queries and libraries.
pub(crate) fn body(name: &str, values: Value) -> Result<String, String> {
    render(super::template::script(name).ok_or_else(|| format!("there is no script {name}"))?, values)
}

/// What every script that has no prelude begins with.
pub(crate) fn environment(cluster: &Cluster) -> Result<String, String> {
    body("environment", json!({"factor": cluster.timeout_factor}))
}

/// The beginning of a program that stays on a machine.
pub(crate) fn program(cluster: &Cluster, kubeconfig: &str) -> Result<String, String> {
    render("program.sh.j2", json!({"kubeconfig": kubeconfig, "factor": cluster.timeout_factor}))
}

/// Adds the values of an included template. A script and its includes share one set of names, so each name must have one value.
pub(crate) fn merge_values(mut values: Value, included: Value) -> Result<Value, String> {
    let (Some(all), Value::Object(included)) = (values.as_object_mut(), included) else {
        return Err("the values of a template must have names".into());
    };
    for (name, value) in included {
        if all.get(&name).is_some_and(|own| *own != value) {
            return Err(format!("a script and its include have different values for {name}"));
        }
        all.insert(name, value);
    }
    Ok(values)
}

/// Adds the values of `lib/restart`.
pub(crate) fn add_restart_values(cluster: &Cluster, values: Value) -> Result<Value, String> {
    merge_values(values, json!({"forwards_clients": cluster.forwards_clients()}))
}

/// Tag of the oldest image of etcd 3.6 that has etcdutl: that of Kubernetes 1.34.2.
pub(super) const WITH_ETCDUTL: &str = "3.6.5-0";

/// Name and first CA of a cluster: what a prepared machine remembers.
pub(crate) fn identity(cluster: &Cluster, pki: &Pki) -> Result<String, String> {
    Ok(format!("{} {}", cluster.name, pki.first_ca_hash()?))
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
pub(crate) const MODULES: &str = "overlay\nbr_netfilter\nnf_conntrack\n";
/// Kernel settings of each network namespace.
pub(crate) const SYSCTLS: &str =
    "net.ipv4.ip_forward = 1\nnet.bridge.bridge-nf-call-iptables = 1\nnet.bridge.bridge-nf-call-ip6tables = 1\n";
/// Kernel settings of the whole machine; a container leaves them to its host.
pub(super) const MACHINE_SYSCTLS: &str = "fs.inotify.max_user_instances = 8192\nfs.inotify.max_user_watches = 1048576\n";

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
        Role::Node | Role::Bastion | Role::Etcd | Role::Runner => String::new(),
    };
    body("join-files", json!({"endpoint": endpoint, "config": config.expose()})).map(Secret::new)
}

/// The kubelet's systemd drop-ins: kubeadm's, and one with the order after the runtime that also keeps its requests from a proxy.
pub(crate) const KUBELET_DROP_IN: &str = r#"# Written by kubewright; changes are overwritten.
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_RESOLVER_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
"#;

pub(crate) fn kubelet_order(runtime: Runtime) -> String {
    let unit = super::runtime::setup(runtime).unit;
    format!(
        "[Unit]\nWants={unit}\nAfter={unit}\n\n\
         [Service]\nUnsetEnvironment=http_proxy HTTP_PROXY https_proxy HTTPS_PROXY all_proxy ALL_PROXY\n"
    )
}

/// `held`: the program of this version is put in place by a later step.
pub(crate) fn kubelet(place: Place<'_>, held: bool) -> Result<String, String> {
    let version = format!("v{}", place.cluster.kubernetes);
    // A flag would win over the spec's own field.
    let resolver =
        ![&place.cluster.components.kubelet, &place.group.settings.kubelet].iter().any(|of| of.contains_key("resolvConf"));
    let order = kubelet_order(place.group.settings.runtime);
    let values = json!({
        "drop_in": KUBELET_DROP_IN, "order": order, "version": version, "held": held, "resolver": resolver,
        "is_host": place.machine.host.is_some(),
    });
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
