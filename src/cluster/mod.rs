//! The validated model of a spec: defaults filled in, nothing optional that is required.
//!
//! A value of [`Cluster`] is only made by [`crate::spec`], which has checked every rule; the code after it does not check again.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub mod authentication;
mod charts;
mod clients;
pub mod components;
pub mod containerd;
pub mod dns;
pub mod events_etcd;
mod existing;
mod features;
pub mod gpu;
mod hardening;
pub mod hooks;
mod hosts;
pub mod image;
mod login;
mod marks;
mod network;
mod peers;
pub mod pins;
mod platform;
pub mod pod_roles;
pub mod policy;
pub mod ports;
mod proxy;
mod proxy_command;
mod quorum;
pub mod ranges;
pub mod releases;
mod resources;
mod role;
pub mod rolling;
pub mod runner;
pub mod runtime;
pub mod scaling;
pub mod serving;
pub mod size;
mod stored;
pub mod trial;
pub mod version;
pub use charts::{Chart, ChartSource, Values};
pub use clients::Clients;
pub use components::{Component, Components, Fields, HostPath, NodeSettings, Patch, PatchKind, PatchTarget};
pub use existing::{Existing, Selector};
pub use features::{
    Addon, Bucket, Destination, ECR_CONFIG, ECR_DIRECTORY, ECR_FLAGS, Features, Iam, Manifest, Schedule, TakeOver,
};
pub use gpu::Gpu;
pub use hardening::Hardening;
pub use hooks::{Content, Extras, Hook, HookAction, MachineFile, Script, When};
pub use hosts::{API_PORT, Endpoint, Explicit, Host, SshServer, Underlay};
pub use image::{Image, ImageAlias};
pub use login::{Login, SshKey, without_comment};
pub use marks::{Marks, NodeLabels, Taint, TaintEffect};
pub use network::{Cni, Ipv6Ranges, Nat, Network, Topology};
pub use peers::{Peers, Registry, VirtualIp};
pub use platform::{Aws, Launch, Machines, Platform, Tuning, Volume};
pub use policy::{KubeadmApi, Policy, policy};
pub use ports::Ports;
pub use proxy::Proxy;
pub use proxy_command::ProxyCommand;
pub use quorum::Quorum;
pub use resources::{NO_QUANTITY, Resources};
pub use role::Role;
pub use rolling::{Amount, DrainEnd, RollingUpdate, SingleReplicas, UpgradeBy};
pub use runtime::{Runtime, RuntimeSources};
pub use scaling::{Federation, Scaling};
pub use version::KubernetesVersion;

/// One cluster, as the spec describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Cluster {
    /// A DNS name; the API answers at `api.<name>`.
    pub name: String,
    pub kubernetes: KubernetesVersion,
    #[serde(flatten)]
    pub platform: Platform,
    pub network: Network,
    pub api: Api,
    pub ssh: Ssh,
    /// CIDRs that may reach NodePorts (30000-32767) on nodes; empty: nobody.
    pub node_ports: Vec<Clients>,
    /// In the order of the spec; at least one `control-plane` group.
    pub groups: Vec<InstanceGroup>,
    /// Extra tags of every resource; never a reserved one.
    pub tags: BTreeMap<String, String>,
    pub packages: Packages,
    #[serde(default)]
    pub components: Box<Components>,
    /// `delete cluster` refuses.
    pub prevent_destroy: bool,
    /// Snapshots of etcd that stay in the store, of each kind.
    #[serde(default = "snapshots_kept")]
    pub snapshots_kept: u32,
    /// Days for which the last snapshot of each day stays as well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshots_kept_for: Option<u32>,
    /// `None`: etcd's data is on the root volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_volume: Option<Box<Volume>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub features: Features,
    /// In the order in which they are applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addons: Vec<Addon>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub iam: Iam,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<Box<authentication::Authentication>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub registries: Vec<Registry>,
    /// Multiplies every time limit of work on machines.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub timeout_factor: u32,
    /// Files and scripts, in the order of the spec.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hooks: Vec<Hook>,
    #[serde(flatten)]
    pub extras: Box<Extras>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<Box<Proxy>>,
    /// The spec's values for Cilium's chart.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cilium: Box<Values>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub runtime_sources: Box<RuntimeSources>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub releases: Box<releases::Releases>,
    /// It is not among `groups`, because no command joins, drains or rolls it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runner: Option<Box<InstanceGroup>>,
}

