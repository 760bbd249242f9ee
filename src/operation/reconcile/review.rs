//! A plan of `reconcile` as a limit, not a script: a run plans again before each stage, and may do any part of what was reviewed.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Drain, Inputs, ReconcilePlan, ReconcileRequest, Remainder};
use crate::cluster::{KubernetesVersion, Packages};
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::operation::Prepared;
use crate::operation::roll::REQUESTED_WITH_ALL;
use crate::plan::document::of_cluster;
use crate::plan::{Action, Plan, Verb, Work};
use crate::recorded::{Run, State, read_verb};
use crate::rolling::Time;
use crate::rolling::stages::Hop;
use crate::run::OperationError;
use crate::run::here::anywhere;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// The fields with a default are those that 0.3.0 lacks. Its plans have to open, so that the refusal can name the release.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Review {
    /// Only the same release applies it.
    kubewright: String,
    #[serde(default)]
    pub inputs: Inputs,
    /// SHA-256 of what the spec means, with the files that it names.
    spec: String,
    account: String,
    /// Null: the cluster had no state.
    lineage: Option<String>,
    /// The revision that was stored.
    revision: u32,
    /// How many revisions its stages store, at most.
    #[serde(default)]
    new_revisions: usize,
    /// As [`ReconcilePlan::former_revision`].
    #[serde(default)]
    former_revision: Option<u32>,
    #[serde(default)]
    last_run: Option<Run>,
    pub new_images: bool,
    without_keys: bool,
    /// As [`Remainder::is_partial`].
    #[serde(default)]
    pub(super) is_partial: bool,
    #[serde(default)]
    stages: Vec<String>,
    pub(super) update: Plan,
    /// The targets of `hops`.
    upgrade: Vec<KubernetesVersion>,
    #[serde(default)]
    hops: Vec<Hop>,
    notes: Vec<String>,
    drains: Vec<Drain>,
    #[serde(default)]
    karpenter: Vec<String>,
    #[serde(default)]
    later_deletions: BTreeSet<String>,
    #[serde(default)]
    warnings: Vec<String>,
    estimated_seconds: Time,
}

pub(super) fn refuse(differences: Vec<String>) -> Result<(), OperationError> {
    let next =
        format!("save and review a new plan:  {}", Suggest::Reconcile.of_this_spec().option("--plan-out", "new-plan.json"));
    if differences.is_empty() {
        return Ok(());
    }
    let what = format!("the saved plan does not cover what is needed now: {}", differences.join("; "));
    Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]))
}

fn count_new_hops(hops: &[Hop]) -> usize {
    hops.iter().filter(|hop| !hop.is_begun).count()
}

impl Review {
    pub fn new(request: &ReconcileRequest, plan: &ReconcilePlan) -> Self {
        let Remainder { update, situation, drains, .. } = &plan.rest;
        // An upgrade stores the path of its bundle in full, and the last update stores it as the file has it.
        let retypes = matches!(update.cluster.packages, Packages::Bundle(_)) && !situation.hops.is_empty();
        let mut drains = drains.clone();
        // Whichever of its nodes stays may need the roll.
        if situation.has_extra_control_plane() {
            for drain in
                drains.iter_mut().filter(|drain| update.cluster.group(&drain.group).is_some_and(|one| one.role.serves_api()))
            {
                let own = situation.machines.iter().filter(|machine| machine.group == drain.group);
                drain.instances.extend(own.map(|machine| machine.instance.clone()));
            }
        }
        Self {
            kubewright: env!("CARGO_PKG_VERSION").into(),
            inputs: Inputs::new(request),
            spec: sha256([&request.spec.bytes, of_cluster(&anywhere(&request.spec.cluster)).as_bytes()].concat()),
            account: update.account.id.clone(),
            lineage: update.basis.lineage.clone(),
            revision: update.state.revision,
            new_revisions: usize::from(update.new_revision) + count_new_hops(&situation.hops) + usize::from(retypes),
            former_revision: plan.former_revision,
            last_run: update.state.last_run.clone(),
            new_images: request.new_images,
            without_keys: update.is_without_keys,
            is_partial: plan.rest.is_partial(),
            stages: plan.rest.list_stages().into_iter().map(String::from).collect(),
            update: update.plan.clone(),
            upgrade: situation.hops.iter().map(|hop| hop.to).collect(),
            hops: situation.hops.clone(),
            notes: plan.notes.clone(),
            drains,
            karpenter: plan.karpenter.clone(),
            later_deletions: plan.later_deletions.clone(),
            warnings: plan.downgrade.iter().chain(&plan.warnings).cloned().collect(),
            estimated_seconds: plan.seconds,
        }
    }

