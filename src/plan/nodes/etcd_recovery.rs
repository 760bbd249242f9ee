//! An etcd that has lost its members. The first new one gets the old data before it starts: kubelets stop the pods that an API server
//! does not know.

use std::collections::BTreeSet;

use super::dead;
use super::{task, task_id};
use crate::change::{Change, Ref};
use crate::cluster::{Quorum, Role};
use crate::desired::{Leftover, Machine, ResourceId};
use crate::observed::{EtcdVolume, Instance, Observed};
use crate::plan::action::{Action, Call};
use crate::plan::aws::etcd_volumes::{await_holder, find_borrower, find_live, list_surviving};
use crate::plan::builder::{Builder, await_id, create_id, update};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::{EtcdSource, NodePhase, State, SurvivingVolume};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// The members that outlive a terminated majority, by slot, if they can be terminated without a loss. Their volumes then take part in
/// the recovery. A node that runs workloads has more to lose than its member.
pub fn list_stranded<'a>(state: &'a State, observed: &'a Observed) -> Vec<(&'a String, &'a Instance)> {
    if observed.etcd_volumes.is_empty() || state.model.groups_of(state.model.etcd_role()).any(|group| group.run_workloads) {
        return vec![];
    }
    let members = state.list_members();
    let live = Vec::from_iter(members.iter().filter_map(|(slot, node)| Some((*slot, find_live(observed, &node.instance)?))));
    let has_volumes = live.iter().all(|(_, instance)| observed.etcd_volumes.iter().any(|volume| volume.belongs_to(instance)));
    // Successors take the records of their slots.
    let voters = state.unstarted_recovery().map_or(members.len(), |recovery| recovery.members);
    let has_majority = Quorum { voters, healthy: live.len() }.is_kept();
    // `repair` begins a recovery for an only member that EC2 calls dead.
    let is_given_up = voters == 1 && state.unstarted_recovery().is_some();
    if has_volumes && (!has_majority || is_given_up) { live } else { vec![] }
}

/// Adds what the first member needs before it starts, and returns what that start waits for.
pub(crate) fn restore_first(builder: &mut Builder<'_>, first: &Machine) -> Option<ActionId> {
    if !is_lost(builder) {
        return None;
    }
    let (asked, begun) = (builder.input.options.etcd_source, builder.input.recorded.unstarted_recovery());
    let has_data =
        begun.and_then(|begun| begun.restored.as_ref()).filter(|data| builder.found.id(&first.id) == Some(&data.instance));
    let chosen = asked.or(begun.map(|begun| &begun.source));
    let (source, mut after) = match (chosen, has_data) {
        (Some(EtcdSource::Empty), Some(_)) => {
            let what = format!("{} has the restored data already", first.name);
            builder.error(what, format!("continue with it:  {}", Suggest::Update.of(&builder.input.cluster.name).yes()));
            return None;
        }
        // Its API server may have taken writes since.
        (Some(source), Some(data)) if !matches!(source, EtcdSource::Snapshot(id) if *id != data.snapshot) => {
            builder.plan.etcd_source = Some(source.clone());
            return None;
        }
        (Some(source @ (EtcdSource::Snapshot(_) | EtcdSource::Empty)), _) => (Some(source.clone()), vec![]),
        (Some(EtcdSource::Volumes(_)) | None, _) => choose_most_recent(builder),
    };
    let warning = describe(builder, source.as_ref());
    builder.plan.warnings.push(warning);
    match (&source, &builder.input.findings.snapshot_verdict) {
        (Some(EtcdSource::Snapshot(_)) | None, Some(Ok(warnings))) => builder.plan.warnings.extend(warnings.iter().cloned()),
        (Some(EtcdSource::Snapshot(_)) | None, Some(Err(refusal))) => builder.plan.errors.push(refusal.clone()),
        (Some(EtcdSource::Volumes(_) | EtcdSource::Empty), _) | (_, None) => {}
    }
    builder.plan.etcd_source.clone_from(&source);
    source.filter(|source| *source != EtcdSource::Empty)?;
    after.push(task_id(NodeTask::Prepare, &first.name));
    after.extend(builder.members.clone());
    builder.add(task(NodeTask::RestoreEtcd, &first.name, after));
    Some(task_id(NodeTask::RestoreEtcd, &first.name))
}

/// A machine that was found by its tags may still have a member, which its task finds out.
fn is_lost(builder: &Builder<'_>) -> bool {
    let state = builder.input.recorded;
    let may_be_member = |machine: &Machine| {
        machine.role == builder.input.cluster.etcd_role()
            && builder
                .found
                .id(&machine.id)
                .is_some_and(|id| state.nodes.get(&machine.name).is_none_or(|node| node.adopted || node.instance != id))
    };
    state.has_served() && (state.unstarted_recovery().is_some() || !builder.desired.machines.iter().any(may_be_member))
}

fn list_volumes<'a>(builder: &Builder<'a>) -> Vec<&'a EtcdVolume> {
    list_surviving(builder.input.observed, |instance| builder.found.instances.values().flatten().any(|one| one.id == instance.id))
}

fn choose_most_recent(builder: &mut Builder<'_>) -> (Option<EtcdSource>, Vec<ActionId>) {
    let volumes = list_volumes(builder);
    if volumes.is_empty() {
        return (builder.input.findings.newest_snapshot.clone().map(EtcdSource::Snapshot), vec![]);
    }
    let taken = BTreeSet::from_iter(volumes.iter().flat_map(|volume| &volume.attachment).map(|attachment| &attachment.device));
    let mut devices = ('g'..='z').map(|letter| format!("/dev/sd{letter}")).filter(|device| !taken.contains(device));
    let (mut surviving, mut after) = (vec![], vec![]);
    for volume in volumes {
        surviving.push(SurvivingVolume { id: volume.id.clone(), reader: attach(builder, volume, &mut devices, &mut after) });
    }
    (Some(EtcdSource::Volumes(surviving)), after)
}

