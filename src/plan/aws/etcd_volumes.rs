//! The volumes of etcd's members. Each is launched with its instance, so only its growth and its end need actions.

use super::retag;
use crate::change::{Change, Ref};
use crate::desired::machines::names_etcd_volume;
use crate::desired::{Leftover, ResourceId, tags};
use crate::observed::{EtcdVolume, Instance, Observed};
use crate::plan::ActionKind;
use crate::plan::action::{Action, Call, Plan, Until};
use crate::plan::builder::{Builder, update};
use crate::plan::deletion::leftovers;
use crate::plan::nodes::dead;
use crate::recorded::State;

pub fn list_surviving(observed: &Observed, lives: impl Fn(&Instance) -> bool) -> Vec<&EtcdVolume> {
    let is_in_use = |volume: &EtcdVolume| observed.instances.iter().any(|one| volume.belongs_to(one) && lives(one));
    let mut surviving = Vec::from_iter(observed.etcd_volumes.iter().filter(|volume| !is_in_use(volume)));
    surviving.sort_by_key(|volume| &volume.id);
    surviving
}

/// The instance outside of the cluster to which somebody has attached a volume.
pub(crate) fn find_borrower<'v>(volume: &'v EtcdVolume, observed: &Observed) -> Option<&'v str> {
    volume.instance().filter(|id| observed.instances.iter().all(|one| one.id != *id))
}

pub(crate) fn find_live<'o>(observed: &'o Observed, id: &str) -> Option<&'o Instance> {
    observed.instances.iter().find(|one| one.id == id && one.is_live())
}

/// On a faulty host an instance stays in `shutting-down` with its volume, until this wait forces it off.
pub(crate) fn await_holder(volume: &EtcdVolume, observed: &Observed) -> Option<Call> {
    let holder = observed.instances.iter().find(|one| volume.instance() == Some(&one.id) && !one.is_live())?;
    Some(Call::Wait(Until::InstanceTerminatedFirst, Ref::Known(holder.id.clone())))
}

fn find_own<'a>(builder: &Builder<'a>, instance: &Instance) -> Option<&'a EtcdVolume> {
    builder.input.observed.etcd_volumes.iter().find(|volume| volume.belongs_to(instance))
}

/// The state records no volumes, so only their tags outlive their instances.
fn warn_of_untagged(plan: &mut Plan, state: &State, observed: &Observed) {
    for (slot, node) in state.list_members() {
        let Some(instance) = find_live(observed, &node.instance) else { continue };
        let has_volume = instance.tags.get(tags::MADE_FROM).is_some_and(|tag| names_etcd_volume(tag));
        if has_volume && !observed.etcd_volumes.iter().any(|volume| volume.belongs_to(instance)) {
            let command = retag::suggest_tagging(&state.region, &instance.attached.join(" "), &instance.tags);
            plan.warnings.push(format!(
                "etcd's volume of {slot} has lost its tags, so no recovery or delete finds it; first restore them:  {command}"
            ));
        }
    }
}

/// A volume grows in place, which needs no working etcd. A timer on its machine then grows the file system.
pub(crate) fn follow_spec(builder: &mut Builder<'_>) {
    let Some(size_gib) = builder.input.cluster.etcd_volume.as_ref().map(|volume| volume.size_gib) else { return };
    warn_of_untagged(&mut builder.plan, builder.input.recorded, builder.input.observed);
    for (slot, _) in builder.input.recorded.list_members() {
        let Some(instance) = dead::first(builder.found, &ResourceId::Instance(slot.clone())) else { continue };
        let Some(volume) = find_own(builder, instance) else { continue };
        let Some(size) = volume.size_gib.filter(|size| *size < size_gib) else { continue };
        let calls = vec![Call::Change(Change::GrowVolume { volume: Ref::Known(volume.id.clone()), size_gib })];
        let resource = ResourceId::Leftover(Leftover::Volume, volume.id.clone());
        let details = vec![format!("~ {size} GiB -> {size_gib} GiB; its file system follows within a minute")];
        builder.add(Action { details, ..update(ActionKind::Update, resource, calls, format!("of etcd on {slot}")) });
    }
}

/// The spec's size, if the instance's volume has it or is about to get it. After a refusal by EC2, the machine needs a roll.
pub(crate) fn find_grown_size(builder: &Builder<'_>, instance: &Instance) -> Option<u32> {
    let (wanted, size) = (builder.input.cluster.etcd_volume.as_ref()?.size_gib, find_own(builder, instance)?.size_gib?);
    let is_first_attempt = builder.applied_or_begun().etcd_volume.as_ref().is_some_and(|applied| applied.size_gib != wanted);
    (size == wanted || (size < wanted && is_first_attempt)).then_some(wanted)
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
        let calls = detach
            .map(Call::Change)
            .or(await_holder(volume, observed))
            .into_iter()
            .chain([leftovers::delete(Leftover::Volume, &volume.id)])
            .collect();
        leftovers::action(Leftover::Volume, &volume.id, calls, "its etcd member was replaced".into(), &[])
    };
    unused.into_iter().map(delete).collect()
}

pub(crate) fn delete_all(plan: &mut Plan, state: &State, observed: &Observed) {
    warn_of_untagged(plan, state, observed);
    let machines = leftovers::ids(plan, |resource| matches!(resource, ResourceId::Instance(_)));
    for volume in &observed.etcd_volumes {
        let calls = vec![leftovers::delete(Leftover::Volume, &volume.id)];
        plan.actions.push(leftovers::action(Leftover::Volume, &volume.id, calls, "of etcd".into(), &machines));
    }
}
