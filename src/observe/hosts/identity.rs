//! Which machine of the state a host of the spec is: also one that has moved to another group, and by which host keys.

use std::collections::BTreeMap;

use super::Wanted;
use crate::cluster::{Host, SshAuth, SshServer};
use crate::desired::Slot;
use crate::desired::settings::told;
use crate::recorded::{NodePhase, State};
use crate::run::Env;

/// A host that keeps its name and its role keeps its Node, whatever its group is called.
pub(super) fn follow_moves(state: &mut State, wanted: &Wanted<'_>) {
    let mut moves = BTreeMap::new();
    for (slot, (group, host)) in wanted.iter().filter(|(slot, _)| !state.hosts.contains_key(*slot)) {
        let is_it = |old: &&String| Slot::read(old, "").is_some_and(|old| old.zone == host.name) && !wanted.contains_key(*old);
        let stays = |old: &&String| state.nodes.get(*old).is_some_and(|node| node.phase != NodePhase::Leaving);
        let mut olds = state.hosts.iter().filter(|(_, known)| known.role == group.role).map(|(old, _)| old);
        moves.extend(olds.find(|old| is_it(old) && stays(old)).map(|old| (slot.clone(), old.clone())));
    }
    for (slot, old) in &moves {
        let group = Slot::read(old, "").map(|old| old.group).unwrap_or_default();
        let applied = state.applied_model.clone();
        if let Some(node) = state.nodes.get_mut(old).filter(|node| node.phase.serves()) {
            // What a record leaves out is what its group had, and that group is no longer its own.
            node.marks = node.given(applied.as_ref(), &group);
            let before = applied.as_ref().and_then(|applied| Some(told(applied, applied.group(&group)?)));
            node.settings = node.settings.take().or(before);
            node.moved_from = Some(group);
        }
        state.move_host(old, slot);
    }
}

/// The key of the spec counts, then the one that was pinned when the host was first seen, then what `ssh` trusts.
pub(crate) async fn with_keys(env: &Env, host: &Host, pinned: Option<&Host>, auth: &SshAuth) -> Host {
    let fill = async |server: &SshServer, pinned: Option<&SshServer>, through: Option<&SshServer>| {
        let known = [Some(server), pinned].into_iter().flatten().map(|server| &server.host_keys).find(|keys| !keys.is_empty());
        let host_keys = match known {
            Some(keys) => keys.clone(),
            None => env.resolver.host_keys(server, through, auth).await,
        };
        SshServer { host_keys, ..server.clone() }
    };
    let mut filled = host.clone();
    if let Some(bastion) = &host.bastion {
        let is_same = |old: &&SshServer| (&old.address, old.port) == (&bastion.address, bastion.port);
        filled.bastion = Some(fill(bastion, pinned.and_then(|host| host.bastion.as_ref()).filter(is_same), None).await);
    }
    filled.ssh = fill(&host.ssh, pinned.map(|host| &host.ssh), host.bastion.as_ref()).await;
    filled
}
