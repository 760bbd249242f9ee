//! The keys of `[dns]`.

use super::ResourceKeys;
use crate::cluster::dns::MOST_REPLICAS;
use crate::spec::read::{Int, List, Map};
use crate::spec::table::table;
use crate::spec::values::dns::{ForwardedZone, NameServer};

table! {
    /// The cluster's DNS.
    DnsKeys {
        /// Replicas of CoreDNS; with `nodes_per_replica`, the minimum. Default: 2.
        replicas: Int<1, MOST_REPLICAS> = optional;
        /// One replica for this many Nodes, rounded up. Nodes of Auto Scaling groups count.
        nodes_per_replica: Int<1, 5000> = optional;
        /// With `nodes_per_replica`: the most replicas.
        max_replicas: Int<1, MOST_REPLICAS> = optional;
        /// Resources of each replica. Default: requests of 100m CPU and 70Mi memory, and a limit of 170Mi memory. "none" removes one.
        resources: ResourceKeys = optional;
        /// Name servers by zone, each as `ADDRESS[:PORT]`. The zone "." replaces the machines' own name servers.
        forward: Map<ForwardedZone, List<NameServer>> = default({});
    }
}
