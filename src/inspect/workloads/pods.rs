//! What a pod is, what it asks of a Node, and why it is not Ready.

use super::quantity::read_resources;
use super::{is_exempt, read_controller};
use crate::clean::line as clean;
use crate::inspect::objects::{self, Container, ContainerStatus, Selector, Volume, Workload, find_condition, seconds};
use crate::rolling::workloads::{Affinity, Node, Obstacle, Owner, Placement, Pod, PodKind, Requirement, Resources, Toleration};

/// `None`: it has finished. A StatefulSet's terminating pod stays, because its replacement needs its name.
pub fn read_pod(pod: objects::Pod) -> Option<Pod> {
    let holds_name = pod.metadata.is_terminating() && pod.metadata.controller().is_some_and(|owner| owner.kind == "StatefulSet");
    (!pod.has_finished() || holds_name).then(|| describe_pod(&pod))
}

/// The pod that a DaemonSet should have on a Node. `None`: it is being deleted, exempt, or not scheduled there.
pub fn expect_daemon(owner: &Owner, daemon_set: &Workload, node: &Node) -> Option<Pod> {
    let template = describe_pod(&daemon_set.spec.template);
    let is_owed = !template.is_exempt && !is_exempt(&daemon_set.metadata) && !daemon_set.metadata.is_terminating();
    (is_owed && template.placement.fits(node)).then(|| Pod {
        name: String::new(),
        target: node.name.clone(),
        kind: PodKind::Daemon,
        controller: Some(owner.clone()),
        ..template
    })
}

fn describe_pod(pod: &objects::Pod) -> Pod {
    let objects::Pod { metadata, spec, .. } = pod;
    let controller = read_controller(metadata);
    let kind = match controller.as_ref().map(|owner| owner.kind.as_str()) {
        None => PodKind::Bare,
        Some("Node") => PodKind::Static,
        Some("DaemonSet") => PodKind::Daemon,
        Some(_) if matches!(spec.restart_policy.as_str(), "Never" | "OnFailure") => PodKind::Batch,
        Some(_) => PodKind::Replica,
    };
    let ready = pod.readiness();
    let (obstacle, why) = if ready.is_some() { Default::default() } else { find_obstacle(pod) };
    let claims = spec.volumes.iter().map(|volume| volume.persistent_volume_claim.claim_name.as_str());
    let target = pod.node_terms().first().and_then(|term| term.match_fields.first()?.values.first());
    Pod {
        namespace: clean(&metadata.namespace),
        name: clean(&metadata.name),
        uid: metadata.uid.clone(),
        node: clean(&spec.node_name),
        target: clean(target.unwrap_or(&spec.node_name)),
        kind,
        controller,
        labels: metadata.labels.clone(),
        is_exempt: is_exempt(metadata) || spec.priority < 0,
        created: seconds(metadata.creation_timestamp),
        ready_since: ready.map(|ready| seconds(ready.last_transition_time)),
        is_terminating: metadata.is_terminating(),
        finalizers: metadata.finalizers.iter().map(|finalizer| clean(finalizer)).collect(),
        crashes: pod.list_statuses().filter_map(read_crashes).max(),
        obstacle,
        why: clean(&why),
        start: spec.init_containers.iter().chain(&spec.containers).map(measure_start).max().unwrap_or_default(),
        stop: spec.termination_grace_period_seconds.and_then(|period| period.try_into().ok()).unwrap_or(30),
        claims: claims.filter(|claim| !claim.is_empty()).map(clean).collect(),
        exclusive_claims: vec![],
        placement: read_placement(pod, kind),
        requests: sum_requests(pod),
    }
}

/// A reboot of the machine ends containers with the reason `Unknown`, which is no crash of theirs.
fn read_crashes(status: &ContainerStatus) -> Option<(u32, u64)> {
    let ended = status.last_state.terminated.as_ref().filter(|ended| ended.reason != "Unknown")?;
    Some((status.restart_count, seconds(Some(ended.finished_at?))))
}

fn measure_start(Container { startup_probe, readiness_probe, .. }: &Container) -> u64 {
    let tries = startup_probe.failure_threshold.saturating_mul(startup_probe.period_seconds);
    tries.saturating_add(startup_probe.initial_delay_seconds).saturating_add(readiness_probe.initial_delay_seconds)
}

