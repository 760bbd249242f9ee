//! Why the API server does not create pods, from dry runs.

use super::objects::explain_status;
use crate::clean::line as clean;
use crate::diagnostic::Diagnostic;
use crate::shell::word;

const DEAD_WEBHOOK: &str = "failed calling webhook";

/// A pod that admission has refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodRefusal {
    pub namespace: String,
    /// `None`: an ordinary pod.
    pub daemon_set: Option<String>,
    /// In the API server's words.
    pub why: String,
    /// `KIND/NAME` of the configuration that has the webhook which `why` names.
    pub webhook: Option<String>,
}

/// Reads an answer to [`super::Query::Refusals`]. A policy may deny the ordinary pod, whose image and resources nobody has chosen,
/// so only a webhook that does not answer counts for it. An error of the connection is no refusal.
pub fn pod_refusals(text: &str) -> Vec<PodRefusal> {
    let read_refusal = |(namespace, owner, error): (&str, &str, String)| {
        let daemon_set = (owner != "-").then(|| clean(owner));
        let counts = error.contains(DEAD_WEBHOOK) || (is_denial(&error) && daemon_set.is_some());
        let why = error.split_once("Internal error occurred: ").map_or(&*error, |(_, why)| why);
        counts.then(|| PodRefusal {
            namespace: clean(namespace),
            daemon_set,
            why: clean(why.trim()),
            webhook: find_webhook(text, why),
        })
    };
    list_failures(text).filter_map(read_refusal).collect()
}

/// The error of a dry run that admission has neither accepted nor refused, such as a lost connection.
pub fn find_undecided_dry_run(text: &str) -> Option<String> {
    list_failures(text).map(|(_, _, error)| error).find(|error| !is_denial(error) && !error.contains(DEAD_WEBHOOK))
}

/// The namespace, owner and error of each dry run that failed.
fn list_failures(text: &str) -> impl Iterator<Item = (&str, &str, String)> {
    text.lines().filter_map(|line| {
        let (namespace, rest) = line.strip_prefix("refused ")?.split_once(' ')?;
        let (owner, error) = rest.split_once(' ')?;
        Some((namespace, owner, explain_status(error)))
    })
}

/// Whether admission has denied the pod. A request that RBAC forbids does not reach admission.
fn is_denial(error: &str) -> bool {
    let is_forbidden_by_rbac = error.contains("is forbidden: User \"");
    !is_forbidden_by_rbac && ["is forbidden", "denied the request", "denied request"].iter().any(|sign| error.contains(sign))
}

fn find_webhook(text: &str, why: &str) -> Option<String> {
    let (name, _) = why.split_once("webhook \"")?.1.split_once('"')?;
    let mut configurations = text.lines().filter_map(|line| line.strip_prefix("webhooks ")?.split_once(' '));
    let (configuration, _) = configurations.find(|(_, webhooks)| webhooks.split(' ').any(|webhook| webhook == name))?;
    Some(clean(configuration))
}

impl PodRefusal {
    pub fn diagnose(&self) -> Diagnostic {
        let Self { namespace, why, .. } = self;
        let what = match &self.daemon_set {
            Some(name) => format!("no pod of DaemonSet {namespace}/{name} can be created: {why}"),
            None => format!("no pod can be created in the namespace {namespace}: {why}"),
        };
        let next = match &self.webhook {
            Some(webhook) if why.contains(DEAD_WEBHOOK) => {
                format!("start the webhook's pods; or save it, and remove it until they run:  kubectl delete {}", word(webhook))
            }
            Some(webhook) => format!("exempt the namespace {namespace}:  kubectl edit {}", word(webhook)),
            None => format!("exempt the namespace {namespace} from the policy or quota that the error names"),
        };
        Diagnostic::new(what).next(next)
    }
}
