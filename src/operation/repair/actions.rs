//! Starts or replaces one machine, and records how that ended.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;

use super::evidence::{ClusterHealth, Fault};
use super::health::read_health;
use super::{Finding, Verdict, is_bastion, read_refusal, restore};
use crate::apply::resume::adopt;
use crate::apply::{Failed, Failure, NodeInputs, Outcome};
use crate::cloud::ErrorClass;
use crate::cluster::Role;
use crate::desired::ResourceId;
use crate::operation::UpdateRequest;
use crate::operation::roll::{End, RollRequest, Rolled, record_end, rolled, run, steps};
use crate::operation::update::planning::{Prepared, Purpose, make_plan};
use crate::operation::upgrade::fetch::end_of;
use crate::plan::{Action, Plan, Work, power};
use crate::recorded::{Deleting, EtcdSource, Replacement, State};
use crate::run::OperationError;
use crate::run::keys::require_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::Opened;
use crate::store::Recorder;
use crate::task::NodeTask;

type Ended = Result<(End, Outcome), OperationError>;

/// Other machines may be dead too, hence `force`, which never gives up the quorum. A machine that works leaves only a healthy cluster.
pub(super) fn request_roll(name: &str, finding: &Finding) -> RollRequest {
    RollRequest {
        name: Some(name.to_owned()),
        instance: Some(finding.instance.clone()),
        force: !finding.is_retiring,
        is_repair: true,
        ..RollRequest::default()
    }
}

/// An instance gets another public address when it starts.
pub(super) async fn start(run: &LockedRun<'_>, opened: &mut Opened, recorder: &Arc<Recorder>, finding: &Finding) -> Ended {
    let instance = finding.instance.clone();
    recorder.update(move |state| state.repairs.starting.extend([instance])).await?;
    let ended = apply_parts(run, opened, recorder, finding, &[Part::Start, Part::Publish]).await?;
    if ended.0 == End::Done {
        let instance = finding.instance.clone();
        recorder.update(move |state| state.repairs.starting.retain(|other| *other != instance)).await?;
    }
    Ok(ended)
}

pub(super) async fn uncordon(run: &LockedRun<'_>, opened: &mut Opened, recorder: &Arc<Recorder>, finding: &Finding) -> Ended {
    let (end, outcome) = apply_parts(run, opened, recorder, finding, &[Part::Uncordon]).await?;
    record_end(recorder, &outcome, &end, BTreeSet::new()).await?;
    Ok((end, outcome))
}

pub(super) async fn replace(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
    before: &ClusterHealth,
    (finding, failures): (&Finding, u32),
) -> Ended {
    let record = async |replacement: Replacement| recorder.update(move |state| state.repairs.record(replacement)).await;
    let Finding { slot, instance, group, why, is_retiring, .. } = finding.clone();
    let earlier = recorder.state().repairs.find_unfinished(&instance).map(|earlier| earlier.begun);
    let (begun, successors) = (earlier.unwrap_or(before.now), BTreeSet::new());
    let mut replacement =
        Replacement { slot, instance, group, why, is_retiring, begun, finished: None, failures, successors, blocked: None };
    record(replacement.clone()).await?;
    // The roll forgets every terminated worker of the group. Each needs its own record, so that runs name it until it has a successor.
    let lost = before.of_role(Role::Node).filter(|worker| worker.group == finding.group && worker.has(Fault::Terminated));
    for worker in lost.filter(|worker| recorder.state().repairs.find_unfinished(&worker.instance).is_none()) {
        let (slot, instance, why) = (worker.slot.clone(), worker.instance.clone(), "is terminated".into());
        record(Replacement { slot, instance, why, is_retiring: false, ..replacement.clone() }).await?;
    }
    let (end, outcome) = match Box::pin(replace_once(run, opened, recorder, finding, before)).await {
        Ok(ended) => ended,
        Err(error) => (End::Blocked(read_refusal(error)?), Outcome::default()),
    };
    match &end {
        End::Done => {
            let state = recorder.state();
            let (after, _) = read_health(&run.env, opened, &state).await?;
            replacement.successors = find_successors(&state, &replacement, before, after);
            replacement.finished = Some(run.env.clock.now());
        }
        End::Blocked(stop) => {
            replacement.failures += u32::from(outcome.failed.iter().any(is_fault_of_successor));
            replacement.blocked = Some((run.env.clock.now(), crate::clean::line(&stop.what)));
        }
        End::Stopped => {}
    }
    record(replacement).await?;
    record_end(recorder, &outcome, &end, BTreeSet::new()).await?;
    Ok((end, outcome))
}

/// Only a machine that was launched and then failed counts as an attempt. AWS's refusals pass, and cost nothing.
fn is_fault_of_successor(failed: &Failed) -> bool {
    match (&failed.failure, &failed.action.work) {
        (Failure::Node(error), Work::Node { task, .. }) => {
            !error.here && (task.joins() || matches!(task, NodeTask::Prepare | NodeTask::RestoreEtcd))
        }
        (Failure::Ended { reason, .. }, _) => !reason.starts_with("Server."),
        _ => false,
    }
}

