//! `upgrade --trial` and `upgrade --abort`.

use crate::cli::command::rolling::planned;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, ink};
use crate::cluster::policy::support::warn_of_untested_version;
use crate::cluster::trial::{Trial, TrialPhase};
use crate::operation::{TrialPlan, TrialRequest, apply_trial, prepare_trial};
use crate::report::exit;
use crate::run::Env;
use crate::suggestion::{Suggest, Suggestion};

pub async fn dry_run(
    session: &Session<'_>,
    env: &Env,
    name: &str,
    request: &TrialRequest,
    command: &Suggestion,
    detailed: bool,
) -> Result<u8, Refusal> {
    let plan = prepare_trial(env, name, request).await?;
    let pending = plan.trial.as_ref().filter(|trial| trial.phase != TrialPhase::Running);
    session.show(&plan, || pending.map_or_else(|| show_result(session, &plan), |trial| show_plan(session, &plan, trial)))?;
    let proposal = if matches!(request, TrialRequest::Abort) { "To roll it back" } else { "To start it" };
    Ok(planned(session, name, None, pending.is_none(), (proposal, command), detailed))
}

pub async fn apply(
    session: &Session<'_>,
    env: &Env,
    name: &str,
    request: &TrialRequest,
    command: &Suggestion,
) -> Result<u8, Refusal> {
    let work = |events, stop| apply_trial(env, name, request, events, stop);
    let plan = session.run_interruptible((env, name, &command.clone().yes()), work).await?;
    session.show(&plan, || show_result(session, &plan))?;
    match request {
        TrialRequest::Abort => session.next("Next:", Suggest::Validate.of(name).option("--wait", "10m"), None),
        TrialRequest::Start { .. } => {
            session.next("To roll it back:", Suggest::Upgrade.of(name).flag("--abort"), None);
            session.next("To complete the upgrade:", Suggest::Upgrade.of(name).flag("--finish"), None);
        }
    }
    Ok(exit::DONE)
}

fn show_plan(session: &Session<'_>, plan: &TrialPlan, trial: &Trial) -> Page {
    let mut page = session.ui.page();
    let (cluster, old, new) = (&plan.cluster, plan.emulated, trial.kubernetes);
    let (title, change, rest) = match trial.phase {
        TrialPhase::Aborting => ("Rollback of the trial", format!("{new} -> {old}"), "All objects stay, and nothing is drained."),
        _ => (
            "Trial",
            format!("{old} -> {new}, emulating {}", old.minor_line()),
            "etcd is saved first, and nothing is drained. etcd, kubelets, kube-proxy and add-ons keep their versions.",
        ),
    };
    page.flow(0, 2, vec![ink(Ink::Strong, format!("{title} of Kubernetes {new} in {cluster}"))]);
    page.flow(2, 4, vec![format!("~ API server, controller manager and scheduler: {change}").into()]);
    for (number, slot) in (1..).zip(&plan.control_planes) {
        page.flow(2, 4, vec![format!("{number}. {slot}").into()]);
    }
    page.flow(0, 2, vec![rest.into()]);
    if plan.control_planes.len() == 1 {
        page.flow(0, 2, vec![ink(Ink::Warn, "The API does not answer during the restart, as there is one control-plane node.")]);
    }
    if let Some(warning) = warn_of_untested_version(new).filter(|_| trial.phase == TrialPhase::Starting) {
        page.flow(0, 2, vec![ink(Ink::Warn, "Not tested: "), format!("{warning}.").into()]);
    }
    page
}

fn show_result(session: &Session<'_>, TrialPlan { cluster, emulated, trial, .. }: &TrialPlan) -> Page {
    let text = match trial {
        None => format!("There is no trial to abort: {cluster} runs Kubernetes {emulated}."),
        Some(Trial { phase: TrialPhase::Aborting, .. }) => format!("Rolled back: {cluster} runs Kubernetes {emulated} again."),
        Some(Trial { kubernetes, .. }) => {
            format!("The control plane of {cluster} runs Kubernetes {kubernetes}, and emulates {}.", emulated.minor_line())
        }
    };
    let mut page = session.ui.page();
    page.flow(0, 2, vec![text.into()]);
    page
}
