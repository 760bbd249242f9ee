//! What is known of each machine.

use jiff::Timestamp;

use crate::cluster::Role;
use crate::health::{Evidence, Mark};
use crate::remedy::Fact;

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
    pub mark: Option<Mark>,
    /// It fails EC2's status check.
    pub is_impaired: bool,
    /// Its member of etcd is healthy. A static pod outlives its kubelet, so the Node may be down all the same.
    pub votes: bool,
    pub cause: Option<Cause>,
}

/// Why the Node of a machine that answers over SSH is not Ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The kubelet's client certificate.
    ExpiredCertificate,
    /// One of its files that kubewright has installed was deleted or edited, or the manifest of an API server.
    AlteredFile,
    /// It does not reach the API.
    CutOff,
    /// It does not reach the API, and neither do those of the Ready workers that answer.
    NoWorkerReachesApi,
    /// It does not reach the API, and no Ready worker could be asked whether it does.
    CutOffWithoutWitness,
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
    /// etcd has one member, whose volume would outlive it, and whose node runs no workloads.
    pub can_replace_only_member: bool,
    /// etcd works on machines of its own, and every control-plane node is terminated.
    pub lacks_api_servers: bool,
    pub now: Timestamp,
}

impl MachineHealth {
    /// Nothing speaks against it yet.
    pub fn new(slot: &str, instance: &str, (group, zone): (&str, &str), role: Role) -> Self {
        let [slot, instance, group, zone] = [slot, instance, group, zone].map(str::to_owned);
        Self { slot, instance, group, zone, role, fault: None, mark: None, is_impaired: false, votes: false, cause: None }
    }

    pub fn has(&self, fault: Fault) -> bool {
        self.fault.as_ref().is_some_and(|(own, _)| *own == fault)
    }

    pub fn works(&self) -> bool {
        self.fault.is_none() || self.has(Fault::Retiring)
    }

    /// Who calls it unhealthy.
    pub fn find_evidence(&self) -> Option<Evidence> {
        matches!(self.fault, Some((Fault::Unhealthy { .. }, _))).then_some(if self.is_impaired {
            Evidence::Ec2
        } else {
            Evidence::Node
        })
    }
}

impl ClusterHealth {
    pub fn of_role(&self, role: Role) -> impl Iterator<Item = &MachineHealth> {
        self.machines.iter().filter(move |machine| machine.role == role)
    }

    pub fn find(&self, instance: &str) -> Option<&MachineHealth> {
        self.machines.iter().find(|machine| machine.instance == instance)
    }

    pub fn has_working_api(&self) -> bool {
        self.has_quorum == Fact::Known(true)
    }

    pub fn lacks_bastion(&self) -> bool {
        self.of_role(Role::Bastion).next().is_some() && !self.of_role(Role::Bastion).any(MachineHealth::works)
    }
}
