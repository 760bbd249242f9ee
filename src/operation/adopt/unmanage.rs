//! `unmanage`: kubewright's timers and records leave the hosts, and the cluster leaves the store. It keeps running.

use std::sync::Arc;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::{NodeInputs, Sink};
use crate::cluster::Platform;
use crate::diagnostic::Diagnostic;
use crate::observe::hosts::{ask, keys};
use crate::operation::live::LiveCluster;
use crate::recipe::Fleet;
use crate::recipe::kubeadm::{FOLDER, Place, patch_files};
use crate::recorded::{Handover, Migration, State};
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::{Env, OperationError};
use crate::store::{ClusterStore, Held};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// What `unmanage` does, or did.
#[derive(Debug, Default, Serialize)]
pub struct Unmanaged {
    pub cluster: String,
    /// Where the state is.
    pub state: String,
    pub hosts: Vec<String>,
    /// Hosts that do not answer, and keep their timers.
    pub abandoned: Vec<String>,
    /// What is the user's job afterwards.
    pub duties: Vec<String>,
}

struct Opened {
    store: ClusterStore,
    /// `None`: an earlier run was interrupted while it emptied the store.
    live: Option<(Held, LiveCluster)>,
    outline: Unmanaged,
}

impl Lockable for Opened {
    fn store(&self) -> &ClusterStore {
        &self.store
    }
}

async fn open(env: &Env, name: &str, abandon: bool) -> Result<Opened, OperationError> {
    let store = env.store(name)?;
    let mut outline = Unmanaged { cluster: name.into(), state: store.location(), ..Unmanaged::default() };
    if store.load().await?.is_none() && store.has_remains().await? && !store.has_lost_state().await? {
        return Ok(Opened { store, live: None, outline });
    }
    let (store, held) = env.reached(name).await?;
    let state = held.state.clone();
    match state.model.platform {
        Platform::Ec2(_) => {
            let what = format!("{name} is on EC2, and only a cluster on hosts can be left to kubeadm");
            return Err(OperationError::Refused(vec![
                Diagnostic::new(what).next("keep its state, which `delete cluster` needs"),
            ]));
        }
        Platform::Hosts => {}
    }
    let inputs = NodeInputs { cluster: state.with_leaving(&state.model), pki: keys(env, &state).await?, in_place: true };
    let mut problems = vec![];
    for (slot, answer) in ask(env, &state, &inputs).await {
        match answer {
            Ok(_) => outline.hosts.push(slot),
            Err(error) if error.here => return Err(OperationError::Node(Box::new(error))),
            Err(_) if abandon => outline.abandoned.push(slot),
            Err(error) => {
                let next = format!("bring it back; or:  {}", Suggest::Unmanage.of(name).flag("--abandon").yes());
                problems.push(Diagnostic::new(format!("host {slot} does not answer: {}", error.cause)).next(next));
            }
        }
    }
    if !problems.is_empty() {
        return Err(OperationError::Refused(problems));
    }
    let mut connection = env.reach_hosts(&state, &inputs);
    outline.duties = list_duties(&state, &connection.fleet);
    Arc::make_mut(&mut connection.fleet).machines.retain(|slot, _| outline.hosts.contains(slot));
    let site = LiveCluster { store: store.clone(), state, connection, unready: vec![] };
    Ok(Opened { store, live: Some((held, site)), outline })
}

fn list_duties(state: &State, fleet: &Fleet) -> Vec<String> {
    let cluster = &state.model;
    let mut duties = vec!["back up etcd, and upgrade or run `kubeadm certs renew all` before the certificates expire".to_owned()];
    if state.nodes.values().all(|node| node.migration == Some(Migration::All)) {
        return duties;
    }
    duties.push(format!("keep {FOLDER}, which the control plane reads, and copy it to new control-plane nodes"));
    duties.push(format!("keep {} in /etc/hosts, and add it on new nodes", cluster.api_internal_name()));
    let mut places =
        fleet.machines.values().filter_map(|machine| Some(Place { cluster, group: fleet.group_of(machine)?, machine }));
    if places.any(|place| patch_files(place).is_ok_and(|files| !files.is_empty())) {
        duties.push(format!("give `kubeadm upgrade` the flag --patches={FOLDER}/patches on each host that has this directory"));
    }
    if cluster.components.asks_for_serving_certificates() {
        duties.push("approve the kubelets' yearly requests for serving certificates, which `kubectl get csr` lists".into());
    }
    if !cluster.has_apt() {
        duties.push("replace kubeadm, kubelet and kubectl in /usr/bin by hand, because they come from a bundle".into());
    }
    if cluster.has_etcd_apart() {
        duties.push("upgrade etcd's own machines, which kubeadm leaves alone".into());
    }
    duties
}

/// The dry run.
pub async fn prepare_unmanage(env: &Env, name: &str, abandon: bool) -> Result<Unmanaged, OperationError> {
    Ok(open(env, name, abandon).await?.outline)
}

pub async fn apply_unmanage(
    env: &Env,
    name: &str,
    abandon: bool,
    events: Sink,
    stop: CancellationToken,
) -> Result<Unmanaged, OperationError> {
    let look = async |env: &Env| Box::pin(open(env, name, abandon)).await;
    env.locked(&events, &stop, look, async |run, opened| unmanage(run, opened).await).await
}

async fn unmanage(run: LockedRun<'_>, mut opened: Opened) -> Result<Unmanaged, OperationError> {
    if let Some((held, site)) = &mut opened.live {
        // First, because an update would take a host without its records for a reinstalled one.
        held.state.handover = Some(Handover::Unmanage);
        opened.store.save(held).await?;
        site.run_on_all(&run, NodeTask::Unmanage).await?;
    }
    opened.store.forget(opened.live.as_ref().map(|(held, _)| held), true).await?;
    Ok(opened.outline)
}
