//! The smallest interface to AWS that kubewright calls. [`aws`] is the only place that names `aws-sdk-*`; [`fake`] remembers.

use std::collections::BTreeMap;

use async_trait::async_trait;

mod around;
pub mod aws;
pub mod calls;
pub mod codes;
pub mod error;
#[cfg(any(test, feature = "stand-ins"))]
pub mod fake;
pub mod none;
pub mod optional;
pub mod pace;
pub mod permissions;
pub mod resolve;

pub use error::{CloudError, ErrorClass};

use crate::change::{Change, Changed};
pub use crate::observed::NetworkInterface;
use crate::observed::{
    Account, Activity, Address, Balancer, Claimed, Guest, GuestKind, HostedZone, IamRole, Image, Instance, InstanceProfile,
    InternetGateway, KeyPair, LaunchTemplate, LoadBalancer, MachineType, NatGateway, OidcProvider, RecordSet, RouteTable,
    ScalingGroup, SecurityGroup, Subnet, Target, TargetGroup, Vpc,
};
pub use around::around;

/// An object that AWS made less than this ago may be missing from a listing (EC2 developer guide, "Eventual consistency"). A
/// negative answer counts once the record is older, and two reads agree.
pub const SETTLE: std::time::Duration = std::time::Duration::from_secs(60);

/// Which objects a listing returns. Listings follow every page, at the largest page size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Objects with the tag `kubewright.io/cluster-uid` = uid.
    Uid(String),
    /// Objects with the tag `kubewright.io/cluster` = name, whatever their uid.
    Name(String),
    /// Objects in a VPC, whoever made them (subnets, route tables, groups, instances); the VPC itself for [`Cloud::vpcs`].
    Vpc(String),
    /// Objects with a tag: its key and its value.
    Tag(String, String),
    /// All objects of the region: the only way to find one that has lost its tags and is in no VPC.
    Region,
}

/// How many calls were made since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Calls {
    pub reads: u64,
    pub changes: u64,
    pub throttled: u64,
}

/// One account and region. Every method is one AWS action (with its pages) unless it says otherwise, bounded by a time-out and paced below AWS's limits.
#[async_trait]
pub trait Cloud: Send + Sync {
    async fn account(&self) -> Result<Account, CloudError>;
    async fn account_plan(&self) -> Result<crate::observed::AccountPlan, CloudError>;

    async fn vpcs(&self, scope: &Scope) -> Result<Vec<Vpc>, CloudError>;
    async fn subnets(&self, scope: &Scope) -> Result<Vec<Subnet>, CloudError>;
    async fn internet_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>, CloudError>;
    async fn egress_only_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>, CloudError>;
    async fn nat_gateways(&self, scope: &Scope) -> Result<Vec<NatGateway>, CloudError>;
    async fn addresses(&self, scope: &Scope) -> Result<Vec<Address>, CloudError>;
    async fn route_tables(&self, scope: &Scope) -> Result<Vec<RouteTable>, CloudError>;
    async fn security_groups(&self, scope: &Scope) -> Result<Vec<SecurityGroup>, CloudError>;
    async fn key_pairs(&self, scope: &Scope) -> Result<Vec<KeyPair>, CloudError>;
    async fn instances(&self, scope: &Scope) -> Result<Vec<Instance>, CloudError>;
    /// Running instances of the whole account that fail their status check, with the time since when (RFC 3339): they answer not even ARP
    /// (EC2 user guide, "Status checks for Amazon EC2 instances").
    async fn unreachable(&self) -> Result<BTreeMap<String, String>, CloudError>;
    /// Instances of the whole account that EC2 is going to retire or stop, with the code of the event.
    async fn retirements(&self) -> Result<BTreeMap<String, String>, CloudError>;

    /// Public and private hosted zones of exactly this name, or the one of this id.
    async fn hosted_zones(&self, name: &str) -> Result<Vec<HostedZone>, CloudError>;
    /// The names of all hosted zones, by their ids.
    async fn hosted_zone_names(&self) -> Result<BTreeMap<String, String>, CloudError>;
    /// Record sets of the zone whose name is `suffix` or ends in `.suffix`.
    async fn records(&self, zone: &str, suffix: &str) -> Result<Vec<RecordSet>, CloudError>;
    /// `true` once a Route 53 change is on all name servers (`INSYNC`).
    async fn records_in_sync(&self, change: &str) -> Result<bool, CloudError>;

