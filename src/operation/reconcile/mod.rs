//! `reconcile`: the update, the upgrade and the roll that bring a cluster to its file.
//!
//! [`crate::rolling::stages`] decides their order. Each is the operation of that name, with its own lock. What is left is read from the
//! state, so the same command continues a run that has failed.

mod drains;
mod hops;
mod inputs;
mod review;
mod situation;
mod stages;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;

use super::roll::forecast::warn_of_drains;
use super::roll::{refuse_missing_logins, refuse_new_instances};
use super::{Prepared, Staging, UpdateRequest, UpgradeRequest, prepare_update, registered};
use crate::cluster::Packages;
use crate::plan::aws::images::newer::Images;
use crate::recipe::secrets::list_unreadable;
use crate::rolling::Time;
use crate::rolling::stages::{Hop, Outline, Situation, Stage, outline};
use crate::run::unfinished::{find, refuse_during};
use crate::run::{Env, Operation, OperationError, SpecFile, Unfinished};
use crate::spec::{SpecPaths, with_version};
pub use drains::Drain;
pub use inputs::Inputs;
pub use review::Review;
pub use stages::{Reconciled, apply_reconcile};

pub struct ReconcileRequest {
    pub spec: SpecFile,
    /// `--set` and `--unset` with their values. `spec` has them already.
    pub edits: Vec<String>,
    pub new_images: bool,
    pub force: bool,
    /// A dry run needs the value of no secret.
    pub is_dry_run: bool,
    /// No stage and no machine is begun from this time on.
    pub until: Option<Timestamp>,
    pub reviewed: Option<Arc<Review>>,
}

/// What is left of a run, as it is read before each stage.
pub struct Remainder {
    pub update: Prepared,
    situation: Situation,
    outline: Outline,
    pub drains: Vec<Drain>,
}

impl Remainder {
    fn new(update: Prepared, situation: Situation, passed: &[Stage]) -> Self {
        let outline = outline(&situation, passed);
        Self { drains: drains::summarize(&outline.evictions), update, situation, outline }
    }

    pub fn hops(&self) -> &[Hop] {
        &self.situation.hops
    }

    pub fn list_stages(&self) -> Vec<&'static str> {
        self.outline.tasks.iter().map(|task| task.name()).collect()
    }

    /// An unfinished operation keeps some edits of the file from being planned.
    pub fn is_partial(&self) -> bool {
        self.situation.is_blocked && self.situation.has_new_spec
    }
}

/// All stages, with what a person has to know of them.
pub struct ReconcilePlan {
    pub rest: Remainder,
    pub unfinished: Vec<Unfinished>,
    /// What the hops change, and what may stop them.
    pub notes: Vec<String>,
    /// For each group whose EC2NodeClass changes, what Karpenter then does.
    pub karpenter: Vec<String>,
    /// The resources that are deleted once the old machines are gone.
    pub later_deletions: BTreeSet<String>,
    pub warnings: Vec<String>,
    /// The warning that a hop goes to an older version.
    pub downgrade: Option<String>,
    /// Of the drains.
    pub seconds: Time,
    /// If the cluster has no state, the newest revision that a deleted one of its name has left in the store.
    former_revision: Option<u32>,
}

impl ReconcileRequest {
    fn name(&self) -> &str {
        &self.spec.cluster.name
    }

    fn build_staging(&self, basis: Option<&Prepared>) -> Staging {
        let premise = basis.map(|update| update.premise.clone());
        Staging { kubernetes: self.spec.cluster.kubernetes, defers_variables: self.is_dry_run, premise }
    }

    /// The update of all but the version, which only an upgrade may change.
    async fn build_update(&self, env: &Env, basis: Option<&Prepared>) -> Result<UpdateRequest, OperationError> {
        let live = env.store(self.name())?.load().await?.map(|held| held.state).filter(|state| state.has_run());
        let mut spec = self.spec.clone();
        if let Some(model) = live.as_ref().map(|state| &state.model).filter(|model| model.kubernetes != spec.cluster.kubernetes) {
            // A bundle holds one version, so the old one stays too.
            let mut typed = None;
            if let (Packages::Bundle(_), Packages::Bundle(_)) = (&model.packages, &spec.cluster.packages) {
                typed = SpecPaths::of(&registered(env, Some(self.name()), None).await?.spec).and_then(|stored| stored.bundle);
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
            force: self.force,
            reviewed: self.reviewed.clone(),
            staging: Some(self.build_staging(basis)),
            ..UpdateRequest::default()
        })
    }

