//! Why an operation did not run, with its exit code.

use super::exit;
use crate::apply::Failure;
use crate::bootstrap::NodeError;
use crate::cloud::CloudError;
use crate::cluster::KubernetesVersion;
use crate::diagnostic::Diagnostic;
use crate::plan::NoPlan;
use crate::rolling::upgrade::NoWay;
use crate::store::StoreError;
use crate::suggestion::Suggest;

#[derive(Debug, thiserror::Error)]
pub enum OperationError {
    #[error("{0}")]
    Store(#[from] StoreError),
    #[error("{0}")]
    Cloud(#[from] CloudError),
    #[error("there is no cluster in {location}")]
    NoClusters { location: String },
    #[error("which cluster? there are {}", known.join(", "))]
    WhichCluster { known: Vec<String> },
    #[error("{}", unknown(name, location, known))]
    UnknownCluster { name: String, location: String, known: Vec<String> },
    #[error("cluster {name} exists already in {location}")]
    Exists { name: String, location: String },
    #[error("the spec is for {found}, not for {expected}")]
    OtherName { expected: String, found: String },
    #[error("the credentials are for account {found} ({arn}); cluster {cluster} is in account {expected}")]
    OtherAccount { cluster: String, expected: String, found: String, arn: String },
    #[error("account {account} holds resources of another cluster {name} (uid {uid}), for example {example}")]
    OtherCluster { name: String, account: String, uid: String, example: String, state: Option<Box<str>>, has_machines: bool },
    #[error("this state of {cluster} is older than the cluster; nothing was changed")]
    Outdated { cluster: String, location: String, why: String, current: Option<String> },
    #[error("cluster {cluster} has no keys yet: its creation did not get that far")]
    NoKeys { cluster: String },
    #[error("cluster {name} has a state in {location} that can be read; there is nothing to recover")]
    NothingToRecover { name: String, location: String },
    #[error("cluster {name} has control-plane nodes, but its keys ({location}/secrets) are gone: nothing could join it any more")]
    LostKeys { name: String, location: String },
    #[error("the cluster's current keys are not in the store, and cannot be read from a control-plane node")]
    UnreadKeys { why: String, next: String },
    #[error("cluster {0} is protected: prevent_destroy = true")]
    Protected(String),
    /// Another operation has to be finished first.
    #[error("{0}")]
    Unfinished(Diagnostic),
    /// The plan names what is wrong.
    #[error("the plan cannot be applied")]
    Refused(Vec<Diagnostic>),
    /// `reconcile` has finished these stages, and the next one is refused.
    #[error("the next stage is refused; these stages are done: {}", done.join(", "))]
    StageRefused { done: Vec<&'static str>, problems: Vec<Diagnostic> },
    /// The state is not the one that a stage of `reconcile` was chosen for.
    #[error("other runs keep changing the cluster")]
    Overtaken,
    #[error("{file} is not a plan that can be applied; nothing was changed")]
    NoPlan { file: String, why: NoPlan },
    #[error("the plan {file} is out of date; nothing was changed")]
    PlanMoved { file: String, moved: Vec<String>, again: String },
    #[error("{calls} of an earlier run had no answer, so the plan is not certain")]
    NotSettled { cluster: String, calls: String },
    #[error("cluster {cluster} has no {kind} {name}; it has {}", if known.is_empty() { "none".into() } else { known.join(", ") })]
    UnknownGroup { cluster: String, kind: &'static str, name: String, known: Vec<String> },
    #[error("cluster {cluster} has no machine {name}")]
    UnknownMachine { cluster: String, name: String, nearest: Option<String> },
    #[error("instance group {group} has the role {role}, and only others are selected")]
    OtherRole { group: String, role: &'static str },
    #[error("{why}")]
    NoWay { cluster: String, to: KubernetesVersion, why: NoWay },
    #[error("revision {revision} of the spec of {cluster} is not fully applied yet")]
    NotApplied { cluster: String, revision: u32 },
    #[error("an earlier run could not be reconciled: {0}")]
    Unsettled(Failure),
    #[error("the machines of {cluster} are unreachable from here, so the cluster's health is unknown: {why}")]
    Blind { cluster: String, why: String },
    #[error("cluster {cluster} cannot be backed up: none of its etcd members responds")]
    NoEtcd { cluster: String },
    #[error("cluster {cluster} has no snapshot {id}{}", list(known))]
    UnknownSnapshot { cluster: String, id: String, known: Vec<String> },
    #[error("snapshot {id} is not restored; nothing was changed")]
    SnapshotRefused { id: String, why: String, next: String },
    #[error("{0}")]
    Node(Box<NodeError>),
    /// By a person, between two steps.
    #[error("{0}")]
    Interrupted(String),
    #[error("{0}")]
    Failed(String),
}

const ELSEWHERE: &str = "if its state is elsewhere, name that with --state or KUBEWRIGHT_STATE";

/// Differences that are told one by one.
const ROWS: usize = 6;

/// A spec without a state is what is left of a cluster whose state somebody lost.
fn unknown(name: &String, location: &str, known: &[String]) -> String {
    match known.contains(name) {
        true => format!("the state of cluster {name} is gone from {location}; its spec is still there"),
        false => format!("there is no cluster {name} in {location}{}", list(known)),
    }
}

/// `location`: where the cluster says that its state is.
fn find_state(name: &str, location: Option<&str>) -> String {
    match location {
        Some(location) => format!("use the current state:  {}", Suggest::Status.of(name).option("--state", location)),
        None => "name the current state with --state, or restore its newest version".into(),
    }
}

fn advise_create() -> String {
    format!("{}, or {}", Suggest::CreateCluster.of("NAME"), Suggest::CreateCluster.unnamed().option("-f", "FILE"))
}

fn list(known: &[String]) -> String {
    if known.is_empty() { "; it holds none".into() } else { format!("; it holds {}", known.join(", ")) }
}

impl OperationError {
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Store(error) => error.exit_code(),
            Self::UnknownGroup { .. } | Self::UnknownMachine { .. } | Self::OtherRole { .. } => exit::USAGE,
            Self::Refused(_) | Self::Unfinished(_) | Self::Outdated { .. } | Self::OtherName { .. } => exit::REFUSED,
            Self::NoPlan { .. } | Self::PlanMoved { .. } | Self::NotSettled { .. } | Self::SnapshotRefused { .. } => {
                exit::REFUSED
            }
            Self::NoWay { .. } | Self::NotApplied { .. } | Self::StageRefused { .. } | Self::Overtaken => exit::REFUSED,
            Self::Node(_) => exit::NODE_FAILED,
            Self::Interrupted(_) | Self::Unsettled(Failure::Stopped) => exit::INTERRUPTED,
            _ => exit::ERROR,
        }
    }

    /// AWS or the state store has not answered, or has asked for a later attempt.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Cloud(error) if error.class.is_transient())
            || matches!(self, Self::Store(StoreError::NoAnswer { .. }))
    }

    /// The thing that was named does not exist. A cluster whose state is lost may still run.
    pub fn is_not_found(&self) -> bool {
        match self {
            Self::UnknownCluster { name, known, .. } => !known.contains(name),
            other => matches!(other, Self::UnknownGroup { .. } | Self::UnknownMachine { .. }),
        }
    }

    /// What else there is to say, as labels with their texts.
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::Store(error) => error.rows(),
            Self::Outdated { location, why, .. } => vec![("where", location.clone()), ("why", why.clone())],
            Self::UnknownCluster { name, known, .. } if known.contains(name) => vec![],
            Self::UnknownCluster { name, known, .. } if known.is_empty() => {
                let recover = Suggest::Recover.of(name).option("-f", "FILE");
                vec![("hint", ELSEWHERE.into()), ("hint", format!("if it runs and its state is lost:  {recover}"))]
            }
            Self::NoClusters { .. } | Self::UnknownCluster { .. } => vec![("hint", ELSEWHERE.into())],
            Self::NoPlan { why, .. } => vec![("why", why.to_string())],
            Self::SnapshotRefused { why, .. } | Self::UnreadKeys { why, .. } => vec![("why", why.clone())],
            Self::PlanMoved { moved, .. } => {
                let rest = moved.len().checked_sub(ROWS + 1).map(|rest| format!("and {} more", rest + 1));
                moved.iter().take(ROWS).cloned().chain(rest).map(|moved| ("moved", moved)).collect()
            }
            _ => vec![],
        }
    }

