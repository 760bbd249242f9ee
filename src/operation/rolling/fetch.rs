//! Before a hop, while everything still runs as it did: every machine is looked at, and gets what the next version is made of.
//!
//! The last control plane's `kubeadm upgrade` has kube-proxy and CoreDNS replaced on all machines at once, those included whose own upgrade
//! comes later. And whatever stops an upgrade here stops it before it is registered.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::apply::{Event, Failure, NodeInputs, Outcome, World};
use crate::cluster::{Cluster, KubernetesVersion, Packages, UpgradeBy};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::observed::Observed;
use crate::plan::Action;
use crate::recipe::Bundle;
use crate::task::NodeTask;

use super::{End, run, steps};

/// With `force` a machine that cannot be reached is passed by.
pub(super) async fn fetch(world: &Arc<World>, inputs: &Arc<NodeInputs>, observed: &Observed, force: bool) -> (Outcome, End) {
    let plan = steps::on_joined(&world.record.state(), NodeTask::Fetch, |_| true);
    let mut outcome = run::tried(world, Arc::clone(inputs), observed, &plan).await;
    if force {
        outcome.failed.retain(|failed| {
            let lost = run::is_lost(&failed.failure);
            if lost {
                (world.events)(Event::Note(format!("{} is skipped: {}", failed.action.resource, failed.failure)));
            }
            !lost
        });
    }
    let end = end_of(&outcome, |action| format!("{} cannot be upgraded", action.resource));
    (outcome, end)
}

/// Downloads on all machines at once, so that none waits for them while it is drained. A machine's own upgrade repeats what fails here.
/// The version must be registered: only an upgrade works with another kubeadm than the spec's.
pub(super) async fn preinstall(world: &Arc<World>, inputs: &Arc<NodeInputs>, observed: &Observed) -> Outcome {
    let cluster = &inputs.cluster;
    let installs = |slot: &str| {
        let group = Slot::read(slot, cluster.region()).and_then(|slot| cluster.group(&slot.group));
        let is_in_place =
            group.is_some_and(|group| group.role.has_kubelet() && group.rolling_update.upgrade == UpgradeBy::InPlace);
        is_in_place && cluster.has_apt()
    };
    let plan = steps::on_joined(&world.record.state(), NodeTask::Preinstall, installs);
    crate::apply::run(&plan, Arc::clone(world), Some(Arc::clone(inputs)), observed).await
}

/// `subject` says what the failure of an action means.
pub(super) fn end_of(outcome: &Outcome, subject: fn(&Action) -> String) -> End {
    match outcome.failed.first() {
        _ if outcome.stopped => End::Stopped,
        None => End::Done,
        Some(failed) => {
            let why = match &failed.failure {
                Failure::Node(error) => error.cause.clone(),
                other => other.to_string(),
            };
            let what = format!("{}: {why}", subject(&failed.action));
            End::Blocked(Diagnostic::new(what).next("fix that, then run the same command again"))
        }
    }
}

/// Bundles by the version that each says it holds: the registered one, then those that are given.
pub(super) fn bundles(cluster: &Cluster, given: &[PathBuf]) -> Result<BTreeMap<KubernetesVersion, PathBuf>, String> {
    let Packages::Bundle(registered) = &cluster.packages else {
        return match given.first() {
            Some(path) => {
                Err(format!("the cluster's packages come from apt, so the bundle {} would not be used", path.display()))
            }
            None => Ok(BTreeMap::new()),
        };
    };
    let read = |path: &Path| Bundle::version(path).map(|version| (version, path.to_owned()));
    let mut all: BTreeMap<_, _> = read(registered).ok().into_iter().collect();
    for path in given {
        all.extend([read(path)?]);
    }
    Ok(all)
}
