//! Questions to the Kubernetes API before a plan. A plan does not need the answers: it may be what lets the operator in again.

use std::collections::BTreeSet;

use crate::cluster::NodeLabels;
use crate::desired::ResourceId;
use crate::health::Mark;
use crate::inspect::{self, LocalVolume, VolumeLists};
use crate::observed::{Installed, Instance, Observed};
use crate::recorded::State;
use crate::run::Env;
use crate::run::control_plane::{connect, list, open_api};

/// What every plan asks the cluster. It does not wait long.
#[derive(Default)]
pub(crate) struct Inside {
    pub node_labels: Option<NodeLabels>,
    pub installed: Installed,
}

/// Without `observed` it asks at the recorded addresses.
pub(crate) async fn look_inside(env: &Env, state: &State, observed: Option<&Observed>) -> Inside {
    if !state.has_run() || state.stopped.is_some() {
        return Inside::default();
    }
    let Ok(live) = connect(env, state, observed).await else { return Inside::default() };
    // A machine answers one question at a time. The labels come last, because an API that hangs would hold up the files.
    let installed = Box::pin(super::installed::compare(env, state, &live, observed)).await;
    let is_unchecked = |slot| installed.unchecked_machines.contains_key(slot);
    if installed.unchecked_objects.is_some() && live.fleet.ready_control_planes.iter().all(is_unchecked) {
        return Inside { node_labels: None, installed };
    }
    let labels = async { open_api(&live, observed, 5).await.ok()?.list(inspect::list_node_labels()).await.ok() };
    Inside { node_labels: Box::pin(labels).await.map(|labels| NodeLabels(labels.into_iter().collect())), installed }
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
    let nodes = match list(env, state, Some(observed), inspect::list_nodes(), 30).await {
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
    let api = open_api(&connect(env, state, Some(observed)).await?, Some(observed), 60).await?;
    let mut lists = VolumeLists::default();
    api.read(lists.readings()).await.map_err(|error| error.cause)?;
    Ok(lists.find_local())
}
