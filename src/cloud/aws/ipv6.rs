//! IPv6 ranges and egress-only internet gateways.

use aws_sdk_ec2::types::{self as sdk, AttributeBooleanValue, ResourceType, SubnetCidrBlockStateCode, VpcCidrBlockStateCode};
use ipnet::Ipv6Net;

use super::pages::{pages, seen_tags, tagged, within};
use super::send::{Repeat, send, set};
use super::{AwsCloud, Result, hole, made};
use crate::change::{Changed, Ipv6};
use crate::cloud::resolve::known;
use crate::cloud::{Scope, calls};
use crate::observed::InternetGateway;

/// Largest page of `DescribeEgressOnlyInternetGateways`.
const PAGE: i32 = 255;

impl AwsCloud {
    /// The call has no filter for a VPC, and a region has at most one gateway for each.
    pub(super) async fn list_egress_only_gateways(&self, scope: &Scope) -> Result<Vec<InternetGateway>> {
        let request = self.ec2.describe_egress_only_internet_gateways().max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_EGRESS_ONLY_GATEWAYS, fetch, |page| page.next_token()).await?;
        let seen = pages.iter().flat_map(|page| page.egress_only_internet_gateways()).filter_map(|gateway| {
            Some(InternetGateway {
                id: gateway.egress_only_internet_gateway_id()?.to_owned(),
                attached: gateway.attachments().iter().filter_map(|attachment| attachment.vpc_id.clone()).collect(),
                tags: seen_tags(gateway.tags()),
            })
        });
        let is_meant = |gateway: &InternetGateway| match scope {
            Scope::Vpc(id) => gateway.attached.contains(id),
            _ => within(scope, &gateway.tags),
        };
        Ok(seen.filter(is_meant).collect())
    }

    pub(super) async fn edit_ipv6(&self, call: &'static calls::Call, edit: &Ipv6) -> Result<Changed> {
        let id = |reference| known(reference).map_err(hole(call));
        match edit {
            Ipv6::CreateGateway { vpc, token, tags } => {
                let tags = tagged(ResourceType::EgressOnlyInternetGateway, tags).map(|tags| vec![tags]);
                let request = self.ec2.create_egress_only_internet_gateway().vpc_id(id(vpc)?);
                let request = request.client_token(token).set_tag_specifications(tags);
                let answer = send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?;
                made(call, answer.egress_only_internet_gateway().and_then(|gateway| gateway.egress_only_internet_gateway_id()))
            }
            Ipv6::DeleteGateway(gateway) => {
                let request = self.ec2.delete_egress_only_internet_gateway().egress_only_internet_gateway_id(id(gateway)?);
                set!(self, call, request.clone())
            }
            Ipv6::AssignAddresses(subnet) => {
                let on = AttributeBooleanValue::builder().value(true).build();
                let request = self.ec2.modify_subnet_attribute().subnet_id(id(subnet)?).assign_ipv6_address_on_creation(on);
                set!(self, call, request.clone())
            }
        }
    }
}

/// The first range that subnets can use. AWS also lists those that are coming or gone.
pub(super) fn read_vpc_range(vpc: &sdk::Vpc) -> Option<Ipv6Net> {
    vpc.ipv6_cidr_block_association_set().iter().find_map(|one| match one.ipv6_cidr_block_state()?.state()? {
        VpcCidrBlockStateCode::Associated => one.ipv6_cidr_block()?.parse().ok(),
        _ => None,
    })
}

pub(super) fn read_subnet_range(subnet: &sdk::Subnet) -> Option<Ipv6Net> {
    subnet.ipv6_cidr_block_association_set().iter().find_map(|one| match one.ipv6_cidr_block_state()?.state()? {
        SubnetCidrBlockStateCode::Associated | SubnetCidrBlockStateCode::Associating => one.ipv6_cidr_block()?.parse().ok(),
        _ => None,
    })
}
