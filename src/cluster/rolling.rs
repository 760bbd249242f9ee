//! How machines of a group are replaced.

use serde::{Deserialize, Serialize};

/// How machines of a group are replaced; never both amounts 0. Control planes go one at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollingUpdate {
    /// How many new machines may be there before old ones go.
    pub max_surge: Amount,
    /// How many machines may be missing meanwhile.
    pub max_unavailable: Amount,
    /// Seconds that the pods of a machine may take to leave it; never 0.
    #[serde(default = "drain_timeout")]
    pub drain_timeout: u32,
    #[serde(default)]
    pub on_drain_timeout: DrainEnd,
    /// Control planes are always upgraded in place.
    #[serde(default)]
    pub upgrade: UpgradeBy,
    /// Seconds in which evicted pods must be Ready again; `None`: a drain does not look at workloads.
    #[serde(default = "wait_for_pods", skip_serializing_if = "is_usual_wait")]
    pub wait_for_pods: Option<u32>,
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub single_replicas: SingleReplicas,
}

/// How the pod of a Deployment with one replica leaves a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SingleReplicas {
    #[default]
    Evict,
    /// It serves until a second one is Ready.
    Surge,
}

/// What follows where pods are left on a machine when its drain has had its time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrainEnd {
    /// Nothing more is done with it until somebody looks.
    #[default]
    Stop,
    /// They are deleted, whatever budgets say.
    Force,
}

/// How machines of a group come to another version of Kubernetes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UpgradeBy {
    /// Where they stand.
    #[default]
    InPlace,
    /// New machines take their places.
    Replace,
}

impl UpgradeBy {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::InPlace => "in-place",
            Self::Replace => "replace",
        }
    }
}

impl DrainEnd {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Force => "force",
        }
    }
}

fn drain_timeout() -> u32 {
    600
}

fn wait_for_pods() -> Option<u32> {
    Some(600)
}

fn is_usual_wait(seconds: &Option<u32>) -> bool {
    *seconds == wait_for_pods()
}

impl Default for RollingUpdate {
    fn default() -> Self {
        Self {
            max_surge: Amount::Count(1),
            max_unavailable: Amount::Count(0),
            drain_timeout: drain_timeout(),
            on_drain_timeout: DrainEnd::Stop,
            upgrade: UpgradeBy::InPlace,
            wait_for_pods: wait_for_pods(),
            single_replicas: SingleReplicas::Evict,
        }
    }
}

/// A number of machines, or a share of a group's count in percent, 0 to 100.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Amount {
    Count(u32),
    Percent(u8),
}

/// `max_surge` and `max_unavailable` of a group, as numbers of machines. As in a Deployment (apps/v1), a share of surge is rounded up
/// and one of unavailable down; where both come to nothing, one machine may be missing.
pub fn resolve(count: u32, surge: Amount, unavailable: Amount) -> (u32, u32) {
    let share = |percent: u8| u64::from(count) * u64::from(percent);
    let of = |amount: Amount, up: bool| match amount {
        Amount::Count(count) => count,
        Amount::Percent(percent) if up => u32::try_from(share(percent).div_ceil(100)).unwrap_or(u32::MAX),
        Amount::Percent(percent) => u32::try_from(share(percent) / 100).unwrap_or(u32::MAX),
    };
    match (of(surge, true), of(unavailable, false).min(count)) {
        (0, 0) => (0, 1),
        both => both,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_older_kubewright_recorded_heeds_budgets() {
        let old = r#"{"max_surge":{"count":1},"max_unavailable":{"count":0}}"#;
        assert_eq!(serde_json::from_str::<RollingUpdate>(old).unwrap(), RollingUpdate::default());
    }

    #[test]
    fn shares_are_rounded_as_a_deployment_rounds_them() {
        let percent = Amount::Percent;
        for (count, surge, unavailable, want) in [
            (3, Amount::Count(1), Amount::Count(0), (1, 0)),
            (10, percent(25), percent(25), (3, 2)),
            (3, percent(25), percent(25), (1, 0)),
            (3, percent(0), percent(25), (0, 1)),
            (3, Amount::Count(0), Amount::Count(9), (0, 3)),
            (0, percent(100), percent(100), (0, 1)),
        ] {
            assert_eq!(resolve(count, surge, unavailable), want, "{count} {surge:?} {unavailable:?}");
        }
    }
}
