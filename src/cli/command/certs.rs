//! `certs status`, `certs renew`, `certs rotate`.

use jiff::Timestamp;

use crate::cli::args::{CertsCommand, CertsRenewArgs, CertsRotateArgs, CertsStatusArgs, Output, Rotated};
use crate::cli::render::etcd::age;
use crate::cli::render::table::Table;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, count, ink};
use crate::clock::in_words;
use crate::diagnostic::Diagnostic;
use crate::operation::{Certificate, CertsReport, Rotation, apply_rotation, certs_status, prepare_rotation, renew_certs};
use crate::pki::Phase;
use crate::report::exit;
use crate::run::Env;
use crate::suggestion::{Suggest, Suggestion};

pub async fn run(session: &Session<'_>, command: CertsCommand) -> Result<u8, Refusal> {
    match command {
        CertsCommand::Status(args) => status(session, args).await,
        CertsCommand::Renew(args) => renew(session, args).await,
        CertsCommand::Rotate(args) => rotate(session, args).await,
    }
}

async fn status(session: &Session<'_>, args: CertsStatusArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let report = certs_status(&env, session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let now = env.clock.now();
    session.show(&report, || page(&report, now, session.global.output == Output::Wide))?;
    for machine in &report.machines {
        machine.silent.iter().for_each(|why| session.say(&format!("{} does not answer: {why}", machine.slot)));
    }
    if report.machines.iter().all(|machine| machine.silent.is_some()) {
        let what = format!("the certificates of {} are not known: no machine answers", report.cluster);
        return Err(Diagnostic::new(what).next(Suggest::Validate.of(&report.cluster)).into());
    }
    let ended = report.machines.iter().filter_map(|machine| machine.certificates.first()).any(|first| first.until <= now);
    match ended {
        true => session.next("Next:", Suggest::CertsRenew.of(&report.cluster).yes(), Some("some have expired")),
        false if report.rotation.is_some() => {
            session.next("Next:", rotating(&report.cluster), Some("a rotation is not finished"))
        }
        false if report.ca_rotation.is_some() => {
            session.next("Next:", Suggest::RotateCa.of(&report.cluster), Some("a rotation is not finished"))
        }
        false => session.next("Next:", Suggest::Validate.of(&report.cluster), None),
    }
    Ok(exit::DONE)
}

/// The first to end of each machine, or all of them.
fn page(report: &CertsReport, now: Timestamp, whole: bool) -> Page {
    let mut table = Table::new(&["MACHINE", "CERTIFICATE", "EXPIRES", "LEFT"]);
    for machine in &report.machines {
        let shown = if whole { usize::MAX } else { 1 };
        for Certificate { name, until } in machine.certificates.iter().take(shown) {
            table.row(vec![machine.slot.clone(), name.clone(), until.strftime("%F").to_string(), left(*until, now)]);
        }
    }
    table.page()
}

fn left(until: Timestamp, now: Timestamp) -> String {
    match u64::try_from(until.duration_since(now).as_secs()) {
        Ok(seconds) if seconds > 0 => age(seconds),
        _ => "expired".into(),
    }
}

async fn renew(session: &Session<'_>, args: CertsRenewArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let again = Suggest::CertsRenew.of(&name).yes();
    if args.yes {
        return apply(session, &env, &name, &again).await;
    }
    let report = certs_status(&env, Some(&name)).await?;
    let now = env.clock.now();
    session.show(&report, || steps(&report, now, session.ui.width()))?;
    session.next("Nothing was changed. To renew them:", &again, None);
    Ok(exit::DONE)
}

fn steps(report: &CertsReport, now: Timestamp, width: usize) -> Page {
    let mut page = Page::new(width);
    let slots = report.to_renew(now);
    page.flow(0, 2, vec![ink(Ink::Strong, format!("{}, one at a time", count(slots.len(), "machine")))]);
    for machine in slots.iter().filter_map(|slot| report.machines.iter().find(|machine| machine.slot == *slot)) {
        let first = machine.certificates.first();
        let until = first.map_or_else(|| "not reported".to_owned(), |first| format!("{} {}", first.name, left(first.until, now)));
        page.flow(2, 4, vec![format!("{}  (first to end: {until})", machine.slot).into()]);
    }
    let how = "The controller manager and the scheduler restart on each node. API servers and etcd reload the new certificates by \
        themselves.";
    page.flow(0, 2, vec![how.into()]);
    page
}

async fn apply(session: &Session<'_>, env: &Env, name: &str, again: &Suggestion) -> Result<u8, Refusal> {
    let work = |events, stop| renew_certs(env, name, events, stop);
    let report = session.run_interruptible((env, name, again), work).await?;
    session.show(&report, || {
        let mut page = Page::new(session.ui.width());
        let text = format!("{} in {}.", count(report.renewed.len(), "machine"), in_words(report.seconds));
        page.flow(0, 2, vec![ink(Ink::Add, "Renewed"), format!(" the certificates of {text}").into()]);
        page
    })?;
    if report.stopped {
        session.next("Next:", again, Some("renews all of them again"));
        return Ok(exit::INTERRUPTED);
    }
    session.next("Next:", Suggest::Validate.of(name).option("--wait", "10m"), None);
    Ok(exit::DONE)
}

/// The command that begins a rotation, or finishes one.
pub(super) fn rotating(cluster: &str) -> Suggestion {
    Suggest::RotateEncryptionKey.of(cluster).yes()
}

async fn rotate(session: &Session<'_>, args: CertsRotateArgs) -> Result<u8, Refusal> {
    if args.key == Rotated::Ca {
        return Box::pin(super::rotate_ca::run(session, args)).await;
    }
    if args.finish || args.ca_dir.is_some() {
        return Err(Refusal::Usage("--finish and --ca-dir are for `certs rotate ca`".into()));
    }
    let env = session.env().await?;
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    if !args.yes {
        let rotation = prepare_rotation(&env, &name).await?;
        session.show(&rotation, || phases(&rotation, session.ui.width()))?;
        session.next("Nothing was changed. To rotate it:", rotating(&name), None);
        return Ok(exit::DONE);
    }
    let work = |events, stop| apply_rotation(&env, &name, events, stop);
    let (rotation, seconds) = session.run_interruptible((&env, &name, &rotating(&name)), work).await?;
    session.show(&rotation, || {
        let mut page = Page::new(session.ui.width());
        let text = format!(" in {}: {} encrypts every Secret.", in_words(seconds), rotation.key);
        page.flow(0, 2, vec![ink(Ink::Add, "Rotated"), text.into()]);
        page
    })?;
    session.next("Next:", Suggest::EtcdSnapshot.of(&name), None);
    Ok(exit::DONE)
}

fn phases(rotation: &Rotation, width: usize) -> Page {
    let mut page = Page::new(width);
    let begins = if rotation.resumes { "Continues the rotation" } else { "Rotation" };
    page.flow(0, 2, vec![ink(Ink::Strong, format!("{begins} to {}", rotation.key))]);
    for phase in &rotation.phases {
        let does = match phase {
            Phase::Add => "API servers get the new key for decryption",
            Phase::Promote => "they encrypt with it, and every Secret is rewritten",
            Phase::Retire => "they drop the older keys, which stay in the state store",
        };
        page.labelled(2, 10, phase.as_str(), vec![does.into()]);
    }
    let cost = match rotation.control_planes.len() {
        1 => "Each phase restarts the only API server: the API does not answer meanwhile.".to_owned(),
        planes => format!("Each phase restarts the {planes} API servers, one at a time."),
    };
    page.flow(0, 2, vec![cost.into()]);
    page
}
