//! Addresses of resources: the stable name that a resource keeps through plan, intent, tag and state.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::Role;

/// Who uses a subnet or route table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Audience {
    /// The cluster's machines.
    Machines,
    /// NAT gateways, bastions and public load balancers of a private topology.
    Utility,
}

/// What a resource is in the cluster, in words that outlive AWS's ids. The text form is the tag
/// `kubewright.io/resource` and the key in the state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(into = "String", try_from = "String")]
#[schemars(with = "String")]
pub enum ResourceId {
    Vpc,
    InternetGateway,
    /// The way out of private subnets over IPv6.
    EgressOnlyGateway,
    /// The text is its zone.
    Subnet(Audience, String),
    /// Elastic address of the NAT gateway of a zone.
    NatAddress(String),
    NatGateway(String),
    /// Route table of subnets with a public route.
    PublicRouteTable,
    /// Route table of a zone's private subnet.
    PrivateRouteTable(String),
    SecurityGroup(Role),
    /// The VPC's own default group, emptied; created and deleted with the VPC.
    DefaultSecurityGroup,
    KeyPair,
    /// An instance, by its slot: `<group>-<zone>-<n>`.
    Instance(String),
    /// All Route 53 records of the cluster, with their ownership record.
    Records,
    /// The records that external-dns made, by the id of their hosted zone. They are never recorded.
    ExternalRecords(String),
    /// That the private hosted zone of the records answers in the VPC.
    ZoneAssociation,
    /// The load balancer of the API, with its listener.
    LoadBalancer,
    /// The control planes behind it.
    TargetGroup,
    /// The IAM role of machines.
    IamRole(Role),
    InstanceProfile(Role),
    /// The IAM role of a service account, by `NAMESPACE/NAME`.
    PodRole(String),
    /// IAM's trust in an issuer, with the issuer's documents; by [`crate::cluster::pod_roles::Issuer`].
    OidcProvider(String),
    /// By its instance group.
    ScalingGroup(String),
    /// By its [`super::scaling::Template`]. A template never changes: other settings get another one.
    LaunchTemplate(String),
    /// The Auto Scaling group of `repair.runner`.
    Runner,
    /// By its [`super::runner::Template`].
    RunnerTemplate(String),
    /// What Kubernetes made, by its name or id. It is never recorded; `delete cluster` takes it along.
    Leftover(Leftover, String),
}

/// Kinds of objects that controllers in a cluster make.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Leftover {
    ClassicBalancer,
    Balancer,
    TargetGroup,
    BalancerGroup,
    Volume,
    VolumeSnapshot,
}

impl Leftover {
    const ALL: [Self; 6] =
        [Self::ClassicBalancer, Self::Balancer, Self::TargetGroup, Self::BalancerGroup, Self::Volume, Self::VolumeSnapshot];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::ClassicBalancer => "classic-load-balancer",
            Self::Balancer => "load-balancer",
            Self::TargetGroup => "target-group",
            Self::BalancerGroup => "balancer-security-group",
            Self::Volume => "volume",
            Self::VolumeSnapshot => "volume-snapshot",
        }
    }

    pub fn words(self) -> String {
        self.as_str().replace('-', " ")
    }
}

impl ResourceId {
    /// `None`: AWS does not bill it by the hour.
    pub fn name_billed_kind(&self) -> Option<&'static str> {
        match self {
            Self::Instance(_) => Some("instance"),
            Self::NatGateway(_) => Some("NAT gateway"),
            Self::NatAddress(_) => Some("Elastic IP"),
            Self::LoadBalancer => Some("load balancer"),
            Self::ScalingGroup(_) | Self::Runner => Some("Auto Scaling group"),
            _ => None,
        }
    }

    /// Whether only a cluster with `repair.runner` has it.
    pub fn is_of_runner(&self) -> bool {
        match self {
            Self::SecurityGroup(role) | Self::IamRole(role) | Self::InstanceProfile(role) => *role == Role::Runner,
            other => matches!(other, Self::Runner | Self::RunnerTemplate(_)),
        }
    }

    /// Whether it is an Auto Scaling group or a launch template.
    pub fn is_of_auto_scaling(&self) -> bool {
        matches!(self, Self::ScalingGroup(_) | Self::LaunchTemplate(_) | Self::Runner | Self::RunnerTemplate(_))
    }

    /// Its kind, and which one of that kind it is; nothing where there is only one.
    pub fn parts(&self) -> (&'static str, Option<&str>) {
        match self {
            Self::Vpc => ("vpc", None),
            Self::InternetGateway => ("internet-gateway", None),
            Self::EgressOnlyGateway => ("egress-only-gateway", None),
            Self::Subnet(Audience::Machines, zone) => ("subnet", Some(zone)),
            Self::Subnet(Audience::Utility, zone) => ("utility-subnet", Some(zone)),
            Self::NatAddress(zone) => ("nat-address", Some(zone)),
            Self::NatGateway(zone) => ("nat-gateway", Some(zone)),
            Self::PublicRouteTable => ("route-table", Some("public")),
            Self::PrivateRouteTable(zone) => ("route-table", Some(zone)),
            Self::SecurityGroup(role) => ("security-group", Some(role.as_str())),
            Self::DefaultSecurityGroup => ("security-group", Some("default")),
            Self::KeyPair => ("key-pair", None),
            Self::Instance(slot) => ("instance", Some(slot)),
            Self::Records => ("records", None),
            Self::ExternalRecords(zone) => ("external-dns-records", Some(zone)),
            Self::ZoneAssociation => ("zone-association", None),
            Self::LoadBalancer => ("api-load-balancer", None),
            Self::TargetGroup => ("api-target-group", None),
            Self::IamRole(role) => ("iam-role", Some(role.as_str())),
            Self::InstanceProfile(role) => ("instance-profile", Some(role.as_str())),
            Self::PodRole(account) => ("pod-role", Some(account)),
            Self::OidcProvider(issuer) => ("oidc-provider", Some(issuer)),
            Self::ScalingGroup(group) => ("auto-scaling-group", Some(group)),
            Self::LaunchTemplate(name) => ("launch-template", Some(name)),
            Self::Runner => ("runner", None),
            Self::RunnerTemplate(name) => ("runner-template", Some(name)),
            Self::Leftover(kind, name) => (kind.as_str(), Some(name)),
        }
    }
}

