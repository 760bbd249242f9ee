//! The part of a plan of `reconcile` that follows its update.

use crate::cli::text::{Ink, Page, count, ink};
use crate::clock::in_words;
use crate::operation::reconcile::{Inputs, ReconcilePlan};
use crate::rolling::stages::Hop;
use crate::run::Operation;

pub fn add_later_stages(page: &mut Page, plan: &ReconcilePlan) {
    for unfinished in &plan.unfinished {
        let label = match unfinished.operation {
            // The hops say what becomes of it.
            Operation::Upgrade => continue,
            Operation::Trial | Operation::CaRotation | Operation::KeyRotation => "Left to you: ",
            _ => "Continued: ",
        };
        page.flow(0, 2, vec![ink(Ink::Warn, label), format!("{}.", unfinished.what).into()]);
    }
    if plan.rest.is_partial() {
        page.flow(
            0,
            2,
            vec!["Some edits of the file can be planned only afterwards, and a saved plan stops before them.".into()],
        );
    }
    add_hops(page, plan);
    add_drains(page, plan);
    if !plan.later_deletions.is_empty() {
        let resources = Vec::from_iter(plan.later_deletions.iter().cloned()).join(", ");
        page.flow(0, 2, vec![format!("Deleted once the old machines are gone: {resources}.").into()]);
    }
    let stages = plan.rest.list_stages();
    if stages.len() > 1 {
        page.flow(0, 2, vec![format!("Stages: {}.", stages.join(", ")).into()]);
    }
    plan.warnings.iter().for_each(|warning| page.flow(0, 4, vec![ink(Ink::Warn, "warning: "), warning.into()]));
}

fn add_hops(page: &mut Page, plan: &ReconcilePlan) {
    let hops = plan.rest.hops();
    let Some(first @ Hop { from, is_begun, .. }) = hops.first() else { return };
    let versions = Vec::from_iter(hops.iter().map(|hop| hop.to.to_string())).join(", then to ");
    page.blank();
    let heading = if first.is_downgrade() {
        ink(Ink::Bad, format!("DOWNGRADE: then Kubernetes goes back from {from} to {versions}."))
    } else {
        ink(Ink::Strong, format!("Then Kubernetes goes to {versions}."))
    };
    page.flow(0, 2, vec![heading]);
    if plan.unfinished.iter().any(|unfinished| unfinished.operation == Operation::Upgrade) {
        let text = if *is_begun {
            format!("this continues the unfinished upgrade from {from}")
        } else {
            format!("the unfinished upgrade to {from} is given up; machines that it has not reached do not get {from}")
        };
        page.flow(2, 4, vec![text.into()]);
    }
    plan.notes.iter().for_each(|note| page.flow(2, 4, vec![note.into()]));
}

fn add_drains(page: &mut Page, plan: &ReconcilePlan) {
    let (update, drains) = (&plan.rest.update, &plan.rest.drains);
    if drains.is_empty() && plan.karpenter.is_empty() {
        return;
    }
    page.blank();
    let time =
        if drains.is_empty() { String::new() } else { format!(", about {} if all goes well", in_words(plan.seconds as f64)) };
    page.flow(0, 2, vec![ink(Ink::Strong, format!("Drains{time}:"))]);
    let whole = update.with_leaving();
    for drain in drains {
        let how = match (drain.is_removed, drain.is_replaced) {
            (true, _) => "removed",
            (false, true) => "replaced",
            (false, false) => "changed in place",
        };
        let reasons = Vec::from_iter(drain.reasons.iter().cloned()).join("; ");
        let text =
            format!(": {} {how}, {} each ({reasons})", count(drain.machines as usize, "machine"), count(drain.times, "drain"));
        page.flow(2, 4, vec![ink(Ink::Strong, &drain.group), text.into()]);
        for (hook, _) in whole.list_drain_checks(&drain.group) {
            page.flow(4, 6, vec![format!("one at a time, each after {hook} has passed").into()]);
        }
    }
    plan.karpenter.iter().for_each(|text| page.flow(2, 4, vec![format!("{text}, also outside of --for").into()]));
    if update.is_without_keys && plan.unfinished.iter().any(|unfinished| unfinished.operation == Operation::Upgrade) {
        page.flow(2, 4, vec!["no machine was asked, so some of these may be done already".into()]);
    }
}

pub fn add_inputs(page: &mut Page, Inputs { spec, files, edits, variables }: &Inputs) {
    let mut parts = vec![Vec::from_iter([spec].into_iter().chain(files.keys()).cloned()).join(", ")];
    if !edits.is_empty() {
        parts.push(edits.join(" "));
    }
    if !variables.is_empty() {
        parts.push(format!("the variables {}", Vec::from_iter(variables.iter().cloned()).join(", ")));
    }
    page.flow(0, 2, vec![format!("Inputs: {}.", parts.join("; ")).into()]);
}
