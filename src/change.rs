//! Changes of the account, as data: every mutating AWS call that kubewright can make.
//!
//! A plan holds them with symbolic references; just before the call the references are resolved, and the resolved request is
//! what the intent stores and what a crashed run sends again, byte for byte.

use std::collections::BTreeMap;

use ipnet::{IpNet, Ipv4Net};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::is_default;
use crate::desired::{Leftover, Rule};

mod elb;
mod iam;
mod instance;
mod ipv6;
mod records;
mod reference;
mod scaling;

pub use elb::Elb;
pub use iam::Iam;
pub use instance::{DryLaunch, RunInstance};
pub use ipv6::Ipv6;
pub use records::{RecordChange, RecordVerb};
pub use reference::Ref;
pub use scaling::{Asg, GroupRequest, TemplateRequest};

pub type Tags = BTreeMap<String, String>;

/// One mutating AWS call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "call")]
pub enum Change {
    CreateVpc {
        #[schemars(with = "String")]
        cidr: Ipv4Net,
        /// With a /56 of Amazon's.
        #[serde(default, skip_serializing_if = "is_default")]
        ipv6: bool,
        tags: Tags,
    },
    /// `attribute`: `enableDnsSupport` or `enableDnsHostnames`.
    ModifyVpcAttribute {
        vpc: Ref,
        attribute: String,
        value: bool,
    },
    DeleteVpc {
        vpc: Ref,
    },
    CreateSubnet {
        vpc: Ref,
        #[schemars(with = "String")]
        cidr: Ipv4Net,
        /// Its /64.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ipv6: Option<Ref>,
        zone: String,
        tags: Tags,
    },
    DeleteSubnet {
        subnet: Ref,
    },
    CreateInternetGateway {
        tags: Tags,
    },
    AttachInternetGateway {
        gateway: Ref,
        vpc: Ref,
    },
    DetachInternetGateway {
        gateway: Ref,
        vpc: Ref,
    },
    DeleteInternetGateway {
        gateway: Ref,
    },
    AllocateAddress {
        tags: Tags,
    },
    ReleaseAddress {
        allocation: Ref,
    },
    CreateNatGateway {
        subnet: Ref,
        allocation: Ref,
        token: String,
        tags: Tags,
    },
    DeleteNatGateway {
        gateway: Ref,
    },
    CreateRouteTable {
        vpc: Ref,
        token: String,
        tags: Tags,
    },
    DeleteRouteTable {
        table: Ref,
    },
    /// `target`: an internet gateway or a NAT gateway, told apart by `nat`. An egress-only gateway is known by its id.
    CreateRoute {
        table: Ref,
        #[schemars(with = "String")]
        destination: IpNet,
        target: Ref,
        nat: bool,
    },
    ReplaceRoute {
        table: Ref,
        #[schemars(with = "String")]
        destination: IpNet,
        target: Ref,
        nat: bool,
    },
    AssociateRouteTable {
        table: Ref,
        subnet: Ref,
    },
    DisassociateRouteTable {
        association: String,
    },
    CreateSecurityGroup {
        vpc: Ref,
        name: String,
        description: String,
        tags: Tags,
    },
    DeleteSecurityGroup {
        group: Ref,
    },
    /// All rules of one direction at once. `groups` resolves [`crate::desired::Peer::Group`]: role name -> group id.
    AuthorizeRules {
        group: Ref,
        egress: bool,
        rules: Vec<Rule>,
        groups: BTreeMap<String, Ref>,
    },
    RevokeRules {
        group: Ref,
        egress: bool,
        rules: Vec<Rule>,
        groups: BTreeMap<String, Ref>,
    },
    ImportKeyPair {
        name: String,
        public_key: String,
        tags: Tags,
    },
    DeleteKeyPair {
        name: String,
    },
    RunInstance {
        token: String,
        request: Box<RunInstance>,
    },
    TerminateInstance {
        instance: Ref,
    },
    /// Starts an instance, or stops it.
    SetPower {
        instance: Ref,
        running: bool,
    },
    RebootInstance {
        instance: Ref,
    },
    AttachVolume {
        volume: String,
        instance: Ref,
        device: String,
    },
    DetachVolume {
        volume: String,
        instance: Ref,
    },
    GrowVolume {
        volume: Ref,
        size_gib: u32,
    },
    /// Only of a stopped instance.
    SetMachineType {
        instance: Ref,
        machine_type: String,
    },
    /// The name is unique in the account, so a second call makes no second image.
    CreateImage {
        instance: Ref,
        name: String,
        tags: Tags,
    },
    ModifySourceDestCheck {
        instance: Ref,
        value: bool,
    },
    CreateTags {
        resource: Ref,
        tags: Tags,
    },
    DeleteTags {
        resource: Ref,
        keys: Vec<String>,
    },
    ChangeRecords {
        zone: String,
        changes: Vec<RecordChange>,
    },
    /// `name`: that of the role and of its instance profile.
    Iam {
        name: String,
        edit: Iam,
    },
    /// Gives an instance that has no instance profile the one of this name.
    AssociateProfile {
        instance: Ref,
        profile: String,
    },
    Ipv6 {
        edit: Ipv6,
    },
    Elb {
        edit: Elb,
    },
    /// `name`: that of the Auto Scaling group, or of the launch template.
    Asg {
        name: String,
        edit: Asg,
    },
    /// Writes an object that anybody has to be able to read, or deletes it.
    PublicObject {
        bucket: String,
        key: String,
        text: Option<Ref>,
        /// Something else serves the bucket, so the object is not read back without credentials.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_private: bool,
    },
    DeleteLeftover {
        kind: Leftover,
        id: String,
    },
    /// Lets a VPC of this region find the names of a private zone.
    AssociateZone {
        zone: String,
        vpc: Ref,
    },
    DisassociateZone {
        zone: String,
        vpc: Ref,
    },
}

