//! The network of a cluster as a Terraform module. Instances are not exported: Terraform would create again what a rolling update replaces.

use std::collections::BTreeMap;

use serde_json::json;

use super::template::render;
use crate::cluster::{Cluster, Topology};
use crate::desired::network::network;
use crate::desired::{Audience, ResourceId};

/// The text of `main.tf`.
pub fn module(cluster: &Cluster) -> Result<String, String> {
    let network = network(cluster);
    let subnets = network.subnets.iter().map(|subnet| {
        let used_for =
            if subnet.id == ResourceId::Subnet(Audience::Utility, subnet.zone.clone()) { "utility" } else { "machines" };
        let values = json!({"zone": subnet.zone, "cidr": subnet.cidr, "public": subnet.public, "use": used_for});
        json!({"name": format!("{used_for}-{}", subnet.zone), "values": values})
    });
    let routes = network.route_tables.iter().filter_map(|table| match (&table.id, &table.default_route) {
        (ResourceId::PrivateRouteTable(zone), ResourceId::NatGateway(through)) => Some((zone, through)),
        _ => None,
    });
    let values = json!({
        "name": cluster.name, "region": cluster.region(), "tags": cluster.tags, "cidr": network.cidr,
        "subnets": subnets.collect::<Vec<_>>(), "nat_zones": network.nat_zones, "private_routes": routes.collect::<BTreeMap<_, _>>(),
    });
    render("network.tf.j2", values)
}

/// The lines of `[network]` that take the place of `cidr` and `nat`.
pub fn spec_lines(cluster: &Cluster) -> Vec<String> {
    let utility = (cluster.network.topology != Topology::Public)
        .then(|| "utility_subnets = [\"tag:kubewright-subnets=utility\"]".to_owned());
    let vpc = format!("vpc = \"tag:kubewright-network={}\"", cluster.name);
    [vpc, "subnets = [\"tag:kubewright-subnets=machines\"]".into()].into_iter().chain(utility).collect()
}
