//! `status`.

use jiff::Timestamp;

use crate::cli::args::{StatusArgs, cluster_in};
use crate::cli::render::etcd::age;
use crate::cli::render::plan::interrupted;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, Span, count, ink, need_update};
use crate::operation::show::outdated::Freshness;
use crate::operation::{GroupPhases, Pending, Status, status};
use crate::recorded::Run;
use crate::report::exit;
use crate::run::web::OFFLINE;
use crate::run::{Operation, Unfinished};
use crate::suggestion::Suggest;

/// Column of the text beside labels.
const LABEL: usize = 11;
/// Intents that are named one by one.
const NAMED: usize = 3;

pub async fn run(session: &Session<'_>, args: StatusArgs) -> Result<u8, Refusal> {
    let name = session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?);
    let env = session.env().await?;
    let (status, failure) = status(&env, name.as_deref()).await?;
    session.show_or_export(&status, || page(session, &status))?;
    if let Some(error) = failure {
        session.complain(&Refusal::Operation(error));
        return Ok(exit::ERROR);
    }
    next(session, &status);
    Ok(exit::DONE)
}

fn next(session: &Session<'_>, status: &Status) {
    let name = &status.cluster;
    if status.lock.as_ref().is_some_and(|lock| lock.stale) {
        let command = Suggest::LockBreak.of(name).yes();
        return session.next("Next:", &command, Some("if you are sure that the run is dead"));
    }
    if let Some(command) = find_continuation(status) {
        let remark = if status.stopped.is_some() { "the cluster is stopped" } else { "resumes it" };
        return session.next("Next:", &command, Some(remark));
    }
    let is_still = status.pending.as_ref().is_some_and(|pending| pending.changes == 0 && pending.errors.is_empty());
    let command = if is_still { Suggest::Validate.of(name).to_string() } else { Suggest::Update.of(name).to_string() };
    session.next("Next:", &command, (!is_still).then_some("shows the changes"));
}

/// Rotations and trials come last, because they need all machines as the spec has them.
fn find_continuation(status: &Status) -> Option<String> {
    let can_wait = |one: &&Unfinished| matches!(one.operation, Operation::CaRotation | Operation::KeyRotation | Operation::Trial);
    if let Some(first) = status.unfinished.iter().find(|one| !can_wait(one)) {
        return Some(first.next.clone());
    }
    if status.interrupted {
        return Some(status.reconcile.clone().unwrap_or_else(|| Suggest::Update.of(&status.cluster).yes()).to_string());
    }
    let has_changes = status.pending.as_ref().is_some_and(|pending| pending.changes > 0 || !pending.errors.is_empty());
    status.unfinished.first().filter(|_| !has_changes).map(|rotation| rotation.next.clone())
}

