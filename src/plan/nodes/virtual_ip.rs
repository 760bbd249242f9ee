//! keepalived on control-plane nodes that come and go.
//!
//! A node that hears no adverts takes the address. So those that leave stop first, then those that run learn of new ones, and only then do
//! the new ones start.

use crate::cluster::VirtualIp;
use crate::plan::ActionId;
use crate::plan::action::Action;
use crate::plan::builder::Builder;
use crate::plan::nodes::task;
use crate::task::NodeTask;

pub(crate) fn follow(builder: &mut Builder<'_>, last: &mut Vec<ActionId>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let planes = || state.hosts.iter().filter(|(_, known)| known.role.serves_api());
    let holders =
        planes().filter(|(slot, _)| builder.is_wanted(slot)).filter_map(|(_, known)| known.host.private_address.clone());
    let wanted = cluster.virtual_ip().map(|address| VirtualIp {
        address: address.into(),
        ignores_events: cluster.components.events_etcd.is_some(),
        holders: holders.collect(),
    });
    let mut due: Vec<(bool, bool, &String)> = vec![];
    for (slot, _) in planes().filter(|(slot, _)| !builder.is_dead(slot)) {
        let (has, stays) = (state.nodes.get(slot).and_then(|node| node.virtual_ip.as_ref()), builder.is_wanted(slot));
        if has != wanted.as_ref().filter(|_| stays) {
            due.push((stays, has.is_none(), slot));
        }
    }
    due.sort();
    for (stays, _, slot) in due {
        let detail = match wanted.as_ref().filter(|_| stays) {
            Some(wanted) => format!("keepalived keeps {} on a control-plane node that is ready", wanted.address),
            None => "keepalived stops where it is no longer needed".into(),
        };
        builder.then(last, Action { details: vec![detail], ..task(NodeTask::VirtualIp, slot, vec![]) });
    }
}
