//! `certs rotate ca`: other CAs and another service-account key. No phase begins before every machine is through the one before.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::StreamExt as _;
use jiff::Timestamp;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::rotate_key::open_whole;
use crate::apply::{Event, Sink};
use crate::change::{Change, Ref};
use crate::cluster::pod_roles::Issuer;
use crate::cluster::rolling::resolve;
use crate::cluster::{Cluster, Role};
use crate::desired::AppliedDigest;
use crate::diagnostic::Diagnostic;
use crate::inspect::{OldCa, Query};
use crate::operation::live::LiveCluster;
use crate::operation::roll::is_about_templates;
use crate::operation::show::launch::oversized_user_data;
use crate::operation::{UpdateRequest, prepare_update};
use crate::pki::{CaPhase, OwnCas, Pki, expiry};
use crate::recorded::{NodePhase, State};
use crate::run::keys::set_pki;
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::store::Recorder;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

#[derive(Clone, Debug, Default)]
pub struct CaRequest {
    pub name: String,
    pub own: Option<OwnCas>,
    /// Go on after the wait.
    pub finish: bool,
    /// Even if pods, Secrets or Nodes have not followed.
    pub force: bool,
}

/// What a run does, or did.
#[derive(Clone, Debug, Serialize)]
pub struct CaRotation {
    pub cluster: String,
    /// The number of the new CAs; the first ones have 1.
    pub generation: u32,
    /// An earlier run has begun it.
    pub resumes: bool,
    pub phases: Vec<CaPhase>,
    /// When each of the new CAs expires.
    pub expires: BTreeMap<&'static str, Timestamp>,
    /// Those that are taken from `--ca-dir`.
    pub own: Vec<&'static str>,
    pub control_planes: usize,
    pub machines: usize,
    /// Auto Scaling groups, whose machines follow by a roll.
    pub scaled: Vec<String>,
    /// What has to follow before the rotation can be finished.
    pub waits_for: OldCa,
}

/// The dry run.
pub async fn prepare_ca_rotation(env: &Env, request: &CaRequest) -> Result<CaRotation, OperationError> {
    let site = open(env, request).await?;
    Ok(planned(env, &site, request).await?.0)
}

/// Gives also the seconds that it took.
pub async fn apply_ca_rotation(
    env: &Env,
    request: &CaRequest,
    events: Sink,
    stop: CancellationToken,
) -> Result<(CaRotation, f64), OperationError> {
    env.locked(&events, &stop, async |env: &Env| open(env, request).await, async |run, site| rotate(run, site, request).await)
        .await
}

async fn open(env: &Env, request: &CaRequest) -> Result<LiveCluster, OperationError> {
    let site = open_whole(env, &request.name).await?;
    let Some(flag) = foreign_flag(&site.state.model) else { return Ok(site) };
    let what = Diagnostic::new(format!("the spec sets {flag}, so that component would not follow a rotation of the CAs"));
    Err(OperationError::Refused(vec![what.next("remove it from the spec, and run `update --yes` first")]))
}

/// A flag by which a component reads other files than those that are rotated.
fn foreign_flag(cluster: &Cluster) -> Option<String> {
    const FLAGS: [&str; 8] = [
        "client-ca-file",
        "root-ca-file",
        "tls-cert-file",
        "cluster-signing-cert-file",
        "service-account-key-file",
        "service-account-signing-key-file",
        "service-account-private-key-file",
        "requestheader-client-ca-file",
    ];
    let all = [("api_server", &cluster.components.api_server), ("controller_manager", &cluster.components.controller_manager)];
    let found = |(name, of): (&str, &crate::cluster::Component)| {
        FLAGS.iter().find(|flag| of.extra_args.contains_key(**flag)).map(|flag| format!("{name}.extra_args.{flag}"))
    };
    all.into_iter().find_map(found)
}

