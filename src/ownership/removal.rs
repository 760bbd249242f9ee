//! What is deleted when it leaves the spec.

use std::collections::BTreeSet;

use super::Decision;
use super::survey::{CRD, LiveObject, ObjectName, RELEASE, RETIRED, Release, Survey};

/// These hold data, or other objects.
const KEPT_KINDS: [&str; 4] = ["Namespace", CRD, "PersistentVolume", "PersistentVolumeClaim"];

/// Of an object that the ledger names.
pub(super) fn is_deletable(object: &LiveObject) -> bool {
    object.release().is_none() && (!object.has_managers() || object.is_managed_by("kubewright"))
}

/// Earlier versions dropped a release from the ledger's `releases` although its uninstall had failed.
pub(super) fn is_own_release(survey: &Survey, release: &Release) -> bool {
    survey.own_releases.contains(release)
        || survey.find_status(release) == Some("uninstalling")
            && survey.list_release_claims(release).any(|addon| addon == RETIRED)
}

/// Whether this update uninstalls a release: its add-on has left the spec, or is the one that moves.
pub(super) fn is_leaving(survey: &Survey, release: &Release) -> bool {
    survey.own_releases.contains(release) && (release.name == survey.addon || !survey.wanted.contains(&release.name))
}

pub(super) fn uninstall(survey: &Survey, release: &Release) -> Vec<Decision> {
    let Release { namespace, name } = release.clone();
    let decision = if is_own_release(survey, release) {
        Some(Decision::Remove(ObjectName { kind: RELEASE.into(), namespace, name }))
    } else {
        let why = "because kubewright has no record of installing it";
        let warning = format!("the release {name} stays, {why}; to remove it: helm uninstall {name} -n {namespace}");
        survey.find_status(release).map(|_| Decision::Warn(warning))
    };
    decision.into_iter().chain([Decision::Forget(release.clone())]).collect()
}

/// Uninstalls the add-on's releases outside of this namespace. Later they would take along the objects that both have.
pub(super) fn vacate(survey: &Survey, kept: Option<&str>) -> Vec<Decision> {
    let releases = survey.claims.iter().filter_map(|(_, object)| object.as_release());
    let others: BTreeSet<Release> =
        releases.filter(|one| one.name == survey.addon && Some(one.namespace.as_str()) != kept).collect();
    others.iter().flat_map(|release| uninstall(survey, release)).collect()
}

/// Removes retired objects that no add-on has, the last first.
pub(super) fn prune(survey: &Survey) -> Vec<Decision> {
    let wanted: BTreeSet<&ObjectName> = survey.claims.iter().filter(|(addon, _)| addon != RETIRED).map(|(_, one)| one).collect();
    let surplus = survey.claims.iter().rev().map(|(_, one)| one).filter(|one| !wanted.contains(one));
    let mut decisions = vec![];
    for object in surplus.filter(|one| !KEPT_KINDS.contains(&one.kind.as_str())) {
        if let Some(release) = object.as_release() {
            decisions.extend(uninstall(survey, &release));
        }
        // An object of the whole cluster is the same whatever namespace a manifest gives it.
        let Some(live) = survey.find_live(object).filter(|live| survey.list_claims(live).all(|addon| addon == RETIRED)) else {
            continue;
        };
        decisions.push(match is_deletable(live) {
            true => Decision::Remove(object.clone()),
            false => Decision::Warn(format!("{live} is not deleted, because somebody else manages it")),
        });
    }
    decisions
}

/// The candidates are webhooks that do not answer. Those that this update removes anyway go first.
pub(super) fn select_leaving_webhooks(survey: &Survey) -> Vec<Decision> {
    let have_left = |claims: Vec<&str>| !claims.is_empty() && claims.iter().all(|addon| !survey.wanted.contains(*addon));
    let leaves = |webhook: &LiveObject| match webhook.release() {
        Some(release) => survey.own_releases.contains(&release) && have_left(survey.list_release_claims(&release).collect()),
        None => is_deletable(webhook) && have_left(survey.list_claims(webhook).collect()),
    };
    survey.candidates.iter().filter(|one| survey.find_live(one).is_some_and(leaves)).cloned().map(Decision::Remove).collect()
}
