//! What `repair` does about each dead machine. Nobody watches it, so whatever is doubtful is left to a person.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use super::evidence::{ClusterHealth, Fault, MachineHealth};
use crate::cluster::Role;
use crate::recorded::{Repairs, Replacement, State};
use crate::suggestion::Suggest;

pub struct Rules {
    /// How long a machine is unhealthy before its reboot, and again before its replacement.
    pub after: SignedDuration,
    /// Instances that the runner's policy does not let it reboot.
    pub denied_reboots: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum Verdict {
    Wait {
        until: Timestamp,
    },
    Reboot,
    Start,
    /// A worker has recovered before its successor was launched.
    Uncordon,
    Replace {
        failures: u32,
    },
    /// etcd is restored from its volumes, on new machines.
    Restore {
        failures: u32,
    },
    /// It needs a person, or the end of what blocks it.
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
pub fn decide(state: &State, health: &ClusterHealth, rules: &Rules) -> (Vec<Finding>, Repairs) {
    let mut judge = Judge { state, health, rules, repairs: state.repairs.clone() };
    judge.forget_healed();
    let mut findings = Vec::from_iter(judge.restore_etcd());
    let is_new = |findings: &[Finding], instance: &str| findings.iter().all(|found| found.instance != instance);
    for begun in judge.repairs.replacements.clone().into_iter().filter(|begun| begun.finished.is_none()) {
        if is_new(&findings, &begun.instance) {
            let verdict = judge.continue_replacement(&begun);
            let Replacement { slot, instance, group, why, is_retiring, .. } = begun;
            let works = health.has_working_api() && health.find(&instance).is_some_and(|machine| machine.fault.is_none());
            let why = if works { "has recovered during its replacement".into() } else { why };
            findings.push(Finding { slot, instance, group, why, is_retiring, verdict });
        }
    }
    for machine in &health.machines {
        let verdict = match &machine.fault {
            None if judge.repairs.starting.contains(&machine.instance) => Verdict::Start,
            Some((fault, _)) if is_new(&findings, &machine.instance) => judge.judge_machine(machine, *fault),
            _ => continue,
        };
        findings.push(Finding::new(machine, verdict));
    }
    // Everything is reached through the bastion, and workers need the control plane. A terminated member goes before one that may
    // still vote. What still works comes last.
    findings.sort_by_cached_key(|finding| {
        let role = judge.find_role(&finding.group);
        let exists = health.find(&finding.instance).is_some_and(|machine| !machine.has(Fault::Terminated));
        (finding.is_retiring, role != Role::Bastion, role != Role::Etcd, role == Role::Node, exists)
    });
    (findings, judge.repairs)
}

impl Finding {
    fn new(machine: &MachineHealth, verdict: Verdict) -> Self {
        let MachineHealth { slot, instance, group, fault, .. } = machine.clone();
        let why = fault.map_or_else(|| "runs again, and DNS lacks its address".into(), |(_, why)| why);
        Self { slot, instance, group, why, is_retiring: machine.has(Fault::Retiring), verdict }
    }
}

pub(super) struct Judge<'a> {
    pub state: &'a State,
    pub health: &'a ClusterHealth,
    pub rules: &'a Rules,
    pub repairs: Repairs,
}

pub(super) fn leave(because: &str, next: impl ToString) -> Verdict {
    Verdict::Leave { because: because.into(), next: next.to_string() }
}

pub(super) fn add_time(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}

impl Judge<'_> {
    pub fn find_role(&self, group: &str) -> Role {
        self.state.model.group(group).map_or(Role::Node, |group| group.role)
    }

    pub fn suggest_validate(&self) -> String {
        format!("{} says what to do", Suggest::Validate.of(&self.state.cluster))
    }

    pub fn suggest_replacement(&self, instance: &str, role: Role) -> String {
        let is_known =
            self.health.find(instance).is_some() || self.state.deleting.as_ref().is_some_and(|one| one.names(instance));
        if role.joins() && is_known && self.health.has_working_api() {
            Suggest::DeleteInstance.of(&self.state.cluster).operand(instance).into()
        } else {
            Suggest::Update.of(&self.state.cluster).into()
        }
    }

