//! Upgrade: every machine to one version, control planes first.
//!
//! A control-plane node is brought there by: an etcd snapshot, leadership away, cordon, drain, kubeadm, kubelet, uncordon; one at a time,
//! and only while the other members keep the quorum. It leaves DNS and the load balancer only if it cannot forward its clients meanwhile.
//! The first one runs `kubeadm upgrade apply`, which moves the cluster's
//! configuration and add-ons; all others `kubeadm upgrade node`. Where that brings the next minor of etcd, all its members get the patch first that
//! it needs. Then node groups beside each other, each within its
//! `max_unavailable`. Kubelets are never newer than the API servers they talk to: a control plane's kubelet talks to its own.
//!
//! Groups of nodes that are replaced instead go by the rules of a roll. Over several versions they are replaced once, in the last hop,
//! unless the kubelets would be too old for the API servers of the next one.
//!
//! Without a version the same order refreshes hosts that are behind.

mod course;
mod etcd;
mod lost;
mod skew;

pub use course::{NoWay, blocks, changes, course, images};
pub(super) use lost::remove_lost;
pub use skew::skew;

use crate::cluster::KubernetesVersion;
use crate::rolling::gate::{self, member_of};
use crate::rolling::{
    Address, Cordon, Decision, Group, Health, Machine, Member, PATIENCE, READY, Stage, Step, Time, View, Work, beside, in_work,
    nodes, stuck,
};
use crate::suggestion::Suggest;

/// What comes next for machines that stay where they are.
pub(super) fn next(view: &View) -> Decision {
    let hop = Hop { view, to: view.to };
    if let Some((machine, work)) = hop.planes().find_map(|machine| Some((machine, machine.work.as_ref()?))) {
        return in_work(view, machine, work);
    }
    match hop.unfit().or_else(|| hop.control_planes()) {
        // What is in work elsewhere has an end of its own.
        Some(stop @ Decision::Blocked(_)) => super::last(view, stop),
        Some(other) => other,
        // Node groups beside each other.
        None => beside(view, |number, group| if group.replace { hop.replace(number, group) } else { hop.group(number, group) }),
    }
}

/// Seconds within which a kubelet of another version starts the static pods anew. Its Node is Ready meanwhile, and at first their old
/// containers answer.
pub const SETTLED: Time = 20;
const AGAIN: &str = "fix that, then run the same command again";

struct Hop<'a> {
    view: &'a View,
    to: Option<KubernetesVersion>,
}

impl<'a> Hop<'a> {
    fn planes(&self) -> impl Iterator<Item = &'a Machine> + '_ {
        self.view.machines.iter().filter(|machine| self.is_control(machine))
    }

    fn is_control(&self, machine: &Machine) -> bool {
        self.view.groups.get(machine.group).is_some_and(|group| group.control_plane)
    }

    fn is_replaced(&self, machine: &Machine) -> bool {
        self.view.groups.get(machine.group).is_some_and(|group| group.replace)
    }

    fn is_there(&self, machine: &Machine) -> bool {
        let Some(to) = self.to else { return !self.view.is_asked(machine) };
        // A kubelet that comes last restarts the static pods: an API server that is silent then is waited for, not upgraded again.
        let has_api = !self.is_control(machine) || machine.api.is_none_or(|api| api == to);
        machine.kubelet == Some(to) && has_api && !machine.upgrade_begun
    }

    fn has_new_api(&self, machine: &Machine) -> bool {
        self.to.is_some() && machine.api == self.to
    }

    /// A node forwards new connections while kubewright restarts its API server. It cannot in a reboot, or in a restart by kubeadm.
    fn keeps_address(&self, machine: &Machine) -> bool {
        self.to.is_some() && self.view.restarts_once && !machine.cannot_forward
    }

    fn step(&self, machine: &Machine, work: Work) -> Decision {
        Decision::Do(Step { slot: machine.slot.clone(), group: machine.group, work })
    }

