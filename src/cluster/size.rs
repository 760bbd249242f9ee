//! How large a machine has to be for its role.

use super::{Cluster, InstanceGroup, Machines, Role};
use crate::diagnostic::Diagnostic;

/// What kubeadm's preflight wants of a control plane: `ControlPlaneNumCPU` and, in MiB, `ControlPlaneMem` of
/// `cmd/kubeadm/app/constants/constants.go` (v1.34.2).
const CONTROL_PLANE: (u64, u64) = (2, 1700);
/// MiB that kubelet, containerd and a pod network take; kubeadm has no such check for nodes.
const NODE_MEMORY: u64 = 700;

impl Cluster {
    /// Whether the spec lets this check of kubeadm's preflight fail on machines of the group. kubeadm compares without case.
    pub fn ignores(&self, group: &InstanceGroup, check: &str) -> bool {
        let names = self.components.ignore_preflight_errors.iter().chain(&group.settings.ignore_preflight_errors);
        names.into_iter().any(|name| name.eq_ignore_ascii_case(check))
    }

    /// What a machine of the group lacks, unless the spec ignores the check of that name.
    pub fn too_small(&self, group: &InstanceGroup, cpus: u64, memory_mib: u64) -> Vec<Diagnostic> {
        let (least_cpus, least_memory, role) = match group.role {
            Role::ControlPlane => (CONTROL_PLANE.0, CONTROL_PLANE.1, "control-plane node"),
            Role::Node => (1, NODE_MEMORY, "node"),
            Role::Etcd => (1, NODE_MEMORY, "member of etcd"),
            Role::Bastion | Role::Runner => return vec![],
        };
        let checks = [
            ("NumCPU", cpus < least_cpus, format!("{cpus} CPU is too few for a {role} ({least_cpus})")),
            ("Mem", memory_mib < least_memory, format!("{memory_mib} MiB of memory is too little for a {role} ({least_memory})")),
        ];
        let failed = checks.into_iter().filter(|(check, fails, _)| *fails && !self.ignores(group, check));
        let machine = match group.machines {
            Machines::Instances { .. } | Machines::AutoScaling { .. } => "machine type",
            Machines::Hosts(_) => "machine",
        };
        let fix =
            |check: &str| format!("use a larger {machine}, or name {check} in ignore_preflight_errors of the instance group");
        failed.map(|(check, _, what)| Diagnostic::new(what).next(fix(check))).collect()
    }
}
