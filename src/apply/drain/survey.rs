//! Reads a [`Survey`]: the pods of one Node, their owners, and those owners' pods. It never lists the pods of the whole cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::api::{Age, Api, Unanswered, want};
use super::listings::*;
use crate::inspect::objects::{self, seconds};
use crate::inspect::workloads::{self as parse, Heartbeats, Resource};
use crate::rolling::workloads::{Goal, Node, Obstacle, Owner, Pod, PodKind, Progress, Request, Survey, Workload};

/// Seconds after which a wait reads again what it has no reason to doubt.
const RECHECK: Age = Age::Seconds(15);
/// Labels that narrow the list of an operator's pods, if its object has no selector.
const APPLICATION_LABELS: [&str; 4] =
    ["app.kubernetes.io/instance", "app.kubernetes.io/name", "app", "app.kubernetes.io/managed-by"];

/// Whether a survey may take objects from the last one.
#[derive(Clone, Copy)]
pub(super) enum Freshness<'a> {
    /// For a decision that changes something.
    Whole,
    Since(&'a Summary),
}

/// What the next survey has to know of this one. A drain that waits keeps no pods.
#[derive(Default)]
pub(super) struct Summary {
    objects: BTreeMap<Owner, objects::Workload>,
    /// The workloads that have all of their pods.
    whole: BTreeSet<Owner>,
    has_silent_pod: bool,
}

pub(super) async fn read_survey(
    api: &mut Api<'_>,
    request: &Request,
    progress: &Progress,
    freshness: Freshness<'_>,
) -> Result<(Survey, Summary), Unanswered> {
    let mut objects = BTreeMap::new();
    api.begin_survey();
    let survey = gather_survey(api, request, progress, freshness, &mut objects).await;
    api.end_survey();
    let survey = survey?;
    let is_whole =
        |one: &Workload| one.desired.is_some_and(|all| one.pods.iter().filter(|pod| pod.serves()).count() >= all as usize);
    let whole = survey.workloads.iter().filter(|(_, workload)| is_whole(workload)).map(|(owner, _)| owner.clone()).collect();
    let mut pods = survey.workloads.values().flat_map(|workload| &workload.pods).chain(&survey.daemons);
    let has_silent_pod = pods.any(|pod| pod.obstacle == Obstacle::SilentNode);
    Ok((survey, Summary { objects, whole, has_silent_pod }))
}

async fn gather_survey(
    api: &mut Api<'_>,
    request: &Request,
    progress: &Progress,
    freshness: Freshness<'_>,
    objects: &mut BTreeMap<Owner, objects::Workload>,
) -> Result<Survey, Unanswered> {
    let age_of_lists = if matches!(freshness, Freshness::Whole) { Age::Fresh } else { RECHECK };
    let age_of_leases =
        if matches!(freshness, Freshness::Since(last) if last.has_silent_pod) { Age::Fresh } else { age_of_lists };
    api.load(vec![
        want(get_node(&request.node), Age::Fresh),
        want(list_pods_on(&request.node), Age::Fresh),
        want(parse::get_receipts(), Age::Fresh),
        want(Heartbeats::list(), age_of_leases),
    ])
    .await?;
    let mut survey = Survey {
        now: api.now,
        node: api.get(&get_node(&request.node)).cloned(),
        pods: api.get_all(&list_pods_on(&request.node)).to_vec(),
        receipts: api.copy(&parse::get_receipts()),
        ..Survey::default()
    };
    let receipt = survey.receipts.get(&request.node).cloned();
    let is_preparing = !progress.has_begun && request.goal != Goal::Settle;
    if receipt.is_none() && (!is_preparing || survey.node.as_ref().is_none_or(|node| !node.is_ready)) {
        return Ok(survey);
    }
    let has_failed = receipt.as_ref().is_some_and(|receipt| receipt.failure.is_some());
    // Its drain is still going on, so there is nothing to settle yet.
    if request.goal == Goal::Settle && !has_failed && survey.node.as_ref().is_some_and(|node| node.is_cordoned) {
        return Ok(survey);
    }
    add_volumes(api, &mut survey.pods).await?;
    let mut owners =
        BTreeMap::from_iter(receipt.into_iter().flat_map(|receipt| receipt.debts).map(|debt| (debt.owner, debt.selector)));
    if is_preparing {
        owners.extend(find_owners(api, &survey.pods).await?);
    }
    survey.workloads = read_workloads(api, owners, &survey.pods, freshness, objects).await?;
    let listed = seconds(api.find(&Heartbeats::list()).map(|leases| leases.time));
    let heartbeats = Heartbeats::new(api.get_all(&Heartbeats::list()), listed);
    // The drained Node's own pods have to leave in waves, whatever its Lease says.
    let pods = survey.workloads.values_mut().flat_map(|workload| &mut workload.pods);
    pods.filter(|pod| pod.node != request.node).for_each(|pod| heartbeats.mark_if_silent(pod));
    let is_one_down = survey.workloads.values().any(|workload| !workload.pods.iter().any(Pod::serves));
    if is_preparing || has_failed || is_one_down || survey.node.is_none() {
        api.load(vec![want(parse::list_nodes(), age_of_lists)]).await?;
        survey.nodes = api.get_all(&parse::list_nodes()).to_vec();
    }
    if is_preparing || request.goal == Goal::Settle {
        survey.daemons = read_daemons(api, request, &survey, &heartbeats).await?;
    }
    survey.now = api.now;
    Ok(survey)
}

