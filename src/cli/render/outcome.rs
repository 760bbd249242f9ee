//! The end of a run: what was done, in how long, what is left.

use crate::apply::Outcome;
use crate::cli::render::{diagnostic, plan, words};
use crate::cli::text::{Ink, Page, Span, count, ink};
use crate::clock::in_words;
use crate::cloud::Calls;
use crate::diagnostic::Diagnostic;
use crate::operation::{DeleteReport, End, Report};
use crate::plan::Work;
use crate::report::{self};
use crate::task::NodeTask;

/// What failed, for stderr; empty where nothing did.
pub fn failures(outcome: &Outcome, width: usize) -> Page {
    let mut page = Page::new(width);
    diagnostic::failures(&mut page, outcome);
    page
}

/// `Applied in 1 min 48 s: ...`
///
/// `only_stored`: the run has stored a spec that a roll has yet to bring to the machines.
pub fn applied(report: &Report, only_stored: bool, width: usize) -> Page {
    let mut page = Page::new(width);
    settled(&mut page, report);
    let begun = match (&report.rolled, report.outcome.is_complete(), report.outcome.stopped) {
        (Some(End::Blocked(_)), ..) => ink(Ink::Bad, "Blocked"),
        (Some(End::Stopped), ..) | (_, false, true) => ink(Ink::Warn, "Stopped"),
        (_, true, _) => ink(Ink::Add, "Applied"),
        (_, false, false) => ink(Ink::Bad, "Failed"),
    };
    let counts = report::counts(&report.outcome);
    let (comes, goes) = if report.on_hosts { ("added", "released") } else { ("created", "deleted") };
    let parts = [(counts.created, comes), (counts.changed, "changed"), (counts.deleted, goes)];
    let mut parts: Vec<String> = parts.iter().filter(|(n, _)| *n > 0).map(|(n, word)| format!("{n} {word}")).collect();
    let label = |work: &Work| matches!(work, Work::Node { task: NodeTask::Label, .. });
    let labelled = report.outcome.done.iter().filter(|done| label(&done.action.work)).count();
    parts.extend((labelled > 0).then(|| format!("{labelled} labelled")));
    if parts.is_empty() && report.outcome.partial > 0 {
        parts.push(format!("{} partly applied", report.outcome.partial));
    }
    if parts.is_empty() && only_stored && report.outcome.is_complete() {
        parts.push("the spec is stored, and no machine has changed yet".into());
    }
    if parts.is_empty() {
        parts.push(if report.on_hosts { "no host was added or removed" } else { "nothing changed in the account" }.into());
    }
    let did = format!(" in {}: {}.", in_words(report.seconds), parts.join(", "));
    let (ready, total) = report.joined;
    let nodes = count(total, "node");
    let stands = match report.waits_for_network {
        false => format!("{ready} of {nodes} joined."),
        true => format!(
            "{ready} of {nodes} registered. With cni = \"none\", nodes are Ready only if you have installed a pod network."
        ),
    };
    plan::unreset(&mut page, &report.unreset);
    if report.outcome.is_complete() {
        page.flow(0, 2, vec![begun, format!("{did} {stands}").into()]);
    } else {
        page.flow(0, 2, vec![begun, format!("{did}{}", unfinished(&report.outcome)).into()]);
        page.flow(0, 2, vec![stands.into()]);
    }
    put_off(&mut page, &report.outcome);
    if let Some(End::Blocked(stop)) = &report.rolled {
        page.flow(
            0,
            2,
            vec![format!("Dead control-plane nodes are not all replaced: {}.", stop.what.trim_end_matches('.')).into()],
        );
    }
    page
}

pub(super) fn put_off(page: &mut Page, outcome: &Outcome) {
    if let [first, rest @ ..] = outcome.put_off.as_slice() {
        let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
        let what = format!("{} {}{more}", words::tense(&first.action).now, words::subject(&first.action));
        page.flow(0, 2, vec![ink(Ink::Warn, format!("Postponed until the next update: {what} ({}).", first.why))]);
    }
}

fn settled(page: &mut Page, report: &Report) {
    let found: Vec<&str> = report.settled.iter().filter_map(|settled| settled.id.as_deref()).collect();
    let not = report.settled.len() - found.len();
    if !found.is_empty() {
        let text =
            format!("{} of an earlier run had no answer and were found: {}.", count(found.len(), "call"), found.join(", "));
        page.flow(0, 2, vec![text.into()]);
    }
    if not > 0 {
        let text = format!("The plan covers {} of an earlier run that had not taken effect.", count(not, "call"));
        page.flow(0, 2, vec![text.into()]);
    }
}

/// What -v adds to a report.
pub fn statistics(calls: Calls, phases: &[(String, f64)], width: usize) -> Page {
    let mut page = Page::new(width);
    let all = (calls.reads + calls.changes) as usize;
    if all > 0 {
        page.flow(0, 2, vec![ink(Ink::Faint, format!("{}, {} throttled.", count(all, "call"), calls.throttled))]);
    }
    if phases.len() > 1 {
        let phases = Vec::from_iter(phases.iter().map(|(name, seconds)| format!("{name} {}", in_words(*seconds))));
        page.flow(0, 2, vec![ink(Ink::Faint, format!("Phases: {}.", phases.join(", ")))]);
    }
    page
}

