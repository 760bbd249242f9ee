//! What keeps a roll from beginning.

use super::RollRequest;
use super::rollout::Rollout;
use crate::cluster::{Cluster, InstanceGroup, Packages, Role};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::operation::machine::find;
use crate::plan::{Plan, unset_variable};
use crate::recipe::Bundle;
use crate::recipe::runtime::upstream::find_unbundled_runtime;
use crate::recorded::{NodePhase, State};
use crate::run::control_plane::has_registered_version;
use crate::run::opened::Opened;
use crate::run::unfinished::refuse_during;
use crate::run::{Env, Operation, OperationError};
use crate::suggestion::Suggest;
use crate::task::Needs;

/// What the survey has found.
pub(crate) fn refuse_hosts(plan: &Plan) -> Result<(), OperationError> {
    if plan.on_hosts && !plan.errors.is_empty() { Err(OperationError::Refused(plan.errors.clone())) } else { Ok(()) }
}

/// A machine must not be launched, or drained, for steps that then cannot be sent.
pub(in crate::operation) fn refuse_new_instances(cluster: &Cluster) -> Result<(), OperationError> {
    let mut errors = unset(cluster, &[Needs::Customization, Needs::Leaving]);
    errors.extend(find_unbundled_runtime(cluster));
    refuse(errors)
}

/// A new machine of these groups gets the logins of registries over SSH. One of an Auto Scaling group finds them in its bootstrap data.
pub(in crate::operation) fn refuse_missing_logins(
    cluster: &Cluster,
    is_replaced: impl Fn(&InstanceGroup) -> bool,
) -> Result<(), OperationError> {
    let needs_logins = |group: &InstanceGroup| {
        group.role != Role::Bastion && group.scaling().is_none() && group.slot_count() > 0 && is_replaced(group)
    };
    if cluster.groups.iter().any(needs_logins) { refuse(unset(cluster, &[Needs::Registries])) } else { Ok(()) }
}

/// A host that changes its runtime gets its mirrors and the images of the bundle again.
pub(crate) fn refuse_runtime_change(cluster: &Cluster) -> Result<(), OperationError> {
    let mut errors = unset(cluster, &[Needs::Registries]);
    errors.extend(find_unbundled_runtime(cluster));
    if let Packages::Bundle(directory) = &cluster.packages
        && let Err(why) = Bundle::version(directory)
    {
        errors.push(Diagnostic::new(format!("no host can change its runtime: {why}")).next("give its path: --bundle DIR"));
    }
    refuse(errors)
}

/// An upgrade in place sets a machine up for the runtime of its group.
pub(crate) fn refuse_other_runtimes(rollout: &Rollout, state: &State) -> Result<(), OperationError> {
    let serving = state.nodes.iter().filter(|(_, node)| node.phase.serves());
    let is_replaced = |slot: &str| {
        let group = Slot::read(slot, &state.region).and_then(|slot| rollout.cluster.group(&slot.group));
        group.is_some_and(crate::operation::upgrade::is_replaced)
    };
    let other = serving.map(|(slot, _)| slot).find(|slot| !is_replaced(slot) && rollout.changes_runtime(state, slot));
    refuse(Vec::from_iter(other.map(|slot| {
        Diagnostic::new(format!("{slot} does not have the container runtime of its group yet"))
            .next(format!("first:  {}", Suggest::RollingUpdate.of(&state.cluster).yes()))
    })))
}

fn unset(cluster: &Cluster, wanted: &[Needs]) -> Vec<Diagnostic> {
    let unset = crate::recipe::secrets::list_unreadable(cluster).into_iter().filter(|(needs, _)| wanted.contains(needs));
    unset.map(|(_, what)| unset_variable(&what)).collect()
}

fn refuse(errors: Vec<Diagnostic>) -> Result<(), OperationError> {
    if errors.is_empty() { Ok(()) } else { Err(OperationError::Refused(errors)) }
}

/// No control plane has served yet: there is no etcd that could say who may go.
pub(crate) fn refuse_unborn(state: &State) -> Result<(), OperationError> {
    match state.nodes.values().any(|node| node.phase >= NodePhase::Serving) {
        true => Ok(()),
        false => Err(OperationError::NotApplied { cluster: state.cluster.clone(), revision: state.revision }),
    }
}

/// A roll asks etcd before each step, so only an update can begin a new one.
pub(crate) fn refuse_lost_control_plane(state: &State, observed: &crate::observed::Observed) -> Result<(), OperationError> {
    let lost = Diagnostic::new("no working control-plane node is left").next(Suggest::Update.of(&state.cluster));
    refuse(Vec::from_iter(crate::plan::limited::has_lost_control_plane(state, observed).then_some(lost)))
}

/// A replacement would terminate a machine that is drained for its patches, and patches would bring back one that is being replaced.
pub(crate) async fn refuse_other_kind(opened: &Opened, request: &RollRequest) -> Result<(), OperationError> {
    if request.patch != opened.state.is_patching() && !request.abort && request.instance.is_none() {
        refuse_during(Operation::RollingUpdate, &opened.store, &opened.state).await?;
    }
    Ok(())
}

/// During an upgrade only a single worker can be replaced, and only once the control plane has the version that its successor gets.
pub(crate) async fn refuse_during_upgrade(env: &Env, opened: &Opened, machine: Option<&str>) -> Result<(), OperationError> {
    let (Some(limit), state) = (&opened.limit, &opened.state) else { return Ok(()) };
    // The state records no members of Auto Scaling groups, and those are workers.
    let is_worker = |typed| find(state, typed).ok().is_none_or(|(slot, _)| Slot::role(slot, &state.model) == Some(Role::Node));
    let mut refusal = limit.refusal.clone();
    if machine.is_some_and(is_worker) {
        if Box::pin(has_registered_version(env, state, None)).await {
            return Ok(());
        }
        refusal.what += "; a worker can be replaced once the control plane is upgraded";
    }
    Err(OperationError::Unfinished(refusal))
}

/// Names and roles that the cluster has, and numbers of machines that can be rolled.
pub(crate) fn check(cluster: &Cluster, request: &RollRequest) -> Result<(), OperationError> {
    let groups: Vec<String> =
        cluster.groups.iter().filter(|group| group.role.has_kubelet() || request.patch).map(|group| group.name.clone()).collect();
    let unknown = |kind, name: &String, known: Vec<String>| {
        Err(OperationError::UnknownGroup { cluster: cluster.name.clone(), kind, name: name.clone(), known })
    };
    if let Some(name) = request.groups.iter().find(|name| !groups.contains(name)) {
        return unknown("instance group", name, groups);
    }
    let others = [cluster.has_etcd_apart().then_some("etcd"), (request.patch && cluster.has_bastion()).then_some("bastion")];
    let roles: Vec<String> =
        ["control-plane", "node"].into_iter().chain(others.into_iter().flatten()).map(str::to_owned).collect();
    if let Some(role) = request.roles.iter().find(|role| !roles.contains(role)) {
        return unknown("instance group of the role", role, roles);
    }
    let left_out = |group: &&InstanceGroup| {
        request.groups.contains(&group.name) && !request.roles.iter().any(|role| role == group.role.as_str())
    };
    match cluster.groups.iter().filter(|_| !request.roles.is_empty()).find(left_out) {
        Some(group) => Err(OperationError::OtherRole { group: group.name.clone(), role: group.role.as_str() }),
        None => Ok(()),
    }
}
