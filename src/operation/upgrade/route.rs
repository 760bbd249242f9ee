//! The hops of an upgrade, and what the cluster says about each of them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use super::apis::{self, ApiUses};
use super::etcd::{Patch, patches};
use super::fetch::list_bundles;
use super::runtimes::{RuntimeSupport, ask_runtimes};
use super::{UpgradeRequest, rollout};
use crate::apply::NodeInputs;
use crate::cluster::trial::TrialPhase;
use crate::cluster::{Cluster, KubernetesVersion};
use crate::diagnostic::Diagnostic;
use crate::inspect::Query;
use crate::observed::Observed;
use crate::operation::roll::observer::{Memory, Observer};
use crate::operation::roll::view;
use crate::pki::Pki;
use crate::plan::limited::with_permitted;
use crate::plan::limited_workers::with_worker_counts;
use crate::recorded::State;
use crate::rolling::View;
use crate::rolling::upgrade::course;
use crate::run::opened::Opened;
use crate::run::unfinished::refuse_during;
use crate::run::{Env, Operation, OperationError};

/// The versions that an upgrade passes through, and the observations that they were chosen from.
pub(crate) struct UpgradeRoute {
    pub hops: Vec<KubernetesVersion>,
    pub applied: KubernetesVersion,
    pub bundles: BTreeMap<KubernetesVersion, PathBuf>,
    pub apis: ApiUses,
    pub runtimes: RuntimeSupport,
    /// The release of the pod network that runs.
    network: Option<String>,
    charts: Result<String, String>,
    /// One for each hop.
    pub patches: Vec<Patch>,
    pub view: View,
}

impl UpgradeRoute {
    /// Warns of software on the machines that may not support this version.
    pub fn warn(&self, cluster: &Cluster, to: KubernetesVersion) -> Vec<String> {
        let network =
            self.network.as_ref().and_then(|runs| crate::plan::nodes::pod_network::warn_of_untested_hop(cluster, runs, to));
        let addons = super::addon_ranges::list_warnings(cluster, &self.charts, to);
        self.runtimes.warn(to).into_iter().chain(network).chain(addons).collect()
    }

    /// Says why this hop must not begin: a removed API is in use, or a runtime is too old. A hop that has begun is never blocked.
    pub(crate) fn find_blocker(&self, number: usize, registered: &Cluster, force: bool) -> Option<Diagnostic> {
        let to = *self.hops.get(number)?;
        if force || to == registered.kubernetes {
            return None;
        }
        apis::stop(&self.apis.gone(&self.hops, number), to).or_else(|| self.runtimes.refuse(&registered.name, to))
    }

    /// The patch of etcd that this hop requires.
    pub(crate) fn patch(&self, number: usize) -> Patch {
        self.patches.get(number).cloned().unwrap_or_default()
    }
}

/// Finds the route of an upgrade, or says why there is none. It changes nothing.
pub(crate) async fn find_route(
    env: &Env,
    opened: &Opened,
    request: &UpgradeRequest,
    pki: Pki,
    observed: &Observed,
    state: &State,
) -> Result<UpgradeRoute, OperationError> {
    let cluster = &state.model;
    let Some(applied) = &state.applied_model else {
        return Err(OperationError::NotApplied { cluster: cluster.name.clone(), revision: state.revision });
    };
    // An upgrade changes the version and the packages, so these may differ from the applied spec.
    let same = Cluster { kubernetes: cluster.kubernetes, packages: cluster.packages.clone(), ..applied.clone() };
    let same = if state.is_upgrading() { with_worker_counts(&with_permitted(&same, cluster), cluster) } else { same };
    if same != *cluster {
        return Err(OperationError::NotApplied { cluster: cluster.name.clone(), revision: state.revision });
    }
    let no_way = |why| OperationError::NoWay { cluster: cluster.name.clone(), to: request.to, why };
    if state.open_trial().is_some_and(|trial| trial.phase != TrialPhase::Running || trial.kubernetes != request.to) {
        refuse_during(Operation::Trial, &opened.store, state).await?;
    }
    let bundles = list_bundles(state, &request.bundles).map_err(OperationError::Failed)?;
    let known: Vec<KubernetesVersion> = bundles.keys().copied().collect();
    // An impossible route is refused before any machine is asked.
    let from = state.downgrading_from.unwrap_or(applied.kubernetes);
    course(cluster, from, None, request.to, &request.via, &known).map_err(no_way)?;
    let rollout = rollout(cluster, request, (cluster.kubernetes, None), observed.clone())?;
    crate::operation::roll::refusals::refuse_other_runtimes(&rollout, state)?;
    let inputs = Arc::new(NodeInputs { cluster: cluster.clone(), pki, in_place: true });
    let observer = Observer { env, cloud: Arc::clone(&opened.cloud), nodes: env.nodes(Arc::clone(&opened.cloud)), inputs };
    let mut memory = Memory::default();
    let seen = observer.look(&rollout, state, &mut memory).await?;
    let mut view = view::view(&rollout, state, &seen, &mut memory, crate::operation::roll::observer::now(env));
    view.downgrading_from = state.downgrading_from_with(request.to);
    let oldest = view.machines.iter().flat_map(|machine| machine.kubelet.into_iter().chain(machine.api)).min();
    let mut hops = course(cluster, from, oldest, request.to, &request.via, &known).map_err(no_way)?;
    // A downgrade that was reversed must be finished too, although its versions are equal.
    hops.extend((hops.is_empty() && state.is_upgrading()).then_some(cluster.kubernetes));
    let apis = if hops.is_empty() { ApiUses::default() } else { apis::asked(&observer, state, &seen).await };
    let runtimes = ask_runtimes(&observer, state, &seen, &hops).await;
    let patches = patches(&view, cluster, &hops, &bundles, request.force);
    let network = crate::observe::updates::ask_network_release(env, state).await;
    let charts = crate::run::control_plane::ask(env, state, Some(observed), Query::Charts, 60).await;
    let applied = view.downgrading_from.unwrap_or(from);
    Ok(UpgradeRoute { hops, applied, bundles, apis, runtimes, network, charts, patches, view })
}
