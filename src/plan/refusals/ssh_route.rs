//! A private cluster that SSH could never reach is refused before it costs money. A live one that loses its way in gets a warning.

use ipnet::IpNet;

use crate::cluster::{Cluster, Scheme, Topology};
use crate::plan::builder::Builder;

/// No VPN leads into a VPC that does not exist yet. Whoever connects one meanwhile has its network in `ssh.access`.
pub(crate) fn check(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let is_new = builder.input.previous.is_none() && builder.input.recorded.resources.is_empty();
    let is_closed = cluster.network.topology != Topology::Public && cluster.network.existing.is_none();
    // The owner of a private API needs such a route anyway.
    let has_private_api = cluster.api.load_balancer != Some(Scheme::Public) && !cluster.has_public_control_plane();
    let expects_vpn = cluster
        .ssh
        .access
        .iter()
        .any(|clients| clients.range().as_ref().is_none_or(is_private) || (has_private_api && clients.is_everybody()));
    let has_way = has_ssh_proxy(cluster) || expects_vpn;
    if cluster.network.topology != Topology::Public && !has_way && builder.input.previous.is_some_and(has_ssh_proxy) {
        let text = "this private cluster is left with neither a bastion nor ssh.proxy_command, so kubewright needs a route into \
                    the VPC to reach its machines; keep one of them, or list your VPN's private network in ssh.access";
        builder.plan.warnings.push(text.into());
    }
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

fn has_ssh_proxy(cluster: &Cluster) -> bool {
    cluster.has_bastion() || cluster.ssh.proxy_command.is_some()
}

/// Within RFC 1918's ranges, or RFC 6598's 100.64.0.0/10.
fn is_private(range: &IpNet) -> bool {
    matches!(range, IpNet::V4(range) if range.network().is_private() || matches!(range.network().octets(), [100, 64..=127, ..]))
}