fn unfinished(outcome: &Outcome) -> String {
    if outcome.is_complete() {
        return String::new();
    }
    let (done, failed, skipped) = (outcome.done.len(), outcome.failed.len(), outcome.skipped.len());
    let all = done + failed + skipped;
    format!(" {done} of {} done, {failed} failed, {skipped} not started.", count(all, "action"))
}

/// Where the next run of the same command begins, for the line that names it.
pub fn goes_on_at(outcome: &Outcome) -> Option<String> {
    let failed = outcome.failed.first()?;
    match &failed.failure {
        crate::apply::Failure::Node(error) if !error.retryable => {
            Some(format!("fix the cause first; continues at step `{}` of {}", error.step, error.slot))
        }
        crate::apply::Failure::Node(error) => Some(format!("continues at step `{}` of {}", error.step, error.slot)),
        _ => Some(format!("continues at {}", words::subject(&failed.action))),
    }
}

/// `Deleted 64 resources in 41 s. Looked again by tag and by state: 0 remain.`
pub fn deleted(report: &DeleteReport, width: usize) -> Page {
    let mut page = Page::new(width);
    let gone = report::counts(&report.outcome).deleted;
    let begun = if report.outcome.is_complete() && report.remaining.is_empty() {
        ink(Ink::Add, "Deleted")
    } else {
        ink(Ink::Bad, "Deleted")
    };
    let text = format!(
        " {} in {}. Checked again by tag and by state: {} remain.{}",
        count(gone, "resource"),
        in_words(report.seconds),
        report.remaining.len(),
        unfinished(&report.outcome)
    );
    if report.on_hosts {
        let (hosts, time, left) = (count(gone, "host"), in_words(report.seconds), report.remaining.len());
        page.flow(
            0,
            2,
            vec![begun, format!(" in {time}: {hosts} released, {left} remain.{}", unfinished(&report.outcome)).into()],
        );
        plan::unreset(&mut page, &report.kept_objects);
    } else {
        page.flow(0, 2, vec![begun, text.into()]);
        plan::staying(&mut page, "kept", ", and still billed", &report.kept_objects);
    }
    if let Some(kept) = &report.kept {
        page.flow(0, 2, vec![format!("Kept: the history of the spec ({kept}).").into()]);
    }
    if let Some((n, location)) = &report.kept_snapshots {
        let text = format!(
            "Kept: {} of etcd ({location}), which kubewright cannot restore without the deleted state and keys; --purge deletes them.",
            count(*n, "snapshot")
        );
        page.flow(0, 2, vec![text.into()]);
    }
    page
}

/// What a delete left, where no failed action says why.
pub fn left_behind(report: &DeleteReport) -> Option<Diagnostic> {
    if report.remaining.is_empty() || !report.outcome.failed.is_empty() || report.outcome.stopped {
        return None;
    }
    let mut diagnostic = Diagnostic::new("objects that carry the cluster's tags remain in the account");
    diagnostic.rows = report.remaining.iter().take(20).map(|id| ("left".to_owned(), id.clone())).collect();
    for blocker in report.blockers.iter().take(5) {
        diagnostic = diagnostic.row("in use", format!("by {} {} {}", blocker.kind, blocker.id, blocker.whose).trim_end());
    }
    let when = if report.blockers.is_empty() { "" } else { " once nothing else uses them" };
    Some(diagnostic.next(format!("run the same command again{when}")))
}

/// `Next:  kubewright validate demo.k8s.example.com`. A command is never broken over two lines: it is there to be copied.
pub fn next(page: &mut Page, label: &str, command: &str, remark: Option<&str>) {
    let typed = ink(Ink::Strong, command);
    let label = Span::from(label);
    let fits = label.width() + 2 + typed.width() <= page.width;
    let mut used = typed.width() + 2;
    let mut line = vec![Span::from("  "), typed];
    if fits {
        used += label.width();
        line.insert(0, label);
    } else {
        page.line(vec![label]);
    }
    let remark = remark.map(|remark| ink(Ink::Faint, format!("({remark})")));
    match remark {
        Some(remark) if used + 6 + remark.width() <= page.width => {
            line.extend(["      ".into(), remark]);
            page.line(line);
        }
        remark => {
            page.line(line);
            if let Some(remark) = remark {
                page.flow(2, 3, vec![remark]);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_to_type_is_never_wrapped() {
        let long = format!("kubewright update -f {}/demo.toml --yes", "deep/".repeat(20));
        for width in 40..140 {
            let mut page = Page::new(width);
            next(&mut page, "Nothing was changed. To apply:", &long, Some("continues where this one stopped"));
            assert!(page.plain().lines().any(|line| line.trim_start().ends_with(&long)), "{}", page.plain());
        }
        let mut page = Page::new(80);
        next(&mut page, "Next:", "kubewright validate demo", Some("soon"));
        assert_eq!(page.plain(), "Next:  kubewright validate demo      (soon)\n");
    }
}
