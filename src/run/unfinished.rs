//! Finds the unfinished operations of a cluster in its store, and holds a command to the table of `order`.

use serde::Serialize;

use crate::cluster::trial::TrialPhase;
use crate::diagnostic::Diagnostic;
use crate::pki::CaPhase;
use crate::plan::limited::Limit;
use crate::recorded::{Handover, Node, State};
use crate::run::keys::stored_pki;
use crate::run::order::{CommandKind, Operation, Verdict};
use crate::run::{Env, OperationError};
use crate::store::ClusterStore;
use crate::suggestion::Suggest;

#[derive(Clone, Debug, Serialize)]
pub struct Unfinished {
    pub operation: Operation,
    /// A sentence for people.
    pub what: String,
    /// The command that continues it.
    pub next: String,
    /// Of a restore: the instances of etcd's members.
    #[serde(skip)]
    members: Option<Vec<String>>,
}

impl Unfinished {
    fn into_limit(self, state: &State) -> Limit {
        let (mut next, cluster) = (self.next, &state.cluster);
        if self.operation == Operation::Update && state.applied_revision().is_some() {
            next += &format!("; or roll it back:  {}", Suggest::Rollback.of(cluster).option("--to", state.applied).yes());
        }
        if self.operation == Operation::RollingUpdate {
            next += &format!("; or give it up:  {}", Suggest::RollingUpdate.of(cluster).flag("--abort").yes());
        }
        if self.operation == Operation::Trial && state.wanted_trial().is_some() {
            next += &format!("; or roll it back:  {}", Suggest::Upgrade.of(cluster).flag("--abort"));
        }
        let is_of_upgrade = self.operation == Operation::Upgrade;
        Limit { refusal: Diagnostic::new(self.what).next(next), is_of_upgrade, restored_members: self.members }
    }
}

impl Env {
    /// Refuses this command if an unfinished operation rules it out. Returns what limits it, if something does.
    pub(crate) async fn check_order(&self, store: &ClusterStore, state: &State) -> Result<Option<Limit>, OperationError> {
        // An update compares what it lists anyway, and a run is checked again when it has the lock.
        if self.hold.is_none() && ![CommandKind::Read, CommandKind::Inspect, CommandKind::Update].contains(&self.kind) {
            Box::pin(self.refuse_outdated(&state.cluster)).await?;
        }
        for operation in Operation::ALL {
            let verdict = operation.judge(self.kind);
            // Most pairs run, and cost no read of the store.
            if verdict == Verdict::Runs {
                continue;
            }
            let Some(unfinished) = find(operation, store, state).await? else { continue };
            let limit = unfinished.into_limit(state);
            return match verdict {
                Verdict::Runs | Verdict::Continues => Ok(None),
                Verdict::Limited => Ok(Some(limit)),
                Verdict::Refused => Err(OperationError::Unfinished(limit.refusal)),
            };
        }
        Ok(None)
    }
}

