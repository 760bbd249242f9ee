//! Addresses, the pod network and the topology.

use ipnet::{Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

use super::{Cluster, Existing, InstanceGroup, Ports, Role, Underlay, is_default};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    pub cidr: Ipv4Net,
    pub pods: Ipv4Net,
    pub services: Ipv4Net,
    /// `None`: pods and Services have only IPv4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<Box<Ipv6Ranges>>,
    pub cni: Cni,
    /// False: the pod network implements Services.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub kube_proxy: bool,
    /// Between control planes and nodes, beyond what kubewright opens itself; without repeats.
    #[serde(default)]
    pub ports: Vec<Ports>,
    pub topology: Topology,
    /// `None`: the VPC is the cluster's own. If it names subnets, `cidr` and the number of NAT gateways mean nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub existing: Option<Box<Existing>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub underlay: Box<Underlay>,
}

impl super::Cluster {
    /// Whether the pod network reaches the API by its internal name, and not by the Service `kubernetes`.
    ///
    /// Without kube-proxy, that Service needs the agent itself. And nothing masquerades Cilium's own requests, so they fail where the
    /// kernel picks a source address that the API cannot answer: on a host with several interfaces, and with IPVS.
    pub fn bypasses_api_service(&self) -> bool {
        let may_pick_another_address = match self.platform {
            super::Platform::Ec2(_) => self.has_proxy_mode("ipvs"),
            super::Platform::Hosts => true,
        };
        !self.network.kube_proxy || (self.network.cni == Cni::Cilium && may_pick_another_address)
    }

    pub fn has_proxy_mode(&self, mode: &str) -> bool {
        self.components.kube_proxy.get("mode").is_some_and(|set| set == mode)
    }
}

/// The second ranges of a dual-stack cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ipv6Ranges {
    pub pods: Ipv6Net,
    pub services: Ipv6Net,
}

impl Network {
    pub fn is_dual_stack(&self) -> bool {
        self.ipv6.is_some()
    }

    /// IPv4 comes first, which makes it the primary family.
    pub fn pod_ranges(&self) -> Vec<String> {
        let ipv6 = self.ipv6.iter().map(|ranges| ranges.pods.to_string());
        [self.pods.to_string()].into_iter().chain(ipv6).collect()
    }

    pub fn service_ranges(&self) -> Vec<String> {
        let ipv6 = self.ipv6.iter().map(|ranges| ranges.services.to_string());
        [self.services.to_string()].into_iter().chain(ipv6).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cni {
    Calico,
    Cilium,
    Flannel,
    /// The user installs one; nodes stay NotReady until then.
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// Machines have public addresses and a route to the internet gateway.
    Public,
    /// Machines have private addresses only and reach out through NAT gateways in public ("utility") subnets.
    Private { nat: Nat },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Nat {
    /// One gateway, in the first zone: cheaper, lost with that zone.
    One,
    PerZone,
}

fn yes() -> bool {
    true
}

impl Cni {
    /// The smallest MTU between machines that leaves pods the 1280 bytes of IPv6. VXLAN takes 50 over IPv4, and 70 over IPv6.
    pub fn least_ipv6_mtu(self) -> u32 {
        match self {
            Self::Calico | Self::Flannel => 1350,
            Self::Cilium => 1330,
            Self::None => 1280,
        }
    }

    pub fn warn_of_tailscale(self) -> Option<&'static str> {
        let text = "Cilium and Tailscale use the same packet marks, so pod traffic may be dropped; Calico and Flannel do not";
        (self == Self::Cilium).then_some(text)
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Calico => "calico",
            Self::Cilium => "cilium",
            Self::Flannel => "flannel",
            Self::None => "none",
        }
    }
}

impl Cluster {
    /// Whether the instances of a group have public addresses.
    pub fn is_public(&self, group: &InstanceGroup) -> bool {
        self.network.topology == Topology::Public
            || group.role == Role::Bastion
            || group.launch().is_some_and(|launch| launch.public)
    }

    pub fn has_public_control_plane(&self) -> bool {
        self.groups_of(Role::ControlPlane).all(|group| self.is_public(group))
    }
}