    fn upgrade(&self, machine: &Machine) -> Decision {
        // `kubeadm upgrade node` takes the version from the cluster. On the way back, a node that never left it proves nothing of that.
        let is_stored = self.view.downgrading_from.is_none() && self.planes().any(|plane| self.is_there(plane));
        let first = self.is_control(machine) && !is_stored;
        self.step(machine, self.to.map_or(Work::Refresh, |to| Work::Upgrade { to, first }))
    }

    /// What stops an upgrade before anything is touched.
    fn unfit(&self) -> Option<Decision> {
        for machine in &self.view.machines {
            let slot = &machine.slot;
            // Whoever died in the middle of it left it ill.
            let begun = is_begun(machine) || self.is_there(machine);
            match (machine.stage, &machine.health) {
                // When its group's turn comes another one is made, or it is brought in.
                (Stage::Lost | Stage::Requested | Stage::Created, _) if self.is_replaced(machine) => {}
                (Stage::Lost, _) => {
                    return Some(Decision::blocked(
                        format!("{slot} is gone"),
                        format!("{}, or rolling-update, replaces it first", Suggest::Update.of_this_cluster()),
                    ));
                }
                (Stage::Requested | Stage::Created, _) => {
                    return Some(Decision::blocked(
                        format!("{slot} has not joined"),
                        format!("{} joins it first", Suggest::Update.of_this_cluster().yes()),
                    ));
                }
                (Stage::Joined, Health::NotReady(why)) if machine.unhealthy_before && !begun && !self.view.force => {
                    return Some(Decision::blocked(format!("{slot} is not Ready: {why}"), self.view.how_to_fix()));
                }
                _ => {}
            }
            if machine.cordon == Cordon::Foreign && !self.is_there(machine) && !self.view.force {
                let does = if self.is_replaced(machine) { "replaces it" } else { "drains it, and uncordons it afterwards" };
                let next = format!("kubectl uncordon {}; or --force, which {does}", machine.instance);
                return Some(Decision::blocked(format!("{slot} is cordoned, and not by kubewright"), next));
            }
            let Some(to) = self.to else { continue };
            if let Some(newer) =
                machine.kubelet.max(machine.api).filter(|version| Some(*version) > self.view.downgrading_from.max(Some(to)))
            {
                let what = format!("{slot} runs {newer} already, newer than {to}: somebody has upgraded it by hand");
                return Some(Decision::blocked(
                    what,
                    format!("{} upgrades all machines to it", Suggest::Upgrade.of_this_cluster().option("--to", newer)),
                ));
            }
            if let Some(older) = machine.api.filter(|api| api.minor + 1 < to.minor) {
                let what = format!("{slot} runs {older}, and no minor may be skipped on the way to {to}");
                return Some(Decision::blocked(
                    what,
                    format!("terminate it, and {} replaces it", Suggest::RollingUpdate.of_this_cluster()),
                ));
            }
        }
        None
    }

    fn control_planes(&self) -> Option<Decision> {
        if let Some(machine) = self.planes().find(|machine| self.view.is_stuck(machine)) {
            return Some(stuck(self.view, machine, AGAIN));
        }
        let open = |machine: &&Machine| !self.is_there(machine) || machine.cordon == Cordon::Ours || is_away(machine);
        if !self.planes().any(|machine| open(&machine)) {
            return self.planes().find_map(|machine| gate::node_is_ready(self.view, machine, PATIENCE));
        }
        let is_untouched = |machine: &Machine| !machine.is_leaving() && !machine.upgrade_begun && !self.has_new_api(machine);
        if self.view.abort && self.to.is_some() && self.planes().filter(open).all(is_untouched) {
            return Some(Decision::Done);
        }
        let Some(members) = &self.view.members else { return Some(self.without_member_list()) };
        let leads = |machine: &Machine| member_of(members, machine).is_some_and(|member| member.leader);
        let begun = |machine: &Machine| is_begun(machine) || self.has_new_api(machine);
        // All members have their patch before the first of them gets the next minor.
        let short = |machine: &&Machine| self.needs_patch(members, machine);
        let patching = self.planes().any(|machine| short(&machine));
        let due = |machine: &&Machine| open(machine) && (!patching || short(machine) || begun(machine));
        let target = self.planes().filter(due).min_by_key(|machine| {
            // What has begun is finished before anything else is touched; the leader goes last.
            (!begun(machine), machine.cordon != Cordon::Ours, leads(machine), &machine.slot)
        })?;
        let others = self.planes().filter(|machine| machine.slot != target.slot);
        if let Some(wait) = others.into_iter().find_map(|machine| gate::node_is_ready(self.view, machine, PATIENCE)) {
            return Some(wait);
        }
        let is_patched = patching && !short(&target) && !self.is_half(members, target);
        if self.is_there(target) || is_patched {
            return Some(gate::node_is_ready(self.view, target, READY).unwrap_or_else(|| self.back(target)));
        }
        let stop = gate::may_restart(self.view, members, target).or_else(|| self.untold(members, target));
        Some(stop.unwrap_or_else(|| self.change(members, target)))
    }

