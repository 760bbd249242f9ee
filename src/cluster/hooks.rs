//! What the spec puts on machines besides Kubernetes: files, scripts, packages and sysctls.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A file or a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    pub when: When,
    /// Names of instance groups, sorted. Empty: all that run a kubelet.
    pub groups: Vec<String>,
    pub action: HookAction,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HookAction {
    File(MachineFile),
    Script(Script),
}

/// The points of a machine's life at which hooks run, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum When {
    BeforePackages,
    BeforeJoin,
    AfterJoin,
    /// A check that runs on a control-plane node. It is not installed on the machines of its groups.
    BeforeDrain,
    BeforeLeave,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineFile {
    pub path: String,
    /// Four octal digits.
    pub mode: String,
    pub content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Content {
    Text(String),
    /// The name of a variable in the operator's environment.
    Env(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Script {
    pub name: String,
    pub text: String,
    /// Seconds.
    pub timeout: u32,
    /// Variables that it gets from the operator's environment.
    pub env: Vec<String>,
}

/// Packages of the distribution and sysctls, of all machines or of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extras {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extra_packages: Vec<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sysctls: BTreeMap<String, String>,
}

impl When {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BeforePackages => "before-packages",
            Self::BeforeJoin => "before-join",
            Self::AfterJoin => "after-join",
            Self::BeforeDrain => "before-drain",
            Self::BeforeLeave => "before-leave",
        }
    }
}

impl super::Cluster {
    pub fn list_drain_checks(&self, group: &str) -> impl Iterator<Item = (&Hook, &Script)> {
        self.hooks.iter().filter_map(move |hook| match &hook.action {
            HookAction::Script(script) if hook.when == When::BeforeDrain && hook.is_for(group) => Some((hook, script)),
            _ => None,
        })
    }
}

impl Hook {
    pub fn is_for(&self, group: &str) -> bool {
        self.groups.is_empty() || self.groups.iter().any(|name| name == group)
    }

    /// The variables that it needs in the operator's environment.
    pub fn variables(&self) -> &[String] {
        match &self.action {
            HookAction::File(MachineFile { content: Content::Env(name), .. }) => std::slice::from_ref(name),
            HookAction::File(_) => &[],
            HookAction::Script(script) => &script.env,
        }
    }
}

/// `file /etc/motd`, `script nfs`
impl std::fmt::Display for Hook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.action {
            HookAction::File(file) => write!(f, "file {}", file.path),
            HookAction::Script(script) => write!(f, "script {}", script.name),
        }
    }
}

/// What kubewright, kubeadm and the kubelet write.
const OWNED: &str = "/etc/kubernetes/pki /etc/kubernetes/manifests /etc/kubernetes/files /etc/kubernetes/admin.conf \
    /etc/kubernetes/super-admin.conf /etc/kubernetes/kubelet.conf /etc/kubernetes/bootstrap-kubelet.conf \
    /etc/kubernetes/controller-manager.conf /etc/kubernetes/scheduler.conf /etc/containerd/config.toml \
    /etc/kubernetes/kubewright /var/lib/kubewright /usr/local/lib/kubewright /opt/kubewright \
    /etc/crictl.yaml /etc/hosts /etc/hostname /etc/fstab /etc/apt/sources.list.d/kubernetes.list /etc/apt/keyrings/kubernetes.gpg \
    /etc/systemd/system/kubelet.service /etc/systemd/system/kubelet.service.d/10-kubeadm.conf \
    /etc/systemd/system/kubelet.service.d/25-network.conf /var/lib/etcd /var/lib/containerd /var/lib/cloud /var/lib/kubelet/pki \
    /var/lib/kubelet/pods /var/lib/kubelet/config.yaml /var/lib/kubelet/config.json /var/lib/kubelet/kubeadm-flags.env \
    /lib/systemd/system/kubelet.service /usr/lib/systemd/system/kubelet.service \
    /usr/bin/kubelet /usr/bin/kubeadm /usr/bin/kubectl /usr/bin/crictl /bin/kubelet /bin/kubeadm /bin/kubectl /bin/crictl";

/// Directories in which kubewright writes files that have its name.
const SHARED: &str = "/etc/systemd/system /etc/sysctl.d /etc/modules-load.d /etc/apt/apt.conf.d /etc/cloud/cloud.cfg.d /etc/ssh/sshd_config.d \
    /usr/local/share/ca-certificates";

/// Whether a file at this path would take the place of one of kubewright's, or of a directory above one.
pub fn is_owned(path: &str) -> bool {
    let is_within =
        |inner: &str, outer: &str| inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    SHARED.split(' ').any(|shared| is_within(shared, path) || is_within(path, shared) && path.contains("kubewright"))
        || is_within(path, "/etc/containerd/certs.d") && path.ends_with("/hosts.toml")
        || path.ends_with("/.ssh/authorized_keys")
        || OWNED.split(' ').any(|owned| is_within(path, owned) || is_within(owned, path))
}
