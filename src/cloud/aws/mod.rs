//! The AWS SDK behind [`super::Cloud`].

use std::collections::BTreeMap;

use async_trait::async_trait;
use aws_sdk_ec2::config::retry::RetryConfig;

mod account_plan;
mod balancer;
mod catalogue;
mod change;
pub mod classify;
pub mod connect;
mod credentials;
mod dns;
mod ending;
mod etcd_volumes;
mod guests;
pub mod http;
mod ipv6;
mod keys;
mod leftovers;
mod limits;
pub mod login;
mod machines;
mod network;
pub mod objects;
mod pages;
pub mod prices;
mod public;
mod publishers;
mod roles;
mod routing;
mod scaling;
mod security;
mod send;
mod templates;
mod trust;
mod vpc_dns;
#[cfg(test)]
mod wire_tests;

pub use connect::{Connection, connect};
pub use credentials::CredentialsCache;
pub use publishers::partition;

use crate::change::{Changed, DryLaunch};
use crate::cloud::optional::if_there;
use crate::cloud::pace::Pace;
use crate::cloud::resolve::Unresolved;
use crate::cloud::{Calls, CloudError, CloudReader, ErrorClass, NetworkInterface, Scope, calls};
use crate::cluster::pod_roles::Issuer;
use crate::observed::limits::{InternetBlock, Quota, QuotaUse};
use crate::observed::{
    Account, Activity, Address, Balancer, Claimed, Guest, GuestKind, HostedZone, IamRole, Image, Instance, InstanceProfile,
    InternetGateway, KeyPair, LaunchTemplate, LoadBalancer, MachineType, NatGateway, OidcProvider, RecordSet, RouteTable,
    ScalingGroup, SecurityGroup, Subnet, Target, TargetGroup, Vpc,
};
use send::{Repeat, send};

type Result<T> = std::result::Result<T, CloudError>;

/// One account and region of AWS.
pub struct AwsCloud {
    ec2: aws_sdk_ec2::Client,
    /// With time for pages of 1,000 instances.
    ec2_long: aws_sdk_ec2::Client,
    route53: aws_sdk_route53::Client,
    sts: aws_sdk_sts::Client,
    /// For the clients of IAM and of load balancers, which are made when they are needed.
    sdk: aws_config::SdkConfig,
    region: String,
    pace: Pace,
    ending: ending::Ending,
    posted: machines::Posted,
}

impl AwsCloud {
    pub fn new(connection: &Connection) -> Self {
        let sdk = &connection.sdk;
        // Attempts are made, paced and counted in `send`.
        let ec2 = aws_sdk_ec2::config::Builder::from(sdk).retry_config(RetryConfig::disabled());
        let long = ec2.clone().timeout_config(connect::timeouts(connect::LONG_ATTEMPT_TIMEOUT));
        let route53 = aws_sdk_route53::config::Builder::from(sdk).retry_config(RetryConfig::disabled());
        let sts = aws_sdk_sts::config::Builder::from(sdk).retry_config(RetryConfig::disabled());
        Self {
            ec2: aws_sdk_ec2::Client::from_conf(ec2.build()),
            ec2_long: aws_sdk_ec2::Client::from_conf(long.build()),
            route53: aws_sdk_route53::Client::from_conf(route53.build()),
            sts: aws_sdk_sts::Client::from_conf(sts.build()),
            sdk: sdk.to_builder().retry_config(RetryConfig::disabled()).build(),
            region: connection.region.clone(),
            pace: Pace::default(),
            ending: ending::Ending::default(),
            posted: machines::Posted::default(),
        }
    }
}

/// A request that must not be sent as it is.
fn unsent(call: &calls::Call, why: impl ToString) -> CloudError {
    CloudError {
        class: ErrorClass::Fatal,
        action: call.name(),
        code: "not sent".to_owned(),
        message: why.to_string(),
        request_id: None,
    }
}

/// An answer without the part that it always has. A change was carried out, but what it made is not known.
fn hollow(call: &calls::Call, what: &str) -> CloudError {
    CloudError {
        class: if call.is_change() { ErrorClass::Ambiguous } else { ErrorClass::Fatal },
        action: call.name(),
        code: "answer".to_owned(),
        message: format!("the answer has no {what}"),
        request_id: None,
    }
}

