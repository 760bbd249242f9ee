//! What others put into a VPC: endpoints, peerings, gateways and network ACLs.

use aws_sdk_ec2::types::VpcPeeringConnectionStateReasonCode as Peered;

use super::pages::{PAGE, filter, pages};
use super::send::{Repeat, send};
use super::{AwsCloud, Result};
use crate::cloud::calls;
use crate::observed::{Guest, GuestKind};

impl AwsCloud {
    /// Filters do not exist for all of them; the answers tell the VPC.
    pub(super) async fn list_guests(&self, kind: GuestKind, vpc: &str) -> Result<Vec<Guest>> {
        let found = match kind {
            GuestKind::Endpoint => self.endpoints(vpc).await?,
            GuestKind::Peering => self.peerings(vpc).await?,
            GuestKind::VpnGateway => self.vpn_gateways(vpc).await?,
            GuestKind::EgressOnlyGateway => self.egress_only_guests(vpc).await?,
            GuestKind::NetworkAcl => self.network_acls(vpc).await?,
        };
        Ok(found.into_iter().map(|(id, name)| Guest { kind, id, name }).collect())
    }

    async fn endpoints(&self, vpc: &str) -> Result<Vec<(String, String)>> {
        let request = self.ec2.describe_vpc_endpoints().filters(filter("vpc-id", [vpc])).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_VPC_ENDPOINTS, fetch, |page| page.next_token()).await?;
        let here = pages.iter().flat_map(|page| page.vpc_endpoints()).filter(|one| {
            let state = one.state().map(|state| state.as_str().to_ascii_lowercase()).unwrap_or_default();
            one.vpc_id() == Some(vpc) && !["deleted", "failed", "rejected", "expired"].contains(&state.as_str())
        });
        Ok(here.filter_map(|one| Some(named(one.vpc_endpoint_id()?, one.service_name()))).collect())
    }

    async fn peerings(&self, vpc: &str) -> Result<Vec<(String, String)>> {
        let request = self.ec2.describe_vpc_peering_connections().max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_VPC_PEERING_CONNECTIONS, fetch, |page| page.next_token()).await?;
        let lives = |state: Option<&Peered>| {
            !matches!(state, Some(Peered::Deleted | Peered::Deleting | Peered::Expired | Peered::Failed | Peered::Rejected))
        };
        let all = pages.iter().flat_map(|page| page.vpc_peering_connections());
        let here = all.filter(|one| lives(one.status().and_then(|status| status.code()))).filter_map(|one| {
            let ends = [one.requester_vpc_info(), one.accepter_vpc_info()].map(|end| end.and_then(|end| end.vpc_id()));
            let other = ends.iter().find(|end| **end != Some(vpc)).copied().flatten();
            ends.contains(&Some(vpc)).then(|| Some(named(one.vpc_peering_connection_id()?, other)))?
        });
        Ok(here.collect())
    }

    /// The call has no pages.
    async fn vpn_gateways(&self, vpc: &str) -> Result<Vec<(String, String)>> {
        let request = self.ec2.describe_vpn_gateways().filters(filter("attachment.vpc-id", [vpc]));
        let answer = send(&self.pace, &calls::DESCRIBE_VPN_GATEWAYS, Repeat::Harmless, || request.clone().send()).await?;
        let attached = answer.vpn_gateways().iter().filter(|one| {
            let holds = |state: &str| !state.starts_with("detach");
            one.vpc_attachments()
                .iter()
                .any(|tie| tie.vpc_id() == Some(vpc) && tie.state().is_none_or(|state| holds(state.as_str())))
        });
        Ok(attached.filter_map(|one| Some(named(one.vpn_gateway_id()?, None))).collect())
    }

    async fn egress_only_guests(&self, vpc: &str) -> Result<Vec<(String, String)>> {
        let all = self.list_egress_only_gateways(&crate::cloud::Scope::Vpc(vpc.to_owned())).await?;
        Ok(all.iter().map(|one| named(&one.id, None)).collect())
    }

    async fn network_acls(&self, vpc: &str) -> Result<Vec<(String, String)>> {
        let request = self.ec2.describe_network_acls().filters(filter("vpc-id", [vpc])).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_NETWORK_ACLS, fetch, |page| page.next_token()).await?;
        let all = pages.iter().flat_map(|page| page.network_acls());
        let here = all.filter(|one| one.vpc_id() == Some(vpc) && !one.is_default().unwrap_or(false));
        Ok(here.filter_map(|one| Some(named(one.network_acl_id()?, None))).collect())
    }
}

fn named(id: &str, name: Option<&str>) -> (String, String) {
    (id.to_owned(), name.unwrap_or_default().to_owned())
}