/// What is left to do, and the keys of its first phase.
async fn planned(env: &Env, site: &LiveCluster, request: &CaRequest) -> Result<(CaRotation, Pki), OperationError> {
    let (now, name) = (&site.fleet.pki, &request.name);
    let refused = |what: String, next: String| Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
    let own = request.own.clone().unwrap_or_default();
    let begin = Suggest::RotateCa.of(name).yes().to_string();
    let pki = match (now.ca_phase(), request.finish, own.reused(&now.signers)) {
        (None, true, _) if now.rotated.is_none() => return refused("no rotation of the CAs has begun".into(), begin),
        (Some(CaPhase::Add | CaPhase::Promote), true, _) => {
            return refused("not all machines have the new CAs yet".into(), begin);
        }
        (Some(_), ..) if !own.are_in(now.newest()) => {
            return refused("a rotation to other CAs is in progress".into(), format!("finish that one first:  {begin}"));
        }
        (None, false, Some(ca)) => {
            return refused(format!("the cluster uses the key of this {ca} already"), "give each new CA a new key".into());
        }
        (None, false, None) => now.rotating_to(&own, env.clock.now()).map_err(OperationError::Failed)?,
        (Some(_), ..) | (None, true, _) => now.clone(),
    };
    // A rotation cannot be undone, and cannot be finished before the groups launch with both CAs.
    if now.ca_phase().is_none() && pki.trusts_two() {
        let oversized = oversized_user_data(&site.state.model, &pki)?;
        if !oversized.is_empty() {
            return Err(OperationError::Refused(oversized));
        }
    }
    let is_past = pki.ca_phase().is_none_or(|phase| phase > CaPhase::Wait);
    let waits_for = if is_past { OldCa::default() } else { followers(site, pki.generation()).await? };
    if request.finish && !is_past {
        Box::pin(refuse_unfollowed(env, site, request, &waits_for)).await?;
        crate::operation::etcd::events_etcd::refuse_old_trust(site).await?;
    }
    let last = if request.finish || is_past { CaPhase::Retire } else { CaPhase::Wait };
    let is_due = |phase: &CaPhase| pki.ca_phase().is_some_and(|first| first <= *phase) && *phase <= last;
    let expires = pki.newest().cas().into_iter().map(|(name, cert, _)| Ok((name, expiry(cert)?)));
    let rotation = CaRotation {
        cluster: name.clone(),
        generation: pki.generation(),
        resumes: now.ca_phase().is_some(),
        phases: CaPhase::ALL.into_iter().filter(is_due).collect(),
        expires: expires.collect::<Result<_, String>>().map_err(OperationError::Failed)?,
        own: own.names(),
        control_planes: site.planes().len(),
        machines: batches(site).iter().map(|(slots, _)| slots.len()).sum(),
        scaled: site.state.model.scaled().map(|(group, ..)| group.name.clone()).collect(),
        waits_for,
    };
    Ok((rotation, pki))
}

/// The first API server that answers tells it. One may be away, as a killed run has left it.
pub(crate) async fn followers(site: &LiveCluster, generation: u32) -> Result<OldCa, OperationError> {
    let said = match site.ask_first(Query::OldCa(generation), |_| false).await {
        Ok((_, said)) => said,
        Err(mut errors) => return errors.pop().map_or(Ok(OldCa::default()), |error| Err(OperationError::Node(Box::new(error)))),
    };
    let (old, since) = OldCa::parse(&said);
    let (mut workloads, mut nodes) = (OldCa::list_workloads(since), OldCa::list_nodes(since));
    site.api().read(vec![&mut workloads, &mut nodes]).await.map_err(|error| OperationError::Node(Box::new(error)))?;
    workloads.items.sort();
    workloads.items.dedup();
    Ok(OldCa { workloads: workloads.items, nodes: nodes.items, ..old })
}

/// Whoever trusts only the old CA loses the API in the next phase.
async fn refuse_unfollowed(env: &Env, site: &LiveCluster, request: &CaRequest, old: &OldCa) -> Result<(), OperationError> {
    let (name, mut problems) = (&request.name, vec![]);
    let mut refuse = |what: String, next: String| problems.push(Diagnostic::new(what).next(next));
    if site.state.trust != site.fleet.pki.trust() {
        refuse("the first half of the rotation was interrupted".into(), Suggest::RotateCa.of(name).yes().to_string());
    } else if site.state.model.scales() {
        let plan = prepare_update(env, &UpdateRequest { name: Some(name.clone()), ..UpdateRequest::default() }).await?.plan;
        let is_scaled = |group: &str| site.state.model.scaled().any(|(one, ..)| one.name == group);
        if !plan.errors.is_empty() || plan.actions.iter().any(is_about_templates) {
            refuse(
                "Auto Scaling groups do not launch machines with the new CA yet".into(),
                Suggest::Update.of(name).yes().to_string(),
            );
        } else if plan.behind.iter().any(|behind| is_scaled(&behind.group)) {
            refuse("machines of Auto Scaling groups are out of date".into(), Suggest::RollingUpdate.of(name).yes().to_string());
        }
    }
    let workloads = old.workloads.iter().map(|(namespace, name)| format!("{name} in {namespace}"));
    let secrets = old.secrets.iter().map(|(namespace, name)| format!("secret/{name} in {namespace}"));
    let all: Vec<String> = workloads.chain(secrets).chain(old.nodes.iter().map(|node| format!("node/{node}"))).collect();
    if !all.is_empty() && !request.force {
        let more = all.len().checked_sub(6).map(|more| format!(" and {} more", more + 1)).unwrap_or_default();
        let what =
            format!("these may know only the old CA: {}{more}", all.iter().take(5).cloned().collect::<Vec<_>>().join(", "));
        refuse(
            what,
            format!("add --force if they do not use the API; this shows how they follow:  {}", Suggest::RotateCa.of(name)),
        );
    }
    if problems.is_empty() { Ok(()) } else { Err(OperationError::Refused(problems)) }
}

