//! What owns pods, and the PodDisruptionBudgets that protect them.

use serde::Deserialize;
use serde_json::Value;

use super::{Condition, Metadata, Pod, Selector};

objects! {
    /// A Deployment, ReplicaSet, StatefulSet or DaemonSet.
    Workload { metadata: Metadata, spec: WorkloadSpec, status: WorkloadStatus }

    WorkloadSpec {
        replicas: Option<u32>,
        selector: Selector,
        template: Pod,
        strategy: Strategy,
        pod_management_policy: String,
    }

    Strategy { rolling_update: RollingUpdate }

    RollingUpdate {
        /// A number, or a text with a percentage.
        max_surge: Value,
    }

    WorkloadStatus {
        replicas: u32,
        ready_replicas: u32,
        desired_number_scheduled: u32,
        number_ready: u32,
        conditions: Vec<Condition>,
    }

    /// An operator's object. Only its metadata has a known shape.
    CustomWorkload { metadata: Metadata, spec: Value, status: Value }

    /// The subresource by which an operator's object tells its replicas.
    Scale { spec: ScaleSpec, status: ScaleStatus }

    ScaleSpec { replicas: u32 }

    ScaleStatus { selector: String }

    Budget { metadata: Metadata, spec: BudgetSpec, status: BudgetStatus }

    BudgetSpec {
        /// `None` selects no pod, and an empty one selects all of the namespace.
        selector: Option<Selector>,
    }

    BudgetStatus { disruptions_allowed: i64, current_healthy: i64, expected_pods: i64, conditions: Vec<Condition> }
}

impl Budget {
    pub const PATH: &str = "/apis/policy/v1/poddisruptionbudgets";
}

impl Workload {
    pub const PATH_OF_DAEMON_SETS: &str = "/apis/apps/v1/daemonsets";
    pub const PATH_OF_DEPLOYMENTS: &str = "/apis/apps/v1/deployments";
}

/// It keeps the fields that operators copy from Kubernetes' own workloads, if they have the same shape.
impl From<CustomWorkload> for Workload {
    fn from(CustomWorkload { metadata, spec, status }: CustomWorkload) -> Self {
        let pod_management_policy = spec.get("podManagementPolicy").and_then(Value::as_str).unwrap_or_default().to_owned();
        let conditions = status.get("conditions").and_then(|all| Vec::<Condition>::deserialize(all).ok()).unwrap_or_default();
        Self {
            metadata,
            spec: WorkloadSpec { pod_management_policy, ..WorkloadSpec::default() },
            status: WorkloadStatus { conditions, ..WorkloadStatus::default() },
        }
    }
}
