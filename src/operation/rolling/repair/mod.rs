//! `repair`: carries out the [`verdicts`], and reads the cluster again after each.
//!
//! A machine is replaced by the roll of `delete instance`, which applies no plan. So drift stays, and so do machines that need an update.

mod health;
mod restore;
mod verdicts;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::fetch::end_of;
use super::{End, RollRequest, Rolled, of, prepare_roll, record_end, refuse_unborn, rolled, run, steps};
use crate::apply::resume::adopt;
use crate::apply::{Event, NodeInputs, Outcome, Sink};
use crate::change::{Change, Ref};
use crate::cloud::ErrorClass;
use crate::cluster::Role;
use crate::desired::ResourceId;
use crate::operation::planning::{Purpose, make_plan};
use crate::plan::Plan;
use crate::recorded::{Deleting, Replacement, State};
use crate::remedy::Fact;
use crate::run::keys::pki_of;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, Target, open};
use crate::run::unfinished::refuse_during;
use crate::run::{Env, Operation, OperationError};
use crate::store::{Recorder, StoreError};
use health::read_health;
use verdicts::{ClusterHealth, Rules, decide};
pub use verdicts::{Finding, Verdict};

#[derive(Default, Serialize)]
pub struct RepairReport {
    pub cluster: String,
    /// Who holds the lock, if that is why nothing was checked.
    pub locked_by: Option<String>,
    pub done: Vec<Finding>,
    /// What is still dead. In a dry run, these have the actions that would be taken.
    pub left: Vec<Finding>,
    /// Why the control plane does not work, or could not be checked.
    pub control_plane: Option<String>,
    pub warning: Option<String>,
    /// Of a replacement that did not finish.
    #[serde(skip)]
    pub unfinished: Option<(End, Outcome)>,
    #[serde(skip)]
    needs_lock: bool,
}

impl RepairReport {
    fn note(&mut self, health: &ClusterHealth, findings: Vec<Finding>, warning: Option<String>) {
        (self.left, self.warning) = (findings, warning);
        self.control_plane = match &health.has_quorum {
            Fact::Known(true) => None,
            Fact::Known(false) => Some("etcd has no quorum".into()),
            Fact::Unknown(why) => Some(format!("the control plane could not be checked: {why}")),
        };
    }

    pub fn has_actions(&self) -> bool {
        self.left.iter().any(is_action)
    }
}

fn is_action(finding: &Finding) -> bool {
    matches!(finding.verdict, Verdict::Reboot | Verdict::Replace { .. } | Verdict::Restore { .. })
}

fn is_bastion(state: &State, finding: &Finding) -> bool {
    state.model.group(&finding.group).is_some_and(|group| group.role == Role::Bastion)
}

/// Other machines may be dead too, hence `force`, which never gives up the quorum. A machine that works leaves only a healthy cluster.
fn request_roll(name: &str, finding: &Finding) -> RollRequest {
    RollRequest {
        name: Some(name.to_owned()),
        instance: Some(finding.instance.clone()),
        force: !finding.is_retiring,
        ..RollRequest::default()
    }
}

async fn open_for_repair(env: &Env, name: &str) -> Result<Opened, OperationError> {
    let opened = open(env, Target { name: Some(name), spec: None, create: false }).await?;
    if opened.state.unfinished_restore().is_some() {
        return Ok(opened);
    }
    if opened.state.etcd_recovery.is_some() {
        let refusal = crate::diagnostic::Diagnostic::new("somebody's recovery of the control plane is not finished");
        return Err(OperationError::Unfinished(refusal.next(crate::suggestion::Suggest::Update.of(name).yes())));
    }
    refuse_unborn(&opened.state)?;
    if opened.state.unfinished_repair().is_none() {
        refuse_during(Operation::RollingUpdate, &opened.store, &opened.state).await?;
    }
    Ok(opened)
}

/// The dry run. It takes no lock, and writes nothing.
pub async fn prepare_repair(env: &Env, name: &str, after: SignedDuration) -> Result<RepairReport, OperationError> {
    let mut report = RepairReport { cluster: name.to_owned(), ..RepairReport::default() };
    // First, because the operation of a run that is in progress counts as unfinished.
    let lock = env.store(name)?.lock_status().await?.map(|lock| env.seen(lock));
    if let Some(lock) = lock.filter(|lock| lock.readable && !lock.stale && !lock.gone) {
        return Ok(RepairReport { locked_by: Some(lock.by), ..report });
    }
    let opened = open_for_repair(env, name).await?;
    let (health, warning) = read_health(env, &opened, &opened.state).await?;
    let (mut findings, repairs) = decide(&opened.state, &health, Rules { after, may_reboot: true });
    leave_blocked(env, &opened.state, &mut findings).await?;
    report.note(&health, findings, warning);
    report.needs_lock = report.has_actions() || repairs != opened.state.repairs;
    Ok(report)
}

