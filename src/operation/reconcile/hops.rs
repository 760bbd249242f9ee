//! What a dry run says about the hops of its upgrade.

use futures::future::join_all;

use super::ReconcileRequest;
use crate::cluster::policy::support::{UNKNOWN_PATCH, warn_of_untested_version};
use crate::diagnostic::Diagnostic;
use crate::operation::Prepared;
use crate::operation::state::history::find_origin_of_version;
use crate::operation::update::planning::check_packages;
use crate::operation::upgrade::preview_upgrade;
use crate::plan::checks::CheckResult;
use crate::recorded::State;
use crate::rolling::stages::{Hop, Situation, Stage, next_stage};
use crate::rolling::upgrade::changes;
use crate::run::{Env, OperationError};
use crate::store::ClusterStore;

/// Returns the notes on the hops, and gives the machines the versions that they report.
pub(super) async fn preview(
    env: &Env,
    request: &ReconcileRequest,
    update: &Prepared,
    situation: &mut Situation,
) -> Result<Vec<String>, OperationError> {
    if situation.hops.is_empty() {
        return Ok(vec![]);
    }
    let mut notes = check_versions(env, update, &situation.hops).await;
    if update.is_without_keys {
        notes.extend(situation.hops.iter().flat_map(|hop| changes(hop.from, hop.to, None)));
        return Ok(notes);
    }
    // An earlier stage may cure what stops the upgrade now, such as a dead machine or a closed firewall.
    let may_change = next_stage(situation, &[]).is_some_and(|(stage, _)| stage != Stage::Upgrade);
    let upgrade = request.build_upgrade(situation.list_replaced_by_upgrade(), None);
    let preview = match Box::pin(preview_upgrade(env, &upgrade, &update.cluster)).await {
        Err(error) if may_change => {
            notes.push(format!("warning: the upgrade cannot be checked yet: {}", Diagnostic::from(&error).what));
            return Ok(notes);
        }
        preview => preview?,
    };
    for seen in preview.view.machines.iter().filter(|seen| !seen.upgrade_begun) {
        let same = situation.machines.iter_mut().filter(|machine| machine.instance == seen.instance);
        same.for_each(|machine| machine.kubernetes = seen.kubelet);
    }
    for hop in preview.hops {
        notes.extend(hop.changes);
        match hop.end.stop() {
            Some(stop) if may_change => notes.push(format!("warning: as things are now, the upgrade would stop: {}", stop.what)),
            Some(stop) => return Err(OperationError::Refused(vec![stop.clone()])),
            None => {}
        }
    }
    Ok(notes)
}

/// What the plan of a new cluster would say of each version.
async fn check_versions(env: &Env, update: &Prepared, hops: &[Hop]) -> Vec<String> {
    let each = hops.iter().map(async |hop| {
        let untested = warn_of_untested_version(hop.to);
        match check_packages(env, &update.cluster, hop.to).await {
            CheckResult::Failed(missing) | CheckResult::Refused(missing) => Some(missing),
            CheckResult::Passed => untested.filter(|warning| !warning.starts_with(UNKNOWN_PATCH)),
            CheckResult::NotChecked(_) => untested,
        }
    });
    join_all(each).await.into_iter().flatten().map(|warning| format!("warning: {warning}")).collect()
}

pub(super) async fn warn_of_downgrade(
    store: &ClusterStore,
    request: &ReconcileRequest,
    state: &State,
    hops: &[Hop],
) -> Option<String> {
    let hop = hops.iter().find(|hop| hop.is_downgrade())?;
    let (Hop { from, to, .. }, file) = (hop, &request.spec.file);
    let what = format!("Kubernetes goes back from {from} to {to}, because {file} has the older version");
    if hop.is_begun {
        return Some(format!("{what}; an earlier run has begun that."));
    }
    let origin = find_origin_of_version(store, state).await.map(|origin| format!(" The cluster got {from} in {origin}."));
    Some(format!("{what}.{} To keep {from}, write it into the file.", origin.unwrap_or_default()))
}
