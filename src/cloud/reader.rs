//! Every read of an account. A new one needs a line here, and its answers in `aws` and `fake`.

use std::collections::BTreeMap;

use async_trait::async_trait;

use super::none::NoAccount;
use super::{Calls, CloudError, NetworkInterface, Scope};
use crate::change::DryLaunch;
use crate::cluster::pod_roles::Issuer;
use crate::observed::limits::{InternetBlock, Quota, QuotaUse};
use crate::observed::{
    Account, Activity, Address, Balancer, Claimed, Guest, GuestKind, HostedZone, IamRole, Image, Instance, InstanceProfile,
    InternetGateway, KeyPair, LaunchTemplate, LoadBalancer, MachineType, NatGateway, OidcProvider, RecordSet, RouteTable,
    ScalingGroup, SecurityGroup, Subnet, Target, TargetGroup, Vpc,
};

/// Declares the trait together with the empty answers of a cluster on hosts.
macro_rules! reads {
    ($($(#[$doc:meta])* fn $name:ident($($argument:ident: $kind:ty),*) -> $answer:ty;)*) => {
        /// Every method is one AWS action (with its pages) unless it says otherwise, bounded by a timeout and paced below AWS's limits.
        #[async_trait]
        pub trait CloudReader: Send + Sync {
            $($(#[$doc])* async fn $name(&self, $($argument: $kind),*) -> Result<$answer, CloudError>;)*

            fn region(&self) -> String;
            fn calls(&self) -> Calls;
        }

        #[async_trait]
        impl CloudReader for NoAccount {
            $(async fn $name(&self, $(_: $kind),*) -> Result<$answer, CloudError> {
                Ok(Default::default())
            })*

            fn region(&self) -> String {
                String::new()
            }

            fn calls(&self) -> Calls {
                Calls::default()
            }
        }
    };
}

reads! {
    fn account() -> Account;
    fn account_plan() -> crate::observed::AccountPlan;

    fn vpcs(scope: &Scope) -> Vec<Vpc>;
    fn subnets(scope: &Scope) -> Vec<Subnet>;
    fn internet_gateways(scope: &Scope) -> Vec<InternetGateway>;
    fn egress_only_gateways(scope: &Scope) -> Vec<InternetGateway>;
    fn nat_gateways(scope: &Scope) -> Vec<NatGateway>;
    fn addresses(scope: &Scope) -> Vec<Address>;
    fn route_tables(scope: &Scope) -> Vec<RouteTable>;
    fn security_groups(scope: &Scope) -> Vec<SecurityGroup>;
    fn key_pairs(scope: &Scope) -> Vec<KeyPair>;
    fn instances(scope: &Scope) -> Vec<Instance>;
    /// Running instances of the whole account that fail their status check, with the time since when (RFC 3339): they answer not even ARP
    /// (EC2 user guide, "Status checks for Amazon EC2 instances").
    fn unreachable() -> BTreeMap<String, String>;
    /// Instances of the whole account that EC2 is going to retire or stop, with the code of the event.
    fn retirements() -> BTreeMap<String, String>;

    /// Public and private hosted zones of exactly this name, or the one of this id.
    fn hosted_zones(name: &str) -> Vec<HostedZone>;
    /// The names of all hosted zones, by their ids.
    fn hosted_zone_names() -> BTreeMap<String, String>;
    /// Record sets of the zone whose name is `suffix` or ends in `.suffix`.
    fn records(zone: &str, suffix: &str) -> Vec<RecordSet>;
    /// `true` once a Route 53 change is on all name servers (`INSYNC`).
    fn records_in_sync(change: &str) -> bool;

    /// Available zones of the region.
    fn zones() -> Vec<String>;
    /// Types that exist, with the zones that offer them; unknown names are left out.
    fn machine_types(names: &[String]) -> Vec<MachineType>;
    /// Images by id; unknown ids are left out.
    fn images_by_id(ids: &[String]) -> Vec<Image>;
    /// Available images of an owner whose name matches one of the patterns. Those of `self` are listed in every state.
    fn images_by_name(owner: &str, patterns: &[String]) -> Vec<Image>;
    /// The console text (`Latest`), decoded; `None` while there is none.
    fn console_output(instance: &str) -> Option<String>;
    /// Network interfaces in a VPC, whoever made them.
    fn network_interfaces(vpc: &str) -> Vec<NetworkInterface>;
    /// The objects of one kind in a VPC, whoever made them.
    fn guests(kind: GuestKind, vpc: &str) -> Vec<Guest>;

    /// Whether AWS's resolver answers in a VPC.
    fn resolves(vpc: &str) -> bool;
    /// What else decides which names are found there: four actions.
    fn vpc_dns(vpc: &str) -> crate::observed::VpcDns;
    /// An IAM role with its policies: up to four actions.
    fn role(name: &str) -> Option<IamRole>;
    fn profile(name: &str) -> Option<InstanceProfile>;
    /// Whether a managed policy exists.
    fn has_policy(arn: &str) -> bool;
    /// The names of all roles of the account.
    fn role_names() -> Vec<String>;
    /// The ARNs of all OIDC providers of the account.
    fn provider_arns() -> Vec<String>;
    /// An OIDC provider by its ARN, without its issuer's documents.
    fn provider(arn: &str) -> Option<OidcProvider>;
    /// A document in an issuer's bucket; `None`: it is not there, or not public as it should be. A missing bucket is an error.
    fn issuer_document(issuer: &Issuer, name: &str) -> Option<String>;
    /// A load balancer with its listener and tags: three actions.
    fn load_balancer(name: &str) -> Option<LoadBalancer>;
    /// A target group with its attributes, targets and tags: four actions.
    fn target_group(name: &str) -> Option<TargetGroup>;
    /// The targets of the group with this ARN.
    fn targets(group: &str) -> Vec<Target>;
    /// Load balancers and target groups in a VPC, with their tags. Only the target groups of this cluster are asked for their targets.
    fn balancers(vpc: &str, cluster: &str) -> Vec<Balancer>;
    /// Whether the load balancer with this ARN has deletion protection.
    fn is_protected(balancer: &str) -> bool;
    /// The volumes that were launched for a cluster's etcd members, attached or not.
    fn etcd_volumes(uid: &str) -> Vec<crate::observed::EtcdVolume>;
    /// Volumes of the claims of a cluster, and their snapshots: two actions.
    fn claimed(uid: &str) -> Vec<Claimed>;

    /// Auto Scaling groups with their machines, by a tag.
    fn scaling_groups(scope: &Scope) -> Vec<ScalingGroup>;
    fn launch_templates(scope: &Scope) -> Vec<LaunchTemplate>;
    /// The last activities of an Auto Scaling group, the newest first.
    fn activities(group: &str) -> Vec<Activity>;
    /// A KMS key by its id, ARN or alias, with its policy and grants: three actions.
    fn kms_key(name: &str) -> Option<crate::observed::KmsKey>;
    /// The KMS key of volumes that name none; `None`: it is the AWS managed one.
    fn default_ebs_key() -> Option<String>;
    /// The URL under which STS signs tokens for the account; `None`: outbound identity federation is off.
    fn token_issuer() -> Option<String>;

    /// A quota of the region, with the listing of what counts against it.
    fn quota(quota: Quota) -> QuotaUse;
    /// The region's setting of VPC Block Public Access.
    fn internet_block() -> InternetBlock;
    /// Whether a bucket has a public policy that S3 Block Public Access leaves in effect: two actions.
    fn is_public_bucket(bucket: &str) -> bool;
    /// The default version of a managed policy: two actions. `None`: there is no such policy.
    fn policy_text(arn: &str) -> Option<String>;
    /// Sends a launch with `DryRun`. All references must be resolved.
    fn try_launch(launch: &DryLaunch) -> ();
}
