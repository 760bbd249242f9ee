//! The health gate: may this control-plane node or etcd member be touched now?
//!
//! Replacements, upgrades and refreshes all ask here. Each check returns `None` to pass, or else what to wait for or why to stop.
//! `--force` passes over what is known to be unhealthy, never over what is unknown, and never gives up the quorum.

use crate::cluster::Quorum;
use crate::rolling::{Cordon, Decision, Health, LOOK, Machine, Member, PATIENCE, READY, Stage, Time, View};
use crate::suggestion::Suggest;

impl Quorum {
    /// A learner does not vote, and a member whose health is unknown does not count as healthy.
    pub fn of<'a>(members: impl IntoIterator<Item = &'a Member>) -> Self {
        let mut quorum = Self { voters: 0, healthy: 0 };
        for member in members.into_iter().filter(|member| !member.learner) {
            quorum.voters += 1;
            quorum.healthy += usize::from(member.healthy == Some(true));
        }
        quorum
    }

    /// The quorum after this member has been removed.
    pub fn without(members: &[Member], id: &str) -> Self {
        Self::of(members.iter().filter(|member| member.id != id))
    }
}

pub(super) fn member_of<'a>(members: &'a [Member], machine: &Machine) -> Option<&'a Member> {
    members.iter().find(|member| !machine.instance.is_empty() && member.instance == machine.instance)
}

pub(super) fn machine_of<'a>(view: &'a View, member: &Member) -> Option<&'a Machine> {
    view.machines.iter().find(|machine| !machine.instance.is_empty() && machine.instance == member.instance)
}

/// Passes if every etcd member and every control-plane node is healthy, except those of `target`.
pub(super) fn others_are_healthy(view: &View, members: &[Member], target: Option<&Machine>) -> Option<Decision> {
    let own = target.and_then(|target| member_of(members, target));
    let mut other_members = members.iter().filter(|member| Some(*member) != own);
    other_members.find_map(|member| member_is_healthy(view, members, member)).or_else(|| {
        // External etcd is checked first, and without the control-plane nodes: they may be waiting for it.
        let is_peer = |machine: &&Machine| match target {
            Some(target) if view.is_of_etcd(target) => view.is_of_etcd(machine),
            _ => view.groups.get(machine.group).is_some_and(|group| group.control_plane),
        };
        let others =
            view.machines.iter().filter(is_peer).filter(|machine| target.is_none_or(|target| target.slot != machine.slot));
        others.filter(|machine| machine.stage == Stage::Joined).find_map(|machine| node_is_ready(view, machine, PATIENCE))
    })
}

/// Passes if, in addition, etcd keeps its quorum while the member of `target` is down.
pub(super) fn may_restart(view: &View, members: &[Member], target: &Machine) -> Option<Decision> {
    others_are_healthy(view, members, Some(target)).or_else(|| {
        let is_counted = member_of(members, target).is_some_and(|member| member.healthy == Some(true));
        let during = Quorum::of(members).less(usize::from(is_counted));
        // One or two members have no quorum without each of them, so a short outage cannot be avoided.
        (during.voters > 2 && !during.is_kept()).then(|| no_quorum(target, during, "restarts; without it"))
    })
}

pub(super) fn member_is_healthy(view: &View, members: &[Member], member: &Member) -> Option<Decision> {
    if member.learner {
        return Some(wait_for_learner(view, member));
    }
    let until = member.since + PATIENCE;
    let is_dead = machine_of(view, member).is_some_and(|machine| machine.is_dead(view.now));
    let state = match member.healthy {
        Some(true) => return None,
        Some(false) if view.force && (is_dead || view.now >= until) => return None,
        Some(false) => "is not healthy",
        None => "does not answer",
    };
    let what = name(view, member);
    Some(if view.now < until {
        Decision::Wait { what, until }
    } else {
        Decision::blocked(format!("{what} {state}: {}", Quorum::of(members)), view.how_to_fix())
    })
}

pub(super) fn wait_for_learner(view: &View, member: &Member) -> Decision {
    let (what, until) = (name(view, member), member.since + READY);
    if view.now < until {
        return Decision::Wait { what: format!("{what} to catch up"), until };
    }
    let or_abort =
        if view.is_in_place() { String::new() } else { format!("; or {}, which removes the member", view.abort_flag()) };
    let what = format!("{what} has been a learner for {} min", (view.now - member.since) / 60);
    Decision::blocked(what, format!("read etcd's log on that machine{or_abort}"))
}

