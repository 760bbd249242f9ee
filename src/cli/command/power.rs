//! `stop` and `start`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::Serialize;
use serde_json::json;

use crate::apply::{Failure, Outcome};
use crate::cli::args::{PowerArgs, ValidateArgs, cluster_in};
use crate::cli::command::{change, rolling, validate};
use crate::cli::render::outcome;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, count, ink};
use crate::cloud::ErrorClass;
use crate::cluster::{Cluster, Role};
use crate::desired::{ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::operation::{End, Prepared, Switched, UpdateRequest, apply_power, apply_update, prepare_power};
use crate::plan::Plan;
use crate::plan::power::begins_empty_etcd;
use crate::remedy;
use crate::report::{self, exit};
use crate::run::Env;
use crate::suggestion::{Suggest, Suggestion};

/// How long machines may take from their boot until the cluster works.
const BOOT: Duration = Duration::from_secs(15 * 60);
/// Machines that a dry run lists.
const LISTED: usize = 20;

pub async fn run(session: &Session<'_>, args: PowerArgs, running: bool) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?).as_deref()).await?;
    let again = if running { Suggest::Start } else { Suggest::Stop }.of(&name).yes();
    if !args.yes {
        return dry_run(session, &env, &name, running, &again).await;
    }
    let work = |events, stop| apply_power(&env, &name, running, events, stop);
    let (switched, outcome) = session.run_interruptible((&env, &name, &again), work).await?;
    if !outcome.is_complete() || outcome.stopped {
        show_failures(session, &name, &outcome)?;
        if let (true, Ok((_, held))) = (running, env.held(&name).await) {
            advise_on_stuck_instances(session, &held.state.model, &outcome);
        }
        session.next("Next:", &again, Some(if running { "continues" } else { "continues; `start` reverts it" }));
        return Ok(report::exit_code(&outcome));
    }
    if running {
        session.say(&format!("Started {}.", count(switched.machines.len(), "machine")));
        return Box::pin(update_and_validate(session, &env, &name, &again)).await;
    }
    session.show(&switched, || {
        let mut page = session.ui.page();
        let scaled = match switched.groups.len() {
            0 => String::new(),
            groups => format!(", and terminated those of {}", count(groups, "Auto Scaling group")),
        };
        let text = format!(" {}{scaled}. {STILL_BILLED}", count(switched.machines.len(), "machine"));
        page.flow(0, 2, vec![ink(Ink::Add, "Stopped"), text.into()]);
        page
    })?;
    session.next("Next:", Suggest::Start.of(&name).yes(), None);
    Ok(exit::DONE)
}

#[derive(Serialize)]
struct Preview<'a> {
    #[serde(flatten)]
    switched: &'a Switched,
    #[serde(skip_serializing_if = "Option::is_none")]
    update: Option<&'a Plan>,
}

async fn dry_run(session: &Session<'_>, env: &Env, name: &str, running: bool, again: &Suggestion) -> Result<u8, Refusal> {
    let (switched, update) = prepare_power(env, name, running).await?;
    let preview = Preview { switched: &switched, update: update.as_ref().map(|update| &update.plan) };
    session.show(&preview, || page(session, &switched))?;
    if let Some(update) = &update {
        show_update(session, update);
    }
    session.next(&format!("Nothing was changed. To {} it:", if running { "start" } else { "stop" }), again, None);
    Ok(exit::DONE)
}

/// The operator's address may have changed while the cluster was stopped, and the wait for SSH is long.
fn show_update(session: &Session<'_>, update: &Prepared) {
    if session.is_for_people() {
        session.ui.result(&change::page(session, update));
    }
    let Cluster { name, ssh, .. } = &update.cluster;
    if !ssh.access.is_empty() && ssh.access.iter().all(|clients| !clients.is_everybody() || clients.is_ipv6()) {
        let ranges = Vec::from_iter(ssh.access.iter().map(ToString::to_string)).join(", ");
        session
            .say(&format!("ssh.access allows {ranges}. If your address is not in it, add it with `{}`.", Suggest::Edit.of(name)));
    }
}