    /// Available zones of the region.
    async fn zones(&self) -> Result<Vec<String>, CloudError>;
    /// Types that exist, with the zones that offer them; unknown names are left out.
    async fn machine_types(&self, names: &[String]) -> Result<Vec<MachineType>, CloudError>;
    /// Images by id; unknown ids are left out.
    async fn images_by_id(&self, ids: &[String]) -> Result<Vec<Image>, CloudError>;
    /// Available images of an owner whose name matches one of the patterns. Those of `self` are listed in every state.
    async fn images_by_name(&self, owner: &str, patterns: &[String]) -> Result<Vec<Image>, CloudError>;
    /// The console text (`Latest`), decoded; `None` while there is none.
    async fn console_output(&self, instance: &str) -> Result<Option<String>, CloudError>;
    /// Network interfaces in a VPC, whoever made them.
    async fn network_interfaces(&self, vpc: &str) -> Result<Vec<NetworkInterface>, CloudError>;
    /// The objects of one kind in a VPC, whoever made them.
    async fn guests(&self, kind: GuestKind, vpc: &str) -> Result<Vec<Guest>, CloudError>;

    /// Whether AWS's resolver answers in a VPC.
    async fn resolves(&self, vpc: &str) -> Result<bool, CloudError>;
    /// What else decides which names are found there: four actions.
    async fn vpc_dns(&self, vpc: &str) -> Result<crate::observed::VpcDns, CloudError>;
    /// An IAM role with its policies: up to four actions.
    async fn role(&self, name: &str) -> Result<Option<IamRole>, CloudError>;
    async fn profile(&self, name: &str) -> Result<Option<InstanceProfile>, CloudError>;
    /// Whether a managed policy exists.
    async fn has_policy(&self, arn: &str) -> Result<bool, CloudError>;
    /// The names of all roles below kubewright's path, of whatever cluster.
    async fn role_names(&self) -> Result<Vec<String>, CloudError>;
    /// The ARNs of all OIDC providers of the account.
    async fn provider_arns(&self) -> Result<Vec<String>, CloudError>;
    /// An OIDC provider by its ARN, without its issuer's documents.
    async fn provider(&self, arn: &str) -> Result<Option<OidcProvider>, CloudError>;
    /// A small object of a bucket, read without credentials; `None`: it is not there, or not public. A missing bucket is an error.
    async fn public_object(&self, bucket: &str, key: &str) -> Result<Option<String>, CloudError>;
    /// A load balancer with its listener and tags: three actions.
    async fn load_balancer(&self, name: &str) -> Result<Option<LoadBalancer>, CloudError>;
    /// A target group with its attributes, targets and tags: four actions.
    async fn target_group(&self, name: &str) -> Result<Option<TargetGroup>, CloudError>;
    /// The targets of the group with this ARN.
    async fn targets(&self, group: &str) -> Result<Vec<Target>, CloudError>;
    /// Load balancers and target groups in a VPC, with their tags. Only the target groups of this cluster are asked for their targets.
    async fn balancers(&self, vpc: &str, cluster: &str) -> Result<Vec<Balancer>, CloudError>;
    /// Whether the load balancer with this ARN has deletion protection.
    async fn is_protected(&self, balancer: &str) -> Result<bool, CloudError>;
    /// The volumes that were launched for a cluster's etcd members, attached or not.
    async fn etcd_volumes(&self, uid: &str) -> Result<Vec<crate::observed::EtcdVolume>, CloudError>;
    /// Volumes of the claims of a cluster, and their snapshots: two actions.
    async fn claimed(&self, uid: &str) -> Result<Vec<Claimed>, CloudError>;

    /// Auto Scaling groups with their machines, by a tag.
    async fn scaling_groups(&self, scope: &Scope) -> Result<Vec<ScalingGroup>, CloudError>;
    async fn launch_templates(&self, scope: &Scope) -> Result<Vec<LaunchTemplate>, CloudError>;
    /// The last activities of an Auto Scaling group, the newest first.
    async fn activities(&self, group: &str) -> Result<Vec<Activity>, CloudError>;
    /// A KMS key by its id, ARN or alias, with its policy and grants: three actions.
    async fn kms_key(&self, name: &str) -> Result<Option<crate::observed::KmsKey>, CloudError>;
    /// The KMS key of volumes that name none; `None`: it is the AWS managed one.
    async fn default_ebs_key(&self) -> Result<Option<String>, CloudError>;
    /// The URL under which STS signs tokens for the account; `None`: outbound identity federation is off.
    async fn token_issuer(&self) -> Result<Option<String>, CloudError>;

    /// Makes one change. All references must be resolved. A lost answer is [`ErrorClass::Ambiguous`].
    async fn change(&self, change: &Change) -> Result<Changed, CloudError>;

    fn region(&self) -> String;
    fn calls(&self) -> Calls;
}
