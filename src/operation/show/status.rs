//! What is known of a cluster at a glance: from the store, and from one reading of the account.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use serde::{Serialize, Serializer};

use crate::apply::NodeInputs;
use crate::cluster::policy::support::{list_ageing, warn_of_end_of_life};
use crate::cluster::{Platform, Role};
use crate::desired::Slot;
use crate::desired::machines::node_name;
use crate::observe::images;
use crate::observe::scaling::failed_launches;
use crate::observed::{Observed, ScalingGroup};
use crate::operation::runner::{RunnerStatus, check_runner};
use crate::operation::show::outdated::{BRIEFLY, Lookup, look_up_patches};
use crate::operation::validate::CertificateEnd;
use crate::operation::validate::certificates::ends;
use crate::operation::{Prepared, UpdateRequest, prepare_update};
use crate::pki::Pki;
use crate::pki::expiry;
use crate::recipe::Machine;
use crate::recorded::{Node, NodePhase, Run, State};
use crate::run::keys::stored_pki;
use crate::run::{CommandKind, Env, Operation, OperationError, Unfinished, unfinished};
use crate::store::{LockStatus, Snapshot};

/// One cluster. Nothing was written to find it out.
#[derive(Debug, Serialize)]
pub struct Status {
    pub cluster: String,
    pub region: String,
    pub kubernetes: String,
    /// A warning, if that minor is past its end of life.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_of_life: Option<String>,
    /// That warning, or that of a near end of life; and that of old pins.
    pub ageing: Vec<String>,
    pub supported_until: Option<jiff::civil::Date>,
    pub patches: Vec<Lookup>,
    pub account: String,
    /// Where the state is.
    pub location: String,
    /// What endangers the state in its store.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub store_warnings: Vec<String>,
    /// Revisions of the spec: registered, and applied to its end (0: none).
    pub revision: u32,
    pub applied: u32,
    pub last_run: Option<Run>,
    /// The first error of that run, if it has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The last run did not come to its end, and is not under way.
    pub interrupted: bool,
    /// If that run is a `reconcile`, the line that continues it.
    #[serde(skip)]
    pub reconcile: Option<crate::suggestion::Suggestion>,
    /// Since when `stop` has parked it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Timestamp>,
    /// A trial upgrade that can still be aborted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trial: Option<crate::cluster::trial::Trial>,
    /// Instances that `repair` has given up on.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub repairs_given_up: BTreeSet<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runner: Option<RunnerStatus>,
    /// Operations that have begun, and limit which commands may run.
    pub unfinished: Vec<Unfinished>,
    pub lock: Option<LockSummary>,
    /// Calls that were decided and have no answer.
    pub intents: Vec<OpenIntent>,
    /// In the order of the spec.
    pub machines: Vec<GroupPhases>,
    /// Resources and joined nodes that are recorded.
    #[serde(skip)]
    pub recorded: (usize, usize),
    /// The newest usable snapshot of etcd in the store; an error says why nobody knows.
    #[serde(serialize_with = "or_error")]
    pub snapshot: Result<Option<Newest>, String>,
    /// Snapshots are scheduled, and two in a row have not come.
    pub snapshot_overdue: bool,
    /// When the cluster's certificate authorities expire, by their names; empty where there are none yet.
    #[serde(serialize_with = "or_error")]
    pub authorities: Result<BTreeMap<String, Timestamp>, String>,
    /// The first certificate to end on each control plane that tells it.
    #[serde(serialize_with = "or_error")]
    pub certificates: Result<Vec<CertificateEnd>, String>,
    /// `None`: the account could not be read.
    pub pending: Option<Pending>,
}

/// A snapshot in short.
#[derive(Debug, Serialize)]
pub struct Newest {
    pub id: String,
    pub taken: Timestamp,
    /// What it was taken before; `None`: somebody asked for it.
    pub why: Option<String>,
}

fn or_error<T: Serialize, S: Serializer>(known: &Result<T, String>, to: S) -> Result<S::Ok, S::Error> {
    match known {
        Ok(known) => known.serialize(to),
        Err(error) => BTreeMap::from([("error", error)]).serialize(to),
    }
}

/// Who holds the lock.
#[derive(Debug, Serialize)]
pub struct LockSummary {
    pub by: String,
    pub command: String,
    pub since: Option<String>,
    /// Its holder has probably died.
    pub stale: bool,
}

