//! Before a hop, while everything still runs as it did: every machine is looked at, and gets what the next version is made of.
//!
//! The last control plane's `kubeadm upgrade` has kube-proxy and CoreDNS replaced on all machines at once, those included whose own upgrade
//! comes later. And whatever stops an upgrade here stops it before it is registered.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::apply::{Event, Failure, NodeInputs, Outcome, World};
use crate::cluster::{KubernetesVersion, Packages, Role, UpgradeBy};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::observed::Observed;
use crate::plan::{Action, Plan};
use crate::recipe::Bundle;
use crate::recipe::upgrade::restarts_once;
use crate::recorded::State;
use crate::task::NodeTask;

use crate::operation::roll::{End, run, steps};

/// With `force` a machine that cannot be reached is passed by.
pub(crate) async fn fetch(world: &Arc<World>, inputs: &Arc<NodeInputs>, observed: &Observed, force: bool) -> (Outcome, End) {
    // A machine of an Auto Scaling group has a slot only on its way out, and nothing else logs in to it.
    let cluster = &inputs.cluster;
    let is_scaled = |slot: &str| {
        Slot::read(slot, cluster.region()).is_some_and(|slot| cluster.scaled().any(|(group, ..)| group.name == slot.group))
    };
    let plan = steps::on_joined(&world.record.state(), NodeTask::Fetch, |slot| !is_scaled(slot));
    run_plan(world, inputs, observed, &plan, force).await
}

/// Takes the flags of a trial from one control-plane node after the other. This comes before any `kubeadm upgrade`, which upgrades
/// kube-proxy as soon as all API servers have one image: kube-proxy must not be newer than the minor that one of them emulates.
pub(crate) async fn end_emulation(
    world: &Arc<World>,
    inputs: &Arc<NodeInputs>,
    observed: &Observed,
    force: bool,
) -> (Outcome, End) {
    let state = world.record.state();
    let is_live = |slot: &str| {
        observed.instances.iter().any(|one| one.is_live() && state.nodes.get(slot).is_some_and(|node| node.instance == one.id))
    };
    let is_chosen = |slot: &str| Slot::role(slot, &inputs.cluster).is_some_and(Role::serves_api) && is_live(slot);
    let (plan, mut all) = (steps::on_joined(&state, NodeTask::EndTrial, is_chosen), Outcome::default());
    // The only node loses them with its one restart.
    if plan.actions.len() == 1 && restarts_once(&inputs.cluster) {
        return (all, End::Done);
    }
    for action in &plan.actions {
        let (outcome, end) =
            run_plan(world, inputs, observed, &Plan { actions: vec![action.clone()], ..plan.clone() }, force).await;
        all.append(outcome);
        if end != End::Done {
            return (all, end);
        }
    }
    (all, End::Done)
}

async fn run_plan(world: &Arc<World>, inputs: &Arc<NodeInputs>, observed: &Observed, plan: &Plan, force: bool) -> (Outcome, End) {
    let mut outcome = run::tried(world, Arc::clone(inputs), observed, plan).await;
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
pub(crate) async fn preinstall(world: &Arc<World>, inputs: &Arc<NodeInputs>, observed: &Observed) -> Outcome {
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
pub(crate) fn end_of(outcome: &Outcome, subject: fn(&Action) -> String) -> End {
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

/// Bundles by the version that each says it holds: the registered one, that of a trial, then those that are given.
pub(in crate::operation) fn list_bundles(
    state: &State,
    given: &[PathBuf],
) -> Result<BTreeMap<KubernetesVersion, PathBuf>, String> {
    let Packages::Bundle(registered) = &state.model.packages else {
        return match given.first() {
            Some(path) => {
                Err(format!("the cluster's packages come from apt, so the bundle {} would not be used", path.display()))
            }
            None => Ok(BTreeMap::new()),
        };
    };
    let read = |path: &Path| Bundle::version(path).map(|version| (version, path.to_owned()));
    let mut all: BTreeMap<_, _> = read(registered).ok().into_iter().collect();
    all.extend(state.trial.iter().filter_map(|trial| read(trial.bundle.as_ref()?).ok()));
    for path in given {
        all.extend([read(path)?]);
    }
    Ok(all)
}