/// The id that a create call gave.
fn made(call: &calls::Call, id: Option<&str>) -> Result<Changed> {
    let id = id.filter(|id| !id.is_empty()).ok_or_else(|| hollow(call, "id"))?;
    Ok(Changed { id: Some(id.to_owned()), ..Changed::default() })
}

fn hole(call: &'static calls::Call) -> impl Fn(Unresolved) -> CloudError {
    move |hole| unsent(call, hole)
}

#[async_trait]
impl CloudReader for AwsCloud {
    async fn account(&self) -> Result<Account> {
        let call = &calls::GET_CALLER_IDENTITY;
        let answer = send(&self.pace, call, Repeat::Harmless, || self.sts.get_caller_identity().send()).await?;
        let id = answer.account().ok_or_else(|| hollow(call, "account"))?.to_owned();
        let arn = answer.arn().ok_or_else(|| hollow(call, "ARN"))?.to_owned();
        let partition = arn.split(':').nth(1).unwrap_or("aws").to_owned();
        Ok(Account { id, arn, partition })
    }

    async fn vpcs(&self, scope: &Scope) -> Result<Vec<Vpc>> {
        self.list_vpcs(scope).await
    }

    async fn subnets(&self, scope: &Scope) -> Result<Vec<Subnet>> {
        self.list_subnets(scope).await
    }

    async fn internet_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>> {
        self.list_internet_gateways(scope).await
    }

    async fn egress_only_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>> {
        self.list_egress_only_gateways(scope).await
    }

    async fn nat_gateways(&self, scope: &Scope) -> Result<Vec<NatGateway>> {
        self.list_nat_gateways(scope).await
    }

    async fn addresses(&self, scope: &Scope) -> Result<Vec<Address>> {
        self.list_addresses(scope).await
    }

    async fn route_tables(&self, scope: &Scope) -> Result<Vec<RouteTable>> {
        self.list_route_tables(scope).await
    }

    async fn security_groups(&self, scope: &Scope) -> Result<Vec<SecurityGroup>> {
        self.list_security_groups(scope).await
    }

    async fn key_pairs(&self, scope: &Scope) -> Result<Vec<KeyPair>> {
        self.list_key_pairs(scope).await
    }

    async fn instances(&self, scope: &Scope) -> Result<Vec<Instance>> {
        self.list_instances(scope).await
    }

    async fn retirements(&self) -> Result<BTreeMap<String, String>> {
        self.list_retirements().await
    }

    async fn unreachable(&self) -> Result<BTreeMap<String, String>> {
        self.list_unreachable().await
    }

    async fn hosted_zone_names(&self) -> Result<BTreeMap<String, String>> {
        self.list_zone_names().await
    }

    async fn hosted_zones(&self, name: &str) -> Result<Vec<HostedZone>> {
        self.list_hosted_zones(name).await
    }

    async fn records(&self, zone: &str, suffix: &str) -> Result<Vec<RecordSet>> {
        self.list_records(zone, suffix).await
    }

    async fn records_in_sync(&self, change: &str) -> Result<bool> {
        self.is_in_sync(change).await
    }

    async fn zones(&self) -> Result<Vec<String>> {
        self.list_zones().await
    }

    async fn machine_types(&self, names: &[String]) -> Result<Vec<MachineType>> {
        self.list_machine_types(names).await
    }

    async fn images_by_id(&self, ids: &[String]) -> Result<Vec<Image>> {
        self.list_images_by_id(ids).await
    }

    async fn images_by_name(&self, owner: &str, patterns: &[String]) -> Result<Vec<Image>> {
        let Some(there) = publishers::account(owner, &self.region) else { return Ok(vec![]) };
        let found = self.list_images_by_name(there, patterns).await?;
        Ok(found.into_iter().map(|image| Image { owner: owner.to_owned(), ..image }).collect())
    }

    async fn console_output(&self, instance: &str) -> Result<Option<String>> {
        self.console(instance).await
    }

