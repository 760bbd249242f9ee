//! Whether a chart may be installed, and what has to make room for it.

use std::collections::BTreeSet;

use super::removal::{is_leaving, is_own_release, uninstall, vacate};
use super::survey::{Release, Survey};
use super::{Decision, summarize};

fn name_release(survey: &Survey) -> Release {
    Release { namespace: survey.namespace.clone(), name: survey.addon.clone() }
}

pub(super) fn check_release(survey: &Survey) -> Result<Vec<Decision>, String> {
    let release = name_release(survey);
    let Release { namespace, name } = &release;
    let copy = format!("copy its values into the spec (helm get values {name} -n {namespace})");
    match survey.find_status(&release) {
        None => Ok("new"),
        Some(_) if is_own_release(survey, &release) => Ok("own"),
        Some(_) if !survey.has("take_over") => Err(format!(
            "the namespace {namespace} has a release {name} that kubewright has no record of installing; to take it over, {copy} \
                and add take_over = true to the add-on"
        )),
        Some(status) if status.starts_with("pending-") => Err(format!(
            "the release {name} is {status}, so another Helm may be working on it; see: helm history {name} -n {namespace}"
        )),
        Some(_) if survey.has("release_has_values") && !survey.has("spec_has_values") => {
            Err(format!("the release {name} would lose all its values; {copy}"))
        }
        Some(_) => Ok("foreign"),
    }
    .map(|origin| vec![Decision::Origin(origin)])
}

/// The candidates are the chart's objects. Helm refuses those of another release, so nothing is uninstalled unless all can be had.
pub(super) fn resolve_conflicts(survey: &Survey) -> Result<Vec<Decision>, String> {
    let own = name_release(survey);
    let (mut decisions, mut leaving, mut foreign, mut orphans) = (vec![], BTreeSet::new(), vec![], vec![]);
    for (candidate, object) in survey.candidates.iter().filter_map(|one| Some((one, survey.find_live(one)?))) {
        match object.release() {
            Some(owner) if owner == own => {}
            Some(owner) if survey.find_status(&owner).is_none() => match owner.name == own.name || survey.has("take_over") {
                true => decisions.push(Decision::HandOver(candidate.clone())),
                false => orphans.push(object.to_string()),
            },
            Some(owner) if is_leaving(survey, &owner) => {
                decisions.extend(object.survives_uninstall().then(|| Decision::HandOver(candidate.clone())));
                leaving.insert(owner);
            }
            Some(owner) => foreign.push(format!("{object} of the release {}", owner.name)),
            // A release that is taken over may hold objects from before Helm annotated them.
            None if survey.find_status(&own).is_some() => {}
            None => foreign.push(object.to_string()),
        }
    }
    let refusal = format!("Helm cannot install add-on {}, so nothing was uninstalled", own.name);
    if !foreign.is_empty() {
        return Err(format!(
            "{refusal}: these are not its own: {}; remove them, or leave them out by its values",
            summarize(&foreign)
        ));
    }
    if !orphans.is_empty() {
        let orphans = summarize(&orphans);
        return Err(format!(
            "{refusal}: an uninstalled release has left {orphans}; to take that over, add take_over = true to the add-on"
        ));
    }
    decisions.extend(leaving.iter().filter(|release| release.name != own.name).flat_map(|release| uninstall(survey, release)));
    decisions.extend(vacate(survey, Some(&own.namespace)));
    Ok(decisions)
}
