//! etcd's own machines: before all others, one at a time, and only while every other member is healthy.

use crate::cluster::policy::etcd::is_short;
use crate::rolling::gate;
use crate::rolling::upgrade::SETTLED;
use crate::rolling::{Decision, Health, Machine, Member, PATIENCE, Stage, Step, View, Work, in_work};
use crate::suggestion::Suggest;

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
    // Its plan removes the member first, and counts the quorum at that moment.
    let is_lost = |machine: &&Machine| machine.stage == Stage::Lost && view.is_asked(machine);
    if let Some(lost) = all().find(is_lost).filter(|_| view.force && !view.is_in_place()) {
        return step(lost, Work::Replace);
    }
    let is_due = |machine: &&Machine| {
        view.to.map_or_else(|| view.is_asked(machine), |to| !view.abort && view.must_change(machine.kubelet, to))
    };
    let lacks_patch = |machine: &Machine| {
        view.etcd.zip(member(view, machine).and_then(|member| member.version)).is_some_and(|(least, has)| is_short(has, least))
    };
    // One that a killed run left unhealthy comes first, all have their patch before one gets the next minor, and the leader goes last.
    let leads = |machine: &Machine| member(view, machine).is_some_and(|member| member.leader);
    let target = all()
        .filter(is_due)
        .min_by_key(|machine| (is_healthy(view, machine), !lacks_patch(machine), leads(machine), &machine.slot));
    if target.is_none() && (view.to.is_none() || view.force) {
        return Decision::Done;
    }
    // A member that does not tell its version may lack the patch.
    let others = all().filter(|machine| {
        view.etcd.is_some() || target.is_none_or(|target| target.slot != machine.slot || target.stage != Stage::Joined)
    });
    if let Some(wait) = others.into_iter().find_map(|machine| is_settled(view, machine)) {
        return wait;
    }
    let Some(target) = target else { return Decision::Done };
    if let Some(stop) = view.members.as_ref().and_then(|members| gate::may_restart(view, members, target)) {
        return stop;
    }
    match view.to {
        None if !view.refreshes => step(target, Work::Replace),
        _ if view.snapshot.as_ref() != Some(&target.instance) => step(target, Work::Snapshot),
        None => step(target, Work::Refresh),
        Some(_) if lacks_patch(target) => step(target, Work::PatchEtcd),
        Some(to) => step(target, Work::UpgradeEtcd { to }),
    }
}

fn member<'a>(view: &'a View, machine: &Machine) -> Option<&'a Member> {
    gate::member_of(view.members.as_ref()?, machine)
}

fn is_healthy(view: &View, machine: &Machine) -> bool {
    let works =
        |member: &Member| member.healthy == Some(true) && !member.learner && (view.etcd.is_none() || member.version.is_some());
    machine.health == Health::Ready && member(view, machine).is_some_and(works)
}

/// Passes if the machine has joined, its member passes the health gate, and an upgraded kubelet has had time to restart its pod.
fn is_settled(view: &View, machine: &Machine) -> Option<Decision> {
    let what = format!("the etcd member of {}", machine.slot);
    if machine.stage != Stage::Joined {
        return Some(Decision::blocked(
            format!("{} is gone, or has not joined", machine.slot),
            format!("{} fixes that first", Suggest::Update.of_this_cluster().yes()),
        ));
    }
    let Some(members) = &view.members else { return Some(gate::wait_for_member_list(view)) };
    let own = member(view, machine);
    if let Some(stop) =
        own.and_then(|own| gate::member_is_healthy(view, members, own)).or_else(|| gate::node_is_ready(view, machine, PATIENCE))
    {
        return Some(stop);
    }
    if own.is_none_or(|own| view.etcd.is_some() && own.version.is_none()) {
        let until = own.map_or(machine.since, |own| own.since) + PATIENCE;
        let next = format!(
            "{} shows what is wrong; {} replaces a machine that is dead",
            Suggest::EtcdStatus.of_this_cluster(),
            Suggest::Update.of_this_cluster().yes()
        );
        return Some(if view.now < until {
            Decision::Wait { what, until }
        } else {
            Decision::blocked(format!("{what} is not healthy"), next)
        });
    }
    let until = machine.since + SETTLED;
    (view.to.is_some() && machine.kubelet == view.to && view.now < until).then_some(Decision::Wait { what, until })
}
