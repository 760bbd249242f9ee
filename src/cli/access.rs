//! Whether a new cluster would let this machine in.

use std::net::IpAddr;

use crate::cli::session::Session;
use crate::cluster::{Cluster, Platform, SshAddress, Topology};

/// It only warns: behind a proxy or a VPN, SSH may leave by another address than HTTPS.
pub(super) async fn warn_if_shut_out(session: &Session<'_>, cluster: &Cluster) -> Option<String> {
    let ssh = &cluster.ssh;
    let is_reached_publicly = match cluster.platform {
        Platform::Ec2(_) => {
            cluster.has_bastion() || (cluster.network.topology == Topology::Public && ssh.address != SshAddress::Private)
        }
        Platform::Hosts => false,
    };
    if !is_reached_publicly || ssh.proxy_command.is_some() {
        return None;
    }
    let address = IpAddr::V4(session.outside.public_address().await.ok()?);
    (!ssh.access.iter().any(|range| range.contains(&address))).then(|| {
        format!("ssh.access lacks {address}, the public address of this machine, so a create from here would launch instances and reach none; add \"{address}/32\"")
    })
}
