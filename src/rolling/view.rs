//! All that a decision is made from: values that somebody has observed. What could not be observed is said to be so.

use crate::cluster::KubernetesVersion;
use crate::cluster::policy::{EtcdVersion, KUBELET_SKEW};
use crate::desired::Slot;
use crate::rolling::Work;
use crate::suggestion::Suggest;

/// Seconds of one clock, whichever it is.
pub type Time = u64;

/// A cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    pub now: Time,
    /// In the order of the spec; bastions are not among them.
    pub groups: Vec<Group>,
    pub machines: Vec<Machine>,
    /// Members of etcd; `None`: nobody could be asked.
    pub members: Option<Vec<Member>>,
    /// Why the Nodes and the PodDisruptionBudgets could not be listed, although an API server is ready.
    pub unlisted: Option<String>,
    /// When etcd last listed its members.
    pub members_listed: Time,
    /// Instance before whose replacement the last etcd snapshot was taken.
    pub snapshot: Option<String>,
    /// Begin nothing, finish or undo what was begun.
    pub abort: bool,
    /// Only the end of a maintenance window has set `abort`, so a replacement that has begun is finished rather than undone.
    pub is_paused: bool,
    /// Go on although machines that stay were not well when the roll began. Quorum is never given up for it.
    pub force: bool,
    /// A dead control-plane node keeps its member until its successor is launched: without capacity, its return is the only cure.
    pub launches_first: bool,
    /// Bring every machine to this version, by its group's [`Group::replace`]; `None`: replace those that are behind.
    pub to: Option<KubernetesVersion>,
    /// The spec has that version already, so the upgrade has to be finished before anything else.
    pub is_registered: bool,
    /// Machines up to this patch go back to `to`. Any other newer one was upgraded by hand.
    pub downgrading_from: Option<KubernetesVersion>,
    /// The version after that one: machines that are replaced wait for the last as long as the version skew policy lets them.
    pub then: Option<KubernetesVersion>,
    /// Patch of etcd that its members need before the first of them gets the next minor, which this version brings.
    pub etcd: Option<EtcdVersion>,
    /// A control-plane node gets its static pods and its kubelet in one restart.
    pub restarts_once: bool,
    /// Machines that need an update are refreshed in place instead of being replaced.
    pub refreshes: bool,
    /// The API has a load balancer.
    pub balanced: bool,
    /// The cluster's name, if the roll is part of `update` or `reconcile`, which have no --abort.
    pub in_update: Option<String>,
    /// The command is `delete instance`. It has no --abort, and that of `rolling-update` would continue its drain.
    pub deletes_one: bool,
}

/// An instance group and how its machines are replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    pub name: String,
    pub control_plane: bool,
    /// Its machines run etcd, and nothing else.
    pub etcd: bool,
    /// Machines that it is to have.
    pub count: u32,
    pub max_surge: u32,
    pub max_unavailable: u32,
    /// Seconds that the pods of a machine may take to leave it.
    pub drain_timeout: Time,
    /// Pods that are left then are deleted, whatever budgets say.
    pub force_drain: bool,
    /// The scripts of `before-drain` must pass before each of its machines is taken out.
    pub has_checks: bool,
    /// No machine of it has shown yet that its pods work elsewhere, so only one at a time is drained in all such groups.
    pub goes_alone: bool,
    /// It shrinks to machines of another type, so all of those join before the first old one leaves.
    pub launches_all_first: bool,
    /// An upgrade makes new machines instead of upgrading them where they stand; never of control planes.
    pub replace: bool,
    /// In the order of the spec.
    pub zones: Vec<String>,
    /// Asked for; others are left alone.
    pub selected: bool,
    /// Why AWS made no more machines of it: a quota, capacity, a full subnet.
    pub refused: Option<String>,
}

/// A machine of a group; also one that is being made, and one whose instance is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    pub slot: Slot,
    /// Empty until AWS has made it.
    pub instance: String,
    /// Its place in [`View::groups`].
    pub group: usize,
    /// Why it is to be replaced; empty: it stays.
    pub behind: Vec<String>,
    pub stage: Stage,
    pub health: Health,
    pub cordon: Cordon,
    /// Its pods were evicted by us, since it was cordoned.
    pub drained: bool,
    pub address: Address,
    /// Was not well when the roll began.
    pub unhealthy_before: bool,
    /// When `work` was begun, or else since when this run has seen it in its stage and health.
    pub since: Time,
    /// What is being done with it now.
    pub work: Option<Work>,
    /// What was tried with it in this run and failed, and why.
    pub failed: Option<(Work, String)>,
    /// Its drain in this run has had its time, and pods are left: why.
    pub overdue: Option<String>,
    /// Disruption budgets that keep its pods.
    pub blockers: Vec<Blocker>,
    /// The version of its kubelet, as its Node tells it; asked only for upgrades.
    pub kubelet: Option<KubernetesVersion>,
    /// The version of a control plane's own API server.
    pub api: Option<KubernetesVersion>,
    /// Its upgrade or etcd's patch has not finished, whatever versions it reports.
    pub upgrade_begun: bool,
    /// This control-plane node cannot send the clients of its API server to another node.
    pub cannot_forward: bool,
    /// Its drain in this run had no workload to wait for.
    pub was_empty: bool,
    /// Its pods did not work elsewhere, so a drain has returned it to service.
    pub is_taken_back: bool,
    /// The pods of such a machine have failed on this one.
    pub is_blamed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Being made.
    Requested,
    /// Has not joined, or not to the end.
    Created,
    Joined,
    /// Its instance is gone; what is left of it is its Node, its etcd member and its record.
    Lost,
}

