//! `rolling-update`.

use crate::apply::Outcome;
use crate::cli::args::{RollingArgs, cluster_in};
use crate::cli::render::{outcome, rolling};
use crate::cli::session::{Refusal, Session};
use crate::diagnostic::Diagnostic;
use crate::operation::{End, RollRequest, apply_roll, prepare_roll};
use crate::report::{self, exit};
use crate::run::Env;
use crate::suggestion::{Suggest, Suggestion};

pub async fn run(session: &Session<'_>, args: RollingArgs) -> Result<u8, Refusal> {
    let given = cluster_in(&args.words).map_err(Refusal::Usage)?;
    let env = session.env().await?;
    let name = env.name(session.cluster(given).as_deref()).await?;
    let command = Suggest::RollingUpdate
        .of(&name)
        .each("--instance-group", &args.groups)
        .each("--instance-group-roles", (!args.roles.is_empty()).then(|| args.roles.join(",")))
        .flag_if(args.force, "--force")
        .flag_if(args.all, "--all")
        .flag_if(args.outdated, "--outdated")
        .flag_if(args.patch, "--patch")
        .each("--for", args.window.map(|window| format!("{}s", window.as_secs())))
        .flag_if(args.abort, "--abort");
    let RollingArgs { groups, roles, force, abort, outdated, all, patch, window, yes, detailed_exitcode, .. } = args;
    let request =
        RollRequest { name: Some(name), groups, roles, force, abort, outdated, all, patch, window, ..RollRequest::default() };
    match yes {
        true => apply(session, &env, &request, &command).await,
        false => dry_run(session, &env, &request, &command, detailed_exitcode).await,
    }
}

/// `delete instance`: a rolling update of one machine.
pub async fn delete_instance(session: &Session<'_>, machine: &str, force: bool, yes: bool) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(None).as_deref()).await?;
    let command = Suggest::DeleteInstance.of(&name).operand(machine).flag_if(force, "--force");
    let request = RollRequest { name: Some(name), instance: Some(machine.to_owned()), force, ..RollRequest::default() };
    match yes {
        true => apply(session, &env, &request, &command).await,
        false => dry_run(session, &env, &request, &command, false).await,
    }
}

/// kops's `--force` replaces every machine.
fn suggest_all(session: &Session<'_>, request: &RollRequest, command: &Suggestion) {
    if request.force && !request.all && !request.patch && !request.abort && request.instance.is_none() {
        session.next(
            "--force only ignores bad health. To replace unchanged machines:",
            command.clone().without("--force").flag("--all"),
            None,
        );
    }
}

async fn dry_run(
    session: &Session<'_>,
    env: &Env,
    request: &RollRequest,
    command: &Suggestion,
    detailed: bool,
) -> Result<u8, Refusal> {
    let prepared = prepare_roll(env, request).await?;
    let whole = session.is_verbose();
    session.show(&rolling::json(&prepared), || rolling::page(&prepared, session.ui.width(), whole))?;
    let (blocked, nothing) = (prepared.end.stop(), prepared.is_empty());
    if nothing && blocked.is_none() {
        suggest_all(session, request, command);
    }
    let proposal = match prepared.view.refreshes {
        _ if request.patch => "To patch them",
        true => "To refresh them",
        false => "To replace them",
    };
    Ok(planned(session, &prepared.cluster, blocked, nothing, (proposal, command), detailed))
}

async fn apply(session: &Session<'_>, env: &Env, request: &RollRequest, command: &Suggestion) -> Result<u8, Refusal> {
    let again = command.clone().yes();
    let work = |events, stop| apply_roll(env, request, events, stop);
    let report = session.run_interruptible((env, request.name.as_deref().unwrap_or_default(), &again), work).await?;
    let width = session.ui.width();
    let failures = outcome::failures(&report.outcome, width);
    if !failures.is_empty() {
        session.ui.status(&failures);
    }
    session.show(&rolling::done_json(&report), || rolling::done(&report, width))?;
    session.show_statistics(report.calls, &[]);
    if report.moved_api {
        let label = "The API has another address. To update your kubeconfig:";
        session.next(label, Suggest::ExportKubeconfig.of(&report.cluster), None);
    }
    if report.end == End::Done && report.outcome.done.is_empty() {
        suggest_all(session, request, command);
    } else if report.end == End::Done && report.has_surplus_role {
        let update = Suggest::Update.of(&report.cluster);
        session.next("Next:", &update, Some("deletes IAM roles that no machine has any more"));
        return Ok(exit::DONE);
    }
    let rest = if request.instance.is_some() { "" } else { "; --abort finishes or reverts what was begun" };
    Ok(ended(session, &report.cluster, &report.end, &report.outcome, &again, rest))
}

/// What a dry run says last, and its exit code. `nothing`: there is nothing to do; `proposal`: what the command that does it is for.
pub(super) fn planned(
    session: &Session<'_>,
    cluster: &str,
    blocked: Option<&Diagnostic>,
    nothing: bool,
    (proposal, command): (&str, &Suggestion),
    detailed: bool,
) -> u8 {
    if let Some(stop) = blocked {
        session.say("Nothing was changed.");
        match stop.advice().split_once(":  kubectl ") {
            Some((why, words)) => session.next(&format!("Next:  {why}:"), format!("kubectl {words}"), None),
            None => session.say(&format!("Next:  {}", stop.advice())),
        }
        exit::REFUSED
    } else if nothing {
        session.next("Next:", Suggest::Validate.of(cluster), None);
        exit::DONE
    } else {
        session.next(&format!("Nothing was changed. {proposal}:"), command.clone().yes(), None);
        if detailed { exit::CHANGES_PENDING } else { exit::DONE }
    }
}

/// What a run says last, and its exit code. `again` goes on with it; `besides`: what else can be done about one that is blocked.
pub(super) fn ended(session: &Session<'_>, cluster: &str, end: &End, outcome: &Outcome, again: &Suggestion, besides: &str) -> u8 {
    const GOES_ON: &str = "continues where this run stopped";
    match end {
        End::Done => session.next("Next:", Suggest::Validate.of(cluster), None),
        End::Stopped => session.next("Next:", again, Some(GOES_ON)),
        End::Blocked(stop) => {
            session.say(&format!("To fix it:  {}", stop.advice()));
            session.next("Next:", again, Some(&format!("{GOES_ON}{besides}")));
        }
    }
    match (end, report::exit_code(outcome)) {
        (End::Done, _) => exit::DONE,
        (End::Stopped, _) => exit::INTERRUPTED,
        (End::Blocked(_), exit::DONE) => exit::ERROR,
        (End::Blocked(_), code) => code,
    }
}
