//! `etcd status`, `etcd snapshot`, `etcd list`, `etcd import`, `etcd restore`.

use crate::cli::args::{ApplyArgs, EtcdCommand, EtcdImportArgs, EtcdListArgs, EtcdStatusArgs, Output, RestoreArgs, SnapshotArgs};
use crate::cli::render::etcd as render;
use crate::cli::session::{Refusal, Session};
use crate::diagnostic::Diagnostic;
use crate::inspect::full_etcd;
use crate::operation::{
    apply_restore, etcd_import, etcd_snapshot, etcd_snapshots, etcd_status, prepare_restore, request_recovery,
};
use crate::remedy::{self, Fact};
use crate::report::exit;
use crate::run::Env;
use crate::suggestion::{Suggest, Suggestion};

pub async fn run(session: &Session<'_>, command: EtcdCommand) -> Result<u8, Refusal> {
    match command {
        EtcdCommand::Status(args) => status(session, args).await,
        EtcdCommand::Snapshot(args) => snapshot(session, args).await,
        EtcdCommand::List(args) => list(session, args).await,
        EtcdCommand::Import(args) => import(session, args).await,
        EtcdCommand::Defrag(args) => super::defrag::run(session, args).await,
        EtcdCommand::Restore(args) => restore(session, args).await,
    }
}

async fn status(session: &Session<'_>, args: EtcdStatusArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let report = etcd_status(&env, session.cluster(args.cluster.as_deref()).as_deref()).await?;
    session
        .show(&report, || render::status(&report, env.clock.now(), session.ui.width(), session.global.output == Output::Wide))?;
    let (name, etcd) = (&report.cluster, &report.etcd);
    if let Some(restore) = &report.restore {
        session.next("Next:", Suggest::EtcdRestore.of(name).operand(&restore.snapshot).yes(), Some("continues with the restore"));
        return Ok(exit::ERROR);
    }
    if let Fact::Unknown(why) = &report.has_quorum {
        let diagnostic = Diagnostic::new(format!("the state of etcd of {name} is not known: its machines are unreachable"));
        session.complain(&diagnostic.row("why", why).next(Suggest::Validate.of(name)).into());
        return Ok(exit::ERROR);
    }
    if let Some(restore) = remedy::restore(name, &report.has_quorum) {
        let why = if etcd.answers { "too few of its members are healthy" } else { "none of its members can list the members" };
        let next = format!("{}; if its members cannot be brought back: {restore}", Suggest::Validate.of(name));
        session.complain(&Diagnostic::new(format!("etcd of {name} has no quorum")).row("why", why).next(next).into());
        return Ok(exit::ERROR);
    }
    if let Some(alarm) = etcd.other_alarms().next() {
        let next = format!("{}      (replace the member's machine)", Suggest::RollingUpdate.of(name));
        session.complain(
            &Diagnostic::new(format!("etcd of {name} has an alarm: {} of {}", alarm.kind, alarm.member)).next(next).into(),
        );
        return Ok(exit::ERROR);
    }
    if etcd.space().is_full {
        session.complain(&full_etcd(name).into());
        return Ok(exit::ERROR);
    }
    if let Some(warning) = etcd.space().warn(name, report.quota) {
        session.say(&format!("warning: {warning}"));
    }
    session.next("Next:", Suggest::EtcdSnapshot.of(name), None);
    Ok(exit::DONE)
}

async fn snapshot(session: &Session<'_>, args: SnapshotArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let again = Suggest::EtcdSnapshot.of(&name);
    let work = |events, stop| etcd_snapshot(&env, Some(&name), args.keep, events, stop);
    let report = session.run_interruptible((&env, &name, &again), work).await?;
    session.show(&render::taken_json(&report), || render::taken(&report, session.ui.width()))?;
    session.next("Next:", Suggest::EtcdList.of(&name), None);
    Ok(exit::DONE)
}

async fn list(session: &Session<'_>, args: EtcdListArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let list = etcd_snapshots(&env, session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let name = &list.cluster;
    if list.snapshots.is_empty() && session.is_for_people() {
        session.say(&format!("There is no snapshot in {}.", list.location));
        session.next("Next:", Suggest::EtcdSnapshot.of(name), None);
        return Ok(exit::DONE);
    }
    session.show(&render::list_json(&list), || {
        render::list(&list, env.clock.now(), session.ui.width(), session.global.output == Output::Wide)
    })?;
    let last = list.snapshots.iter().rev().find(|listed| listed.snapshot.as_ref().is_ok_and(|snapshot| snapshot.uid == list.uid));
    if let Some(last) = last {
        session.next(
            "If you need to restore:",
            Suggest::EtcdRestore.of(name).operand(&last.id),
            Some("shows what that would do"),
        );
    }
    Ok(exit::DONE)
}

async fn import(session: &Session<'_>, args: EtcdImportArgs) -> Result<u8, Refusal> {
    let (env, from) = (session.env().await?, session.outside.env(&args.from, &session.command).await?);
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let again = Suggest::EtcdImport.of(&name).operand(&args.from).each("--snapshot", &args.snapshot);
    let work = |events, stop| etcd_import(&env, &from, &name, args.snapshot.as_deref(), events, stop);
    let snapshot = session.run_interruptible((&env, &name, &again), work).await?;
    session.show(&snapshot, || {
        let mut page = session.ui.page();
        page.flow(0, 2, vec![format!("Imported snapshot {}.", snapshot.id).into()]);
        page
    })?;
    session.next("Next:", Suggest::EtcdRestore.of(&name).operand(&snapshot.id), Some("shows what that would do"));
    Ok(exit::DONE)
}

async fn restore(session: &Session<'_>, args: RestoreArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let command = Suggest::EtcdRestore.of(&name).operand(&args.snapshot);
    if let Some(request) = request_recovery(&env, &name, &args.snapshot).await? {
        return Box::pin(super::change::run(session, request, ApplyArgs { yes: args.yes, ..ApplyArgs::default() }, &command))
            .await;
    }
    let again = command.yes();
    match args.yes {
        true => apply(session, &env, &name, &args.snapshot, &again).await,
        false => {
            let plan = prepare_restore(&env, Some(&name), &args.snapshot).await?;
            session.show(&render::restore_json(&plan), || render::restore(&plan, session.ui.width()))?;
            // By its name: the latest may be another one by then.
            let command = Suggest::EtcdRestore.of(&name).operand(&plan.snapshot.id).yes();
            session.next("Nothing was changed. To restore it:", &command, None);
            Ok(exit::DONE)
        }
    }
}

async fn apply(session: &Session<'_>, env: &Env, name: &str, id: &str, again: &Suggestion) -> Result<u8, Refusal> {
    let work = |events, stop| apply_restore(env, Some(name), id, events, stop);
    let report = session.run_interruptible((env, name, again), work).await?;
    session.show(&render::restored_json(&report), || render::restored(&report, session.ui.width()))?;
    if report.has_older_keys {
        session.next("Next:", super::certs::rotating(name), Some("encrypts the restored Secrets with the newest key"));
        return Ok(exit::DONE);
    }
    session.next("Next:", Suggest::Validate.of(name).each("--wait", (!report.unready.is_empty()).then_some("10m")), None);
    Ok(exit::DONE)
}
