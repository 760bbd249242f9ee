//! The account behind the interface that the rest of kubewright calls.

use std::collections::BTreeMap;

use async_trait::async_trait;

use super::{FakeCloud, World, qualified};
use crate::change::{Change, Changed, DryLaunch};
use crate::cloud::calls::advisory;
use crate::cloud::optional::{if_allowed, or_poorer};
use crate::cloud::{Calls, Cloud, CloudError, CloudReader, NetworkInterface, Scope, calls};
use crate::cluster::pod_roles::Issuer;
use crate::desired::dns::is_zone_id;
use crate::observed::limits::{InternetBlock, Quota, QuotaUse};
use crate::observed::{
    Account, Activity, Address, Balancer, Claimed, Guest, GuestKind, HostedZone, IamRole, Image, Instance, InstanceProfile,
    InternetGateway, KeyPair, KmsKey, LaunchTemplate, LoadBalancer, MachineType, NatGateway, RecordSet, RouteTable, ScalingGroup,
    SecurityGroup, Subnet, Target, TargetGroup, Vpc,
};

type Result<T> = std::result::Result<T, CloudError>;

#[async_trait]
impl CloudReader for FakeCloud {
    async fn account(&self) -> Result<Account> {
        self.perform("sts:GetCallerIdentity", None, |world| {
            Ok(Account {
                id: world.account.clone(),
                arn: format!("arn:aws:iam::{}:user/fake", world.account),
                partition: "aws".to_owned(),
            })
        })
        .await
    }

    async fn vpcs(&self, scope: &Scope) -> Result<Vec<Vpc>> {
        self.perform("ec2:DescribeVpcs", None, |world| Ok(world.list_vpcs(scope))).await
    }

    async fn subnets(&self, scope: &Scope) -> Result<Vec<Subnet>> {
        self.perform("ec2:DescribeSubnets", None, |world| Ok(world.list_subnets(scope))).await
    }

    async fn internet_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>> {
        self.perform("ec2:DescribeInternetGateways", None, |world| Ok(world.list_internet_gateways(scope))).await
    }

    async fn egress_only_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>> {
        self.perform("ec2:DescribeEgressOnlyInternetGateways", None, |world| Ok(world.list_egress_only_gateways(scope))).await
    }

    async fn nat_gateways(&self, scope: &Scope) -> Result<Vec<NatGateway>> {
        self.perform("ec2:DescribeNatGateways", None, |world| Ok(world.list_nat_gateways(scope))).await
    }

    async fn addresses(&self, scope: &Scope) -> Result<Vec<Address>> {
        self.perform("ec2:DescribeAddresses", None, |world| Ok(world.list_addresses(scope))).await
    }

    async fn route_tables(&self, scope: &Scope) -> Result<Vec<RouteTable>> {
        self.perform("ec2:DescribeRouteTables", None, |world| Ok(world.list_route_tables(scope))).await
    }

    async fn security_groups(&self, scope: &Scope) -> Result<Vec<SecurityGroup>> {
        self.perform("ec2:DescribeSecurityGroups", None, |world| Ok(world.list_security_groups(scope))).await
    }

    async fn key_pairs(&self, scope: &Scope) -> Result<Vec<KeyPair>> {
        self.perform("ec2:DescribeKeyPairs", None, |world| Ok(world.list_key_pairs(scope))).await
    }

    async fn instances(&self, scope: &Scope) -> Result<Vec<Instance>> {
        let found = self.perform("ec2:DescribeInstances", None, |world| Ok(world.list_instances(scope))).await?;
        self.pages("ec2:DescribeInstances", found.len(), 1000);
        Ok(found)
    }

    async fn retirements(&self) -> Result<BTreeMap<String, String>> {
        self.perform("ec2:DescribeInstanceStatus", None, |world| Ok(world.retirements.clone())).await
    }

    async fn unreachable(&self) -> Result<BTreeMap<String, String>> {
        self.perform("ec2:DescribeInstanceStatus", None, |world| Ok(world.list_silent())).await
    }

    async fn hosted_zone_names(&self) -> Result<BTreeMap<String, String>> {
        self.perform("route53:ListHostedZonesByName", None, |world| {
            Ok(world.hosted_zones.iter().map(|(id, zone)| (id.clone(), zone.seen.name.clone())).collect())
        })
        .await
    }

