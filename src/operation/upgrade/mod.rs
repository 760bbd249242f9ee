//! Upgrade: hop by hop, each a revision of the spec, machines brought there or replaced by [`crate::rolling::next_step`].
//!
//! What is recorded of it is the revision: a registered version that is not the applied one is an upgrade that was begun, and the next
//! run finishes it first. Which machines are there already is seen, not remembered.

pub(crate) mod addon_ranges;
pub(crate) mod apis;
pub(crate) mod etcd;
pub(crate) mod fetch;
pub(crate) mod hops;
pub(crate) mod route;
pub(crate) mod runtimes;
pub(crate) mod trial;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::apply::resume::{Settled, adopt};
use crate::apply::{Event, Outcome, Sink};
use crate::cloud::{Calls, Scope};
use crate::cluster::policy::etcd_version;
use crate::cluster::{Cluster, KubernetesVersion, Packages, Role, UpgradeBy, policy};
use crate::diagnostic::Diagnostic;
use crate::observe::account::observe_settled;
use crate::observed::Observed;
use crate::operation::roll::forecast::warn_of_drains;
use crate::operation::update::planning::{Purpose, check_packages, make_plan};
use crate::operation::update::request::{Staging, UpdateRequest, refuse_overtaken};
use crate::plan::aws::scaling::warn_of_karpenter_drift;
use crate::plan::checks::CheckResult;
use crate::recipe::upgrade::restarts_once;
use crate::recorded::State;
use crate::rolling::upgrade::{blocks, changes, images};
use crate::rolling::{Address, Cordon, Decision, Line, Outline, Time, View, outlined};
use crate::run::keys::require_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;
use crate::suggestion::Suggest;

use super::roll::{End, RollRequest, Rollout, record_end, with_images};
use super::upgrade::apis::{ApiUse, ApiUses};
use super::upgrade::hops::UpgradeRun;
use super::upgrade::route::find_route;

/// What is asked for.
#[derive(Clone, Debug)]
pub struct UpgradeRequest {
    pub name: Option<String>,
    pub to: KubernetesVersion,
    /// Versions to take at minors on the way.
    pub via: Vec<KubernetesVersion>,
    /// Folders of bundles, absolute.
    pub bundles: Vec<PathBuf>,
    /// Begin although the cluster is not well.
    pub force: bool,
    /// Groups of workers that get new machines whatever the spec says, because they need a rolling update too.
    pub replaced: BTreeSet<String>,
    /// As [`RollRequest::until`].
    pub until: Option<jiff::Timestamp>,
    pub staging: Option<Staging>,
}

impl UpgradeRequest {
    /// A group that an earlier run has begun to replace cannot be upgraded in place any more.
    fn continue_from(&self, state: &State) -> Self {
        Self { replaced: &self.replaced | &state.replaced_by_upgrade, ..self.clone() }
    }

    /// The cluster as this upgrade rolls it.
    pub(crate) fn adapt(&self, cluster: &Cluster) -> Cluster {
        let mut cluster = cluster.clone();
        for group in cluster.groups.iter_mut().filter(|group| self.replaced.contains(&group.name)) {
            group.rolling_update.upgrade = UpgradeBy::Replace;
        }
        cluster
    }
}

/// One minor, or one patch.
pub struct Hop {
    pub from: KubernetesVersion,
    pub to: KubernetesVersion,
    /// Begun by an earlier run.
    pub begun: bool,
    pub changes: Vec<String>,
    pub images: Vec<String>,
    /// APIs that go with it although clients ask for them.
    pub gone: Vec<ApiUse>,
    /// Machines that a later hop replaces, by slot.
    pub waiting: Vec<String>,
    pub lines: Vec<Line>,
    pub seconds: Time,
    pub end: Decision,
}

