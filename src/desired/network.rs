//! VPC, subnets, gateways, route tables.

use std::net::{Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

use crate::cluster::{Cluster, InstanceGroup, Nat, Topology};
use crate::desired::{Audience, ResourceId};

pub const ALL_IPV4: IpNet = IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::UNSPECIFIED, 0));
pub const ALL_IPV6: IpNet = IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::UNSPECIFIED, 0));

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subnet {
    pub id: ResourceId,
    pub zone: String,
    pub cidr: Ipv4Net,
    /// Has a route to the internet gateway.
    pub public: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteTable {
    pub id: ResourceId,
    /// Target of 0.0.0.0/0: the internet gateway or a NAT gateway.
    pub default_route: ResourceId,
    /// Target of ::/0: the internet gateway or the egress-only gateway.
    pub ipv6_route: Option<ResourceId>,
    pub subnets: Vec<ResourceId>,
}

impl RouteTable {
    /// Destinations with their targets.
    pub fn routes(&self) -> impl Iterator<Item = (IpNet, &ResourceId)> {
        [(ALL_IPV4, &self.default_route)].into_iter().chain(self.ipv6_route.iter().map(|target| (ALL_IPV6, target)))
    }
}

/// Network of a cluster, in the order of its zones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    pub cidr: Ipv4Net,
    pub subnets: Vec<Subnet>,
    /// Zones that have a NAT gateway (and an elastic address for it).
    pub nat_zones: Vec<String>,
    pub route_tables: Vec<RouteTable>,
}

/// The block of a zone: the VPC is cut into 16 equal blocks, 0 to 7 for the machines of zones a to h, 8 to 15 for the utility
/// subnets of the same zones. The zone's letter decides, so that adding a zone never moves another one's subnet.
///
/// `None` where the letter is beyond h or the VPC is smaller than /24 (AWS's smallest subnet is a /28); the spec's checks
/// refuse both.
pub fn subnet_cidr(vpc: Ipv4Net, zone: &str, audience: Audience) -> Option<Ipv4Net> {
    let prefix = vpc.prefix_len().checked_add(4).filter(|prefix| *prefix <= 28)?;
    vpc.subnets(prefix).ok()?.nth(block_number(zone, audience)?.into())
}

pub fn block_number(zone: &str, audience: Audience) -> Option<u8> {
    let letter = zone.bytes().last().filter(|letter| (b'a'..=b'h').contains(letter))?;
    let offset = match audience {
        Audience::Machines => 0,
        Audience::Utility => 8,
    };
    Some(letter - b'a' + offset)
}

/// Which of a zone's subnets has the instances of a group.
pub fn choose_audience(cluster: &Cluster, group: &InstanceGroup) -> Audience {
    if cluster.is_public(group) && cluster.network.topology != Topology::Public { Audience::Utility } else { Audience::Machines }
}

/// The /64 of this number in a VPC's range.
pub fn ipv6_block(vpc: Ipv6Net, number: u8) -> Option<Ipv6Net> {
    vpc.subnets(64).ok()?.nth(number.into())
}

/// Whether the cluster creates one. In a VPC of others it uses theirs.
pub fn has_egress_only_gateway(cluster: &Cluster) -> bool {
    let network = &cluster.network;
    network.is_dual_stack() && network.topology != Topology::Public && network.existing.is_none()
}

pub fn network(cluster: &Cluster) -> Network {
    let cidr = cluster.network.cidr;
    if cluster.network.existing.as_ref().is_some_and(|theirs| !theirs.subnets.is_empty()) {
        return Network { cidr, subnets: vec![], nat_zones: vec![], route_tables: vec![] };
    }
    let subnet = |zone: &String, audience, public| {
        let id = ResourceId::Subnet(audience, zone.clone());
        subnet_cidr(cidr, zone, audience).map(|cidr| Subnet { id, zone: zone.clone(), cidr, public })
    };
    let machines_public = cluster.network.topology == Topology::Public;
    let mut subnets: Vec<Subnet> =
        cluster.zones().iter().filter_map(|zone| subnet(zone, Audience::Machines, machines_public)).collect();
    let public_table = |audience| RouteTable {
        id: ResourceId::PublicRouteTable,
        default_route: ResourceId::InternetGateway,
        ipv6_route: cluster.network.is_dual_stack().then_some(ResourceId::InternetGateway),
        subnets: cluster.zones().iter().map(|zone| ResourceId::Subnet(audience, zone.clone())).collect(),
    };
    match cluster.network.topology {
        Topology::Public => Network { cidr, subnets, nat_zones: vec![], route_tables: vec![public_table(Audience::Machines)] },
        Topology::Private { nat } => {
            subnets.extend(cluster.zones().iter().filter_map(|zone| subnet(zone, Audience::Utility, true)));
            let nat_zones: Vec<String> = match nat {
                Nat::One => cluster.zones().iter().take(1).cloned().collect(),
                Nat::PerZone => cluster.zones().to_vec(),
            };
            let route_tables = std::iter::once(public_table(Audience::Utility))
                .chain(cluster.zones().iter().map(|zone| {
                    let through = nat_zones.iter().find(|nat| *nat == zone).or(nat_zones.first()).unwrap_or(zone);
                    RouteTable {
                        id: ResourceId::PrivateRouteTable(zone.clone()),
                        default_route: ResourceId::NatGateway(through.clone()),
                        ipv6_route: cluster.network.is_dual_stack().then_some(ResourceId::EgressOnlyGateway),
                        subnets: vec![ResourceId::Subnet(Audience::Machines, zone.clone())],
                    }
                }))
                .collect();
            Network { cidr, subnets, nat_zones, route_tables }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::fixture;

    #[test]
    fn subnets_do_not_overlap_and_do_not_move_when_a_zone_is_added() {
        let mut cluster = fixture::cluster();
        cluster.network.topology = Topology::Private { nat: Nat::PerZone };
        let all = network(&cluster).subnets;
        assert_eq!(all.len(), 6);
        for (i, one) in all.iter().enumerate() {
            assert!(cluster.network.cidr.contains(&one.cidr));
            for other in &all[i + 1..] {
                assert!(!one.cidr.contains(&other.cidr) && !other.cidr.contains(&one.cidr), "{one:?} {other:?}");
            }
        }
        let zones = [0, 2].map(|kept| cluster.zones()[kept].clone()).to_vec();
        cluster.platform = crate::cluster::Platform::Ec2(crate::cluster::Aws { region: cluster.region().into(), zones });
        for subnet in network(&cluster).subnets {
            assert!(all.contains(&subnet), "{subnet:?} moved");
        }
    }

    #[test]
    fn one_nat_gateway_serves_every_zone() {
        let mut cluster = fixture::cluster();
        cluster.network.topology = Topology::Private { nat: Nat::One };
        let network = network(&cluster);
        assert_eq!(network.nat_zones, ["us-east-1a"]);
        let private: Vec<_> = network.route_tables.iter().filter(|table| table.id != ResourceId::PublicRouteTable).collect();
        assert_eq!(private.len(), 3);
        for table in private {
            assert_eq!(table.default_route, ResourceId::NatGateway("us-east-1a".into()));
        }
    }

    #[test]
    fn too_small_a_vpc_and_far_letters_have_no_block() {
        assert!(subnet_cidr("10.0.0.0/25".parse().unwrap(), "us-east-1a", Audience::Machines).is_none());
        assert!(subnet_cidr("10.0.0.0/24".parse().unwrap(), "us-east-1h", Audience::Utility).is_some());
        assert!(subnet_cidr("10.0.0.0/16".parse().unwrap(), "us-east-1i", Audience::Machines).is_none());
    }
}
