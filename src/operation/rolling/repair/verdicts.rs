//! What `repair` does about each dead machine. Nobody watches it, so whatever is doubtful is left to a person.

use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use crate::cluster::{Platform, Role};
use crate::plan::is_mass_failure;
use crate::recorded::{Repairs, Replacement, State};
use crate::remedy::{self, Fact};
use crate::suggestion::Suggest;

/// A successor that dies within this time counts as a failed attempt.
const PROBATION: SignedDuration = SignedDuration::from_hours(1);
const ATTEMPTS: u32 = 2;
const GIVEN_UP: &str = "repair has given up after two attempts";

#[derive(Clone, Debug)]
pub struct MachineHealth {
    /// The instance id, for a machine of an Auto Scaling group.
    pub slot: String,
    pub instance: String,
    pub group: String,
    pub zone: String,
    pub role: Role,
    /// With the rest of a sentence about the machine.
    pub fault: Option<(Fault, String)>,
    /// Why somebody does not want it touched: its Node is cordoned or annotated.
    pub opt_out: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Terminated,
    StoppedByPerson,
    StoppedByAws,
    /// As EC2 or the other nodes see it. That SSH fails proves nothing.
    Unhealthy {
        since: Option<Timestamp>,
    },
    /// It runs, and its Node was deleted. A reboot would register it without its labels.
    NodeDeleted,
    /// It works, and EC2 has scheduled its retirement or stop.
    Retiring,
}

pub struct ClusterHealth {
    pub machines: Vec<MachineHealth>,
    /// True also means that an API server has listed the Nodes.
    pub has_quorum: Fact<bool>,
    /// Most members of etcd are terminated, and its volumes have their writes.
    pub is_restorable: bool,
    pub now: Timestamp,
}

#[derive(Clone, Copy)]
pub struct Rules {
    /// How long a machine is unhealthy before its reboot, and again before its replacement.
    pub after: SignedDuration,
    pub may_reboot: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum Verdict {
    Wait {
        until: Timestamp,
    },
    Reboot,
    Replace {
        failures: u32,
    },
    /// etcd is restored from its volumes, on new machines.
    Restore {
        failures: u32,
    },
    /// It needs a person.
    Leave {
        because: String,
        next: String,
    },
}

#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    pub slot: String,
    pub instance: String,
    pub group: String,
    pub why: String,
    pub is_retiring: bool,
    #[serde(flatten)]
    pub verdict: Verdict,
}

/// The findings in the order of their repair, and what the state has to record of them.
pub fn decide(state: &State, health: &ClusterHealth, rules: Rules) -> (Vec<Finding>, Repairs) {
    let mut judge = Judge { state, health, rules, repairs: state.repairs.clone() };
    if let Some(finding) = judge.restore_etcd() {
        return (vec![finding], judge.repairs);
    }
    // The roll may have cordoned or launched machines, so nothing else is judged before it has finished.
    if let Some(begun) = state.unfinished_repair().cloned() {
        let role = state.model.group(&begun.group).map_or(Role::Node, |group| group.role);
        let verdict = judge.require_quorum(role).unwrap_or_else(|| judge.limit_attempts(&begun.instance, role, begun.failures));
        let Replacement { slot, instance, group, why, is_retiring, .. } = begun;
        return (vec![Finding { slot, instance, group, why, is_retiring, verdict }], judge.repairs);
    }
    let mut faulty = Vec::from_iter(health.machines.iter().filter_map(|machine| Some((machine, machine.fault.as_ref()?))));
    // Everything is reached through the bastion, and workers need the control plane. What still works comes last.
    faulty.sort_by_key(|(machine, (fault, _))| {
        (*fault == Fault::Retiring, machine.role != Role::Bastion, machine.role != Role::Etcd, machine.role == Role::Node)
    });
    // Unknown is not healthy.
    if health.has_quorum == Fact::Known(true) {
        let is_faulty = |instance: &String| faulty.iter().any(|(machine, _)| machine.instance == *instance);
        judge.repairs.first_seen.retain(|instance, _| is_faulty(instance));
        judge.repairs.rebooted.retain(|instance, _| is_faulty(instance));
        judge.repairs.given_up.retain(is_faulty);
    }
    let findings = Vec::from_iter(faulty.into_iter().map(|(machine, (fault, why))| {
        let verdict = judge.refuse(machine, *fault).unwrap_or_else(|| judge.escalate(machine, *fault));
        let MachineHealth { slot, instance, group, .. } = machine.clone();
        Finding { slot, instance, group, why: why.clone(), is_retiring: *fault == Fault::Retiring, verdict }
    }));
    (findings, judge.repairs)
}