    async fn hosted_zones(&self, name: &str) -> Result<Vec<HostedZone>> {
        if is_zone_id(name) {
            return self.perform("route53:GetHostedZone", None, |world| Ok(world.list_hosted_zones(name))).await;
        }
        let mut found = self.perform("route53:ListHostedZonesByName", None, |world| Ok(world.list_hosted_zones(name))).await?;
        // Name servers of a public zone and VPCs of a private one are in an answer of their own.
        for zone in &mut found {
            let more = (std::mem::take(&mut zone.name_servers), zone.vpcs.take());
            (zone.name_servers, zone.vpcs) = or_poorer(self.perform("route53:GetHostedZone", None, |_| Ok(more)).await)?.0;
        }
        Ok(found)
    }

    async fn records(&self, zone: &str, suffix: &str) -> Result<Vec<RecordSet>> {
        let found = self.perform("route53:ListResourceRecordSets", None, |world| world.list_records(zone, suffix)).await?;
        self.pages("route53:ListResourceRecordSets", found.len(), 300);
        Ok(found)
    }

    async fn records_in_sync(&self, change: &str) -> Result<bool> {
        self.perform("route53:GetChange", None, |world| world.records_in_sync(change)).await
    }

    async fn zones(&self) -> Result<Vec<String>> {
        self.perform("ec2:DescribeAvailabilityZones", None, |world| Ok(world.catalogue.zones.clone())).await
    }

    async fn machine_types(&self, names: &[String]) -> Result<Vec<MachineType>> {
        let found = self.perform("ec2:DescribeInstanceTypes", None, |world| Ok(world.list_machine_types(names))).await?;
        self.perform("ec2:DescribeInstanceTypeOfferings", None, |_| Ok(())).await?;
        Ok(found)
    }

    async fn images_by_id(&self, ids: &[String]) -> Result<Vec<Image>> {
        self.perform("ec2:DescribeImages", None, |world| Ok(world.list_images_by_id(ids))).await
    }

    async fn images_by_name(&self, owner: &str, patterns: &[String]) -> Result<Vec<Image>> {
        self.perform("ec2:DescribeImages", None, |world| Ok(world.list_images_by_name(owner, patterns))).await
    }

    async fn console_output(&self, instance: &str) -> Result<Option<String>> {
        let booted = self.perform("ec2:GetConsoleOutput", None, |world| world.console_output(instance)).await?;
        let console = self.lock().console.clone();
        Ok(booted.and_then(|instance| console(&instance)))
    }

    async fn network_interfaces(&self, vpc: &str) -> Result<Vec<NetworkInterface>> {
        self.perform("ec2:DescribeNetworkInterfaces", None, |world| Ok(world.list_interfaces(vpc))).await
    }

    async fn guests(&self, kind: GuestKind, vpc: &str) -> Result<Vec<Guest>> {
        self.perform(&calls::of_guests(kind).name(), None, |world| Ok(world.list_guests(kind, vpc))).await
    }

    async fn resolves(&self, vpc: &str) -> Result<bool> {
        self.perform("ec2:DescribeVpcAttribute", None, |world| Ok(world.vpcs.get(vpc).is_some_and(|vpc| vpc.dns_support))).await
    }

    async fn vpc_dns(&self, vpc: &str) -> Result<crate::observed::VpcDns> {
        let of = |world: &mut super::world::World| {
            Ok(world.vpcs.get(vpc).map(|vpc| (vpc.dns_hostnames, vpc.name_servers.clone())).unwrap_or_default())
        };
        let (hostnames, servers) = self.perform("ec2:DescribeVpcAttribute", None, of).await?;
        let (name_servers, first) = or_poorer(self.perform("ec2:DescribeDhcpOptions", None, |_| Ok(servers)).await)?;
        let zones = self.perform("route53:ListHostedZonesByVPC", None, |world| Ok(world.zones_of(vpc))).await;
        let (private_zones, second) = or_poorer(zones)?;
        Ok(crate::observed::VpcDns { hostnames, name_servers, private_zones, unknown: first.into_iter().chain(second).collect() })
    }

    async fn role(&self, name: &str) -> Result<Option<IamRole>> {
        let role = self.perform("iam:GetRole", None, |world| Ok(world.roles.get(name).cloned())).await?;
        if role.is_some() {
            self.also(&[&calls::LIST_ROLE_POLICIES, &calls::LIST_ATTACHED_ROLE_POLICIES, &calls::GET_ROLE_POLICY]).await?;
        }
        Ok(role)
    }

