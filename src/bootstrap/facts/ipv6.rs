//! What keeps a host from being a Node of a dual-stack cluster.

use std::net::Ipv6Addr;

use ipnet::Ipv6Net;

use super::host::{HostFacts, Link};
use super::judge::{OF_POD_NETWORKS, advise_on_overlap};
use crate::clean;
use crate::cluster::Cluster;
use crate::diagnostic::Diagnostic;

pub(super) fn parse_address(line: &str) -> Option<(String, Ipv6Addr)> {
    let (interface, address) = line.strip_prefix("ipv6 ")?.split_once(' ')?;
    Some((clean::line(interface), address.parse().ok()?))
}

impl HostFacts {
    /// `link` has its private address.
    pub fn list_ipv6_problems(&self, cluster: &Cluster, link: &Link) -> Vec<Diagnostic> {
        let Some(ranges) = &cluster.network.ipv6 else { return vec![] };
        let Link { interface, mtu, .. } = link;
        let mut problems = vec![];
        if !self.ipv6.iter().any(|(name, _)| name == interface) {
            let what = format!("{interface} has no IPv6 address, which network.ipv6 needs");
            problems.push(Diagnostic::new(what).next("give it one that is neither link-local nor temporary"));
        }
        let least = cluster.network.cni.least_ipv6_mtu();
        if *mtu < least {
            let what = format!("the MTU of {interface} is {mtu}, which leaves pods less than IPv6's 1280");
            problems.push(Diagnostic::new(what).next(format!("raise it to at least {least}")));
        }
        for (route, interface) in self.facts.routes.iter().filter_map(parse_route) {
            for (key, range) in [("pods", ranges.pods), ("services", ranges.services)] {
                if route.contains(&range) || range.contains(&route) {
                    let what = format!("its route {route} by {interface} overlaps network.ipv6.{key} {range}");
                    let edit = format!("write another range into network.ipv6.{key}");
                    problems.push(Diagnostic::new(what).next(advise_on_overlap(&edit, interface)));
                }
            }
        }
        problems
    }

    /// The address of its Node, if the host has others instead. Without any, a roll could not help.
    pub(super) fn find_lost_ipv6(&self) -> Option<Ipv6Addr> {
        let noted = self.said("ipv6_address").parse().ok()?;
        let mut own = self.ipv6.iter().filter(|(interface, _)| !is_of_pods(interface)).peekable();
        (own.peek().is_some() && own.all(|(_, address)| *address != noted)).then_some(noted)
    }
}

/// Leaves out the routes of pod networks, and those as wide as fd00::/8, which serve as default routes.
fn parse_route((destination, interface): &(String, String)) -> Option<(Ipv6Net, &str)> {
    let route = destination.parse().or_else(|_| destination.parse::<Ipv6Addr>().map(Ipv6Net::from)).ok()?;
    (!is_of_pods(interface) && route.prefix_len() > 8).then_some((route, interface))
}

fn is_of_pods(interface: &str) -> bool {
    OF_POD_NETWORKS.iter().any(|name| interface.starts_with(name))
}