/// What an upgrade would do.
pub struct UpgradePrepared {
    pub cluster: String,
    pub to: KubernetesVersion,
    pub hops: Vec<Hop>,
    pub apis: ApiUses,
    /// As the cluster is now.
    pub view: View,
    /// By Auto Scaling group, its members. The view has only those that are leaving.
    pub members: BTreeMap<String, usize>,
    pub location: String,
    pub calls: Calls,
}

/// What an upgrade did.
pub struct UpgradeReport {
    pub cluster: String,
    /// Versions that were gone to, one after the other; machines that are replaced may have left out all but the last.
    pub reached: Vec<KubernetesVersion>,
    pub to: KubernetesVersion,
    /// The revision of the spec.
    pub revision: u32,
    pub end: End,
    pub outcome: Outcome,
    pub settled: Vec<Settled>,
    pub calls: Calls,
    pub seconds: f64,
}

fn of(request: &UpgradeRequest) -> UpdateRequest {
    UpdateRequest { name: request.name.clone(), ..UpdateRequest::default() }
}

/// The dry run: looks, and asks what would be done if all went well.
pub async fn prepare_upgrade(env: &Env, request: &UpgradeRequest) -> Result<UpgradePrepared, OperationError> {
    outline_hops(env, request, open(env, of(request).target()).await?).await
}

/// The dry run of an upgrade, as if this spec were applied already and every machine had its runtime.
pub(in crate::operation) async fn preview_upgrade(
    env: &Env,
    request: &UpgradeRequest,
    spec: &Cluster,
) -> Result<UpgradePrepared, OperationError> {
    let mut opened = open(env, of(request).target()).await?;
    if !opened.state.is_upgrading() {
        opened.state.nodes.values_mut().for_each(|node| node.settings = None);
        (opened.cluster, opened.state.model, opened.state.applied_model) = (spec.clone(), spec.clone(), Some(spec.clone()));
    }
    outline_hops(env, request, opened).await
}

