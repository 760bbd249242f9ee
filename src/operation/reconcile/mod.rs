//! `reconcile`: the update, the upgrade and the roll that bring a cluster to its file.
//!
//! Each stage is the operation of that name, with its own plan and lock. What is left is read from the state, so the same
//! command continues a run that has failed.

mod drains;
mod review;
mod stages;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::forecast::warn_of_drains;
use super::rolling::{list_bundles, preview_upgrade};
use super::{Prepared, UpdateRequest, UpgradeRequest, prepare_update, registered};
use crate::cluster::{KubernetesVersion, Packages, Role, UpgradeBy};
use crate::diagnostic::Diagnostic;
use crate::plan::images::newer::Images;
use crate::rolling::Time;
use crate::rolling::upgrade::{blocks, changes, course};
use crate::run::unfinished::{find, refuse_during};
use crate::run::{Env, Operation, OperationError, SpecFile, Unfinished};
use crate::spec::{Typed, with_version};
use drains::{add_drains, add_removals, list_drained};
pub use review::Review;
pub use stages::{Reconciled, apply_reconcile};

pub struct ReconcileRequest {
    pub spec: SpecFile,
    pub new_images: bool,
    /// No stage and no machine is begun from this time on.
    pub until: Option<Timestamp>,
    pub reviewed: Option<Arc<Review>>,
}

/// The machines of one group that are drained.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Drain {
    pub group: String,
    pub machines: u32,
    pub is_replaced: bool,
    /// The update takes them out of the cluster, and no machine takes their slots.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_removed: bool,
    /// How often each one is drained.
    pub times: usize,
    pub reasons: BTreeSet<String>,
}

/// All stages, as far as they can be known beforehand.
pub struct ReconcilePlan {
    pub update: Prepared,
    pub unfinished: Vec<Unfinished>,
    pub hops: Vec<KubernetesVersion>,
    /// What the hops change, and what may stop them.
    pub notes: Vec<String>,
    pub drains: Vec<Drain>,
    /// About the pods that they evict.
    pub warnings: Vec<String>,
    /// Of the upgrade and the roll.
    pub seconds: Time,
}

impl ReconcilePlan {
    pub fn is_empty(&self) -> bool {
        !has_work(&self.update) && self.hops.is_empty() && self.drains.is_empty() && !self.is_rolling()
    }

    fn is_rolling(&self) -> bool {
        has_surplus(&self.update) || self.unfinished.iter().any(|one| one.operation == Operation::RollingUpdate)
    }
}

/// An interrupted roll has left an extra control-plane node, and no update is possible beside it.
fn has_surplus(update: &Prepared) -> bool {
    update.plan.blocked_by.is_some() && !update.state.is_upgrading()
}

fn is_applied(update: &Prepared) -> bool {
    !update.new_revision && update.new_images.is_empty() && update.state.applied == update.state.revision
}

fn has_work(update: &Prepared) -> bool {
    !update.plan.is_empty() || !is_applied(update) || update.plan.unanswered > 0
}

impl ReconcileRequest {
    fn name(&self) -> &str {
        &self.spec.cluster.name
    }

    /// The update of all but the version, which only an upgrade may change.
    async fn build_update(&self, env: &Env) -> Result<UpdateRequest, OperationError> {
        let live = env.store(self.name())?.load().await?.map(|held| held.state).filter(|state| state.has_run());
        let mut spec = self.spec.clone();
        if let Some(model) = live.as_ref().map(|state| &state.model).filter(|model| model.kubernetes != spec.cluster.kubernetes) {
            // A bundle holds one version, so the old one stays too.
            let mut typed = None;
            if let (Packages::Bundle(_), Packages::Bundle(_)) = (&model.packages, &spec.cluster.packages) {
                typed = Typed::of(&registered(env, Some(self.name()), None).await?.spec).and_then(|stored| stored.bundle);
                spec.cluster.packages = model.packages.clone();
            }
            spec.bytes =
                with_version(&spec.bytes, model.kubernetes, typed.as_deref().map(Path::new)).map_err(OperationError::Failed)?;
            spec.cluster.kubernetes = model.kubernetes;
        }
        let has_reviewed_images =
            self.reviewed.as_ref().zip(live.as_ref()).is_some_and(|(review, state)| review.update.images == state.images);
        let images = if self.new_images && !has_reviewed_images { Images::Newest } else { Images::Pinned };
        Ok(UpdateRequest {
            spec: Some(spec),
            create: live.is_none(),
            images,
            reviewed: self.reviewed.clone(),
            is_followed_by_roll: true,
            ..UpdateRequest::default()
        })
    }

    async fn plan_update(&self, env: &Env) -> Result<Prepared, OperationError> {
        let mut update = Box::pin(prepare_update(env, &self.build_update(env).await?)).await?;
        // The operation that blocks the update is either finished first, or refused by `prepare_reconcile`.
        let plan = &mut update.plan;
        plan.errors.retain(|error| Some(error) != plan.blocked_by.as_ref());
        Ok(update)
    }