fn page(session: &Session<'_>, status: &Status) -> Page {
    let mut page = session.ui.page();
    if let Some(run) = status.last_run.as_ref().filter(|_| status.interrupted) {
        let text = interrupted(run, status.recorded);
        page.flow(
            0,
            2,
            vec![
                ink(Ink::Warn, text.trim_end_matches('.')),
                Span::from(format!("; `{}` resumes it.", find_continuation(status).unwrap_or_default())),
            ],
        );
        page.blank();
    }
    let Status { cluster, region, kubernetes, account, .. } = status;
    let (title, asked) = match region.is_empty() {
        true => (format!("{cluster}  Kubernetes {kubernetes}"), "hosts"),
        false => (format!("{cluster}  {region}  Kubernetes {kubernetes}  account {account}"), "account"),
    };
    page.flow(0, 2, vec![ink(Ink::Strong, title)]);
    let mut row = |label: &str, text: String| page.labelled(2, LABEL, label, vec![text.into()]);
    row("state", status.location.clone());
    let applied = match status.applied {
        0 => "never applied completely".to_owned(),
        applied if applied == status.revision => "applied".into(),
        applied => format!("{applied} is applied"),
    };
    row("revision", format!("{}, {applied}", status.revision));
    for unfinished in &status.unfinished {
        row("unfinished", unfinished.what.clone());
    }
    if let Some(trial) = &status.trial {
        let age = crate::clock::in_words(session.outside.clock().now().duration_since(trial.since).as_secs_f64());
        row("trial", format!("{}, for {age}, since {}", trial.kubernetes, trial.since.strftime("%F %H:%M UTC")));
    }
    for instance in &status.repairs_given_up {
        row("repair", format!("has given up on {instance}"));
    }
    row("last run", status.last_run.as_ref().map_or_else(|| "none".to_owned(), |run| last_run(run, status.interrupted)));
    if let Some(error) = &status.last_error {
        row("last error", error.clone());
    }
    row(
        "lock",
        match &status.lock {
            None => "free".to_owned(),
            Some(lock) if lock.stale => format!("held by {} ({}), which has probably died", lock.by, lock.command),
            Some(lock) => format!("held by {} ({})", lock.by, lock.command),
        },
    );
    for (n, group) in status.machines.iter().enumerate() {
        match n {
            0 => page.labelled(2, LABEL, "machines", vec![machines(group).into()]),
            _ => page.flow(2 + LABEL, 4 + LABEL, vec![machines(group).into()]),
        }
    }
    let mut row = |label: &str, text: String| page.labelled(2, LABEL, label, vec![text.into()]);
    if session.is_verbose() || !status.intents.is_empty() {
        row("calls", calls(status));
    }
    let now = session.outside.clock().now();
    row("snapshot", snapshot(status, now));
    if status.snapshot_overdue {
        let text = "the scheduled one is overdue; the etcd leader's journal shows why: journalctl -u kubewright-snapshot";
        page.flow(2 + LABEL, 2 + LABEL, vec![ink(Ink::Warn, text)]);
    }
    if let Some(runner) = &status.runner {
        let text = runner.detail.clone();
        page.labelled(2, LABEL, "runner", vec![if runner.needs_attention() { ink(Ink::Warn, text) } else { text.into() }]);
        if let Some((time, what)) = runner.report.as_ref().and_then(|report| report.last_repair.as_ref()) {
            page.flow(2 + LABEL, 4 + LABEL, vec![format!("last repair, {}: {what}", time.strftime("%F %H:%M UTC")).into()]);
        }
    }
    for warning in &status.store_warnings {
        page.labelled(2, LABEL, "warning", vec![ink(Ink::Warn, warning)]);
    }
    let (unknown, known): (Vec<_>, Vec<_>) =
        status.patches.iter().partition(|lookup| matches!(lookup.result, Freshness::Unknown { .. }));
    if !unknown.is_empty() {
        let names = Vec::from_iter(unknown.iter().map(|lookup| lookup.component.as_str())).join(", ");
        let is_off = unknown.iter().all(|lookup| matches!(&lookup.result, Freshness::Unknown { why } if why == OFFLINE));
        let why = if is_off { "lookups are turned off" } else { "`outdated` says why" };
        page.labelled(2, LABEL, "patch", vec![format!("unknown for {names}; {why}").into()]);
    }
    for lookup in known {
        page.labelled(2, LABEL, "patch", vec![lookup.to_string().into()]);
    }
    for warning in &status.ageing {
        page.labelled(2, LABEL, "version", vec![ink(Ink::Warn, warning)]);
    }
    let (text, soon) = authorities(status, now);
    page.labelled(2, LABEL, "CAs", vec![if soon { ink(Ink::Warn, text) } else { text.into() }]);
    let (text, soon) = certificates(status, now);
    page.labelled(2, LABEL, "certs", vec![if soon { ink(Ink::Warn, text) } else { text.into() }]);
    let mut row = |label: &str, text: String| page.labelled(2, LABEL, label, vec![text.into()]);
    row(asked, status.pending.as_ref().map_or_else(|| "cannot be read".to_owned(), pending));
    page
}

/// Seconds before the end of an authority at which it is time to think of it: three months.
const SOON: i64 = 90 * 86_400;

/// The same of a machine's certificate: a month.
const RENEWED: i64 = 30 * 86_400;

fn snapshot(status: &Status, now: Timestamp) -> String {
    match &status.snapshot {
        Err(error) => format!("cannot be listed: {error}"),
        Ok(None) => "none of this cluster's etcd in the store".into(),
        Ok(Some(newest)) => {
            let seconds = u64::try_from(now.duration_since(newest.taken).as_secs()).unwrap_or_default();
            let why = newest.why.as_ref().map(|why| format!(", {why}")).unwrap_or_default();
            format!("{}, {} ago{why}", newest.id, age(seconds))
        }
    }
}

