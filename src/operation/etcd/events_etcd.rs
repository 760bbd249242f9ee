//! Checks of the etcd for Events, from every control-plane node.

use crate::bootstrap::{Connection, NodeError};
use crate::diagnostic::Diagnostic;
use crate::inspect::{EventsHealth, Query};
use crate::operation::live::LiveCluster;
use crate::operation::validate::Validation;
use crate::recorded::State;
use crate::run::OperationError;

const REPAIR: &str = "repair that etcd, or remove [etcd.events] and run `update --yes`";

/// Asks nobody if neither the registered nor the applied spec has the table.
async fn ask_planes(state: &State, live: &Connection, with_new_ca: bool) -> Vec<(String, Result<EventsHealth, NodeError>)> {
    let applied = state.applied_model.as_ref().unwrap_or(&state.model);
    if state.model.components.events_etcd.is_none() && applied.components.events_etcd.is_none() {
        return vec![];
    }
    let planes = &live.fleet.ready_control_planes;
    let answers = live.ask_all(Query::EventsEtcd { with_new_ca }, planes).await;
    planes.iter().zip(answers).map(|(slot, answer)| (slot.clone(), answer.map(|text| EventsHealth::parse(&text)))).collect()
}

fn describe_failures(slot: &str, health: &EventsHealth) -> Option<String> {
    (!health.failures.is_empty()).then(|| format!("etcd.events fails for {slot}: {}", health.failures.join("; ")))
}

/// Its problems come first, because they may be why no API server is ready.
pub(crate) async fn validate(validation: &mut Validation, state: &State, live: &Connection) {
    let mut problems = vec![];
    for (slot, answer) in ask_planes(state, live, false).await {
        match answer {
            Ok(health) if health.stores => validation.warnings.extend(describe_failures(&slot, &health)),
            Ok(health) => problems.extend(describe_failures(&slot, &health).map(|what| Diagnostic::new(what).next(REPAIR))),
            Err(error) => validation.warnings.push(format!("etcd.events could not be checked from {slot}: {}", error.cause)),
        }
    }
    // An expired client certificate is the cause of both.
    let is_about_certificates = |problem: &&Diagnostic| problem.what.starts_with("certificates of ");
    let first = validation.problems.iter().take_while(is_about_certificates).count();
    validation.problems.splice(first..first, problems);
}

/// API servers that a restore has stopped would not start again. A node that cannot tell holds no restore back.
pub(crate) async fn refuse_dead(site: &LiveCluster) -> Result<(), OperationError> {
    for (slot, answer) in ask_planes(&site.state, site, false).await {
        let health = answer.unwrap_or_default();
        if let Some(what) = describe_failures(&slot, &health).filter(|_| !health.answers) {
            let next = "no API server starts without it: repair it, or start an empty one there";
            return Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
        }
    }
    Ok(())
}

/// Every member has to accept the new etcd CA before that signs the API servers' certificates.
pub(crate) async fn refuse_old_trust(site: &LiveCluster) -> Result<(), OperationError> {
    for (slot, answer) in ask_planes(&site.state, site, true).await {
        let health = answer.map_err(|error| OperationError::Node(Box::new(error)))?;
        if let Some(what) = describe_failures(&slot, &health) {
            let next = "restart its members with both CAs of that node's /etc/kubernetes/pki/etcd/ca.crt";
            return Err(OperationError::Refused(vec![Diagnostic::new(format!("with the new CA, {what}")).next(next)]));
        }
    }
    Ok(())
}
