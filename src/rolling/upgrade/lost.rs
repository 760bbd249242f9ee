//! A machine that is lost after an upgrade has begun. No update may replace it until the upgrade is finished, so `--force` continues without it.

use crate::cluster::Quorum;
use crate::rolling::gate::{self, member_of};
use crate::rolling::{Decision, Machine, Stage, Step, View, Work, failed, in_work};
use crate::suggestion::Suggest;

/// `None`: no such machine is left.
pub(in crate::rolling) fn remove_lost(view: &View) -> Option<Decision> {
    let to = view.to.filter(|_| view.is_registered)?;
    let is_in_place = |machine: &&Machine| view.groups.get(machine.group).is_some_and(|group| !group.replace);
    // While it is worked on, a lost machine is shown in its former stage.
    let is_lost =
        |machine: &&Machine| machine.stage == Stage::Lost || matches!(machine.work, Some(Work::RemoveMember(_) | Work::Clear));
    let lost = view.machines.iter().filter(is_in_place).find(is_lost)?;
    if let Some((machine, work)) = view.machines.iter().find_map(|machine| Some((machine, machine.work.as_ref()?))) {
        return Some(in_work(view, machine, work));
    }
    let is_plane = |machine: &Machine| view.groups.get(machine.group).is_some_and(|group| group.control_plane);
    let what = format!("{} is gone", lost.slot);
    Some(if !view.machines.iter().any(|machine| is_plane(machine) && machine.is_live()) {
        Decision::blocked(what, format!("{} shows how the control plane is replaced", Suggest::Update.of_this_cluster()))
    } else if !view.force {
        Decision::blocked(
            what,
            format!(
                "finish without it, and replace it afterwards:  {}",
                Suggest::Upgrade.of_this_cluster().option("--to", to).flag("--force").yes()
            ),
        )
    } else if view.is_stuck(lost) {
        failed(view, lost)
    } else {
        forget(view, lost)
    })
}

/// Its etcd member goes before its record.
fn forget(view: &View, lost: &Machine) -> Decision {
    let step = |work| Decision::Do(Step { slot: lost.slot.clone(), group: lost.group, work });
    let Some(members) = &view.members else { return gate::wait_for_member_list(view) };
    match (member_of(members, lost), Quorum::of(members)) {
        (None, _) => step(Work::Clear),
        (Some(member), quorum) if quorum.is_kept() => step(Work::RemoveMember(member.id.clone())),
        (Some(_), quorum) => gate::no_quorum(lost, quorum, "goes"),
    }
}