async fn replace_once(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
    finding: &Finding,
    health: &ClusterHealth,
) -> Ended {
    let machine = health.find(&finding.instance);
    // A roll needs an API server.
    if matches!(finding.verdict, Verdict::Restore { .. }) || (health.lacks_api_servers && !is_bastion(&opened.state, finding)) {
        if health.can_replace_only_member && machine.is_some_and(|machine| machine.is_impaired) {
            // By this record the plan terminates the only member, once its successor runs.
            recorder.update(|state| state.begin_recovery(EtcdSource::Volumes(vec![]))).await?;
            let ended = Box::pin(restore::restore_etcd(run, opened, recorder)).await;
            recorder.update(State::drop_idle_recovery).await?;
            let (end, outcome) = ended?;
            // Under a full quota the successor needs the old instance's vCPUs.
            if !outcome
                .failed
                .iter()
                .any(|failed| matches!(&failed.failure, Failure::Cloud(error) if error.class == ErrorClass::Quota))
            {
                return Ok((end, outcome));
            }
            let terminated = apply_parts(run, opened, recorder, finding, &[Part::Terminate]).await?;
            if terminated.0 != End::Done {
                return Ok(terminated);
            }
        }
        return Box::pin(restore::restore_etcd(run, opened, recorder)).await;
    }
    // The roll finds a machine that is gone only by this record, which the repair of another machine may have replaced.
    if machine.is_none() || is_bastion(&opened.state, finding) {
        let (deleting, begun) = (Deleting { slot: finding.slot.clone(), instance: finding.instance.clone() }, run.env.begin(0));
        let is_recorded = recorder.state().deleting.as_ref().is_some_and(|recorded| recorded.instance == finding.instance);
        match (is_recorded, finding.slot == finding.instance) {
            (true, _) => {}
            // Its Auto Scaling group launches the successor.
            (false, true) => return Ok((End::Done, Outcome::default())),
            (false, false) => {
                recorder.update(move |state| (state.deleting, state.last_run) = (Some(deleting), Some(begun))).await?
            }
        }
    }
    // No roll replaces a bastion.
    if is_bastion(&opened.state, finding) {
        return apply_parts(run, opened, recorder, finding, &[Part::Terminate, Part::Launch]).await;
    }
    let request = request_roll(&opened.cluster.name, finding);
    let Rolled { end, mut outcome, .. } = Box::pin(rolled(run, &request, opened, recorder)).await?;
    // The address of a terminated node leaves DNS when its successor is published, which an interrupted roll may have done before.
    let serves_api = opened.cluster.group(&finding.group).is_some_and(|group| group.role.serves_api());
    if end == End::Done && serves_api && outcome.done.iter().all(|done| done.action.resource != ResourceId::Records) {
        let (end, published) = apply_parts(run, opened, recorder, finding, &[Part::Publish]).await?;
        outcome.append(published);
        return Ok((end, outcome));
    }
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

/// What is done to one machine outside of a roll.
#[derive(Clone, Copy)]
enum Part {
    Start,
    Uncordon,
    Publish,
    Terminate,
    /// With its DNS record.
    Launch,
}

impl Part {
    fn select_actions(self, prepared: &Prepared, finding: &Finding) -> Vec<Action> {
        let own = ResourceId::Instance(finding.slot.clone());
        let of = |plan: &Plan, resources: &[ResourceId]| plan.select_actions(|action| resources.contains(&action.resource));
        match self {
            Self::Start => of(&power::plan(&prepared.state, &prepared.observed, true), &[own]),
            Self::Uncordon => vec![crate::plan::node_action(NodeTask::Uncordon, &finding.slot, vec![])],
            Self::Publish => of(&prepared.plan, &[ResourceId::Records, ResourceId::TargetGroup]),
            Self::Launch => of(&prepared.plan, &[own, ResourceId::Records]),
            Self::Terminate => {
                let lives = prepared.observed.instances.iter().any(|one| one.id == finding.instance && one.is_live());
                let mut terminate = steps::terminate(&finding.slot, &finding.instance);
                // A restore plans from the record of the lost member, which a deletion would remove.
                if matches!(finding.verdict, Verdict::Restore { .. }) {
                    terminate = crate::plan::nodes::etcd_recovery::terminate_member(&finding.slot, &finding.instance);
                }
                Vec::from_iter(lives.then_some(terminate))
            }
        }
    }
}

/// The account is read again for each part, because each one changes what the next has to do.
async fn apply_parts(
    run: &LockedRun<'_>,
    opened: &mut Opened,
    recorder: &Arc<Recorder>,
    finding: &Finding,
    parts: &[Part],
) -> Ended {
    let (world, _) = run.settled(opened, recorder).await?;
    let pki = require_pki(&opened.store, &opened.state).await?;
    let inputs = Arc::new(NodeInputs { cluster: opened.cluster.clone(), pki, in_place: false });
    let mut all = Outcome::default();
    for part in parts {
        let state = Arc::unwrap_or_clone(recorder.state());
        let prepared = Box::pin(make_plan(&run.env, opened, &UpdateRequest::default(), state, Purpose::Roll)).await?;
        // A stopped control plane may be the reason for the plan's error.
        if let (Some(error), Part::Publish | Part::Terminate | Part::Launch) = (prepared.plan.errors.first(), part) {
            return Ok((End::Blocked(error.clone()), all));
        }
        adopt(&world, &prepared.observed).await.map_err(OperationError::Unsettled)?;
        // The plan's records leave out dead control-plane nodes, which have to be published again if they return.
        if matches!(part, Part::Publish | Part::Launch) && !prepared.plan.dead.is_empty() {
            let dead = Vec::from_iter(prepared.plan.dead.iter().map(|dead| dead.instance.clone()));
            recorder.update(move |state| state.repairs.starting.extend(dead)).await?;
        }
        let plan = Plan { actions: part.select_actions(&prepared, finding), ..prepared.plan };
        let outcome = run.watched(run::tried(&world, Arc::clone(&inputs), &prepared.observed, &plan)).await;
        let end = end_of(&outcome, |action| format!("{} cannot be repaired", action.resource));
        all.append(outcome);
        if end != End::Done {
            return Ok((end, all));
        }
    }
    Ok((End::Done, all))
}
