//! The state of a cluster on hosts, from what they have noted.

use std::sync::Arc;

use super::running::{Running, reach};
use super::{Findings, Opened, keys};
use crate::cloud::none::NoAccount;
use crate::cluster::Marks;
use crate::desired::Slot;
use crate::observe::hosts::gather_facts;
use crate::recipe::steps::identity;
use crate::recorded::{NodePhase, State};
use crate::run::{Env, OperationError};
use crate::task::upkeep;

/// Each host has the cluster's uid, and a journal that tells how far it came. One that says nothing counts as joined, so that it leaves as such.
pub(super) async fn from_hosts(env: &Env, opened: &Opened, state: &mut State) -> Result<Findings, OperationError> {
    let cluster = state.model.clone();
    let mut survey = gather_facts(env, Some(&cluster), false, state).await?;
    let has_name = survey.facts.values().any(|said| said.facts.cluster.split(' ').next() == Some(cluster.name.as_str()));
    let keys = if has_name { keys::find(env, opened, state).await? } else { None };
    if let Some(keys) = &keys {
        survey.identity = identity(&cluster, &keys.pki).map_err(OperationError::Failed)?;
    }
    let Some(ours) = survey.facts.values().find(|said| said.facts.cluster == survey.identity) else {
        return Err(if survey.errors.is_empty() {
            env.nowhere(&cluster.name).await?
        } else {
            OperationError::Refused(survey.errors)
        });
    };
    state.was_adopted = survey.facts.values().any(|said| said.facts.journal.contains_key("adopt"));
    state.uid = ours.said("uid").to_owned();
    for (group, host) in cluster.hosts() {
        let slot = Slot::of_host(&group.name, &host.name).to_string();
        let Some(node) = state.nodes.get_mut(&slot) else { continue };
        let did = |step: &str| {
            survey
                .facts
                .get(&slot)
                .is_none_or(|said| said.facts.cluster == survey.identity && said.facts.journal.contains_key(step))
        };
        // The step came with the fourth line of the upkeep.
        let has = if did("defaults") { upkeep(group.role) } else { upkeep(group.role).min(3) };
        if did("adopt") && !did("defaults") {
            node.adopt(&cluster, group, Marks::default());
        } else if did("timers") || did("adopt") {
            (node.phase, node.marks, node.upkeep) = (NodePhase::Joined, Some(group.marks_of(&host.name)), has);
        }
    }
    state.resources.values_mut().for_each(|record| record.complete = true);
    let running = match &keys {
        Some(keys) => Running::ask(&reach(env, Arc::new(NoAccount), state, keys.pki.clone())).await,
        None => Running::default(),
    };
    Ok(Findings { evidence: survey.evidence(), keys, running, ..Findings::default() })
}