impl Change {
    /// Name of the AWS action, as in IAM policies without the service prefix.
    pub fn action(&self) -> &'static str {
        match self {
            Self::CreateVpc { .. } => "CreateVpc",
            Self::ModifyVpcAttribute { .. } => "ModifyVpcAttribute",
            Self::DeleteVpc { .. } => "DeleteVpc",
            Self::CreateSubnet { .. } => "CreateSubnet",
            Self::DeleteSubnet { .. } => "DeleteSubnet",
            Self::CreateInternetGateway { .. } => "CreateInternetGateway",
            Self::AttachInternetGateway { .. } => "AttachInternetGateway",
            Self::DetachInternetGateway { .. } => "DetachInternetGateway",
            Self::DeleteInternetGateway { .. } => "DeleteInternetGateway",
            Self::AllocateAddress { .. } => "AllocateAddress",
            Self::ReleaseAddress { .. } => "ReleaseAddress",
            Self::CreateNatGateway { .. } => "CreateNatGateway",
            Self::DeleteNatGateway { .. } => "DeleteNatGateway",
            Self::CreateRouteTable { .. } => "CreateRouteTable",
            Self::DeleteRouteTable { .. } => "DeleteRouteTable",
            Self::CreateRoute { .. } => "CreateRoute",
            Self::ReplaceRoute { .. } => "ReplaceRoute",
            Self::AssociateRouteTable { .. } => "AssociateRouteTable",
            Self::DisassociateRouteTable { .. } => "DisassociateRouteTable",
            Self::CreateSecurityGroup { .. } => "CreateSecurityGroup",
            Self::DeleteSecurityGroup { .. } => "DeleteSecurityGroup",
            Self::AuthorizeRules { egress: false, .. } => "AuthorizeSecurityGroupIngress",
            Self::AuthorizeRules { egress: true, .. } => "AuthorizeSecurityGroupEgress",
            Self::RevokeRules { egress: false, .. } => "RevokeSecurityGroupIngress",
            Self::RevokeRules { egress: true, .. } => "RevokeSecurityGroupEgress",
            Self::ImportKeyPair { .. } => "ImportKeyPair",
            Self::DeleteKeyPair { .. } => "DeleteKeyPair",
            Self::RunInstance { .. } => "RunInstances",
            Self::TerminateInstance { .. } => "TerminateInstances",
            Self::AttachVolume { .. } => "AttachVolume",
            Self::GrowVolume { .. } => "ModifyVolume",
            Self::DetachVolume { .. } => "DetachVolume",
            Self::RebootInstance { .. } => "RebootInstances",
            Self::SetPower { running: true, .. } => "StartInstances",
            Self::SetPower { running: false, .. } => "StopInstances",
            Self::ModifySourceDestCheck { .. } | Self::SetMachineType { .. } => "ModifyInstanceAttribute",
            Self::CreateImage { .. } => "CreateImage",
            Self::CreateTags { .. } => "CreateTags",
            Self::DeleteTags { .. } => "DeleteTags",
            Self::ChangeRecords { .. } => "ChangeResourceRecordSets",
            Self::Iam { edit, .. } => edit.action(),
            Self::Elb { edit } => edit.action(),
            Self::Ipv6 { edit } => edit.action(),
            Self::Asg { edit, .. } => edit.action(),
            Self::PublicObject { text: Some(_), .. } => "PutObject",
            Self::PublicObject { text: None, .. } => "DeleteObject",
            Self::AssociateProfile { .. } => "AssociateIamInstanceProfile",
            Self::DeleteLeftover { kind, .. } => match kind {
                Leftover::ClassicBalancer | Leftover::Balancer => "DeleteLoadBalancer",
                Leftover::TargetGroup => "DeleteTargetGroup",
                Leftover::BalancerGroup => "DeleteSecurityGroup",
                Leftover::Volume => "DeleteVolume",
                Leftover::VolumeSnapshot => "DeleteSnapshot",
            },
            Self::AssociateZone { .. } => "AssociateVPCWithHostedZone",
            Self::DisassociateZone { .. } => "DisassociateVPCFromHostedZone",
        }
    }

    /// Every reference of the request, to be resolved before the call.
    pub fn refs_mut(&mut self) -> Vec<&mut Ref> {
        match self {
            Self::CreateVpc { .. }
            | Self::CreateInternetGateway { .. }
            | Self::AllocateAddress { .. }
            | Self::DisassociateRouteTable { .. }
            | Self::ImportKeyPair { .. }
            | Self::Iam { .. }
            | Self::DeleteLeftover { .. }
            | Self::DeleteKeyPair { .. } => vec![],
            Self::ModifyVpcAttribute { vpc, .. }
            | Self::DeleteVpc { vpc }
            | Self::CreateRouteTable { vpc, .. }
            | Self::CreateSecurityGroup { vpc, .. }
            | Self::AssociateZone { vpc, .. }
            | Self::DisassociateZone { vpc, .. } => vec![vpc],
            Self::CreateSubnet { vpc, ipv6, .. } => std::iter::once(vpc).chain(ipv6).collect(),
            Self::DeleteSubnet { subnet } => vec![subnet],
            Self::AttachInternetGateway { gateway, vpc } | Self::DetachInternetGateway { gateway, vpc } => vec![gateway, vpc],
            Self::DeleteInternetGateway { gateway } | Self::DeleteNatGateway { gateway } => vec![gateway],
            Self::ReleaseAddress { allocation } => vec![allocation],
            Self::CreateNatGateway { subnet, allocation, .. } => vec![subnet, allocation],
            Self::DeleteRouteTable { table } => vec![table],
            Self::CreateRoute { table, target, .. } | Self::ReplaceRoute { table, target, .. } => vec![table, target],
            Self::AssociateRouteTable { table, subnet } => vec![table, subnet],
            Self::DeleteSecurityGroup { group } => vec![group],
            Self::AuthorizeRules { group, groups, .. } | Self::RevokeRules { group, groups, .. } => {
                std::iter::once(group).chain(groups.values_mut()).collect()
            }
            Self::RunInstance { request, .. } => {
                std::iter::once(&mut request.subnet).chain(&mut request.security_groups).chain(&mut request.runner_key).collect()
            }
            Self::AssociateProfile { instance, .. }
            | Self::TerminateInstance { instance }
            | Self::SetPower { instance, .. }
            | Self::RebootInstance { instance }
            | Self::AttachVolume { instance, .. }
            | Self::DetachVolume { instance, .. }
            | Self::GrowVolume { volume: instance, .. }
            | Self::SetMachineType { instance, .. }
            | Self::CreateImage { instance, .. }
            | Self::ModifySourceDestCheck { instance, .. } => vec![instance],
            Self::CreateTags { resource, .. } | Self::DeleteTags { resource, .. } => vec![resource],
            Self::ChangeRecords { changes, .. } => {
                changes.iter_mut().flat_map(|change| change.values.iter_mut().chain(&mut change.alias_zone)).collect()
            }
            Self::PublicObject { text, .. } => text.iter_mut().collect(),
            Self::Elb { edit } => edit.refs_mut(),
            Self::Ipv6 { edit } => edit.refs_mut(),
            Self::Asg { edit, .. } => edit.refs_mut(),
        }
    }
}

/// What a successful call gave back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    /// Id of the created object (`vpc-...`, `i-...`, allocation id, association id, change id of Route 53); `None` where the call makes none.
    pub id: Option<String>,
    pub private_address: Option<String>,
    pub public_address: Option<String>,
}