/// The pods of DaemonSets on the heirs, with those that wait for room there, and those that are yet to be created.
async fn read_daemons(
    api: &mut Api<'_>,
    request: &Request,
    survey: &Survey,
    heartbeats: &Heartbeats,
) -> Result<Vec<Pod>, Unanswered> {
    let heirs = request.list_heirs(survey);
    if heirs.is_empty() {
        return Ok(vec![]);
    }
    let list_pods = || {
        let others = heirs.iter().filter(|heir| heir.name != request.node).map(|heir| list_pods_on(&heir.name));
        Vec::from_iter(others.chain([list_pending_daemons()]))
    };
    api.load(Vec::from_iter(list_pods().into_iter().map(|pods| want(pods, Age::Fresh)))).await?;
    let mut seen = Vec::from_iter(list_pods().iter().flat_map(|pods| api.get_all(pods)).chain(&survey.pods).cloned());
    seen.retain(|pod| pod.kind == PodKind::Daemon);
    seen.iter_mut().for_each(|pod| heartbeats.mark_if_silent(pod));
    let noted = survey.receipts.get(&request.node).into_iter().flat_map(|receipt| &receipt.daemon_sets);
    let own = seen.iter().filter(|pod| pod.node == request.node).filter_map(|pod| pod.controller.as_ref());
    let find =
        |owner: &Owner, heir: &Node| seen.iter().find(|pod| pod.controller.as_ref() == Some(owner) && pod.target == heir.name);
    let pairs = BTreeSet::from_iter(own.chain(noted)).into_iter().flat_map(|owner| heirs.iter().map(move |heir| (owner, *heir)));
    let lacking = Vec::from_iter(pairs.filter(|(owner, heir)| !find(owner, heir).is_some_and(Pod::serves)));
    api.load(Vec::from_iter(lacking.iter().map(|(owner, _)| want(get_daemon_set(owner), Age::Fresh)))).await?;
    let read = |(owner, heir): (&Owner, &Node)| {
        let expected = parse::expect_daemon(owner, api.get(&get_daemon_set(owner))?, heir)?;
        Some(find(owner, heir).cloned().unwrap_or(expected))
    };
    Ok(lacking.into_iter().filter_map(read).collect())
}

async fn add_volumes(api: &mut Api<'_>, pods: &mut [Pod]) -> Result<(), Unanswered> {
    let list_claims =
        || Vec::from_iter(pods.iter().flat_map(|pod| pod.claims.iter().map(|claim| get_claim(&pod.namespace, claim))));
    api.load(Vec::from_iter(list_claims().into_iter().map(|claim| want(claim, Age::Any)))).await?;
    let volumes = Vec::from_iter(list_claims().iter().filter_map(|claim| Some(want(get_volume(api.get(claim)?), Age::Any))));
    api.load(volumes).await?;
    for pod in pods {
        for claim in pod.claims.clone() {
            if let Some(rules) = api.get(&get_claim(&pod.namespace, &claim)).and_then(|volume| api.get(&get_volume(volume))) {
                rules.add_to(pod, &claim);
            }
        }
    }
    Ok(())
}

