//! Compares what kubewright has installed with what the machines and the cluster have.
//!
//! Each machine is first asked only whether any of its files was touched, so an unchanged cluster costs one short script for each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;

use crate::bootstrap::Connection;
use crate::cloud::{CloudReader, Scope};
use crate::cluster::Platform;
use crate::desired::ResourceId;
use crate::desired::machines::node_name;
use crate::digest::sha256;
use crate::inspect::installed::{Objects, SymptomLists, Symptoms, judge_files, judge_objects};
use crate::inspect::objects::{Listing, Node};
use crate::inspect::{Look, Query};
use crate::observed::{Alteration, Damage, Effect, Installed, Observed, Subject};
use crate::recipe::Machine;
use crate::recorded::{NodePhase, State};
use crate::run::Env;

/// For each machine. Every plan waits so long, also where SSH reaches no machine.
const PATIENCE: Duration = Duration::from_secs(5);
/// So many times the machines that are asked at once must stay silent in a row, before the others are left out.
const SILENT_ROUNDS: usize = 3;

/// Without `observed`, all recorded machines are taken to run.
pub(crate) async fn compare(env: &Env, state: &State, live: &Connection, observed: Option<&Observed>) -> Installed {
    let mut installed = Installed::default();
    let mut machines =
        Vec::from_iter(list_comparable(state, live).filter(|machine| observed.is_none_or(|seen| runs(seen, machine))));
    machines.sort_by_key(|machine| !has_static_pods(live, machine));
    let mut answers = ask_briefly(env, state, live, &machines).await;
    let planes = Vec::from_iter(live.fleet.ready_control_planes.iter().filter(|slot| matches!(answers.get(*slot), Some(Ok(_)))));
    if !planes.is_empty() {
        match compare_objects(env, state, live, &planes).await {
            Ok(alterations) => installed.alterations = alterations,
            Err(why) => installed.unchecked_objects = Some(why),
        }
    } else if machines.iter().any(|machine| live.fleet.ready_control_planes.contains(&machine.slot)) {
        installed.unchecked_objects = Some("no control-plane node has answered".into());
    }
    let mut touched = vec![];
    for machine in machines {
        match answers.remove(&machine.slot).unwrap_or_else(|| Err("it was left out, because so many others were silent".into())) {
            Ok(paths) => touched.extend((!paths.trim().is_empty()).then_some(machine)),
            Err(why) => drop(installed.unchecked_machines.insert(machine.slot.clone(), why)),
        }
    }
    let comparisons = Vec::from_iter(touched.iter().map(|machine| compare_files(live, machine)));
    let results: Vec<_> = futures::stream::iter(comparisons).buffered(env.node_limit.max(1)).collect().await;
    let mut of_files = vec![];
    for (machine, result) in touched.into_iter().zip(results) {
        match result {
            Ok(alterations) => of_files.extend(alterations),
            Err(why) => drop(installed.unchecked_machines.insert(machine.slot.clone(), why)),
        }
    }
    installed.alterations.splice(0..0, of_files);
    installed
}

/// Machines that have the settings of the registered spec, while no operation gives them others.
/// Those of Auto Scaling groups are not among them, because their groups replace them.
pub(crate) fn list_comparable<'a>(state: &'a State, live: &'a Connection) -> impl Iterator<Item = &'a Machine> {
    let is_at_rest = state.has_run()
        && state.stopped.is_none()
        && !state.is_upgrading()
        && state.trial.is_none()
        && state.etcd_recovery.is_none()
        && !live.fleet.pki.trusts_two();
    let told =
        BTreeMap::from_iter(state.model.groups.iter().map(|group| (&group.name, state.expect_settings(&state.model, group))));
    live.fleet.machines.values().filter(move |machine| {
        let has_kubelet = live.fleet.group_of(machine).is_some_and(|group| group.role.has_kubelet());
        let (Some(node), Some(told)) = (state.nodes.get(&machine.slot), told.get(&machine.group)) else { return false };
        let is_in_service = node.phase == NodePhase::Joined && !node.is_taken_out() && node.migration.is_none();
        is_at_rest && has_kubelet && is_in_service && told.contains(&node.settings) && node.peers.etcd == machine.peers.etcd
    })
}

fn runs(observed: &Observed, machine: &Machine) -> bool {
    let is_dead_host = observed.hosts.get(&machine.slot).is_some_and(|host| host.dead.is_some());
    !is_dead_host && observed.instances.iter().any(|instance| instance.id == machine.instance && instance.runs())
}

fn has_static_pods(live: &Connection, machine: &Machine) -> bool {
    live.fleet.group_of(machine).is_some_and(|group| group.role.has_static_pods())
}