/// Leaves the machines whose roll would be refused, for example for a local PV, up to the first that can be replaced.
async fn leave_blocked(env: &Env, state: &State, findings: &mut [Finding]) -> Result<(), OperationError> {
    for finding in findings.iter_mut().filter(|finding| matches!(finding.verdict, Verdict::Replace { .. })) {
        if is_bastion(state, finding) || state.unfinished_repair().is_some() {
            break;
        }
        let roll = Box::pin(prepare_roll(env, &request_roll(&state.cluster, finding))).await?;
        let Some(stop) = roll.end.stop() else { break };
        finding.verdict = Verdict::Leave { because: stop.what.clone(), next: stop.advice().to_owned() };
    }
    Ok(())
}

pub async fn apply_repair(
    env: &Env,
    name: &str,
    after: SignedDuration,
    events: Sink,
    stop: CancellationToken,
) -> Result<RepairReport, OperationError> {
    let report = Box::pin(prepare_repair(env, name, after)).await?;
    if !report.needs_lock {
        return Ok(report);
    }
    let open = async |env: &Env| open_for_repair(env, name).await;
    match env.locked(&events, &stop, open, async |run, opened| Box::pin(repair(run, opened, after)).await).await {
        Err(OperationError::Store(StoreError::Locked { held, .. })) if held.readable => {
            Ok(RepairReport { cluster: report.cluster, locked_by: Some(held.by), ..RepairReport::default() })
        }
        result => result,
    }
}

async fn repair(run: LockedRun<'_>, mut opened: Opened, after: SignedDuration) -> Result<RepairReport, OperationError> {
    let Some(held) = opened.held.take() else { return Err(run.env.unknown(&opened.cluster.name).await?) };
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let mut report = RepairReport { cluster: opened.cluster.name.clone(), ..RepairReport::default() };
    let mut rules = Rules { after, may_reboot: true };
    loop {
        let state = recorder.state();
        let (health, warning) = read_health(&run.env, &opened, &state).await?;
        let (mut findings, repairs) = decide(&state, &health, rules);
        if repairs != state.repairs {
            recorder.update(move |state| state.repairs = repairs).await?;
        }
        // One action for each machine, so that a run ends.
        findings.retain(|finding| report.done.iter().all(|done| done.instance != finding.instance));
        leave_blocked(&run.env, &state, &mut findings).await?;
        report.note(&health, findings, warning);
        let Some(finding) = report.left.iter().find(|finding| is_action(finding)).cloned() else { return Ok(report) };
        if run.stop.is_cancelled() {
            return Ok(RepairReport { unfinished: Some((End::Stopped, Outcome::default())), ..report });
        }
        (run.events)(Event::Note(format!("{} ({}) {}", finding.slot, finding.instance, finding.why)));
        if let Verdict::Replace { failures } | Verdict::Restore { failures } = finding.verdict {
            let (end, outcome) = Box::pin(replace(&run, &mut opened, &recorder, &health, (&finding, failures))).await?;
            if end != End::Done {
                return Ok(RepairReport { unfinished: Some((end, outcome)), ..report });
            }
        } else if !reboot(&run, &opened, &recorder, &finding.instance).await? {
            rules.may_reboot = false;
            continue;
        }
        report.done.push(finding);
    }
}

/// Returns false if the policy denies it. A run that is killed before the record reboots once more, which harms no dead machine.
async fn reboot(run: &LockedRun<'_>, opened: &Opened, recorder: &Recorder, instance: &str) -> Result<bool, OperationError> {
    match opened.cloud.change(&Change::RebootInstance { instance: Ref::Known(instance.to_owned()) }).await {
        Err(error) if error.class == ErrorClass::Denied => {
            (run.events)(Event::Note(format!("these credentials may not call {}, so the reboot is skipped", error.action)));
            return Ok(false);
        }
        answer => answer?,
    };
    let (instance, now) = (instance.to_owned(), run.env.clock.now());
    recorder.update(move |state| state.repairs.rebooted.extend([(instance, now)])).await?;
    Ok(true)
}

