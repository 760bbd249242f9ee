//! `delete cluster`.

use std::sync::Mutex;

use crate::cli::args::{DeleteArgs, names_group};
use crate::cli::kubeconfig;
use crate::cli::render::plan::PlanView;
use crate::cli::render::{json, outcome};
use crate::cli::session::{Refusal, Session};
use crate::cli::text::Page;
use crate::operation::{Also, DeletePrepared, OpenStore, apply_delete, list_cas, prepare_delete};
use crate::report::{self, exit};
use crate::run::{Env, OperationError};
use crate::store::Location;
use crate::suggestion::{Suggest, Suggestion};

pub async fn run(session: &Session<'_>, args: DeleteArgs) -> Result<u8, Refusal> {
    let is_ignored = args.ignore_not_found;
    match Box::pin(delete(session, args)).await {
        Err(Refusal::Operation(error)) if is_ignored && error.is_not_found() => {
            session.say(&format!("Nothing was deleted: {error}."));
            session.show(&serde_json::json!({ "plan": null, "report": null }), || session.ui.page())?;
            Ok(exit::DONE)
        }
        done => done,
    }
}

async fn delete(session: &Session<'_>, args: DeleteArgs) -> Result<u8, Refusal> {
    if names_group(&args.words) {
        return Box::pin(super::group::delete(session, args)).await;
    }
    if let [noun, machine @ ..] = args.words.as_slice()
        && noun == "instance"
    {
        let machine = machine.first().ok_or_else(|| Refusal::Usage("which machine? write: delete instance ID".into()))?;
        if args.purge || args.volumes || args.abandon || args.state_lost {
            return Err(Refusal::Usage("--purge, --volumes, --abandon and --state-lost are for `delete cluster`".into()));
        }
        return super::rolling::delete_instance(session, machine, args.force, args.yes).await;
    }
    if args.force {
        return Err(Refusal::Usage("--force is for `delete instance`".into()));
    }
    let name = name(session, &args)?;
    let also = Also { history: args.purge, volumes: args.volumes, dead_hosts: args.abandon, with_lost_state: args.state_lost };
    let command = Suggest::DeleteCluster
        .of(&name)
        .flag_if(args.purge, "--purge")
        .flag_if(args.volumes, "--volumes")
        .flag_if(args.abandon, "--abandon")
        .flag_if(args.state_lost, "--state-lost")
        .yes();
    let env = session.env().await?;
    let done = if args.yes {
        apply(session, &env, &name, also, &command).await
    } else {
        dry_run(session, &env, &name, also, &command).await
    };
    match done {
        Err(Refusal::Operation(error @ (OperationError::Protected(_) | OperationError::Refused(_)))) => {
            session.complain(&Refusal::Operation(error));
            Ok(exit::DELETE_BLOCKED)
        }
        done => done,
    }
}

/// Never "the only cluster of the store": a delete says what it means.
fn name(session: &Session<'_>, args: &DeleteArgs) -> Result<String, Refusal> {
    let given = match args.words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["cluster", name] => Some((*name).to_owned()),
        ["cluster"] => session.cluster(None),
        ["cluster", ..] => return Err(Refusal::Usage("name one cluster at a time".into())),
        [noun, ..] => {
            return Err(Refusal::Usage(format!(
                "`{noun}` cannot be deleted; write: delete cluster NAME, delete ig GROUP, or delete instance ID"
            )));
        }
        [] => session.typed.name.clone(),
    };
    given.ok_or_else(|| Refusal::Usage("which cluster? write: delete cluster NAME".into()))
}

fn open_store(session: &Session<'_>) -> impl OpenStore {
    async |location: &Location| session.env_at(location).await
}

