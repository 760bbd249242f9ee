//! Resources that the account holds: fetched by [`crate::cloud`], never knowing what is desired.

use std::collections::BTreeMap;

use ipnet::{Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

use crate::desired::Rule;

mod around;
mod balancer;
mod catalogue;
mod etcd_volume;
mod installed;
mod key;
mod leftovers;
pub mod limits;
mod roles;
mod scaling;
pub use around::{Around, Borrowed, Guest, GuestKind, NetworkInterface, VpcDns};
pub use balancer::{Listener, LoadBalancer, Target, TargetGroup, interfaces_of};
pub use catalogue::{AccountPlan, Catalogue, MachineType};
pub use etcd_volume::{Attachment, EtcdVolume};
pub use installed::{Alteration, Damage, Effect, Installed, OwnedObject, Owner, Subject};
pub use key::{KeyAccess, KmsKey, SERVICE_ROLE};
pub use leftovers::{Balancer, Claimed, is_made_in};
pub use roles::{IamRole, InstanceProfile, OidcProvider};
pub use scaling::{Activity, LaunchTemplate, Member, ScalingGroup, failed_launch};

pub type Tags = BTreeMap<String, String>;

/// Whose credentials these are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Twelve digits.
    pub id: String,
    pub arn: String,
    /// `aws`, `aws-cn`, `aws-us-gov`.
    pub partition: String,
}

/// Everything that one run read about one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    pub vpcs: Vec<Vpc>,
    pub subnets: Vec<Subnet>,
    pub internet_gateways: Vec<InternetGateway>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub egress_only_gateways: Vec<InternetGateway>,
    pub nat_gateways: Vec<NatGateway>,
    pub addresses: Vec<Address>,
    pub route_tables: Vec<RouteTable>,
    /// Tagged groups, and the default group of a tagged VPC.
    pub security_groups: Vec<SecurityGroup>,
    pub key_pairs: Vec<KeyPair>,
    /// Every state, terminated ones too.
    pub instances: Vec<Instance>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub etcd_volumes: Vec<EtcdVolume>,
    /// Hosted zones of the wanted name; usually one.
    pub hosted_zones: Vec<HostedZone>,
    /// Record sets of the hosted zone at or below the cluster's name.
    pub records: Vec<RecordSet>,
    #[serde(default)]
    pub roles: Vec<IamRole>,
    #[serde(default)]
    pub profiles: Vec<InstanceProfile>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub providers: Vec<OidcProvider>,
    /// At most one of each: they are read by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub load_balancers: Vec<LoadBalancer>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub target_groups: Vec<TargetGroup>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scaling_groups: Vec<ScalingGroup>,
    /// The runner's Auto Scaling group. It is apart from the others, whose machines are Nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub runners: Vec<ScalingGroup>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub launch_templates: Vec<LaunchTemplate>,
    /// Empty where the VPC is the cluster's own. Not stored: it is not the cluster's.
    #[serde(skip)]
    pub borrowed: Borrowed,
    /// By slot, where hosts were asked. Each is among `instances` as well.
    #[serde(skip)]
    pub hosts: BTreeMap<String, SeenHost>,
    /// By instance, for those that would count as lost without their mark.
    #[serde(skip)]
    pub marks: BTreeMap<String, crate::health::Mark>,
}

impl Observed {
    /// The target group that the API's load balancer sends connections to.
    pub fn behind_balancer(&self) -> Option<&TargetGroup> {
        self.target_groups.iter().find(|group| self.load_balancers.iter().any(|balancer| balancer.leads_to(&group.id)))
    }
}

