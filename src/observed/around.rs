//! What a VPC holds, whoever made it: read before the VPC is to go, or before a cluster moves in.

use super::{RouteTable, SecurityGroup, Subnet, Vpc};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Around {
    pub interfaces: Vec<NetworkInterface>,
    pub security_groups: Vec<SecurityGroup>,
    pub subnets: Vec<Subnet>,
    pub route_tables: Vec<RouteTable>,
    pub guests: Vec<Guest>,
}

impl Around {
    /// Leaves out the interfaces of a cluster's API balancer. They outlive it, and then go by themselves.
    pub fn without_balancer_of(mut self, cluster: &str) -> Self {
        let own = format!("ELB net/{}/", crate::desired::balancer::name(cluster));
        self.interfaces.retain(|interface| !interface.description.starts_with(&own));
        self
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkInterface {
    pub id: String,
    pub subnet: String,
    pub groups: Vec<String>,
    pub description: String,
    /// Instance that it is attached to.
    pub instance: Option<String>,
    pub requester: Option<String>,
}

/// An object of a kind that others put into a VPC. Only an egress-only gateway may be the cluster's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guest {
    pub kind: GuestKind,
    pub id: String,
    /// The service of an endpoint, the other VPC of a peering; may be empty.
    pub name: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GuestKind {
    Endpoint,
    Peering,
    VpnGateway,
    EgressOnlyGateway,
    /// Not the one that AWS makes with each VPC.
    NetworkAcl,
}

impl GuestKind {
    pub const ALL: [Self; 5] = [Self::Endpoint, Self::Peering, Self::VpnGateway, Self::EgressOnlyGateway, Self::NetworkAcl];
}

/// The VPC that a spec names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Borrowed {
    /// All that go by that name. The rest is read only where that is one.
    pub vpcs: Vec<Vpc>,
    pub subnets: Vec<Subnet>,
    pub route_tables: Vec<RouteTable>,
    pub security_groups: Vec<SecurityGroup>,
    /// AWS's resolver answers in it.
    pub resolves: bool,
    /// Read only until the cluster has been created.
    pub dns: Option<VpcDns>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VpcDns {
    /// `enableDnsHostnames`
    pub hostnames: bool,
    /// Of its DHCP options.
    pub name_servers: Vec<String>,
    /// Ids and names of the private hosted zones that are associated with it.
    pub private_zones: Vec<(String, String)>,
    /// What a policy has refused to tell.
    pub unknown: Vec<String>,
}

impl Borrowed {
    pub fn vpc(&self) -> Option<&Vpc> {
        self.vpcs.first().filter(|_| self.vpcs.len() == 1)
    }
}