/// Returns the slot and the device at which the volume can be read once `after` is done.
fn attach(
    builder: &mut Builder<'_>,
    volume: &EtcdVolume,
    devices: &mut impl Iterator<Item = String>,
    after: &mut Vec<ActionId>,
) -> Option<(String, String)> {
    if let Some(borrower) = find_borrower(volume, builder.input.observed) {
        let what = format!("etcd's volume {} is attached to {borrower}, which is not a machine of this cluster", volume.id);
        builder.error(what, "unmount and detach it, then run the same command again");
    }
    let resource = ResourceId::Leftover(Leftover::Volume, volume.id.clone());
    if builder.input.options.left_out.contains(&resource) {
        return None;
    }
    let role = builder.input.cluster.etcd_role();
    let in_zone = builder.desired.machines.iter().filter(|machine| machine.role == role && machine.slot.zone == volume.zone);
    let find_attachment =
        |machine: &Machine| volume.attachment.as_ref().filter(|at| builder.found.id(&machine.id) == Some(&at.instance));
    let reader =
        in_zone.filter(|machine| builder.will_exist(machine)).min_by_key(|machine| find_attachment(machine).is_none())?;
    // The machine finds its own volume more safely while that is the only one.
    let prepared = task_id(NodeTask::Prepare, &reader.name);
    if let Some(attachment) = find_attachment(reader) {
        after.push(prepared);
        return Some((reader.name.clone(), attachment.device.clone()));
    }
    let device = devices.next()?;
    let change = Change::AttachVolume { volume: volume.id.clone(), instance: builder.id_of(&reader.id), device: device.clone() };
    let freed = await_holder(volume, builder.input.observed);
    let mut action = update(
        ActionKind::Attach,
        resource,
        freed.into_iter().chain([Call::Change(change)]).collect(),
        format!("{} reads etcd's data", reader.name),
    );
    action.after = builder.members.iter().cloned().chain([prepared]).collect();
    after.push(action.id.clone());
    builder.add(action);
    Some((reader.name.clone(), device))
}

fn describe(builder: &Builder<'_>, source: Option<&EtcdSource>) -> String {
    let cluster = builder.input.cluster;
    let lost = match (builder.input.findings.has_lost_quorum, cluster.has_etcd_apart()) {
        (true, _) => "most members of etcd are gone",
        (false, true) => "all etcd machines are gone",
        (false, false) => "all control-plane nodes are gone",
    };
    let mut text = match source {
        Some(EtcdSource::Volumes(_)) => {
            return format!("{lost}: etcd is restored from its most recent volume, and pods keep running");
        }
        Some(EtcdSource::Snapshot(id)) => format!("{lost}: etcd is restored from the snapshot {id}, and later writes are lost"),
        Some(EtcdSource::Empty) => format!("{lost}: the new ones start with an empty etcd, and all pods are stopped"),
        None => format!(
            "{lost}, and the state store has no snapshot: the new ones start with an empty etcd, and all pods are stopped"
        ),
    };
    if !list_volumes(builder).is_empty() {
        text += "; etcd's old volumes are deleted without being read";
    }
    if cluster.schedule.as_ref().is_some_and(|schedule| schedule.to.is_some()) {
        text +=
            &format!("; if etcd.snapshot_to has a newer one, first:  {}", Suggest::EtcdImport.of(&cluster.name).operand("URL"));
    }
    text
}

/// Without a hosted zone, workers get the first API server's address at once. Its controllers give them less than a minute to report,
/// and further control-plane nodes take longer to join.
pub(crate) fn point_workers(builder: &mut Builder<'_>, first: &Machine) {
    if builder.plan.etcd_source.is_none() || builder.input.cluster.has_zone() {
        return;
    }
    for worker in builder.desired.machines.iter().filter(|machine| machine.role == Role::Node) {
        if builder.phase(worker) >= NodePhase::Joined && !builder.is_dead(&worker.name) {
            let details = vec![format!("/etc/hosts names {}", first.name)];
            builder.add(Action { details, ..task(NodeTask::Divert, &worker.name, vec![task_id(NodeTask::Init, &first.name)]) });
        }
    }
}

/// Terminates the instance, and waits until that has freed its volume.
pub fn terminate_member(slot: &str, instance: &str) -> Action {
    let terminate = Change::TerminateInstance { instance: Ref::Known(instance.to_owned()) };
    dead::end(&ResourceId::Instance(slot.to_owned()), instance, vec![Call::Change(terminate)])
}

/// A member without a quorum can still be saved and restored. So it stays until the successors among `others` run.
pub(crate) fn terminate_stranded(builder: &mut Builder<'_>, stranded: &[(&String, &Instance)], others: &[&Machine]) {
    let role = builder.input.cluster.etcd_role();
    for (slot, instance) in stranded {
        let successors = others.iter().filter(|machine| machine.role == role);
        let after = successors.flat_map(|machine| [create_id(&machine.id), await_id(&machine.id)]).collect();
        let end = Action { after, ..terminate_member(slot, &instance.id) };
        builder.members.push(end.id.clone());
        builder.add(Action { reasons: vec!["its etcd member has no quorum; its volume is kept".into()], ..end });
    }
}

/// Its last part has no action in the plan.
pub(crate) fn warn_if_unfinished(builder: &mut Builder<'_>) {
    if builder.input.recorded.etcd_recovery.is_some() && builder.plan.etcd_source.is_none() {
        let update = Suggest::Update.of(&builder.input.cluster.name).yes();
        builder.plan.warnings.push(format!("the recovery of the control plane is not finished; `{update}` finishes it"));
    }
}