fn show_failures(session: &Session<'_>, name: &str, outcome: &Outcome) -> Result<(), Refusal> {
    session.ui.status(&outcome::failures(outcome, session.ui.width()));
    session.show(&json!({ "cluster": name, "complete": false }), || session.ui.page())
}

fn advise_on_stuck_instances(session: &Session<'_>, cluster: &Cluster, outcome: &Outcome) {
    let mut groups = BTreeMap::new();
    for failed in &outcome.failed {
        let ResourceId::Instance(slot) = &failed.action.resource else { continue };
        let Some(group) = Slot::read(slot, cluster.region()).and_then(|slot| cluster.group(&slot.group)) else { continue };
        let lacks_capacity = match &failed.failure {
            // A new machine would not help.
            Failure::Cloud(error) if error.class == ErrorClass::Denied => continue,
            Failure::Cloud(error) => matches!(error.class, ErrorClass::Capacity | ErrorClass::Quota),
            _ => false,
        };
        groups.entry(&group.name).or_insert((group.role, false)).1 |= lacks_capacity;
    }
    let of_etcd = if cluster.has_etcd_apart() { Role::Etcd } else { Role::ControlPlane };
    let members = cluster.groups_of(of_etcd).map(|group| group.slot_count()).sum();
    for (group, (role, lacks_capacity)) in groups {
        session.say(&remedy::replace_stopped(group, (role == of_etcd).then_some(members)));
        if lacks_capacity {
            let command =
                Suggest::Update.of(&cluster.name).option("--set", format!("instance_group.{group}.machine_type=TYPE")).yes();
            session.next("Another machine type keeps the disks:", &command, None);
        }
    }
}

/// The records get the new public addresses, and machines that are gone are replaced.
async fn update_and_validate(session: &Session<'_>, env: &Env, name: &str, again: &Suggestion) -> Result<u8, Refusal> {
    let request = UpdateRequest { name: Some(name.to_owned()), ..UpdateRequest::default() };
    let is_empty = AtomicBool::new(false);
    let on_plan = |update: &Prepared| {
        show_update(session, update);
        is_empty.store(update.applied().is_some() && begins_empty_etcd(&update.plan, &update.cluster), Ordering::Relaxed);
    };
    let work = |events, stop| apply_update(env, &request, events, stop, &on_plan);
    let report = session.run_interruptible((env, name, again), work).await?;
    if let Some(end @ (End::Blocked(_) | End::Stopped)) = &report.rolled {
        show_failures(session, name, &report.outcome)?;
        if let End::Blocked(stop) = end {
            session.say(&stop.what);
        }
        return Ok(rolling::ended(session, name, end, &report.outcome, again, ""));
    }
    if !report.outcome.is_complete() || report.outcome.stopped {
        show_failures(session, name, &report.outcome)?;
        session.next("Next:", again, Some("continues"));
        return Ok(report::exit_code(&report.outcome));
    }
    if is_empty.into_inner() {
        let what = Diagnostic::new(format!("{name} runs with an empty etcd: the machines that had its data are gone"));
        let next =
            format!("no snapshot can be restored, so deploy your workloads again after:  {}", Suggest::Update.of(name).yes());
        return Err(what.next(next).into());
    }
    session.say("Waiting until the cluster works.");
    let words = vec!["cluster".into(), name.to_owned()];
    let validating = Box::pin(validate::run(session, ValidateArgs { words, wait: Some(BOOT), network: false }));
    tokio::select! {
        code = validating => code,
        () = session.outside.interrupted() => Ok(exit::INTERRUPTED),
    }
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
        true => "Public addresses change, so this update follows. Then the cluster is validated.".to_owned(),
        false => format!("The API and all pods stop. EBS volumes keep their data; instance stores lose it. {STILL_BILLED}"),
    };
    page.flow(0, 2, vec![note.into()]);
    page
}
