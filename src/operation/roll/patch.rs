//! `rolling-update --patch`: the refresh of machines in place, for those whose packages have updates.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::observer::{Observer, is_selected, now};
use super::{End, Rollout, run, steps};
use crate::apply::{Event, Failed, Outcome, World};
use crate::cluster::Role;
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::inspect::{Patches, Query};
use crate::observe::hosts::AT_ONCE;
use crate::operation::upgrade::fetch;
use crate::plan::{Plan, Work};
use crate::recorded::{Node, State};
use crate::rolling::Time;
use crate::run::OperationError;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// What the machines have answered, besides [`Rollout::behind`].
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct PatchSurvey {
    /// By slot, with their reasons.
    pub bastions: BTreeMap<String, Vec<String>>,
    pub warnings: Vec<String>,
}

impl Rollout {
    /// Asks each selected machine. Only their answers make machines due.
    pub(crate) async fn survey_patches(
        &mut self,
        observer: &Observer<'_>,
        state: &State,
    ) -> Result<Option<PatchSurvey>, OperationError> {
        if !self.request.patch {
            return Ok(None);
        }
        (self.behind, self.bastions) = Default::default();
        self.deadline = self.request.window.map(|window| now(observer.env).saturating_add(window.as_secs()));
        let live = observer.reach(state, &self.observed.instances);
        let fleet = &live.fleet;
        let selected = fleet.machines.values().filter_map(|machine| Some((machine.slot.clone(), fleet.group_of(machine)?)));
        let selected = selected.filter(|(_, group)| is_selected(self, group) && !self.request.abort);
        let slots = selected.map(|(slot, _)| slot).collect();
        let (mut survey, mut unknown) = (PatchSurvey::default(), vec![]);
        for (slot, answer) in live.ask_many(Query::Patches, slots, AT_ONCE).await {
            let Some(node) = state.nodes.get(&slot) else { continue };
            let (reasons, why_unknown) = match answer.map(|text| Patches::parse(&text)) {
                Ok(patches) => (patches.list_reasons(), patches.unread),
                // It may be rebooting.
                Err(_) if node.is_out_of_service() => (vec!["was begun by an earlier run".into()], None),
                Err(error) => (vec![], Some(error.cause)),
            };
            unknown.extend(why_unknown.map(|why| format!("not all updates of {slot} are known: {why}")));
            if reasons.is_empty() {
                continue;
            }
            match Slot::role(&slot, &self.cluster) {
                Some(Role::Bastion) => survey.bastions.insert(slot, reasons),
                _ => self.behind.insert(node.instance.clone(), reasons),
            };
        }
        if let Some(what) = unknown.first().filter(|_| !self.request.force) {
            return Err(OperationError::Refused(vec![
                Diagnostic::new(what).next("fix that; or add --force, which installs the rest"),
            ]));
        }
        let new_images = Suggest::Update.of(&self.cluster.name).flag("--new-images");
        let scaled = self.cluster.scaled().map(|(group, ..)| group).filter(|group| is_selected(self, group));
        unknown.extend(scaled.map(|group| {
            format!("the Auto Scaling group {} is not patched; `{new_images}` gives it the newest image", group.name)
        }));
        Ok(Some(PatchSurvey { warnings: unknown, ..survey }))
    }

    /// After the maintenance window, only a machine that was begun is still finished.
    pub(crate) fn may_work_on(&self, node: Option<&Node>, now: Time) -> bool {
        self.deadline.is_none_or(|deadline| now < deadline) || node.is_some_and(Node::is_out_of_service)
    }

    /// The instances that are due, in batches that run one after the other. What was begun comes first, and then the control plane.
    /// One worker of each group goes alone before all others, so that a broken package stops at one machine.
    fn list_batches(&self, state: &State) -> Vec<Vec<String>> {
        let (mut begun, mut planes, mut first_workers, mut rest) = (vec![], vec![], BTreeMap::new(), vec![]);
        for (slot, node) in state.nodes.iter().filter(|(_, node)| self.behind.contains_key(&node.instance)) {
            let group = Slot::read(slot, &state.region).map(|slot| slot.group);
            let batch = match Slot::role(slot, &self.cluster) {
                _ if node.is_out_of_service() => &mut begun,
                Some(Role::Node) if first_workers.contains_key(&group) => &mut rest,
                Some(Role::Node) => first_workers.entry(group).or_default(),
                _ => &mut planes,
            };
            batch.push(node.instance.clone());
        }
        // The first one also returns patched machines to service, so it runs even if it is empty.
        let later = [planes].into_iter().chain(first_workers.into_values()).chain([rest]);
        [begun].into_iter().chain(later.filter(|batch| !batch.is_empty())).collect()
    }
}

/// Bastions come last, because all other machines are reached through them.
pub(crate) async fn roll(
    rollout: &Rollout,
    survey: &PatchSurvey,
    observer: &Observer<'_>,
    world: &Arc<World>,
) -> Result<(Outcome, End), OperationError> {
    let mut all = Outcome::default();
    survey.warnings.iter().for_each(|warning| (world.events)(Event::Note(format!("warning: {warning}"))));
    for batch in rollout.list_batches(&world.record.state()) {
        let mut part = rollout.clone();
        part.behind.retain(|instance, _| batch.contains(instance));
        let (outcome, end) = Box::pin(run::roll(&mut part, observer, Arc::clone(world), Arc::clone(&observer.inputs))).await?;
        let is_drain = |failed: &Failed| matches!(failed.action.work, Work::Node { task: NodeTask::Evict, .. });
        let has_blocked_drain =
            matches!(end, End::Blocked(_)) && !outcome.failed.is_empty() && outcome.failed.iter().all(is_drain);
        all.append(outcome);
        // Nothing was installed on that machine, and its evicted pods may have no other place.
        if has_blocked_drain {
            (part.request.abort, part.behind) = (true, BTreeMap::new());
            all.append(Box::pin(run::roll(&mut part, observer, Arc::clone(world), Arc::clone(&observer.inputs))).await?.0);
        }
        if end != End::Done {
            return Ok((all, end));
        }
    }
    for slot in survey.bastions.keys() {
        if !rollout.may_work_on(None, now(observer.env)) {
            break;
        }
        let plan = Plan { actions: vec![steps::task_on(NodeTask::Patch, slot, None, vec![])], ..Plan::default() };
        let outcome = run::tried(world, Arc::clone(&observer.inputs), &rollout.observed, &plan).await;
        let end = fetch::end_of(&outcome, |action| format!("{} cannot be patched", action.resource));
        all.append(outcome);
        if end != End::Done {
            return Ok((all, end));
        }
    }
    Ok((all, End::Done))
}