    async fn has_policy(&self, arn: &str) -> Result<bool> {
        self.perform("iam:GetPolicy", None, |world| Ok(world.policies.keys().any(|name| arn.ends_with(&format!("/{name}")))))
            .await
    }

    async fn profile(&self, name: &str) -> Result<Option<InstanceProfile>> {
        self.perform("iam:GetInstanceProfile", None, |world| Ok(world.profiles.get(name).cloned())).await
    }

    async fn load_balancer(&self, name: &str) -> Result<Option<LoadBalancer>> {
        let named = |world: &mut World| Ok(world.load_balancers.values().find(|one| one.name == name).cloned());
        let found = self.perform(&calls::DESCRIBE_LOAD_BALANCERS.name(), None, named).await?;
        if found.is_some() {
            self.also(&[&calls::DESCRIBE_LISTENERS, &calls::DESCRIBE_TAGS]).await?;
        }
        Ok(found)
    }

    async fn target_group(&self, name: &str) -> Result<Option<TargetGroup>> {
        let named =
            |world: &mut World| Ok(world.target_groups.values().map(|one| &one.seen).find(|one| one.name == name).cloned());
        let Some(seen) = self.perform(&calls::DESCRIBE_TARGET_GROUPS.name(), None, named).await? else { return Ok(None) };
        self.also(&[&calls::DESCRIBE_TARGET_GROUP_ATTRIBUTES, &calls::DESCRIBE_TAGS]).await?;
        Ok(Some(TargetGroup { targets: self.targets(&seen.id).await?, ..seen }))
    }

    async fn targets(&self, group: &str) -> Result<Vec<Target>> {
        self.perform(&calls::DESCRIBE_TARGET_HEALTH.name(), None, |world| world.list_targets(group)).await
    }

    async fn balancers(&self, vpc: &str, _: &str) -> Result<Vec<Balancer>> {
        let all = self.perform(&calls::DESCRIBE_LOAD_BALANCERS.name(), None, |world| Ok(world.list_balancers(vpc))).await?;
        self.also(&[&calls::DESCRIBE_TARGET_GROUPS]).await?;
        if !all.is_empty() {
            self.also(&[&calls::DESCRIBE_TAGS, &calls::DESCRIBE_TARGET_HEALTH]).await?;
        }
        Ok(all)
    }

    async fn is_protected(&self, balancer: &str) -> Result<bool> {
        self.perform(&calls::DESCRIBE_LOAD_BALANCER_ATTRIBUTES.name(), None, |world| Ok(world.protected.contains(balancer))).await
    }

    async fn etcd_volumes(&self, uid: &str) -> Result<Vec<crate::observed::EtcdVolume>> {
        self.perform("ec2:DescribeVolumes", None, |world| Ok(world.list_etcd_volumes(uid))).await
    }

    async fn claimed(&self, uid: &str) -> Result<Vec<Claimed>> {
        self.also(&[&calls::DESCRIBE_SNAPSHOTS]).await?;
        self.perform("ec2:DescribeVolumes", None, |world| Ok(world.list_claimed(uid))).await
    }

    async fn scaling_groups(&self, scope: &Scope) -> Result<Vec<ScalingGroup>> {
        self.perform(&calls::DESCRIBE_AUTO_SCALING_GROUPS.name(), None, |world| Ok(world.list_scaling_groups(scope))).await
    }

    async fn launch_templates(&self, scope: &Scope) -> Result<Vec<LaunchTemplate>> {
        self.perform(&calls::DESCRIBE_LAUNCH_TEMPLATES.name(), None, |world| Ok(world.list_launch_templates(scope))).await
    }

    async fn activities(&self, group: &str) -> Result<Vec<Activity>> {
        let last = |world: &mut World| Ok(Vec::from_iter(world.scaling.activities.get(group).cloned()));
        self.perform(&calls::DESCRIBE_SCALING_ACTIVITIES.name(), None, last).await
    }

    async fn role_names(&self) -> Result<Vec<String>> {
        self.perform(&calls::LIST_ROLES.name(), None, |world| Ok(world.roles.keys().cloned().collect())).await
    }

    async fn provider_arns(&self) -> Result<Vec<String>> {
        self.perform(&calls::LIST_PROVIDERS.name(), None, |world| Ok(world.providers.keys().cloned().collect())).await
    }