    /// What a control plane gets back that is there, or that has its patch of etcd before others have theirs.
    fn back(&self, target: &Machine) -> Decision {
        let until = target.since + if self.view.restarts_once { 0 } else { SETTLED };
        match target.cordon {
            // The only control-plane node is uncordoned through its own API server, which the new kubelet is about to restart.
            Cordon::Ours if self.planes().count() > 1 || self.view.now >= until => self.step(target, Work::Uncordon),
            _ if self.view.now < until => Decision::Wait { what: format!("{} to stay Ready", target.slot), until },
            _ => self.step(target, Work::Publish),
        }
    }

    fn change(&self, members: &[Member], target: &Machine) -> Decision {
        let leads = member_of(members, target).is_some_and(|member| member.leader);
        let heir = || {
            let mut others = self.planes().filter(|machine| machine.slot != target.slot);
            others
                .find(|machine| member_of(members, machine).is_some_and(|member| !member.learner && member.healthy == Some(true)))
        };
        let others_serve = || {
            let mut others = self.planes().filter(|machine| machine.slot != target.slot);
            others.any(|machine| machine.address == Address::Published && machine.is_ready())
        };
        let patch = self.needs_patch(members, target);
        // One snapshot is before the patches of all members.
        let is_saved = self.view.snapshot.as_ref().is_some_and(|saved| patch || *saved == target.instance);
        match target {
            _ if !is_saved => self.step(target, Work::Snapshot),
            _ if leads && let Some(heir) = heir() => self.step(target, Work::MoveLeader { to: heir.slot.clone() }),
            Machine { address: Address::Published, .. } if !self.keeps_address(target) && others_serve() => {
                self.step(target, Work::Withdraw)
            }
            Machine { cordon: Cordon::No, .. } if !patch => self.step(target, Work::Cordon),
            Machine { drained: false, .. } if !patch => nodes::drain(self.view, target),
            Machine { address: Address::Withdrawn(at), .. } if self.view.now < self.view.forgotten(*at) => Decision::Wait {
                what: format!("clients to stop using the address of {}", target.slot),
                until: self.view.forgotten(*at),
            },
            _ if patch => self.step(target, Work::PatchEtcd),
            _ => self.upgrade(target),
        }
    }

    fn without_member_list(&self) -> Decision {
        let mut planes = self.planes();
        let (only, more) = (planes.next(), planes.next());
        match (only, more) {
            // The only one is silent because it is being upgraded: its upgrade continues. If it has the new kubelet, that is
            // restarting etcd, and kubeadm must not run again.
            (Some(only), None) if only.cordon == Cordon::Ours && only.drained && !self.is_there(only) => self.upgrade(only),
            _ => gate::wait_for_member_list(self.view),
        }
    }

    /// As in a roll, once it is known which machines are old.
    fn replace(&self, number: usize, group: &Group) -> Decision {
        let unknown = |machine: &&Machine| {
            let joined = machine.group == number && machine.stage == Stage::Joined;
            joined && machine.kubelet.is_none() && machine.health == Health::Unknown
        };
        let Some(unknown) = self.view.machines.iter().find(unknown) else { return nodes::next(self.view, number, group) };
        let mut of_group = self.view.machines.iter().filter(|machine| machine.group == number);
        match of_group.find_map(|machine| Some((machine, machine.work.as_ref()?))) {
            Some((machine, work)) => in_work(self.view, machine, work),
            None => gate::node_is_ready(self.view, unknown, PATIENCE).unwrap_or(Decision::Done),
        }
    }

