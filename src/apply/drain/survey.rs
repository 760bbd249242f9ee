//! Reads a [`Survey`]: the pods of one Node, their owners, and those owners' pods. It never lists the pods of the whole cluster.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::api::{Age, Api, Unanswered};
use crate::inspect::workloads::{self as parse, Heartbeats, RECEIPTS, Resource};
use crate::rolling::workloads::{Goal, Node, Obstacle, Owner, Pod, PodKind, Progress, Request, Survey, Workload};

pub(super) const NODES: &str = "/api/v1/nodes";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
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
    Since(&'a Survey),
}

fn encode(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(super) fn path_of_receipts() -> String {
    format!("/api/v1/namespaces/kube-system/configmaps/{RECEIPTS}")
}

fn path_of_pods_on(node: &str) -> String {
    format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{}", encode(node))
}

fn path_of_api(version: &str) -> String {
    match version.split_once('/') {
        Some((group, version)) => format!("/apis/{}/{}", encode(group), encode(version)),
        None => format!("/api/{}", encode(version)),
    }
}

fn path_in(namespace: &str, version: &str, plural: &str) -> String {
    format!("{}/namespaces/{}/{}", path_of_api(version), encode(namespace), encode(plural))
}

pub(super) async fn read_survey(
    api: &mut Api<'_>,
    request: &Request,
    progress: &Progress,
    freshness: Freshness<'_>,
) -> Result<Survey, Unanswered> {
    api.has_reused = false;
    let (node, pods, receipts) =
        (format!("{NODES}/{}", encode(&request.node)), path_of_pods_on(&request.node), path_of_receipts());
    let age_of_lists = if matches!(freshness, Freshness::Whole) { Age::Fresh } else { RECHECK };
    let own = [&node, &pods, &receipts].map(|path| (path.clone(), Age::Fresh));
    let age_of_leases =
        if matches!(freshness, Freshness::Since(last) if has_silent_pod(last)) { Age::Fresh } else { age_of_lists };
    api.load(own.into_iter().chain([(LEASES.to_owned(), age_of_leases)])).await?;
    let mut survey = Survey {
        now: api.now,
        node: parse::read_node(&api.get(&node)),
        pods: parse::read_pods(&api.get(&pods)),
        receipts: parse::read_receipts(&api.get(&receipts)),
        ..Survey::default()
    };
    let receipt = survey.receipts.get(&request.node).cloned();
    let is_preparing = !progress.has_begun && request.goal != Goal::Settle;
    if receipt.is_none() && (!is_preparing || survey.node.as_ref().is_none_or(|node| !node.is_ready)) {
        return Ok(survey);
    }
    let has_failed = receipt.as_ref().is_some_and(|receipt| receipt.failure.is_some());
    add_volumes(api, &mut survey.pods).await?;
    let mut owners =
        BTreeMap::from_iter(receipt.into_iter().flat_map(|receipt| receipt.debts).map(|debt| (debt.owner, debt.selector)));
    if is_preparing {
        owners.extend(find_owners(api, &survey.pods).await?);
    }
    survey.workloads = read_workloads(api, owners, &survey.pods, freshness).await?;
    let heartbeats = Heartbeats::read(&api.get(LEASES), api.get_time(LEASES));
    // The drained Node's own pods have to leave in waves, whatever its Lease says.
    let pods = survey.workloads.values_mut().flat_map(|workload| &mut workload.pods);
    pods.filter(|pod| pod.node != request.node).for_each(|pod| heartbeats.mark_if_silent(pod));
    let is_one_down = survey.workloads.values().any(|workload| !workload.pods.iter().any(Pod::serves));
    if is_preparing || has_failed || is_one_down || survey.node.is_none() {
        api.load([(NODES.to_owned(), age_of_lists)]).await?;
        survey.nodes = parse::read_nodes(&api.get(NODES));
    }
    if is_preparing || request.goal == Goal::Settle {
        survey.daemons = read_daemons(api, request, &survey, &heartbeats).await?;
    }
    survey.now = api.now;
    Ok(survey)
}

fn has_silent_pod(survey: &Survey) -> bool {
    let mut pods = survey.workloads.values().flat_map(|workload| &workload.pods).chain(&survey.daemons);
    pods.any(|pod| pod.obstacle == Obstacle::SilentNode)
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
    let pending = format!("{}&labelSelector=pod-template-generation", path_of_pods_on(""));
    let others = heirs.iter().filter(|heir| heir.name != request.node).map(|heir| path_of_pods_on(&heir.name));
    let paths = Vec::from_iter(others.chain([pending]));
    api.load(Vec::from_iter(paths.iter().map(|path| (path.clone(), Age::Fresh)))).await?;
    let mut seen = Vec::from_iter(paths.iter().flat_map(|path| parse::read_pods(&api.get(path))).chain(survey.pods.clone()));
    seen.retain(|pod| pod.kind == PodKind::Daemon);
    seen.iter_mut().for_each(|pod| heartbeats.mark_if_silent(pod));
    let noted = survey.receipts.get(&request.node).into_iter().flat_map(|receipt| &receipt.daemon_sets);
    let own = seen.iter().filter(|pod| pod.node == request.node).filter_map(|pod| pod.controller.as_ref());
    let find =
        |owner: &Owner, heir: &Node| seen.iter().find(|pod| pod.controller.as_ref() == Some(owner) && pod.target == heir.name);
    let pairs = BTreeSet::from_iter(own.chain(noted)).into_iter().flat_map(|owner| heirs.iter().map(move |heir| (owner, *heir)));
    let lacking = Vec::from_iter(pairs.filter(|(owner, heir)| !find(owner, heir).is_some_and(Pod::serves)));
    let path_of =
        |owner: &Owner| format!("{}/{}", path_in(&owner.namespace, &owner.api_version, "daemonsets"), encode(&owner.name));
    api.load(Vec::from_iter(lacking.iter().map(|(owner, _)| (path_of(owner), Age::Fresh)))).await?;
    let read = |(owner, heir): (&Owner, &Node)| {
        let expected = parse::expect_daemon(owner, &api.get(&path_of(owner)), heir)?;
        Some(find(owner, heir).cloned().unwrap_or(expected))
    };
    Ok(lacking.into_iter().filter_map(read).collect())
}

async fn add_volumes(api: &mut Api<'_>, pods: &mut [Pod]) -> Result<(), Unanswered> {
    let path_of_claim =
        |pod: &Pod, claim: &str| format!("{}/{}", path_in(&pod.namespace, "v1", "persistentvolumeclaims"), encode(claim));
    let claims = Vec::from_iter(pods.iter().flat_map(|pod| pod.claims.iter().map(|claim| path_of_claim(pod, claim))));
    api.load(Vec::from_iter(claims.iter().map(|path| (path.clone(), Age::Any)))).await?;
    let volumes = BTreeMap::from_iter(claims.into_iter().filter_map(|claim| {
        let name = encode(parse::read_volume_name(&api.get(&claim)));
        (!name.is_empty()).then(|| (claim, format!("/api/v1/persistentvolumes/{name}")))
    }));
    api.load(Vec::from_iter(volumes.values().map(|path| (path.clone(), Age::Any)))).await?;
    for pod in pods {
        for claim in pod.claims.clone() {
            if let Some(volume) = volumes.get(&path_of_claim(pod, &claim)) {
                parse::add_volume(pod, &claim, &api.get(volume));
            }
        }
    }
    Ok(())
}

/// The workload of each pod, with a selector for the case that it has none.
async fn find_owners(api: &mut Api<'_>, pods: &[Pod]) -> Result<BTreeMap<Owner, String>, Unanswered> {
    let replicas = pods.iter().filter(|pod| pod.kind == PodKind::Replica);
    let replicas = Vec::from_iter(replicas.filter_map(|pod| Some((pod, pod.controller.as_ref()?))));
    let path_of_set = |owner: &Owner| {
        let sets = path_in(&owner.namespace, &owner.api_version, "replicasets");
        (owner.kind == "ReplicaSet").then(|| format!("{sets}/{}", encode(&owner.name)))
    };
    api.load(Vec::from_iter(replicas.iter().filter_map(|(_, owner)| Some((path_of_set(owner)?, Age::Any))))).await?;
    let find_owner = |(pod, owner): (&Pod, &Owner)| {
        let above = path_of_set(owner).and_then(|path| parse::read_controller(&api.get(&path)));
        let label = APPLICATION_LABELS.iter().find_map(|key| Some(format!("{key}={}", pod.labels.get(*key)?)));
        (above.unwrap_or_else(|| owner.clone()), label.unwrap_or_default())
    };
    Ok(replicas.into_iter().map(find_owner).collect())
}

/// `own` are the pods of the drained Node, which know their volumes.
async fn read_workloads(
    api: &mut Api<'_>,
    owners: BTreeMap<Owner, String>,
    own: &[Pod],
    freshness: Freshness<'_>,
) -> Result<BTreeMap<Owner, Workload>, Unanswered> {
    let is_built_in = |owner: &Owner| owner.api_version == "apps/v1";
    let custom = owners.keys().filter(|owner| !is_built_in(owner));
    api.load(Vec::from_iter(custom.map(|owner| (path_of_api(&owner.api_version), Age::Any)))).await?;
    let path_of_budgets = |owner: &Owner| path_in(&owner.namespace, "policy/v1", "poddisruptionbudgets");
    let (mut located, mut wanted) = (vec![], vec![]);
    for (owner, label) in owners {
        let resource = match is_built_in(&owner) {
            true => Some(Resource { plural: format!("{}s", owner.kind.to_lowercase()), is_namespaced: true, has_scale: false }),
            false => parse::find_resource(&api.get(&path_of_api(&owner.api_version)), &owner.kind),
        };
        let Some(Resource { plural, is_namespaced, has_scale }) = resource else { continue };
        let kinds = match is_namespaced {
            true => path_in(&owner.namespace, &owner.api_version, &plural),
            false => format!("{}/{}", path_of_api(&owner.api_version), encode(&plural)),
        };
        let path = format!("{kinds}/{}", encode(&owner.name));
        let earlier = match freshness {
            Freshness::Whole => None,
            Freshness::Since(survey) => survey.workloads.get(&owner),
        };
        let is_whole =
            |one: &Workload| one.desired.is_some_and(|all| one.pods.iter().filter(|pod| pod.serves()).count() >= all as usize);
        let age = if earlier.is_some_and(is_whole) { RECHECK } else { Age::Fresh };
        wanted.extend([(path.clone(), age), (path_of_budgets(&owner), Age::Any)]);
        wanted.extend(has_scale.then(|| (format!("{path}/scale"), age)));
        located.push((owner, label, api.get(&path), path, earlier.is_some()));
    }
    api.load(wanted).await?;
    let (mut workloads, mut wanted) = (vec![], vec![]);
    for (owner, label, before, path, was_read) in located {
        let object = api.get(&path);
        let Some(mut workload) = parse::read_workload(&owner, &object, &api.get(&format!("{path}/scale"))) else { continue };
        if workload.selector.is_empty() {
            workload.selector = label;
        }
        let pods = format!("{}?labelSelector={}", path_in(&owner.namespace, "v1", "pods"), encode(&workload.selector));
        // The status of a built-in workload changes with the readiness of its pods.
        wanted.push((pods.clone(), if was_read && is_built_in(&owner) && object == before { RECHECK } else { Age::Fresh }));
        workloads.push((owner, workload, pods));
    }
    api.load(wanted).await?;
    let complete = |(owner, mut workload, pods): (Owner, Workload, String)| {
        workload.pods = parse::read_pods(&api.get(&pods));
        workload.pods.retain(|pod| belongs_to(pod, &owner));
        for pod in &mut workload.pods {
            if let Some(known) = own.iter().find(|known| known.uid == pod.uid) {
                (pod.placement, pod.exclusive_claims) = (known.placement.clone(), known.exclusive_claims.clone());
            }
        }
        let budgets = api.get(&path_of_budgets(&owner));
        workload.has_budget = !workload.pods.is_empty() && workload.pods.iter().all(|pod| parse::has_budget(&budgets, pod));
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