/// The machines that have joined, in their order, and how many of each list are worked on at once.
fn batches(site: &LiveCluster) -> Vec<(Vec<&str>, usize)> {
    let planes = site.fleet.etcd_machines.iter().chain(site.planes()).map(String::as_str).collect();
    let workers = site.fleet.cluster.groups_of(Role::Node).map(|group| {
        let has_joined = |slot: &String| {
            site.state.nodes.get(slot).is_some_and(|node| node.phase.serves() || node.phase == NodePhase::Drained)
        };
        let machines = site.fleet.machines.values().filter(|machine| machine.group == group.name && has_joined(&machine.slot));
        let (_, unavailable) = resolve(group.slot_count(), group.rolling_update.max_surge, group.rolling_update.max_unavailable);
        (machines.map(|machine| machine.slot.as_str()).collect(), (unavailable as usize).max(1))
    });
    [(planes, 1)].into_iter().chain(workers).collect()
}

async fn rotate(run: LockedRun<'_>, mut site: LiveCluster, request: &CaRequest) -> Result<(CaRotation, f64), OperationError> {
    let (mut rotation, first) = planned(&run.env, &site, request).await?;
    store(&run, &mut site, first).await?;
    for phase in rotation.phases.iter().copied() {
        if phase == CaPhase::Wait && !request.finish {
            rotation.waits_for = followers(&site, rotation.generation).await?;
            break;
        }
        if phase != CaPhase::Wait {
            (run.events)(Event::Note(format!("phase {} of generation {}", phase.as_str(), rotation.generation)));
            spread(&run, &site).await?;
        }
        let next = site.fleet.pki.advanced();
        store(&run, &mut site, next).await?;
    }
    Ok((rotation, run.seconds()))
}

/// Brings the stored phase to every machine, to the cluster's ConfigMaps, and to the issuer of its tokens.
async fn spread(run: &LockedRun<'_>, site: &LiveCluster) -> Result<(), OperationError> {
    for (slots, at_once) in batches(site) {
        // After a failure no other machine is begun, and those under way are waited for.
        let failed = run.stop.child_token();
        let one = async |slot: &str| match failed.is_cancelled() {
            true => Ok(()),
            false => site.run(run, NodeTask::RotateCa, slot).await.inspect_err(|_| failed.cancel()),
        };
        let each: Vec<_> = slots.into_iter().map(one).collect();
        let done: Vec<_> = futures::stream::iter(each).buffer_unordered(at_once).collect().await;
        done.into_iter().collect::<Result<(), _>>()?;
        if run.stop.is_cancelled() {
            return Err(OperationError::Interrupted("the rotation was stopped; all machines trust each other".into()));
        }
    }
    if let Some(slot) = site.planes().first() {
        site.run(run, NodeTask::PublishCa, slot).await?;
    }
    if let Some(issuer) = &site.state.model.iam.issuer {
        let text = Some(Ref::Known(site.fleet.pki.key_set().map_err(OperationError::Failed)?));
        let cloud = run.env.cloud_of(&site.state).await?;
        run.lock.check().await?;
        cloud
            .change(&Change::PublicObject {
                bucket: issuer.bucket().to_owned(),
                key: issuer.key(Issuer::KEYS),
                text,
                is_private: issuer.is_private(),
            })
            .await?;
    }
    Ok(())
}

/// Stores the keys, then what follows from them for Auto Scaling groups.
async fn store(run: &LockedRun<'_>, site: &mut LiveCluster, next: Pki) -> Result<(), OperationError> {
    if next.to_files() != site.fleet.pki.to_files() {
        Arc::make_mut(&mut site.connection.fleet).pki = set_pki(&site.store, run.lock, &site.fleet.pki, next).await?;
    }
    let trust = site.fleet.pki.trust();
    if site.state.trust != trust {
        site.state.trust.clone_from(&trust);
        let (store, held) = run.env.held(&site.state.cluster).await?;
        run.lock.check().await?;
        let set = move |state: &mut State| {
            state.trust = trust;
            state.bootstrap_data.iter_mut().for_each(|stored| *stored = AppliedDigest::Begun);
        };
        Recorder::new(store, held).update(set).await?;
    }
    Ok(())
}