    /// Before a run changes anything.
    pub(super) fn admit(&self, request: &ReconcileRequest, plan: &ReconcilePlan) -> Result<(), OperationError> {
        let (now, rest) = (Self::new(request, plan), &plan.rest);
        if self.kubewright != now.kubewright {
            return refuse(vec!["another release of kubewright has made the plan".into()]);
        }
        if self.spec != now.spec && self.inputs.edits != now.inputs.edits {
            let what = format!("the saved plan does not cover what is needed now: {}", self.inputs.explain_change(&now.inputs));
            let next = "repeat the command with the plan's own --set and --unset, or save and review a new plan";
            return Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
        }
        if self.spec != now.spec {
            return refuse(vec![self.inputs.explain_change(&now.inputs)]);
        }
        if self.account != now.account || (self.lineage.is_some() && self.lineage != now.lineage) {
            return refuse(vec!["the plan is of another account, or of another cluster with this name".into()]);
        }
        if rest.update.is_new && self.former_revision != now.former_revision {
            return refuse(vec!["the cluster was created and deleted meanwhile".into()]);
        }
        refuse(self.list_overtaking(rest))?;
        refuse(self.list_unreviewed_drains(rest, self.is_finished(rest)))?;
        // The machines of an unfinished roll are no work for an update, and drift must not keep it from finishing.
        let is_rolling = rest.situation.unfinished_roll.is_some() || rest.situation.has_extra_control_plane();
        let has_begun = self.revision != now.revision || is_rolling || rest.update.interrupted.is_some();
        if (has_begun && rest.situation.is_applied) || rest.situation.is_upgrading {
            Ok(())
        } else {
            self.admit_update(&rest.update)
        }
    }

    fn count_stored_since(&self, state: &State) -> usize {
        state.history.iter().filter(|origin| origin.revision > self.revision).count()
    }

    /// How the cluster has left the way from this plan's start to its file. Revisions are counted, because others may have come back.
    pub(super) fn list_overtaking(&self, now: &Remainder) -> Vec<String> {
        let Prepared { state, cluster, .. } = &now.update;
        let (stored, lacks_file) = (self.count_stored_since(state), anywhere(&state.model) != anywhere(cluster));
        let needed = usize::from(lacks_file) + count_new_hops(now.hops());
        let mut differences = vec![];
        if stored + needed > self.new_revisions || (stored > 0 && lacks_file && !self.is_partial) {
            let origin = state.history.last().map(|origin| format!(", last in {origin}"));
            differences.push(format!("another spec was applied meanwhile{}", origin.unwrap_or_default()));
        }
        // Machines that wait for a later hop keep an earlier start, so a begun hop is known by its target.
        let is_reviewed = |hop: &&Hop| self.hops.iter().any(|own| own.to == hop.to && (own.from == hop.from || hop.is_begun));
        let others = now.hops().iter().filter(|hop| !is_reviewed(hop));
        differences.extend(others.map(|Hop { from, to, .. }| format!("Kubernetes would go from {from} to {to}")));
        differences
    }

    /// Whether a run has carried this plan out. What differs from the file after that has another cause.
    pub(super) fn is_finished(&self, now: &Remainder) -> bool {
        let (state, situation) = (&now.update.state, &now.situation);
        let applies = |run: &Run| matches!(read_verb(&run.command), Some(Suggest::Reconcile | Suggest::Update | Suggest::Apply));
        let has_run = self.count_stored_since(state) > 0
            || (state.last_run != self.last_run && state.last_run.as_ref().is_some_and(|run| run.finished && applies(run)));
        let named = BTreeSet::from_iter(self.drains.iter().flat_map(|drain| &drain.instances));
        let has_drains = now.drains.iter().flat_map(|drain| &drain.instances).any(|instance| named.contains(instance));
        let is_at_rest = situation.hops.is_empty() && situation.unfinished_roll.is_none() && !situation.is_blocked;
        has_run && situation.is_applied && is_at_rest && !has_drains
    }