    fn group(&self, number: usize, group: &Group) -> Decision {
        let machines: Vec<&Machine> = self.view.machines.iter().filter(|machine| machine.group == number).collect();
        let idle = || machines.iter().copied().filter(|machine| machine.work.is_none() && !self.view.is_stuck(machine));
        let failed = machines.iter().find(|machine| self.view.is_stuck(machine));
        let mut late = None;
        for machine in idle().filter(|machine| machine.cordon == Cordon::Ours) {
            match machine {
                _ if self.is_there(machine) => match gate::node_is_ready(self.view, machine, READY) {
                    None => return self.step(machine, Work::Uncordon),
                    wait => late = late.or(wait),
                },
                // Where one has failed the next would fail as well.
                _ if failed.is_some() => {}
                Machine { drained: true, .. } => return self.upgrade(machine),
                _ => match nodes::drain(self.view, machine) {
                    step @ Decision::Do(_) => return step,
                    stop => late = late.or(Some(stop)),
                },
            }
        }
        let counts = |machine: &&&Machine| !(machine.is_available() || machine.unhealthy_before && self.view.force);
        let out = machines.iter().filter(counts).count();
        // A machine that somebody else has cordoned runs its pods until it is drained.
        let cordoned = idle().filter(|machine| machine.cordon == Cordon::Foreign && machine.is_ready()).count();
        let may_drain = out.saturating_sub(cordoned) < room(group);
        let room = out < room(group);
        let mut left = idle()
            .filter(|machine| !self.view.abort && !self.is_there(machine) && machine.cordon != Cordon::Ours)
            .collect::<Vec<_>>();
        // What is out already costs nothing.
        left.sort_by_key(|machine| (machine.is_available(), &machine.slot));
        if let Some(machine) = left.first()
            && failed.is_none()
            && late.is_none()
        {
            let available = machine.is_available();
            match machine.cordon {
                Cordon::No if machine.is_ready() && room => return self.step(machine, Work::Cordon),
                Cordon::No if machine.unhealthy_before && self.view.force => return self.step(machine, Work::Cordon),
                Cordon::Foreign if !machine.is_ready() || may_drain => return nodes::drain(self.view, machine),
                _ if !available => late = gate::node_is_ready(self.view, machine, PATIENCE),
                _ => {}
            }
        }
        if let Some((machine, work)) = machines.iter().find_map(|machine| Some((machine, machine.work.as_ref()?))) {
            return in_work(self.view, machine, work);
        }
        match (failed, late) {
            (Some(machine), _) => stuck(self.view, machine, AGAIN),
            (None, Some(stop)) => stop,
            // Room that is taken by machines that are there already, and not well.
            (None, None) if !left.is_empty() => {
                let out = machines.iter().find_map(|machine| gate::node_is_ready(self.view, machine, PATIENCE));
                out.unwrap_or_else(|| {
                    let what = format!(
                        "no machine of {} may be taken down: {} of them are not available",
                        group.name,
                        out_of(&machines)
                    );
                    Decision::blocked(what, "uncordon those that are cordoned, or raise max_unavailable")
                })
            }
            (None, None) => Decision::Done,
        }
    }
}

fn is_begun(machine: &Machine) -> bool {
    machine.cordon == Cordon::Ours || is_away(machine) || machine.upgrade_begun
}

fn is_away(machine: &Machine) -> bool {
    matches!(machine.address, Address::Withdrawn(_))
}

fn out_of(machines: &[&Machine]) -> usize {
    machines.iter().filter(|machine| !machine.is_available()).count()
}

/// Machines of a group that may be away at the same time: where it stands a machine cannot be upgraded without being away.
pub fn room(group: &Group) -> usize {
    if group.has_checks { 1 } else { (group.max_unavailable as usize).max(1) }
}