    /// Workers that need new instances anyway get the new version with them, so they are drained once.
    fn build_upgrade(&self, update: &Prepared) -> UpgradeRequest {
        let is_behind = |name: &String| !update.plan.on_hosts && update.plan.behind.iter().any(|behind| behind.group == *name);
        let in_place = update.cluster.groups_of(Role::Node).filter(|group| group.rolling_update.upgrade != UpgradeBy::Replace);
        let replaced = match update.state.is_upgrading() {
            true => update.state.replaced_by_upgrade.clone(),
            false => in_place.map(|group| group.name.clone()).filter(is_behind).collect(),
        };
        let bundles = match &self.spec.cluster.packages {
            Packages::Bundle(directory) => vec![directory.clone()],
            Packages::Apt { .. } => vec![],
        };
        let (name, to) = (Some(self.name().to_owned()), self.spec.cluster.kubernetes);
        UpgradeRequest { name, to, via: vec![], bundles, force: false, replaced, until: self.until, is_stage: true }
    }
}

/// The dry run. What a later stage would refuse whatever happens before it is refused here.
pub async fn prepare_reconcile(env: &Env, request: &ReconcileRequest) -> Result<ReconcilePlan, OperationError> {
    let update = request.plan_update(env).await?;
    let (store, state) = (env.store(request.name())?, &update.state);
    let is_upgrade = state.is_upgrading() || update.cluster.kubernetes != request.spec.cluster.kubernetes;
    let mut unfinished = vec![];
    for operation in Operation::ALL {
        match operation {
            Operation::CaRotation | Operation::KeyRotation | Operation::Restore if update.is_without_keys || !state.has_run() => {
            }
            // A person has begun these, and decides how they end.
            Operation::Handover | Operation::Deletion | Operation::Stop | Operation::Restore => {
                refuse_during(operation, &store, state).await?
            }
            Operation::Trial | Operation::CaRotation if is_upgrade && !state.is_upgrading() => {
                refuse_during(operation, &store, state).await?
            }
            _ => unfinished.extend(find(operation, &store, state).await?),
        }
    }
    let upgrade = request.build_upgrade(&update);
    let mut plan =
        ReconcilePlan { update, unfinished, hops: vec![], notes: vec![], drains: vec![], warnings: vec![], seconds: 0 };
    if is_upgrade && plan.update.plan.errors.is_empty() {
        add_hops(env, &upgrade, &mut plan).await?;
    }
    add_removals(&mut plan);
    add_drains(&upgrade, &mut plan);
    if !plan.update.is_without_keys && plan.update.plan.errors.is_empty() {
        let Prepared { state, observed, cluster, .. } = &plan.update;
        plan.warnings = warn_of_drains(env, state, observed, cluster, list_drained(&plan)).await;
    }
    if let Some(review) = &request.reviewed {
        review.admit(request, &plan)?;
    }
    Ok(plan)
}

async fn add_hops(env: &Env, upgrade: &UpgradeRequest, plan: &mut ReconcilePlan) -> Result<(), OperationError> {
    let Prepared { cluster, state, .. } = &plan.update;
    let mut from = state.upgrading_from().unwrap_or(cluster.kubernetes);
    let bundled = Vec::from_iter(list_bundles(state, &upgrade.bundles).map_err(OperationError::Failed)?.into_keys());
    let no_way = |why| OperationError::NoWay { cluster: cluster.name.clone(), to: upgrade.to, why };
    plan.hops = course(cluster, from, None, upgrade.to, &[], &bundled).map_err(no_way)?;
    if let Some(what) = plan.hops.iter().flat_map(|to| blocks(cluster, *to)).next() {
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next("remove it from the file")]));
    }
    if plan.update.is_without_keys {
        plan.notes = plan.hops.iter().flat_map(|to| changes(std::mem::replace(&mut from, *to), *to, None)).collect();
        return Ok(());
    }
    // An earlier stage may cure what stops the upgrade now, such as a dead machine or a closed firewall.
    let may_change = has_work(&plan.update) || plan.is_rolling();
    let hops = match Box::pin(preview_upgrade(env, upgrade, cluster)).await {
        Err(error) if may_change => {
            plan.notes.push(format!("warning: the upgrade cannot be checked yet: {}", Diagnostic::from(&error).what));
            vec![]
        }
        preview => preview?.hops,
    };
    for hop in hops {
        plan.notes.extend(hop.changes);
        match hop.end.stop() {
            Some(stop) if may_change => {
                plan.notes.push(format!("warning: as things are now, the upgrade would stop: {}", stop.what))
            }
            Some(stop) => return Err(OperationError::Refused(vec![stop.clone()])),
            None => {}
        }
    }
    Ok(())
}