/// When the authorities expire, the first one first; true where that is soon.
fn authorities(status: &Status, now: Timestamp) -> (String, bool) {
    let all = match &status.authorities {
        Err(error) => return (format!("cannot be read: {error}"), false),
        Ok(all) => all,
    };
    let Some((name, first)) = all.iter().min_by_key(|(_, expires)| **expires) else { return ("none yet".into(), false) };
    let left = first.duration_since(now).as_secs();
    let text = match left {
        ..=0 => format!("{name} has expired ({})", first.strftime("%F")),
        left if left < SOON => format!("{name} expires in {} ({})", age(left.unsigned_abs()), first.strftime("%F")),
        _ => format!("valid until {} ({})", first.strftime("%F"), all.keys().cloned().collect::<Vec<_>>().join(", ")),
    };
    (text, left < SOON)
}

/// When the first certificate of a control plane ends; true where that is soon.
fn certificates(status: &Status, now: Timestamp) -> (String, bool) {
    let first = match &status.certificates {
        Err(error) => return (format!("control-plane nodes do not report when theirs expire: {error}"), false),
        Ok(ends) => ends.first(),
    };
    let Some(first) = first else { return ("not reported by any control-plane node".into(), false) };
    let (of, day) = (format!("{} of {}", first.certificate, first.slot), first.until.strftime("%F"));
    let left = first.until.duration_since(now).as_secs();
    let text = match left {
        ..=0 => format!("{of} has expired ({day}); `{}` renews it", Suggest::CertsRenew.of_this_cluster()),
        left if left < RENEWED => {
            format!("{of} expires in {} ({day}); `{}` renews it", age(left.unsigned_abs()), Suggest::CertsRenew.of_this_cluster())
        }
        _ => format!("valid until {day} (those of the control-plane nodes)"),
    };
    (text, left < RENEWED)
}

fn last_run(run: &Run, interrupted: bool) -> String {
    let when =
        run.started.parse::<Timestamp>().map_or_else(|_| run.started.clone(), |at| at.strftime("%F %H:%M UTC").to_string());
    let end = match (run.finished, interrupted) {
        (true, _) => format!("finished, {}", count(run.actions_total as usize, "action")),
        (false, true) => "did not finish".into(),
        (false, false) => "is in progress".into(),
    };
    format!("by {} ({}, {when}): {end}", run.by, run.command)
}

fn machines(group: &GroupPhases) -> String {
    let last = group.last();
    let mut text = format!("{}: {} of {} {last}", group.group, group.phases.get(last).unwrap_or(&0), group.want);
    for (phase, n) in group.phases.iter().filter(|(phase, _)| **phase != last) {
        text.push_str(&format!(", {n} {phase}"));
    }
    text.extend(group.image_warning.iter().map(|warning| format!("; {warning}")));
    text + &group.failed_launch.as_ref().map(|why| format!("; the last launch failed: {why}")).unwrap_or_default()
}

fn calls(status: &Status) -> String {
    let intents = &status.intents;
    if intents.is_empty() {
        return "none unanswered".into();
    }
    let mut named: Vec<String> =
        intents.iter().take(NAMED).map(|intent| format!("{} {}", intent.action, intent.resource)).collect();
    if intents.len() > NAMED {
        named.push(format!("{} more", intents.len() - NAMED));
    }
    format!("{} unanswered ({})", intents.len(), named.join(", "))
}

/// The number of changes a plan would make, and how many of them are drift.
fn pending(pending: &Pending) -> String {
    let Pending { changes, by_hand, left_alone, behind, errors } = pending;
    let mut parts = vec![match (changes, by_hand) {
        (0, _) => "no changes pending".to_owned(),
        (n, 0) => format!("{} pending", count(*n, "change")),
        (n, by_hand) => format!("{} pending, {by_hand} of them because of drift", count(*n, "change")),
    }];
    parts.extend((*left_alone > 0).then(|| format!("{} by hand left alone", count(*left_alone, "change"))));
    parts.extend((*behind > 0).then(|| format!("{} {}", count(*behind, "machine"), need_update(*behind))));
    parts.extend(errors.first().map(|error| format!("a plan could not be applied: {error}")));
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_bastion_is_done_when_it_is_prepared() {
        let group = |role: &str, phases: &[(&'static str, usize)]| GroupPhases {
            group: "g".into(),
            role: role.into(),
            want: 3,
            failed_launch: None,
            image_warning: None,
            phases: phases.iter().copied().collect::<BTreeMap<_, _>>(),
        };
        assert_eq!(machines(&group("bastion", &[("prepared", 3)])), "g: 3 of 3 prepared");
        assert_eq!(machines(&group("node", &[("prepared", 1), ("joined", 2)])), "g: 2 of 3 joined, 1 prepared");
        assert_eq!(machines(&group("node", &[])), "g: 0 of 3 joined");
    }
}
