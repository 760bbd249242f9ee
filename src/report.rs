//! The final value of a run: what changed, what is left behind, what to type next. Views for people and machines are made of it.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::{Failed, Failure, Outcome, Skipped};
use crate::change::{Asg, Change};
use crate::cloud::{CloudError, ErrorClass};
use crate::diagnostic::Diagnostic;
use crate::plan::{Action, Call, Verb, Work};
use crate::run::OperationError;
pub use crate::run::exit;

#[cfg(test)]
mod made_up;
pub mod picture;
mod refusals;
pub mod timeline;

impl From<&OperationError> for Diagnostic {
    fn from(error: &OperationError) -> Self {
        let mut diagnostic = match error {
            OperationError::Cloud(error) => of_cloud(&error.message.clone(), error),
            OperationError::Unsettled(Failure::Cloud(cloud)) => {
                let mut diagnostic = of_cloud("an earlier run could not be reconciled", cloud);
                diagnostic.rows.push(("left".into(), "nothing new was started".into()));
                diagnostic
            }
            OperationError::Node(error) => of_failure(&error.to_string(), &Failure::Node(error.clone())),
            OperationError::Refused(problems) => list_problems("the plan cannot be applied; nothing was changed", problems),
            OperationError::StageRefused { problems, .. } => list_problems(&error.to_string(), problems),
            OperationError::Store(store) => Self::new(store.what()),
            other => Self::new(other.to_string()),
        };
        diagnostic.rows.extend(error.rows().into_iter().map(|(label, text)| (label.to_owned(), text)));
        diagnostic.next = error.next().or(diagnostic.next);
        diagnostic
    }
}

fn list_problems(what: &str, problems: &[Diagnostic]) -> Diagnostic {
    let mut diagnostic = Diagnostic::new(what);
    for problem in problems {
        diagnostic.rows.extend(diagnostic.next.take().map(|next| ("next".to_owned(), next)));
        diagnostic.rows.push(("why".to_owned(), problem.what.clone()));
        diagnostic.next.clone_from(&problem.next);
    }
    diagnostic
}

/// The call, the reason by class, and what a person may do about that class.
fn of_cloud(what: &str, error: &CloudError) -> Diagnostic {
    let request = error.request_id.as_ref().map(|id| format!(" (request {id})")).unwrap_or_default();
    let mut diagnostic = Diagnostic::new(what).row("call", format!("{}: {}{request}", error.action, error.code));
    if what != error.message {
        diagnostic = diagnostic.row("why", error.message.clone());
    }
    if let Some(quota) = crate::cloud::codes::quota(&error.code).filter(|quota| !error.message.contains(quota)) {
        diagnostic = diagnostic.row("quota", quota);
    }
    if let Some(remedy) = refusals::of(error) {
        return diagnostic.next(remedy);
    }
    let next: String = match error.class {
        ErrorClass::Denied => return crate::cloud::permissions::denial::explain(diagnostic, error),
        ErrorClass::Credentials => {
            "get valid credentials (AWS_PROFILE, aws login, aws sso login), then run the same command again".into()
        }
        ErrorClass::Quota => {
            "request a quota increase in Service Quotas, or free some resources, then run the same command again".into()
        }
        ErrorClass::Capacity => "try again later, or choose another machine type or zone for the group".into(),
        ErrorClass::Retryable | ErrorClass::Throttled | ErrorClass::Ambiguous => {
            "run the same command again; it continues where this one stopped".into()
        }
        ErrorClass::NotFound | ErrorClass::Exists | ErrorClass::InUse | ErrorClass::TokenSpent | ErrorClass::Fatal => {
            return diagnostic;
        }
    };
    diagnostic.next(next)
}

/// `what` an action could not do, for example `instance nodes-us-east-1a-1 cannot be created`.
pub fn of_failure(what: &str, failure: &Failure) -> Diagnostic {
    match failure {
        Failure::Cloud(error) => of_cloud(what, error),
        Failure::Blocked { resource, blocker, owner } => Diagnostic::new(format!("{resource} cannot be deleted: {blocker}"))
            .row("owner", format!("{owner}, not created by kubewright"))
            .next("delete that first, then run the same command again"),
        Failure::Node(error) => {
            let mut diagnostic = Diagnostic::new(format!(
                "node {}: step `{}` failed after {}",
                error.machine(),
                error.step,
                crate::clock::in_words(error.seconds as f64)
            ));
            let rows = [("command", error.command.clone()), ("exit", error.exit.map(|code| code.to_string()))];
            diagnostic.rows.extend(rows.into_iter().filter_map(|(label, text)| Some((label.to_owned(), text?))));
            let lines =
                |label: &str, lines: &[String]| lines.iter().map(|line| (label.to_owned(), line.clone())).collect::<Vec<_>>();
            diagnostic.rows.extend(lines("stderr", &error.stderr));
            diagnostic.rows.extend(lines("log", &error.log));
            diagnostic.row("cause", error.cause.clone()).row("left", error.left.clone())
        }
        Failure::Record(why) => {
            let mut diagnostic = Diagnostic::new(what).row("why", why.what.clone());
            diagnostic.rows.extend(why.rows.iter().map(|(label, text)| ((*label).to_owned(), text.clone())));
            diagnostic.next.clone_from(&why.next);
            diagnostic
        }
        Failure::Workload(why) | Failure::Unchecked(why) => Diagnostic::new(what).row("why", why.what.clone()).next(why.advice()),
        Failure::Timeout(text) => Diagnostic::new(what).row("why", text.clone()),
        Failure::Ended { .. } => Diagnostic::new(what).row("why", failure.to_string()),
        Failure::Stopped => Diagnostic::new(what).row("why", failure.to_string()),
        Failure::Defect(text) => {
            Diagnostic::new(what).row("why", format!("{text}; this is a bug in kubewright, please report it"))
        }
    }
}

