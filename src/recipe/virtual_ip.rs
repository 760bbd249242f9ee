//! keepalived on the control-plane nodes of hosts.

use std::net::Ipv4Addr;

use serde_json::json;

use super::kubeadm::Place;
use super::steps::{List, MINUTE, Work, body};
use super::timers::timers;

/// A node with a lower priority waits longer before it takes the address, so that two do not take it at once.
const PRIORITY_STEP: usize = 15;

/// Starts keepalived, gives it other peers, or stops it.
pub(super) fn steps(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let own = &place.machine.private_address;
    let Some(wanted) = &place.machine.virtual_ip else {
        list.add("virtual-ip", 2 * MINUTE, Work::Now(body("virtual-ip", json!({"address": "", "own": own}))?));
        return Ok(());
    };
    let rank = wanted.holders.iter().take_while(|holder| *holder != own).count();
    let values = json!({
        "address": wanted.address, "own": own, "priority": 250_usize.saturating_sub(rank * PRIORITY_STEP).max(1),
        "peers": wanted.holders.iter().filter(|holder| *holder != own).collect::<Vec<_>>(),
        "router": wanted.address.parse().map_or(1, |address: Ipv4Addr| address.octets()[3].max(1)),
        "units": place.cluster.network.underlay.after.join(" "), "ignores_events": wanted.ignores_events,
    });
    // The certificates' timer of an earlier version restarts an API server without giving the address away.
    timers(list, place.cluster, place.group.role)?;
    list.named("virtual-ip", 15 * MINUTE, "systemctl start kubewright-keepalived", Work::Unit(body("virtual-ip", values)?));
    Ok(())
}

/// Moves the address to another node, if this one has it.
pub(super) fn hand_over(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if place.machine.virtual_ip.as_ref().is_some_and(|wanted| wanted.holders.len() > 1) {
        list.add("hand-over", 2 * MINUTE, Work::Now(body("release-virtual-ip", json!({}))?));
    }
    Ok(())
}
