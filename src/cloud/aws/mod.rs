//! The AWS SDK behind [`super::Cloud`].

use std::collections::BTreeMap;

use async_trait::async_trait;
use aws_sdk_ec2::config::retry::RetryConfig;

mod account_plan;
mod balancer;
mod catalogue;
pub mod checkip;
pub mod classify;
pub mod connect;
mod credentials;
mod dns;
mod ending;
mod etcd_volumes;
mod guests;
mod ipv6;
mod keys;
mod leftovers;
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

use crate::change::{Change, Changed};
use crate::cloud::optional::if_there;
use crate::cloud::pace::Pace;
use crate::cloud::resolve::Unresolved;
use crate::cloud::{Calls, Cloud, CloudError, ErrorClass, NetworkInterface, Scope, calls};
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
impl Cloud for AwsCloud {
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

    async fn public_object(&self, bucket: &str, key: &str) -> Result<Option<String>> {
        self.get_public(bucket, key).await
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

    fn region(&self) -> String {
        self.region.clone()
    }

    async fn change(&self, change: &Change) -> Result<Changed> {
        match change {
            Change::CreateVpc { cidr, ipv6, tags } => self.create_vpc(*cidr, *ipv6, tags).await,
            Change::ModifyVpcAttribute { vpc, attribute, value } => self.modify_vpc_attribute(vpc, attribute, *value).await,
            Change::DeleteVpc { vpc } => self.delete_vpc(vpc).await,
            Change::CreateSubnet { vpc, cidr, ipv6, zone, tags } => {
                self.create_subnet(vpc, *cidr, ipv6.as_ref(), zone, tags).await
            }
            Change::DeleteSubnet { subnet } => self.delete_subnet(subnet).await,
            Change::CreateInternetGateway { tags } => self.create_internet_gateway(tags).await,
            Change::AttachInternetGateway { gateway, vpc } => self.attach_internet_gateway(gateway, vpc).await,
            Change::DetachInternetGateway { gateway, vpc } => self.detach_internet_gateway(gateway, vpc).await,
            Change::DeleteInternetGateway { gateway } => self.delete_internet_gateway(gateway).await,
            Change::AllocateAddress { tags } => self.allocate_address(tags).await,
            Change::ReleaseAddress { allocation } => self.release_address(allocation).await,
            Change::CreateNatGateway { subnet, allocation, token, tags } => {
                self.create_nat_gateway(subnet, allocation, token, tags).await
            }
            Change::DeleteNatGateway { gateway } => self.delete_nat_gateway(gateway).await,
            Change::CreateRouteTable { vpc, token, tags } => self.create_route_table(vpc, token, tags).await,
            Change::DeleteRouteTable { table } => self.delete_route_table(table).await,
            Change::CreateRoute { table, destination, target, nat } => self.create_route(table, *destination, target, *nat).await,
            Change::ReplaceRoute { table, destination, target, nat } => {
                self.replace_route(table, *destination, target, *nat).await
            }
            Change::AssociateRouteTable { table, subnet } => self.associate_route_table(table, subnet).await,
            Change::DisassociateRouteTable { association } => self.disassociate_route_table(association).await,
            Change::CreateSecurityGroup { vpc, name, description, tags } => {
                self.create_security_group(vpc, name, description, tags).await
            }
            Change::DeleteSecurityGroup { group } => self.delete_security_group(group).await,
            Change::AuthorizeRules { group, egress, rules, groups } => self.authorize(group, *egress, rules, groups).await,
            Change::RevokeRules { group, egress, rules, groups } => self.revoke(group, *egress, rules, groups).await,
            Change::ImportKeyPair { name, public_key, tags } => self.import_key_pair(name, public_key, tags).await,
            Change::DeleteKeyPair { name } => self.delete_key_pair(name).await,
            Change::RunInstance { token, request } => self.run_instance(token, request).await,
            Change::CreateImage { instance, name, tags } => self.create_image(instance, name, tags).await,
            Change::SetMachineType { instance, machine_type } => self.set_machine_type(instance, machine_type).await,
            Change::AttachVolume { volume, instance, device } => self.attach_volume(volume, instance, device).await,
            Change::GrowVolume { volume, size_gib } => self.grow_volume(volume, *size_gib).await,
            Change::DetachVolume { volume, instance } => self.detach_volume(volume, instance).await,
            Change::RebootInstance { instance } => self.reboot_instance(instance).await,
            Change::SetPower { instance, running } => self.set_power(instance, *running).await,
            Change::TerminateInstance { instance } => self.terminate_instance(instance).await,
            Change::ModifySourceDestCheck { instance, value } => self.modify_source_dest_check(instance, *value).await,
            Change::CreateTags { resource, tags } => self.create_tags(resource, tags).await,
            Change::DeleteTags { resource, keys } => self.delete_tags(resource, keys).await,
            Change::ChangeRecords { zone, changes } => self.change_records(zone, changes).await,
            Change::AssociateZone { zone, vpc } => self.associate_zone(zone, vpc).await,
            Change::DisassociateZone { zone, vpc } => self.disassociate_zone(zone, vpc).await,
            Change::Iam { name, edit } => Box::pin(self.edit_iam(calls::of(change), name, edit)).await,
            Change::Ipv6 { edit } => Box::pin(self.edit_ipv6(calls::of(change), edit)).await,
            Change::Elb { edit } => Box::pin(self.edit_balancer(calls::of(change), edit)).await,
            Change::Asg { name, edit } => Box::pin(self.edit_scaling(calls::of(change), name, edit)).await,
            Change::PublicObject { bucket, key, text } => Box::pin(self.set_public(bucket, key, text.as_ref())).await,
            Change::AssociateProfile { instance, profile } => self.associate_profile(instance, profile).await,
            Change::DeleteLeftover { kind, id } => Box::pin(self.delete_leftover(calls::of(change), *kind, id)).await,
        }
    }

    fn calls(&self) -> Calls {
        self.pace.calls()
    }
}
