//! The questions that a machine can be asked.

#[cfg(doc)]
use super::*;

/// A question to a machine, most of them asked with `kubectl` on a control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// `get --raw /readyz`, of that machine's own API server.
    Readyz,
    /// Tries the etcd for Events, with the API server's certificate or with one of the newest etcd CA.
    EventsEtcd {
        with_new_ca: bool,
    },
    Nodes,
    /// The names and labels of the Nodes, and nothing else of them: [`node_labels()`].
    NodeLabels,
    /// Dry runs that create pods: [`pod_refusals`].
    Refusals,
    /// Unavailable APIServices, and objects that are being deleted: [`Stuck`].
    Stuck,
    /// The Events of pods that get no sandbox: [`find_sandbox_failures`].
    Sandboxes,
    /// PVs, and what tells where their data is: [`local_volumes`].
    Volumes,
    /// Whether a machine's static pods are those of their manifests: [`Manifests`].
    Manifests,
    /// Which of the files that kubewright owns are missing, or have changed since it wrote them; one path on each line.
    Touched,
    /// How those files differ from the spec: [`installed::judge_files`].
    ComparedFiles,
    /// The objects that kubewright has installed: [`installed::Objects`].
    OwnedObjects,
    /// What fails beside a deleted or edited object, with the pods of these namespaces: [`installed::Symptoms`].
    Symptoms(Vec<String>),
    /// The Events of Nodes whose readiness changes: [`find_flapping`].
    Flapping,
    /// The files of a host that plain kubeadm has set up: [`kubeadm::KubeadmHost`].
    Kubeadm,
    /// Asks a machine's repositories for updates: [`Patches`].
    Patches,
    /// One attempt of a script of `before-drain`, about the machine in this slot.
    DrainCheck {
        script: String,
        slot: String,
    },
    /// Helm releases, with the `kubeVersion` of their charts: [`charts`].
    Charts,
    /// Fails if this control-plane node could not forward its clients to another one.
    Forwarding,
    /// The objects at these paths of the API: [`workloads::read_objects`].
    Objects(Vec<String>),
    /// Changes the cluster for the drain of the machine in this slot; answers one line for each edit.
    Edit {
        slot: String,
        edits: Vec<crate::rolling::workloads::Edit>,
    },
    /// Pods of all namespaces.
    Pods,
    /// What a control plane sees beside those: [`Vitals`].
    Vitals,
    /// Asked of any machine, about itself: [`Look`], and on control planes [`certificates`].
    Look,
    /// Every certificate of a machine: [`certificates`].
    Certificates,
    /// [`News`], and the control plane's own [`certificates`].
    News,
    /// Members of etcd, their health and who leads: [`Etcd`].
    Etcd,
    /// As much as there is to know of etcd: [`EtcdStatus`].
    EtcdStatus,
    /// Disruption budgets, and pods that they may keep: [`kept`].
    Budgets,
    /// `get --raw /version`, of that machine's own API server: [`version`]. A machine of etcd tells that of its kubelet.
    Version,
    /// What that machine's own API server was asked for: [`Deprecated`].
    Deprecated,
    /// What the machine's container runtime answers to the CRI call `RuntimeConfig`.
    RuntimeConfig,
    /// What may not know the CAs of this generation: [`OldCa`].
    OldCa(u32),
    /// Which state changed the cluster last, as a host has noted it; with a text, it notes that first.
    Stamp(Option<String>),
    /// The key files of a control-plane node, for `recover`. The answer is a secret.
    Keys,
    /// What the machine has of the spec, for `recover`: [`Applied`].
    Applied,
    /// The key files of a control-plane node, for `adopt`, with the EncryptionConfiguration at this path. The answer is a secret.
    KubeadmKeys(Option<String>),
    /// The settings that an adopted host has, and those that it would get: [`Differences`].
    Differences,
    /// The namespaces and Services that the admission rules of `[hardening]` would not admit again.
    Admitted,
    /// The facts of a host, also where sudo is refused.
    Host,
    /// `/readyz` of the API at this URL, asked as the machine's kubelet.
    Endpoint(String),
    /// Starts a pod and a service of this name on each of these Nodes, in the place of earlier ones; answers `KIND NAME ADDRESS`.
    Probes(Vec<(String, String)>),
    /// Creates a Service, reaches it from this control-plane node, and deletes it.
    NewService,
    /// The IPv6 address that the machine has noted for its Node.
    Ipv6Address,
    /// Which of these addresses and names the machine's probe reaches.
    Reach(Vec<String>),
    /// The files of a support archive, each after a line of [`DUMP_MARK`] and its name.
    Dump,
}
