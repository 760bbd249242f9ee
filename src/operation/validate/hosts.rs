//! What hosts have of their own that harms a Node: drop-ins of containerd, and firewalls.

use futures::StreamExt;

use super::{Examination, Validation};
use crate::bootstrap::facts::HostFacts;
use crate::diagnostic::Diagnostic;
use crate::inspect::Query;

/// Logins at once, as in the survey.
const AT_ONCE: usize = 8;

impl Examination<'_> {
    /// `network_fails`: pods or kubelets are not reached, which a firewall would explain.
    pub(super) async fn hosts(&self, validation: &mut Validation, network_fails: bool) {
        let slots = self.state.hosts.keys().filter(|slot| self.state.nodes.get(*slot).is_some_and(|node| node.phase.serves()));
        let asked = slots.map(async |slot| Some((slot, HostFacts::parse(&self.live.query(Query::Host, slot).await.ok()?, 0.0))));
        let answers: Vec<_> = futures::stream::iter(Vec::from_iter(asked)).buffered(AT_ONCE).collect().await;
        for (slot, facts) in answers.into_iter().flatten() {
            let runtime =
                facts.containerd().map(|wrong| Diagnostic::new(format!("host {slot}: {}", wrong.what)).next(wrong.advice()));
            validation.problems.extend(runtime);
            if let Some(firewall) = facts.firewall(&self.state.model).filter(|_| network_fails) {
                let problem = Diagnostic::new(format!("host {slot}: {firewall}"))
                    .next("allow that traffic in the host's firewall, then run the same command again");
                validation.problems.insert(0, problem);
            }
        }
    }
}
