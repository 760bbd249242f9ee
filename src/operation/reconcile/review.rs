//! A saved plan of `reconcile`. It is a limit, not a script: each run plans again, and may do any part of what was reviewed.

use serde::{Deserialize, Serialize};

use super::{Drain, ReconcilePlan, ReconcileRequest, is_applied};
use crate::cluster::KubernetesVersion;
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::operation::Prepared;
use crate::plan::document::of_cluster;
use crate::plan::{Action, Plan, Verb, Work};
use crate::rolling::Time;
use crate::run::OperationError;
use crate::run::here::anywhere;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Review {
    /// Only the same release applies it.
    kubewright: String,
    /// SHA-256 of what the spec means, with the files that it names.
    spec: String,
    account: String,
    /// Null: the cluster had no state.
    lineage: Option<String>,
    /// The revision that was stored.
    revision: u32,
    pub new_images: bool,
    without_keys: bool,
    pub(super) update: Plan,
    upgrade: Vec<KubernetesVersion>,
    notes: Vec<String>,
    drains: Vec<Drain>,
    estimated_seconds: Time,
}

fn refuse(differences: Vec<String>) -> Result<(), OperationError> {
    let next =
        format!("save and review a new plan:  {}", Suggest::Reconcile.of_this_spec().option("--plan-out", "new-plan.json"));
    if differences.is_empty() {
        return Ok(());
    }
    let what = format!("the saved plan does not cover what is needed now: {}", differences.join("; "));
    Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]))
}

impl Review {
    pub fn new(request: &ReconcileRequest, plan: &ReconcilePlan) -> Self {
        let update = &plan.update;
        Self {
            kubewright: env!("CARGO_PKG_VERSION").into(),
            spec: sha256([&request.spec.bytes, of_cluster(&anywhere(&request.spec.cluster)).as_bytes()].concat()),
            account: update.account.id.clone(),
            lineage: update.basis.lineage.clone(),
            revision: update.state.revision,
            new_images: request.new_images,
            without_keys: update.is_without_keys,
            update: update.plan.clone(),
            upgrade: plan.hops.clone(),
            notes: plan.notes.clone(),
            drains: plan.drains.clone(),
            estimated_seconds: plan.seconds,
        }
    }

    pub(super) fn admit(&self, request: &ReconcileRequest, plan: &ReconcilePlan) -> Result<(), OperationError> {
        let now = Self::new(request, plan);
        let is_same_cluster = self.account == now.account && (self.lineage.is_none() || self.lineage == now.lineage);
        let is_same_spec = anywhere(&plan.update.state.model) == anywhere(&plan.update.cluster);
        let conditions = [
            (self.kubewright == now.kubewright, "another release of kubewright has made the plan"),
            (self.spec == now.spec, "the spec, or a file that it names, has changed"),
            (is_same_cluster, "the plan is of another account, or of another cluster with this name"),
            (self.revision == now.revision || is_same_spec, "another spec was applied meanwhile"),
            (now.upgrade.iter().all(|hop| self.upgrade.contains(hop)), "the upgrade has other versions"),
        ];
        let mut differences = Vec::from_iter(conditions.into_iter().filter(|(holds, _)| !holds).map(|(_, what)| what.to_owned()));
        // The actions of the update cover its removals.
        differences.extend(
            now.drains
                .iter()
                .filter(|drain| !drain.is_removed)
                .filter_map(|drain| self.describe_unreviewed_drain(&drain.group, drain.is_replaced)),
        );
        refuse(differences)?;
        // The machines of an unfinished roll are no work for an update, and drift must not keep it from finishing.
        let has_begun = self.revision != now.revision || plan.is_rolling() || plan.update.interrupted.is_some();
        if (has_begun && is_applied(&plan.update)) || plan.update.state.is_upgrading() {
            Ok(())
        } else {
            self.admit_update(&plan.update)
        }
    }

    /// Machines can become outdated during an earlier stage.
    pub(super) fn admit_roll(&self, now: &Plan) -> Result<(), OperationError> {
        let outdated = now.groups.iter().filter(|group| group.behind > 0 && group.role != "bastion");
        refuse(outdated.filter_map(|group| self.describe_unreviewed_drain(&group.name, !now.on_hosts)).collect())
    }

    fn describe_unreviewed_drain(&self, group: &str, is_replaced: bool) -> Option<String> {
        // An autoscaler may have filled a group that was empty.
        let was_empty = self.update.groups.iter().any(|size| size.name == group && size.want == 0);
        let is_reviewed =
            self.drains.iter().any(|drain| drain.group == group && !drain.is_removed && drain.is_replaced >= is_replaced);
        let how = if is_replaced { "replaced" } else { "drained" };
        (!was_empty && !is_reviewed).then(|| format!("the machines of {group} would be {how}"))
    }

    /// The update asks this again under its lock.
    pub(in crate::operation) fn admit_update(&self, now: &Prepared) -> Result<(), OperationError> {
        refuse(self.list_unreviewed(now))
    }

    /// The first few changes of an update that this plan lacks.
    pub(super) fn list_unreviewed(&self, now: &Prepared) -> Vec<String> {
        let has_begun = now.state.revision != self.revision && now.state.applied != now.state.revision;
        let actions = now.plan.actions.iter().filter(|action| !self.covers(action, has_begun));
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
