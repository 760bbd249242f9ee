//! The machines whose disks a rolling update or an upgrade gives up, and the local PVs on them.

use std::collections::BTreeSet;

use super::observer::is_selected;
use super::rollout::Rollout;
use super::way::Way;
use crate::cluster::{Cluster, InstanceGroup, Role};
use crate::desired::tags;
use crate::observed::Observed;
use crate::operation::volumes::{Losses, find_losses};
use crate::recorded::State;
use crate::run::Env;

fn list_instances(cluster: &Cluster, observed: &Observed, is_meant: impl Fn(&InstanceGroup) -> bool) -> BTreeSet<String> {
    let is_meant = |name: &str| cluster.group(name).is_some_and(&is_meant);
    let counted =
        observed.instances.iter().filter(|one| one.is_live() && one.tags.get(tags::GROUP).is_some_and(|name| is_meant(name)));
    let scaled = observed.scaling_groups.iter().filter(|group| is_meant(group.instance_group())).flat_map(|group| &group.members);
    counted.map(|instance| instance.id.clone()).chain(scaled.map(|member| member.id.clone())).collect()
}

/// The plan of an update has asked about dead control-plane nodes already.
pub(super) async fn of_roll(env: &Env, state: &State, rollout: &Rollout) -> Losses {
    if rollout.refreshes() || rollout.request.abort || rollout.request.dead {
        return Losses::default();
    }
    let mut leaving = list_instances(&rollout.cluster, &rollout.observed, |group| is_selected(rollout, group));
    leaving.retain(|instance| rollout.behind.contains_key(instance));
    Box::pin(find_losses(env, state, &rollout.observed, &leaving)).await
}

pub(super) async fn of_upgrade(env: &Env, state: &State, observed: &Observed, way: &Way) -> Losses {
    let Some(to) = way.hops.last() else { return Losses::default() };
    let is_replaced = |group: &InstanceGroup| {
        group.role == Role::Node && way.view.groups.iter().any(|one| one.name == group.name && one.replace)
    };
    let mut leaving = list_instances(&state.model, observed, is_replaced);
    for upgraded in way.view.machines.iter().filter(|machine| machine.kubelet == Some(*to)) {
        leaving.remove(&upgraded.instance);
    }
    Box::pin(find_losses(env, state, observed, &leaving)).await
}
