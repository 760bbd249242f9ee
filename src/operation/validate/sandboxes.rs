//! Nodes that are Ready, and start no pods.

use super::{Examination, Validation};
use crate::diagnostic::Diagnostic;
use crate::inspect::{Culprit, Query, SeenPod, find_sandbox_failures};
use crate::shell::word;

impl Examination<'_> {
    /// Events are listed only if a pod waits, because a large cluster has many. `first_node` is the index of the first problem of Nodes and pods.
    pub(super) async fn check_sandboxes(&self, validation: &mut Validation, slot: &str, pods: &[SeenPod], first_node: usize) {
        if !pods.iter().any(SeenPod::is_being_created) {
            return;
        }
        let events = validation.read_answer(self.live.query(Query::Sandboxes, slot).await, "the start of pods");
        for failure in find_sandbox_failures(&events, pods) {
            let works = |row: &&super::NodeRow| row.node() == failure.node && row.ready && row.cause.is_none();
            let Some(row) = validation.nodes.iter().find(works) else { continue };
            let next = format!("kubectl -n {} describe pod {}", word(&failure.namespace), word(&failure.pod));
            let what = format!("node {} ({}) is Ready, but starts no pods: {}", row.slot, row.instance, failure.why);
            match failure.culprit {
                Culprit::Node => validation.problems.insert(first_node, Diagnostic::new(what).next(next)),
                Culprit::PodNetwork => validation.problems.push(Diagnostic::new(what).next(next)),
                Culprit::Unknown => validation.warnings.push(format!(
                    "the pod {}/{} gets no sandbox on {}: {}; see `{next}`",
                    failure.namespace, failure.pod, row.slot, failure.why
                )),
            }
        }
    }
}
