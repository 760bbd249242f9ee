//! `state activate`: a copy becomes the state of its lost cluster. The next update builds the cluster again.

use jiff::Timestamp;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::move_state::refuse;
use crate::cloud::Scope;
use crate::cluster::{Platform, Role};
use crate::desired::{ResourceId, tags};
use crate::observe::account;
use crate::observed::Instance;
use crate::operation::OpenStore;
use crate::operation::runner::stop_runner;
use crate::recorded::State;
use crate::run::keys::read_intact_pki;
use crate::run::{Env, OperationError};
use crate::store::{Held, Location, StateCopy};
use crate::suggestion::Suggest;

#[derive(Debug, Serialize)]
pub struct Activation {
    pub cluster: String,
    pub copy_of: String,
    pub copied: Timestamp,
    pub newest_snapshot: Option<String>,
    pub warnings: Vec<String>,
}

/// Without `yes` it is a dry run.
pub async fn activate_copy(env: &Env, name: &str, yes: bool, open_store: &impl OpenStore) -> Result<Activation, OperationError> {
    let (activation, mut held) = prepare(env, name, open_store).await?;
    if yes {
        let store = env.store(name)?;
        // The runner follows the original, which may return, and would then restore a second control plane.
        stop_runner(env.cloud_of(&held.state).await?.as_ref(), &held.state).await?;
        // The write fails if a timer has replaced the copy since it was read.
        env.under_lock(&store, &CancellationToken::new(), async |_, _| Ok(store.save(&mut held).await?)).await?;
    }
    Ok(activation)
}

async fn prepare(env: &Env, name: &str, open_store: &impl OpenStore) -> Result<(Activation, Held), OperationError> {
    let store = env.store(name)?;
    let Some(StateCopy { of, copied, mut held }) = store.load_copy().await? else {
        if store.has_lost_state().await? {
            let next = "restore an earlier version of its state.json, or copy the state again";
            return refuse(format!("the copy in {} has lost its state", store.location()), next);
        }
        env.held(name).await?;
        return refuse(format!("the state in {} is active already", store.location()), Suggest::Update.of(name));
    };
    if read_intact_pki(&store).await?.is_none() {
        return refuse(
            format!("the copy in {} lacks its keys", store.location()),
            "restore its secrets/pki.json, or use another copy",
        );
    }
    let mut warnings = vec![];
    match read_original(&of, name, open_store).await {
        Ok(Some(uid)) if uid == held.state.uid => {
            return refuse(format!("{of} still has the state of {name}"), Suggest::Update.of(name).option("--state", &of));
        }
        Ok(_) => {}
        Err(why) => warnings.push(format!("the original in {of} could not be checked, and must not be used again: {why}")),
    }
    warnings.push(format!(
        "give pipelines and timers this store: if {of} has no state, `reconcile` and `apply` take the cluster for a new, empty one there"
    ));
    let machines = account::machines(env.cloud_of(&held.state).await?.as_ref(), &held.state).await?;
    if let Some(machine) = Box::pin(find_live_machine(env, &held.state, &machines)).await? {
        let next = "use its own state; if that is lost, follow \"The state store is lost\" in docs/backup-copies.md";
        return refuse(format!("a cluster of the name {name} still runs, on {machine}"), next);
    }
    if let Some(stamp) = env.read_evidence(&held.state).await?.stamp {
        held.succeed(&stamp);
    }
    forget_lost(&mut held.state, &machines);
    let newest_snapshot = store.newest_snapshot(&held.state.uid).await?.map(|snapshot| snapshot.id);
    Ok((Activation { cluster: name.to_owned(), copy_of: of, copied, newest_snapshot, warnings }, held))
}

/// The uid in the original's store, if that store still has a state and its keys.
async fn read_original(location: &str, name: &str, open_store: &impl OpenStore) -> Result<Option<String>, String> {
    let location = location.parse::<Location>().map_err(|error| error.to_string())?;
    let read = async {
        let store = open_store(&location).await?.store(name)?;
        let has_keys = read_intact_pki(&store).await?.is_some();
        Ok(store.load().await?.filter(|_| has_keys).map(|held| held.state.uid))
    };
    read.await.map_err(|error: OperationError| error.to_string().lines().next().unwrap_or_default().to_owned())
}

/// A machine with a part of the control plane, or any machine of a namesake. Workers alone can only come back by the copy.
async fn find_live_machine(env: &Env, state: &State, own: &[Instance]) -> Result<Option<String>, OperationError> {
    match state.model.platform {
        Platform::Ec2(_) => {
            let named = env.cloud_of(state).await?.instances(&Scope::Name(state.cluster.clone())).await?;
            let has = |one: &Instance, key: &str, value: &str| one.tags.get(key).is_some_and(|has| has == value);
            let is_harmless = |one: &Instance| {
                has(one, tags::CLUSTER_UID, &state.uid)
                    && [Role::Node, Role::Bastion].iter().any(|role| has(one, "kubewright.io/role", role.as_str()))
                    || has(one, tags::SCALED_IN, &state.uid)
            };
            Ok(own.iter().chain(&named).find(|one| one.is_live() && !is_harmless(one)).map(|one| one.id.clone()))
        }
        Platform::Hosts => {
            let answers = env.exchange_stamps(state, None, &Default::default()).await?;
            let stamped = answers.into_iter().filter(|(_, answer)| answer.as_ref().is_ok_and(|stamp| !stamp.trim().is_empty()));
            Ok(stamped.map(|(slot, _)| slot).find(|slot| state.hosts.get(slot).is_some_and(|known| known.role.has_static_pods())))
        }
    }
}

/// The copy may be from the middle of an operation on machines that are gone. The records of etcd's members stay for its recovery.
fn forget_lost(state: &mut State, machines: &[Instance]) {
    let members = Vec::from_iter(state.list_members().into_iter().map(|(slot, _)| slot.clone()));
    let lives = |id: &str| machines.iter().any(|one| one.id == id && one.is_live());
    state.nodes.retain(|slot, node| members.contains(slot) || lives(&node.instance));
    state.resources.retain(|resource, record| !matches!(resource, ResourceId::Instance(_)) || lives(&record.id));
    (state.stopped, state.deleting, state.etcd_recovery) = (None, None, None);
    (state.delete_begun, state.patch_begun, state.repairs) = (false, false, Default::default());
    state.replacing.clear();
    state.intents.clear();
    state.last_run.iter_mut().for_each(|run| run.finished = true);
}