/// The health of a machine that has joined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// The Node is Ready, its system pods run, and a control plane's API server answers.
    Ready,
    /// With the reason.
    NotReady(String),
    /// It could not be asked.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cordon {
    No,
    /// By a roll, as it is recorded.
    Ours,
    /// By somebody else, and theirs to take back.
    Foreign,
}

/// Where a control plane's address stands in the records of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Address {
    Published,
    /// Taken out, at this time or before.
    Withdrawn(Time),
    /// A node has none.
    None,
}

/// A disruption budget that keeps pods on a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocker {
    /// `default/web`
    pub budget: String,
    pub pods: Vec<String>,
    /// `ReplicaSet web-7d4b9`
    pub owner: String,
    /// Seconds for which it has allowed no disruption, where that is known.
    pub since: Option<Time>,
    /// All its pods are healthy, and still it allows none.
    pub never: bool,
}

/// A member of etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// As `etcdctl` takes it, hexadecimal.
    pub id: String,
    /// Instance of its machine; empty where it is not known.
    pub instance: String,
    /// Does not vote yet.
    pub learner: bool,
    /// `None`: it could not be found out.
    pub healthy: Option<bool>,
    /// Since when this run has seen it so.
    pub since: Time,
    pub leader: bool,
    /// The version of its etcd; `None`: it does not tell.
    pub version: Option<EtcdVersion>,
}

impl View {
    /// What is said of a machine whose health is not known.
    pub(super) fn explain_unknown(&self) -> &str {
        self.unlisted.as_deref().unwrap_or("its state is unknown")
    }

    /// Whether control-plane nodes are changed in place and come back, instead of being replaced.
    pub fn is_in_place(&self) -> bool {
        self.to.is_some() || self.refreshes
    }

    /// Whether a roll is taking a machine of this group out of service.
    pub(super) fn has_machine_out(&self, group: usize) -> bool {
        let is_out = |machine: &Machine| {
            machine.is_leaving() || matches!(machine.work, Some(Work::Cordon | Work::Drain { .. } | Work::Terminate))
        };
        self.machines.iter().any(|machine| machine.group == group && is_out(machine))
    }

    pub fn has_etcd_apart(&self) -> bool {
        self.groups.iter().any(|group| group.etcd)
    }

    /// When no client comes any more to a control plane that was withdrawn at this time.
    pub fn forgotten(&self, withdrawn: Time) -> Time {
        withdrawn + if self.balanced { super::DEREGISTERING } else { super::FORGETTING }
    }

    /// What to type to give up.
    pub(super) fn abort_flag(&self) -> String {
        let command = match &self.in_update {
            Some(name) => Suggest::RollingUpdate.of(name),
            None if self.deletes_one => Suggest::RollingUpdate.of_this_cluster(),
            None => return "--abort".into(),
        };
        command.flag("--abort").yes().to_string()
    }

    /// The end of a piece of advice. An upgrade cannot be given up.
    pub(super) fn or_abort(&self) -> String {
        if self.to.is_none() && !self.deletes_one { format!("; or {}", self.abort_flag()) } else { String::new() }
    }

    /// What to do about a machine or a member that is not well.
    pub(super) fn how_to_fix(&self) -> String {
        let force = "; --force skips what was unhealthy before, as far as the quorum allows";
        format!("{} says what to do{}", Suggest::Validate.of_this_cluster(), if self.in_update.is_none() { force } else { "" })
    }

    pub fn is_of_etcd(&self, machine: &Machine) -> bool {
        self.groups.get(machine.group).is_some_and(|group| group.etcd)
    }

    /// A roll is to begin with a machine.
    pub(super) fn is_asked(&self, machine: &Machine) -> bool {
        machine.is_behind() && !self.abort && self.groups.get(machine.group).is_some_and(|group| group.selected)
    }

    /// Pods of a machine that are left after its drain are deleted.
    pub fn is_forced(&self, machine: &Machine) -> bool {
        self.groups.get(machine.group).is_some_and(|group| group.force_drain)
    }

