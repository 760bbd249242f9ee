//! `certs rotate encryption-key`: another key for the Secrets in etcd. No phase begins before every API server is through the one before.

use std::sync::Arc;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::{Event, Sink};
use crate::cluster::Role;
use crate::diagnostic::Diagnostic;
use crate::operation::live::LiveCluster;
use crate::pki::Phase;
use crate::run::keys::set_keyring;
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// What a rotation does, or did.
#[derive(Clone, Debug, Serialize)]
pub struct Rotation {
    pub cluster: String,
    /// The name of the key that encrypts every Secret afterwards.
    pub key: String,
    /// An earlier run has begun it, or a restore has brought older Secrets back.
    pub resumes: bool,
    pub phases: Vec<Phase>,
    pub control_planes: Vec<String>,
}

/// The dry run.
pub async fn prepare_rotation(env: &Env, name: &str) -> Result<Rotation, OperationError> {
    rotation(&open(env, name).await?)
}

/// Gives also the seconds that it took.
pub async fn apply_rotation(
    env: &Env,
    name: &str,
    events: Sink,
    stop: CancellationToken,
) -> Result<(Rotation, f64), OperationError> {
    env.locked(&events, &stop, async |env: &Env| open(env, name).await, async |run, site| rotate(run, site).await).await
}

async fn rotate(run: LockedRun<'_>, mut site: LiveCluster) -> Result<(Rotation, f64), OperationError> {
    let rotation = rotation(&site)?;
    if !rotation.resumes {
        advance(&run, &mut site).await?;
    }
    while let Some(phase) = site.fleet.pki.encryption.phase() {
        (run.events)(Event::Note(format!("phase {} of {}", phase.as_str(), rotation.key)));
        let restarts = site.planes().iter().map(|slot| (NodeTask::Rekey, slot));
        let writes = site.planes().first().filter(|_| phase == Phase::Promote).map(|slot| (NodeTask::Encrypt, slot));
        for (task, slot) in restarts.chain(writes) {
            if run.stop.is_cancelled() {
                return Err(OperationError::Interrupted("the rotation was stopped; every Secret can be read".into()));
            }
            site.run(&run, task, slot).await?;
        }
        advance(&run, &mut site).await?;
    }
    Ok((rotation, run.seconds()))
}

async fn advance(run: &LockedRun<'_>, site: &mut LiveCluster) -> Result<(), OperationError> {
    let next = site.fleet.pki.encryption.advanced().map_err(OperationError::Failed)?;
    Arc::make_mut(&mut site.connection.fleet).pki = set_keyring(&site.store, run.lock, &site.fleet.pki, next).await?;
    Ok(())
}

fn rotation(site: &LiveCluster) -> Result<Rotation, OperationError> {
    let ring = &site.fleet.pki.encryption;
    Ok(Rotation {
        cluster: site.state.cluster.clone(),
        key: ring.advanced().map_err(OperationError::Failed)?.newest(),
        resumes: ring.phase().is_some(),
        phases: Phase::ALL.into_iter().filter(|phase| Some(*phase) >= ring.phase()).collect(),
        control_planes: site.planes().to_vec(),
    })
}

async fn open(env: &Env, name: &str) -> Result<LiveCluster, OperationError> {
    let site = open_whole(env, name).await?;
    if site.state.model.components.api_server.extra_args.contains_key("encryption-provider-config") {
        let what = Diagnostic::new("the spec gives the API server a custom encryption-provider-config");
        return Err(OperationError::Refused(vec![what.next("rotate the keys in that file")]));
    }
    Ok(site)
}

pub(crate) async fn open_whole(env: &Env, name: &str) -> Result<LiveCluster, OperationError> {
    let site = LiveCluster::open(env, name).await?;
    refuse_incomplete(&site)?;
    // A rotation overwrites the keys on the nodes, which may have the only copy.
    if let Some(slot) = crate::observe::keys::find_unknown_keys(&site).await? {
        return Err(OperationError::Refused(vec![crate::run::control_plane::describe_unknown_keys(&slot, name)]));
    }
    Ok(site)
}

/// Refuses a cluster in which a control-plane node would be left out: it could not work with the others afterwards.
pub(crate) fn refuse_incomplete(site: &LiveCluster) -> Result<(), OperationError> {
    let model = &site.state.model;
    let wanted: u32 = model.groups_of(Role::ControlPlane).map(|group| group.slot_count()).sum();
    if site.unready.is_empty() && site.planes().len() == wanted as usize {
        return Ok(());
    }
    let what =
        format!("a control-plane node is joining, leaving or missing: {} serve, the spec has {wanted}", site.planes().len());
    Err(OperationError::Refused(vec![Diagnostic::new(what).next(Suggest::Status.of(&model.name))]))
}
