//! What a pod is, what it asks of a Node, and why it is not Ready.

use serde_json::Value;

use super::quantity::read_resources;
use super::{is_exempt, read_controller};
use crate::clean::line as clean;
use crate::inspect::json::{condition, list, map, name, number, require_labels, requirements, text, time};
use crate::rolling::workloads::{Affinity, Node, Obstacle, Owner, Placement, Pod, PodKind, Resources, Toleration};

const AFFINITY: &str = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution";

/// The pods of a list, without those that have finished. A StatefulSet's terminating pod stays, because its replacement needs its name.
pub fn read_pods(pods: &Value) -> Vec<Pod> {
    let has_finished = |pod: &Value| matches!(text(pod, "/status/phase"), "Succeeded" | "Failed");
    let holds_name = |pod: &Value| {
        pod.pointer("/metadata/deletionTimestamp").is_some()
            && read_controller(pod).is_some_and(|owner| owner.kind == "StatefulSet")
    };
    list(pods, "/items").iter().filter(|pod| !has_finished(pod) || holds_name(pod)).map(read_pod).collect()
}

/// The pod that a DaemonSet should have on a Node. `None`: it is deleted, exempt, or not scheduled there.
pub fn expect_daemon(owner: &Owner, daemon_set: &Value, node: &Node) -> Option<Pod> {
    let template = read_pod(daemon_set.pointer("/spec/template")?);
    let is_owed = !template.is_exempt && !is_exempt(daemon_set) && daemon_set.pointer("/metadata/deletionTimestamp").is_none();
    (is_owed && template.placement.fits(node)).then(|| Pod {
        name: String::new(),
        target: node.name.clone(),
        kind: PodKind::Daemon,
        controller: Some(owner.clone()),
        ..template
    })
}

fn read_pod(pod: &Value) -> Pod {
    let controller = read_controller(pod);
    let kind = match controller.as_ref().map(|owner| owner.kind.as_str()) {
        None => PodKind::Bare,
        Some("Node") => PodKind::Static,
        Some("DaemonSet") => PodKind::Daemon,
        Some(_) if matches!(text(pod, "/spec/restartPolicy"), "Never" | "OnFailure") => PodKind::Batch,
        Some(_) => PodKind::Replica,
    };
    let ready = condition(pod, "Ready").filter(|ready| text(ready, "/status") == "True");
    let (obstacle, why) = if ready.is_some() { Default::default() } else { find_obstacle(pod) };
    let claims = list(pod, "/spec/volumes").iter().map(|volume| text(volume, "/persistentVolumeClaim/claimName"));
    let target = pod.pointer(&format!("{AFFINITY}/nodeSelectorTerms/0/matchFields/0/values/0")).and_then(Value::as_str);
    Pod {
        namespace: clean(text(pod, "/metadata/namespace")),
        name: clean(name(pod)),
        uid: text(pod, "/metadata/uid").into(),
        node: clean(text(pod, "/spec/nodeName")),
        target: clean(target.unwrap_or(text(pod, "/spec/nodeName"))),
        kind,
        controller,
        labels: map(pod, "/metadata/labels"),
        is_exempt: is_exempt(pod) || pod.pointer("/spec/priority").and_then(Value::as_i64).is_some_and(i64::is_negative),
        created: time(pod, "/metadata/creationTimestamp").unwrap_or_default(),
        ready_since: ready.map(|ready| time(ready, "/lastTransitionTime").unwrap_or_default()),
        is_terminating: pod.pointer("/metadata/deletionTimestamp").is_some(),
        finalizers: list(pod, "/metadata/finalizers").iter().filter_map(Value::as_str).map(clean).collect(),
        crashes: list_statuses(pod).filter_map(read_crashes).max(),
        obstacle,
        why: clean(&why),
        start: list_containers(pod).map(measure_start).max().unwrap_or_default(),
        stop: number(pod, "/spec/terminationGracePeriodSeconds").unwrap_or(30),
        claims: claims.filter(|claim| !claim.is_empty()).map(clean).collect(),
        exclusive_claims: vec![],
        placement: read_placement(pod),
        requests: sum_requests(pod),
    }
}

fn list_containers(pod: &Value) -> impl Iterator<Item = &Value> {
    list(pod, "/spec/initContainers").iter().chain(list(pod, "/spec/containers"))
}

fn list_statuses(pod: &Value) -> impl Iterator<Item = &Value> {
    list(pod, "/status/initContainerStatuses").iter().chain(list(pod, "/status/containerStatuses"))
}

/// A reboot of the machine ends containers with the reason `Unknown`, which is no crash of theirs.
fn read_crashes(status: &Value) -> Option<(u32, u64)> {
    let ended = status.pointer("/lastState/terminated").filter(|ended| text(ended, "/reason") != "Unknown")?;
    Some((u32::try_from(number(status, "/restartCount")?).unwrap_or(u32::MAX), time(ended, "/finishedAt")?))
}

