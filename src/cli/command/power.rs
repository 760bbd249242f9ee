//! `stop` and `start`.

use std::time::Duration;

use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::apply::Outcome;
use crate::cli::args::{PowerArgs, ValidateArgs, cluster_in};
use crate::cli::command::interrupt::stopped_at_once;
use crate::cli::command::validate;
use crate::cli::progress::Progress;
use crate::cli::render::outcome;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, count, ink};
use crate::operation::{Switched, UpdateRequest, apply_power, apply_update, prepare_power};
use crate::report::{self, exit};
use crate::run::OperationError;

/// How long machines may take from their boot until the cluster works.
const BOOT: Duration = Duration::from_secs(15 * 60);
/// Machines that a dry run lists.
const LISTED: usize = 20;

pub async fn run(session: &Session<'_>, args: PowerArgs, running: bool) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?).as_deref()).await?;
    let verb = if running { "start" } else { "stop" };
    let again = format!("kubewright {verb} {name} --yes");
    if !args.yes {
        let switched = prepare_power(&env, &name, running).await?;
        session.show(&switched, || page(session, &switched))?;
        session.next(&format!("Nothing was changed. To {verb} it:"), &again, None);
        return Ok(exit::DONE);
    }
    let (progress, stop) = (Progress::begin(&session.ui, session.outside.clock()), CancellationToken::new());
    let is_whole = |outcome: &Outcome| outcome.is_complete() && !outcome.stopped;
    let work = async {
        let (switched, mut outcome) = Box::pin(apply_power(&env, &name, running, progress.sink(), stop.clone())).await?;
        if running && is_whole(&outcome) {
            // The records get the new public addresses.
            let request = UpdateRequest { name: Some(name.clone()), ..UpdateRequest::default() };
            outcome = Box::pin(apply_update(&env, &request, progress.sink(), stop.clone(), &|_| {})).await?.outcome;
        }
        Ok::<_, OperationError>((switched, outcome))
    };
    let done = session.interruptible(&progress, &stop, work).await;
    progress.end();
    let Some(done) = done else { return Ok(stopped_at_once(session, &env, &name, &again).await) };
    let (switched, outcome) = done?;
    if !is_whole(&outcome) {
        session.ui.status(&outcome::failures(&outcome, session.ui.width()));
        session.show(&json!({ "cluster": name, "complete": false }), || session.ui.page())?;
        let or = if running { "terminate an instance that cannot start, and it is replaced" } else { "`start` reverts it" };
        session.next("Next:", &again, Some(&format!("continues; {or}")));
        return Ok(report::exit_code(&outcome));
    }
    if running {
        session.say(&format!("Started {}. Waiting until the cluster works.", count(switched.machines.len(), "machine")));
        let words = vec!["cluster".into(), name];
        let validating = Box::pin(validate::run(session, ValidateArgs { words, wait: Some(BOOT), network: false }));
        return tokio::select! {
            code = validating => code,
            () = session.outside.interrupted() => Ok(exit::INTERRUPTED),
        };
    }
    session.show(&switched, || {
        let mut page = session.ui.page();
        page.flow(
            0,
            2,
            vec![ink(Ink::Add, "Stopped"), format!(" {}. {STILL_BILLED}", count(switched.machines.len(), "machine")).into()],
        );
        page
    })?;
    session.next("Next:", &format!("kubewright start {name} --yes"), None);
    Ok(exit::DONE)
}

const STILL_BILLED: &str = "Volumes, NAT gateways and load balancers are still billed.";

fn page(session: &Session<'_>, switched: &Switched) -> Page {
    let mut page = session.ui.page();
    let verb = if switched.running { "start" } else { "stop" };
    let title = format!("{}: {} to {verb}", switched.cluster, count(switched.machines.len(), "machine"));
    page.flow(0, 2, vec![ink(Ink::Strong, title)]);
    switched.machines.iter().take(LISTED).for_each(|slot| page.flow(2, 4, vec![slot.into()]));
    if let Some(rest) = switched.machines.len().checked_sub(LISTED).filter(|rest| *rest > 0) {
        page.flow(2, 4, vec![format!("and {rest} more").into()]);
    }
    let fate = if switched.running { "launches its machines again" } else { "its machines are terminated, with their disks" };
    switched.groups.iter().for_each(|group| page.flow(2, 4, vec![format!("Auto Scaling group {group}: {fate}").into()]));
    switched.warnings.iter().for_each(|warning| page.flow(0, 2, vec![ink(Ink::Warn, "warning:"), format!(" {warning}").into()]));
    let note = match switched.running {
        true => "Public addresses change, so an update follows. Then the cluster is validated.".to_owned(),
        false => format!("The API and all pods stop. EBS volumes keep their data; instance stores lose it. {STILL_BILLED}"),
    };
    page.flow(0, 2, vec![note.into()]);
    page
}
