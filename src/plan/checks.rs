//! The results of the checks below a plan.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