/// Failures that tell the same story, told once: the first, and what else failed in that way.
#[derive(Clone, Debug)]
pub struct Group<'a> {
    pub first: &'a Failed,
    pub others: Vec<&'a Failed>,
    /// Actions that were not started because they wait for one of these.
    pub waiting: Vec<&'a Skipped>,
}

pub fn groups(outcome: &Outcome) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = vec![];
    let mut places: BTreeMap<String, usize> = BTreeMap::new();
    for failed in &outcome.failed {
        let key = match &failed.failure {
            Failure::Cloud(error) => format!("{} {}", error.action, error.code),
            Failure::Record(why) | Failure::Workload(why) | Failure::Unchecked(why) => why.what.clone(),
            Failure::Blocked { blocker, .. } => blocker.clone(),
            Failure::Ended { reason, .. } => reason.clone(),
            Failure::Node(_) | Failure::Timeout(_) | Failure::Stopped | Failure::Defect(_) => failed.action.id.to_string(),
        };
        match places.get(&key).and_then(|place| groups.get_mut(*place)) {
            Some(group) => group.others.push(failed),
            None => {
                places.insert(key, groups.len());
                groups.push(Group { first: failed, others: vec![], waiting: vec![] });
            }
        }
    }
    for skipped in &outcome.skipped {
        let Some(because) = &skipped.because else { continue };
        let of = |group: &&mut Group<'_>| {
            group.first.action.id.as_str() == because || group.others.iter().any(|failed| failed.action.id.as_str() == because)
        };
        if let Some(group) = groups.iter_mut().find(of) {
            group.waiting.push(skipped);
        }
    }
    groups
}

/// How many resources and nodes were touched, each counted once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Counts {
    pub created: usize,
    pub changed: usize,
    pub deleted: usize,
    /// Nodes that were worked on over SSH.
    pub nodes: usize,
}

pub fn counts(outcome: &Outcome) -> Counts {
    let of = |wanted: &dyn Fn(&Action) -> bool| -> BTreeSet<String> {
        let actions = outcome.done.iter().map(|done| &done.action).filter(|action| wanted(action));
        // A roll of an Auto Scaling group uses one slot for many machines.
        actions.map(|action| terminated_instance(action).unwrap_or_else(|| action.subject())).collect()
    };
    let calls = |verb: Verb| {
        of(&|action| {
            action.verb == verb
                && matches!(&action.work, Work::Calls(calls) if *calls != [Call::Retire])
                && !action.empties_group()
                && !launches_replacement(action)
        })
    };
    let created = calls(Verb::Create);
    Counts {
        changed: calls(Verb::Update).difference(&created).count(),
        created: created.len() + outcome.done.iter().filter(|done| launches_replacement(&done.action)).count(),
        deleted: calls(Verb::Delete).len(),
        nodes: of(&|action| matches!(action.work, Work::Node { .. })).len(),
    }
}

fn terminated_instance(action: &Action) -> Option<String> {
    action.changes().find_map(|change| match change {
        Change::TerminateInstance { instance } => instance.known().map(str::to_owned),
        _ => None,
    })
}

/// Whether the action makes an Auto Scaling group launch a machine in place of another one.
fn launches_replacement(action: &Action) -> bool {
    action.changes().any(|change| matches!(change, Change::Asg { edit: Asg::Detach { shrinks: false, .. }, .. }))
}

/// What a run's outcome means for the exit code.
pub fn exit_code(outcome: &Outcome) -> u8 {
    let any = |wanted: &dyn Fn(&Failure) -> bool| outcome.failed.iter().any(|failed| wanted(&failed.failure));
    if any(&|failure| matches!(failure, Failure::Node(_))) {
        exit::NODE_FAILED
    } else if any(&|failure| matches!(failure, Failure::Blocked { .. })) {
        exit::DELETE_BLOCKED
    } else if !outcome.failed.is_empty() {
        exit::ERROR
    } else if outcome.stopped {
        exit::INTERRUPTED
    } else if !outcome.is_complete() {
        exit::ERROR
    } else {
        exit::DONE
    }
}