fn find_obstacle(pod: &objects::Pod) -> (Obstacle, String) {
    if let Some(scheduled) = find_condition(&pod.status.conditions, "PodScheduled").filter(|one| one.status == "False") {
        // A pod with a nominated Node waits for the pods that it has preempted.
        let has_no_room = scheduled.reason == "Unschedulable" && pod.status.nominated_node_name.is_empty();
        let why = scheduled.message.split(" preemption: ").next().unwrap_or_default();
        let obstacle =
            if has_no_room { Obstacle::Unschedulable(seconds(scheduled.last_transition_time)) } else { Obstacle::NotStarted };
        return (obstacle, format!("{}: {}", scheduled.reason, why.trim_end_matches('.')));
    }
    let unready = || pod.list_statuses().filter(|status| !status.ready);
    if let Some(why) = unready().find_map(explain_failure) {
        return (Obstacle::Failing, why);
    }
    let is_running = pod.status.phase == "Running";
    match unready().find(|status| status.state.running.is_some()) {
        Some(ContainerStatus { name, started: true, .. }) if is_running => {
            (Obstacle::Unready, format!("container {name} runs, and its readiness probe has not passed"))
        }
        Some(ContainerStatus { name, .. }) => (Obstacle::Starting, format!("container {name} is still starting")),
        None if is_running => (Obstacle::Starting, "a readiness gate has not passed, or its Node is not Ready".into()),
        None => (Obstacle::NotStarted, "its containers have not been created; `kubectl describe pod` shows its events".into()),
    }
}

fn explain_failure(status: &ContainerStatus) -> Option<String> {
    if let Some(ended) = status.state.terminated.as_ref().or(status.last_state.terminated.as_ref())
        && ended.reason != "Unknown"
    {
        return Some(format!("container {} has exited with {} ({})", status.name, ended.exit_code, ended.reason));
    }
    let waiting = status.state.waiting.as_ref()?;
    let is_failure = !["", "ContainerCreating", "PodInitializing"].contains(&waiting.reason.as_str());
    is_failure.then(|| format!("{}: {}", waiting.reason, waiting.message))
}

fn read_placement(pod: &objects::Pod, kind: PodKind) -> Placement {
    let mut rules = vec![];
    if !pod.spec.node_selector.is_empty() {
        rules.push(Affinity { claim: None, terms: vec![Selector::of_labels(&pod.spec.node_selector).list_requirements()] });
    }
    // A DaemonSet's controller has put the Node's name in the place of the DaemonSet's own affinity.
    if !pod.node_terms().is_empty() && kind != PodKind::Daemon {
        rules.push(Affinity { claim: None, terms: read_terms(pod.node_terms()) });
    }
    let tolerations = pod.spec.tolerations.iter().map(|one| Toleration {
        key: one.key.clone(),
        value: matches!(one.operator.as_str(), "" | "Equal").then(|| one.value.clone()),
        effect: one.effect.clone(),
    });
    Placement { rules, tolerations: tolerations.collect() }
}

fn read_terms(terms: &[Selector]) -> Vec<Vec<Requirement>> {
    let mut terms: Vec<_> = terms.iter().map(Selector::list_requirements).collect();
    for requirement in terms.iter_mut().flatten() {
        (requirement.key, requirement.values) =
            (clean(&requirement.key), requirement.values.iter().map(|one| clean(one)).collect());
    }
    terms
}

/// What a PV asks of the pods that mount it.
pub struct VolumeRules {
    is_exclusive: bool,
    terms: Vec<Vec<Requirement>>,
}

impl VolumeRules {
    pub fn read(Volume { spec, .. }: &Volume) -> Self {
        let is_shared = spec.access_modes.iter().any(|mode| mode == "ReadWriteMany" || mode == "ReadOnlyMany");
        Self { is_exclusive: !is_shared, terms: read_terms(&spec.node_affinity.required.node_selector_terms) }
    }

    /// `claim` is the pod's PVC that is bound to the PV.
    pub fn add_to(&self, pod: &mut Pod, claim: &str) {
        if self.is_exclusive {
            pod.exclusive_claims.push(claim.to_owned());
        }
        if !self.terms.is_empty() {
            pod.placement.rules.push(Affinity { claim: Some(claim.to_owned()), terms: self.terms.clone() });
        }
    }
}

/// Init containers are left out, so the sum may be too small, and never too large.
fn sum_requests(pod: &objects::Pod) -> Resources {
    let mut sum = Resources::new();
    for (name, amount) in pod.spec.containers.iter().flat_map(|one| read_resources(&one.resources.requests)) {
        let total = sum.entry(name).or_default();
        *total = total.saturating_add(amount);
    }
    sum
}