/// A call whose answer is not known.
#[derive(Debug, Serialize)]
pub struct OpenIntent {
    pub resource: String,
    /// Name of the AWS action.
    pub action: String,
    pub written: String,
}

/// How far the machines of an instance group have come.
#[derive(Debug, Serialize)]
pub struct GroupPhases {
    pub group: String,
    pub role: String,
    pub want: u32,
    /// `created`, `prepared`, `joined`, `drained`, with how many; what is not made yet is in none.
    pub phases: BTreeMap<&'static str, usize>,
    /// Of an Auto Scaling group that lacks machines: why its last launch failed, in AWS's words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_launch: Option<String>,
    /// Its image is gone, or could not be looked up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_warning: Option<String>,
}

/// What a plan of the registered spec would do now.
#[derive(Debug, Serialize)]
pub struct Pending {
    /// Resources and nodes that it would touch.
    pub changes: usize,
    /// Resources among them that were changed by hand.
    pub by_hand: usize,
    /// Changes by hand that are left alone.
    pub left_alone: usize,
    /// Machines behind the spec.
    pub behind: usize,
    /// Why it could not be applied.
    pub errors: Vec<String>,
}

/// The status, and why the account could not be read, where it could not.
pub async fn status(env: &Env, name: Option<&str>) -> Result<(Status, Option<OperationError>), OperationError> {
    let name = env.name(name).await?;
    let (store, held) = env.held(&name).await?;
    let lock = store.lock_status().await?.map(|lock| env.seen(lock));
    let request = UpdateRequest { name: Some(name), ..UpdateRequest::default() };
    let as_update = Env { kind: CommandKind::Update, ..env.clone() };
    let (prepared, failure) = match prepare_update(&as_update, &request).await {
        Ok(prepared) => (Some(prepared), None),
        Err(error) => (None, Some(error)),
    };
    let mut status = of_state(&held.state, store.location(), lock, prepared.as_ref().map(pending));
    if let Some(groups) = prepared.as_ref().map(|seen| &seen.observed.scaling_groups).filter(|groups| !groups.is_empty()) {
        let failed = failed_launches(env.cloud_of(&held.state).await?.as_ref(), groups).await?;
        status.machines.iter_mut().for_each(|phases| phases.add_scaled(groups, &failed));
    }
    for operation in Operation::ALL {
        // What cannot be read is reported with the CAs or with the plan, which read the same objects.
        status.unfinished.extend(unfinished::find(operation, &store, &held.state).await.unwrap_or_default());
    }
    if let Some(prepared) = &prepared {
        status.machines.iter_mut().for_each(|phases| phases.count_absent(&held.state, prepared));
    }
    status.end_of_life = warn_of_end_of_life(&held.state.model, false, env.clock.now());
    status.ageing = list_ageing(&held.state.model, env.clock.now());
    status.patches = look_up_patches(env, &held.state.model, BRIEFLY).await;
    if prepared.is_some() && !held.state.images.is_empty() {
        let cloud = env.cloud_of(&held.state).await?;
        let mut missing = images::missing(cloud.as_ref(), &held.state.model, &held.state, |_, _| true).await;
        status.machines.iter_mut().for_each(|phases| phases.image_warning = missing.remove(&phases.group));
    }
    // Not everybody may read them.
    let keys = stored_pki(&store).await.map_err(summarize);
    let (newest, certificates) = futures::join!(
        store.newest_snapshot(&held.state.uid),
        certificates(env, &held.state, prepared.as_ref().map(|seen| &seen.observed), &keys)
    );
    (status.authorities, status.certificates) = (authorities(&keys), certificates);
    let short = |snapshot: Snapshot| Newest { id: snapshot.id, taken: snapshot.taken, why: snapshot.why };
    status.snapshot = newest.map(|newest| newest.map(short)).map_err(|error| summarize(error.into()));
    status.snapshot_overdue =
        status.snapshot.as_ref().is_ok_and(|newest| is_overdue(&held.state, newest.as_ref(), env.clock.now()));
    if let Some(run) = held.state.last_run.as_ref()
        && status.interrupted
    {
        let failed = store
            .read_run_record(crate::store::RunRecord::FAILED)
            .await
            .filter(|failed| run.started.parse().is_ok_and(|started: Timestamp| started <= failed.ended));
        status.last_error = failed.and_then(|failed| Some(crate::clean::line(failed.errors.first()?)));
    }
    status.runner = check_runner(env, &held.state, prepared.as_ref().map(|seen| seen.observed.runners.as_slice())).await;
    status.store_warnings = env.objects.describe(&held.state.cluster).warnings;
    Ok((status, failure))
}

