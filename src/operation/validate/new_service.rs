//! Old Services keep answering when kube-proxy or CoreDNS has lost the API. Only a new one shows that.

use super::{Examination, Validation};
use crate::clean;
use crate::diagnostic::Diagnostic;
use crate::inspect::{Vitals, Write};

impl Examination<'_> {
    /// Any other problem may be the cause, so it runs only without one.
    pub(super) async fn try_new_service(&self, validation: &mut Validation) {
        let is_due = validation.is_valid() && validation.vitals.dns.as_ref().is_some_and(|dns| dns.answered);
        let Some(slot) = self.live.fleet.ready_control_planes.first().filter(|_| is_due) else { return };
        let answer =
            self.live.write(Write::NewService, slot).await.unwrap_or_else(|error| format!("create failed {}", error.cause));
        let find_failure =
            |step: &str| answer.lines().find_map(|line| line.strip_prefix(step)?.strip_prefix(" failed ")).map(clean::line);
        validation
            .warnings
            .extend(find_failure("create").map(|why| format!("it is unknown whether a new Service answers: {why}")));

        let dns_error = Vitals::parse(&answer).dns.filter(|dns| !dns.answered).map(|dns| dns.error);
        let proxy_log = match self.state.model.network.kube_proxy {
            true => "kubectl -n kube-system logs --selector k8s-app=kube-proxy --prefix",
            false => "see the log of the pod network's agent on that node",
        };
        let steps = [
            ("DNS lookup", dns_error.or(find_failure("lookup")), "kubectl -n kube-system logs deployment/coredns"),
            ("connection", find_failure("connection"), proxy_log),
            ("TLS handshake", find_failure("tls"), "check the MTU, and that no other network has the Services' addresses"),
        ];
        validation.problems.extend(steps.into_iter().filter_map(|(step, failure, next)| {
            Some(
                Diagnostic::new(format!("a new Service does not answer on {slot}, because the {step} fails: {}", failure?))
                    .next(next),
            )
        }));
    }
}