    async fn network_interfaces(&self, vpc: &str) -> Result<Vec<NetworkInterface>> {
        self.list_network_interfaces(vpc).await
    }

    async fn guests(&self, kind: GuestKind, vpc: &str) -> Result<Vec<Guest>> {
        self.list_guests(kind, vpc).await
    }

    async fn resolves(&self, vpc: &str) -> Result<bool> {
        self.vpc_has(vpc, aws_sdk_ec2::types::VpcAttributeName::EnableDnsSupport).await
    }

    async fn vpc_dns(&self, vpc: &str) -> Result<crate::observed::VpcDns> {
        self.read_vpc_dns(vpc).await
    }

    async fn role(&self, name: &str) -> Result<Option<IamRole>> {
        self.get_role(name).await
    }

    async fn has_policy(&self, arn: &str) -> Result<bool> {
        self.find_policy(arn).await
    }

    async fn profile(&self, name: &str) -> Result<Option<InstanceProfile>> {
        self.get_profile(name).await
    }

    async fn load_balancer(&self, name: &str) -> Result<Option<LoadBalancer>> {
        if_there(self.get_balancer(name).await)
    }

    async fn target_group(&self, name: &str) -> Result<Option<TargetGroup>> {
        if_there(self.get_target_group(name).await)
    }

    async fn targets(&self, group: &str) -> Result<Vec<Target>> {
        self.list_targets(group).await
    }

    async fn balancers(&self, vpc: &str, cluster: &str) -> Result<Vec<Balancer>> {
        self.list_balancers(vpc, cluster).await
    }

    async fn is_protected(&self, balancer: &str) -> Result<bool> {
        self.has_deletion_protection(balancer).await
    }

    async fn etcd_volumes(&self, uid: &str) -> Result<Vec<crate::observed::EtcdVolume>> {
        self.list_etcd_volumes(uid).await
    }

    async fn claimed(&self, uid: &str) -> Result<Vec<Claimed>> {
        self.list_claimed(uid).await
    }

    async fn scaling_groups(&self, scope: &Scope) -> Result<Vec<ScalingGroup>> {
        self.list_scaling_groups(scope).await
    }

    async fn launch_templates(&self, scope: &Scope) -> Result<Vec<LaunchTemplate>> {
        self.list_launch_templates(scope).await
    }

    async fn activities(&self, group: &str) -> Result<Vec<Activity>> {
        self.list_activities(group).await
    }

    async fn role_names(&self) -> Result<Vec<String>> {
        self.list_role_names().await
    }

    async fn provider_arns(&self) -> Result<Vec<String>> {
        self.list_provider_arns().await
    }

    async fn provider(&self, arn: &str) -> Result<Option<OidcProvider>> {
        self.get_provider(arn).await
    }

    async fn issuer_document(&self, issuer: &Issuer, name: &str) -> Result<Option<String>> {
        self.get_document(issuer.bucket(), &issuer.key(name), issuer.is_private()).await
    }

    async fn kms_key(&self, name: &str) -> Result<Option<crate::observed::KmsKey>> {
        self.describe_key(name).await
    }

    async fn account_plan(&self) -> Result<crate::observed::AccountPlan> {
        Ok(self.get_account_plan().await)
    }

    async fn default_ebs_key(&self) -> Result<Option<String>> {
        self.get_default_ebs_key().await
    }

    async fn token_issuer(&self) -> Result<Option<String>> {
        self.get_token_issuer().await
    }

    async fn quota(&self, quota: Quota) -> Result<QuotaUse> {
        self.read_quota(quota).await
    }

    async fn internet_block(&self) -> Result<InternetBlock> {
        self.read_internet_block().await
    }

    async fn is_public_bucket(&self, bucket: &str) -> Result<bool> {
        self.read_bucket_access(bucket).await
    }

    async fn policy_text(&self, arn: &str) -> Result<Option<String>> {
        self.read_policy(arn).await
    }

    async fn try_launch(&self, launch: &DryLaunch) -> Result<()> {
        self.send_dry_run(launch).await
    }

    fn region(&self) -> String {
        self.region.clone()
    }

    fn calls(&self) -> Calls {
        self.pace.calls()
    }
}
