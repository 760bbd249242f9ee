//! `adopt`: a state for a cluster that plain kubeadm has set up. Nothing restarts.
//!
//! The keys are stored first, then the state, and only then are the hosts claimed. So the same command continues at any point.

mod health;
mod survey;
pub(crate) mod unmanage;

use std::collections::BTreeMap;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use self::survey::{Survey, survey_cluster};
use crate::apply::Sink;
use crate::cluster::Platform;
use crate::diagnostic::Diagnostic;
use crate::operation::etcd::take_snapshot;
use crate::operation::live::LiveCluster;
use crate::recorded::{Handover, Run};
use crate::run::keys::restore_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::Lockable;
use crate::run::{Env, OperationError, SpecFile};
use crate::store::{ClusterStore, Held};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// What an adoption does, or did.
#[derive(Debug, Default, Serialize)]
pub struct Adoption {
    pub cluster: String,
    /// Where the state is.
    pub state: String,
    /// By slot, what the first update changes.
    pub hosts: BTreeMap<String, Vec<String>>,
    pub encrypts_secrets: bool,
    /// The API does not answer, as with expired certificates.
    pub is_api_silent: bool,
    /// An earlier run has done all of it.
    pub was_adopted: bool,
    pub snapshot: Option<String>,
    pub warnings: Vec<String>,
}

struct Opened {
    store: ClusterStore,
    held: Option<Held>,
    /// `None`: an earlier run has adopted it.
    survey: Option<Survey>,
}

impl Lockable for Opened {
    fn store(&self) -> &ClusterStore {
        &self.store
    }
}

fn refuse(what: impl Into<String>, next: impl Into<String>) -> OperationError {
    OperationError::Refused(vec![Diagnostic::new(what).next(next)])
}

async fn open(env: &Env, spec: &SpecFile) -> Result<Opened, OperationError> {
    let name = &spec.cluster.name;
    match spec.cluster.platform {
        Platform::Ec2(_) => return Err(refuse("only a spec of hosts can be adopted", "write one with `import kubeadm`")),
        Platform::Hosts => {}
    }
    let store = env.store(name)?;
    let held = store.load().await?;
    match held.as_ref().map(|held| (&held.state, held.state.handover)) {
        None => drop(store.refuse_foreign().await?),
        Some((_, Some(Handover::Adopt))) => {}
        Some((_, Some(Handover::Unmanage))) => {
            return Err(refuse(format!("`unmanage` of {name} is not finished"), Suggest::Unmanage.of(name).yes().to_string()));
        }
        Some((state, None)) if state.is_migrating() && state.model == spec.cluster => {
            return Ok(Opened { store, held, survey: None });
        }
        Some((_, None)) => return Err(OperationError::Exists { name: name.clone(), location: env.objects.location() }),
    }
    let survey = Box::pin(survey_cluster(env, &store, &spec.cluster, held.as_ref().map(|held| &held.state))).await?;
    Ok(Opened { store, held, survey: Some(survey) })
}

fn describe_earlier(store: &ClusterStore) -> Adoption {
    Adoption { cluster: store.cluster().into(), state: store.location(), was_adopted: true, ..Adoption::default() }
}

/// The dry run.
pub async fn prepare_adoption(env: &Env, spec: &SpecFile) -> Result<Adoption, OperationError> {
    let Opened { store, survey, .. } = open(env, spec).await?;
    Ok(survey.map_or_else(|| describe_earlier(&store), |survey| survey.adoption))
}

pub async fn apply_adoption(
    env: &Env,
    spec: &SpecFile,
    events: Sink,
    stop: CancellationToken,
) -> Result<Adoption, OperationError> {
    let look = async |env: &Env| open(env, spec).await;
    env.locked(&events, &stop, look, async |run, opened| Box::pin(adopt(run, opened, spec)).await).await
}

async fn adopt(run: LockedRun<'_>, opened: Opened, spec: &SpecFile) -> Result<Adoption, OperationError> {
    let Opened { store, held, survey } = opened;
    let Some(Survey { mut state, pki, mut adoption }) = survey else { return Ok(describe_earlier(&store)) };
    store.refuse_public().await?;
    restore_pki(&run.env, &store, run.lock, &pki).await?;

    state.revise(run.env.origin(store.add_revision(&spec.bytes).await?));
    state.applied = state.revision;
    let mut held = match held {
        Some(held) => held,
        None => store.first(state.clone()).await?,
    };
    held.state = state;
    run.lock.check().await?;
    store.save(&mut held).await?;
    store.set_spec(Some(run.lock)).await?;

    let site = LiveCluster::open(&run.env, &spec.cluster.name).await?;
    site.run_on_all(&run, NodeTask::Adopt).await?;
    match take_snapshot(&run, &site, None, Some("when the cluster was adopted".into())).await {
        Ok(report) => {
            adoption.snapshot = Some(report.snapshot.id);
            adoption.warnings.extend(report.warnings);
        }
        Err(OperationError::NoEtcd { .. }) if adoption.is_api_silent => adoption.warnings.push(NO_SNAPSHOT.into()),
        Err(error) => return Err(error),
    }

    held.state.handover = None;
    held.state.last_run = Some(Run { finished: true, ..run.env.begin(0) });
    run.lock.check().await?;
    store.save(&mut held).await?;
    Ok(adoption)
}

const NO_SNAPSHOT: &str = "etcd does not answer, so there is no snapshot until the first update; each control-plane node has a copy \
                           of its data in /var/lib/kubewright/adopted";