    /// What to type or do next.
    pub fn next(&self) -> Option<String> {
        Some(match self {
            Self::NoClusters { .. } => advise_create(),
            Self::WhichCluster { known } => format!("add --name {} to the command", known.first().map_or("NAME", String::as_str)),
            Self::UnknownCluster { known, .. } if known.is_empty() => advise_create(),
            Self::UnknownCluster { name, known, .. } if known.contains(name) => Suggest::Recover.of(name).to_string(),
            Self::UnknownCluster { name, known, .. } => match crate::spec::nearest(name, known.iter().map(String::as_str)) {
                Some(near) => format!("did you mean {near}?"),
                None => Suggest::GetClusters.unnamed().into(),
            },
            Self::Exists { name, .. } => Suggest::Update.of(name).option("-f", "FILE").to_string(),
            Self::OtherName { expected, .. } => format!("name = \"{expected}\" in the spec, or another --name"),
            Self::OtherAccount { expected, .. } => format!("use credentials of account {expected} (AWS_PROFILE)"),
            Self::OtherCluster { name, state, has_machines: false, .. } => {
                format!(
                    "{}; it has no machines, so if it is no longer needed:  {}",
                    find_state(name, state.as_deref()),
                    Suggest::DeleteCluster.of(name)
                )
            }
            Self::OtherCluster { name, state, .. } => {
                let find = find_state(name, state.as_deref());
                format!(
                    "{find}; if it is lost:  {}; for a second cluster, choose another name",
                    Suggest::Recover.of(name).option("-f", "FILE")
                )
            }
            Self::Outdated { cluster, current, .. } => {
                format!(
                    "{}; if it is lost, rebuild it here:  {}",
                    find_state(cluster, current.as_deref()),
                    Suggest::Recover.of(cluster)
                )
            }
            Self::NoKeys { cluster } => Suggest::Update.of(cluster).yes().to_string(),
            Self::NothingToRecover { name, .. } => Suggest::Update.of(name).to_string(),
            Self::LostKeys { name, location } => {
                format!(
                    "restore {location}/secrets from a backup; or read them from a control-plane node:  {}",
                    Suggest::Recover.of(name)
                )
            }
            Self::Protected(_) => {
                format!("set prevent_destroy = false in the spec, then {}", Suggest::Update.unnamed().option("-f", "FILE").yes())
            }
            Self::NoPlan { .. } => "save a new plan with --plan-out".into(),
            Self::PlanMoved { again, .. } => again.clone(),
            Self::NotSettled { cluster, .. } => Suggest::Update.of(cluster).yes().to_string(),
            Self::NotApplied { cluster, .. } => Suggest::Update.of(cluster).yes().to_string(),
            Self::NoWay { cluster, to, why } => match why {
                NoWay::Downgrade { from, .. } => format!("name a patch of 1.{}, or a later version", from.minor),
                NoWay::Unknown { .. } => "a newer kubewright may support it; kubewright version shows this one".into(),
                NoWay::UnderWay(version) => Suggest::Upgrade.of(cluster).option("--to", version).yes().to_string(),
                NoWay::NoBundle(version) => {
                    format!(
                        "get a bundle of {version}, then:  {}    (one for each hop)",
                        Suggest::Upgrade.of(cluster).option("--to", to).option("--bundle", "DIR")
                    )
                }
                NoWay::Aside { .. } => "remove it, or name a version of a minor in between".into(),
            },
            Self::UnknownGroup { name, known, .. } => match crate::spec::nearest(name, known.iter().map(String::as_str)) {
                Some(near) => format!("did you mean {near}?"),
                None => Suggest::GetGroups.of_this_cluster().into(),
            },
            Self::UnknownMachine { nearest: Some(near), .. } => format!("did you mean {near}?"),
            Self::UnknownMachine { cluster, .. } => Suggest::GetInstances.of(cluster).to_string(),
            Self::OtherRole { role, .. } => format!("remove --instance-group-roles, or add {role} to it"),
            Self::Blind { .. } => "fix that on this machine, then run the same command again".into(),
            Self::NoEtcd { cluster } => Suggest::EtcdStatus.of(cluster).to_string(),
            Self::UnknownSnapshot { cluster, .. } => Suggest::EtcdList.of(cluster).to_string(),
            Self::SnapshotRefused { next, .. } | Self::UnreadKeys { next, .. } => next.clone(),
            Self::Interrupted(_) | Self::Unsettled(Failure::Stopped) | Self::Overtaken => "run the same command again".into(),
            Self::Unfinished(refusal) => return refusal.next.clone(),
            Self::Store(error) => return error.next(),
            Self::Node(_)
            | Self::Cloud(_)
            | Self::Refused(_)
            | Self::StageRefused { .. }
            | Self::Unsettled(_)
            | Self::Failed(_) => {
                return None;
            }
        })
    }
}