fn page(session: &Session<'_>, prepared: &DeletePrepared) -> Page {
    let width = session.ui.width();
    let mut page = Page::new(width);
    if prepared.from_tags {
        let text = "The state store does not know this cluster; what is shown was found by its tags.";
        page.flow(0, 2, vec![text.into()]);
        page.blank();
    }
    let view = PlanView {
        plan: &prepared.plan,
        upgrade_follows: false,
        location: &prepared.location,
        account: &prepared.account.id,
        reads: prepared.calls.reads,
        seconds: prepared.seconds,
        interrupted: None,
        recorded: (0, 0),
        is_new: false,
        new_revision: false,
        whole: session.is_verbose(),
    };
    page.append(view.page(width));
    page
}

async fn dry_run(session: &Session<'_>, env: &Env, name: &str, also: Also, command: &Suggestion) -> Result<u8, Refusal> {
    let prepared = prepare_delete(env, name, also, &open_store(session)).await?;
    session.show(&json::plan(&prepared.plan, &prepared.location, prepared.calls.reads), || page(session, &prepared))?;
    if !prepared.plan.errors.is_empty() {
        session.say("Nothing was changed.");
        return Ok(exit::DELETE_BLOCKED);
    }
    let stays = prepared.plan.blockers.first().map(|blocker| if blocker.is_rule() { "that security group" } else { "the VPC" });
    let remark = stays.map(|what| format!("{what} stays, with all that other machines use"));
    session.next("Nothing was changed. To delete:", command, remark.as_deref());
    Ok(exit::DONE)
}

/// Before the delete, because only the cluster's CAs tell its entries from those of a namesake.
async fn list_kubeconfig_removals(session: &Session<'_>, env: &Env, name: &str) -> Vec<String> {
    let target = kubeconfig::target(None, session.outside.variable("KUBECONFIG").as_deref(), session.outside.home().as_deref());
    let Some(path) = target.ok().filter(|path| path.is_file()) else { return vec![] };
    kubeconfig::list_removals(&path, name, &list_cas(env, name).await.unwrap_or_default())
}

async fn apply(session: &Session<'_>, env: &Env, name: &str, also: Also, command: &Suggestion) -> Result<u8, Refusal> {
    let removals = list_kubeconfig_removals(session, env, name).await;
    let planned = Mutex::new(None);
    let on_plan = |prepared: &DeletePrepared| {
        if session.is_for_people() {
            session.ui.result(&page(session, prepared));
        }
        if let Ok(mut planned) = planned.lock() {
            *planned = Some(json::plan(&prepared.plan, &prepared.location, prepared.calls.reads));
        }
    };
    let open_store = open_store(session);
    let work = |events, stop| apply_delete(env, name, also, &open_store, events, stop, &on_plan);
    let report = session.run_interruptible((env, name, command), work).await?;
    let width = session.ui.width();
    let failures = outcome::failures(&report.outcome, width);
    if !failures.is_empty() {
        session.ui.status(&failures);
    }
    let plan = planned.into_inner().unwrap_or_default();
    session.show(&serde_json::json!({ "plan": plan, "report": json::deleted(&report) }), || outcome::deleted(&report, width))?;
    session.show_statistics(report.calls, &[]);
    if let Some(left) = outcome::left_behind(&report) {
        session.complain(&Refusal::Diagnostic(left));
        return Ok(exit::DELETE_BLOCKED);
    }
    if !report.outcome.is_complete() {
        session.next("Next:", command, Some("continues with what is left"));
        return Ok(report::exit_code(&report.outcome));
    }
    if !removals.is_empty() {
        let mut page = session.ui.page();
        page.flow(0, 2, vec!["Your kubeconfig still leads to its former address. To remove its entries:".into()]);
        removals.iter().for_each(|command| page.line(vec![format!("  {command}").into()]));
        session.ui.status(&page);
    }
    match report.kept {
        Some(_) => session.next("To drop the history:", Suggest::DeleteCluster.of(name).flag("--purge").yes(), None),
        None => session.next("Next:", Suggest::GetClusters.unnamed(), None),
    }
    Ok(exit::DONE)
}