/// Passes if the machine is Ready. It gets `patience` seconds to become so.
pub(super) fn node_is_ready(view: &View, machine: &Machine, patience: Time) -> Option<Decision> {
    // A machine that an earlier run left in the middle of an in-place change is expected to come back.
    let is_returning = view.is_in_place() && machine.cordon == Cordon::Ours;
    let (patience, why) = match &machine.health {
        Health::Ready => return None,
        Health::NotReady(_) if machine.unhealthy_before && view.force && !is_returning => return None,
        Health::NotReady(why) if machine.unhealthy_before && !view.is_in_place() => (0, why.as_str()),
        Health::NotReady(why) => (patience, why.as_str()),
        Health::Unknown => (patience, view.explain_unknown()),
    };
    let until = machine.since + patience;
    Some(if view.now < until {
        Decision::Wait { what: format!("{} to be Ready: {why}", machine.slot), until: until.max(view.now + LOOK) }
    } else {
        Decision::blocked(format!("{} is not Ready: {why}", machine.slot), view.how_to_fix())
    })
}

/// What to do while etcd does not list its members.
pub(super) fn wait_for_member_list(view: &View) -> Decision {
    let until = view.members_listed + PATIENCE;
    if view.now < until {
        return Decision::Wait { what: "etcd to list its members".into(), until };
    }
    Decision::blocked(
        "etcd does not list its members, so no member may be stopped, added or removed",
        format!("{} shows the cause; fix it, then run the same command again", Suggest::Validate.of_this_cluster()),
    )
}

pub(super) fn no_quorum(machine: &Machine, quorum: Quorum, does: &str) -> Decision {
    Decision::blocked(
        format!("etcd would lose its quorum if {} {does}: {quorum}", machine.slot),
        format!(
            "{} names the members that are not healthy; fix them, then run the same command again",
            Suggest::Validate.of_this_cluster()
        ),
    )
}

fn name(view: &View, member: &Member) -> String {
    format!(
        "the etcd member of {}",
        machine_of(view, member).map_or_else(|| member.id.clone(), |machine| machine.slot.to_string())
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::KubernetesVersion;
    use crate::desired::Slot;
    use crate::rolling::{Address, Group, next_step};

    fn member(id: &str, learner: bool, healthy: Option<bool>) -> Member {
        Member { id: id.into(), instance: id.into(), learner, healthy, since: 0, leader: false, version: None }
    }

    #[test]
    fn a_learner_and_an_unknown_member_keep_no_quorum() {
        let members = [member("a", false, Some(true)), member("b", false, Some(true)), member("c", false, None)];
        assert!(Quorum::of(&members).is_kept());
        assert!(!Quorum::without(&members, "a").is_kept(), "b and an unknown one");
        assert!(Quorum::without(&members, "c").is_kept());
        let learning = [member("a", false, Some(true)), member("b", true, Some(true))];
        assert_eq!(Quorum::of(&learning), Quorum { voters: 1, healthy: 1 });
        assert!(!Quorum::without(&learning, "a").is_kept(), "a learner cannot take over");
    }

    /// Five members. The first machine is due, and the last member has had this health for a long time.
    fn five(etcd: bool, last: Option<bool>, to: Option<KubernetesVersion>) -> View {
        let group = Group { control_plane: !etcd, etcd, count: 5, selected: true, zones: vec!["z".into()], ..Group::default() };
        let machine = |n: u32| Machine {
            behind: Vec::from_iter((n == 1).then(|| "image".into())),
            address: Address::Published,
            kubelet: to.filter(|_| n > 1),
            api: to.filter(|_| n > 1),
            ..Machine::new(Slot { group: "g".into(), zone: "z".into(), n }, &n.to_string(), 0)
        };
        let members = (1..=5).map(|n| member(&n.to_string(), false, if n == 5 { last } else { Some(true) })).collect();
        View {
            now: 10_000,
            groups: vec![group],
            machines: (1..=5).map(machine).collect(),
            members: Some(members),
            to,
            ..View::default()
        }
    }

    #[test]
    fn replacements_refreshes_and_upgrades_pass_the_same_clusters() {
        let version = Some(KubernetesVersion { major: 1, minor: 34, patch: 1 });
        for (last, force, passes) in
            [(Some(true), false, true), (Some(false), false, false), (Some(false), true, true), (None, true, false)]
        {
            for (refreshes, to) in [(false, None), (true, None), (false, version)] {
                for etcd in [false, true] {
                    let decision = next_step(&View { force, refreshes, ..five(etcd, last, to) });
                    assert_eq!(
                        matches!(decision, Decision::Do(_)),
                        passes,
                        "{last:?} {force} {refreshes} {to:?} {etcd}: {decision:?}"
                    );
                }
            }
        }
    }
}
