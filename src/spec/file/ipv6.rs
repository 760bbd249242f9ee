//! The keys of `[network.ipv6]`.

use crate::spec::table::table;
use crate::spec::values::net::Cidr6;

table! {
    /// The IPv6 ranges of a dual-stack cluster. IPv4 stays the primary family.
    Ipv6Keys {
        /// Pod CIDR, /48 to /64. Each node takes a /64 of it.
        pods: Cidr6 = default("fd00:10:244::/48");
        /// Service CIDR, /108 to /120.
        services: Cidr6 = default("fd00:10:96::/108");
    }
}