fn measure_start(container: &Value) -> u64 {
    let of = |path: &str| number(container, path).unwrap_or_default();
    let tries = of("/startupProbe/failureThreshold").saturating_mul(of("/startupProbe/periodSeconds"));
    tries.saturating_add(of("/startupProbe/initialDelaySeconds")).saturating_add(of("/readinessProbe/initialDelaySeconds"))
}

fn find_obstacle(pod: &Value) -> (Obstacle, String) {
    if let Some(scheduled) = condition(pod, "PodScheduled").filter(|one| text(one, "/status") == "False") {
        // A pod with a nominated Node waits for the pods that it has preempted.
        let has_no_room = text(scheduled, "/reason") == "Unschedulable" && text(pod, "/status/nominatedNodeName").is_empty();
        let since = time(scheduled, "/lastTransitionTime").unwrap_or_default();
        let why = text(scheduled, "/message").split(" preemption: ").next().unwrap_or_default();
        let obstacle = if has_no_room { Obstacle::Unschedulable(since) } else { Obstacle::NotStarted };
        return (obstacle, format!("{}: {}", text(scheduled, "/reason"), why.trim_end_matches('.')));
    }
    let unready = || list_statuses(pod).filter(|status| status.get("ready") != Some(&Value::Bool(true)));
    if let Some(why) = unready().find_map(explain_failure) {
        return (Obstacle::Failing, why);
    }
    let Some(running) = unready().find(|status| status.pointer("/state/running").is_some()) else {
        return match text(pod, "/status/phase") {
            "Running" => (Obstacle::Starting, "a readiness gate has not passed, or its Node is not Ready".into()),
            _ => (Obstacle::NotStarted, "its containers have not been created; `kubectl describe pod` shows its events".into()),
        };
    };
    let container = text(running, "/name");
    if text(pod, "/status/phase") == "Running" && running.get("started") == Some(&Value::Bool(true)) {
        (Obstacle::Unready, format!("container {container} runs, and its readiness probe has not passed"))
    } else {
        (Obstacle::Starting, format!("container {container} is still starting"))
    }
}

fn explain_failure(status: &Value) -> Option<String> {
    let container = text(status, "/name");
    if let Some(ended) = status.pointer("/state/terminated").or(status.pointer("/lastState/terminated"))
        && text(ended, "/reason") != "Unknown"
    {
        let code = ended.get("exitCode").and_then(Value::as_i64).unwrap_or_default();
        return Some(format!("container {container} has exited with {code} ({})", text(ended, "/reason")));
    }
    let reason = text(status, "/state/waiting/reason");
    let is_failure = !["", "ContainerCreating", "PodInitializing"].contains(&reason);
    is_failure.then(|| format!("{reason}: {}", text(status, "/state/waiting/message")))
}

fn read_placement(pod: &Value) -> Placement {
    let selector = require_labels(map(pod, "/spec/nodeSelector"));
    let mut rules = Vec::from_iter((!selector.is_empty()).then(|| Affinity { claim: None, terms: vec![selector] }));
    let mut terms = read_terms(pod, AFFINITY);
    // Its controller has put the Node's name in the place of the DaemonSet's own affinity.
    if read_controller(pod).is_some_and(|owner| owner.kind == "DaemonSet") {
        terms.clear();
    }
    rules.extend((!terms.is_empty()).then_some(Affinity { claim: None, terms }));
    let tolerations = list(pod, "/spec/tolerations").iter().map(|one| Toleration {
        key: text(one, "/key").into(),
        value: matches!(text(one, "/operator"), "" | "Equal").then(|| text(one, "/value").into()),
        effect: text(one, "/effect").into(),
    });
    Placement { rules, tolerations: tolerations.collect() }
}

fn read_terms(object: &Value, path: &str) -> Vec<Vec<crate::rolling::workloads::Requirement>> {
    let mut terms = Vec::from_iter(list(object, &format!("{path}/nodeSelectorTerms")).iter().map(requirements));
    for requirement in terms.iter_mut().flatten() {
        (requirement.key, requirement.values) =
            (clean(&requirement.key), requirement.values.iter().map(|one| clean(one)).collect());
    }
    terms
}

/// Gives a pod what the PV of one of its PVCs asks for.
pub fn add_volume(pod: &mut Pod, claim: &str, volume: &Value) {
    let is_shared = |mode: &Value| mode == "ReadWriteMany" || mode == "ReadOnlyMany";
    if !list(volume, "/spec/accessModes").iter().any(is_shared) {
        pod.exclusive_claims.push(claim.to_owned());
    }
    let terms = read_terms(volume, "/spec/nodeAffinity/required");
    pod.placement.rules.extend((!terms.is_empty()).then(|| Affinity { claim: Some(claim.to_owned()), terms }));
}

/// Init containers are left out, so the sum may be too small, and never too large.
fn sum_requests(pod: &Value) -> Resources {
    let mut sum = Resources::new();
    for (name, amount) in list(pod, "/spec/containers").iter().flat_map(|one| read_resources(one, "/resources/requests")) {
        let total = sum.entry(name).or_default();
        *total = total.saturating_add(amount);
    }
    sum
}