async fn replace(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
    before: &ClusterHealth,
    (finding, failures): (&Finding, u32),
) -> Result<(End, Outcome), OperationError> {
    let record = async |replacement: Replacement| recorder.update(move |state| state.repairs.record(replacement)).await;
    let Finding { slot, instance, group, why, is_retiring, .. } = finding.clone();
    let state = recorder.state();
    let begun = state.unfinished_repair().or(state.unfinished_restore()).map_or(before.now, |earlier| earlier.begun);
    let mut replacement =
        Replacement { slot, instance, group, why, is_retiring, begun, finished: None, failures, successors: BTreeSet::new() };
    record(replacement.clone()).await?;
    let (end, outcome) = if is_bastion(&opened.state, finding) {
        Box::pin(replace_bastion(run, opened, recorder, finding)).await?
    } else if matches!(finding.verdict, Verdict::Restore { .. }) {
        Box::pin(restore::restore_etcd(run, opened, recorder)).await?
    } else {
        let request = request_roll(&opened.cluster.name, finding);
        let Rolled { end, outcome, .. } = Box::pin(rolled(run, &request, opened, recorder)).await?;
        (end, outcome)
    };
    match end {
        End::Done => {
            let state = recorder.state();
            let (after, _) = read_health(&run.env, opened, &state).await?;
            replacement.successors = find_successors(&state, &replacement, before, after);
            replacement.finished = Some(run.env.clock.now());
        }
        End::Blocked(_) => replacement.failures += 1,
        End::Stopped => {}
    }
    record(replacement).await?;
    record_end(recorder, &outcome, &end, BTreeSet::new()).await?;
    Ok((end, outcome))
}

/// The machines of its group that are new in this run, or that a killed run has launched for it.
fn find_successors(state: &State, replacement: &Replacement, before: &ClusterHealth, after: ClusterHealth) -> BTreeSet<String> {
    let known = BTreeSet::from_iter(before.machines.iter().map(|machine| &machine.instance));
    let created = |slot: &str| state.resources.get(&ResourceId::Instance(slot.into()))?.created.parse::<Timestamp>().ok();
    let of_group = after.machines.into_iter().filter(|machine| machine.group == replacement.group);
    let new = of_group.filter(|machine| !known.contains(&machine.instance) || created(&machine.slot) > Some(replacement.begun));
    new.map(|machine| machine.instance).collect()
}

/// No roll replaces a bastion. It is terminated, and then gets its own part of an update's plan, with its DNS record.
async fn replace_bastion(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
    finding: &Finding,
) -> Result<(End, Outcome), OperationError> {
    let (world, _) = run.settled(opened, recorder).await?;
    let (deleting, begun) = (Deleting { slot: finding.slot.clone(), instance: finding.instance.clone() }, run.env.begin(0));
    recorder.update(move |state| (state.deleting, state.last_run) = (Some(deleting), Some(begun))).await?;
    let pki = pki_of(&run.env, &opened.store, run.lock).await?;
    let inputs = Arc::new(NodeInputs { cluster: opened.cluster.clone(), pki, in_place: false });
    let (request, resource) = (of(&request_roll(&opened.cluster.name, finding)), ResourceId::Instance(finding.slot.clone()));
    let mut all = Outcome::default();
    for launches in [false, true] {
        let prepared = make_plan(&run.env, opened, &request, Arc::unwrap_or_clone(recorder.state()), Purpose::Roll).await?;
        if let Some(error) = prepared.plan.errors.first() {
            return Ok((End::Blocked(error.clone()), all));
        }
        adopt(&world, &prepared.observed).await.map_err(OperationError::Unsettled)?;
        let lives = prepared.observed.instances.iter().any(|one| one.id == finding.instance && one.is_live());
        let actions = match launches {
            false => Vec::from_iter(lives.then(|| steps::terminate(&finding.slot, &finding.instance))),
            true => prepared.plan.select_actions(|action| [&resource, &ResourceId::Records].contains(&&action.resource)),
        };
        let plan = Plan { actions, ..prepared.plan };
        let outcome = run.watched(run::tried(&world, Arc::clone(&inputs), &prepared.observed, &plan)).await;
        let end = end_of(&outcome, |action| format!("{} cannot be replaced", action.resource));
        all.append(outcome);
        if end != End::Done {
            return Ok((end, all));
        }
    }
    Ok((End::Done, all))
}