/// The answers by slot. Machines are missing only if none has answered for a while, as behind a firewall that lets nobody in.
async fn ask_briefly(
    env: &Env,
    state: &State,
    live: &Connection,
    machines: &[&Machine],
) -> BTreeMap<String, Result<String, String>> {
    // The order differs each time, so that a silent zone hides no other, and the next plan asks other machines first.
    let (mut machines, now) = (machines.to_vec(), env.clock.now());
    machines.sort_by_cached_key(|machine| (!has_static_pods(live, machine), sha256(format!("{now} {}", machine.slot))));
    let questions = machines.iter().map(async |machine| {
        tokio::select! {
            biased;
            answer = live.query(Query::Touched, &machine.slot) => (machine.slot.clone(), Some(answer)),
            () = env.clock.wait(PATIENCE * state.model.timeout_factor) => (machine.slot.clone(), None),
        }
    });
    let mut questions = futures::stream::iter(Vec::from_iter(questions)).buffer_unordered(live.width());
    let (mut answers, mut silent) = (BTreeMap::new(), 0);
    while silent < SILENT_ROUNDS * live.width()
        && let Some((slot, answer)) = questions.next().await
    {
        silent = if answer.is_some() { 0 } else { silent + 1 };
        answers.insert(slot, answer.unwrap_or_else(|| Err("no answer came in time".into())));
    }
    answers
}

pub(crate) async fn compare_files(live: &Connection, machine: &Machine) -> Result<Vec<Alteration>, String> {
    let mut alterations = judge_files(&machine.slot, &machine.group, &live.query(Query::ComparedFiles, &machine.slot).await?);
    let is_blamed_edit = |one: &Alteration| one.breaks() && matches!(one.damage, Damage::Edited(_));
    if alterations.iter().any(is_blamed_edit)
        && Look::parse(&live.query(Query::Look, &machine.slot).await?, 0.0).fails_with_any_files()
    {
        alterations.iter_mut().filter(|one| is_blamed_edit(one)).for_each(|one| one.effect = Effect::Unknown);
    }
    Ok(alterations)
}

async fn compare_objects(env: &Env, state: &State, live: &Connection, planes: &[&String]) -> Result<Vec<Alteration>, String> {
    let mut answer = Err(String::new());
    for slot in planes {
        answer = live.query(Query::OwnedObjects, slot).await.map(|text| (slot, text));
        if answer.is_ok() {
            break;
        }
    }
    let (slot, text) = answer?;
    // An add-on that the spec has changed is applied anyway.
    let wanted = crate::desired::addons::digests(&state.model, &state.uid);
    let addons = BTreeSet::from_iter(
        wanted.into_iter().filter(|(name, digest)| state.addons.get(name) == Some(digest)).map(|(name, _)| name),
    );
    let api = live.api_through([slot]);
    let nodes = api.list(Listing::all(Node::PATH, Some)).await.map_err(|error| error.cause)?;
    let objects = Objects::parse(&text, &nodes, &state.model, &addons).ok_or("their list is incomplete")?;
    let symptoms = match objects.list_suspect_namespaces() {
        Some(namespaces) => {
            let mut lists = SymptomLists::of(&namespaces);
            api.read(lists.readings()).await.map_err(|error| error.cause)?;
            Symptoms::parse(&live.query(Query::Symptoms, slot).await?, lists)
        }
        None => Symptoms::default(),
    };
    let cloud = env.cloud_of(state).await.map_err(|error| error.to_string())?;
    let mut alterations = find_stale_nodes(cloud.as_ref(), state, &objects).await?;
    alterations.extend(judge_objects(&objects, &symptoms, &state.model, state.was_adopted));
    Ok(alterations)
}

/// Nodes of instances that are gone, and that the state no longer knows. Whether a host is gone, only its owner can tell.
/// Such a Node may still be Ready, because the controller manager needs minutes to return after an outage of the API.
async fn find_stale_nodes(cloud: &dyn CloudReader, state: &State, objects: &Objects) -> Result<Vec<Alteration>, String> {
    let recorded = BTreeSet::from_iter(state.nodes.values().map(|node| node_name(&node.instance)));
    let mut names = BTreeSet::from_iter(
        objects.nodes_with_slots.iter().filter(|name| name.starts_with("i-") && !recorded.contains(name.as_str())),
    );
    match state.model.platform {
        Platform::Ec2(_) if !names.is_empty() => {}
        Platform::Ec2(_) | Platform::Hosts => return Ok(vec![]),
    }
    // An instance may only have lost its tags.
    let scope = state.resources.get(&ResourceId::Vpc).map_or(Scope::Region, |vpc| Scope::Vpc(vpc.id.clone()));
    for instance in cloud.instances(&scope).await.map_err(|error| error.to_string())?.iter().filter(|one| one.is_live()) {
        names.remove(&instance.id);
    }
    let stale = |name: &String| Alteration {
        subject: Subject::Node(name.clone()),
        damage: Damage::Deleted,
        effect: Effect::Breaks(String::new()),
        keys: vec![],
    };
    Ok(names.into_iter().map(stale).collect())
}
