//! What keeps `repair` from disturbing a machine. Each guard returns `None` to pass, and ends by itself once its cause is gone.

use jiff::SignedDuration;

use super::evidence::{Cause, Fault, MachineHealth};
use super::verdicts::{Judge, Verdict, add_time, leave};
use crate::cluster::{Platform, Quorum, Role};
use crate::health::{Evidence, has_common_cause};
use crate::recorded::NodePhase;
use crate::remedy::{self, Fact};
use crate::suggestion::Suggest;

/// A rebooted machine gets this long before the next one is disturbed, even if `--after` is shorter.
const BOOT: SignedDuration = SignedDuration::from_mins(5);

impl Judge<'_> {
    /// The guards that a reboot and a replacement share.
    pub fn refuse(&self, machine: &MachineHealth, fault: Fault) -> Option<Verdict> {
        match self.state.model.platform {
            Platform::Ec2(_) => {}
            Platform::Hosts => return Some(leave("hosts are only reported", self.suggest_validate())),
        }
        if let Some(verdict) = self.require_quorum(machine.role) {
            return Some(verdict);
        }
        let by_hand = || self.suggest_replacement(&machine.instance, machine.role);
        let has_peer = self.health.of_role(machine.role).any(|other| other.instance != machine.instance && other.works());
        Some(match (fault, machine.mark) {
            _ if self.is_held(machine) => leave("an unfinished operation works on it", Suggest::Status.of(&self.state.cluster)),
            // Nothing is left of it that a guard could protect.
            (Fault::Terminated, _) => return None,
            (Fault::StoppedByPerson, _) => leave("somebody may want it stopped", format!("start it, or:  {}", by_hand())),
            (Fault::NodeDeleted, _) => leave("somebody has deleted it", self.suggest_validate()),
            (_, Some(mark)) => leave(mark.describe(), by_hand()),
            _ if machine.cause == Some(Cause::ExpiredCertificate) => leave(
                "its kubelet's certificate has expired, and a renewal keeps its pods",
                Suggest::CertsRenew.of(&self.state.cluster).yes(),
            ),
            _ if machine.cause == Some(Cause::AlteredFile) => leave(
                "a file that kubewright has installed was deleted or edited, and its restore keeps the pods",
                Suggest::Update.of(&self.state.cluster).yes(),
            ),
            _ if machine.role.has_static_pods() && !has_peer => leave("no other machine of its role works", by_hand()),
            (Fault::Unhealthy { .. }, _) if self.fails_with_many(machine) => {
                leave("most workers are unhealthy, so the cause is probably not in them", self.suggest_validate())
            }
            _ if machine.cause == Some(Cause::NoWorkerReachesApi) => {
                leave("the Ready workers cannot connect to the API either, so the cause is not in it", self.suggest_validate())
            }
            _ if machine.cause == Some(Cause::CutOffWithoutWitness) => {
                leave("it does not reach the API, and whether the Ready workers do could not be checked", self.suggest_validate())
            }
            _ if machine.cause == Some(Cause::CutOff) && !has_peer => {
                leave("it does not reach the API, and no other worker could start its pods", self.suggest_validate())
            }
            _ => return None,
        })
    }

    fn is_held(&self, machine: &MachineHealth) -> bool {
        let Some(node) = self.state.nodes.get(&machine.slot) else { return false };
        let needs_successor = machine.has(Fault::Terminated) && node.phase != NodePhase::Leaving;
        node.is_taken_out() && !needs_successor && self.repairs.find_unfinished(&machine.instance).is_none()
    }

    /// Without its bastion nothing is known of a cluster.
    pub fn require_quorum(&self, role: Role) -> Option<Verdict> {
        let name = &self.state.cluster;
        let is_left = |machine: &&MachineHealth| !matches!(machine.fault, Some((Fault::Terminated, _)));
        let members = || self.health.of_role(self.state.model.etcd_role());
        let (left, all) = (members().filter(is_left).count(), members().count());
        // A recovery stays open while one zone cannot launch its member. Workers need only the API.
        let awaits_recovery =
            self.state.etcd_recovery.as_ref().is_some_and(|recovery| !recovery.has_started || role != Role::Node);
        match &self.health.has_quorum {
            _ if role == Role::Bastion || (role == Role::ControlPlane && self.health.lacks_api_servers) => None,
            _ if self.health.is_restorable || awaits_recovery => {
                Some(leave("etcd has to be restored first", Suggest::Update.of(name)))
            }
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
        let workers = self.health.of_role(Role::Node).filter(|worker| !worker.has(Fault::Terminated));
        let workers = Vec::from_iter(workers.map(|worker| (worker.zone.as_str(), worker.find_evidence())));
        machine.role == Role::Node && has_common_cause(&machine.zone, &workers)
    }

    /// A machine whose containers may still serve waits until the last rebooted one of its role has recovered or is lost.
    pub fn await_turn(&self, machine: &MachineHealth) -> Option<Verdict> {
        if machine.find_evidence() != Some(Evidence::Node) {
            return None;
        }
        let others = self
            .health
            .of_role(machine.role)
            .filter(|other| other.instance != machine.instance && other.find_evidence().is_some());
        let rebooted = others.filter_map(|other| self.repairs.rebooted.get(&other.instance)).max()?;
        let until = add_time(*rebooted, self.rules.after.max(BOOT));
        (self.health.now < until).then_some(Verdict::Wait { until })
    }

    /// For a reboot. The roll of a replacement asks etcd itself before each step.
    pub fn protect_quorum(&self, machine: &MachineHealth) -> Option<Verdict> {
        let members = || self.health.of_role(machine.role);
        let during = Quorum { voters: members().count(), healthy: members().filter(|member| member.votes).count() }.less(1);
        (machine.votes && !during.is_kept())
            .then(|| leave(&format!("etcd would lose its quorum during the reboot: {during}"), self.suggest_validate()))
    }
}