    /// A machine is to be replaced in this roll, or in this hop of an upgrade.
    pub fn is_due(&self, machine: &Machine) -> bool {
        match self.to {
            Some(to) => self.is_replaced(machine) && self.lacks(machine, to) && !self.may_wait(machine),
            None => machine.is_behind(),
        }
    }

    /// A machine is to be replaced, in this hop of an upgrade or in a later one.
    pub fn is_old(&self, machine: &Machine) -> bool {
        self.to.map_or_else(|| machine.is_behind(), |to| self.is_replaced(machine) && self.lacks(machine, to))
    }

    /// A later hop of an upgrade replaces it.
    pub fn waits(&self, machine: &Machine) -> bool {
        self.is_old(machine) && !self.is_due(machine)
    }

    fn is_replaced(&self, machine: &Machine) -> bool {
        self.groups.get(machine.group).is_some_and(|group| group.replace)
    }

    /// An upgrade goes on after this hop, and the next one suits the kubelet of this machine, too.
    fn may_wait(&self, machine: &Machine) -> bool {
        let suits = |then: KubernetesVersion| machine.kubelet.is_some_and(|is| is.minor + KUBELET_SKEW >= then.minor);
        self.then.is_some_and(suits)
    }

    /// Something failed with a machine in this run, and nothing is left to be tried.
    pub fn is_stuck(&self, machine: &Machine) -> bool {
        machine.failed.is_some() || (machine.overdue.is_some() && !self.is_forced(machine))
    }

    /// Whether a kubelet of this version has yet to be brought to `to`. A machine that tells no version has lost its Node.
    pub fn must_change(&self, kubelet: Option<KubernetesVersion>, to: KubernetesVersion) -> bool {
        kubelet < Some(to) || kubelet > Some(to) && kubelet <= self.downgrading_from
    }

    fn lacks(&self, machine: &Machine, to: KubernetesVersion) -> bool {
        machine.stage == Stage::Joined && self.must_change(machine.kubelet, to)
    }

    /// A budget keeps the pods of a machine for ever, and is heeded. It keeps none on a dead machine, which is not drained.
    pub fn is_kept(&self, machine: &Machine) -> bool {
        !self.is_forced(machine) && !machine.is_dead(self.now) && machine.blockers.iter().any(|blocker| blocker.never)
    }
}

impl Machine {
    /// A machine that is well and stays.
    pub fn new(slot: Slot, instance: &str, group: usize) -> Self {
        Self {
            slot,
            instance: instance.to_owned(),
            group,
            behind: vec![],
            stage: Stage::Joined,
            health: Health::Ready,
            cordon: Cordon::No,
            drained: false,
            address: Address::None,
            unhealthy_before: false,
            since: 0,
            work: None,
            failed: None,
            overdue: None,
            blockers: vec![],
            kubelet: None,
            api: None,
            upgrade_begun: false,
            cannot_forward: false,
            was_empty: false,
            is_taken_back: false,
            is_blamed: false,
        }
    }

    pub fn is_ready(&self) -> bool {
        self.stage == Stage::Joined && self.health == Health::Ready
    }

    /// Pods run there, and new ones may come.
    pub fn is_available(&self) -> bool {
        let leaving = matches!(self.work, Some(Work::Cordon | Work::Drain { .. } | Work::Terminate));
        self.is_ready() && self.cordon == Cordon::No && !leaving
    }

    /// A roll has begun to take it away.
    pub fn is_leaving(&self) -> bool {
        self.drained || self.cordon == Cordon::Ours || matches!(self.address, Address::Withdrawn(_))
    }

    /// Not well for so long that nobody waits for it any more.
    pub fn is_dead(&self, now: Time) -> bool {
        self.stage == Stage::Joined
            && matches!(self.health, Health::NotReady(_))
            && (self.unhealthy_before || now >= self.since + super::PATIENCE)
    }

    pub fn is_behind(&self) -> bool {
        !self.behind.is_empty()
    }

    /// Has, or will have, an instance that is not on its way out of AWS.
    pub fn is_live(&self) -> bool {
        self.stage != Stage::Lost
    }
}

impl Blocker {
    /// `or_else` continues the advice.
    pub(crate) fn refuse_drain(&self, machine: &str, or_else: &str) -> super::Decision {
        let next = format!("give {} a maxUnavailable above 0, or more replicas than its minAvailable{or_else}", self.budget);
        super::Decision::blocked(format!("{machine} would never be drained: {self}"), next)
    }
}

impl std::fmt::Display for Blocker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PodDisruptionBudget {} blocks {} ({})", self.budget, crate::diagnostic::join_names(&self.pods), self.owner)?;
        if let Some(since @ 60..) = self.since {
            write!(f, ", and has allowed no disruption for {} min", since / 60)?;
        }
        if self.never {
            f.write_str("; all its pods are healthy and it still allows none, so it never will")?;
        }
        Ok(())
    }
}