async fn outline_hops(env: &Env, request: &UpgradeRequest, opened: Opened) -> Result<UpgradePrepared, OperationError> {
    let request = &request.continue_from(&opened.state);
    let keys = require_pki(&opened.store, &opened.state).await?;
    let observed = look_around(env, &opened, &opened.state).await?;
    let route = find_route(env, &opened, request, keys, &observed, &opened.state).await?;
    let mut losses = super::roll::losses::find_for_upgrade(env, &opened.state, &observed, &route).await;
    let mut view = route.view.clone();
    let mut from = route.applied;
    let mut hops = vec![];
    let scaled_seconds = super::roll::scaled::estimate_hops(&opened.cluster, &observed.scaling_groups, &route.hops);
    for (number, &to) in route.hops.iter().enumerate() {
        let patch = route.patch(number);
        let begun = number == 0 && to == opened.cluster.kubernetes;
        // Each hop saves etcd again.
        view.snapshot = view.snapshot.filter(|_| begun);
        (view.to, view.then, view.etcd) = (Some(to), route.hops.get(number + 1).copied(), patch.least);
        view.restarts_once = restarts_once(&opened.cluster.with_version(to, route.bundles.get(&to)));
        let waiting =
            view.machines.iter().filter(|machine| view.waits(machine)).map(|machine| machine.slot.to_string()).collect();
        let Outline { lines, seconds, end, view: after } = outlined(&view, env.node_limit);
        view = after;
        let seconds = seconds + scaled_seconds.get(number).copied().unwrap_or_default();
        let blocked = blocks(&opened.cluster, to).first().map(|what| stop(what, &opened.cluster.name));
        let blocked = blocked.or(end.stop().cloned()).or(losses.refusal.take());
        let blocked = blocked.or(patch.stop).or_else(|| route.find_blocker(number, &opened.cluster, request.force));
        let end = blocked.map_or(end, Decision::Blocked);
        let mut changes: Vec<String> = patch.tells.into_iter().chain(changes(from, to, patch.oldest)).collect();
        if matches!(opened.cluster.packages, Packages::Bundle(_)) {
            changes.push("the bundle: sent to every machine before the first one is cordoned".into());
        }
        if number == 0 && opened.state.open_trial().is_some() {
            changes
                .insert(0, "the trial: the control plane stops emulating first, and cannot be rolled back from then on".into());
        }
        let when =
            if number + 1 == route.hops.len() { "are replaced last" } else { "wait for a later hop if the version skew allows" };
        changes.extend(opened.cluster.scaled().map(|(group, ..)| {
            format!("{}: a new launch template after the control-plane nodes; its machines {when}", group.name)
        }));
        changes.extend(route.warn(&opened.cluster, to));
        changes.append(&mut losses.warnings);
        let gone = route.apis.gone(&route.hops, number);
        let images = images(to).into_iter().chain(patch.tag.map(|tag| format!("etcd:{tag}"))).collect();
        // `reconcile` says these for all of its stages together, also where it cannot ask the machines.
        if request.staging.is_none() {
            let cluster = &opened.cluster;
            changes.extend(warn_of_karpenter_drift(&cluster.with_version(from, None), &cluster.with_version(to, None)));
            if let CheckResult::Failed(missing) = check_packages(env, cluster, to).await {
                changes.push(format!("warning: {missing}"));
            }
        }
        if number == 0 && request.staging.is_none() {
            let rollout = rollout(&opened.cluster, request, (request.to, None), observed.clone())?;
            let drained =
                super::roll::drains::list_drained(&rollout, &View { to: Some(request.to), ..route.view.clone() }, &lines);
            let warnings = warn_of_drains(env, &opened.state, &observed, &opened.cluster, drained).await;
            changes.extend(warnings.into_iter().map(|warning| format!("warning: {warning}")));
        }
        hops.push(Hop { from, to, begun, changes, images, gone, waiting, lines, seconds, end });
        arrive(&mut view, to);
        from = to;
    }
    let mut view = route.view;
    let members = super::roll::scaled::count_members(&opened.cluster, &observed.scaling_groups, &mut view);
    Ok(UpgradePrepared {
        cluster: opened.cluster.name.clone(),
        to: request.to,
        hops,
        apis: route.apis,
        view,
        members,
        location: opened.store.location(),
        calls: opened.cloud.calls(),
    })
}

fn stop(what: &str, cluster: &str) -> Diagnostic {
    Diagnostic::new(what)
        .next(format!("remove it from the spec, then {}", Suggest::Update.of(cluster).option("-f", "FILE").yes()))
}

/// As it is after a hop that went well, also where something blocks it.
pub(crate) fn arrive(view: &mut View, to: KubernetesVersion) {
    view.snapshot = None;
    let etcd = etcd_version(policy(to).etcd);
    view.members.iter_mut().flatten().for_each(|member| member.version = member.version.max(etcd));
    let waits: Vec<bool> = view.machines.iter().map(|machine| view.waits(machine)).collect();
    for (machine, _) in view.machines.iter_mut().zip(waits).filter(|(_, waits)| !waits) {
        machine.kubelet = Some(to);
        machine.api = machine.api.map(|_| to);
        (machine.drained, machine.upgrade_begun) = (false, false);
        if machine.cordon == Cordon::Ours {
            machine.cordon = Cordon::No;
        }
        if matches!(machine.address, Address::Withdrawn(_)) {
            machine.address = Address::Published;
        }
    }
}

pub(crate) async fn look_around(env: &Env, opened: &Opened, state: &State) -> Result<Observed, OperationError> {
    let scope = Scope::Uid(state.uid.clone());
    let zone = &opened.cluster.api.dns_zone;
    Ok(observe_settled(opened.cloud.as_ref(), env.clock.as_ref(), &scope, zone, state).await?)
}

