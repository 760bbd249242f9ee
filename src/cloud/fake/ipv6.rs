//! IPv6 ranges and egress-only internet gateways.

use std::net::Ipv6Addr;

use ipnet::Ipv6Net;

use super::listings::within;
use super::world::{Answer, Refusal, World, check_tags, not_found};
use crate::change::{Changed, Ipv6, Ref, Tags};
use crate::cloud::Scope;
use crate::cloud::resolve::known;
use crate::desired::network::{ALL_IPV4, ALL_IPV6};
use crate::desired::{Peer, Protocol, Rule};
use crate::observed::InternetGateway;

/// Every VPC gets the same, so that accounts can be compared.
pub(super) const RANGE: Ipv6Net = Ipv6Net::new_assert(Ipv6Addr::new(0x2001, 0xdb8, 0xa, 0x100, 0, 0, 0, 0), 56);

/// What a new security group lets out.
pub(super) fn default_outbound(ipv6: Option<Ipv6Net>) -> Vec<Rule> {
    let allow =
        |range| Rule { egress: true, protocol: Protocol::All, ports: None, peer: Peer::Cidr(range), description: String::new() };
    [ALL_IPV4].into_iter().chain(ipv6.map(|_| ALL_IPV6)).map(allow).collect()
}

impl World {
    pub(super) fn list_egress_only_gateways(&mut self, scope: &Scope) -> Vec<InternetGateway> {
        let mut all: Vec<InternetGateway> = self.egress_only_gateways.values().cloned().collect();
        all.retain(|gateway| within(scope, &gateway.tags, &[&gateway.attached.concat()]) && self.shown(&gateway.id, scope));
        all
    }

    pub(super) fn egress_only_gateway_of(&self, vpc: &str) -> Option<&InternetGateway> {
        self.egress_only_gateways.values().find(|gateway| gateway.attached == [vpc])
    }

    /// The range of a new subnet.
    pub(super) fn check_ipv6_block(&self, vpc: &str, block: &Ref) -> Answer<Ipv6Net> {
        let whole = self.vpcs.get(vpc).and_then(|vpc| vpc.seen.ipv6);
        let inside = known(block)?.parse::<Ipv6Net>().ok().filter(|block| whole.is_some_and(|whole| whole.contains(block)));
        let block = inside.ok_or_else(|| Refusal::new("InvalidSubnet.Range", format!("The IPv6 CIDR '{block}' is invalid.")))?;
        let mut taken = self.subnets.values().filter(|subnet| subnet.vpc == vpc).filter_map(|subnet| subnet.ipv6);
        if taken.any(|other| other.contains(&block) || block.contains(&other)) {
            return Err(Refusal::new("InvalidSubnet.Conflict", format!("The IPv6 CIDR '{block}' conflicts with another subnet")));
        }
        Ok(block)
    }

    pub(super) fn require_ipv6(&self, subnet: &str, code: &'static str) -> Answer<()> {
        let range = self.subnets.get(subnet).ok_or_else(|| not_found(subnet))?.ipv6;
        range.map(drop).ok_or_else(|| Refusal::new(code, format!("Subnet {subnet} does not contain any IPv6 CIDR block ranges")))
    }

    pub(super) fn edit_ipv6(&mut self, edit: &Ipv6) -> Answer<Changed> {
        match edit {
            Ipv6::CreateGateway { vpc, token, tags } => return self.create_egress_only_gateway(known(vpc)?, token, tags),
            Ipv6::DeleteGateway(gateway) => {
                let id = known(gateway)?;
                self.egress_only_gateways.remove(id).ok_or_else(|| not_found(id))?;
                self.refresh_routes();
            }
            Ipv6::AssignAddresses(subnet) => {
                let id = known(subnet)?;
                self.require_ipv6(id, "InvalidParameterValue")?;
                if !self.is_older(id, "associated", self.options.ipv6_association) {
                    let message = "Invalid value 'true' for assign-ipv6-address-on-creation. Cannot set \
                                   assign-ipv6-address-on-creation to true unless the subnet has an IPv6 CIDR block associated with it.";
                    return Err(Refusal::new("InvalidParameterValue", message));
                }
                self.subnets.get_mut(id).ok_or_else(|| not_found(id))?.assigns_ipv6 = true;
            }
        }
        Ok(Changed::default())
    }

    fn create_egress_only_gateway(&mut self, vpc: &str, token: &str, tags: &Tags) -> Answer<Changed> {
        const ACTION: &str = "CreateEgressOnlyInternetGateway";
        let request = format!("{vpc} {tags:?}");
        if let Some(answer) = self.replay(ACTION, token, &request)? {
            return Ok(answer);
        }
        check_tags(tags)?;
        self.vpcs.get(vpc).ok_or_else(|| not_found(vpc))?;
        if self.egress_only_gateway_of(vpc).is_some() {
            return Err(Refusal::new("ResourceLimitExceeded", format!("{vpc} already has an egress-only internet gateway")));
        }
        let id = self.id("eigw");
        let gateway = InternetGateway { id: id.clone(), attached: vec![vpc.to_owned()], tags: tags.clone() };
        self.egress_only_gateways.insert(id.clone(), gateway);
        let answer = Changed { id: Some(id), ..Changed::default() };
        self.remember(ACTION, token, request, &answer);
        Ok(answer)
    }
}
