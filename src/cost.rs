//! What a cluster costs in a month at On-Demand list prices, without traffic and without what Kubernetes creates.

use std::collections::BTreeMap;
use std::fmt;

use crate::cluster::{Cluster, InstanceGroup, Scheme};
use crate::desired::network::network;

/// As AWS's calculator counts a month.
const HOURS: f64 = 730.0;

/// Something that has a price: for an hour, or of a volume for a GiB and month.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Item {
    Instance(String),
    Volume(String),
    PublicAddress,
    NatGateway,
    LoadBalancer,
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instance(kind) => f.write_str(kind),
            Self::Volume(kind) => write!(f, "{kind} volumes"),
            Self::PublicAddress => f.write_str("public addresses"),
            Self::NatGateway => f.write_str("NAT gateways"),
            Self::LoadBalancer => f.write_str("load balancers"),
        }
    }
}

/// How much of each item a cluster uses in a month. Hosts use none.
pub fn usage(cluster: &Cluster) -> BTreeMap<Item, f64> {
    usage_at(cluster, InstanceGroup::least)
}

/// How much of each item a cluster uses in a month with every Auto Scaling group at its maximum.
pub fn most_usage(cluster: &Cluster) -> BTreeMap<Item, f64> {
    usage_at(cluster, InstanceGroup::most)
}

fn usage_at(cluster: &Cluster, size: fn(&InstanceGroup) -> u32) -> BTreeMap<Item, f64> {
    let mut usage = BTreeMap::new();
    let mut add = |item: Item, amount: f64| *usage.entry(item).or_default() += amount;
    for (group, launch) in cluster.launches() {
        let count = f64::from(size(group));
        add(Item::Instance(launch.machine_type.clone()), count * HOURS);
        for volume in [&launch.volume].into_iter().chain(cluster.etcd_volume_of(group.role)) {
            add(Item::Volume(volume.kind.clone()), count * f64::from(volume.size_gib));
        }
        if cluster.is_public(group) {
            add(Item::PublicAddress, count * HOURS);
        }
    }
    let gateways = network(cluster).nat_zones.len() as f64;
    add(Item::NatGateway, gateways * HOURS);
    add(Item::PublicAddress, gateways * HOURS);
    match cluster.api.load_balancer {
        Some(Scheme::Public) => add(Item::PublicAddress, cluster.zones().len() as f64 * HOURS),
        Some(Scheme::Internal) | None => {}
    }
    add(Item::LoadBalancer, if cluster.api.load_balancer.is_some() { HOURS } else { 0.0 });
    usage.retain(|_, amount| *amount > 0.0);
    usage
}

/// USD. The error names the items without a price: a sum without them would mislead.
pub fn monthly(usage: &BTreeMap<Item, f64>, prices: &BTreeMap<Item, f64>) -> Result<f64, Vec<Item>> {
    let unknown: Vec<Item> = usage.keys().filter(|item| !prices.contains_key(item)).cloned().collect();
    let sum = usage.iter().filter_map(|(item, amount)| Some(amount * prices.get(item)?)).sum();
    if unknown.is_empty() { Ok(sum) } else { Err(unknown) }
}
