//! Checks across hosts: their identities must differ, and their MTUs must be equal.

use std::collections::{BTreeMap, BTreeSet};

use super::HostReport;
use crate::cluster::Cluster;
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::recorded::{NodePhase, State};

const CHANGE_ROLE: &str = "changing a host's role takes two updates: remove it, then add it again";
const NEW_ADDRESS: &str = "name another `private_address`, or network.interface: behind a NAT all machines may have the same";
const NEW_HOST_KEY: &str = "on a clone:  sudo rm /etc/ssh/ssh_host_* && sudo dpkg-reconfigure openssh-server";
const NEW_MACHINE_ID: &str = "on a clone:  sudo rm -f /etc/machine-id /var/lib/dbus/machine-id && sudo systemd-machine-id-setup";
const NEW_MAC: &str = "give each clone a unique one in the hypervisor";
const NEW_HOSTNAME: &str = "on each:  sudo hostnamectl set-hostname NAME";

/// Reports conflicts between hosts. A shared identity or a small MTU counts only with a host that has not joined yet, because the
/// others work as they are. The slots in `aliases` are skipped: each names a machine that is already a member.
pub(super) fn report_conflicts(survey: &mut HostReport, cluster: &Cluster, state: &State, aliases: &[String]) {
    let is_new = |slot: &&str| state.nodes.get(*slot).is_none_or(|node| node.phase < NodePhase::Serving);
    let mut holders = BTreeMap::<_, BTreeSet<&str>>::new();
    let mut mtus = BTreeSet::new();
    // The successor of a dead host may have its address, so former slots are skipped too.
    for (slot, known) in state.hosts.iter().filter(|(slot, _)| !aliases.contains(slot) && !Slot::is_former(slot)) {
        let (host, facts) = (&known.host, survey.facts.get(slot));
        let link = facts.and_then(|facts| facts.link(cluster, host).ok());
        let read_fact = |name| Vec::from_iter(facts.map(|facts| facts.said(name)));
        mtus.extend(link.map(|link| link.mtu));
        let identities = [
            ("name", Some(CHANGE_ROLE), vec![host.name.as_str()]),
            ("private address", Some(NEW_ADDRESS), Vec::from_iter(link.map(|link| link.address.as_str()))),
            ("host key", Some(NEW_HOST_KEY), host.ssh.host_keys.iter().map(String::as_str).collect()),
            ("machine-id", Some(NEW_MACHINE_ID), read_fact("machine_id")),
            ("MAC address", Some(NEW_MAC), Vec::from_iter(link.map(|link| link.mac.as_str()))),
            ("hostname", Some(NEW_HOSTNAME), read_fact("hostname")),
            // Many boards have no product_uuid of their own, so there is no fix, and only a warning.
            ("product_uuid", None, read_fact("product_uuid")),
        ];
        for (what, fix, values) in identities {
            for value in values.into_iter().filter(|value| !value.is_empty()) {
                holders.entry((what, fix, value)).or_default().insert(slot);
            }
        }
    }
    for ((what, fix, value), slots) in holders.into_iter().filter(|(_, slots)| slots.len() > 1 && slots.iter().any(is_new)) {
        let value = if what == "host key" { String::new() } else { format!(" {value}") };
        let what = format!("hosts {} have the same {what}{value}", Vec::from_iter(slots).join(", "));
        match fix {
            Some(fix) => survey.errors.push(Diagnostic::new(what).next(fix)),
            None => survey.warnings.push(what),
        }
    }
    survey.errors.dedup();
    if let Some(address) = cluster.virtual_ip() {
        let holders = survey.facts.iter().filter(|(_, facts)| facts.has_address(address));
        let holders = Vec::from_iter(holders.map(|(slot, _)| slot.as_str()));
        if holders.len() > 1 {
            let holders = holders.join(", ");
            let text = format!("hosts {holders} all have the virtual IP {address}; allow VRRP (IP protocol 112) between them");
            survey.warnings.push(text);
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
