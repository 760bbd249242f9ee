//! `state move`, `state copy` and `state activate`.

use crate::cli::args::StateCommand;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Page, count};
use crate::diagnostic::Diagnostic;
use crate::operation::{Move, Transfer, activate_copy};
use crate::report::exit;
use crate::run::{Env, OperationError};
use crate::shell::word;
use crate::store::{Location, StoreError};
use crate::suggestion::Suggest;

const NEW_BUCKET: &str = "new: private, versioned and encrypted";

pub async fn run(session: &Session<'_>, command: StateCommand) -> Result<u8, Refusal> {
    let (StateCommand::Move { cluster, .. } | StateCommand::Copy { cluster, .. } | StateCommand::Activate { cluster, .. }) =
        &command;
    let env = session.env().await?;
    let name = env.name(session.cluster(cluster.as_deref()).as_deref()).await?;
    let target = match &command {
        StateCommand::Move { to, .. } | StateCommand::Copy { to, .. } => {
            matches!(to, Location::S3 { .. }).then(|| to.to_string())
        }
        StateCommand::Activate { .. } => None,
    };
    let export = Suggest::ExportIamPolicy.of(&name);
    let done = match command {
        StateCommand::Move { to, create_bucket, yes, .. } => {
            let transfer = Transfer::new(name, env, session.env_at(&to).await?, create_bucket);
            Box::pin(move_state(session, &transfer, create_bucket, yes)).await
        }
        StateCommand::Copy { to, create_bucket, yes, .. } => {
            let transfer = Transfer::new(name, env, session.env_at(&to).await?, create_bucket);
            Box::pin(copy_state(session, &transfer, create_bucket, yes)).await
        }
        StateCommand::Activate { yes, .. } => Box::pin(activate(session, &env, &name, yes)).await,
    };
    match (done, target) {
        (Err(Refusal::Operation(OperationError::Store(StoreError::Denied { location, message }))), Some(to))
            if location.starts_with(&to) =>
        {
            let refusal = Diagnostic::new("the target refuses access").row("where", location).row("why", message);
            Err(refusal.next(format!("add the target to your policies:  {}", export.option("--also-state", to))).into())
        }
        (done, _) => done,
    }
}

fn render_rows(session: &Session<'_>, title: String, rows: Vec<(&str, String)>, warnings: &[String]) -> Page {
    let mut page = session.ui.page();
    page.flow(0, 2, vec![title.into()]);
    for (label, text) in rows.into_iter().chain(warnings.iter().map(|warning| ("warning", warning.clone()))) {
        page.labelled(2, 10, label, vec![text.into()]);
    }
    page
}

async fn copy_state(session: &Session<'_>, transfer: &Transfer, create_bucket: bool, yes: bool) -> Result<u8, Refusal> {
    let backup = if yes { transfer.apply_copy().await? } else { transfer.prepare_copy().await? };
    session.show(&backup, || {
        let verb = if yes { "was copied" } else { "can be copied" };
        let title = format!(
            "The state of {} {verb}, with its spec, its keys and {}",
            backup.cluster,
            count(backup.snapshots.len(), "snapshot")
        );
        let mut rows = vec![("from", backup.from.clone()), ("to", backup.to.clone())];
        rows.extend(backup.creates_bucket.then(|| ("bucket", NEW_BUCKET.into())));
        rows.extend(backup.snapshots.last().map(|newest| ("newest", newest.clone())));
        let keys = match backup.verified_keys.as_slice() {
            [] => "not checked: the newest snapshot has no Secret that secretbox encrypts".into(),
            keys => format!("the copy decrypts the Secrets of the newest snapshot ({})", keys.join(", ")),
        };
        rows.extend((yes && backup.problem.is_none()).then_some(("keys", keys)));
        render_rows(session, title, rows, &backup.warnings)
    })?;
    if !yes {
        let command = Suggest::StateCopy.of(&backup.cluster).option("--to", &backup.to).flag_if(create_bucket, "--create-bucket");
        session.next("Nothing was changed. To copy it:", command.yes(), None);
    }
    let Some(problem) = backup.problem else { return Ok(exit::DONE) };
    session.complain(&problem.into());
    Ok(exit::ERROR)
}

async fn activate(session: &Session<'_>, env: &Env, name: &str, yes: bool) -> Result<u8, Refusal> {
    let activation = activate_copy(env, name, yes, &async |location: &Location| session.env_at(location).await).await?;
    session.show(&activation, || {
        let rows = vec![
            ("copy of", activation.copy_of.clone()),
            ("copied", activation.copied.strftime("%F %TZ").to_string()),
            ("snapshot", activation.newest_snapshot.clone().unwrap_or_else(|| "none".into())),
        ];
        let verb = if yes { "is its state now" } else { "can be activated" };
        render_rows(session, format!("The copy of {name} {verb}"), rows, &activation.warnings)
    })?;
    if yes {
        session.next("Next:", Suggest::Update.of(name), Some("shows how the cluster comes back"));
    } else {
        session.next("Nothing was changed. To activate it:", Suggest::StateActivate.of(name).yes(), None);
    }
    Ok(exit::DONE)
}

async fn move_state(session: &Session<'_>, transfer: &Transfer, create_bucket: bool, yes: bool) -> Result<u8, Refusal> {
    let moved = if yes { transfer.apply_move().await? } else { transfer.prepare_move().await? };
    session.show(&moved, || page(session, &moved, yes))?;
    let (name, to) = (&moved.cluster, word(&moved.to));
    if !yes {
        let command = Suggest::StateMove.of(name).option("--to", &moved.to).flag_if(create_bucket, "--create-bucket");
        session.next("Nothing was changed. To move it:", command.yes(), None);
        return Ok(exit::DONE);
    }
    session.next("From now on:", format!("export KUBEWRIGHT_STATE={to}"), None);
    if moved.needs_update {
        let remark = Some("tells the machines the new place");
        session.next("Next:", Suggest::Update.of(name).option("--state", &moved.to).yes(), remark);
    }
    Ok(exit::DONE)
}

fn page(session: &Session<'_>, moved: &Move, done: bool) -> Page {
    let verb = if done { "was moved" } else { "can be moved" };
    let title = format!("The state of {} {verb}: {}", moved.cluster, count(moved.objects, "object"));
    let mut rows = vec![("from", format!("{}, where a pointer stays", moved.from)), ("to", moved.to.clone())];
    rows.extend(moved.creates_bucket.then(|| ("bucket", NEW_BUCKET.into())));
    render_rows(session, title, rows, &moved.warnings)
}