impl fmt::Display for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.parts() {
            (kind, Some(name)) => write!(f, "{kind}/{name}"),
            (kind, None) => f.write_str(kind),
        }
    }
}

impl From<ResourceId> for String {
    fn from(id: ResourceId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for ResourceId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl FromStr for ResourceId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (kind, rest) = text.split_once('/').unwrap_or((text, ""));
        let owned = || rest.to_owned();
        Ok(match (kind, rest) {
            ("vpc", "") => Self::Vpc,
            ("internet-gateway", "") => Self::InternetGateway,
            ("egress-only-gateway", "") => Self::EgressOnlyGateway,
            ("key-pair", "") => Self::KeyPair,
            ("runner", "") => Self::Runner,
            ("records", "") => Self::Records,
            ("zone-association", "") => Self::ZoneAssociation,
            ("api-load-balancer", "") => Self::LoadBalancer,
            ("api-target-group", "") => Self::TargetGroup,
            ("route-table", "public") => Self::PublicRouteTable,
            ("security-group", "default") => Self::DefaultSecurityGroup,
            ("security-group", "etcd") => Self::SecurityGroup(Role::Etcd),
            ("security-group", "control-plane") => Self::SecurityGroup(Role::ControlPlane),
            ("security-group", "node") => Self::SecurityGroup(Role::Node),
            ("security-group", "bastion") => Self::SecurityGroup(Role::Bastion),
            ("iam-role", "control-plane") => Self::IamRole(Role::ControlPlane),
            ("iam-role", "node") => Self::IamRole(Role::Node),
            ("instance-profile", "control-plane") => Self::InstanceProfile(Role::ControlPlane),
            ("instance-profile", "node") => Self::InstanceProfile(Role::Node),
            ("security-group", "runner") => Self::SecurityGroup(Role::Runner),
            ("iam-role", "runner") => Self::IamRole(Role::Runner),
            ("instance-profile", "runner") => Self::InstanceProfile(Role::Runner),
            (_, "") => return Err(format!("`{text}` is not a resource")),
            ("subnet", _) => Self::Subnet(Audience::Machines, owned()),
            ("utility-subnet", _) => Self::Subnet(Audience::Utility, owned()),
            ("nat-address", _) => Self::NatAddress(owned()),
            ("nat-gateway", _) => Self::NatGateway(owned()),
            ("route-table", _) => Self::PrivateRouteTable(owned()),
            ("instance", _) => Self::Instance(owned()),
            ("external-dns-records", _) => Self::ExternalRecords(owned()),
            ("pod-role", _) => Self::PodRole(owned()),
            ("oidc-provider", _) => Self::OidcProvider(owned()),
            ("auto-scaling-group", _) => Self::ScalingGroup(owned()),
            ("launch-template", _) => Self::LaunchTemplate(owned()),
            ("runner-template", _) => Self::RunnerTemplate(owned()),
            _ if let Some(kind) = Leftover::ALL.into_iter().find(|known| known.as_str() == kind) => Self::Leftover(kind, owned()),
            _ => return Err(format!("`{text}` is not a resource")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_id_reads_back_from_its_text() {
        let zone = || "us-east-1a".to_owned();
        for id in [
            ResourceId::Vpc,
            ResourceId::IamRole(Role::Node),
            ResourceId::InstanceProfile(Role::ControlPlane),
            ResourceId::Leftover(Leftover::Balancer, "web".into()),
            ResourceId::InternetGateway,
            ResourceId::EgressOnlyGateway,
            ResourceId::Subnet(Audience::Machines, zone()),
            ResourceId::Subnet(Audience::Utility, zone()),
            ResourceId::NatAddress(zone()),
            ResourceId::NatGateway(zone()),
            ResourceId::PublicRouteTable,
            ResourceId::PrivateRouteTable(zone()),
            ResourceId::SecurityGroup(Role::Etcd),
            ResourceId::SecurityGroup(Role::ControlPlane),
            ResourceId::SecurityGroup(Role::Node),
            ResourceId::SecurityGroup(Role::Bastion),
            ResourceId::DefaultSecurityGroup,
            ResourceId::KeyPair,
            ResourceId::Instance("nodes-us-east-1a-1".into()),
            ResourceId::ScalingGroup("batch".into()),
            ResourceId::PodRole("shop/uploader".into()),
            ResourceId::OidcProvider("keys.s3.us-east-1.amazonaws.com/shop".into()),
            ResourceId::LaunchTemplate("batch/1.34.3-0a1b2c3d-4e5f".into()),
            ResourceId::Runner,
            ResourceId::RunnerTemplate("0a1b2c3d-4e5f".into()),
            ResourceId::SecurityGroup(Role::Runner),
            ResourceId::IamRole(Role::Runner),
            ResourceId::InstanceProfile(Role::Runner),
            ResourceId::Records,
            ResourceId::LoadBalancer,
            ResourceId::TargetGroup,
            ResourceId::ZoneAssociation,
        ] {
            assert_eq!(id.to_string().parse::<ResourceId>().as_ref(), Ok(&id));
        }
        assert!("queue/x".parse::<ResourceId>().is_err());
        assert!("instance".parse::<ResourceId>().is_err());
    }
}
