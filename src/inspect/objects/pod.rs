//! Pods, and the templates of pods.

use jiff::Timestamp;

use super::{Condition, Labels, Metadata, NodeSelector, Selector, encode, find_condition};

objects! {
    Pod { metadata: Metadata, spec: PodSpec, status: PodStatus }

    PodSpec {
        node_name: String,
        restart_policy: String,
        priority: i64,
        termination_grace_period_seconds: Option<i64>,
        node_selector: Labels,
        affinity: Affinity,
        tolerations: Vec<Toleration>,
        volumes: Vec<PodVolume>,
        init_containers: Vec<Container>,
        containers: Vec<Container>,
    }

    Affinity { node_affinity: NodeAffinity }

    NodeAffinity { required_during_scheduling_ignored_during_execution: NodeSelector }

    Toleration { key: String, operator: String, value: String, effect: String }

    PodVolume { persistent_volume_claim: ClaimSource, config_map: NamedSource, projected: Projection }

    ClaimSource { claim_name: String }

    NamedSource { name: String }

    Projection { sources: Vec<ProjectedSource> }

    ProjectedSource { config_map: NamedSource }

    Container { image: String, resources: ContainerResources, startup_probe: Probe, readiness_probe: Probe }

    ContainerResources { requests: Labels }

    Probe { initial_delay_seconds: u64, period_seconds: u64, failure_threshold: u64 }

    PodStatus {
        phase: String,
        reason: String,
        nominated_node_name: String,
        conditions: Vec<Condition>,
        init_container_statuses: Vec<ContainerStatus>,
        container_statuses: Vec<ContainerStatus>,
    }

    ContainerStatus { name: String, ready: bool, started: bool, restart_count: u32, state: States, last_state: States }

    /// At most one of them is set.
    States { waiting: Option<State>, running: Option<State>, terminated: Option<State> }

    State { reason: String, message: String, exit_code: i64, finished_at: Option<Timestamp> }
}

impl Pod {
    pub const PATH: &str = "/api/v1/pods";

    pub fn path_in(namespace: &str) -> String {
        format!("/api/v1/namespaces/{}/pods", encode(namespace))
    }

    /// Its condition Ready, if that holds.
    pub fn readiness(&self) -> Option<&Condition> {
        find_condition(&self.status.conditions, "Ready").filter(|ready| ready.is_true())
    }

    pub fn has_finished(&self) -> bool {
        matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
    }

    /// Those of its init containers come first.
    pub fn list_statuses(&self) -> impl Iterator<Item = &ContainerStatus> {
        self.status.init_container_statuses.iter().chain(&self.status.container_statuses)
    }

    /// The terms of its required node affinity.
    pub fn node_terms(&self) -> &[Selector] {
        &self.spec.affinity.node_affinity.required_during_scheduling_ignored_during_execution.node_selector_terms
    }

    /// Whether a Node with these labels meets its `nodeSelector` and its required node affinity.
    pub fn fits_labels(&self, labels: &Labels) -> bool {
        let terms = self.node_terms();
        Selector::of_labels(&self.spec.node_selector).selects(labels)
            && (terms.is_empty() || terms.iter().any(|term| term.selects(labels)))
    }

    pub fn mounts_config_map(&self, name: &str) -> bool {
        self.spec.volumes.iter().any(|volume| {
            volume.config_map.name == name || volume.projected.sources.iter().any(|source| source.config_map.name == name)
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_operator_decides_as_the_kubelet_does() {
        for (operator, fitting) in
            [("In", "5"), ("NotIn", "-46"), ("Exists", "456"), ("DoesNotExist", "-"), ("Gt", "6"), ("Lt", "4")]
        {
            let terms =
                json!({"nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": operator, "values": ["5"]}]}]});
            let spec = json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}});
            let pod: Pod = serde_json::from_value(json!({"spec": spec})).unwrap();
            let label = |value: char| Labels::from_iter((value != '-').then(|| ("a".into(), value.into())));
            let found: String = "-456".chars().filter(|value| pod.fits_labels(&label(*value))).collect();
            assert_eq!(found, fitting, "{operator}");
        }
    }
}