pub(crate) async fn find(
    operation: Operation,
    store: &ClusterStore,
    state: &State,
) -> Result<Option<Unfinished>, OperationError> {
    let name = &state.cluster;
    let mut members = None;
    let found = match operation {
        // The advice is the dry run, because the delete may have been interrupted on purpose.
        Operation::Deletion => state.delete_begun.then(|| {
            let what = format!("the deletion of {name} is not finished; an update would create again what is gone");
            (what, Suggest::DeleteCluster.of(name).to_string())
        }),
        Operation::Stop => state.stopped.map(|since| {
            (
                format!("{name} has been stopped since {}", since.strftime("%F %H:%M UTC")),
                Suggest::Start.of(name).yes().to_string(),
            )
        }),
        Operation::Restore => store.restore().await?.map(|restore| {
            members = Some(restore.members);
            (
                "a restore of etcd is not finished".into(),
                Suggest::EtcdRestore.of(name).operand(&restore.snapshot).yes().to_string(),
            )
        }),
        Operation::CaRotation => stored_pki(store).await?.and_then(|pki| pki.ca_phase()).map(|phase| {
            let next = Suggest::RotateCa.of(name).flag_if(phase >= CaPhase::Wait, "--finish").yes();
            ("a rotation of the CAs is not finished".into(), next.into())
        }),
        Operation::KeyRotation => stored_pki(store).await?.and_then(|pki| pki.encryption.phase()).map(|_| {
            ("a rotation of the encryption key is not finished".into(), Suggest::RotateEncryptionKey.of(name).yes().to_string())
        }),
        Operation::Handover => state.handover.map(|handover| match handover {
            Handover::Adopt => {
                (format!("the adoption of {name} is not finished"), Suggest::Adopt.unnamed().option("-f", "FILE").yes().into())
            }
            Handover::Unmanage => (format!("`unmanage` of {name} is not finished"), Suggest::Unmanage.of(name).yes().to_string()),
        }),
        Operation::Migration => (state.is_migrating() && state.handover.is_none()).then(|| {
            (format!("{name} was adopted, and its first update is not finished"), Suggest::Update.of(name).yes().to_string())
        }),
        Operation::Upgrade => describe_upgrade(state),
        Operation::Trial => describe_trial(state),
        Operation::RollingUpdate => describe_roll(state),
        Operation::Update => (state.applied != state.revision && !state.is_upgrading()).then(|| {
            let what = format!("revision {} of the spec of {name} is not fully applied yet", state.revision);
            (what, state.suggest_reconcile().unwrap_or_else(|| Suggest::Update.of(name).yes()).to_string())
        }),
    };
    Ok(found.map(|(what, next)| Unfinished { operation, what, next, members }))
}

fn describe_upgrade(state: &State) -> Option<(String, String)> {
    let (from, to) = (state.upgrading_from()?, state.model.kubernetes);
    let what = format!("an upgrade of Kubernetes {from} -> {to} is in progress and must be finished first");
    state.is_upgrading().then(|| (what, state.suggest_finishing_upgrade().to_string()))
}

/// A finish cannot be rolled back, so the advice is its dry run.
fn describe_trial(state: &State) -> Option<(String, String)> {
    let (trial, upgrade) = (state.open_trial()?, Suggest::Upgrade.of(&state.cluster));
    let (is, next) = match trial.phase {
        TrialPhase::Starting => {
            ("has not reached all control-plane nodes", upgrade.option("--to", trial.kubernetes).flag("--trial").yes())
        }
        TrialPhase::Aborting => ("is only partly aborted", upgrade.flag("--abort").yes()),
        TrialPhase::Running | TrialPhase::Finishing => ("is running", upgrade.flag("--finish")),
    };
    Some((format!("a trial of Kubernetes {} {is}", trial.kubernetes), next.into()))
}

/// For a command that the table lets through, and that finds by itself that it does not fit.
pub(crate) async fn refuse_during(operation: Operation, store: &ClusterStore, state: &State) -> Result<(), OperationError> {
    find(operation, store, state).await?.map_or(Ok(()), |found| Err(OperationError::Unfinished(found.into_limit(state).refusal)))
}

fn describe_roll(state: &State) -> Option<(String, String)> {
    let name = &state.cluster;
    // An upgrade cordons too.
    if state.is_upgrading() {
        return None;
    }
    let exists = |instance: &String| state.nodes.values().any(|node| node.instance == *instance);
    if let Some(deleting) = state.deleting.as_ref().filter(|deleting| exists(&deleting.instance)) {
        let next = Suggest::DeleteInstance.of(name).operand(&deleting.instance).yes().to_string();
        return Some((format!("the replacement of {} is not finished", deleting.slot), next));
    }
    let has_begun = state.nodes.values().any(Node::is_out_of_service) || !state.replacing.is_empty();
    let roll = || Suggest::RollingUpdate.of(name).flag_if(state.is_patching(), "--patch").yes();
    let next = state.suggest_reconcile().unwrap_or_else(roll);
    has_begun.then(|| ("a rolling update is not finished".into(), next.into()))
}