struct Judge<'a> {
    state: &'a State,
    health: &'a ClusterHealth,
    rules: Rules,
    repairs: Repairs,
}

fn leave(because: &str, next: impl ToString) -> Verdict {
    Verdict::Leave { because: because.into(), next: next.to_string() }
}

impl Judge<'_> {
    fn of_role(&self, role: Role) -> impl Iterator<Item = &MachineHealth> {
        self.health.machines.iter().filter(move |machine| machine.role == role)
    }

    fn suggest_validate(&self) -> String {
        format!("{} says what to do", Suggest::Validate.of(&self.state.cluster))
    }

    fn suggest_replacement(&self, instance: &str, role: Role) -> String {
        match role {
            Role::ControlPlane | Role::Node => Suggest::DeleteInstance.of(&self.state.cluster).operand(instance).into(),
            Role::Bastion | Role::Etcd => Suggest::Update.of(&self.state.cluster).into(),
        }
    }

    /// Comes before all else but the bastion, through which the new machines are reached.
    fn restore_etcd(&mut self) -> Option<Finding> {
        let (role, health) = (self.state.model.etcd_role(), self.health);
        if self.of_role(Role::Bastion).any(|bastion| !matches!(bastion.fault, None | Some((Fault::Retiring, _)))) {
            return None;
        }
        let (slot, instance, group, verdict) = match self.state.unfinished_restore().cloned() {
            Some(Replacement { slot, instance, group, failures, .. }) => {
                (slot, instance.clone(), group, self.limit_attempts(&instance, role, failures))
            }
            None => {
                let is_lost =
                    |machine: &&MachineHealth| machine.role == role && matches!(machine.fault, Some((Fault::Terminated, _)));
                let lost = health.machines.iter().find(is_lost).filter(|_| health.is_restorable)?;
                (lost.slot.clone(), lost.instance.clone(), lost.group.clone(), self.escalate(lost, Fault::Terminated))
            }
        };
        let verdict = match verdict {
            Verdict::Replace { failures } => Verdict::Restore { failures },
            _ => leave(GIVEN_UP, format!("find the cause, then:  {}", Suggest::Update.of(&self.state.cluster))),
        };
        Some(Finding { slot, instance, group, why: "is terminated, and etcd has no quorum".into(), is_retiring: false, verdict })
    }

    fn refuse(&self, machine: &MachineHealth, fault: Fault) -> Option<Verdict> {
        match self.state.model.platform {
            Platform::Ec2(_) => {}
            Platform::Hosts => return Some(leave("hosts are only reported", self.suggest_validate())),
        }
        if let Some(verdict) = self.require_quorum(machine.role) {
            return Some(verdict);
        }
        let by_hand = || self.suggest_replacement(&machine.instance, machine.role);
        let works = |other: &MachineHealth| matches!(other.fault, None | Some((Fault::Retiring, _)));
        let has_peer = self.of_role(machine.role).any(|other| other.instance != machine.instance && works(other));
        Some(match (fault, machine.opt_out) {
            (Fault::StoppedByPerson, _) => leave("somebody may want it stopped", format!("start it, or:  {}", by_hand())),
            (Fault::NodeDeleted, _) => leave("somebody has deleted it", self.suggest_validate()),
            (_, Some(because)) => leave(because, by_hand()),
            _ if machine.role.has_static_pods() && !has_peer => leave("no other machine of its role works", by_hand()),
            (Fault::Unhealthy { .. }, _) if self.fails_with_many(machine) => {
                leave("most workers are unhealthy, so the cause is probably not in them", self.suggest_validate())
            }
            _ => return None,
        })
    }

    /// Without its bastion nothing is known of a cluster.
    fn require_quorum(&self, role: Role) -> Option<Verdict> {
        let name = &self.state.cluster;
        let is_left = |machine: &&MachineHealth| !matches!(machine.fault, Some((Fault::Terminated, _)));
        let members = || self.of_role(self.state.model.etcd_role());
        let (left, all) = (members().filter(is_left).count(), members().count());
        match &self.health.has_quorum {
            _ if role == Role::Bastion => None,
            Fact::Known(true) => None,
            Fact::Unknown(why) => Some(leave(&format!("the control plane could not be checked: {why}"), self.suggest_validate())),
            Fact::Known(false) if left == 0 => Some(leave("no etcd member is left", Suggest::Update.of(name))),
            // A restore loses writes, so it is advised only if no start or reboot can bring the quorum back.
            Fact::Known(false) => {
                let restore = remedy::restore(name, &Fact::Known(left > all / 2));
                Some(leave("etcd has no quorum", restore.map_or_else(|| self.suggest_validate(), String::from)))
            }
        }
    }

    fn fails_with_many(&self, machine: &MachineHealth) -> bool {
        let is_mass = |zone: Option<&str>| {
            let workers = || self.of_role(Role::Node).filter(|other| zone.is_none_or(|zone| other.zone == zone));
            is_mass_failure(
                workers().filter(|other| matches!(other.fault, Some((Fault::Unhealthy { .. }, _)))).count(),
                workers().count(),
            )
        };
        machine.role == Role::Node && (is_mass(Some(&machine.zone)) || is_mass(None))
    }

    /// Waits, reboots, waits, replaces. The first wait also gives EC2's own recovery its time.
    fn escalate(&mut self, machine: &MachineHealth, fault: Fault) -> Verdict {
        let (now, instance) = (self.health.now, &machine.instance);
        let later = |time: Timestamp| time.checked_add(self.rules.after).unwrap_or(Timestamp::MAX);
        let since = match fault {
            Fault::Unhealthy { since: Some(since) } => since,
            Fault::Unhealthy { since: None } | Fault::StoppedByAws => {
                *self.repairs.first_seen.entry(instance.clone()).or_insert(now)
            }
            Fault::Terminated | Fault::Retiring | Fault::StoppedByPerson | Fault::NodeDeleted => now,
        };
        // A fault that began long after the reboot is a new one.
        let rebooted = self.repairs.rebooted.get(instance).copied().filter(|rebooted| since <= later(*rebooted));
        let until = later(rebooted.map_or(since, |rebooted| rebooted.max(since)));
        match fault {
            Fault::Unhealthy { .. } | Fault::StoppedByAws if now < until => return Verdict::Wait { until },
            Fault::Unhealthy { .. } if rebooted.is_none() && self.rules.may_reboot => return Verdict::Reboot,
            _ => {}
        }
        let earlier = self.repairs.replacements.iter().rfind(|earlier| earlier.successors.contains(instance));
        let failed =
            earlier.filter(|earlier| earlier.finished.is_some_and(|finished| since.duration_since(finished) < PROBATION));
        self.limit_attempts(instance, machine.role, failed.map_or(0, |earlier| earlier.failures.saturating_add(1)))
    }

    fn limit_attempts(&mut self, instance: &str, role: Role, failures: u32) -> Verdict {
        if failures < ATTEMPTS && !self.repairs.given_up.contains(instance) {
            return Verdict::Replace { failures };
        }
        self.repairs.given_up.insert(instance.to_owned());
        let next = format!("find the cause, then:  {}", self.suggest_replacement(instance, role));
        leave(GIVEN_UP, next)
    }
}