    /// The removals of an update are left out, because its actions name them.
    pub(super) fn list_unreviewed_drains(&self, now: &Remainder, is_finished: bool) -> Vec<String> {
        let mut differences = vec![];
        for drain in &now.drains {
            let group = &drain.group;
            let reviewed = Vec::from_iter(self.drains.iter().filter(|reviewed| reviewed.group == *group));
            let how = if drain.is_replaced { "replaced" } else { "drained" };
            if drain.is_removed {
                let is_rolled = now.situation.unfinished_roll.is_some() || now.situation.has_extra_control_plane();
                if is_rolled && reviewed.is_empty() && now.situation.is_applied {
                    differences.push(format!("machines of {group} would be drained, to finish another roll"));
                }
                continue;
            }
            // An autoscaler may have launched machines, also into a group that was empty.
            let is_scaled = now.update.cluster.group(group).is_some_and(|group| group.scaling().is_some());
            let was_empty = self.update.groups.iter().any(|size| size.name == *group && size.want == 0);
            let is_as_strong = |reviewed: &&Drain| {
                let is_requested = |drain: &Drain| drain.reasons.contains(REQUESTED_WITH_ALL);
                (reviewed.is_replaced || reviewed.is_removed) >= drain.is_replaced
                    && is_requested(reviewed) >= is_requested(drain)
            };
            let is_named = |instance: &&String| reviewed.iter().any(|reviewed| reviewed.instances.contains(*instance));
            if is_finished || !(was_empty || reviewed.iter().any(is_as_strong)) {
                differences.push(format!("the machines of {group} would be {how}"));
            } else if let Some(other) = drain.instances.iter().find(|instance| !is_scaled && !is_named(instance)) {
                differences.push(format!("{other} of {group} would be {how}"));
            }
        }
        differences
    }

    /// The update asks this again under its lock.
    pub(in crate::operation) fn admit_update(&self, now: &Prepared) -> Result<(), OperationError> {
        refuse(self.list_unreviewed(now, false))
    }

    /// The first few changes of an update that this plan lacks, or has made already.
    pub(super) fn list_unreviewed(&self, now: &Prepared, is_finished: bool) -> Vec<String> {
        let has_begun = now.state.revision != self.revision && now.state.applied != now.state.revision;
        let is_later =
            |action: &Action| action.verb == Verb::Delete && self.later_deletions.contains(&action.resource.to_string());
        let is_covered = |action: &Action| is_later(action) || (!is_finished && self.covers(action, has_begun));
        let actions = now.plan.actions.iter().filter(|action| !is_covered(action));
        let mut differences = Vec::from_iter(actions.map(|action| format!("`{}` is new or has changed", action.id)));
        let dead = now.plan.dead.iter().filter(|dead| self.update.dead.iter().all(|known| known.instance != dead.instance));
        differences.extend(dead.map(|dead| format!("{} {}", dead.slot, dead.why)));
        let images =
            now.plan.images.iter().filter(|(key, image)| self.update.images.get(*key).is_some_and(|known| known != *image));
        differences.extend(images.map(|(key, image)| format!("{key} is {} now", image.id)));
        if now.plan.etcd_source.is_some() && now.plan.etcd_source != self.update.etcd_source {
            differences.push("etcd would be restored".into());
        }
        differences.truncate(10);
        differences
    }

    fn covers(&self, action: &Action, has_begun: bool) -> bool {
        // The plan has said that it could not compare them.
        if self.without_keys && matches!(action.work, Work::Node { task: NodeTask::Label, .. }) {
            return true;
        }
        self.update.actions.iter().filter(|reviewed| reviewed.resource == action.resource).any(|reviewed| {
            // A new cluster gets its uid only when it is created.
            let is_same = self.lineage.is_none() || action.details.iter().all(|line| reviewed.details.contains(line));
            // Other actions finish a half-made create or delete.
            let is_rest = matches!(reviewed.verb, Verb::Create | Verb::Delete)
                && (action.verb != Verb::Delete || action.id.twin().is_some());
            (reviewed.id == action.id && is_same) || (has_begun && (is_rest || reviewed.id == action.id))
        })
    }
}
