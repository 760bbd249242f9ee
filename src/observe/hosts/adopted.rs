//! What the first update changes on adopted hosts, and what more hardening would refuse of the running workloads.

use super::{AT_ONCE, HostReport};
use crate::apply::NodeInputs;
use crate::clean;
use crate::cluster::Hardening;
use crate::diagnostic::Diagnostic;
use crate::inspect::objects::{Listing, Service};
use crate::inspect::{Differences, Query};
use crate::recorded::{Migration, State};
use crate::run::Env;
use crate::shell::word;

/// Asks each host that still has the settings that it was adopted with.
pub(crate) async fn compare_settings(env: &Env, state: &State, inputs: &NodeInputs, report: &mut HostReport) {
    if !state.is_migrating() {
        return;
    }
    let is_dead = |slot: &str| report.observed.hosts.get(slot).is_some_and(|seen| seen.dead.is_some());
    let due = state.nodes.iter().filter(|(slot, node)| node.migration.is_some() && !is_dead(slot));
    let slots: Vec<String> = due.map(|(slot, _)| slot.clone()).collect();
    for (slot, answer) in env.reach_hosts(state, inputs).ask_many(Query::Differences, slots, AT_ONCE).await {
        match answer.map_err(|error| error.cause).and_then(|text| Differences::parse(&text)) {
            Ok(Differences { changes, obstacles, is_api_silent }) => {
                // An update that has begun may have caused one, and continues.
                if state.nodes.get(&slot).is_some_and(|node| node.migration == Some(Migration::All)) {
                    report.errors.extend(
                        obstacles.into_iter().map(|one| Diagnostic { what: format!("host {slot}: {}", one.what), ..one }),
                    );
                }
                let seen = report.observed.hosts.entry(slot).or_default();
                (seen.differences, seen.is_api_silent) = (changes, is_api_silent);
            }
            Err(why) => {
                let what = format!("host {slot}: its settings cannot be compared with the spec: {why}");
                report.errors.push(Diagnostic::new(what).next("fix that, then run the same command again"));
            }
        }
    }
}

/// Running pods outlive a new admission rule, and are lost at the next drain. So the rule waits until it admits them.
pub(crate) async fn check_admission(env: &Env, state: &State, inputs: &NodeInputs, report: &mut HostReport) {
    let was_off = |rule| state.is_migrating() || state.applied_model.as_ref().is_some_and(|model| !model.components.has(rule));
    let is_new = |rule| inputs.cluster.components.has(rule) && was_off(rule);
    let (checks_pods, checks_services) = (is_new(Hardening::PodSecurity), is_new(Hardening::DenyExternalIps));
    if !checks_pods && !checks_services {
        return;
    }
    let live = env.reach_hosts(state, inputs);
    let Some(slot) = live.fleet.ready_control_planes.iter().find(|slot| report.facts.contains_key(*slot)) else { return };
    let exposed = Listing::all("/api/v1/services", |Service { metadata, spec }| {
        (!spec.external_ips.is_empty()).then(|| clean::line(&format!("{}/{}", metadata.namespace, metadata.name)))
    });
    let api = live.api_through([slot]);
    let (answer, services) = match futures::try_join!(live.ask(Query::Admitted, slot), api.list(exposed)) {
        Ok(answers) => answers,
        Err(error) => {
            let what = format!("it is unknown whether the new rules of [hardening] admit the running workloads: {}", error.cause);
            return report.errors.push(Diagnostic::new(what).next("fix that, then run the same command again"));
        }
    };
    let namespaces = answer.lines().filter_map(|line| line.strip_prefix("namespace ")).map(clean::line);
    if checks_pods {
        for namespace in namespaces {
            let what =
                format!("hardening.pod_security would refuse pods of the namespace {namespace} when they are created again");
            let next =
                format!("exempt it:  kubectl label namespace {} pod-security.kubernetes.io/enforce=privileged", word(&namespace));
            report.errors.push(Diagnostic::new(what).next(next));
        }
    }
    if checks_services {
        for service in services {
            report.warnings.push(format!("the Service {service} keeps its externalIPs, but cannot be created with them again"));
        }
    }
}
