//! Questions to the Kubernetes API before a plan. A plan does not need the answers: it may be what lets the operator in again.

use std::collections::BTreeSet;

use crate::cluster::NodeLabels;
use crate::desired::ResourceId;
use crate::health::Mark;
use crate::inspect::{self, LocalVolume, Query};
use crate::observed::{Instance, Observed};
use crate::recorded::State;
use crate::run::Env;
use crate::run::control_plane::ask;

/// Every plan asks this, so it does not wait long. Without `observed` it asks at the recorded addresses.
pub(crate) async fn list_node_labels(env: &Env, state: &State, observed: Option<&Observed>) -> Option<NodeLabels> {
    if !state.has_run() || state.stopped.is_some() {
        return None;
    }
    inspect::node_labels(&ask(env, state, observed, Query::NodeLabels, 5).await.ok()?)
}

/// Whether every recorded machine runs at its recorded addresses. Then answers from before the account was read still hold.
pub(crate) fn runs_as_recorded(state: &State, observed: &Observed) -> bool {
    let running = observed.instances.iter().filter(|one| one.runs());
    let running: BTreeSet<_> = running.map(|one| (&one.id, &one.private_address, &one.public_address)).collect();
    let mut recorded = state.resources.iter().filter(|(resource, _)| matches!(resource, ResourceId::Instance(_)));
    recorded.all(|(_, record)| running.contains(&(&record.id, &record.private_address, &record.public_address)))
}

/// A machine whose Node a person has marked does not count as lost. Returns a warning if the marks are not known.
pub(crate) async fn spare_marked(env: &Env, state: &State, observed: &mut Observed) -> Option<String> {
    let is_lost = |one: &Instance| one.is_live() && one.unreachable.as_ref().is_some_and(|away| away.lost);
    if state.stopped.is_some() || !state.has_run() || !observed.instances.iter().any(is_lost) {
        return None;
    }
    let nodes = match ask(env, state, Some(observed), Query::Nodes, 30).await.and_then(|json| inspect::nodes(&json)) {
        Ok(nodes) => nodes,
        Err(why) => return Some(format!("the Nodes of dead machines could not be checked for a cordon or skip-repair: {why}")),
    };
    let own_cordons = BTreeSet::from_iter(state.nodes.values().filter(|node| node.is_taken_out()).map(|node| &node.instance));
    for instance in observed.instances.iter_mut().filter(|one| is_lost(one)) {
        let node = nodes.iter().find(|node| node.name == instance.id);
        let mark = node.and_then(|node| Mark::find(node.skips_repair, node.unschedulable && !own_cordons.contains(&node.name)));
        if let (Some(mark), Some(away)) = (mark, &mut instance.unreachable) {
            away.lost = false;
            observed.marks.insert(instance.id.clone(), mark);
        }
    }
    None
}

/// The error says why they are not known.
pub(crate) async fn list_local_volumes(env: &Env, state: &State, observed: &Observed) -> Result<Vec<LocalVolume>, String> {
    inspect::local_volumes(&ask(env, state, Some(observed), Query::Volumes, 60).await?)
}