fn one() -> u32 {
    1
}

fn is_one(factor: &u32) -> bool {
    *factor == 1
}

/// What a spec leaves out is not stored: the digest of a model is in saved plans.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Bytes of a part of a stored snapshot; the last one may be shorter.
pub const SNAPSHOT_PART: usize = 4 << 20;

fn snapshots_kept() -> u32 {
    10
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Api {
    /// Name of the Route 53 hosted zone that holds `api.<name>`; a suffix of the cluster's name. Empty: there is none.
    pub dns_zone: String,
    /// More names or addresses in the API server's certificate.
    pub sans: Vec<String>,
    /// CIDRs that may reach the API (tcp 6443).
    pub access: Vec<Clients>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<Endpoint>,
    /// With one, `api.<name>` is its alias.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load_balancer: Option<Scheme>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tcp_health_check: bool,
}

/// Where the API's load balancer has its addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Scheme {
    Public,
    Internal,
}

impl Scheme {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Internal => "internal",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ssh {
    /// The login user of machines whose image is given by its id; those of an alias have their own.
    pub user: Option<String>,
    pub port: u16,
    /// One line of OpenSSH format: `ssh-ed25519 AAAA... comment`.
    pub public_key: String,
    pub auth: SshAuth,
    /// More keys that the machines let in, as OpenSSH lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub authorized_keys: Vec<String>,
    /// CIDRs that may reach tcp 22 of machines (private topology with bastion: of the bastion only).
    pub access: Vec<Clients>,
    pub address: SshAddress,
    pub host_keys: HostKeys,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_command: Option<ProxyCommand>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SshAuth {
    /// The agent at `SSH_AUTH_SOCK`.
    Agent,
    /// Private key file, absolute; its passphrase comes from `KUBEWRIGHT_SSH_PASSPHRASE`, never from the spec.
    KeyFile(PathBuf),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SshAddress {
    Public,
    Private,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostKeys {
    /// Read from the instance's console output before the first connection.
    Console,
    /// The first key seen is believed and pinned; only where the spec names it.
    TrustOnFirstUse,
}

/// Machines made alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::Group", into = "stored::Group")]
pub struct InstanceGroup {
    pub name: String,
    pub role: Role,
    pub machines: Machines,
    /// The login user, where neither the image's alias nor `ssh.user` gives it.
    pub ssh_user: Option<String>,
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
    /// Only of a control-plane group.
    pub run_workloads: bool,
    pub rolling_update: RollingUpdate,
    pub settings: NodeSettings,
    pub extras: Extras,
}

/// Where kubeadm, kubelet, kubectl, crictl and the CNI plugins come from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Packages {
    /// The per-minor apt repository; `None`: the community's own. The signing key is pinned.
    Apt {
        mirror: Option<String>,
        /// Fingerprint of a mirror's own key, 40 hexadecimal digits in upper case; `None`: the community's key.
        #[serde(default)]
        signing_key: Option<String>,
        /// The signing key itself, ASCII-armored; `None`: the repository's `Release.key` is downloaded.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key_text: Option<String>,
    },
    /// An air-gapped bundle: a folder, absolute, with `VERSION`, `SHA256SUMS`, `bin/`, `cni/`, `images/`, `systemd/`.
    Bundle(PathBuf),
}

impl Cluster {
    /// This cluster with another version of Kubernetes, and with that version's bundle if it installs from one.
    pub fn with_version(&self, kubernetes: KubernetesVersion, bundle: Option<&PathBuf>) -> Self {
        let packages = match (&self.packages, bundle) {
            (Packages::Bundle(_), Some(bundle)) => Packages::Bundle(bundle.clone()),
            (packages, _) => packages.clone(),
        };
        Self { kubernetes, packages, ..self.clone() }
    }

    pub fn groups_of(&self, role: Role) -> impl Iterator<Item = &InstanceGroup> {
        self.groups.iter().filter(move |group| group.role == role)
    }

    /// A model for a cluster of which nothing but the name is known: to delete it by its tags.
    pub fn unknown(name: &str) -> Self {
        let nothing = Ipv4Net::default();
        Self {
            registries: Default::default(),
            timeout_factor: 1,
            runtime_sources: Box::default(),
            releases: Box::default(),
            hooks: vec![],
            extras: Box::default(),
            proxy: None,
            cilium: Box::default(),
            name: name.to_owned(),
            kubernetes: KubernetesVersion { major: 0, minor: 0, patch: 0 },
            platform: Platform::Ec2(Aws::default()),
            network: Network {
                underlay: Default::default(),
                ipv6: None,
                kube_proxy: true,
                cidr: nothing,
                pods: nothing,
                services: nothing,
                cni: Cni::None,
                ports: vec![],
                topology: Topology::Public,
                existing: None,
            },
            api: Api::default(),
            ssh: Ssh {
                user: None,
                port: 22,
                public_key: String::new(),
                auth: SshAuth::Agent,
                authorized_keys: vec![],
                access: vec![],
                address: SshAddress::Public,
                host_keys: HostKeys::Console,
                proxy_command: None,
            },
            node_ports: vec![],
            groups: vec![],
            tags: BTreeMap::new(),
            packages: Packages::Apt { mirror: None, signing_key: None, key_text: None },
            components: Box::default(),
            prevent_destroy: false,
            snapshots_kept: snapshots_kept(),
            snapshots_kept_for: None,
            etcd_volume: None,
            schedule: None,
            features: Default::default(),
            addons: vec![],
            iam: Default::default(),
            login: None,
            runner: None,
        }
    }

    /// Whether this is [`Self::unknown`].
    pub fn is_unknown(&self) -> bool {
        self.groups.is_empty()
    }

    pub fn group(&self, name: &str) -> Option<&InstanceGroup> {
        self.groups.iter().find(|group| group.name == name)
    }

    pub fn has_apt(&self) -> bool {
        matches!(self.packages, Packages::Apt { .. })
    }

    /// Whether Route 53 has the names of the API. Otherwise workers have the addresses of the control-plane nodes in `/etc/hosts`.
    pub fn has_zone(&self) -> bool {
        !self.api.dns_zone.is_empty()
    }

    /// Whether a control-plane node sends new connections to another node while its API server restarts.
    pub fn forwards_clients(&self) -> bool {
        // An endpoint that no control-plane node holds may be the user's own load balancer.
        let has_own = self.api.endpoint.as_ref().is_some_and(|endpoint| !endpoint.is_virtual && !endpoint.on_loopback);
        // Not every client of a DNS name tries its next address. Kubernetes' own clients, which use /etc/hosts without a zone, do.
        self.api.load_balancer.is_some() || has_own || self.has_zone()
    }

    pub fn has_bastion(&self) -> bool {
        self.groups_of(Role::Bastion).next().is_some()
    }

    /// The name at which users and `export kubeconfig` reach the API.
    pub fn api_name(&self) -> String {
        format!("api.{}", self.name)
    }

    /// `controlPlaneEndpoint`, without the port.
    pub fn api_internal_name(&self) -> String {
        format!("api.internal.{}", self.name)
    }

    /// Login user of a group's machines. An AMI id of which nothing says it is refused by the spec's checks.
    pub fn login_user<'a>(&'a self, group: &'a InstanceGroup) -> &'a str {
        let of_alias = group.image_alias().map(ImageAlias::user);
        group.ssh_user.as_deref().or(of_alias).or(self.ssh.user.as_deref()).unwrap_or("admin")
    }
}