/// What a host said of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SeenHost {
    /// Why it is as good as gone: it does not answer, or it is not the machine that joined.
    pub dead: Option<String>,
    /// `Debian GNU/Linux 12, aarch64`
    pub system: String,
    /// The name of its container runtime, if it has joined.
    pub runtime: Option<&'static str>,
    /// What a roll would mend.
    pub behind: Vec<String>,
    /// What changes on it when it joins, beyond what every host gets.
    pub changes: Vec<String>,
    /// Of an adopted host: the settings that its first update changes.
    pub differences: Vec<crate::desired::settings::Difference>,
    /// Of an adopted control-plane node: the API did not answer there.
    pub is_api_silent: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vpc {
    pub id: String,
    pub cidr: Ipv4Net,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<Ipv6Net>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subnet {
    pub id: String,
    pub vpc: String,
    pub cidr: Ipv4Net,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<Ipv6Net>,
    pub zone: String,
    pub tags: Tags,
    /// It gives every new instance an IPv6 address.
    #[serde(default, skip_serializing_if = "crate::cluster::is_default")]
    pub assigns_ipv6: bool,
    /// Addresses that nothing has. Not stored: it is no attribute that somebody sets.
    #[serde(skip)]
    pub free: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InternetGateway {
    pub id: String,
    /// VPCs that it is attached to.
    pub attached: Vec<String>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NatGateway {
    pub id: String,
    pub subnet: String,
    /// `pending`, `available`, `failed`, `deleting`, `deleted`.
    pub state: String,
    pub allocations: Vec<String>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// `eipalloc-...`
    pub allocation: String,
    pub public: String,
    pub association: Option<String>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteTable {
    pub id: String,
    pub vpc: String,
    pub routes: Vec<Route>,
    pub associations: Vec<Association>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub destination: String,
    /// `local`, `igw-...`, `nat-...` or another target's id.
    pub target: String,
    /// `active` or `blackhole`.
    pub state: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Association {
    pub id: String,
    /// `None` for the main association.
    pub subnet: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecurityGroup {
    pub id: String,
    pub name: String,
    pub vpc: String,
    /// One rule for each peer; groups are always [`crate::desired::Peer::Foreign`] with their id here: what they mean is the planner's business.
    pub rules: Vec<Rule>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPair {
    pub id: String,
    pub name: String,
    /// OpenSSH line, where AWS gives it (`IncludePublicKey`).
    pub public_key: Option<String>,
    pub tags: Tags,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instance {
    pub id: String,
    pub state: InstanceState,
    pub image: String,
    pub machine_type: String,
    pub zone: String,
    pub subnet: Option<String>,
    pub private_address: Option<String>,
    pub public_address: Option<String>,
    pub key_name: Option<String>,
    pub security_groups: Vec<String>,
    pub source_dest_check: Option<bool>,
    /// RFC 3339.
    pub launched: Option<String>,
    /// It runs and answers nothing, or is stopped.
    pub unreachable: Option<Unreachable>,
    pub tags: Tags,
    /// Why it is in its state, where AWS says so: `Client.InvalidKMSKey.InvalidState: The KMS key ...`.
    #[serde(skip)]
    pub reason: Option<String>,
    /// The id of its instance profile. Not stored: saved plans of released versions lack it.
    #[serde(skip)]
    pub profile: Option<String>,
    /// The ids of its root volume and its first network interface, which get its tags at the launch. Not stored either.
    #[serde(skip)]
    pub attached: Vec<String>,
    /// It is a Spot Instance. Not stored either.
    #[serde(skip)]
    pub spot: bool,
}

/// EC2's states, under EC2's names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InstanceState {
    #[default]
    Pending,
    Running,
    Stopping,
    Stopped,
    ShuttingDown,
    Terminated,
}

impl std::fmt::Display for InstanceState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Pending => "pending",
            Self::Running => "running",
            Self::Stopping => "stopping",
            Self::Stopped => "stopped",
            Self::ShuttingDown => "shutting-down",
            Self::Terminated => "terminated",
        })
    }
}

/// A machine that AWS's own checks get no answer from, or that is stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreachable {
    /// RFC 3339.
    pub since: String,
    /// For so long that nobody waits for it any more.
    pub lost: bool,
}

impl Instance {
    /// Exists as far as the cluster is concerned: not terminated and not on the way there.
    pub fn is_live(&self) -> bool {
        !matches!(self.state, InstanceState::Terminated | InstanceState::ShuttingDown)
    }

    pub fn runs(&self) -> bool {
        self.state == InstanceState::Running
    }

    /// Or on the way there.
    pub fn is_stopped(&self) -> bool {
        matches!(self.state, InstanceState::Stopping | InstanceState::Stopped)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostedZone {
    /// Without the `/hostedzone/` prefix.
    pub id: String,
    /// Without the trailing dot.
    pub name: String,
    pub private: bool,
    /// The name servers of a public zone, where known.
    pub name_servers: Vec<String>,
    /// The VPCs whose machines a private zone answers, where known. Not stored: those of others come and go.
    #[serde(skip)]
    pub vpcs: Option<Vec<String>>,
}

impl HostedZone {
    /// Whether its names can be found in a VPC; `None`: that is not known. A public one answers everybody.
    pub fn serves(&self, vpc: &str) -> Option<bool> {
        if self.private { self.vpcs.as_ref().map(|vpcs| vpcs.iter().any(|one| one == vpc)) } else { Some(true) }
    }
}

/// The zone that a name stands for: the public one, and a private one only where there is no public one. Of several of a kind nobody
/// knows which.
pub fn meant(zones: &[HostedZone]) -> Option<&HostedZone> {
    let (public, private): (Vec<&HostedZone>, Vec<&HostedZone>) = zones.iter().partition(|zone| !zone.private);
    match (public.as_slice(), private.as_slice()) {
        ([only], _) | ([], [only]) => Some(only),
        _ => None,
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordSet {
    /// Lower case, without the trailing dot; `\052` is `*`.
    pub name: String,
    pub kind: String,
    pub ttl: u32,
    /// TXT values without their quotes.
    pub values: Vec<String>,
    /// It has a routing policy or a health check.
    pub special: bool,
    /// It is an alias: its one value is a name in this hosted zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias_zone: Option<String>,
    /// What makes it special, if a request can repeat that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<Box<crate::desired::dns::Routing>>,
}

impl RecordSet {
    /// It tells records of one name and type apart.
    pub fn set_identifier(&self) -> Option<&str> {
        self.routing.as_ref()?.set_identifier.as_deref()
    }

    /// Whether it is an alias of a cluster's API balancer, be that gone. AWS begins a balancer's DNS name with its name.
    pub fn leads_to_balancer_of(&self, cluster: &str) -> bool {
        let own = format!("{}-", crate::desired::balancer::name(cluster));
        self.alias_zone.is_some() && self.values.iter().all(|name| name.starts_with(&own))
    }

    /// Whether it is of a form that kubewright never gives a record, and so is not ours to touch.
    pub fn is_foreign_to(&self, cluster: &str) -> bool {
        self.special || self.alias_zone.is_some() && !self.leads_to_balancer_of(cluster)
    }
}

/// An AMI.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    pub id: String,
    pub name: String,
    pub owner: String,
    /// `x86_64` or `arm64`.
    pub architecture: String,
    pub root_device: String,
    /// RFC 3339; the newest wins.
    pub created: String,
    pub state: String,
    /// Why it failed, in AWS's words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_reason: Option<String>,
    /// What AWS bills it as: `Linux/UNIX`, `Windows`, `Red Hat Enterprise Linux`.
    pub platform: String,
    /// Size of its root volume; 0: not known.
    pub volume_gib: u32,
}
