//! How names are resolved in a VPC of others.

use aws_sdk_ec2::types::{AttributeBooleanValue, VpcAttributeName};
use aws_sdk_route53::types::VpcRegion;

use super::send::{Repeat, send};
use super::{AwsCloud, Result};
use crate::cloud::optional::or_poorer;
use crate::cloud::{CloudReader, calls};
use crate::observed::VpcDns;

impl AwsCloud {
    pub(super) async fn read_vpc_dns(&self, vpc: &str) -> Result<VpcDns> {
        let (hostnames, servers, zones) =
            futures::join!(self.vpc_has(vpc, VpcAttributeName::EnableDnsHostnames), self.name_servers(vpc), self.zones_of(vpc));
        let ((name_servers, first), (private_zones, second)) = (or_poorer(servers)?, or_poorer(zones)?);
        Ok(VpcDns { hostnames: hostnames?, name_servers, private_zones, unknown: first.into_iter().chain(second).collect() })
    }

    pub(super) async fn vpc_has(&self, vpc: &str, attribute: VpcAttributeName) -> Result<bool> {
        let request = self.ec2.describe_vpc_attribute().vpc_id(vpc).attribute(attribute.clone());
        let answer = send(&self.pace, &calls::DESCRIBE_VPC_ATTRIBUTE, Repeat::Harmless, || request.clone().send()).await?;
        let value = match attribute {
            VpcAttributeName::EnableDnsHostnames => answer.enable_dns_hostnames(),
            _ => answer.enable_dns_support(),
        };
        Ok(value.and_then(AttributeBooleanValue::value) == Some(true))
    }

    async fn name_servers(&self, vpc: &str) -> Result<Vec<String>> {
        let request = self.ec2.describe_vpcs().vpc_ids(vpc);
        let answer = send(&self.pace, &calls::DESCRIBE_VPCS, Repeat::Harmless, || request.clone().send()).await?;
        // `default` stands for no options at all.
        let id = answer.vpcs().first().and_then(|vpc| vpc.dhcp_options_id()).filter(|id| id.starts_with("dopt-"));
        let Some(id) = id else { return Ok(vec![]) };
        let request = self.ec2.describe_dhcp_options().dhcp_options_ids(id);
        let answer = send(&self.pace, &calls::DESCRIBE_DHCP_OPTIONS, Repeat::Harmless, || request.clone().send()).await?;
        let options = answer.dhcp_options().iter().flat_map(|options| options.dhcp_configurations());
        let servers = options.filter(|option| option.key() == Some("domain-name-servers")).flat_map(|option| option.values());
        Ok(servers
            .filter_map(|server| server.value())
            .flat_map(|text| text.split(','))
            .map(|text| text.trim().to_owned())
            .collect())
    }

    /// Those of other accounts too.
    async fn zones_of(&self, vpc: &str) -> Result<Vec<(String, String)>> {
        let request = self.route53.list_hosted_zones_by_vpc().vpc_id(vpc).vpc_region(VpcRegion::from(self.region().as_str()));
        let (mut zones, mut token) = (vec![], None);
        loop {
            let request = request.clone().set_next_token(token.clone());
            let page = send(&self.pace, &calls::LIST_HOSTED_ZONES_BY_VPC, Repeat::Harmless, || request.clone().send()).await?;
            let plain = |name: &str| name.trim_end_matches('.').to_ascii_lowercase();
            zones.extend(page.hosted_zone_summaries().iter().map(|zone| (zone.hosted_zone_id().to_owned(), plain(zone.name()))));
            let next = page.next_token().filter(|next| !next.is_empty()).map(str::to_owned);
            if next.is_none() || next == token {
                return Ok(zones);
            }
            token = next;
        }
    }
}