    async fn provider(&self, arn: &str) -> Result<Option<crate::observed::OidcProvider>> {
        self.perform(&calls::GET_PROVIDER.name(), None, |world| Ok(world.providers.get(arn).cloned())).await
    }

    async fn issuer_document(&self, issuer: &Issuer, name: &str) -> Result<Option<String>> {
        let (bucket, key) = (issuer.bucket(), issuer.key(name));
        let read = |world: &mut World| {
            if world.options.missing_bucket.as_deref() == Some(bucket) {
                return Err(super::world::Refusal::new("NoSuchBucket", "The specified bucket does not exist"));
            }
            if world.options.blocks_public_access && !issuer.is_private() {
                return Ok(None);
            }
            Ok(world.public_objects.get(&format!("{bucket}/{key}")).cloned())
        };
        self.perform(&calls::S3_GET_OBJECT.name(), None, read).await
    }

    async fn kms_key(&self, name: &str) -> Result<Option<KmsKey>> {
        let of_aws = (name == "alias/aws/ebs").then(|| KmsKey { is_enabled: true, is_aws_managed: true, ..KmsKey::default() });
        let key =
            self.perform(&calls::DESCRIBE_KEY.name(), None, |world| Ok(world.scaling.keys.get(name).cloned())).await?.or(of_aws);
        let Some(key) = key else { return Ok(None) };
        let policy = if_allowed(self.also(&[&calls::GET_KEY_POLICY]).await)?.and(key.policy);
        let grants = if_allowed(self.also(&[&calls::LIST_GRANTS]).await)?.and(key.grants);
        Ok(Some(KmsKey { policy, grants, ..key }))
    }

    async fn account_plan(&self) -> Result<crate::observed::AccountPlan> {
        use crate::observed::AccountPlan::{Free, Paid, Unknown};
        Ok(self.edit(|world| match (world.options.hides_plan, world.options.free_plan) {
            (true, _) => Unknown,
            (false, true) => Free,
            (false, false) => Paid,
        }))
    }

    async fn default_ebs_key(&self) -> Result<Option<String>> {
        self.perform(&calls::GET_DEFAULT_EBS_KEY.name(), None, |world| Ok(world.scaling.default_key.clone())).await
    }

    async fn token_issuer(&self) -> Result<Option<String>> {
        let issuer = |world: &mut World| {
            let url = world.scaling.issuer.as_deref().unwrap_or("https://tokens.example.com");
            Ok((!world.scaling.has_no_issuer).then(|| url.to_owned()))
        };
        self.perform(&calls::GET_FEDERATION_INFO.name(), None, issuer).await
    }

    async fn quota(&self, quota: Quota) -> Result<QuotaUse> {
        self.advise(&advisory::GET_QUOTA, |world| world.measure_quota(quota)).await
    }

    async fn internet_block(&self) -> Result<InternetBlock> {
        self.advise(&advisory::DESCRIBE_INTERNET_BLOCK, |world| world.options.internet_block).await
    }

    async fn is_public_bucket(&self, bucket: &str) -> Result<bool> {
        self.advise(&advisory::GET_POLICY_STATUS, |world| {
            !world.options.blocks_public_access && world.options.missing_bucket.as_deref() != Some(bucket)
        })
        .await
    }

    async fn policy_text(&self, arn: &str) -> Result<Option<String>> {
        self.advise(&advisory::GET_POLICY_VERSION, |world| world.policies.get(arn.rsplit('/').next()?).cloned()).await
    }

    async fn try_launch(&self, launch: &DryLaunch) -> Result<()> {
        self.edit(|world| world.try_launch(launch))
    }

    fn region(&self) -> String {
        self.lock().world.region.clone()
    }

    fn calls(&self) -> Calls {
        self.lock().calls
    }
}

#[async_trait]
impl Cloud for FakeCloud {
    fn reader(&self) -> &(dyn CloudReader + 'static) {
        self
    }

    async fn change(&self, change: &Change) -> Result<Changed> {
        self.perform(&qualified(change), Some(change), |world| world.change(change)).await
    }
}

impl FakeCloud {
    /// Further reads that AWS needs for one answer.
    async fn also(&self, reads: &[&calls::Call]) -> Result<()> {
        for read in reads {
            self.perform(&read.name(), None, |_| Ok(())).await?;
        }
        Ok(())
    }
}
