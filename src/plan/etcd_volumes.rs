//! Volumes that have outlived their etcd members. Each is launched with its instance, so only its end needs an action.

use super::action::{Action, Call, Plan};
use super::leftovers;
use crate::change::{Change, Ref};
use crate::desired::{Leftover, ResourceId};
use crate::observed::{EtcdVolume, Instance, Observed};
use crate::recorded::State;

pub fn list_surviving(observed: &Observed, lives: impl Fn(&Instance) -> bool) -> Vec<&EtcdVolume> {
    let is_in_use = |volume: &EtcdVolume| observed.instances.iter().any(|one| volume.belongs_to(one) && lives(one));
    let mut surviving = Vec::from_iter(observed.etcd_volumes.iter().filter(|volume| !is_in_use(volume)));
    surviving.sort_by_key(|volume| &volume.id);
    surviving
}

/// The instance outside of the cluster to which somebody has attached a volume.
pub(super) fn find_borrower<'v>(volume: &'v EtcdVolume, observed: &Observed) -> Option<&'v str> {
    volume.instance().filter(|id| observed.instances.iter().all(|one| one.id != *id))
}

pub(super) fn find_live<'o>(observed: &'o Observed, id: &str) -> Option<&'o Instance> {
    observed.instances.iter().find(|one| one.id == id && one.is_live())
}

/// Deletes nothing while a member is missing: its volume may have writes that no other has.
pub fn delete_unused(state: &State, observed: &Observed) -> Vec<Action> {
    let mut unused = list_surviving(observed, Instance::is_live);
    unused.retain(|volume| find_borrower(volume, observed).is_none());
    if unused.is_empty() || state.etcd_recovery.is_some() {
        return vec![];
    }
    let members = state.list_members();
    if members.is_empty() || members.iter().any(|(_, node)| find_live(observed, &node.instance).is_none()) {
        return vec![];
    }
    let delete = |volume: &EtcdVolume| {
        let reader = volume.instance().and_then(|id| find_live(observed, id));
        let detach =
            reader.map(|reader| Change::DetachVolume { volume: volume.id.clone(), instance: Ref::Known(reader.id.clone()) });
        let calls = detach.map(Call::Change).into_iter().chain([leftovers::delete(Leftover::Volume, &volume.id)]).collect();
        leftovers::action(Leftover::Volume, &volume.id, calls, "its etcd member was replaced".into(), &[])
    };
    unused.into_iter().map(delete).collect()
}

pub(super) fn delete_all(plan: &mut Plan, observed: &Observed) {
    let machines = leftovers::ids(plan, |resource| matches!(resource, ResourceId::Instance(_)));
    for volume in &observed.etcd_volumes {
        let calls = vec![leftovers::delete(Leftover::Volume, &volume.id)];
        plan.actions.push(leftovers::action(Leftover::Volume, &volume.id, calls, "of etcd".into(), &machines));
    }
}