    /// Waits only for a bastion, through which the new machines are reached.
    fn restore_etcd(&mut self) -> Option<Finding> {
        let role = self.state.model.etcd_role();
        if self.health.lacks_bastion() || !(self.health.is_restorable || self.state.recovers_from_volumes()) {
            return None;
        }
        let begun = self.repairs.replacements.iter().rfind(|one| one.finished.is_none() && self.find_role(&one.group) == role);
        let lost = match begun {
            Some(begun) => MachineHealth::new(&begun.slot, &begun.instance, (&begun.group, ""), role),
            None => match self.health.of_role(role).min_by_key(|machine| !machine.has(Fault::Terminated)) {
                Some(machine) => machine.clone(),
                // Somebody's update has launched machines in their slots, and none has joined.
                None => {
                    let group = &self.state.model.groups_of(role).next()?.name;
                    MachineHealth::new(group, "no member", (group, ""), role)
                }
            },
        };
        let verdict = self.limit_attempts(&lost.instance, role, self.health.now, |failures| Verdict::Restore { failures });
        let why = if self.health.has_working_api() {
            "is terminated, and etcd still lacks members"
        } else {
            "is terminated, and etcd has no quorum"
        };
        Some(Finding { why: why.into(), ..Finding::new(&lost, verdict) })
    }

    fn judge_machine(&mut self, machine: &MachineHealth, fault: Fault) -> Verdict {
        if let Some(verdict) = self.revive_control_plane(machine, fault).or_else(|| self.refuse(machine, fault)) {
            return verdict;
        }
        let verdict = self.escalate(machine, fault).unwrap_or_else(|since| {
            self.limit_attempts(&machine.instance, machine.role, since, |failures| Verdict::Replace { failures })
        });
        match verdict {
            Verdict::Reboot => self.await_turn(machine).or_else(|| self.protect_quorum(machine)).unwrap_or(verdict),
            Verdict::Replace { .. } => self.await_turn(machine).unwrap_or(verdict),
            other => other,
        }
    }

    fn continue_replacement(&mut self, begun: &Replacement) -> Verdict {
        let (role, health) = (self.find_role(&begun.group), self.health);
        if self.has_recovered_in_time(begun) {
            return Verdict::Uncordon;
        }
        let faulty = health.find(&begun.instance).and_then(|machine| Some((machine, machine.fault.as_ref()?.0)));
        let refusal = match faulty {
            // The roll may have deleted the Node itself.
            Some((_, Fault::NodeDeleted)) | None => self.require_quorum(role),
            Some((machine, fault)) => self.revive_control_plane(machine, fault).or_else(|| self.refuse(machine, fault)),
        };
        refusal
            .or_else(|| self.back_off(begun))
            .unwrap_or_else(|| self.limit_attempts(&begun.instance, role, health.now, |failures| Verdict::Replace { failures }))
    }

    /// Without an API, only EC2's own evidence counts. A start and a reboot keep the disks, so they need no quorum.
    fn revive_control_plane(&mut self, machine: &MachineHealth, fault: Fault) -> Option<Verdict> {
        if self.health.has_working_api() || !machine.role.has_static_pods() {
            return None;
        }
        if fault == Fault::StoppedByAws {
            return Some(Verdict::Start);
        }
        if !machine.is_impaired {
            return None;
        }
        let since = match self.escalate(machine, fault) {
            Ok(verdict) => return Some(verdict),
            Err(since) => since,
        };
        // In a zone that is down, no successor could read the volume.
        let fails_alone =
            self.health.machines.iter().filter(|other| other.zone == machine.zone && other.is_impaired).count() == 1;
        let is_only_member = self.health.can_replace_only_member && machine.role == self.state.model.etcd_role();
        (is_only_member && fails_alone && !self.health.lacks_bastion())
            .then(|| self.limit_attempts(&machine.instance, machine.role, since, |failures| Verdict::Restore { failures }))
    }

    /// Waits, reboots and waits. The first wait also gives EC2's own recovery its time.
    /// The error means that the machine is lost, and has the time at which its fault began.
    fn escalate(&mut self, machine: &MachineHealth, fault: Fault) -> Result<Verdict, Timestamp> {
        let (now, instance) = (self.health.now, &machine.instance);
        let since = match fault {
            Fault::Unhealthy { since: Some(since) } => since,
            Fault::Unhealthy { since: None } | Fault::StoppedByAws => {
                *self.repairs.first_seen.entry(instance.clone()).or_insert(now)
            }
            Fault::Terminated | Fault::Retiring | Fault::StoppedByPerson | Fault::NodeDeleted => return Err(now),
        };
        // A fault that began long after the reboot is a new one.
        let rebooted =
            self.repairs.rebooted.get(instance).copied().filter(|rebooted| since <= add_time(*rebooted, self.rules.after));
        let until = add_time(rebooted.map_or(since, |rebooted| rebooted.max(since)), self.rules.after);
        if now < until {
            Ok(Verdict::Wait { until })
        } else if fault != Fault::StoppedByAws && rebooted.is_none() && !self.rules.denied_reboots.contains(instance) {
            Ok(Verdict::Reboot)
        } else {
            Err(since)
        }
    }
}
