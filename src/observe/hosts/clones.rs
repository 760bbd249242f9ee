//! What has to differ between hosts, and what has to be equal.

use std::collections::{BTreeMap, BTreeSet};

use super::HostReport;
use crate::cluster::Cluster;
use crate::diagnostic::Diagnostic;
use crate::recorded::{NodePhase, State};

/// What no two hosts may share, and how one gets its own. Many boards have no product_uuid of their own, so that is only told.
const OWN: [(&str, Option<&str>); 7] = [
    ("name", Some("changing a host's role takes two updates: remove it, then add it again")),
    (
        "private address",
        Some("name another `private_address`, or network.interface: behind a NAT all machines may have the same"),
    ),
    ("host key", Some("on a clone:  sudo rm /etc/ssh/ssh_host_* && sudo dpkg-reconfigure openssh-server")),
    ("machine-id", Some("on a clone:  sudo rm -f /etc/machine-id /var/lib/dbus/machine-id && sudo systemd-machine-id-setup")),
    ("MAC address", Some("give each clone a unique one in the hypervisor")),
    ("hostname", Some("on each:  sudo hostnamectl set-hostname NAME")),
    ("product_uuid", None),
];

/// Only what concerns a host that has not joined: the others work as they are. The slots of `twice` name a machine that is a member.
pub(super) fn find(survey: &mut HostReport, cluster: &Cluster, state: &State, twice: &[String]) {
    let is_new = |slot: &&str| state.nodes.get(*slot).is_none_or(|node| node.phase < NodePhase::Serving);
    let mut holders = BTreeMap::<_, BTreeSet<&str>>::new();
    let mut mtus = BTreeSet::new();
    for (slot, known) in state.hosts.iter().filter(|(slot, _)| !twice.contains(slot) && !crate::desired::Slot::is_former(slot)) {
        let (host, facts) = (&known.host, survey.facts.get(slot));
        let link = facts.and_then(|facts| facts.link(cluster, host).ok());
        let said = |name| Vec::from_iter(facts.map(|facts| facts.said(name)));
        mtus.extend(link.map(|link| link.mtu));
        // In the order of `OWN`. The successor of a dead host may have its address.
        let values = [
            vec![host.name.as_str()],
            Vec::from_iter(link.map(|link| link.address.as_str())),
            host.ssh.host_keys.iter().map(String::as_str).collect(),
            said("machine_id"),
            Vec::from_iter(link.map(|link| link.mac.as_str())),
            said("hostname"),
            said("product_uuid"),
        ];
        for (own, values) in OWN.into_iter().zip(values) {
            for value in values.into_iter().filter(|value| !value.is_empty()) {
                holders.entry((own, value)).or_default().insert(slot);
            }
        }
    }
    for (((what, next), value), slots) in holders.into_iter().filter(|(_, slots)| slots.len() > 1 && slots.iter().any(is_new)) {
        let value = if what == "host key" { String::new() } else { format!(" {value}") };
        let what = format!("hosts {} have the same {what}{value}", Vec::from_iter(slots).join(", "));
        match next {
            Some(next) => survey.errors.push(Diagnostic::new(what).next(next)),
            None => survey.warnings.push(what),
        }
    }
    survey.errors.dedup();
    if let Some(address) = cluster.virtual_ip() {
        let holders: Vec<&str> =
            survey.facts.iter().filter(|(_, facts)| facts.has_address(address)).map(|(slot, _)| slot.as_str()).collect();
        if holders.len() > 1 {
            let holders = holders.join(", ");
            survey
                .warnings
                .push(format!("hosts {holders} all have the virtual IP {address}; allow VRRP (IP protocol 112) between them"));
        }
    }
    if let (Some(least), Some(used)) = (mtus.first(), cluster.network.underlay.mtu.as_ref().or(mtus.last()))
        && least < used
        && state.hosts.keys().any(|slot| is_new(&slot.as_str()))
    {
        survey.warnings.push(format!(
            "a host has the MTU {least}, so that packets of {used} bytes are lost; for a new cluster, set network.mtu = {least}"
        ));
    }
}
