//! `repair`.

use jiff::SignedDuration;

use crate::cli::args::{Output, RepairArgs, cluster_in};
use crate::cli::command::rolling::{ended, planned};
use crate::cli::render::outcome;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, ink};
use crate::diagnostic::Diagnostic;
use crate::operation::End;
use crate::operation::repair::{Finding, RepairReport, Verdict, apply_repair, prepare_repair};
use crate::operation::runner::repair_as_runner;
use crate::report::exit;
use crate::suggestion::Suggest;

const AFTER: SignedDuration = SignedDuration::from_mins(15);

pub async fn run(session: &Session<'_>, args: RepairArgs) -> Result<u8, Refusal> {
    let given = session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?);
    let env = session.env().await?;
    let name = env.name(given.as_deref()).await?;
    let after = args.after.map_or(AFTER, |after| after.try_into().unwrap_or(SignedDuration::MAX));
    let command = Suggest::Repair.of(&name).each("--after", args.after.map(|after| format!("{}s", after.as_secs())));
    let report = if args.yes {
        let work = async |events, stop| match env.here.is_runner {
            true => Box::pin(repair_as_runner(&env, &name, after, events, stop)).await,
            false => Box::pin(apply_repair(&env, &name, after, events, stop)).await,
        };
        session.run_interruptible((&env, &name, &command.clone().yes()), work).await?
    } else {
        prepare_repair(&env, &name, after).await?
    };
    session.show_or_export(&report, || show(session, &report))?;
    // The timer's journal has to say what was done.
    if session.global.output == Output::Prometheus {
        session.ui.status(&show(session, &report));
    }
    report.warning.iter().for_each(|warning| session.say(&format!("warning: {warning}")));
    if let Some((end, outcome)) = &report.unfinished {
        session.ui.status(&outcome::failures(outcome, session.ui.width()));
        if let End::Blocked(stop) = end {
            session.say(&format!("Blocked: {}", stop.what));
        }
        return Ok(ended(session, &name, end, outcome, &command.yes(), ""));
    }
    if report.has_actions() {
        return Ok(planned(session, &name, None, false, ("To repair", &command), args.detailed_exitcode));
    }
    for finding in &report.left {
        if let Verdict::Leave { because, next } = &finding.verdict {
            session.complain(&Diagnostic::new(format!("{} is not repaired: {because}", finding.slot)).next(next).into());
            return Ok(exit::REFUSED);
        }
    }
    match report.control_plane.filter(|_| report.done.is_empty() && report.left.is_empty()) {
        Some(what) => Err(Diagnostic::new(what).next(format!("{} says what to do", Suggest::Validate.of(&name))).into()),
        None => Ok(exit::DONE),
    }
}

fn show(session: &Session<'_>, report: &RepairReport) -> Page {
    let mut page = session.ui.page();
    if let Some(holder) = &report.locked_by {
        page.flow(0, 2, vec![format!("{holder} holds the lock of {}, so this run repairs nothing.", report.cluster).into()]);
    } else if report.done.is_empty() && report.left.is_empty() && report.control_plane.is_none() {
        page.flow(0, 2, vec![format!("Nothing to repair: {} has no dead machine.", report.cluster).into()]);
    }
    let mut add = |label: &str, Finding { slot, instance, why, .. }: &Finding, rest: String| {
        page.flow(0, 2, vec![ink(Ink::Strong, format!("{label}: ")), format!("{slot} ({instance}) {why}{rest}.").into()]);
    };
    for finding in &report.done {
        add(finding.verdict.name_done(), finding, String::new());
    }
    for finding in &report.left {
        match &finding.verdict {
            Verdict::Wait { until } => add("Waiting", finding, format!("; it has until {}", until.strftime("%F %H:%M UTC"))),
            Verdict::Reboot => add("To reboot", finding, String::new()),
            Verdict::Uncordon => add("To uncordon", finding, String::new()),
            Verdict::Start => add("To start", finding, String::new()),
            Verdict::Replace { .. } => add("To replace", finding, String::new()),
            Verdict::Restore { .. } => add("To restore from etcd's volume", finding, String::new()),
            Verdict::Leave { because, .. } => add("Left", finding, format!("; {because}")),
        }
    }
    page
}