    fn list_bundles(&self) -> Vec<std::path::PathBuf> {
        match &self.spec.cluster.packages {
            Packages::Bundle(directory) => vec![directory.clone()],
            Packages::Apt { .. } => vec![],
        }
    }

    fn build_upgrade(&self, replaced: BTreeSet<String>, basis: Option<&Prepared>) -> UpgradeRequest {
        UpgradeRequest {
            name: Some(self.name().to_owned()),
            to: self.spec.cluster.kubernetes,
            via: vec![],
            bundles: self.list_bundles(),
            force: self.force,
            replaced,
            until: self.until,
            staging: Some(self.build_staging(basis)),
        }
    }

    async fn plan_update(&self, env: &Env) -> Result<Prepared, OperationError> {
        Box::pin(prepare_update(env, &self.build_update(env, None).await?)).await
    }
}

/// The dry run. What a later stage would refuse whatever happens before it is refused here.
pub async fn prepare_reconcile(env: &Env, request: &ReconcileRequest) -> Result<ReconcilePlan, OperationError> {
    let update = request.plan_update(env).await?;
    let unfinished = list_unfinished(env, request, &update).await?;
    let mut situation = situation::read(env, request, &update).await?;
    let notes = Box::pin(hops::preview(env, request, &update, &mut situation)).await?;
    let (store, rest) = (env.store(request.name())?, Remainder::new(update, situation, &[]));
    let plan = ReconcilePlan {
        unfinished,
        notes,
        karpenter: drains::list_karpenter_replacements(&rest.update, &request.spec.cluster),
        later_deletions: situation::list_later_deletions(&rest),
        warnings: list_warnings(env, request, &rest).await,
        downgrade: hops::warn_of_downgrade(&store, request, &rest.update.state, rest.hops()).await,
        seconds: drains::estimate(&rest.outline.evictions, &rest.update, request.spec.cluster.kubernetes),
        former_revision: if rest.update.is_new { store.revisions().await?.pop() } else { None },
        rest,
    };
    if let Some(review) = &request.reviewed {
        review.admit(request, &plan)?;
    }
    // Otherwise the update would be applied, and only the roll refused.
    let Remainder { update, drains, .. } = &plan.rest;
    if !request.is_dry_run && update.plan.errors.is_empty() && drains.iter().any(|drain| drain.is_replaced) {
        refuse_new_instances(&update.cluster)?;
        refuse_missing_logins(&update.cluster, |group| {
            drains.iter().any(|drain| drain.is_replaced && drain.group == group.name)
        })?;
    }
    Ok(plan)
}

/// Of the variables that the run will need, and of the pods that it will evict.
async fn list_warnings(env: &Env, request: &ReconcileRequest, Remainder { update, outline, .. }: &Remainder) -> Vec<String> {
    let mut warnings = vec![];
    if !update.plan.errors.is_empty() || outline.tasks.is_empty() {
        return warnings;
    }
    if request.is_dry_run {
        let missing = BTreeSet::from_iter(list_unreadable(&update.cluster).into_iter().map(|(_, what)| what));
        warnings.extend(missing.into_iter().map(|what| format!("{what}; export it where this plan is applied")));
    }
    if !update.is_without_keys {
        let drained = drains::list_drained(&outline.evictions);
        warnings.extend(warn_of_drains(env, &update.state, &update.observed, &update.cluster, drained).await);
    }
    warnings
}

/// Refuses the operations that a person has begun and has to end.
async fn list_unfinished(env: &Env, request: &ReconcileRequest, update: &Prepared) -> Result<Vec<Unfinished>, OperationError> {
    let (store, state) = (env.store(request.name())?, &update.state);
    let begins_upgrade = !state.is_upgrading() && update.cluster.kubernetes != request.spec.cluster.kubernetes;
    let mut unfinished = vec![];
    for operation in Operation::ALL {
        match operation {
            Operation::CaRotation | Operation::KeyRotation | Operation::Restore if update.is_without_keys || !state.has_run() => {
            }
            Operation::Handover | Operation::Deletion | Operation::Stop | Operation::Restore => {
                refuse_during(operation, &store, state).await?
            }
            Operation::Trial | Operation::CaRotation if begins_upgrade => refuse_during(operation, &store, state).await?,
            _ => unfinished.extend(find(operation, &store, state).await?),
        }
    }
    Ok(unfinished)
}
