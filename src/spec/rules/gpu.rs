//! Which groups may have `gpu`.

use crate::cluster::{Role, Runtime};
use crate::spec::file::{GroupKeys, SpecFile};
use crate::spec::problem::{Code, Fault, Findings};

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    for group in spec.instance_group.iter().flat_map(|groups| groups.value.values()) {
        if let Some(gpu) = &group.gpu
            && let Some(why) = find_obstacle(group)
        {
            findings.error(&gpu.span, Fault::new(Code::Component, why).help("remove this"));
        }
    }
}

fn find_obstacle(group: &GroupKeys) -> Option<String> {
    let runs_workloads = match group.role.as_ref()?.value {
        Role::Node => true,
        Role::ControlPlane => group.run_workloads.as_ref()?.value,
        Role::Etcd | Role::Bastion | Role::Runner => false,
    };
    if !runs_workloads {
        return Some("`gpu` is for workers, or for groups with `run_workloads`".into());
    }
    match group.runtime.as_ref()?.value {
        Runtime::Containerd | Runtime::UpstreamContainerd => None,
        other @ (Runtime::CriO | Runtime::Docker) => {
            Some(format!("`gpu` needs containerd, and this group runs {}", other.title()))
        }
    }
}
