//! etcd's own machines: before all others, one at a time, and only while every other member is healthy.

use crate::cluster::policy::etcd::is_short;
use crate::rolling::upgrade::SETTLED;
use crate::rolling::{Decision, Health, Machine, Member, PATIENCE, Stage, Step, View, Work, in_work};

const MEND: &str = "kubewright etcd status names what is wrong; kubewright update --yes replaces a machine that is dead";

pub(super) fn next(view: &View) -> Decision {
    let all = || view.machines.iter().filter(|machine| view.is_of_etcd(machine));
    let step = |machine: &Machine, work| Decision::Do(Step { slot: machine.slot.clone(), group: machine.group, work });
    if let Some((machine, work)) = all().find_map(|machine| Some((machine, machine.work.as_ref()?))) {
        return in_work(view, machine, work);
    }
    if let Some(machine) = all().find(|machine| view.is_stuck(machine)) {
        return super::failed(view, machine);
    }
    if let Some(retired) = all().find(|machine| machine.drained && !view.refreshes) {
        return step(retired, Work::Replace);
    }
    let is_due = |machine: &&Machine| view.to.map_or_else(|| view.is_asked(machine), |to| machine.kubelet < Some(to));
    let lacks_patch = |machine: &Machine| {
        view.etcd.zip(member(view, machine).and_then(|member| member.version)).is_some_and(|(least, has)| is_short(has, least))
    };
    // One that a killed run left ill comes first, all have their patch before one gets the next minor, and the leader goes last.
    let leads = |machine: &Machine| member(view, machine).is_some_and(|member| member.leader);
    let target =
        all().filter(is_due).min_by_key(|machine| (is_well(view, machine), !lacks_patch(machine), leads(machine), &machine.slot));
    if target.is_none() && (view.to.is_none() || view.force) {
        return Decision::Done;
    }
    // A member that does not tell its version may lack the patch.
    let others = all().filter(|machine| {
        view.etcd.is_some() || target.is_none_or(|target| target.slot != machine.slot || target.stage != Stage::Joined)
    });
    if let Some(wait) = others.into_iter().find_map(|machine| unwell(view, machine)) {
        return wait;
    }
    let Some(target) = target else { return Decision::Done };
    match view.to {
        None if !view.refreshes => step(target, Work::Replace),
        _ if view.snapshot.as_ref() != Some(&target.instance) => step(target, Work::Snapshot),
        None => step(target, Work::Refresh),
        Some(_) if lacks_patch(target) => step(target, Work::PatchEtcd),
        Some(to) => step(target, Work::UpgradeEtcd { to }),
    }
}

fn member<'a>(view: &'a View, machine: &Machine) -> Option<&'a Member> {
    view.members.iter().flatten().find(|member| member.instance == machine.instance)
}

fn is_well(view: &View, machine: &Machine) -> bool {
    let works =
        |member: &Member| member.healthy == Some(true) && !member.learner && (view.etcd.is_none() || member.version.is_some());
    machine.health == Health::Ready && member(view, machine).is_some_and(works)
}

fn unwell(view: &View, machine: &Machine) -> Option<Decision> {
    let what = format!("the etcd member of {}", machine.slot);
    if machine.stage != Stage::Joined {
        return Some(Decision::blocked(
            format!("{} is gone, or has not joined", machine.slot),
            "kubewright update --yes mends that first",
        ));
    }
    if is_well(view, machine) {
        // A kubelet of another version may start the pod anew.
        let until = machine.since + SETTLED;
        return (view.to.is_some() && machine.kubelet == view.to && view.now < until).then_some(Decision::Wait { what, until });
    }
    let since =
        if view.members.is_some() { member(view, machine).map_or(machine.since, |member| member.since) } else { view.told };
    Some(match view.now < since + PATIENCE {
        true => Decision::Wait { what, until: since + PATIENCE },
        false => Decision::blocked(format!("{what} is not healthy"), MEND),
    })
}
