//! The machines that a rolling update or an upgrade replaces, and the local PVs that are lost with their disks.

use std::collections::BTreeSet;

use super::observer::is_selected;
use super::rollout::Rollout;
use crate::cluster::{Cluster, InstanceGroup, Role};
use crate::desired::tags;
use crate::observed::Observed;
use crate::operation::update::volumes::{Losses, find_losses};
use crate::operation::upgrade::route::UpgradeRoute;
use crate::recorded::State;
use crate::run::Env;

fn list_instances(cluster: &Cluster, observed: &Observed, includes: impl Fn(&InstanceGroup) -> bool) -> BTreeSet<String> {
    let includes = |name: &str| cluster.group(name).is_some_and(&includes);
    let standalone =
        observed.instances.iter().filter(|one| one.is_live() && one.tags.get(tags::GROUP).is_some_and(|name| includes(name)));
    let scaled = observed.scaling_groups.iter().filter(|group| includes(group.instance_group())).flat_map(|group| &group.members);
    standalone.map(|instance| instance.id.clone()).chain(scaled.map(|member| member.id.clone())).collect()
}

/// Finds the local PVs that a rolling update loses. Those of dead control-plane nodes are left to the plan of the update.
pub(crate) async fn find_for_roll(env: &Env, state: &State, rollout: &Rollout) -> Losses {
    if rollout.refreshes() || rollout.request.abort || rollout.request.dead {
        return Losses::default();
    }
    let mut leaving = list_instances(&rollout.cluster, &rollout.observed, |group| is_selected(rollout, group));
    leaving.retain(|instance| rollout.behind.contains_key(instance));
    Box::pin(find_losses(env, state, &rollout.observed, &leaving)).await
}

/// Finds the local PVs that an upgrade loses by replacing workers.
pub(crate) async fn find_for_upgrade(env: &Env, state: &State, observed: &Observed, route: &UpgradeRoute) -> Losses {
    let Some(to) = route.hops.last() else { return Losses::default() };
    let is_replaced = |group: &InstanceGroup| {
        group.role == Role::Node && route.view.groups.iter().any(|one| one.name == group.name && one.replace)
    };
    let mut leaving = list_instances(&state.model, observed, is_replaced);
    for upgraded in route.view.machines.iter().filter(|machine| machine.kubelet == Some(*to)) {
        leaving.remove(&upgraded.instance);
    }
    Box::pin(find_losses(env, state, observed, &leaving)).await
}
