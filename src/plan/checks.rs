//! The results of the checks below a plan.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::builder::Builder;
use crate::cluster::policy::support::UNKNOWN_PATCH;

/// The check that the repository has the spec's version.
pub const PACKAGES: &str = "packages";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Check {
    pub name: String,
    #[serde(flatten)]
    pub result: CheckResult,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "result", content = "detail", rename_all = "kebab-case")]
pub enum CheckResult {
    Passed,
    /// With the numbers and the fix.
    Failed(String),
    /// With the reason.
    NotChecked(String),
}

pub(super) fn add_results(builder: &mut Builder<'_>) {
    let plan = &mut builder.plan;
    plan.checks.clone_from(&builder.input.findings.checks);
    for Check { name, result } in &plan.checks {
        match result {
            CheckResult::Failed(warning) => plan.warnings.push(warning.clone()),
            CheckResult::Passed if name == PACKAGES => plan.warnings.retain(|warning| !warning.starts_with(UNKNOWN_PATCH)),
            CheckResult::Passed | CheckResult::NotChecked(_) => {}
        }
    }
}

/// One line for each kind of result.
pub fn summarize(checks: &[Check], gives_reasons: bool) -> Vec<String> {
    let (mut passed, mut failed, mut unknown) = (vec![], vec![], vec![]);
    for Check { name, result } in checks {
        match result {
            CheckResult::Passed => passed.push(name.clone()),
            CheckResult::Failed(_) => failed.push(name.clone()),
            CheckResult::NotChecked(why) if gives_reasons => unknown.push(format!("{name} ({why})")),
            CheckResult::NotChecked(_) => unknown.push(name.clone()),
        }
    }
    let hint = if gives_reasons { "" } else { "; -v says why" };
    let lines = [("Checks passed", passed, ""), ("Checks failed", failed, "; see the warnings"), ("Not checked", unknown, hint)];
    let lines = lines.into_iter().filter(|(_, names, _)| !names.is_empty());
    lines.map(|(label, names, hint)| format!("{label}: {}{hint}.", names.join(", "))).collect()
}
