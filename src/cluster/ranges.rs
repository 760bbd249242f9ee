//! Address ranges that are free.

use ipnet::Ipv4Net;

pub fn overlap(a: Ipv4Net, b: Ipv4Net) -> bool {
    a.contains(&b.network()) || b.contains(&a.network())
}

/// A private range of this size beside the others. Home and office networks are mostly in 192.168.0.0/16, so that comes last.
pub fn free_range(taken: &[Ipv4Net], prefix: u8) -> Option<Ipv4Net> {
    let roots = [([10, 244, 0, 0], 16), ([10, 0, 0, 0], 8), ([172, 16, 0, 0], 12), ([100, 64, 0, 0], 10), ([192, 168, 0, 0], 16)];
    roots
        .into_iter()
        .filter_map(|(address, root)| Ipv4Net::new(address.into(), root).ok())
        .filter_map(|root| root.subnets(prefix).ok().map(|subnets| subnets.take(4096)))
        .flatten()
        .find(|candidate| !taken.iter().any(|other| overlap(*candidate, *other)))
}