pub(crate) fn rollout(
    cluster: &Cluster,
    request: &UpgradeRequest,
    (to, then): (KubernetesVersion, Option<KubernetesVersion>),
    observed: Observed,
) -> Result<Rollout, OperationError> {
    let cluster = &request.adapt(cluster);
    if replaces(cluster) && !request.staging.as_ref().is_some_and(|staging| staging.defers_variables) {
        super::roll::refusals::refuse_new_instances(cluster)?;
        super::roll::refusals::refuse_missing_logins(cluster, is_replaced)?;
    }
    let (name, staging) = (request.name.clone(), request.staging.clone());
    let roll = RollRequest { name, force: request.force, until: request.until, staging, ..RollRequest::default() };
    Ok(Rollout { to: Some(to), then, restarts_once: restarts_once(cluster), ..Rollout::idle(cluster, roll, observed)? })
}

/// Whether machines of some group are replaced instead of upgraded where they stand.
pub(crate) fn replaces(cluster: &Cluster) -> bool {
    cluster.groups.iter().any(is_replaced)
}

pub(crate) fn is_replaced(group: &crate::cluster::InstanceGroup) -> bool {
    group.rolling_update.upgrade == UpgradeBy::Replace && group.role == Role::Node
}

/// Locks, settles what an earlier run left, and goes hop by hop until all is done, something blocks, or `stop` is cancelled.
pub async fn apply_upgrade(
    env: &Env,
    request: &UpgradeRequest,
    events: Sink,
    stop: CancellationToken,
) -> Result<UpgradeReport, OperationError> {
    let open = async |env: &Env| {
        let opened = open(env, of(request).target()).await?;
        refuse_overtaken(request.staging.as_ref(), &opened.state).map(|()| opened)
    };
    env.locked(&events, &stop, open, async |run, opened| locked(run, opened, request).await).await
}

async fn locked(run: LockedRun<'_>, mut opened: Opened, request: &UpgradeRequest) -> Result<UpgradeReport, OperationError> {
    let env = &run.env;
    let Some(held) = opened.held.take() else {
        return Err(env.unknown(&opened.cluster.name).await?);
    };
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let (world, settled) = run.settled(&mut opened, &recorder).await?;
    let state = recorder.state();
    let request = &request.continue_from(&state);
    let observed = look_around(env, &opened, &state).await?;
    let pki = require_pki(&opened.store, &opened.state).await?;
    let route = find_route(env, &opened, request, pki, &observed, &state).await?;
    for &to in &route.hops {
        if let Some(what) = blocks(&state.model, to).first() {
            let stop = self::stop(what, &state.cluster);
            return Err(OperationError::Refused(vec![stop]));
        }
    }
    super::roll::losses::find_for_upgrade(env, &state, &observed, &route).await.accept(run.events)?;
    adopt(&world, &observed).await.map_err(OperationError::Unsettled)?;
    let mut images = state.images.clone();
    if replaces(&request.adapt(&state.model)) {
        // For the images of new machines; what it says of the version is what an upgrade is for.
        let now = Arc::unwrap_or_clone(recorder.state());
        let plan = make_plan(env, &opened, &of(request), now.clone(), Purpose::Roll).await?.plan;
        images = with_images(now, &plan).images;
    }
    let begun = env.begin(0);
    recorder.update(move |state| (state.last_run, state.images) = (Some(begun), images)).await?;

    (run.events)(Event::Phase("apply"));
    let upgrade_run = UpgradeRun { run: &run, opened: &opened, request, recorder: &recorder };
    let (reached, outcome, end) = run.watched(Box::pin(upgrade_run.hops(&route, observed))).await?;
    record_end(&recorder, &outcome, &end, Default::default()).await?;
    Ok(UpgradeReport {
        cluster: opened.cluster.name.clone(),
        reached,
        to: request.to,
        revision: recorder.state().revision,
        end,
        outcome,
        settled,
        calls: opened.cloud.calls(),
        seconds: run.seconds(),
    })
}
