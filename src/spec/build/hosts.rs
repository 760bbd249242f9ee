//! Hosts with the defaults of their group, the endpoint, and registries.

use super::value;
use crate::cluster::{API_PORT, Endpoint, Explicit, Host, Registry, SshServer, Underlay};
use crate::spec::file::{ApiKeys, GroupKeys, MachineKeys, NetworkKeys, RegistryKeys, SshKeys};

pub(super) fn host(keys: &MachineKeys, group: &GroupKeys, ssh: &SshKeys) -> Option<Host> {
    let named = [&keys.user, &group.ssh_user, &ssh.user].into_iter().find_map(value).map(|user| user.0);
    let (user_is_set, user) = (named.as_deref() == Some("root"), named.unwrap_or_else(|| "root".to_owned()));
    let port = value(&keys.port).or(value(&ssh.port)).and_then(|port| u16::try_from(port.0).ok());
    let labels = keys.labels.as_ref()?.value.0.iter().map(|(key, value)| (key.value.0.clone(), value.value.0.clone()));
    Some(Host {
        name: value(&keys.name)?.0,
        bastion: value(&keys.bastion).map(|jump| SshServer {
            explicit: Explicit {
                user: jump.user.as_ref().map_or(user_is_set, |user| user == "root"),
                port: jump.socket.port == Some(22),
            },
            address: jump.socket.address,
            port: jump.socket.port.unwrap_or(22),
            user: jump.user.unwrap_or_else(|| user.clone()),
            host_keys: Vec::from_iter(value(&keys.bastion_host_key).map(|key| key.0)),
        }),
        ssh: SshServer {
            address: value(&keys.address)?.0,
            port: port.unwrap_or(22),
            explicit: Explicit { user: user_is_set, port: port == Some(22) },
            user,
            host_keys: Vec::from_iter(value(&keys.host_key).map(|key| key.0)),
        },
        private_address: value(&keys.private_address).map(|address| address.0),
        interface: None,
        labels: labels.chain(value(&keys.zone).map(|zone| (Host::ZONE.into(), zone.0))).collect(),
    })
}

pub(super) fn endpoint(api: &ApiKeys) -> Option<Endpoint> {
    let socket = value(&api.endpoint)?;
    Some(Endpoint {
        address: socket.address,
        port: socket.port.unwrap_or(API_PORT),
        on_loopback: value(&api.loopback)?,
        is_virtual: value(&api.virtual_ip)?,
    })
}

pub(super) fn underlay(network: &NetworkKeys) -> Option<Underlay> {
    Some(Underlay {
        interface: value(&network.interface).map(|name| name.0),
        found: Default::default(),
        mtu: value(&network.mtu).map(|mtu| mtu.0),
        after: network.after.as_ref()?.value.values().map(|unit| unit.0.clone()).collect(),
    })
}

pub(super) fn registry(keys: &RegistryKeys) -> Option<Registry> {
    Some(Registry {
        name: value(&keys.name)?.text(),
        mirrors: keys.mirrors.as_ref()?.value.values().map(|url| url.0.clone()).collect(),
        credentials_env: value(&keys.credentials_env).map(|name| name.0),
    })
}