/// What fits into a row: the first line of an error, and the object that it is about.
fn summarize(error: OperationError) -> String {
    let what = error.to_string().lines().next().unwrap_or_default().to_owned();
    error.rows().into_iter().filter(|(label, _)| *label == "where").fold(what, |what, (_, place)| format!("{what} ({place})"))
}

/// The first one is due when the timers of new machines have started.
fn is_overdue(state: &State, newest: Option<&Newest>, now: Timestamp) -> bool {
    let Some(schedule) = state.applied_model.as_ref().and_then(|model| model.schedule.as_ref()) else { return false };
    if state.stopped.is_some() || !schedule.fills_store() {
        return false;
    }
    let is_older = |time: Timestamp, seconds: u32| now.duration_since(time).as_secs() > i64::from(seconds);
    match newest {
        Some(newest) => is_older(newest.taken, schedule.every.saturating_mul(2).saturating_add(300)),
        None => state.last_run.as_ref().and_then(|run| run.started.parse().ok()).is_none_or(|started| is_older(started, 1800)),
    }
}

type Keys = Result<Option<Pki>, String>;

/// Asked of the control planes that run.
async fn certificates(env: &Env, state: &State, seen: Option<&Observed>, keys: &Keys) -> Result<Vec<CertificateEnd>, String> {
    let Some(observed) = seen else { return Err("the machines' addresses are not known".into()) };
    let Some(pki) = keys.clone()? else { return Ok(vec![]) };
    let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: true };
    let (cloud, _) = env.account_of(&state.model.platform, &state.region).await.map_err(|error| error.to_string())?;
    let mut live = env.reach(cloud, state, &inputs, &observed.instances);
    let fleet = Arc::make_mut(&mut live.fleet);
    let runs = |machine: &Machine| observed.instances.iter().any(|one| one.id == machine.instance && one.runs());
    let running: BTreeSet<String> = fleet.machines.values().filter(|machine| runs(machine)).map(|one| one.slot.clone()).collect();
    fleet.ready_control_planes.retain(|slot| running.contains(slot));
    ends(&live, env.clock.as_ref()).await
}

fn authorities(keys: &Keys) -> Result<BTreeMap<String, Timestamp>, String> {
    let Some(pki) = keys.as_ref().map_err(Clone::clone)? else { return Ok(BTreeMap::new()) };
    pki.signers.cas().into_iter().map(|(name, cert, _)| Ok((name.to_owned(), expiry(cert)?))).collect()
}

fn of_state(state: &State, location: String, lock: Option<LockStatus>, pending: Option<Pending>) -> Status {
    let is_under_way = lock.as_ref().is_some_and(|lock| !lock.stale && !lock.gone);
    Status {
        cluster: state.cluster.clone(),
        region: state.region.clone(),
        kubernetes: state.model.kubernetes.to_string(),
        end_of_life: None,
        ageing: vec![],
        supported_until: crate::cluster::pins::KUBERNETES.for_minor(state.model.kubernetes.minor).end_of_life,
        patches: vec![],
        last_error: None,
        store_warnings: vec![],
        account: state.account.clone(),
        location,
        revision: state.revision,
        applied: state.applied,
        interrupted: state.last_run.as_ref().is_some_and(|run| !run.finished) && !is_under_way,
        last_run: state.last_run.clone(),
        reconcile: state.suggest_reconcile(),
        stopped: state.stopped,
        trial: state.open_trial().cloned(),
        repairs_given_up: state.repairs.given_up.clone(),
        runner: None,
        unfinished: vec![],
        lock: lock.map(|lock| LockSummary {
            stale: lock.stale || lock.gone,
            since: lock.since.map(|since| since.to_string()),
            by: lock.by,
            command: lock.command,
        }),
        intents: state
            .intents
            .values()
            .map(|intent| OpenIntent {
                resource: intent.resource.to_string(),
                action: intent.change.action().to_owned(),
                written: intent.written.clone(),
            })
            .collect(),
        machines: machines(state),
        recorded: (state.resources.len(), state.nodes.values().filter(|node| node.phase == NodePhase::Joined).count()),
        snapshot: Ok(None),
        snapshot_overdue: false,
        authorities: Ok(BTreeMap::new()),
        certificates: Ok(vec![]),
        pending,
    }
}

