//! The results of the checks below a plan.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::builder::Builder;
use crate::cluster::policy::support::UNKNOWN_PATCH;
use crate::diagnostic::Diagnostic;

/// The check that the repository has the spec's version.
pub const PACKAGES: &str = "packages";
/// The checks have not met real AWS, so a user has to be able to pass them.
pub const FORCE: &str = "if this check is wrong, add --force";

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
    /// It has failed, and stops the creation of a cluster.
    Refused(String),
    /// With the reason.
    NotChecked(String),
}

impl From<String> for CheckResult {
    fn from(fault: String) -> Self {
        Self::Failed(fault)
    }
}

pub(super) fn add_results(builder: &mut Builder<'_>) {
    let plan = &mut builder.plan;
    plan.checks.clone_from(&builder.input.findings.checks);
    for Check { name, result } in &plan.checks {
        match result {
            CheckResult::Failed(warning) => plan.warnings.push(warning.clone()),
            CheckResult::Refused(why) => plan.errors.push(Diagnostic::new(why).next(FORCE)),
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
            CheckResult::Failed(_) | CheckResult::Refused(_) => failed.push(name.clone()),
            CheckResult::NotChecked(why) if gives_reasons => unknown.push(format!("{name} ({why})")),
            CheckResult::NotChecked(_) => unknown.push(name.clone()),
        }
    }
    let hint = if gives_reasons { "" } else { "; -v says why" };
    let is_refused = checks.iter().any(|check| matches!(check.result, CheckResult::Refused(_)));
    let details = if is_refused { "" } else { "; see the warnings" };
    let lines = [("Checks passed", passed, ""), ("Checks failed", failed, details), ("Not checked", unknown, hint)];
    let lines = lines.into_iter().filter(|(_, names, _)| !names.is_empty());
    lines.map(|(label, names, hint)| format!("{label}: {}{hint}.", names.join(", "))).collect()
}
