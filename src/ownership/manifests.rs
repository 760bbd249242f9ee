//! Which objects of a manifest, or of a chart's `crds` directories, are applied.

use super::removal::{is_deletable, is_leaving, vacate};
use super::survey::{CRD, LiveObject, Release, Survey};
use super::{Decision, summarize};

/// Helm creates CRDs, waits up to a minute for them, and then stores the first revision.
const SECONDS_BEFORE_INSTALL: i64 = 90;

pub(super) fn select_objects(survey: &Survey) -> Result<Vec<Decision>, String> {
    let existing = survey.candidates.iter().filter_map(|candidate| survey.find_live(candidate));
    let is_foreign = |object: &&LiveObject| !["Namespace", CRD].contains(&object.kind.as_str()) && !is_own_object(survey, object);
    let foreign: Vec<String> = existing.filter(is_foreign).map(ToString::to_string).collect();
    if !foreign.is_empty() && !survey.has("take_over") {
        let table = if is_built_in(survey) { "[features]" } else { "the add-on" };
        return Err(format!(
            "add-on {} would overwrite what somebody else has created: {}; to take that over, add take_over = true to {table}",
            survey.addon,
            summarize(&foreign)
        ));
    }
    Ok(select(survey, |object| object.kind == CRD).into_iter().chain(vacate(survey, None)).collect())
}

pub(super) fn select_crds(survey: &Survey) -> Vec<Decision> {
    select(survey, |object| object.kind != "Namespace")
}

/// No add-on of a user's has a dot in its name.
fn is_built_in(survey: &Survey) -> bool {
    survey.addon.contains('.')
}

/// All candidates but the CRDs of other owners.
fn select(survey: &Survey, counts_as_crd: fn(&LiveObject) -> bool) -> Vec<Decision> {
    let (mut decisions, mut spared) = (vec![], vec![]);
    for (number, candidate) in (1..).zip(&survey.candidates) {
        let live = survey.find_live(candidate);
        if live.is_some_and(|object| counts_as_crd(object) && !survey.has("take_over_crds") && !is_own_crd(survey, object)) {
            spared.push(candidate.name.clone());
            continue;
        }
        decisions.push(Decision::Apply(number));
        if live.is_none_or(|object| survey.list_claims(object).next().is_some() && is_deletable(object)) {
            decisions.push(Decision::Claim(number));
        }
    }
    if !spared.is_empty() {
        let way = if is_built_in(survey) { "" } else { "; take_over_crds = true overwrites them" };
        let names = summarize(&spared);
        decisions.push(Decision::Warn(format!("add-on {} leaves CRDs of other owners as they are: {names}{way}", survey.addon)));
    }
    decisions
}

fn is_own_object(survey: &Survey, object: &LiveObject) -> bool {
    // An edit by hand may have taken every field.
    let is_listed = survey.list_claims(object).any(|addon| !object.has_managers() || survey.applied.contains(addon));
    // Objects may move from a chart that leaves into a manifest.
    is_listed || object.release().map_or_else(|| object.is_managed_by("kubewright"), |release| is_leaving(survey, &release))
}

/// A CRD has one owner, also among add-ons.
fn is_own_crd(survey: &Survey, crd: &LiveObject) -> bool {
    if let Some(addon) = crd.applied_by() {
        return addon == survey.addon && crd.is_managed_by("kubewright");
    }
    if let Some(release) = crd.release() {
        return release.name == survey.addon && survey.own_releases.contains(&release) && crd.is_managed_by("helm");
    }
    // Earlier versions did not annotate CRDs, and left those of subcharts to Helm.
    if survey.list_claims(crd).next().is_some() {
        return crd.is_managed_by("kubewright") && survey.list_claims(crd).any(|addon| addon == survey.addon);
    }
    let release = Release { namespace: survey.namespace.clone(), name: survey.addon.clone() };
    survey.own_releases.contains(&release) && (crd.is_managed_by("kubewright") || came_with(survey, crd, &release))
}

fn came_with(survey: &Survey, crd: &LiveObject, release: &Release) -> bool {
    let Ok(created) = crd.created.parse::<jiff::Timestamp>() else { return false };
    let next = survey.installs.iter().find(|(time, _)| *time >= created);
    crd.is_managed_by("helm")
        && next.is_some_and(|(time, first)| first == release && time.as_second() - created.as_second() <= SECONDS_BEFORE_INSTALL)
}