fn machines(state: &State) -> Vec<GroupPhases> {
    let of_group = |group: &str| {
        let mut phases = BTreeMap::new();
        for (slot, node) in &state.nodes {
            if Slot::read(slot, &state.region).is_some_and(|slot| slot.group == group) {
                let phase = match node.phase {
                    NodePhase::Created => "created",
                    NodePhase::Prepared => "prepared",
                    NodePhase::Serving => "serving",
                    NodePhase::Joined => "joined",
                    NodePhase::Drained => "drained",
                    NodePhase::Leaving => "leaving",
                };
                *phases.entry(phase).or_default() += 1;
            }
        }
        phases
    };
    let groups = state.model.groups.iter();
    groups
        .map(|group| GroupPhases {
            phases: of_group(&group.name),
            group: group.name.clone(),
            role: group.role.as_str().into(),
            want: group.least(),
            failed_launch: None,
            image_warning: None,
        })
        .collect()
}

impl GroupPhases {
    /// A machine counts as joined only while it runs, and the cluster has its Node.
    fn count_absent(&mut self, state: &State, prepared: &Prepared) {
        let has_nodes = state.model.group(&self.group).is_some_and(|group| group.role.joins());
        let instances = BTreeMap::from_iter(prepared.observed.instances.iter().map(|instance| (&instance.id, instance)));
        let find_absence = |slot: &String, node: &Node| {
            let of_machine = match (&state.model.platform, instances.get(&node.instance)) {
                (Platform::Hosts, _) => prepared.observed.hosts.get(slot).and_then(|host| host.dead.as_ref()).map(|_| "dead"),
                (Platform::Ec2(_), Some(instance)) if instance.is_stopped() => Some("stopped"),
                (Platform::Ec2(_), Some(instance)) if instance.is_live() => None,
                (Platform::Ec2(_), _) => Some("terminated"),
            };
            let is_deleted = has_nodes && prepared.node_labels.as_ref().is_some_and(|seen| !seen.has(node_name(&node.instance)));
            of_machine.or(is_deleted.then_some("without a Node"))
        };
        let done = if self.role == Role::Bastion.as_str() { NodePhase::Prepared } else { NodePhase::Joined };
        for (slot, node) in state.nodes.iter().filter(|(_, node)| node.phase == done) {
            let is_own = Slot::read(slot, &state.region).is_some_and(|slot| slot.group == self.group);
            if let Some(absence) = find_absence(slot, node).filter(|_| is_own) {
                self.phases.entry(self.last()).and_modify(|count| *count = count.saturating_sub(1));
                *self.phases.entry(absence).or_default() += 1;
            }
        }
    }

    fn add_scaled(&mut self, groups: &[ScalingGroup], failed: &[(String, String)]) {
        let Some(seen) = groups.iter().find(|seen| seen.instance_group() == self.group) else { return };
        seen.members.iter().for_each(|member| *self.phases.entry(member.phase()).or_default() += 1);
        self.want = seen.desired;
        self.failed_launch = failed.iter().find(|(group, _)| *group == self.group).map(|(_, why)| why.clone());
    }

    /// The phase in which a machine of this group is as it should be.
    pub fn last(&self) -> &'static str {
        if self.role == Role::Bastion.as_str() { "prepared" } else { "joined" }
    }
}

fn pending(prepared: &Prepared) -> Pending {
    let plan = &prepared.plan;
    let totals = plan.totals();
    let mended = plan.drift.iter().filter(|drift| drift.action.is_some()).map(|drift| &drift.resource);
    Pending {
        changes: totals.create + totals.change + totals.replace + totals.delete + totals.nodes,
        by_hand: mended.collect::<std::collections::BTreeSet<_>>().len(),
        left_alone: plan.drift.iter().filter(|drift| drift.action.is_none()).count(),
        behind: plan.behind.len(),
        errors: plan.errors.iter().map(|problem| problem.what.clone()).collect(),
    }
}
