//! The call that makes each change.

use async_trait::async_trait;

use super::{AwsCloud, Result};
use crate::change::{Change, Changed};
use crate::cloud::{Cloud, CloudReader, calls};

#[async_trait]
impl Cloud for AwsCloud {
    fn reader(&self) -> &(dyn CloudReader + 'static) {
        self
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
            Change::PublicObject { bucket, key, text, is_private } => {
                Box::pin(self.set_public(bucket, key, text.as_ref(), *is_private)).await
            }
            Change::AssociateProfile { instance, profile } => self.associate_profile(instance, profile).await,
            Change::DeleteLeftover { kind, id } => Box::pin(self.delete_leftover(calls::of(change), *kind, id)).await,
        }
    }
}
