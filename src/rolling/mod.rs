//! Replacing machines that are behind, as one pure function: [`next_step`] decides from what is observed and from nothing else.
//!
//! That function is shown as the list of a dry run ([`outline()`]), carried out by the runner, and tested with random
//! schedules by `tests/rolling`. It keeps no memory: the next run continues one that was killed, because
//! everything that it needs to know is seen again or recorded.
//!
//! Where the view names a version ([`View::to`]), machines are brought there instead, in place or by new ones: [`upgrade`].
//!
//! The order: etcd's own machines and control planes first, one change at a time; then all node groups beside each other, each as far as its settings
//! allow. Kubernetes supports kubelets that are older than the API server, never newer ones (version skew policy).

mod control;
mod decision;
mod drains;
mod gate;
mod members;
mod nodes;
mod outline;
pub mod scaled;
pub mod stages;
pub mod upgrade;
mod view;
pub mod workloads;

pub use decision::{Decision, Step, Work, estimate_upgrade};
pub use nodes::floor;
pub use outline::{Line, Outline, outline, outlined};
pub use view::{Address, Blocker, Cordon, Group, Health, Machine, Member, Stage, Time, View};

/// Seconds that something may be not Ready before it counts as lost rather than as late. kube-controller-manager evicts after
/// five minutes, too (`--default-not-ready-toleration-seconds`).
pub const PATIENCE: Time = 300;
/// Seconds that a new machine may take from its join until its Node and its system pods are ready.
pub const READY: Time = 600;
/// Seconds that clients may remember a withdrawn address: the records' TTL.
pub const FORGETTING: Time = crate::desired::dns::TTL as Time;
/// Seconds that the API's load balancer may still send new connections to a deregistered target.
pub const DEREGISTERING: Time = crate::desired::dns::DEREGISTERING as Time;
/// Seconds that pods which are deleted have at least, to end as they like to.
pub const FORCED: Time = 300;
/// Seconds until the next look where nothing of our own is in work.
pub const LOOK: Time = 5;

/// What to do next. Steps are to be begun at once and asked for again, with the step marked in the view, until the answer is to wait,
/// or is the end.
pub fn next_step(view: &View) -> Decision {
    if let Some(decision) = upgrade::remove_lost(view) {
        return decision;
    }
    if !view.has_etcd_apart() {
        return of_nodes(view);
    }
    match members::next(view) {
        Decision::Done => {
            let machines = view.machines.iter().filter(|machine| !view.is_of_etcd(machine)).cloned().collect();
            of_nodes(&View {
                machines,
                unlisted: view.unlisted.clone(),
                members: Some(vec![]),
                etcd: None,
                groups: view.groups.clone(),
                snapshot: view.snapshot.clone(),
                in_update: view.in_update.clone(),
                ..*view
            })
        }
        stop @ Decision::Blocked(_) => last(view, stop),
        other => other,
    }
}

fn of_nodes(view: &View) -> Decision {
    if view.is_in_place() {
        return upgrade::next(view);
    }
    match control::next(view) {
        Decision::Done => {}
        // Node groups never go on before control planes are finished: they may need what is new there.
        stop @ Decision::Blocked(_) => return last(view, stop),
        other => return other,
    }
    beside(view, |number, group| nodes::next(view, number, group))
}

fn node_groups(view: &View) -> impl Iterator<Item = (usize, &Group)> {
    view.groups.iter().enumerate().filter(|(_, group)| !group.control_plane && !group.etcd)
}

/// Groups beside each other: the first that can begin something, else the wait that is over first, else what blocks.
fn beside(view: &View, decide: impl Fn(usize, &Group) -> Decision) -> Decision {
    // A check says that one machine may go, so groups with checks take turns. One that has a machine out goes first.
    let (mut checked, free): (Vec<_>, Vec<_>) = node_groups(view).partition(|(_, group)| group.has_checks);
    checked.sort_by_key(|(number, _)| !view.has_machine_out(*number));
    let in_turn = checked.into_iter().map(|(number, group)| decide(number, group)).find(|decision| *decision != Decision::Done);
    let decisions = free.into_iter().map(|(number, group)| decide(number, group)).chain(in_turn);
    let mut waiting: Option<(String, Time)> = None;
    let (mut blocked, mut held) = (None, None);
    for decision in decisions {
        let first = if let Decision::Do(step) = &decision { view.find_first_in_progress(step) } else { None };
        match first.and_then(|first| Some(in_work(view, first, first.work.as_ref()?))).unwrap_or(decision) {
            // The first machine's own next step may belong to a later group.
            step @ Decision::Do(_) if first.is_some() => held = held.or(Some(step)),
            step @ Decision::Do(_) => return step,
            Decision::Wait { what, until } => {
                if waiting.as_ref().is_none_or(|(_, earlier)| until < *earlier) {
                    waiting = Some((what, until));
                }
            }
            stop @ Decision::Blocked(_) => blocked = blocked.or(Some(stop)),
            Decision::Done => {}
        }
    }
    match (waiting, blocked) {
        (Some((what, until)), _) => Decision::Wait { what, until },
        (None, Some(stop)) => last(view, stop),
        (None, None) => held.unwrap_or(Decision::Done),
    }
}

/// What failed with a machine, with the budgets that keep its pods.
fn stuck(view: &View, machine: &Machine, next: &str) -> Decision {
    let kept = machine.blockers.iter().map(|blocker| format!("; {blocker}")).collect::<String>();
    let slot = &machine.slot;
    let failed = machine.failed.as_ref().map(|(work, why)| (work.as_str(), why.as_str()));
    match (failed, &machine.overdue) {
        (None, Some(why)) => {
            let timeout = view.groups.get(machine.group).map_or(0, |group| group.drain_timeout);
            let what = format!("{slot}: drain failed: pods are left after {timeout} s (drain_timeout): {why}{kept}");
            Decision::blocked(what, format!("{next}; on_drain_timeout = \"force\" would delete these pods"))
        }
        (failed, _) => {
            let (work, why) = failed.unwrap_or(("work", "the cause is not known"));
            Decision::blocked(format!("{slot}: {work} failed: {why}{kept}"), next)
        }
    }
}

/// A stop, or the wait for what is still in work elsewhere.
fn last(view: &View, stop: Decision) -> Decision {
    let busy = view.machines.iter().find_map(|machine| Some((machine, machine.work.as_ref()?)));
    match busy {
        Some((machine, work)) => in_work(view, machine, work),
        None => stop,
    }
}

/// Our own work has an end of its own, and until then there is nothing else to do here.
fn in_work(view: &View, machine: &Machine, work: &Work) -> Decision {
    let until = (machine.since + work.limit()).max(view.now + LOOK);
    Decision::Wait { what: format!("{}: {}", machine.slot, work.doing()), until }
}

/// A roll stops at a machine whose step has failed.
fn failed(view: &View, machine: &Machine) -> Decision {
    let abort = view.or_abort();
    stuck(view, machine, &format!("fix that, then run the same command again{abort}"))
}