/// The workload of each pod, with a selector for the case that it has none.
async fn find_owners(api: &mut Api<'_>, pods: &[Pod]) -> Result<BTreeMap<Owner, String>, Unanswered> {
    let replicas = pods.iter().filter(|pod| pod.kind == PodKind::Replica);
    let replicas = Vec::from_iter(replicas.filter_map(|pod| Some((pod, pod.controller.as_ref()?))));
    let sets = replicas.iter().filter(|(_, owner)| owner.kind == "ReplicaSet");
    let sets = Vec::from_iter(sets.map(|(_, set)| want(get_set_owner(set), Age::Any)));
    api.load(sets).await?;
    let find_owner = |(pod, owner): (&Pod, &Owner)| {
        let above = if owner.kind == "ReplicaSet" { api.copy(&get_set_owner(owner)) } else { None };
        let label = APPLICATION_LABELS.iter().find_map(|key| Some(format!("{key}={}", pod.labels.get(*key)?)));
        (above.unwrap_or_else(|| owner.clone()), label.unwrap_or_default())
    };
    Ok(replicas.into_iter().map(find_owner).collect())
}

/// `own` are the pods of the drained Node, which know their volumes. `objects` gets each workload as the API has it.
async fn read_workloads(
    api: &mut Api<'_>,
    owners: BTreeMap<Owner, String>,
    own: &[Pod],
    freshness: Freshness<'_>,
    objects: &mut BTreeMap<Owner, objects::Workload>,
) -> Result<BTreeMap<Owner, Workload>, Unanswered> {
    let last = if let Freshness::Since(last) = freshness { last } else { &Summary::default() };
    let custom = owners.keys().filter(|owner| !is_built_in(owner));
    api.load(Vec::from_iter(custom.map(|owner| want(get_discovery(owner), Age::Any)))).await?;
    let (mut located, mut wanted) = (vec![], vec![]);
    for (owner, label) in owners {
        let resource = match is_built_in(&owner) {
            true => Some(Resource { plural: format!("{}s", owner.kind.to_lowercase()), is_namespaced: true, has_scale: false }),
            false => api.get(&get_discovery(&owner)).and_then(|discovery| parse::find_resource(discovery, &owner.kind)),
        };
        let Some(resource) = resource else { continue };
        let age = if last.whole.contains(&owner) { RECHECK } else { Age::Fresh };
        wanted.extend([want(get_workload(&owner, &resource), age), want(list_budgets(&owner.namespace), Age::Any)]);
        wanted.extend(resource.has_scale.then(|| want(get_scale(&owner, &resource), age)));
        located.push((owner, label, resource));
    }
    api.load(wanted).await?;
    let (mut workloads, mut wanted) = (vec![], vec![]);
    for (owner, label, resource) in located {
        let Some(object) = api.get(&get_workload(&owner, &resource)) else { continue };
        let Some(mut workload) = parse::read_workload(&owner, object, api.get(&get_scale(&owner, &resource))) else { continue };
        if workload.selector.is_empty() {
            workload.selector = label;
        }
        // The status of a built-in workload changes with the readiness of its pods.
        let age = if is_built_in(&owner) && last.objects.get(&owner) == Some(object) { RECHECK } else { Age::Fresh };
        objects.insert(owner.clone(), object.clone());
        wanted.push(want(list_selected_pods(&owner.namespace, &workload.selector), age));
        workloads.push((owner, workload));
    }
    api.load(wanted).await?;
    let complete = |(owner, mut workload): (Owner, Workload)| {
        workload.pods = api.get_all(&list_selected_pods(&owner.namespace, &workload.selector)).to_vec();
        workload.pods.retain(|pod| belongs_to(pod, &owner));
        for pod in &mut workload.pods {
            if let Some(known) = own.iter().find(|known| known.uid == pod.uid) {
                (pod.placement, pod.exclusive_claims) = (known.placement.clone(), known.exclusive_claims.clone());
            }
        }
        let budgets = api.get_all(&list_budgets(&owner.namespace));
        let has_budget = |pod: &Pod| budgets.iter().any(|budget| budget.selects(&pod.labels));
        workload.has_budget = !workload.pods.is_empty() && workload.pods.iter().all(has_budget);
        workload.is_exempt |= workload.pods.iter().any(|pod| pod.is_exempt);
        (owner, workload)
    };
    Ok(workloads.into_iter().map(complete).collect())
}

/// Selectors may overlap, so the owner decides. Every revision's ReplicaSet has its workload's name and a hash.
fn belongs_to(pod: &Pod, owner: &Owner) -> bool {
    let Some(controller) = &pod.controller else { return false };
    if owner.kind == "Deployment" {
        return pod.guess_workload().as_ref() == Some(owner);
    }
    let is_revision =
        controller.kind == "ReplicaSet" && controller.name.rsplit_once('-').is_some_and(|(name, _)| name == owner.name);
    let is_own = controller.kind == owner.kind && controller.name == owner.name;
    pod.kind == PodKind::Replica && (is_own || (is_revision && owner.api_version != "apps/v1"))
}
