//! The questions that a machine can be asked, and the writes that go the same way.

#[cfg(doc)]
use super::*;

/// A question to a machine. It changes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// `get --raw /readyz`, of that machine's own API server.
    Readyz,
    /// Tries the etcd for Events, with the API server's certificate or with one of the newest etcd CA.
    EventsEtcd { with_new_ca: bool },
    /// Dry runs that create pods: [`pod_refusals`].
    Refusals,
    /// Whether a machine's static pods are those of their manifests: [`Manifests`].
    Manifests,
    /// Which of the files that kubewright owns are missing, or have changed since it wrote them; one path on each line.
    Touched,
    /// How those files differ from the spec: [`installed::judge_files`].
    ComparedFiles,
    /// The objects that kubewright has installed: [`installed::Objects`].
    OwnedObjects,
    /// What fails beside a deleted or edited object: [`installed::Symptoms`].
    Symptoms,
    /// The files of a host that plain kubeadm has set up: [`kubeadm::KubeadmHost`].
    Kubeadm,
    /// Asks a machine's repositories for updates: [`Patches`].
    Patches,
    /// One attempt of a script of `before-drain`, about the machine in this slot.
    DrainCheck { script: String, slot: String },
    /// Helm releases, with the `kubeVersion` of their charts: [`charts`].
    Charts,
    /// Fails if this control-plane node could not forward its clients to another one.
    Forwarding,
    /// Requests to the Kubernetes API, which only [`crate::bootstrap::Api`] makes: [`objects::Replies`].
    Objects(Vec<super::objects::Request>),
    /// What a control-plane node sees of etcd and of the cluster's DNS: [`Vitals`].
    Vitals,
    /// Asked of any machine, about itself: [`Look`], and on control planes [`certificates`].
    Look,
    /// Every certificate of a machine: [`certificates`].
    Certificates,
    /// The control-plane node's own [`certificates`], and [`News::is_self_signed`].
    News,
    /// Members of etcd, their health and who leads: [`Etcd`].
    Etcd,
    /// As much as there is to know of etcd: [`EtcdStatus`].
    EtcdStatus,
    /// `get --raw /version`, of that machine's own API server: [`version`]. A machine of etcd tells that of its kubelet.
    Version,
    /// What that machine's own API server was asked for: [`Deprecated`].
    Deprecated,
    /// What the machine's container runtime answers to the CRI call `RuntimeConfig`.
    RuntimeConfig,
    /// Since when the CAs of this generation are trusted, and the older tokens: [`OldCa`].
    OldCa(u32),
    /// Which state changed the cluster last, as a host has noted it.
    Stamp,
    /// The key files of a control-plane node, for `recover`. The answer is a secret.
    Keys,
    /// What the machine has of the spec, for `recover`: [`Applied`].
    Applied,
    /// The key files of a control-plane node, for `adopt`, with the EncryptionConfiguration at this path. The answer is a secret.
    KubeadmKeys(Option<String>),
    /// The settings that an adopted host has, and those that it would get: [`Differences`].
    Differences,
    /// The namespaces whose pods `hardening.pod_security` would not admit again.
    Admitted,
    /// The facts of a host, also where sudo is refused.
    Host,
    /// `/readyz` of the API at this URL, asked as the machine's kubelet.
    Endpoint(String),
    /// The IPv6 address that the machine has noted for its Node.
    Ipv6Address,
    /// Which of these addresses and names the machine's probe reaches.
    Reach(Vec<String>),
    /// The files of a support archive, each after a line of [`DUMP_MARK`] and its name.
    Dump,
}

/// A short change of the cluster that has an answer. Unlike a task, it leaves nothing in a machine's journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// For the drain of the machine in this slot; answers one line for each edit.
    Edit { slot: String, edits: Vec<crate::rolling::workloads::Edit> },
    /// Notes on a host which state has changed the cluster last, and answers as [`Query::Stamp`] does.
    Stamp(String),
    /// Starts a pod and a service of this name on each of these Nodes, in the place of earlier ones; answers `KIND NAME ADDRESS`.
    Probes(Vec<(String, String)>),
    /// Creates a Service, reaches it from this control-plane node, and deletes it.
    NewService,
}
