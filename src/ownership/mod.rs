//! Which objects an add-on may overwrite, and which are deleted with it.
//!
//! The step `add-ons` reports a [`Survey`] before each such change, and waits for the [`Decision`]s. An object is kubewright's if that is one
//! of its field managers, and a release if the ledger has it.

mod charts;
mod manifests;
mod removal;
mod survey;
#[cfg(test)]
mod tests;

use survey::{ObjectName, Release, Survey};

/// One line of an answer. `templates/lib/ownership.sh.j2` reads these.
#[derive(Debug, PartialEq, Eq)]
enum Decision {
    /// Ends the step before it changes anything more.
    Refuse(String),
    Warn(String),
    /// The candidate of this number, from 1, is applied.
    Apply(usize),
    /// It is in the ledger before that. What is taken over is not, so that reverting a failed update deletes nothing that was there before.
    Claim(usize),
    /// Whether the add-on's release is `new`, `own` or `foreign`.
    Origin(&'static str),
    /// An object that Helm has kept becomes that of the add-on's release.
    HandOver(ObjectName),
    /// An object is deleted, or a release uninstalled.
    Remove(ObjectName),
    /// The ledger drops a release.
    Forget(Release),
}

impl std::fmt::Display for Decision {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refuse(why) => write!(f, "refuse {why}"),
            Self::Warn(text) => write!(f, "warn {text}"),
            Self::Apply(number) => write!(f, "apply {number}"),
            Self::Claim(number) => write!(f, "claim {number}"),
            Self::Origin(origin) => write!(f, "origin {origin}"),
            Self::HandOver(ObjectName { kind, namespace, name }) => write!(f, "hand-over {kind} {namespace} {name}"),
            Self::Remove(ObjectName { kind, namespace, name }) => write!(f, "remove {kind} {namespace} {name}"),
            Self::Forget(Release { namespace, name }) => write!(f, "forget {namespace} {name}"),
        }
    }
}

/// The answer to a question of the step, one decision on each line.
pub fn answer(question: &str) -> String {
    let decisions = Survey::parse(question).and_then(|survey| decide(&survey)).unwrap_or_else(|why| vec![Decision::Refuse(why)]);
    // An annotation may hold a line break, which must not become a decision.
    decisions.iter().map(|decision| decision.to_string().replace(char::is_control, " ") + "\n").collect()
}

/// The error is a refusal.
fn decide(survey: &Survey) -> Result<Vec<Decision>, String> {
    match survey.question.as_str() {
        "objects" => manifests::select_objects(survey),
        "crds" => Ok(manifests::select_crds(survey)),
        "release" => charts::check_release(survey),
        "conflicts" => charts::resolve_conflicts(survey),
        "surplus" => Ok(removal::prune(survey)),
        "webhooks" => Ok(removal::select_leaving_webhooks(survey)),
        other => Err(format!("the step asks for {other:.40}, which this kubewright does not know")),
    }
}

/// `a, b, c and 2 more`
fn summarize(names: &[String]) -> String {
    let more = names.len().checked_sub(4).map(|more| format!(" and {} more", more + 1));
    names.iter().take(3).map(String::as_str).collect::<Vec<_>>().join(", ") + &more.unwrap_or_default()
}
