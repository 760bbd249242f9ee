//! A private cluster that SSH could never reach is refused before it costs money.

use ipnet::IpNet;

use crate::cluster::{Scheme, Topology};
use crate::plan::builder::Builder;

/// No VPN leads into a VPC that does not exist yet. Whoever connects one meanwhile has its network in `ssh.access`.
pub(super) fn check(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let is_new = builder.input.previous.is_none() && builder.input.recorded.resources.is_empty();
    let is_closed = cluster.network.topology != Topology::Public && cluster.network.existing.is_none();
    // The owner of a private API needs such a route anyway.
    let has_private_api = cluster.api.load_balancer != Some(Scheme::Public) && !cluster.has_public_control_plane();
    let expects_vpn = cluster.ssh.access.iter().any(|range| is_private(range) || (has_private_api && range.prefix_len() == 0));
    let has_way = cluster.has_bastion() || cluster.ssh.proxy_command.is_some() || expects_vpn;
    if is_new && is_closed && !has_way {
        let next = "add a bastion group or ssh.proxy_command, as --bastion and --tunnel of `import kops` and `create cluster NAME` do; \
                    if you connect a VPN to the new VPC yourself, list its private network in ssh.access";
        builder.error_at(
            "network.topology",
            "SSH has no way into this private cluster, so its machines could not be set up",
            next,
        );
    }
}

/// Within RFC 1918's ranges, or RFC 6598's 100.64.0.0/10.
fn is_private(range: &IpNet) -> bool {
    matches!(range, IpNet::V4(range) if range.network().is_private() || matches!(range.network().octets(), [100, 64..=127, ..]))
}
