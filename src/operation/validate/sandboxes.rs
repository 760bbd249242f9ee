//! Nodes that are Ready, and start no pods.

use super::NodeRow;
use super::evidence::Evidence;
use crate::diagnostic::Diagnostic;
use crate::inspect::{Culprit, SandboxFailure};
use crate::shell::word;

impl Evidence<'_> {
    pub(super) fn find_sandbox_failures(&self, culprit: Culprit) -> Vec<Diagnostic> {
        let diagnose = |(row, failure): (&NodeRow, SandboxFailure)| {
            let what = format!("node {} ({}) is Ready, but starts no pods: {}", row.slot, row.instance, failure.why);
            Diagnostic::new(what).next(suggest_describe(&failure))
        };
        self.list_sandbox_failures(culprit).map(diagnose).collect()
    }

    /// Those that may be the pod's own fault.
    pub(super) fn warn_of_sandboxes(&self) -> Vec<String> {
        let warn = |(row, failure): (&NodeRow, SandboxFailure)| {
            let SandboxFailure { namespace, pod, why, .. } = &failure;
            format!("the pod {namespace}/{pod} gets no sandbox on {}: {why}; see `{}`", row.slot, suggest_describe(&failure))
        };
        self.list_sandbox_failures(Culprit::Unknown).map(warn).collect()
    }

    fn list_sandbox_failures(&self, culprit: Culprit) -> impl Iterator<Item = (&NodeRow, SandboxFailure)> {
        let failures = self.cluster.sandboxes.iter().cloned();
        failures.filter(move |failure| failure.culprit == culprit).filter_map(|failure| {
            Some((self.rows.iter().find(|row| row.node() == failure.node && row.ready && row.cause.is_none())?, failure))
        })
    }
}

fn suggest_describe(failure: &SandboxFailure) -> String {
    format!("kubectl -n {} describe pod {}", word(&failure.namespace), word(&failure.pod))
}
